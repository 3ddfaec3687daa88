//! Chooses the hold time of the next OPEN from the way in which the router took the earlier ones.

use serde::{Deserialize, Serialize};

use super::PeerConfig;

/// The router's response to [`PeerConfig::first_hold_time`]. Other releases read it in a handover.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum FirstOffer {
    #[default]
    NotRefused,
    /// The router was silent for the hold time, and has sent no timely KEEPALIVE since. A pause looks the same.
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

    /// The state after the router has been silent for a hold time that came from the first offer.
    ///
    /// A router should refuse with a NOTIFICATION (RFC 4271 §6.2). Older releases of BIRD instead accept the hold time, but
    /// keep a longer `keepalive time`, so that they are silent again and again without a timely KEEPALIVE in between.
    pub(super) fn after_silence(self) -> Self {
        if self == Self::NotRefused { Self::ExpiredOnce } else { Self::Refused }
    }
}
