//! The rate limit for status writes: one per second, with these exceptions.
//!
//! - A write that others wait for may borrow up to [`AHEAD`] future seconds. No node, including this one, acts on a
//!   changed member record before it is written, a stack is not Ready until each speaker reports its configuration,
//!   and a dead node's pods stay endpoints until the speakers report it.
//! - After a write that changed at least [`BURST`] addresses, routine changes wait for [`BURST_INTERVAL`]. That spares
//!   the API server while thousands of Services get their addresses.
//! - A graceful leave never waits.
//!
//! Any `n` seconds contain at most `n + AHEAD + 1` writes and one leave, so a flapping interface cannot flood the API
//! server.

use std::time::Duration;

use tokio::time::Instant;

/// The share of the budget that each write uses.
const INTERVAL: Duration = Duration::from_secs(1);
/// How many intervals may be borrowed. A new interface changes the record four times: when it is up, when it has
/// carrier, and with the first address of each family.
const AHEAD: u32 = 4;
/// The time between routine writes during a burst.
const BURST_INTERVAL: Duration = Duration::from_secs(5);
/// A write that changes this many addresses starts a burst. The operator uses the same threshold.
const BURST: u64 = 16;

/// The kind of change that is waiting to be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    /// This node leaves. That happens once, and its successors wait for it.
    Leave,
    /// The member record, the active configuration or the list of dead nodes has changed.
    Election,
    /// Only users and the operator read the change.
    Routine,
}

/// The state of the rate limit.
#[derive(Debug, Default)]
pub(super) struct Pace {
    wrote_at: Option<Instant>,
    used_until: Option<Instant>,
    /// Whether the last write changed many addresses.
    is_burst: bool,
}

impl Pace {
    /// Records a write that changed the address counts by `addresses`.
    pub(super) fn wrote(&mut self, addresses: u64, now: Instant) {
        self.is_burst = addresses >= BURST;
        self.wrote_at = Some(now);
        self.used_until = Some(self.used_until.map_or(now, |until| until.max(now)) + INTERVAL);
    }

    /// The earliest time for the next write; `None` means at once.
    pub(super) fn not_before(&self, urgency: Urgency) -> Option<Instant> {
        let after_a_second = self.wrote_at.map(|wrote_at| wrote_at + INTERVAL);
        match urgency {
            Urgency::Leave => None,
            Urgency::Election => {
                let borrowed = self.used_until.and_then(|until| until.checked_sub(INTERVAL * AHEAD));
                after_a_second.min(borrowed)
            }
            Urgency::Routine if self.is_burst => self.wrote_at.map(|wrote_at| wrote_at + BURST_INTERVAL),
            Urgency::Routine => after_a_second,
        }
    }
}

#[cfg(test)]
mod tests;
