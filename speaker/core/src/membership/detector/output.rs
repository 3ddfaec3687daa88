//! The detector's outputs.

use super::state::State;
use crate::membership::message::{Incarnation, Message, NodeId, SegmentId};
use crate::membership::roster::Admission;

/// An output of the detector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message, with the detector's current incarnation in the datagram header.
    Send {
        /// The receiver.
        to: NodeId,
        /// The segment to send it on.
        segment: SegmentId,
        /// The message.
        message: Message,
    },
    /// A member is new or its state has changed. Removal from the roster is not reported.
    StateChanged {
        /// The segment.
        segment: SegmentId,
        /// The member.
        node: NodeId,
        /// The new state.
        state: State,
    },
    /// This node was declared dead and must stop answering on the segment. Its record must show the new incarnation.
    DeclaredDead {
        /// The segment.
        segment: SegmentId,
        /// The new incarnation.
        incarnation: Incarnation,
    },
    /// This node has stalled or is known in a higher incarnation. It must not answer on the segment until it is
    /// readmitted.
    Silenced(SegmentId),
    /// While joining, this node learned that an earlier incarnation was declared dead, so a hold-down applies.
    Returning(SegmentId),
    /// This node hears no member. It keeps answering, but its record must no longer show the segment as confirmed.
    Isolated(SegmentId),
    /// This node may answer on the segment, subject to its hold-down. Its record must show the admission.
    Readmitted {
        /// The segment.
        segment: SegmentId,
        /// Whether a member confirmed it.
        admission: Admission,
    },
    /// The queue overflowed, and this many messages were dropped.
    Overrun(u64),
}
