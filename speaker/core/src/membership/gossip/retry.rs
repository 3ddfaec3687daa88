//! Repeats an unanswered direct probe before foca starts indirect probes.
//!
//! At 20 % loss, one probe in three fails. Each failure costs four datagrams per [`super::Config::indirect_probes`],
//! and perhaps a suspicion and a refutation that cross the whole cluster. Two repeats of the same datagram cut the
//! failures to one in twenty; they carry the same probe number, so any ack counts.
//!
//! This relies on foca submitting the indirect-probe timer right after it sends the probe.

use std::time::{Duration, Instant};

use super::identity::Identity;

/// How often a probe is repeated. The last repeat has as long for its ack as the first.
const REPEATS: u32 = 2;

/// The probe in flight.
#[derive(Debug)]
pub(super) struct Retry {
    to: Identity,
    bytes: Box<[u8]>,
    next: Instant,
    spacing: Duration,
    left: u32,
}

impl Retry {
    /// Tracks a probe that was just sent and that times out after `answer`.
    pub(super) fn new(to: Identity, bytes: Box<[u8]>, answer: Duration, now: Instant) -> Self {
        let spacing = answer / (REPEATS + 1);
        Self { to, bytes, next: now + spacing, spacing, left: REPEATS }
    }

    pub(super) fn is_to(&self, identity: &Identity) -> bool {
        self.to == *identity
    }

    pub(super) fn next(&self) -> Option<Instant> {
        (self.left > 0).then_some(self.next)
    }

    /// The repeat that is due, and its receiver.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<(Identity, Box<[u8]>)> {
        if self.left == 0 || self.next > now {
            return None;
        }
        self.left -= 1;
        self.next = now + self.spacing;
        Some((self.to, self.bytes.clone()))
    }
}

#[cfg(test)]
mod tests;
