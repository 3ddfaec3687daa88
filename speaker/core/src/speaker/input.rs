//! Everything that reaches a speaker from outside.

use std::net::IpAddr;
use std::sync::Arc;

use super::knowledge::Observed;
use super::{health, probing};
use crate::layer2;
use crate::membership::MembershipState;
use crate::node_rules::LocalApiServer;
use crate::view::{InterfaceName, MedState, NodeName};

/// The facts that hold for as long as a speaker's process runs.
#[derive(Debug, Default)]
pub struct Setup {
    /// The speaker's node.
    pub node: NodeName,
    /// The speaker's pod. A node has two in a rollout.
    pub pod: String,
}

/// An observation, or the answer to an [`Output`](super::Output).
#[derive(Debug)]
pub enum Input {
    /// The cluster or this node's interfaces have changed.
    Cluster(Box<Observed>),
    /// A health port has answered.
    Health(health::Answer),
    /// The state of the API server on this node.
    ApiServer(Option<LocalApiServer>),

    /// The members, as gossip and heartbeats show them.
    Membership(MembershipState),
    /// The addresses that the previous speaker of this node owned.
    Inherited(Arc<[IpAddr]>),
    /// An event of the responder on this interface.
    Responder(InterfaceName, layer2::Output),

    /// The counter that sets the MED.
    Med(MedState),
    /// A BGP session or its password has changed.
    Sessions {
        /// Whether this node has an established session.
        any_is_established: bool,
    },

    /// An event of the sockets for reachability probes.
    Probe(probing::Answer),

    /// This process passes its readiness probe.
    Ready,
    /// This process ends without a successor.
    Leave,
    /// Membership and the responders have stopped. The routes and the rules outlast them by some seconds.
    Layer2Stopped,
}
