//! Claims to our addresses by unknown senders.
//!
//! A packet with one of our addresses as its sender and another MAC address is a conflict (RFC 5227 §2.4). However, a
//! node that has just joined may announce before its member record arrives here, so each claim waits for a grace
//! period. The responder queues at most one claim per address.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::mac::Mac;

/// How long a claim waits for its sender to become known. A member record passes through the API server many times
/// faster.
pub(super) const GRACE_PERIOD: Duration = Duration::from_millis(200);

/// A sender's use of an address as its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Claim {
    pub(super) address: IpAddr,
    pub(super) mac: Mac,
    /// Whether the frame announced the address, rather than only using it as its source.
    pub(super) gratuitous: bool,
}

/// Pending claims, in the order of their deadlines.
#[derive(Debug, Default)]
pub(super) struct Claims {
    waiting: VecDeque<(Instant, Claim)>,
}

impl Claims {
    pub(super) fn push(&mut self, claim: Claim, now: Instant) {
        self.waiting.push_back((now + GRACE_PERIOD, claim));
    }

    /// When the next grace period ends.
    pub(super) fn next(&self) -> Option<Instant> {
        self.waiting.front().map(|(at, _)| *at)
    }

    /// Removes a claim whose grace period has ended.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<Claim> {
        self.waiting.pop_front_if(|(at, _)| *at <= now).map(|(_, claim)| claim)
    }

    /// Removes the claims whose senders are now known.
    pub(super) fn take_if(&mut self, mut known: impl FnMut(Mac) -> bool) -> Vec<Claim> {
        let taken = self.waiting.iter().map(|(_, claim)| *claim).filter(|claim| known(claim.mac)).collect();
        self.waiting.retain(|(_, claim)| !known(claim.mac));
        taken
    }
}
