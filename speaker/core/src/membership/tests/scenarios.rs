//! How members see each other through failures, restarts and replays.

use super::network::{Network, name, the_segment};
use super::*;

/// Longer than joining takes, with its calls once a second.
const JOINED: Duration = Duration::from_secs(5);
/// The time to detect a death: three heartbeats of 100 ms, 48 ms of probes, and the network delay.
const KNOWN: Duration = Duration::from_millis(400);
/// Longer than gossip remembers whom nobody names any more.
const LONG: Duration = Duration::from_secs(900);

pub(super) fn joined(nodes: usize) -> Network {
    let mut network = Network::of(nodes);
    network.until(JOINED, Network::is_whole);
    network.run_for(Duration::from_secs(2));
    assert!(network.is_whole());
    network
}

#[test]
fn members_meet_and_know_each_other_s_facts() {
    let network = joined(3);
    let member = network.snapshot(0).members[&name(2)].clone();
    assert_eq!(*member.facts, super::network::facts(2));
    assert!(member.holding.is_none());
    assert_eq!(*network.snapshot(0).own, super::network::facts(0));
    assert_eq!(network.dropped, BTreeMap::new(), "nothing is refused among friends");
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn idle_members_wake_only_for_heartbeats() {
    let mut network = joined(3);
    network.run_for(Duration::from_secs(120));
    network.timeouts = 0;
    network.run_for(Duration::from_secs(60));
    let beats = 3 * 60 * 10;
    assert!((beats * 9 / 10..=beats * 11 / 10).contains(&network.timeouts), "{} times", network.timeouts);
}

#[test]
fn a_death_is_known_to_all_within_four_tenths_of_a_second() {
    let mut network = joined(4);
    network.kill(3);
    network.until(KNOWN, |network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead)));
    assert!((0..3).all(|of| network.snapshot(of).silent_on.is_empty()));
}

#[test]
fn survivor_of_two_marks_the_other_lost_and_keeps_answering() {
    let mut network = joined(2);
    network.kill(1);
    network.until(Duration::from_secs(1), |network| network.liveness(0, 1) == Some(Liveness::Lost));
    assert!(network.snapshot(0).silent_on.is_empty());
    for (wait, since) in [(Duration::from_secs(30), "given it up"), (LONG, "known for long that it is gone")] {
        network.run_for(wait);
        assert_eq!(network.liveness(0, 1), Some(Liveness::Lost), "also when gossip has {since}");
    }
}

#[test]
fn node_restarted_without_its_incarnation_returns_and_delays_no_member() {
    let mut network = joined(3);
    network.kill(1);
    network.run_for(Duration::from_secs(2));
    network.start(1, Incarnation(1));
    network.until(JOINED, Network::is_whole);
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn restarted_node_holds_down_only_if_it_was_declared_dead() {
    for (away, held) in [
        (Duration::from_secs(2), true),
        (Duration::from_secs(60), true),
        (LONG, true),
        (Duration::from_millis(100), false),
    ] {
        let mut network = joined(3);
        network.kill(1);
        network.run_for(away);
        network.start(1, Incarnation(2));
        network.until(JOINED, Network::is_whole);
        network.run_for(Duration::from_secs(1));
        assert_eq!(network.snapshot(1).holding.is_some(), held, "after {away:?}");
        assert!(
            [0, 2].iter().all(|of| network.snapshot(*of).members[&name(1)].holding.is_some() == held),
            "after {away:?}"
        );
        network.run_for(Duration::from_secs(12));
        assert!(network.snapshot(1).holding.is_none());
    }
}

/// Whether a member takes another for dead, whether or not it has read anything of it.
pub(super) fn is_gone(network: &Network, of: usize, about: usize) -> bool {
    network.liveness(of, about) == Some(Liveness::Dead) || network.snapshot(of).gone.contains(&NodeId::of(&name(about)))
}

/// A fifth of all datagrams is lost, others with each seed.
fn lossy(seed: u64) -> impl Fn(usize, usize) -> bool {
    let sent = std::cell::Cell::new(seed * 1_000_000);
    move |_, _| crate::hash::mix(sent.replace(sent.get() + 1)).is_multiple_of(5)
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn dead_node_that_restarts_under_packet_loss_finds_members_and_holds_down() {
    let (mut isolated, mut free) = (0, 0);
    for seed in 0..30 {
        let mut network = joined(3);
        network.kill(1);
        network.run_for(Duration::from_secs(5));
        network.loses = Box::new(lossy(seed));
        network.start(1, Incarnation(2));
        network.until(JOINED, |network| network.snapshot(1).silent_on.is_empty());
        isolated += usize::from(network.snapshot(1).members.is_empty());
        network.run_for(Duration::from_secs(2));
        free += usize::from(network.snapshot(1).holding.is_none());
    }
    assert_eq!(
        (isolated, free),
        (0, 0),
        "of thirty, so many heard nobody for half a second, and so many did not hold down"
    );
}

#[test]
fn node_that_starts_after_a_death_learns_of_it_before_it_answers() {
    for waited in [Duration::ZERO, Duration::from_secs(3), Duration::from_secs(60)] {
        let mut network = joined(4);
        network.kill(3);
        network.until(KNOWN, |network| (0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead)));
        network.run_for(waited);
        network.start(1, Incarnation(2));
        network.until(JOINED, |network| network.snapshot(1).silent_on.is_empty());
        assert!(is_gone(&network, 1, 3), "{waited:?} after the death notice");
        for _ in 0..1_000 {
            network.run_for(Duration::from_millis(10));
            assert!(is_gone(&network, 1, 3), "{waited:?} after the death notice");
        }
        network.start(3, Incarnation(2));
        network.until(JOINED, Network::is_whole);
    }
}

/// The API server is unreachable and last reported the dead node ready, so only other members can contradict it.
#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn death_is_known_even_to_later_nodes_while_the_dead_node_is_listed() {
    let mut network = joined(4);
    network.kill(3);
    network.run_for(LONG);
    assert!((0..3).all(|of| is_gone(&network, of, 3)), "to those who saw it");
    // The last newcomer can learn of the death only from nodes that did not witness it.
    for newcomer in 0..3 {
        network.kill(newcomer);
        network.start(newcomer, Incarnation(2));
        network.until(JOINED, |network| network.snapshot(newcomer).silent_on.is_empty());
        for second in 0..100 {
            assert!((0..3).all(|of| is_gone(&network, of, 3)), "{second} s after the start of {newcomer}");
            network.run_for(Duration::from_secs(1));
        }
    }
    network.start(3, Incarnation(2));
    network.until(JOINED, Network::is_whole);
    network.run_for(Duration::from_secs(1));
    assert!(network.snapshot(3).holding.is_some(), "it returns as any other");
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn node_that_starts_after_a_rack_failure_learns_of_all_deaths() {
    let (mut network, dead) = (joined(16), 4..16);
    dead.clone().for_each(|node| network.kill(node));
    network.run_for(Duration::from_secs(60));
    network.kill(1);
    network.start(1, Incarnation(2));
    network.until(JOINED, |network| network.snapshot(1).silent_on.is_empty());
    for _ in 0..60 {
        assert_eq!(dead.clone().filter(|about| !is_gone(&network, 1, *about)).count(), 0, "taken for alive");
        network.run_for(Duration::from_secs(1));
    }
}

#[test]
fn speaker_that_restarts_unnoticed_is_never_dead_for_long() {
    let mut network = joined(3);
    network.kill(1);
    network.start(1, Incarnation(2));
    network.until(JOINED, Network::is_whole);
}

#[test]
fn speaker_stays_alive_through_a_handover() {
    for nodes in [2, 3, 12] {
        let mut network = joined(nodes);
        for incarnation in 2..6 {
            network.kill(0);
            network.run_for(Duration::from_millis(incarnation * 5));
            network.start(0, Incarnation(incarnation));
            for _ in 0..1_000 {
                network.run_for(Duration::from_millis(1));
                for of in 1..nodes {
                    let held = network.liveness(of, 0);
                    assert_eq!(
                        held,
                        Some(Liveness::Alive { cut: BTreeSet::new() }),
                        "{of} of {nodes}, incarnation {incarnation}"
                    );
                }
            }
            assert!(network.is_whole(), "{nodes} nodes, incarnation {incarnation}");
        }
    }
}

#[test]
fn a_blocked_port_makes_all_lost_and_none_dead_and_opens_again() {
    let mut network = joined(3);
    network.loses = Box::new(|_, _| true);
    // Long enough for each node to withdraw, if it were going to.
    network.run_for(Duration::from_secs(40));
    for of in 0..3 {
        for about in (0..3).filter(|about| *about != of) {
            assert_eq!(network.liveness(of, about), Some(Liveness::Lost), "{of} of {about}");
        }
        assert!(network.snapshot(of).silent_on.is_empty(), "{of} answers for its own");
    }
    network.loses = Box::new(|_, _| false);
    // Gossip has given all up by now and finds them one after the other: nobody may take that for deaths.
    for _ in 0..5_000 {
        network.run_for(Duration::from_millis(1));
        let dead = |of: usize| (0..3).any(|about| network.liveness(of, about) == Some(Liveness::Dead));
        assert!(!(0..3).any(dead), "somebody is taken for dead");
        assert!(!(0..3).any(|of| network.snapshot(of).silent_everywhere), "a node has withdrawn");
    }
    assert!(network.is_whole());
}

#[test]
fn port_blocked_from_the_start_silences_no_node() {
    let mut network = Network::that_loses(3, |_, _| true);
    network.run_for(Duration::from_secs(2));
    for of in 0..3 {
        assert_eq!(network.snapshot(of).members, BTreeMap::new());
        assert_eq!(network.snapshot(of).silent_on, BTreeSet::new());
    }
}

#[test]
fn live_node_declared_dead_steps_down_and_returns_with_a_hold_down() {
    let mut network = joined(4);
    // Node 0 can receive but not send.
    network.loses = Box::new(|from, _| from == 0);
    network.until(KNOWN, |network| network.snapshot(0).silent_on == [the_segment()].into());
    network.run_for(Duration::from_millis(200));
    network.loses = Box::new(|_, _| false);
    network.until(JOINED, Network::is_whole);
    assert!(network.snapshot(0).holding.is_some());
    assert_eq!(network.snapshot(0).death_notices, [(the_segment(), 1)].into(), "for who did not look meanwhile");
    network.until(JOINED, |network| (1..4).all(|of| network.snapshot(of).members[&name(0)].holding.is_some()));
    network.run_for(Duration::from_secs(12));
    assert!(
        (1..4).all(|of| network.snapshot(of).members[&name(0)].holding.is_none()),
        "ten seconds, then it may take addresses"
    );
}

#[test]
fn replay_changes_nothing_even_after_a_restart() {
    let mut network = joined(3);
    network.kill(2);
    network.until(KNOWN, |network| network.liveness(0, 2) == Some(Liveness::Dead));
    let recorded = network.recorded.clone();
    for (from, to, bytes) in recorded.iter().filter(|(_, to, _)| *to != 2) {
        network.inject(*from, *to, bytes);
    }
    network.run_for(Duration::from_millis(500));
    assert_eq!(network.liveness(0, 2), Some(Liveness::Dead));
    network.kill(1);
    network.loses = Box::new(|from, to| from == 0 || to == 0);
    network.start(1, Incarnation(5));
    for (from, _, bytes) in recorded.iter().filter(|(from, to, _)| *from == 2 && *to == 1) {
        network.inject(*from, 1, bytes);
    }
    network.run_for(Duration::from_secs(2));
    assert_eq!(network.snapshot(1).members, BTreeMap::new(), "it hears no ghost");
}

#[test]
fn replay_from_many_addresses_gets_a_bounded_number_of_replies() {
    let mut network = joined(2);
    let (_, _, bytes) = network.recorded.iter().rfind(|(from, to, _)| (*from, *to) == (0, 1)).cloned().unwrap();
    network.kill(1);
    network.start(1, Incarnation(2));
    network.run_for(Duration::from_secs(1));
    for port in 10_000..11_000 {
        let from = SocketAddr::new([203, 0, 113, 9].into(), port);
        network.with(1, |member, now| member.handle_datagram(from, &mut bytes.clone(), now));
    }
    assert_eq!(network.astray, 64);
}

#[test]
fn node_that_left_gracefully_returns_without_a_hold_down() {
    for seconds in [1, 3, 20] {
        let mut network = joined(3);
        let leaving = MemberRecord { draining: true, ..super::network::facts(1) };
        network.with(1, |member, now| member.handle_facts(leaving, [the_segment()].into(), now));
        network.run_for(Duration::from_secs(1));
        network.with(1, Membership::handle_leave);
        network.kill(1);
        network.run_for(Duration::from_secs(seconds));
        network.start(1, Incarnation(2));
        network.until(JOINED, Network::is_whole);
        network.run_for(Duration::from_secs(1));
        assert!(network.snapshot(1).holding.is_none(), "after {seconds} s");
    }
}

#[test]
fn graceful_leave_marks_the_node_dead_everywhere() {
    let mut network = joined(3);
    network.with(1, |member, now| member.handle_leave(now));
    network.kill(1);
    network.until(Duration::from_secs(1), |network| {
        (0..3).filter(|of| *of != 1).all(|of| network.liveness(of, 1) == Some(Liveness::Dead))
    });
}

#[test]
fn stalled_node_is_silent_until_a_join_ack() {
    let mut network = joined(3);
    network.with(1, |member, now| member.handle_wake(Duration::from_secs(3), now));
    assert_eq!(network.snapshot(1).silent_on, [the_segment()].into());
    network.until(Duration::from_millis(100), |network| network.snapshot(1).silent_on.is_empty());
}
