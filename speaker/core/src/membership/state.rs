//! Whether membership is running, and its latest snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::snapshot::MembershipSnapshot;
use crate::view::{Liveness, NodeName, SegmentId};

/// The state of membership on this node.
#[derive(Debug, Clone, Default)]
pub enum MembershipState {
    /// Membership is about to start. Owners are not known yet, so this node is silent on the segments that membership
    /// will cover.
    #[default]
    Starting,
    /// Gossip is disabled for this reason, such as a busy port or a missing key. Only the API server reports which
    /// speakers are alive.
    Disabled(Arc<str>),
    /// Membership is running.
    Running(Arc<MembershipSnapshot>),
}

impl MembershipState {
    /// The latest snapshot, if membership is running.
    #[must_use]
    pub fn snapshot(&self) -> Option<&MembershipSnapshot> {
        match self {
            Self::Running(snapshot) => Some(snapshot),
            Self::Starting | Self::Disabled(_) => None,
        }
    }

    /// The members that were declared dead, sorted by name. An isolated node cannot know, and names none.
    #[must_use]
    pub fn dead_nodes(&self) -> Vec<NodeName> {
        self.nodes_with(&Liveness::Dead)
    }

    /// The members that this node no longer hears while it is isolated, sorted by name.
    #[must_use]
    pub fn lost_nodes(&self) -> Vec<NodeName> {
        self.nodes_with(&Liveness::Lost)
    }

    fn nodes_with(&self, liveness: &Liveness) -> Vec<NodeName> {
        let members = self.snapshot().into_iter().flat_map(|snapshot| &snapshot.members);
        members.filter(|(_, member)| member.liveness == *liveness).map(|(node, _)| node.clone()).collect()
    }

    /// Why gossip is disabled, if it is.
    #[must_use]
    pub fn disabled_reason(&self) -> Option<&Arc<str>> {
        match self {
            Self::Disabled(reason) => Some(reason),
            Self::Starting | Self::Running(_) => None,
        }
    }

    /// How often this node was declared dead on a segment.
    #[must_use]
    pub fn death_notices_on(&self, segment: SegmentId) -> u64 {
        self.snapshot().and_then(|snapshot| snapshot.death_notices.get(&segment)).copied().unwrap_or_default()
    }

    /// The segments on which this node must not answer, given the `segments` that membership covers.
    #[must_use]
    pub fn silent_on(&self, segments: &BTreeSet<SegmentId>) -> BTreeSet<SegmentId> {
        match self {
            Self::Starting => segments.clone(),
            Self::Disabled(_) => BTreeSet::new(),
            Self::Running(snapshot) => snapshot.silent_on.clone(),
        }
    }
}
