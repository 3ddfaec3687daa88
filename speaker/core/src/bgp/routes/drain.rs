//! Takes a node out of service in two steps: routes get the GRACEFUL_SHUTDOWN community, then they are withdrawn (RFC 8326).

use std::time::{Duration, Instant};

use crate::eligibility::Withheld;

/// Time that routers get to move traffic to other paths before the routes are withdrawn.
pub const DRAIN_WAIT: Duration = Duration::from_secs(5);

/// How far a node has drained.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// It announces normally.
    Serving,
    /// Its routes carry GRACEFUL_SHUTDOWN.
    Signalling,
    /// For this reason, it announces only what no other node can, and that with GRACEFUL_SHUTDOWN.
    Withdrawn(Withheld),
}

/// The timer between the two steps.
#[derive(Debug, Clone, Copy, Default)]
pub enum Drain {
    /// Nothing was announced yet.
    #[default]
    Starting,
    /// There is no cause to drain.
    Serving,
    /// Routers are moving traffic away.
    Signalling {
        /// When the routes are withdrawn.
        until: Instant,
    },
    /// The wait is over.
    Withdrawn,
}

impl Drain {
    /// Takes the present cause to drain, if there is one. A speaker that starts on a drained node skips the first
    /// step, which would bring withdrawn routes back for a moment.
    pub fn handle_cause(&mut self, cause: Option<Withheld>, now: Instant) -> Phase {
        let Some(cause) = cause else {
            *self = Self::Serving;
            return Phase::Serving;
        };
        *self = match *self {
            // The first step serves only a node that still forwards.
            _ if matches!(cause, Withheld::NodeNetworkUnavailable | Withheld::NodeNotForwarding) => Self::Withdrawn,
            Self::Serving => Self::Signalling { until: now + DRAIN_WAIT },
            Self::Signalling { until } if now < until => Self::Signalling { until },
            Self::Starting | Self::Signalling { .. } | Self::Withdrawn => Self::Withdrawn,
        };
        if matches!(self, Self::Withdrawn) { Phase::Withdrawn(cause) } else { Phase::Signalling }
    }

    /// Delays a withdrawal that is still to come.
    pub fn postpone(&mut self, earliest: Instant) {
        if let Self::Signalling { until } = self {
            *until = earliest.max(*until);
        }
    }

    /// When to call [`Drain::handle_cause`] again.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if let Self::Signalling { until } = self { Some(*until) } else { None }
    }
}
