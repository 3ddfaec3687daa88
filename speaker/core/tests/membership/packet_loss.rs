//! Packet loss without any node failure.

use crate::s;
use crate::world::{Setup, World};

/// Asserts that no node was wrongly declared dead, none stepped down and no address moved.
fn assert_stable(world: &World) {
    let report = &world.report;
    assert_eq!((report.false_deaths, report.declared_dead_healthy, report.moved, report.lost), (0, 0, 0, 0));
    assert_eq!(world.answers.with(1), world.answers.count());
    assert_eq!(world.answers.longest_silent(world.now), 0);
}

#[test]
fn without_loss_no_member_is_suspected() {
    for nodes in [2, 3, 5, 100] {
        let mut world = World::new(Setup::new(nodes, 1));
        world.run_for(s(20));
        assert_stable(&world);
        assert_eq!(world.report.suspicions, 0, "{nodes} nodes");
    }
}

#[test]
fn loss_of_20_percent_moves_no_address() {
    for (nodes, seconds) in [(3, 200), (5, 200), (100, 30)] {
        let mut world = World::new(Setup::new(nodes, 2).losing(20));
        world.run_for(s(seconds));
        assert!(world.report.suspicions > 0, "{nodes} nodes: the loss caused no suspicion, so nothing was tested");
        assert_stable(&world);
    }
}

#[test]
fn outages_of_100_ms_move_no_address() {
    let mut setup = Setup::new(100, 3).losing(1);
    setup.link.outages = Some((50, 100));
    let mut world = World::new(setup);
    world.run_for(s(20));
    assert_stable(&world);
}

#[test]
fn outages_of_200_ms_move_no_address() {
    let mut setup = Setup::new(100, 1).losing(1);
    setup.link.outages = Some((50, 200));
    let mut world = World::new(setup);
    world.run_for(s(20));
    assert!(world.report.suspicions > 100, "the outages caused too few suspicions to test anything");
    assert_stable(&world);
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn idle_node_sends_less_than_48_datagrams_a_second() {
    for (nodes, loss) in [(3, 0), (100, 0), (100, 1)] {
        let mut world = World::new(Setup::new(nodes, 4).losing(loss));
        world.run_for(s(10));
        let (mean, busiest) = world.report.packets();
        assert!(mean < 48.0 && busiest < 55.0, "{nodes} nodes, {loss} % loss: {mean} and at most {busiest} a second");
    }
}
