//! Everything that a speaker asks of its caller.

use super::health;
use super::routing::PeerRoutes;
use crate::layer2::announcer;

/// An effect of a speaker.
#[derive(Debug)]
pub enum Output {
    /// The speaker runs. This comes once a second.
    Tick,
    /// Ask health ports, and pass their answers as [`Input::Health`](super::Input::Health).
    Health(health::Request),
    /// Pass this on to membership, the responders or the status.
    Layer2(announcer::Output),
    /// Give the BGP sessions these routes.
    Routes(PeerRoutes),
}
