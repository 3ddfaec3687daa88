//! The outputs of gossip and their bounded queue.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use crate::labels::labelled_enum;
use crate::membership::message::{Incarnation, Message, NodeId};

/// An output of gossip.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a [`Message::Gossip`] or a [`Message::Records`] of at most [`super::MAX_PAYLOAD`] bytes.
    Send {
        /// The destination.
        to: SocketAddr,
        /// The message.
        message: Message,
    },
    /// A member has changed. [`super::Gossip::member`] returns its current state.
    Changed {
        /// The member.
        node: NodeId,
        /// The change.
        change: Change,
    },
    /// This node has a new incarnation, because others knew a higher one or reported it down.
    NewIncarnation(Incarnation),
    /// A message was ignored or not sent.
    Dropped(DropReason),
}

/// A change to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// The member is up in this incarnation: it is new, has returned, or has changed its incarnation.
    Up(Incarnation),
    /// The member is down in this incarnation: it has left, or was unreachable for seconds.
    Down(Incarnation),
    /// The member has a new record.
    Record,
    /// The member was removed after [`super::FORGET_AFTER`].
    Forgotten,
}

labelled_enum! {
    /// Why a message was ignored or not sent.
    pub enum DropReason {
        /// It is shorter than its format requires.
        Truncated = "Truncated",
        /// It is longer than [`super::MAX_PAYLOAD`].
        Overlong = "Overlong",
        /// This release does not know its format.
        UnknownFormat = "UnknownForm",
        /// It comes from another cluster.
        OtherCluster = "OtherCluster",
        /// It violates its format.
        Malformed = "Malformed",
        /// It comes from this node.
        OwnNode = "OwnNode",
        /// It is addressed to another node.
        NotForUs = "NotForUs",
        /// It is addressed to another incarnation of this node.
        OtherIncarnation = "OtherLife",
        /// It comes from an outdated incarnation. The sender is corrected.
        FormerIncarnation = "FormerLife",
        /// The member table has no room for a node that it names.
        MembersFull = "MembersFull",
        /// A record is longer than [`super::MAX_RECORD`].
        RecordTooLong = "RecordTooLong",
        /// This node has left.
        Departed = "Departed",
        /// foca refused it.
        Refused = "Refused",
        /// The output queue overflowed.
        OutputsFull = "OutputsFull",
    }
}

/// Twice what one call can produce: 88 records in separate datagrams, a batch of suspicions and foca's own messages.
const LIMIT: usize = 512;

/// The output queue. Messages are dropped on overflow, as they may be on the wire. Member changes are never dropped;
/// only the latest per member is kept.
#[derive(Debug, Default)]
pub(super) struct Outputs {
    queue: VecDeque<Output>,
    changes: BTreeMap<NodeId, Pending>,
    /// The pending [`Output::NewIncarnation`].
    pub(super) incarnation: Option<Incarnation>,
    lost: bool,
}

/// The pending changes of one member.
#[derive(Debug, Default)]
struct Pending {
    state: Option<Change>,
    record: bool,
}

impl Outputs {
    pub(super) fn send(&mut self, to: SocketAddr, message: Message) {
        self.push(Output::Send { to, message });
    }

    pub(super) fn dropped(&mut self, reason: DropReason) {
        self.push(Output::Dropped(reason));
    }

    pub(super) fn changed(&mut self, node: NodeId, change: Change) {
        let pending = self.changes.entry(node).or_default();
        match change {
            Change::Up(_) | Change::Down(_) => pending.state = Some(change),
            Change::Forgotten => *pending = Pending { state: Some(change), record: false },
            Change::Record => pending.record = true,
        }
    }

    pub(super) fn pop(&mut self) -> Option<Output> {
        if let Some(incarnation) = self.incarnation.take() {
            return Some(Output::NewIncarnation(incarnation));
        }
        let next = self.queue.pop_front().or_else(|| self.pop_change());
        next.or_else(|| std::mem::take(&mut self.lost).then_some(Output::Dropped(DropReason::OutputsFull)))
    }

    fn pop_change(&mut self) -> Option<Output> {
        let mut first = self.changes.first_entry()?;
        let node = *first.key();
        let pending = first.get_mut();
        let change = pending.state.take().unwrap_or(Change::Record);
        if change == Change::Record || !pending.record {
            first.remove();
        }
        Some(Output::Changed { node, change })
    }

    fn push(&mut self, output: Output) {
        if self.queue.len() < LIMIT {
            self.queue.push_back(output);
        } else {
            self.lost = true;
        }
    }
}

#[cfg(test)]
mod tests;
