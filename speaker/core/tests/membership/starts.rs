//! The start of a cluster.

use crate::s;
use crate::world::{Setup, World};
use speaker_core::membership::detector::State;

#[test]
fn nodes_that_start_together_are_all_alive_without_a_death_notice() {
    for (nodes, loss) in [(3, 0), (3, 20), (60, 0), (60, 10)] {
        let mut world = World::cold(Setup::new(nodes, 1).losing(loss));
        world.run_for(s(6));
        assert_eq!(
            (world.report.false_deaths, world.report.declared_dead_healthy),
            (0, 0),
            "{nodes} nodes, {loss} % loss"
        );
        for at in 0..nodes {
            for of in (0..nodes).filter(|of| *of != at) {
                assert_eq!(world.state(of, at), Some(State::Alive), "{of} at {at}, {nodes} nodes, {loss} % loss");
            }
        }
    }
}
