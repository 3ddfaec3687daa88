//! Broken links and blocked ports.

use crate::s;
use crate::world::{Setup, World};
use speaker_core::membership::detector::State;

#[test]
fn broken_link_between_two_nodes_causes_no_death_notice() {
    for (nodes, loss) in [(3, 0), (5, 1), (5, 20), (100, 1)] {
        let mut world = World::new(Setup::new(nodes, 1).losing(loss));
        world.cut(0, 1);
        world.run_for(s(60));
        assert_eq!(
            (world.report.false_deaths, world.report.declared_dead_healthy),
            (0, 0),
            "{nodes} nodes, {loss} % loss"
        );
    }
}

#[test]
fn node_that_cannot_send_stops_answering_when_others_take_over() {
    for nodes in [3, 100] {
        let mut world = World::new(Setup::new(nodes, 1));
        world.block(0, false, true);
        world.run_for(s(5));
        assert!((1..nodes).all(|other| !world.state(0, other).is_some_and(State::is_present)));
        assert!(!world.is_answering(0));
        assert!(
            world.answers.longest_overlap(world.now) < 10_000_000,
            "it receives the death notice when the others do"
        );
        assert_eq!(world.answers.with(1), world.answers.count());
        world.block(0, false, false);
        world.run_for(s(3));
        assert!((1..nodes).all(|other| world.state(0, other) == Some(State::Alive)));
    }
}

#[test]
fn node_that_receives_nothing_declares_no_death_and_fails_over_within_a_second() {
    for (nodes, loss) in [(3, 0), (3, 1), (5, 20), (100, 1)] {
        let mut world = World::new(Setup::new(nodes, 2).losing(loss));
        world.block(0, true, false);
        for seconds in [1, 20] {
            world.run_for(s(seconds));
            assert_eq!((world.report.false_deaths, world.report.declared_dead_healthy), (0, 0));
            for other in 1..nodes {
                assert_eq!(world.state(other, 0), Some(State::Lost));
                let held = world.state(0, other);
                assert!(!held.is_some_and(State::is_present), "{held:?} at {other} of {nodes}, {loss} % loss");
            }
        }
        world.block(0, false, false);
        world.run_for(s(3));
        assert!(!world.is_answering(0), "it has received the death notice");
        assert!((1..nodes).all(|other| world.state(other, 0) == Some(State::Alive)));
        assert!((1..nodes).all(|other| world.state(0, other) == Some(State::Alive)), "it has returned");
    }
}

#[test]
fn port_that_was_never_open_causes_no_death_notice() {
    for nodes in [3, 100] {
        let mut world = World::with(Setup::new(nodes, 1), |world| world.block(0, true, true));
        world.run_for(s(10));
        assert_eq!((world.report.false_deaths, world.report.declared_dead_healthy, world.report.lost), (0, 0, 0));
        assert!((1..nodes).all(|other| world.state(0, other) == Some(State::Unreachable)));
        assert_eq!(world.answers.with(1), world.answers.count(), "no node takes over all addresses");
    }
}

#[test]
fn port_closed_to_all_from_the_start_leaves_all_unreachable() {
    let mut world = World::with(Setup::new(5, 1), |world| (0..5).for_each(|node| world.block(node, true, true)));
    world.run_for(s(10));
    for (of, at) in [(0, 1), (1, 0), (4, 2)] {
        assert_eq!(world.state(of, at), Some(State::Unreachable));
    }
    assert_eq!(world.answers.with(1), world.answers.count());
}

#[test]
fn port_blocked_while_running_acts_as_a_partition_of_one_node() {
    let mut world = World::new(Setup::new(5, 1));
    world.block(0, true, true);
    world.run_for(s(5));
    assert!((1..5).all(|other| !world.state(0, other).is_some_and(State::is_present)));
    assert!((1..5).all(|other| world.state(other, 0) == Some(State::Lost)));
    world.block(0, false, false);
    world.run_for(s(1));
    assert!(!world.is_answering(0), "it has received the death notice");
    assert_eq!(world.answers.with(1), world.answers.count());
}
