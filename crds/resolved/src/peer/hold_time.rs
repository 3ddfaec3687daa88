//! The hold times that a session may offer, in the whole seconds of an OPEN (RFC 4271 §4.2).

use std::time::Duration;

use crate::PeerConfig;

impl PeerConfig {
    /// The first offer of a peer without timers of its own. A router without BFD keeps a dead node's routes this long.
    pub const FIRST_HOLD_TIME: Duration = Duration::from_secs(9);
    /// The offer of such a peer to a router that refuses the first, as RFC 4271 §10 suggests it. Such a peer
    /// also stays this long in a session whose router is silent.
    pub const FALLBACK_HOLD_TIME: Duration = Duration::from_secs(90);

    /// The hold time to offer to a router that has refused none.
    pub fn first_offer(&self) -> u16 {
        seconds(self.first_hold_time.unwrap_or(self.hold_time))
    }

    /// The hold time to offer after a refusal.
    pub fn last_offer(&self) -> u16 {
        seconds(self.hold_time)
    }

    /// Whether a connection that was opened with this hold time fits these settings.
    pub fn may_offer(&self, hold_time: u16) -> bool {
        hold_time == self.first_offer() || hold_time == self.last_offer()
    }

    /// Whether the hold time of every connection with these settings also fits the `new` ones.
    pub fn keeps_hold_time(&self, new: &Self) -> bool {
        new.may_offer(self.first_offer()) && new.may_offer(self.last_offer())
    }
}

fn seconds(time: Duration) -> u16 {
    u16::try_from(time.as_secs()).unwrap_or(u16::MAX)
}
