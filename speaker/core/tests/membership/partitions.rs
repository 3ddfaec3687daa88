//! Network partitions and their healing.

use crate::s;
use crate::world::{Setup, World};
use speaker_core::membership::detector::State;

/// Heals the partition and asserts that each address has one answerer within a second.
fn assert_healed(world: &mut World, context: &str) {
    world.heal();
    world.run_for(s(1));
    assert_eq!(world.answers.with(1), world.answers.count(), "{context}");
    world.run_for(s(3));
    assert_eq!(world.answers.with(1), world.answers.count(), "{context}: later");
    assert!(world.answers.longest_overlap(world.now) <= 1_000_000_000, "{context}");
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn both_sides_answer_during_a_partition_and_only_the_majority_afterwards() {
    for (nodes, minority) in [(3, 1), (5, 2), (100, 1), (100, 3), (100, 30)] {
        for seed in 0..3 {
            let mut world = World::new(Setup::new(nodes, seed));
            world.partition(0..minority);
            world.run_for(s(10));
            assert_eq!(world.answers.with(2), world.answers.count(), "{minority} of {nodes}");
            assert_healed(&mut world, &format!("{minority} of {nodes}, seed {seed}"));
            let yielded = (minority..nodes).filter(|node| !world.is_answering(*node)).count();
            assert_eq!(yielded, 0, "majority nodes stepped down; {minority} of {nodes} were partitioned, seed {seed}");
            assert!((0..minority).all(|node| !world.is_answering(node)), "the minority is in its hold-down");
        }
    }
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn partition_into_equal_halves_heals_to_one_answerer() {
    for (nodes, seed) in [(4, 0), (4, 1), (100, 0), (100, 1)] {
        let mut world = World::new(Setup::new(nodes, seed));
        world.partition(0..nodes / 2);
        world.run_for(s(10));
        assert_healed(&mut world, &format!("half of {nodes}, seed {seed}"));
    }
}

#[test]
fn two_partitioned_nodes_declare_no_death_and_agree_again() {
    let mut world = World::new(Setup::new(2, 1));
    world.partition(0..1);
    world.run_for(s(2));
    assert_eq!([world.state(0, 1), world.state(1, 0)], [Some(State::Lost); 2]);
    assert_healed(&mut world, "two nodes");
    assert!(world.is_answering(0) && world.is_answering(1));
}

#[test]
fn partition_that_heals_during_detection_leaves_one_answerer() {
    for tenths in [1, 3, 4, 5, 8, 12, 20] {
        for (nodes, minority) in [(3, 1), (5, 2), (40, 3), (40, 15)] {
            let mut world = World::new(Setup::new(nodes, tenths));
            world.partition(0..minority);
            world.run_for(s(tenths) / 10);
            assert_healed(&mut world, &format!("{minority} of {nodes} after {tenths} tenths of a second"));
        }
    }
}
