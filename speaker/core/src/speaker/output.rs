//! Everything that a speaker asks of its caller.

use super::routing::PeerRoutes;
use super::{NodeHistory, health, probing, resets, rules};
use crate::layer2::announcer;
use crate::node_rules::relay::self_test::Hop;
use crate::nodes::failures::{FailedNodes, KubeletCheck};
use crate::reachability::Segment;

/// An effect of a speaker.
#[derive(Debug)]
pub enum Output {
    /// The speaker runs. This comes at least once a second, with the history to offer to a successor.
    Tick(NodeHistory),
    /// Ask health ports, and pass their answers as [`Input::Health`](super::Input::Health).
    Health(health::Request),
    /// Pass this on to membership, the responders or the status.
    Layer2(announcer::Output),
    /// Give the BGP sessions these routes.
    Routes(PeerRoutes),
    /// Connect to a kubelet, and answer with [`Input::Kubelet`](super::Input::Kubelet).
    Kubelet(KubeletCheck),
    /// The list of failed nodes has changed.
    FailedNodes(FailedNodes),
    /// Write these rules, and answer with [`Input::RulesApplied`](super::Input::RulesApplied).
    Rules(Box<rules::Update>),
    /// Send a segment of the relay's test.
    SelfTest(Hop, Segment),
    /// List or end open connections, and answer with [`Input::Resets`](super::Input::Resets).
    Resets(resets::Request),
    /// Send a reachability probe, or publish their results.
    Probe(probing::Request),
}
