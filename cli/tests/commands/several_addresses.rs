//! `plan`, `validate` and `convert` for a Service with several addresses of one family.

use crate::{Checkout, service, stack};

const POOLS: &str =
    "pools: [{name: lan, addresses: [192.0.2.1-192.0.2.9]}, {name: dmz, addresses: [198.51.100.1-198.51.100.9]}]";
const IPS: &str = "lbstack.dev/loadBalancerIPs";
const POOL: &str = "lbstack.dev/address-pool";

fn requesting(key: &str, value: &str) -> String {
    service("a", &format!("annotations: {{{key}: '{value}'}}"))
}

fn running(key: &str, value: &str) -> Checkout {
    Checkout::with(&[("stack.yaml", &stack(POOLS)), ("a.yaml", &requesting(key, value))])
}

#[test]
fn adding_an_address_is_safe_and_removing_one_is_disruptive() {
    let clone = running(IPS, "192.0.2.5,192.0.2.2");
    clone.run("validate .").expect(0, &["Valid: "]).hides("would get no address");
    clone.write("a.yaml", &requesting(IPS, "192.0.2.5,192.0.2.2,198.51.100.7"));
    assert_eq!(clone.plan(""), "0: gain web/a 192.0.2.5");
    clone.write("a.yaml", &requesting(IPS, "192.0.2.2"));
    assert_eq!(clone.plan(""), "3: lose web/a 192.0.2.2");
}

#[test]
fn second_pool_adds_an_address() {
    let clone = running(POOL, "lan");
    clone.write("a.yaml", &requesting(POOL, "lan,dmz"));
    assert_eq!(clone.plan(""), "0: gain web/a 192.0.2.1");
    clone.run("plan").expect(0, &["198.51.100.1"]);
}

#[test]
fn only_the_address_of_a_silenced_pool_is_withdrawn() {
    let clone = running(POOL, "lan,dmz");
    clone.write("stack.yaml", &stack(&POOLS.replace("name: dmz", "name: dmz, advertise: None")));
    assert_eq!(clone.plan(""), "3: withdraw 198.51.100.1 layer 2");
}

#[test]
fn shrinking_one_pool_drains_a_part_of_the_addresses() {
    let clone = running(POOL, "lan,dmz");
    clone.write("stack.yaml", &stack(&POOLS.replace("100.1-", "100.2-")));
    clone.run("plan").expect(0, &["at least one is in no pool any more"]);
}

#[test]
fn validate_names_the_address_that_fails_a_request() {
    running(IPS, "192.0.2.5,203.0.113.9").run("validate .").expect(0, &["would get no address", "203.0.113.9"]);
}

#[test]
fn plan_warns_of_a_new_external_ip_on_another_service_type() {
    let (clone, warning) = (running(POOL, "lan"), "192.0.2.8 in spec.externalIPs only with spec.type: LoadBalancer");
    clone.write("b.yaml", &service("b", "").replace("LoadBalancer", "ClusterIP, externalIPs: [192.0.2.8]"));
    let run = clone.run("plan");
    assert!(run.text.contains(warning), "{}", run.text);
    clone.commit().write("c.yaml", &service("c", "")).run("plan").hides(warning);
}

#[test]
fn convert_reports_a_second_address_that_no_request_names() {
    let clone = Checkout::of("repositories/convert-cilium-allocator");
    let status = "status: {loadBalancer: {ingress: [{ip: 192.0.2.241}, {ip: 192.0.2.242}]}}\n";
    clone.write("a.yaml", &(requesting("lbipam.cilium.io/ips", "192.0.2.241,192.0.2.242") + status));
    clone.run("convert .").expect(0, &[]).hides("would not keep");
    clone.write("a.yaml", &(service("a", "") + status));
    clone.run("convert .").expect(3, &["would not keep 192.0.2.242", IPS]);
}

#[test]
fn convert_checks_each_pool_of_a_list() {
    let clone = Checkout::of("repositories/convert-cilium-allocator");
    clone.write("a.yaml", &requesting(POOL, "lan, dmz"));
    clone.run("convert .").expect(0, &["has no pool dmz"]).hides("has no pool lan");
}
