//! Death notices about nodes that are not in the roster yet.
//!
//! A starting node receives death notices with its join acks, before it has read the dead nodes' records. If it dropped
//! them, it would elect differently from all other nodes for seconds.
//!
//! Gossip only spreads live members, so a node that died long ago never enters the roster, and the notice is all that
//! this node learns about it. This node passes the notice on to later starters, because the original witnesses may have
//! restarted too.
//!
//! A notice is kept until its node enters the roster, or for [`RETENTION`] after the node was last expected. A dead
//! node can stay expected for long, if the API server is unreachable and last reported it ready.

use crate::membership::message::{Incarnation, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// More than a newcomer is ever sent.
const MAX_NOTICES: usize = 256;
/// Longer than gossip needs to mark a dead node down.
const RETENTION: Duration = Duration::from_secs(30);

/// The stored notices, at most [`MAX_NOTICES`].
#[derive(Debug, Default)]
pub(super) struct EarlyNotices {
    notices: BTreeMap<NodeId, Notice>,
    /// See [`crate::membership::roster::Roster::absent`].
    absent: BTreeSet<NodeId>,
}

#[derive(Debug, Clone, Copy)]
struct Notice {
    incarnation: Incarnation,
    until: Instant,
}

impl EarlyNotices {
    /// Stores a notice. Returns whether the node is newly dead.
    pub(super) fn insert(&mut self, node: NodeId, incarnation: Incarnation, now: Instant) -> bool {
        let incarnation = self.notices.get(&node).map_or(incarnation, |known| known.incarnation.max(incarnation));
        if self.notices.len() >= MAX_NOTICES && !self.notices.contains_key(&node) {
            return false;
        }
        self.notices.insert(node, Notice { incarnation, until: now + RETENTION }).is_none()
    }

    /// Removes the notice about a node and returns the incarnation that it declared dead.
    pub(super) fn take(&mut self, node: NodeId) -> Option<Incarnation> {
        self.notices.remove(&node).map(|notice| notice.incarnation)
    }

    /// Replaces the set of nodes that are expected but absent.
    pub(super) fn expect(&mut self, absent: &BTreeSet<NodeId>, now: Instant) {
        for (_, notice) in self.notices.iter_mut().filter(|(node, _)| self.absent.contains(node)) {
            notice.until = now + RETENTION;
        }
        self.absent.clone_from(absent);
    }

    /// Removes the expired notices and returns their nodes.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<NodeId> {
        let absent = &self.absent;
        let expired = self.notices.extract_if(.., |node, notice| notice.until <= now && !absent.contains(node));
        expired.map(|(node, _)| node).collect()
    }

    /// The incarnation in which a node was declared dead.
    pub(super) fn declared_dead(&self, node: NodeId) -> Option<Incarnation> {
        self.notices.get(&node).map(|notice| notice.incarnation)
    }

    /// All nodes with a notice, and the incarnations declared dead.
    pub(super) fn dead(&self) -> impl Iterator<Item = (NodeId, Incarnation)> {
        self.notices.iter().map(|(node, notice)| (*node, notice.incarnation))
    }
}
