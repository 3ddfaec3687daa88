//! Heartbeats between the nodes' own addresses, whatever their interfaces.

use super::network::Network;
use super::*;

/// A node whose address is on no Ethernet interface, as in a routed fabric.
pub(super) fn routed(member: &mut Membership, _node: usize, now: Instant) {
    member.handle_facts(MemberRecord::default(), [SegmentId::NODE_NETWORK].into(), now);
}

#[test]
fn nodes_without_a_common_subnet_detect_a_death_within_four_tenths_of_a_second() {
    let mut network = Network::new(4, |_, _| false, routed);
    network.until(Duration::from_secs(5), Network::is_whole);
    network.run_for(Duration::from_secs(2));
    network.kill(3);
    let is_known = |network: &Network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead));
    network.until(Duration::from_millis(400), is_known);
    network.start(3, Incarnation(2));
    network.until(Duration::from_secs(5), Network::is_whole);
}

#[test]
fn member_that_does_not_use_the_node_network_is_not_declared_dead() {
    let mut network = Network::new(
        4,
        |_, _| false,
        |member, node, now| {
            let node_network = (node != 3).then_some(SegmentId::NODE_NETWORK);
            let segments = node_network.into_iter().chain([super::network::the_segment()]).collect();
            member.handle_facts(super::network::facts(node), segments, now);
        },
    );
    network.run_for(Duration::from_secs(30));
    assert!(network.is_whole());
    assert!((0..4).all(|node| network.snapshot(node).death_notices.is_empty()));
}
