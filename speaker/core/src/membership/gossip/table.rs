//! The table of known members, including this node.
//!
//! The table follows foca's up and down notifications, and adds each member's record and the time at which it went
//! down. A node's identity and record only move forward.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::identity::Identity;
use super::wire::{Entry, Stamp};
use crate::membership::message::{Incarnation, NodeId};

/// The most members in the table, including those that are down. That is ten times the largest simulated cluster, and
/// about 2 MB with records of 300 bytes.
pub const MAX_MEMBERS: usize = 5_000;

/// How long a member that is down stays in the table. The entry must outlast all gossip about it as alive, and lets a
/// partition heal, because such members are still contacted.
pub const FORGET_AFTER: Duration = Duration::from_secs(600);

/// A known node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its greatest identity so far.
    pub identity: Identity,
    /// Whether it is up or down.
    pub state: State,
    /// Its latest record, possibly from an earlier incarnation.
    pub record: Option<Record>,
}

/// A member's state in gossip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The member is alive or suspect.
    Up,
    /// The member has left or is unreachable.
    Down {
        /// When this node learned of it.
        since: Instant,
    },
}

/// A member's encoded record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The incarnation that published it.
    pub incarnation: Incarnation,
    /// Its version within that incarnation.
    pub version: u64,
    /// The contents, which gossip does not interpret.
    pub bytes: Arc<[u8]>,
}

/// How an identity compares with the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    /// The node is unknown, and the table has room.
    Unknown,
    /// The node is unknown, and the table is full.
    NoRoom,
    /// The identity is greater than the known one.
    Newer,
    /// The identity is known and up.
    Up,
    /// The identity is known and down.
    Down,
    /// The identity is less than the known one.
    Older,
}

impl Member {
    /// Whether the member is up.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.state == State::Up
    }

    pub(super) fn stamp(&self) -> Stamp {
        let version = self.current_record().map_or(0, |record| record.version);
        Stamp { node: self.identity.node(), incarnation: self.identity.incarnation(), version }
    }

    fn current_record(&self) -> Option<&Record> {
        self.record.as_ref().filter(|record| record.incarnation == self.identity.incarnation())
    }

    /// The entry to send to other members.
    pub(super) fn entry(&self) -> Entry {
        match (self.state, self.current_record()) {
            (State::Down { .. }, _) => Entry::Down(self.identity),
            (State::Up, Some(record)) => {
                Entry::Up { identity: self.identity, version: record.version, record: record.bytes.clone() }
            }
            (State::Up, None) => Entry::Up { identity: self.identity, version: 0, record: Arc::default() },
        }
    }
}

/// The known members, at most [`MAX_MEMBERS`].
#[derive(Debug)]
pub(super) struct Table {
    members: BTreeMap<NodeId, Member>,
}

impl Table {
    /// Creates a table with this node, which is always up.
    pub(super) fn new(own: Identity) -> Self {
        let mut table = Self { members: BTreeMap::new() };
        table.note(own, State::Up);
        table
    }

    pub(super) fn get(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    /// The members with ids in `low..=high`.
    pub(super) fn within(&self, low: NodeId, high: NodeId) -> impl Iterator<Item = &Member> {
        self.members.range(low..=high.max(low)).map(|(_, member)| member)
    }

    pub(super) fn compare(&self, identity: &Identity) -> Comparison {
        let Some(member) = self.members.get(&identity.node()) else {
            return if self.members.len() < MAX_MEMBERS { Comparison::Unknown } else { Comparison::NoRoom };
        };
        match (identity.cmp(&member.identity), member.state) {
            (std::cmp::Ordering::Less, _) => Comparison::Older,
            (std::cmp::Ordering::Greater, _) => Comparison::Newer,
            (std::cmp::Ordering::Equal, State::Up) => Comparison::Up,
            (std::cmp::Ordering::Equal, State::Down { .. }) => Comparison::Down,
        }
    }

    /// Sets a member's identity and state, and keeps its record.
    pub(super) fn note(&mut self, identity: Identity, state: State) {
        let record = self.members.remove(&identity.node()).and_then(|member| member.record);
        self.members.insert(identity.node(), Member { identity, state, record });
    }

    /// Stores a record if it is newer and the member is up with this identity. Returns whether it did.
    pub(super) fn record(&mut self, identity: &Identity, version: u64, bytes: &Arc<[u8]>) -> bool {
        let Some(member) = self.members.get_mut(&identity.node()).filter(|member| member.identity == *identity) else {
            return false;
        };
        if !member.is_up() || version <= member.stamp().version {
            return false;
        }
        member.record = Some(Record { incarnation: identity.incarnation(), version, bytes: bytes.clone() });
        true
    }

    /// Removes and returns the members that have been down for [`FORGET_AFTER`]. Seeds stay: if the API server is
    /// unreachable, its stale report that they are ready would count again.
    pub(super) fn forget(&mut self, is_seed: impl Fn(NodeId) -> bool, now: Instant) -> Vec<Identity> {
        let forgotten = self.members.extract_if(.., |node, member| match member.state {
            State::Up => false,
            State::Down { since } => now.saturating_duration_since(since) >= FORGET_AFTER && !is_seed(*node),
        });
        forgotten.map(|(_, member)| member.identity).collect()
    }
}

#[cfg(test)]
mod tests;
