//! The routes to a new address wait for its conflict probe, if a node has its subnet.

use super::*;
use crate::Mac;
use crate::view::Interface;

/// The Service's address is tentative, and only node `b` has this subnet.
fn tentative_beside(subnet: &str) -> World {
    let mut world = World::new();
    world.services[0].tentative = world.services[0].addresses.to_vec().into();
    let subnets = vec![subnet.parse().unwrap()];
    let interface = Interface { name: "eth0".into(), mac: Mac([2; 6]), subnets, carrier: true, default_route: true };
    *world.member("b") = Member::alive(MemberRecord { interfaces: vec![interface], ..MemberRecord::default() });
    world
}

#[test]
fn tentative_address_in_the_subnet_of_any_node_gets_no_route_until_the_operator_clears_it() {
    let mut world = tentative_beside("192.0.2.20/24");
    assert_eq!(world.reason(), Some(Reason::Tentative(None)));
    assert!(!world.compute().1[0].has_other_node, "the status lists the reason");

    for result in [ConflictProbe::AnsweredBy(Mac([4; 6])), ConflictProbe::Passed] {
        world.probes.insert(world.services[0].addresses[0], result);
        assert_eq!(world.reason(), Some(Reason::Tentative(Some(result))));
    }

    world.services[0].tentative = Box::default();
    assert_eq!(world.prefixes("left"), [HOST]);
}

#[test]
fn tentative_address_outside_the_nodes_subnets_gets_its_route_at_once() {
    assert_eq!(tentative_beside("203.0.113.20/24").prefixes("left"), [HOST]);
}

#[test]
fn tentative_address_starts_no_aggregate() {
    let mut world = tentative_beside("192.0.2.20/24");
    world.advertisement().aggregation_length = 28;
    assert_eq!(world.prefixes("left"), [""; 0]);
}

#[test]
fn partner_that_calls_a_shared_address_tentative_withdraws_no_route() {
    let mut world = tentative_beside("192.0.2.20/24");
    world.services.push(service("older", "192.0.2.1", TrafficPolicy::Cluster, &["b"]));
    assert_eq!(world.prefixes("left"), [HOST]);
}
