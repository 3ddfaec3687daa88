//! Nodes that die.

use crate::world::{Setup, World};
use crate::{ms, s};
use speaker_core::membership::detector::State;
use speaker_core::membership::message::Incarnation;

#[test]
fn death_is_known_to_all_in_a_median_of_350_ms_and_at_most_450_ms() {
    for (nodes, loss) in [(3, 0), (5, 1), (100, 0), (100, 1)] {
        let (mut median, mut longest) = (Vec::new(), 0.0_f64);
        for seed in 0..7 {
            let mut world = World::new(Setup::new(nodes, seed).losing(loss));
            world.run_for(ms(seed * 11));
            world.kill(0);
            world.run_for(s(1));
            assert_eq!((world.report.unknown(), world.report.false_deaths), (0, 0), "{nodes} nodes, seed {seed}");
            assert_eq!(world.answers.with(1), world.answers.count());
            median.push(world.report.known_ms(0.5));
            longest = longest.max(world.report.known_ms(1.0));
        }
        median.sort_by(f64::total_cmp);
        assert!(median[3] <= 350.0 && longest <= 450.0, "{nodes} nodes: {} and at most {longest} ms", median[3]);
    }
}

#[test]
fn two_simultaneous_deaths_are_both_detected() {
    for seed in 0..10 {
        let mut world = World::new(Setup::new(5, seed).losing(1));
        world.kill(0);
        world.kill(1);
        world.run_for(ms(600));
        assert_eq!((world.report.unknown(), world.report.false_deaths), (0, 0), "seed {seed}");
    }
}

#[test]
fn death_of_half_the_cluster_is_detected_within_three_seconds() {
    let mut world = World::new(Setup::new(100, 1));
    (0..50).for_each(|node| world.kill(node));
    world.run_for(s(3));
    assert_eq!((world.report.unknown(), world.report.false_deaths, world.report.lost), (0, 0, 0));
    assert_eq!(world.answers.with(1), world.answers.count());
}

#[test]
fn last_survivor_of_successive_deaths_answers_for_all_addresses() {
    let mut world = World::new(Setup::new(5, 1));
    for node in 0..3 {
        world.kill(node);
        world.run_for(s(1));
        assert_eq!(world.report.unknown(), 0, "node {node}");
    }
    world.kill(3);
    world.run_for(s(1));
    assert_eq!(world.state(3, 4), Some(State::Lost), "nobody can confirm the last death");
    assert_eq!((0..3).filter_map(|node| world.state(node, 4)).filter(|held| !held.is_present()).count(), 3);
    assert_eq!(world.answers.held_by(4), world.answers.count());
}

#[test]
fn restarted_node_is_alive_to_all_once_its_record_has_spread() {
    for incarnation in [Incarnation(2), Incarnation(0)] {
        let mut world = World::new(Setup::new(5, 1));
        world.kill(0);
        world.run_for(s(1));
        world.restart(0, incarnation);
        world.run_for(s(3));
        for other in 1..5 {
            assert_eq!(world.state(0, other), Some(State::Alive), "with {incarnation:?}, at node {other}");
        }
        assert!(world.incarnation(0) > Incarnation(1));
        assert_eq!(world.answers.longest_overlap(world.now), 0);
    }
}

#[test]
fn five_flapping_nodes_of_100_take_no_address_from_the_others() {
    let mut world = World::new(Setup::new(100, 5).losing(1));
    for round in 0..5 {
        (0..5).for_each(|node| world.kill(node));
        world.run_for(ms(300 + 400 * round));
        for node in 0..5 {
            let incarnation = Incarnation(world.incarnation(node).0 + 1);
            world.restart(node, incarnation);
        }
        world.run_for(ms(200 + 700 * round));
    }
    world.run_for(s(2));
    assert_eq!(world.report.moved, 0);
    assert_eq!(world.answers.with(1), world.answers.count());
    assert_eq!(world.answers.longest_overlap(world.now), 0);
}

#[test]
fn node_whose_link_was_down_during_a_broadcast_still_learns_of_the_death() {
    let mut setup = Setup::new(100, 1).losing(1);
    setup.link.outages = Some((50, 100));
    for seed in 0..10 {
        let mut world = World::new(Setup { seed, ..setup });
        world.kill(0);
        world.run_for(s(2));
        assert_eq!(world.report.unknown(), 0, "seed {seed}");
    }
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn returning_node_learns_of_deaths_that_it_missed() {
    for seed in 0..30 {
        let mut world = World::new(Setup::new(100, seed));
        world.block(1, false, true);
        world.run_for(ms(500));
        world.block(1, false, false);
        // Its record reaches the others after 0.5 to 1.5 s. The seeds kill node 0 before, during and after that.
        world.run_for(ms(100 + 40 * seed));
        world.kill(0);
        world.run_for(s(3));
        assert_eq!(world.report.unknown(), 0, "seed {seed}");
    }
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn returning_node_learns_of_a_death_even_among_many_earlier_ones() {
    for seed in 0..10 {
        let mut world = World::new(Setup::new(100, seed));
        (50..100).for_each(|node| world.kill(node));
        world.run_for(s(5));
        world.block(1, false, true);
        world.run_for(ms(500));
        world.block(1, false, false);
        world.run_for(ms(100));
        world.kill(0);
        world.run_for(s(3));
        assert_eq!(world.report.unknown(), 0, "seed {seed}");
    }
}
