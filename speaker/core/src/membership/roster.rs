//! The member list that gossip gives to the detector.
//!
//! A record speaks only for its own node. Once a monitor has acknowledged a node on a segment, the node's record says
//! so ([`Admission::Confirmed`]). Members that never hear it directly then learn it too, and all at about the same
//! time.

use super::message::{Incarnation, NodeId, SegmentId};
use std::collections::{BTreeMap, BTreeSet};

/// The complete member list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Roster {
    /// The segments of this node.
    pub segments: BTreeSet<SegmentId>,
    /// The members. The detector ignores an entry for this node.
    pub members: BTreeMap<NodeId, RosterEntry>,
    /// The nodes that are down in gossip, or that the API server lists but gossip has not found.
    pub absent: BTreeSet<NodeId>,
}

/// A member, according to its record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RosterEntry {
    /// The member's incarnation.
    pub incarnation: Incarnation,
    /// The member is about to leave, so it is neither monitored nor declared dead.
    pub leaving: bool,
    /// The member's segments, and the admission that it claims on each.
    pub segments: BTreeMap<SegmentId, Admission>,
}

/// How a node came to answer on a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Admission {
    /// A member acknowledged its join request in this incarnation.
    Confirmed,
    /// No member replied: the node is alone there, or a firewall is in the way.
    Unconfirmed,
}
