//! Requests in the notation of other products, and annotations that have no effect.

use super::*;

const KUBE_VIP: &str = "kube-vip.io/loadbalancerIPs";

fn run(web: ServiceFacts) -> World {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"]), pool("b", &["192.0.2.8/29", "2001:db8::/125"])]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.7")]);
    world.put(web);
    world.run();
    world
}

fn external(facts: ServiceFacts, addresses: &[&str]) -> ServiceFacts {
    ServiceFacts { external_ips: addresses.iter().map(|address| ip(address)).collect(), ..facts }
}

fn ignored(world: &World) -> String {
    world.allocations[&key("web")].notes().ignored.join("; ")
}

#[test]
fn a_service_without_an_address_gets_what_another_product_would_give_it() {
    let web = || service("web", 1);
    for facts in [
        annotated(web(), KUBE_VIP, "192.0.2.5"),
        annotated(web(), "lbipam.cilium.io/ips", "192.0.2.5"),
        annotated(web(), "io.cilium/lb-ipam-ips", " 192.0.2.5,"),
        annotated(web(), "purelb.io/addresses", "192.0.2.5"),
        annotated(web(), "projectcalico.org/loadBalancerIPs", "[\"192.0.2.5\"]"),
        external(annotated(web(), KUBE_VIP, ""), &["192.0.2.5"]),
    ] {
        assert_eq!(run(facts.clone()).message("web"), "192.0.2.5 from pool a", "{facts:?}");
    }
}

#[test]
fn a_dual_stack_service_gets_the_family_that_the_other_product_does_not_name_from_a_pool() {
    let world = run(annotated(dual("web", 1, FamilyPolicy::RequireDualStack), KUBE_VIP, "192.0.2.5"));
    assert_eq!(world.addresses("web"), ["2001:db8::", "192.0.2.5"]);
}

#[test]
fn a_refusal_names_the_other_products_annotation() {
    let world = run(annotated(service("web", 1), KUBE_VIP, "198.51.100.1"));
    assert_eq!(world.message("web"), format!("198.51.100.1 is in no pool (the request is in {KUBE_VIP})"));
    let world = run(annotated(service("web", 1), KUBE_VIP, "dhcp"));
    assert_eq!(world.message("web"), format!("annotation {KUBE_VIP}: \"dhcp\" is not an IP address"));
}

#[test]
fn a_held_address_or_an_own_request_wins_and_the_other_request_is_reported() {
    for web in [shows(service("web", 1), "192.0.2.1", OPERATOR_STATUS), asking("web", 1, "192.0.2.1")] {
        let requests = [
            (annotated(web.clone(), KUBE_VIP, "192.0.2.5"), KUBE_VIP),
            (external(web, &["192.0.2.5"]), "192.0.2.5 in spec.externalIPs"),
        ];
        for (facts, place) in requests {
            let world = run(facts);
            assert_eq!(world.addresses("web"), ["192.0.2.1"]);
            let ignored = ignored(&world);
            assert!(ignored.contains(place) && ignored.ends_with("lbstack.dev/loadBalancerIPs"), "{ignored}");
            assert_eq!(world.message("web"), format!("192.0.2.1 from pool a; {ignored}"));
        }
    }
}

#[test]
fn an_external_ip_counts_only_if_a_fitting_pool_could_hand_it_out() {
    for (web, addresses, expected) in [
        (service("web", 1), &["198.51.100.1"][..], "192.0.2.0"),
        (service("web", 1), &["192.0.2.7"], "192.0.2.0"),
        (service("web", 1), &["2001:db8::1", "198.51.100.1", "192.0.2.5"], "192.0.2.5"),
        (of_pool("web", 1, "b"), &["192.0.2.5"], "192.0.2.8"),
    ] {
        let world = run(external(web, addresses));
        assert_eq!(world.addresses("web"), [expected], "{addresses:?}");
        assert!(ignored(&world).starts_with(&format!("{} in spec.externalIPs", addresses[0])), "{addresses:?}");
    }
    assert_eq!(ignored(&run(external(asking("web", 1, "192.0.2.1"), &["198.51.100.1"]))), "", "a NAT address");
}

#[test]
fn holder_keeps_its_address_and_is_told_the_right_key_for_an_unknown_annotation() {
    for (written, right) in [
        ("metallb.universe.tf/loadBalancerIP", "metallb.universe.tf/loadBalancerIPs"),
        ("metallb.io/load-balancer-ips", "metallb.io/loadBalancerIPs"),
        ("metallb.universe.io/address-pool", "lbstack.dev/address-pool"),
        ("MetalLB.io/allow-shared-ip", "lbstack.dev/allow-shared-ip"),
        ("lbstack.dev/pool", "lbstack.dev/address-pool"),
        ("metallb.io/always-announce", "lbstack.dev/always-announce"),
        ("lbipam.cilium.io/sharing-key", "lbstack.dev/allow-shared-ip"),
    ] {
        let value = if right.ends_with("address-pool") { "b" } else { "192.0.2.5" };
        let mut world = run(shows(annotated(service("web", 1), written, value), "192.0.2.0", OPERATOR_STATUS));
        world.restart();
        world.run();
        assert_eq!(world.addresses("web"), ["192.0.2.0"]);
        let ignored = ignored(&world);
        assert!(ignored.starts_with(&format!("annotation {written} ")) && ignored.ends_with(right), "{ignored}");
    }
}

/// The key with one character lost, added, replaced or swapped with the next, at each position.
fn typos(key: &str) -> Vec<String> {
    let mut typos = Vec::new();
    for (at, character) in key.char_indices() {
        let (before, after) = (&key[..at], &key[at + 1..]);
        typos.extend([format!("{before}{after}"), format!("{before}x{character}{after}"), format!("{before}x{after}")]);
        typos.extend(after.split_at_checked(1).map(|(next, rest)| format!("{before}{next}{character}{rest}")));
    }
    typos.retain(|typo| typo != key);
    typos
}

#[track_caller]
fn assert_waits_for(written: &str, value: &str, name: &str) {
    assert!(crate::address::input::request::is_request_annotation(written), "{written}");
    let world = run(annotated(service("web", 1), written, value));
    let message = world.message("web");
    assert_eq!(world.waits("web"), Some(WaitingReason::InvalidRequest), "{written}: {message}");
    assert!(message.starts_with(&format!("annotation {written} ")) && message.ends_with(name), "{message}");
}

#[test]
fn new_service_waits_after_any_typo_in_the_key_of_its_pool_or_address() {
    for prefix in ["lbstack.dev", "metallb.io", "metallb.universe.tf"] {
        for (name, value) in [("/address-pool", "b"), ("/loadBalancerIPs", "192.0.2.9")] {
            typos(&format!("{prefix}{name}")).iter().for_each(|written| assert_waits_for(written, value, name));
        }
    }
}

#[test]
fn new_service_waits_if_it_guesses_the_key_of_its_pool_or_address() {
    let pools = ["lbstack.dev/pool", "metallb.io/ip-address-pool", "metallb/addressPool", "address-pool"];
    pools.iter().for_each(|written| assert_waits_for(written, "b", "/address-pool"));
    let prefixes =
        ["mettalb.io", "meatlb.universe.tf", "metal.lb", "lb.stack.dev", "service.metallb.io", "metallb-system"];
    prefixes.iter().for_each(|prefix| assert_waits_for(&format!("{prefix}/address-pool"), "b", "/address-pool"));
    ["lbstack.dev/pol", "lbstack.dev/addr-pl"]
        .iter()
        .for_each(|written| assert_waits_for(written, "b", "/address-pool"));
    let addresses = ["lbstack.dev/ip", "lbstack.io/address", "metallb.io.load-balancer-ip", "loadBalancerIP"];
    addresses.iter().for_each(|written| assert_waits_for(written, "192.0.2.9", "/loadBalancerIPs"));
}

#[test]
fn new_service_gets_its_address_once_the_right_key_is_there() {
    let mut world = run(annotated(service("web", 1), "metallb.io/adress-pool", "b"));
    world.edit("web", |facts| _ = facts.annotations.insert("metallb.io/address-pool".into(), "b".into()));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.8"]);
    assert!(ignored(&world).contains("metallb.io/adress-pool"));
}

#[test]
fn new_service_does_not_wait_for_a_key_that_requests_no_pool_or_address() {
    for (written, value) in [
        ("metallb.io/allow-shared-ips", "192.0.2.9"),
        ("metallb.io/shared-ip", "192.0.2.9"),
        ("metallb.universe.io/ip-allocated-from-pool", "b"),
        ("lbstack.dev/always-anounce", "true"),
        ("metallb.io/adress-pool", " "),
        ("metal3.io/address-pool", "b"),
        ("example.com/address-pool", "b"),
        ("pool", "b"),
    ] {
        assert_eq!(run(annotated(service("web", 1), written, value)).addresses("web"), ["192.0.2.0"], "{written}");
    }
}

#[test]
fn fast_failover_annotation_is_reported_only_with_an_invalid_value() {
    let report = |value| ignored(&run(annotated(service("web", 1), "lbstack.dev/fast-failover", value)));
    assert_eq!([report("true"), report("False")], ["", ""]);
    assert!(report("yes").contains("has the value \"yes\" and counts as false"), "{}", report("yes"));
}

#[test]
fn annotations_that_ask_nothing_of_the_allocator_are_not_reported() {
    for key in ["metallb.io/ip-allocated-from-pool", "lbstack.dev/always-announce", "example.com/address-pool"] {
        assert_eq!(ignored(&run(annotated(service("web", 1), key, "a"))), "", "{key}");
    }
}
