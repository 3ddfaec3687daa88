//! Chooses the hold time of the next OPEN from the way in which the router took the earlier ones.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::PeerConfig;
use super::error::Error;

/// The router's response to [`PeerConfig::first_hold_time`]. Other releases read it in a handover.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum FirstOffer {
    #[default]
    NotRefused,
    /// The last connection expired soon after its start. A router that fails at that moment looks the same.
    ExpiredOnce,
    /// The session keeps this state across connections. BIRD turns a neighbor away for a minute after a refusal, which
    /// would otherwise prolong every later outage.
    Refused,
}

impl FirstOffer {
    /// The hold time for the next OPEN, in seconds.
    pub(super) fn next_hold_time(self, config: &PeerConfig) -> u16 {
        if self == Self::Refused { config.last_offer() } else { config.first_offer() }
    }

    /// The state after a connection that made the first offer has failed. `age` is `None` unless it was established.
    ///
    /// A router may refuse with a NOTIFICATION (RFC 4271 §6.2). Older releases of BIRD instead accept the hold time, but
    /// keep a longer `keepalive time`, so that every connection expires soon after its start.
    pub(super) fn after_failure(self, error: &Error, age: Option<Duration>) -> Self {
        if matches!(error, Error::HoldTimeRejected { .. }) {
            return Self::Refused;
        }
        let Some(age) = age else { return self };

        let has_expired_early = matches!(error, Error::HoldTimer(hold_time) if age < *hold_time * 2);
        if !has_expired_early {
            Self::NotRefused
        } else if self == Self::NotRefused {
            Self::ExpiredOnce
        } else {
            Self::Refused
        }
    }
}
