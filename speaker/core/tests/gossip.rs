//! Runs the real gossip machine on up to 100 nodes, over a virtual network with loss, partitions and stalls.

use std::time::Duration;

use network::{Network, State, bytes, id};
use speaker_core::membership::gossip::{Change, Config, DropReason, MAX_PAYLOAD, MAX_RECORD};
use speaker_core::membership::message::Incarnation;

#[path = "gossip/network.rs"]
mod network;

const SECOND: Duration = Duration::from_secs(1);
const RECORD: usize = 300;

fn settled(count: usize, loss: f64, seed: u64) -> Network {
    Network::settled(count, RECORD, (Config::default(), loss, seed))
}

/// Publishes a version of a record, and returns the time until every running node has it.
fn spread(network: &mut Network, owner: usize, version: u64) -> Option<Duration> {
    network.act(owner, |gossip, now| gossip.handle_own(bytes(RECORD), version, now));
    let node = id(owner);
    network.run_until(SECOND * 30, |network| {
        let others =
            network.speakers.iter().filter(|it| it.state == State::Running && it.gossip.identity().node() != node);
        let records = others.map(|it| it.gossip.member(node).and_then(|member| member.record.as_ref()));
        records.into_iter().all(|record| record.is_some_and(|it| it.version == version))
    })
}

#[test]
fn three_nodes_with_only_seeds_converge_within_two_seconds() {
    let mut network = Network::new(Config::default(), 0.0, 1);
    (0..3).for_each(|_| {
        network.start(Incarnation(1), RECORD, 3);
    });
    let complete = network.run_until(SECOND * 5, Network::is_complete);
    assert!(complete.is_some_and(|time| time <= SECOND * 2), "{complete:?}");
}

#[test]
fn seeds_that_arrive_after_the_start_suffice_to_join() {
    let mut network = Network::new(Config::default(), 0.0, 1);
    network.start(Incarnation(1), RECORD, 0);
    network.run_for(SECOND * 60);
    network.start(Incarnation(1), RECORD, 0);
    network.run_for(SECOND * 60);
    assert_eq!(network.missing_members(), 2);
    let seeds = [network::seed(0)];
    network.act(1, |gossip, now| gossip.handle_seeds(&seeds, now));
    assert!(network.run_until(SECOND, Network::is_complete).is_some());
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn new_node_gets_100_records_within_a_second_or_three_at_20_percent_loss() {
    for (loss, limit) in [(0.0, SECOND), (0.2, SECOND * 3)] {
        let mut network = settled(100, loss, 2);
        let newcomer = network.start(Incarnation(1), RECORD, 101);
        let complete = network.run_until(SECOND * 30, |network| network.missing_members_at(newcomer) == 0);
        assert!(complete.is_some_and(|time| time <= limit), "{loss}: {complete:?}");
        assert!(network.longest <= MAX_PAYLOAD);
    }
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn changed_record_reaches_100_nodes_within_a_second() {
    let mut network = settled(100, 0.01, 3);
    let mut times: Vec<_> = (2..12).filter_map(|version| spread(&mut network, 7, version)).collect();
    times.sort();
    assert_eq!(times.len(), 10);
    assert!(times[5] <= SECOND && times[9] <= SECOND * 4, "{times:?}");
}

#[test]
fn record_of_maximum_size_reaches_all_nodes() {
    let mut network = settled(100, 0.01, 4);
    network.act(0, |gossip, now| gossip.handle_own(bytes(MAX_RECORD), 2, now));
    let all = network.run_until(SECOND * 10, |network| {
        let others = network.speakers.iter().skip(1);
        others
            .map(|it| it.gossip.member(id(0)).and_then(|it| it.record.clone()))
            .all(|it| it.is_some_and(|it| it.version == 2))
    });
    assert!(all.is_some_and(|time| time <= SECOND * 4), "{all:?}");
    assert!(network.longest <= MAX_PAYLOAD);
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn idle_cluster_of_100_sends_few_datagrams_per_node() {
    for (loss, packets, bytes) in [(0.01, 4, 1_000), (0.2, 12, 3_000)] {
        let mut network = settled(100, loss, 5);
        network.run_for(SECOND * 20);
        let each = |count: u64| count / 100 / 20;
        assert!(each(network.sent.packets) <= packets, "{loss}: {}", each(network.sent.packets));
        assert!(each(network.sent.bytes) <= bytes, "{loss}: {}", each(network.sent.bytes));
    }
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn no_live_node_is_marked_down_at_20_percent_loss() {
    for (count, seconds) in [(3, 600), (100, 60)] {
        let mut network = settled(count, 0.2, 6);
        network.run_for(SECOND * seconds);
        assert_eq!((network.false_downs(), network.new_incarnations.len()), (0, 0), "{count}");
        assert!(network.dropped.is_empty(), "{:?}", network.dropped.first());
    }
}

#[test]
fn dead_node_is_marked_down_within_seconds() {
    for (count, limit) in [(3, SECOND * 8), (100, SECOND * 20)] {
        let mut network = settled(count, 0.01, 7);
        network.set(1, State::Dead);
        let known = network.run_until(SECOND * 60, |network| network.is_gone(1));
        assert!(known.is_some_and(|time| time >= SECOND * 3 && time <= limit), "{count}: {known:?}");
        assert_eq!(network.false_downs(), 0);
    }
}

#[test]
fn dead_node_is_forgotten_after_ten_minutes_unless_it_is_a_seed() {
    let mut network = settled(3, 0.01, 7);
    let forgotten = |network: &Network, at: usize| {
        let expected = (id(1), Change::Forgotten);
        network.changes.iter().any(|(_, by, node, change)| *by == at && (*node, *change) == expected)
    };
    network.act(0, |gossip, now| gossip.handle_seeds(&[network::seed(2)], now));
    network.set(1, State::Dead);
    network.run_for(SECOND * 600);
    assert!([0, 2].iter().all(|at| network.speakers[*at].gossip.member(id(1)).is_some_and(|it| it.record.is_some())));
    network.run_for(SECOND * 300);
    assert!(forgotten(&network, 0) && network.speakers[0].gossip.member(id(1)).is_none());
    assert!(!forgotten(&network, 2), "{:?}", network.changes);
    assert!(network.speakers[2].gossip.member(id(1)).is_some_and(|it| it.record.is_some()));
    network.act(2, |gossip, now| gossip.handle_seeds(&[network::seed(0)], now));
    assert!(
        forgotten(&network, 2) && network.speakers[2].gossip.member(id(1)).is_none(),
        "a long-dead node is forgotten immediately"
    );
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn graceful_leave_reaches_100_nodes_within_a_second() {
    let mut network = settled(100, 0.01, 8);
    network.act(5, |gossip, now| gossip.handle_leave(now));
    network.set(5, State::Dead);
    let known = network.run_until(SECOND * 30, |network| network.is_gone(5));
    assert!(known.is_some_and(|time| time <= SECOND), "{known:?}");
}

#[test]
fn node_restarted_with_a_lower_incarnation_takes_a_higher_one() {
    for count in [3, 100] {
        let mut network = settled(count, 0.01, 9);
        network.act(1, |gossip, now| gossip.handle_incarnation(Incarnation(40), now));
        assert!(network.run_until(SECOND * 10, Network::is_complete).is_some());
        network.new_incarnations.clear();
        network.restart(1, Incarnation(1), RECORD);
        let complete = network.run_until(SECOND * 10, Network::is_complete);
        assert!(complete.is_some_and(|time| time <= SECOND * 3), "{count}: {complete:?}");
        assert_eq!(network.new_incarnations, [(1, Incarnation(41))]);
    }
}

#[test]
fn node_stalled_for_a_minute_returns_with_a_higher_incarnation() {
    let mut network = settled(20, 0.01, 10);
    network.set(4, State::Stalled);
    network.run_for(SECOND * 60);
    assert!(network.is_gone(4));
    network.changes.clear();
    network.set(4, State::Running);
    let complete = network.run_until(SECOND * 30, Network::is_complete);
    assert!(complete.is_some_and(|time| time <= SECOND * 10), "{complete:?}");
    assert_eq!(network.new_incarnations, [(4, Incarnation(2))]);
    assert_eq!(network.false_downs(), 0, "the resumed node marks no member down");
}

#[test]
fn node_stalled_for_two_seconds_is_not_marked_down() {
    let mut network = settled(20, 0.0, 11);
    for _ in 0..10 {
        network.set(4, State::Stalled);
        network.run_for(SECOND * 2);
        network.set(4, State::Running);
        network.run_for(SECOND * 5);
    }
    assert_eq!((network.false_downs(), network.new_incarnations.len()), (0, 0));
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn halves_partitioned_for_a_minute_converge_again() {
    for (count, limit) in [(4, SECOND * 5), (100, SECOND * 5)] {
        let mut network = settled(count, 0.01, 12);
        (0..count / 2).for_each(|number| network.speakers[number].side = 1);
        network.run_for(SECOND * 60);
        assert_eq!(network.missing_members(), count * count / 2, "each half has marked the other down");
        network.changes.clear();
        network.speakers.iter_mut().for_each(|speaker| speaker.side = 0);
        let complete = network.run_until(SECOND * 120, Network::is_complete);
        assert!(complete.is_some_and(|time| time <= limit), "{count}: {complete:?}");
        assert_eq!(network.false_downs(), 0, "healing marks no member down");
    }
}

/// Only the third node can probe for them. If that probe is lost too, the node reported down refutes it at once, and
/// heartbeats decide whether it is alive. With loss that happens about once in half an hour; without, never.
#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn broken_link_between_two_of_three_nodes_marks_none_down_without_loss() {
    let new_incarnations = |loss, seed| {
        let mut network = settled(3, loss, seed);
        network.blocked = Some((0, 1));
        network.run_for(SECOND * 600);
        assert!(loss > 0.0 || network.false_downs() == 0, "{seed}");
        network.new_incarnations.len()
    };
    assert_eq!((0..10).map(|seed| new_incarnations(0.0, seed)).sum::<usize>(), 0);
    assert!((0..10).map(|seed| new_incarnations(0.01, seed)).sum::<usize>() <= 15);
}

#[test]
fn same_seed_gives_the_same_run() {
    let run = || {
        let mut network = settled(20, 0.1, 14);
        network.run_for(SECOND * 20);
        (network.sent.packets, network.sent.bytes)
    };
    assert_eq!(run(), run());
}

#[test]
fn node_of_another_cluster_cannot_join() {
    let mut network = settled(3, 0.0, 15);
    network.cluster = 8;
    let foreign = network.start(Incarnation(1), RECORD, 4);
    network.run_for(SECOND * 10);
    assert_eq!(network.speakers[foreign].gossip.members().count(), 0);
    assert!(network.dropped.iter().all(|(_, reason)| *reason == DropReason::OtherCluster));
    assert!(network.dropped.len() > 5);
}
