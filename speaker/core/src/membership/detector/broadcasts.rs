//! The schedule for repeating death notices and their retractions.
//!
//! Each broadcast goes to all members and to its subject in four rounds. A monitor that accepts a notice broadcasts it
//! too, so twelve copies reach each member even at 20 % loss.

use super::timing::{BROADCAST_DELAYS, BROADCAST_SPACING};
use crate::membership::message::{Incarnation, NodeId, Weight};
use std::time::Instant;

/// The broadcasts in progress, at most one per node.
#[derive(Debug, Default)]
pub(super) struct Broadcasts {
    waiting: Vec<Broadcast>,
    pause_until: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Broadcast {
    pub(super) about: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) kind: Kind,
    sent: usize,
    next: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Dead,
    /// This node has stepped down in favour of a side with this weight.
    SteppedDown(Weight),
    Retracted,
}

impl Broadcasts {
    pub(super) fn due(&self) -> Option<Instant> {
        let next = self.waiting.iter().map(|broadcast| broadcast.next).min()?;
        Some(self.pause_until.map_or(next, |until| until.max(next)))
    }

    pub(super) fn begin(&mut self, about: NodeId, incarnation: Incarnation, kind: Kind, next: Instant) {
        self.cancel(about);
        self.waiting.push(Broadcast { about, incarnation, kind, sent: 0, next });
    }

    /// Stops every broadcast about a node.
    pub(super) fn cancel(&mut self, about: NodeId) {
        self.waiting.retain(|broadcast| broadcast.about != about);
    }

    /// Cancels the retraction of a notice whose subject has already stepped down.
    pub(super) fn cancel_retraction(&mut self, about: NodeId) {
        self.waiting.retain(|broadcast| broadcast.about != about || broadcast.kind != Kind::Retracted);
    }

    pub(super) fn take_due(&mut self, now: Instant) -> Option<Broadcast> {
        if self.due()? > now {
            return None;
        }
        let broadcast = self.waiting.iter_mut().min_by_key(|broadcast| broadcast.next)?;
        if let Some(wait) = BROADCAST_DELAYS.get(broadcast.sent) {
            broadcast.next = now + *wait;
        }
        broadcast.sent += 1;
        let taken = *broadcast;
        self.waiting.retain(|broadcast| broadcast.sent <= BROADCAST_DELAYS.len());
        self.pause_until = Some(now + BROADCAST_SPACING);
        Some(taken)
    }
}
