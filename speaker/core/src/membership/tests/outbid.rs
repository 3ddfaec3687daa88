//! The members agree on the MED counter.

use proptest::prelude::*;

use super::network::{Network, name, the_segment};
use super::node_network::routed;
use super::*;
use crate::membership::outbid::LEARN_TIMEOUT;

/// The detector's 348 ms, and the network delay.
const DETECTED: Duration = Duration::from_millis(400);
/// Longer than SWIM needs to mark a member down or to find it again.
const SETTLED: Duration = Duration::from_secs(15);

fn outbidding(member: &mut Membership, node: usize, now: Instant) {
    routed(member, node, now);
    member.handle_outbid(Some(MedCounter(0)), now);
}

fn joined(nodes: usize) -> Network {
    let mut network = Network::new(nodes, |_, _| false, outbidding);
    network.run_for(Duration::from_secs(3));
    assert!(network.is_whole());
    network
}

impl Network {
    fn med_state(&self, node: usize) -> Option<MedState> {
        Some(self.members[node].as_ref()?.med_state(self.now))
    }

    /// The counters of the running members.
    fn counters(&self) -> Vec<u32> {
        (0..self.members.len()).filter_map(|node| Some(self.med_state(node)?.counter().0)).collect()
    }

    /// Replaces a speaker as a rollout does.
    fn roll_out(&mut self, node: usize) {
        let Some(old) = &self.members[node] else { return };
        let (incarnation, counter) = (old.incarnation(), old.med_state(self.now).counter());
        self.start(node, Incarnation(incarnation.0 + 1));
        self.with(node, |member, now| member.handle_outbid(Some(counter), now));
    }
}

#[test]
fn each_death_costs_one_step_down_to_the_last_survivor() {
    let mut network = joined(5);
    assert_eq!(network.counters(), [0; 5]);
    for (step, node) in (1..).zip([4, 3, 2, 1]) {
        network.kill(node);
        // The last survivor first checks that it is not the isolated node.
        network.run_for(if node == 1 { DETECTED * 2 } else { DETECTED });
        assert_eq!(network.counters(), vec![step; node]);
        network.run_for(SETTLED);
        assert_eq!(network.counters(), vec![step; node]);
    }
}

#[test]
fn simultaneous_deaths_among_twelve_nodes_cost_one_step() {
    let mut network = joined(12);
    (0..3).for_each(|node| network.kill(node));
    network.run_for(SETTLED);
    assert_eq!(network.counters(), [1; 9]);
}

#[test]
fn returning_node_learns_the_counter_before_it_may_advertise() {
    let mut network = joined(5);
    for node in [4, 3] {
        network.kill(node);
        network.run_for(SETTLED);
    }
    for node in [3, 4] {
        network.start(node, Incarnation(100));
        assert_eq!(network.med_state(node), Some(MedState::Learning(MedCounter(0))));
        network.until(DETECTED, |network| matches!(network.med_state(node), Some(MedState::Known(_))));
        assert_eq!(network.med_state(node), Some(MedState::Known(MedCounter(2))));
    }
    network.run_for(SETTLED);
    assert_eq!(network.counters(), [2; 5]);
}

#[test]
fn node_that_hears_no_member_or_is_never_admitted_stops_waiting() {
    let mut network = Network::new(3, |_, _| true, outbidding);
    network.with(1, |member, now| member.handle_stall(true, now));
    network.run_for(Duration::from_secs(1));
    assert_eq!(network.med_state(0), Some(MedState::Known(MedCounter(0))));
    assert_eq!(network.med_state(1), Some(MedState::Learning(MedCounter(0))));
    network.run_for(LEARN_TIMEOUT);
    assert_eq!(network.med_state(1), Some(MedState::Known(MedCounter(0))));
}

#[test]
fn rollout_and_graceful_leave_cost_no_step() {
    let mut network = joined(5);
    network.kill(4);
    network.run_for(Duration::from_secs(1));
    for node in 0..4 {
        network.roll_out(node);
        network.run_for(Duration::from_secs(3));
    }
    network.with(3, |member, now| {
        let draining = MemberRecord { draining: true, ..MemberRecord::default() };
        member.handle_facts(draining, [SegmentId::NODE_NETWORK].into(), now);
        member.handle_leave(now);
    });
    network.kill(3);
    network.run_for(SETTLED);
    assert_eq!(network.counters(), [1; 3]);
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn both_sides_of_a_partition_take_the_same_step_and_none_when_it_heals() {
    for (nodes, minority) in [(2, 1), (3, 1), (4, 2), (5, 2)] {
        let mut network = joined(nodes);
        network.loses = Box::new(move |from, to| (from < minority) != (to < minority));
        network.run_for(SETTLED);
        assert_eq!(network.counters(), vec![1; nodes], "{minority} of {nodes}");
        network.loses = Box::new(|_, _| false);
        network.run_for(SETTLED);
        assert!(network.is_whole());
        assert_eq!(network.counters(), vec![1; nodes], "{minority} of {nodes}, healed");
    }
}

#[test]
fn dead_member_that_still_gossips_causes_no_further_step() {
    let mut network = joined(4);
    network.with(3, |member, now| member.handle_stall(true, now));
    network.run_for(Duration::from_secs(2));
    let counters = network.counters();
    assert_eq!(counters, [counters[0]; 4]);
    network.run_for(SETTLED * 4);
    assert_eq!(network.counters(), counters);
}

#[test]
fn death_on_a_layer2_segment_counts_only_without_the_node_network() {
    let network = joined(2);
    let record = network.members[0].as_ref().unwrap().records.get(NodeId::of(&name(1))).unwrap();
    for (segments, expected) in [(vec![the_segment()], 1), (vec![the_segment(), SegmentId::NODE_NETWORK], 0)] {
        let mut outbid = Outbid::new(crate::testing::epoch());
        outbid.handle_switch(Some(MedCounter(0)));
        let dead = detector::State::Dead { incarnation: record.incarnation };
        outbid.handle_state((the_segment(), dead), record, &segments.into_iter().collect());
        assert_eq!(outbid.published(), Some(MedCounter(expected)));
    }
}

#[test]
fn death_changes_no_record_while_the_switch_is_off() {
    let mut network = Network::of(3);
    network.run_for(Duration::from_secs(3));
    let version = |network: &Network| network.members[0].as_ref().unwrap().own.version();
    let before = version(&network);
    network.kill(2);
    network.run_for(SETTLED);
    assert_eq!((version(&network), network.counters()), (before, vec![0, 0]));
}

#[derive(Debug, Clone, Copy)]
enum Change {
    /// A running node dies, or a dead one starts with nothing saved.
    Power(usize),
    RollOut(usize),
    /// The nodes below this number are cut off from the others; 0 heals the partition.
    Partition(usize),
}

fn any_change() -> impl Strategy<Value = Change> {
    // Node 0 never loses power. A cluster in which all memory is lost has nothing to agree on.
    prop_oneof![
        3 => (1..5_usize).prop_map(Change::Power),
        1 => (0..5_usize).prop_map(Change::RollOut),
        1 => (0..3_usize).prop_map(Change::Partition),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    #[ignore = "slow without optimization; `make test-long` runs it"]
    fn live_nodes_agree_after_any_order_of_changes_and_outbid_the_next_death(
        changes in prop::collection::vec((any_change(), 0..2_000_u64), 1..10),
    ) {
        let mut network = joined(5);
        for (number, (change, pause)) in (1..).zip(changes) {
            match change {
                Change::Power(node) if network.members[node].is_some() => network.kill(node),
                Change::Power(node) => network.start(node, Incarnation(100 * number)),
                Change::RollOut(node) => network.roll_out(node),
                Change::Partition(cut) => network.loses = Box::new(move |from, to| (from < cut) != (to < cut)),
            }
            let before = network.counters();
            network.run_for(Duration::from_millis(pause));
            prop_assert!(before.iter().zip(network.counters()).all(|(before, after)| *before <= after));
        }
        network.loses = Box::new(|_, _| false);
        network.run_for(SETTLED);
        let counters = network.counters();
        prop_assert_eq!(&counters, &vec![counters[0]; counters.len()]);
        network.kill(0);
        network.run_for(Duration::from_secs(2));
        prop_assert_eq!(network.counters(), vec![counters[0] + 1; counters.len() - 1]);
    }
}
