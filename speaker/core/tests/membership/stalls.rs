//! Nodes whose process or announcer stalls.

use crate::world::{Setup, World};
use crate::{ms, s};
use speaker_core::membership::detector::State;
use speaker_core::membership::message::Incarnation;

#[test]
fn short_stall_moves_nothing() {
    for millis in [50, 150, 230] {
        let mut world = World::new(Setup::new(5, millis));
        world.stop(0);
        world.run_for(ms(millis));
        world.resume(0);
        world.run_for(s(2));
        assert_eq!((world.report.false_deaths, world.answers.longest_overlap(world.now)), (0, 0));
        assert!(world.is_answering(0), "after {millis} ms");
        assert_eq!(world.incarnation(0), Incarnation(1));
    }
}

#[test]
fn node_is_silent_after_a_long_stall_until_a_join_ack() {
    for nodes in [3, 100] {
        for millis in [320, 400, 700, 5000] {
            let mut world = World::new(Setup::new(nodes, millis).losing(1));
            world.stop(0);
            world.run_for(ms(millis));
            world.resume(0);
            assert!(!world.is_answering(0), "it does not know yet whether its addresses have moved");
            world.run_for(s(3));
            assert_eq!(world.answers.longest_overlap(world.now), 0, "{nodes} nodes, {millis} ms");
            assert_eq!(world.answers.with(1), world.answers.count());
            assert_eq!(world.state(0, 1), Some(State::Alive));
            assert!(millis < 500 || world.incarnation(0) == Incarnation(2), "it was declared dead and stepped down");
        }
    }
}

#[test]
fn stalled_node_without_members_answers_again_after_300_ms() {
    let mut world = World::new(Setup::new(3, 1));
    world.stop(0);
    world.kill(1);
    world.kill(2);
    world.run_for(s(1));
    world.resume(0);
    world.run_for(ms(250));
    assert!(!world.is_answering(0));
    world.run_for(ms(150));
    assert!(world.is_answering(0));
    assert_eq!(world.answers.held_by(0), world.answers.count());
}

#[test]
fn node_with_a_stalled_announcer_fails_over_and_returns_on_recovery() {
    let mut world = World::new(Setup::new(5, 1));
    world.stall(0, true);
    world.run_for(s(1));
    assert!((1..5).all(|other| !world.state(0, other).is_some_and(State::is_present)));
    assert!(!world.is_answering(0));
    world.stall(0, false);
    world.run_for(s(3));
    assert!((1..5).all(|other| world.state(0, other) == Some(State::Alive)));
    assert!(world.answers.longest_overlap(world.now) < 10_000_000, "it receives the death notice when the others do");
}
