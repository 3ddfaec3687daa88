//! The outputs of [`super::Membership`].

use super::detector::State;
use super::gossip::Change;
use super::message::{NodeId, SegmentId};
use super::roster::Admission;
use std::net::SocketAddr;

/// An output for the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send this datagram.
    Send {
        /// The destination.
        to: SocketAddr,
        /// The encrypted datagram.
        datagram: Vec<u8>,
    },
    /// [`super::Membership::snapshot`] has changed.
    Changed(Event),
    /// A datagram or message was dropped. The string is a metric label value.
    Dropped(&'static str),
}

/// Why the snapshot has changed, for logs and metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A member's state on a segment has changed.
    StateChanged {
        /// The segment.
        segment: SegmentId,
        /// The member.
        node: NodeId,
        /// The new state.
        state: State,
    },
    /// This node was declared dead and is now silent on the segment.
    DeclaredDead(SegmentId),
    /// This node has stalled or is known in a higher incarnation. It is silent until it is readmitted.
    Silenced(SegmentId),
    /// This node was declared dead before it started, so a hold-down applies.
    Returning(SegmentId),
    /// This node hears no member, and keeps answering.
    Isolated(SegmentId),
    /// This node may answer.
    Readmitted {
        /// The segment.
        segment: SegmentId,
        /// Whether a member confirmed it.
        admission: Admission,
    },
    /// Gossip reports a change to a member.
    Gossip {
        /// The member.
        node: NodeId,
        /// The change.
        change: Change,
    },
    /// This node has withdrawn because it alone is cut off from the node network, or it has resumed.
    GossipIsolation {
        /// Whether the node is now withdrawn.
        withdrawn: bool,
    },
    /// This node's own record has changed, for example because its hold-down ended.
    Own,
}
