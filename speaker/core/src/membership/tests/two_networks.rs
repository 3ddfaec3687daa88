//! Nodes that stand on two networks: that of their own addresses, over which pods are reached, and that of the Services.

use super::network::{Network, address, facts, name, the_segment};
use super::*;
use std::collections::BTreeSet;

/// Longer than joining takes, with its calls once a second.
const JOINED: Duration = Duration::from_secs(5);
/// Longer than a death takes to be known, and shorter than gossip takes to find it.
const KNOWN: Duration = Duration::from_millis(400);

fn services() -> SegmentId {
    SegmentId::of("198.51.100.0/24".parse().unwrap())
}

/// The node has an interface on each, and announces on these.
fn announce_on(network: &mut Network, node: usize, announced: &[SegmentId]) {
    let mut facts = facts(node);
    let mut second = facts.interfaces[0].clone();
    second.name = "eth1".into();
    second.subnets = vec![format!("198.51.100.{}/24", node + 1).parse().unwrap()];
    network.further.insert(SocketAddr::new(second.subnets[0].addr(), address(node).port()), node);
    facts.interfaces.push(second);
    let announced = announced.iter().copied().collect();
    network.with(node, |member, now| member.handle_facts(facts, announced, now));
}

#[test]
fn node_announcing_on_one_network_is_cut_only_there_when_it_dies() {
    let mut network = Network::of(3);
    [0, 2].into_iter().for_each(|node| announce_on(&mut network, node, &[the_segment(), services()]));
    announce_on(&mut network, 1, &[services()]);
    network.run_for(JOINED);
    assert_eq!(network.liveness(0, 1), Some(Liveness::Alive { cut: BTreeSet::new() }));
    network.kill(1);
    let cut = Some(Liveness::Alive { cut: [services()].into() });
    network.until(KNOWN, |network| network.liveness(0, 1) == cut && network.liveness(2, 1) == cut);
}

#[test]
fn node_lost_on_a_two_node_network_is_cut_there_although_heard_on_the_other() {
    let mut network = Network::of(3);
    (0..2).for_each(|node| announce_on(&mut network, node, &[the_segment(), services()]));
    network.run_for(JOINED);
    assert_eq!(network.liveness(0, 1), Some(Liveness::Alive { cut: BTreeSet::new() }));
    // Both cables are in; something between them has failed.
    network.further.clear();
    network.run_for(Duration::from_secs(1));
    let snapshot = network.snapshot(0);
    assert_eq!(snapshot.members[&name(1)].liveness, Liveness::Alive { cut: [services()].into() });
    assert!(
        snapshot.has_unverified_owners(&name(0), &BTreeMap::new()),
        "what it takes it asks for first: the other may answer still"
    );
}

#[test]
fn node_that_moves_to_another_segment_does_not_stay_dead_on_the_old_one() {
    let mut network = Network::of(4);
    (2..4).for_each(|worker| announce_on(&mut network, worker, &[services()]));
    network.run_for(JOINED);
    // Its address on the network of the Services is gone for a while.
    announce_on(&mut network, 2, &[the_segment()]);
    network.run_for(JOINED);
    assert_eq!(network.liveness(0, 2), Some(Liveness::Alive { cut: BTreeSet::new() }));
    announce_on(&mut network, 2, &[services()]);
    network.run_for(JOINED);
    assert!(matches!(network.liveness(0, 2), Some(Liveness::Alive { .. })), "{:?}", network.liveness(0, 2));
}

#[test]
fn node_that_is_left_alone_on_a_segment_loses_nobody() {
    let mut network = Network::of(3);
    (0..2).for_each(|node| announce_on(&mut network, node, &[the_segment(), services()]));
    network.run_for(JOINED);
    (0..2).for_each(|node| announce_on(&mut network, node, &[services()]));
    network.run_for(JOINED);
    for node in 0..2 {
        assert!(matches!(network.liveness(2, node), Some(Liveness::Alive { .. })), "{:?}", network.liveness(2, node));
    }
}

/// Nodes with a network of their own addresses, and a second one on which alone addresses are announced.
fn of_two_networks(nodes: usize) -> Network {
    let mut network = Network::of(nodes);
    (0..nodes).for_each(|node| announce_on(&mut network, node, &[services()]));
    network.until(JOINED, Network::is_whole);
    network.run_for(JOINED);
    network
}

#[test]
fn node_that_loses_the_node_network_withdraws_until_it_is_back() {
    let mut network = of_two_networks(4);
    network.cut_off = [3].into();
    network.run_for(Duration::from_secs(5));
    assert!(!network.snapshot(3).silent_everywhere, "it may be a moment");
    let is_left = |network: &Network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead));
    network.until(Duration::from_secs(30), |network| network.snapshot(3).silent_everywhere && is_left(network));
    network.run_for(Duration::from_secs(60));
    assert!(network.snapshot(3).silent_everywhere && is_left(&network));
    assert!((0..3).all(|node| !network.snapshot(node).silent_everywhere));
    network.cut_off.clear();
    network.until(Duration::from_secs(10), Network::is_whole);
}

#[test]
fn no_node_withdraws_when_all_lose_the_node_network() {
    for nodes in [2, 4] {
        let mut network = of_two_networks(nodes);
        network.cut_off = (0..nodes).collect();
        for _ in 0..60 {
            network.run_for(Duration::from_secs(1));
            assert!(network.is_whole(), "{:#?}", network.snapshot(0));
        }
    }
}

/// Nodes that announce on both of two networks.
fn on_both(nodes: usize) -> (Network, [SegmentId; 2]) {
    let mut network = of_two_networks(nodes);
    let segments = [the_segment(), services()];
    (0..nodes).for_each(|node| announce_on(&mut network, node, &segments));
    network.run_for(JOINED);
    (network, segments)
}

#[test]
fn node_dead_on_one_of_two_networks_holds_down_only_there() {
    let (mut network, segments) = on_both(4);
    let second = std::mem::take(&mut network.further);
    network.further = second.iter().filter(|(_, node)| **node != 3).map(|(at, node)| (*at, *node)).collect();
    network.run_for(Duration::from_secs(1));
    assert_eq!(network.liveness(0, 3), Some(Liveness::Alive { cut: [segments[1]].into() }));
    network.further = second;
    network.until(Duration::from_secs(3), Network::is_whole);
    for holding in [network.snapshot(3).holding, network.snapshot(0).members[&name(3)].holding.clone()] {
        assert_eq!(holding, Some([segments[1]].into()));
    }
    // Its interface there is taken away: on the other it was never missed.
    let facts = facts(3);
    network.with(3, |member, now| member.handle_facts(facts, [segments[0]].into(), now));
    assert_eq!(network.snapshot(3).holding, Some([segments[1]].into()));
}

#[test]
fn node_dead_on_both_networks_holds_down_on_both() {
    let (mut network, _) = on_both(4);
    let second = std::mem::take(&mut network.further);
    network.cut_off = [3].into();
    network.further = second.iter().filter(|(_, node)| **node != 3).map(|(at, node)| (*at, *node)).collect();
    network.run_for(Duration::from_secs(1));
    // One cable after the other.
    network.cut_off.clear();
    network.run_for(Duration::from_secs(3));
    network.further = second;
    network.until(Duration::from_secs(5), Network::is_whole);
    for holding in [network.snapshot(3).holding, network.snapshot(0).members[&name(3)].holding.clone()] {
        assert_eq!(holding, Some(BTreeSet::new()));
    }
}
