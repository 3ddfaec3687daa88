//! The addresses and gateways of the nodes: never handed out, named in refusals, and replaced in a leftover status.

use super::*;
use serde_json::json;

fn report(world: &mut World, addresses: &[(&str, &str)]) {
    let entry = |(address, role): &(&str, &str)| json!({"address": address, "interface": "eth1", "role": role});
    let status = json!({"nodeAddresses": addresses.iter().map(entry).collect::<Vec<_>>()});
    world.allocator.speaker("n", Some(&serde_json::from_value(status).unwrap()));
}

/// The Nodes have 192.0.2.21 and .22, and k3s has written both into the status of `web`.
fn after_k3s(addresses: &str, web: ServiceFacts) -> World {
    let mut world = World::with(&[pool("a", &[addresses])]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.21")]);
    world.block(Blocker::Node("m".into()), &[ip("192.0.2.22")]);
    let mut web = shows(web, "192.0.2.21", "k3s");
    web.status.addresses.push(ip("192.0.2.22"));
    world.put(web);
    world
}

#[test]
fn gateways_and_interface_addresses_are_blocked_while_a_speaker_reports_them() {
    let mut world = World::with(&[pool("a", &["192.0.2.1-192.0.2.3"])]);
    report(&mut world, &[("192.0.2.1", "Gateway"), ("192.0.2.2", "Interface")]);
    world.put(service("web", 1));
    world.put(asking("gateway", 2, "192.0.2.1"));
    world.put(asking("second", 3, "192.0.2.2"));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.3"]);
    assert_eq!(world.message("gateway"), "192.0.2.1 is a gateway of node n");
    assert_eq!(
        world.message("second"),
        "192.0.2.2 is an address of node n on eth1, which needs allowNodeAddresses: true in its pool"
    );
    report(&mut world, &[("192.0.2.1", "Gateway"), ("192.0.2.3", "Interface")]);
    world.run();
    assert_eq!(world.addresses("second"), ["192.0.2.2"]);
    assert_eq!(world.addresses("web"), ["192.0.2.3"], "a report never takes an address from its holder");
}

#[test]
fn a_pool_of_a_nodes_address_names_the_node() {
    let mut world = World::with(&[pool("a", &["192.0.2.21/32"])]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.21")]);
    world.put(service("any", 1));
    world.put(of_pool("named", 2, "a"));
    world.run();
    assert_eq!(
        world.message("any"),
        "no IPv4 address: pool a has no free address (192.0.2.21 is an address of node n, which needs allowNodeAddresses: true in its pool)"
    );
    assert_eq!(
        world.message("named"),
        "pool a has no free IPv4 address (192.0.2.21 is an address of node n, which needs allowNodeAddresses: true in its pool)"
    );
}

#[test]
fn while_speakers_have_not_reported_claims_are_adopted_and_nothing_new_is_handed_out() {
    let mut world = World::with(&[pool("a", &["192.0.2.1-192.0.2.9"])]);
    world.allocator.wait_for_speakers(true);
    world.put(service("early", 1));
    world.put(shows(service("migrated", 2), "192.0.2.7", "controller"));
    world.run();
    assert_eq!(world.waits("early"), Some(WaitingReason::WaitingForSpeakers));
    assert_eq!(world.message("migrated"), "192.0.2.7 from pool a");
    report(&mut world, &[("192.0.2.1", "Gateway")]);
    world.allocator.wait_for_speakers(false);
    world.run();
    assert_eq!(world.addresses("early"), ["192.0.2.2"]);
}

#[test]
fn a_leftover_status_of_node_addresses_is_replaced_whether_or_not_a_pool_has_them() {
    for (addresses, web, expected) in [
        ("192.0.2.200/29", asking("web", 1, "192.0.2.205"), "192.0.2.205"),
        ("192.0.2.200/29", service("web", 1), "192.0.2.200"),
        ("192.0.2.21-192.0.2.29", service("web", 1), "192.0.2.23"),
    ] {
        let mut world = after_k3s(addresses, web);
        world.run();
        assert_eq!(world.addresses("web"), [expected]);
    }
}

#[test]
fn a_leftover_status_stays_until_there_is_a_replacement() {
    let mut world = after_k3s("192.0.2.200/29", asking("web", 1, "192.0.2.99"));
    world.run();
    assert_eq!(world.message("web"), "192.0.2.99 is in no pool");
    assert_eq!(world.addresses("web"), ["192.0.2.21", "192.0.2.22"]);
}

#[test]
fn a_status_with_any_other_address_is_no_leftover() {
    let mut world = after_k3s("192.0.2.200/29", service("web", 1));
    world.block(Blocker::Node("m".into()), &[]);
    report(&mut world, &[("192.0.2.22", "Interface")]);
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.21", "192.0.2.22"]);
    world.block(Blocker::Node("m".into()), &[ip("192.0.2.22")]);
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.200"]);
}

#[test]
fn a_node_address_that_an_earlier_release_adopted_or_that_the_service_names_stays() {
    let mut adopted = shows(service("web", 1), "192.0.2.21", "controller");
    adopted.status.allocated_message = Some("192.0.2.21 from pool a".to_owned());
    for web in [adopted, shows(asking("web", 1, "192.0.2.21"), "192.0.2.21", "controller")] {
        let mut world = World::with(&[pool("a", &["192.0.2.21-192.0.2.29"])]);
        world.block(Blocker::Node("n".into()), &[ip("192.0.2.21")]);
        world.put(web);
        world.run();
        assert_eq!(world.message("web"), "192.0.2.21 from pool a");
    }
}
