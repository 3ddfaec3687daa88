//! `plan` and `validate` for a pool with `allowNodeAddresses`.

use crate::{Checkout, service, stack};

fn pool(allows: bool, more: &str) -> String {
    stack(&format!("pools: [{{name: main, addresses: [192.0.2.1], allowNodeAddresses: {allows}}}], {more}"))
}

fn services(ports: [u16; 2]) -> String {
    let with_port =
        |name, port| service(name, "").replace("LoadBalancer", &format!("LoadBalancer, ports: [{{port: {port}}}]"));
    with_port("a", ports[0]) + &with_port("b", ports[1])
}

fn running() -> Checkout {
    Checkout::with(&[("stack.yaml", &pool(true, "")), ("services.yaml", &services([80, 443]))])
}

#[test]
fn services_share_the_address_until_one_gets_a_protected_port() {
    let clone = running();
    clone.run("validate .").expect(0, &["Valid: "]).hides("would get no address");
    clone.write("services.yaml", &services([80, 22]));
    clone.run("validate .").expect(0, &["would get no address: port 22/TCP on 192.0.2.1", "SSH server"]);
    assert_eq!(clone.plan(""), "3: lose web/b");
}

#[test]
fn turning_the_field_off_is_a_removal() {
    let clone = running();
    clone.write("stack.yaml", &pool(false, ""));
    assert_eq!(clone.plan(""), "0: drain web/a 192.0.2.1, drain web/b 192.0.2.1");
    clone.write("stack.yaml", &pool(false, "onRemoval: Release"));
    assert_eq!(clone.plan(""), "3: lose web/a, lose web/b");
    clone.run("plan").expect(3, &["assumes that they have every address"]);
}

#[test]
fn advertisements_do_not_matter() {
    let clone = running();
    clone.write("stack.yaml", &pool(true, "").replace("name: main", "name: main, advertise: None"));
    assert_eq!(clone.plan(""), "0: ");
}
