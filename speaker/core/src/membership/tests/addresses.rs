//! Nodes with more than one address, and addresses that go from node to node, as keepalived moves them.

use super::network::{Network, address, facts, name, the_segment};
use super::*;
use ipnet::IpNet;

/// Longer than joining takes, with its calls once a second.
const JOINED: Duration = Duration::from_secs(5);
/// Longer than a death takes to be known, and shorter than gossip takes to find it.
const KNOWN: Duration = Duration::from_millis(400);
/// Longer than gossip takes to give up who is dead.
const GIVEN_UP: Duration = Duration::from_secs(15);

/// From now on the node's record names these of its one interface, and it has them.
fn names(network: &mut Network, node: usize, subnets: &[&str]) {
    let subnets: Vec<IpNet> = subnets.iter().map(|subnet| subnet.parse().unwrap()).collect();
    for subnet in &subnets {
        network.further.insert(SocketAddr::new(subnet.addr(), address(node).port()), node);
    }
    let segment = SegmentId::of(subnets[0]);
    let mut facts = facts(node);
    facts.interfaces[0].subnets = subnets;
    network.with(node, |member, now| member.handle_facts(facts, [segment].into(), now));
}

/// One that dies, and one that takes its address. Of two records that name the same address the higher id would count.
fn dead_and_heir(nodes: usize) -> (usize, usize) {
    let mut by_id: Vec<usize> = (0..nodes).collect();
    by_id.sort_by_key(|node| NodeId::of(&name(*node)));
    (by_id[nodes - 1], by_id[0])
}

#[test]
fn node_that_inherits_a_floating_address_still_hears_the_others() {
    let (dead, heir) = dead_and_heir(4);
    let mut network = Network::of(4);
    names(&mut network, dead, &["192.0.2.200/24"]);
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    network.kill(dead);
    network.run_for(Duration::from_secs(1));
    names(&mut network, heir, &["192.0.2.200/24"]);
    for _ in 0..20 {
        network.run_for(Duration::from_secs(1));
        assert!(network.is_whole(), "{:#?}", network.snapshot(heir));
    }
}

#[test]
fn node_that_inherits_a_down_members_address_is_reached_there() {
    let (dead, heir) = dead_and_heir(4);
    let mut network = Network::of(4);
    // A subnet other than that of the hosts' own addresses, so that only the records map addresses to nodes.
    for node in 0..4 {
        names(&mut network, node, &[&format!("198.51.100.{}/24", node + 1)]);
    }
    let floating = format!("198.51.100.{}/24", dead + 1);
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    network.kill(dead);
    network.run_for(GIVEN_UP);
    names(&mut network, heir, &[&floating]);
    for _ in 0..20 {
        network.run_for(Duration::from_secs(1));
        assert!(network.is_whole(), "{:#?}", network.snapshot(heir));
    }
}

#[test]
fn death_of_the_only_node_with_a_second_lower_subnet_is_detected_without_delay() {
    let mut network = Network::of(4);
    names(&mut network, 3, &["192.0.2.4/24", "10.0.0.4/24"]);
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    network.kill(3);
    network.until(KNOWN, |network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead)));
}

#[test]
fn second_lower_subnet_does_not_change_the_segment() {
    let mut network = Network::of(3);
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    names(&mut network, 0, &["192.0.2.1/24", "10.0.0.1/24"]);
    let stands_on = crate::membership::segments::segment(&network.snapshot(0).own.interfaces[0]);
    assert_eq!(stands_on, Some(the_segment()), "as the others read it");
    assert!(network.is_whole());
}

#[test]
fn hosts_without_a_subnet_detect_a_death_without_delay() {
    let mut network = Network::of(4);
    for node in 0..4 {
        let mut facts = facts(node);
        facts.interfaces[0].subnets.clear();
        let segment = crate::membership::segments::segment(&facts.interfaces[0]).unwrap();
        network.with(node, |member, now| member.handle_facts(facts, [segment].into(), now));
    }
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    network.kill(3);
    network.until(KNOWN, |network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead)));
}
