//! Whether this node hears any member on a segment.
//!
//! A node that hears nothing for a window searches for members, with a join request every 10 ms, and considers itself
//! isolated 250 ms later. The search also tells a node that monitors no member (about one in twenty) whether it is cut
//! off. An isolated node declares no member dead, because the failure may be its own.

use super::timing::{SEARCH_INTERVAL, SEARCH_STEPS};
use std::time::{Duration, Instant};

/// When this node last heard any member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    /// No member was heard since the start; a firewall may be in the way.
    Never,
    /// A member was heard within the window.
    Recent { heard: Instant },
    /// No member was heard for a window.
    Searching { steps: usize, next: Instant },
    /// The search found no member.
    Isolated,
}

/// The next step of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    JoinRequest { step: usize },
    GiveUp,
}

impl Contact {
    /// Records a message. Returns true if it is the first one, or ends an isolation.
    pub(super) fn hear(&mut self, now: Instant) -> bool {
        !std::mem::replace(self, Self::Recent { heard: now }).has_contact()
    }

    pub(super) fn heard_since(self, then: Instant) -> bool {
        matches!(self, Self::Recent { heard } if heard >= then)
    }

    /// Whether this node has heard members and has not given up on them.
    pub(super) fn has_contact(self) -> bool {
        matches!(self, Self::Recent { .. } | Self::Searching { .. })
    }

    pub(super) fn due(self, window: Duration) -> Option<Instant> {
        match self {
            Self::Recent { heard } => Some(heard + window),
            Self::Searching { next, .. } => Some(next),
            Self::Never | Self::Isolated => None,
        }
    }

    /// Takes the step that is due.
    pub(super) fn step(&mut self, window: Duration, now: Instant) -> Option<Search> {
        let step = match *self {
            Self::Recent { heard } if heard + window <= now => 0,
            Self::Searching { steps, next } if next <= now => steps,
            Self::Never | Self::Recent { .. } | Self::Searching { .. } | Self::Isolated => return None,
        };
        if step >= SEARCH_STEPS {
            *self = Self::Isolated;
            return Some(Search::GiveUp);
        }
        *self = Self::Searching { steps: step + 1, next: now + SEARCH_INTERVAL };
        Some(Search::JoinRequest { step })
    }
}
