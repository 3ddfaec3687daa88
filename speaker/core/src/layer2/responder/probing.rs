//! Probing: finding out that no other host answers for an address before taking it.
//!
//! Two speakers with different views may both elect themselves. The one that hears the other's announcement yields, and
//! keeps probing for as long as its own election names it. It takes the address back after three probes without a
//! reply. Two nodes therefore answer only while a frame is in flight, and the clients' caches do not flap. A new
//! address with `Take::IfSilent`, or one that was answered before a stall, is probed in the same way but without the
//! initial backoff.
//!
//! The lower MAC address wins ties:
//! - If both speakers announce at the same moment, both yield. The lower one finishes probing after 380 ms, before the
//!   higher one starts.
//! - If both probe at the same moment, each sees the other's probe (RFC 5227 §2.1.1). The lower one continues, and the
//!   higher one restarts after its backoff.
//!
//! The backoff doubles with each reply, up to [`MAX_BACKOFF`].

use std::collections::BTreeSet;
use std::time::Duration;

use pauses::Backoff;

use crate::mac::Mac;

/// Initial backoff of the speaker with the lower MAC address.
pub(super) const LOWER_MAC_BACKOFF: Duration = Duration::from_millis(200);
/// Initial backoff of the speaker with the higher MAC address. It ends after the lower one has finished probing.
pub(super) const HIGHER_MAC_BACKOFF: Duration = Duration::from_millis(450);
/// The longest wait between a reply and the next probe. Together with [`PROBE_WINDOW`] it is shorter than
/// `HAND_OVER_LIMIT`, so this node takes over before the old owner stops answering.
pub(super) const MAX_BACKOFF: Duration = Duration::from_millis(800);
const BACKOFF: Backoff = Backoff { first: HIGHER_MAC_BACKOFF, longest: MAX_BACKOFF };
/// How long probes must go without a reply. A reply on a local segment takes less than 1% of this.
const PROBE_WINDOW: Duration = Duration::from_millis(180);
/// Probes per window.
const PROBES: u8 = 3;
/// Probes per window once a host has replied. Probing then repeats for as long as the owner is on the segment but not a
/// known member, so it must tolerate a frame loss of 1%.
const PROBES_AFTER_REPLY: u8 = 5;

/// The probing state of one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Probing {
    origin: Origin,
    backoff: Duration,
    sent: u8,
    /// How many probes must go without a reply.
    required: u8,
    has_reported_yield: bool,
}

/// Why the address is probed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The address was answered here until a member announced it, or may have done so. It is in service, so a foreign
    /// host's reply does not prevent taking it back.
    Yielded {
        /// The member that announced it, unless another one has been heard since.
        to: Option<Mac>,
    },
    /// The address was never answered here. A reply from any host prevents taking it.
    New {
        /// The foreign host last reported to use it.
        user: Option<Mac>,
    },
}

/// The action at the deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Send a probe, then wait this long.
    Probe(Duration),
    /// Take the address: no probe got a reply.
    Take,
}

impl Probing {
    /// Starts probing an address that `member` announced.
    pub(super) fn yielded(ours: Mac, member: Mac) -> Self {
        let backoff = if ours < member { LOWER_MAC_BACKOFF } else { HIGHER_MAC_BACKOFF };
        Self { origin: Origin::Yielded { to: Some(member) }, backoff, has_reported_yield: true, ..Self::new() }
    }

    /// Starts probing a new address. The first probe is due immediately; the backoff applies only after a restart or a
    /// reply.
    pub(super) fn new() -> Self {
        Self {
            origin: Origin::New { user: None },
            backoff: BACKOFF.first,
            sent: 0,
            required: PROBES,
            has_reported_yield: false,
        }
    }

    /// Starts probing an address that a member may have taken during a stall. The first probe is due immediately.
    pub(super) fn after_stall() -> Self {
        Self { origin: Origin::Yielded { to: None }, ..Self::new() }
    }

    /// Why the address is probed.
    pub(super) fn origin(&self) -> Origin {
        self.origin
    }

    /// How long to wait before the first probe, or after a reply.
    pub(super) fn backoff(&self) -> Duration {
        self.backoff
    }

    /// Restarts probing because another host uses the address. The backoff grows only if a probe was sent: unsolicited
    /// frames may be the two forms of one announcement, from a member that is about to be declared dead.
    pub(super) fn handle_reply(&mut self) {
        if self.sent > 0 {
            self.backoff = BACKOFF.after(self.backoff);
        }
        (self.sent, self.required) = (0, PROBES_AFTER_REPLY);
    }

    /// Restarts probing with the same backoff, because another prober has priority or our probes may have been lost.
    pub(super) fn restart(&mut self) {
        self.sent = 0;
    }

    /// Makes the next step take the address.
    pub(super) fn skip_probes(&mut self) {
        self.sent = self.required;
    }

    /// Handles a member's reply or announcement.
    pub(super) fn handle_member(&mut self, member: Mac, gratuitous: bool) {
        self.origin = match self.origin {
            Origin::Yielded { to } => Origin::Yielded { to: to.filter(|to| *to == member) },
            Origin::New { .. } if gratuitous => Origin::Yielded { to: None },
            Origin::New { .. } => self.origin,
        };
        self.handle_reply();
    }

    /// Records that the address is left to a member. Returns whether to report it, which is once.
    pub(super) fn record_yield(&mut self) -> bool {
        !std::mem::replace(&mut self.has_reported_yield, true)
    }

    /// Whether the address was yielded to one of these members, and no other member has been heard since.
    pub(super) fn was_yielded_to(&self, members: &BTreeSet<Mac>) -> bool {
        matches!(self.origin, Origin::Yielded { to: Some(to) } if members.contains(&to))
    }

    /// Records that a foreign host uses the address. Returns whether to report it, which is once each time the host
    /// changes.
    pub(super) fn record_user(&mut self, mac: Mac) -> bool {
        match &mut self.origin {
            Origin::Yielded { .. } => false,
            Origin::New { user } => user.replace(mac) != Some(mac),
        }
    }

    /// Advances to the next step.
    pub(super) fn step(&mut self) -> Step {
        if self.sent >= self.required {
            return Step::Take;
        }
        self.sent += 1;
        Step::Probe(PROBE_WINDOW / u32::from(self.required))
    }
}

#[cfg(test)]
mod tests;
