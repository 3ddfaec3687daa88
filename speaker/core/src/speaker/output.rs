//! Everything that a speaker asks of its caller.

use super::routing::PeerRoutes;
use super::{health, probing};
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
    /// Send a reachability probe, or publish their results.
    Probe(probing::Request),
}
