//! Whether membership is running, and its latest snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::message::NodeId;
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

    /// Whether membership is running, and has this node in hold-down.
    #[must_use]
    pub fn is_in_hold_down(&self) -> bool {
        self.snapshot().is_some_and(MembershipSnapshot::is_in_hold_down)
    }

    /// Whether a member was declared dead, also before this speaker started. An isolated node cannot know that.
    #[must_use]
    pub fn has_declared_dead(&self, node: &NodeName) -> bool {
        let Some(snapshot) = self.snapshot() else { return false };
        match snapshot.members.get(node) {
            Some(member) => member.liveness == Liveness::Dead,
            None => snapshot.gone.contains(&NodeId::of(node)),
        }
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
