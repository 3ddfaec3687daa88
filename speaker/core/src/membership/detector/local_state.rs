//! This node's own state on a segment.
//!
//! A node that starts, has stalled or was declared dead sends join requests to its monitors, and stays silent until one
//! replies with a join ack. If it hears no member before the timeout, it proceeds unconfirmed.
//!
//! A node that hears members but gets no ack stays silent: they may consider it dead, and two nodes must not answer for
//! one address. Such members send to it only rarely, so the timeout is longer once one was heard.

use super::timing::{
    JOIN_INTERVAL, JOIN_TIMEOUT, JOIN_TIMEOUT_AFTER_STALL, JOIN_TIMEOUT_WITH_CONTACT, RECONNECT_INTERVAL,
};
use crate::membership::roster::Admission;
use std::time::{Duration, Instant};

/// Whether this node may answer on a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LocalState {
    /// The node is silent and waits for a join ack.
    Joining(Joining),
    /// The node may answer.
    Admitted(Admission),
}

impl LocalState {
    /// Records that a member was heard.
    pub(super) fn heard(&mut self, now: Instant) {
        if let Self::Joining(joining) = self {
            (joining.quiet_since, joining.silence) = (now, JOIN_TIMEOUT_WITH_CONTACT);
        }
    }

    /// Restarts the join timeout, because there is a new member to ask.
    pub(super) fn restart_timeout(&mut self, now: Instant) {
        if let Self::Joining(joining) = self {
            joining.quiet_since = now;
        }
    }
}

/// The timers of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Joining {
    timeout: Duration,
    began: Instant,
    // The join gives up when no member has been heard from `quiet_since` for the length of `silence`.
    quiet_since: Instant,
    silence: Duration,
    pub(super) next: Instant,
}

/// The next step of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Send a join request to the monitors.
    JoinRequest,
    /// Send one to the monitors and, since they have not replied, to one more member.
    JoinRequestWider,
    /// No member was heard; proceed unconfirmed.
    GiveUp,
}

impl Joining {
    /// Starts a join after a start or a death notice.
    pub(super) fn new(now: Instant) -> Self {
        Self { timeout: JOIN_TIMEOUT, began: now, quiet_since: now, silence: JOIN_TIMEOUT, next: now }
    }

    /// Starts a join after a stall.
    pub(super) fn after_stall(now: Instant) -> Self {
        Self { timeout: JOIN_TIMEOUT_AFTER_STALL, silence: JOIN_TIMEOUT_AFTER_STALL, ..Self::new(now) }
    }

    /// Takes the step that is due.
    pub(super) fn step(&mut self, now: Instant) -> Option<Step> {
        if now < self.next {
            return None;
        }
        let is_early = now.saturating_duration_since(self.began) < self.timeout;
        self.next = now + if is_early { JOIN_INTERVAL } else { RECONNECT_INTERVAL };
        if now.saturating_duration_since(self.quiet_since) >= self.silence {
            return Some(Step::GiveUp);
        }
        Some(if is_early { Step::JoinRequest } else { Step::JoinRequestWider })
    }
}
