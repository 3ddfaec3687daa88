//! A node that was cut off stays the last resort until its service proxy can have caught up.
//!
//! The proxy reports itself healthy while its watch waits for TCP's next retransmission, and meanwhile forwards to pods
//! that have ended. The backoff doubles (RFC 6298 §5.5), so that wait can be as long as the outage was. The speaker
//! cannot see the proxy's connection, and estimates the outage from its own watches.
//!
//! The node's hold-down lasts until that [`end`], and its routes have GRACEFUL_SHUTDOWN meanwhile. A hold-down shows
//! that the other nodes kept working, so an outage of the API server or of the whole network moves nothing.

use std::time::{Duration, Instant};

use crate::membership::MembershipSnapshot;
use crate::view::{Failures, SAME_OUTAGE};

/// Kubernetes' client replaces a connection that has been silent for this long.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(45);
/// An outage began about this long before the first failure: a watch gives up its connection, and then a new one.
const UNNOTICED: Duration = Duration::from_secs(8);

/// When the proxy has caught up, unless a watch fails again. A speaker that was `restored` from its state file has lost
/// no connection, so it knows nothing about the proxy's.
#[must_use]
pub fn end(failures: Option<Failures>, restored: bool) -> Option<Instant> {
    failures.filter(|_| !restored).map(|it| it.last + SAME_OUTAGE + (UNNOTICED + it.duration()).min(CLIENT_TIMEOUT))
}

/// How far this node has returned to the other members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Rejoin {
    /// It is isolated or joining, and may yet learn that it was declared dead.
    Pending,
    /// It was declared dead, and has joined again.
    HoldDown,
    /// It is an ordinary member, or gossip is disabled.
    #[default]
    Complete,
}

impl Rejoin {
    pub(crate) fn of(membership: &MembershipSnapshot) -> Self {
        match membership.holding {
            Some(_) => Self::HoldDown,
            None if membership.unconfirmed_on.is_empty() && membership.silent_on.is_empty() => Self::Complete,
            None => Self::Pending,
        }
    }
}

/// Decides whether the routers should prefer other nodes.
#[derive(Debug, Clone, Copy, Default)]
pub struct CatchUp {
    until: Option<Instant>,
}

impl CatchUp {
    /// Takes this node's state, and the [`end`] of the wait.
    pub fn handle_state(&mut self, rejoin: Rejoin, has_session: bool, end: Option<Instant>, now: Instant) {
        let was_cut_off = match rejoin {
            // Start to wait only if all BGP sessions are down too, because a node with a session may be the only
            // survivor. Keep waiting when a session returns, because the death notice can come later.
            Rejoin::Pending => !has_session || self.is_waiting(),
            Rejoin::HoldDown => true,
            Rejoin::Complete => false,
        };
        self.until = end.filter(|end| was_cut_off && now < *end);
    }

    /// Whether the routes need GRACEFUL_SHUTDOWN.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.until.is_some()
    }

    /// When to call [`CatchUp::handle_state`] again.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.until
    }
}

#[cfg(test)]
mod tests;
