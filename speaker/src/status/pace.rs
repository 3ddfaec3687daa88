//! The rate limit for status writes: one per second, with these exceptions.
//!
//! - A write that others wait for may borrow up to [`AHEAD`] future seconds. No node, including this one, acts on a
//!   changed member record before it is written, a stack is not Ready until each speaker reports its configuration,
//!   and a dead node's pods stay endpoints until the speakers report it.
//! - After a write that changed at least [`BURST`] addresses, addresses wait for [`BURST_INTERVAL`]. That spares the API
//!   server while thousands of Services get their addresses.
//! - A change that every node may have to report waits for this node's [`TURN`], except on the reporters.
//! - While the cluster gains or loses addresses, answered probes wait up to [`ANSWERS_DELAY`] to share another write.
//! - A graceful leave never waits.
//!
//! Any `n` seconds contain at most `n + AHEAD + 1` writes and one leave, so a flapping interface cannot flood the API
//! server.

use std::time::Duration;

use tokio::time::Instant;

use super::urgency::Urgency;
use crate::cluster::rank::Rank;

/// The share of the budget that each write uses.
const INTERVAL: Duration = Duration::from_secs(1);
/// How many intervals may be borrowed. A new interface changes the record four times: when it is up, when it has
/// carrier, and with the first address of each family.
const AHEAD: u32 = 4;
/// The time between writes of addresses during a burst.
const BURST_INTERVAL: Duration = Duration::from_secs(5);
/// A write that changes this many addresses starts a burst. The operator uses the same threshold.
const BURST: u64 = 16;
/// A routine change is written only if it lasts this long. A new Service has no endpoints until its EndpointSlice
/// exists, and that is not worth two writes.
const DEBOUNCE: Duration = Duration::from_secs(1);
/// The time between the turns of two nodes, so a cluster of any size writes ten such changes a second.
const TURN: Duration = Duration::from_millis(100);

/// The longest wait of answered probes. Without it, each Service of a burst would cost a write by its prober too.
const ANSWERS_DELAY: Duration = Duration::from_secs(10);

/// The state of the rate limit.
#[derive(Debug, Default)]
pub(super) struct Pace {
    wrote_at: Option<Instant>,
    used_until: Option<Instant>,
    /// Whether the last write changed many addresses.
    is_burst: bool,
    /// The number of addresses in the cluster, and since when.
    addresses: Option<(usize, Instant)>,
}

impl Pace {
    /// Takes the number of addresses in the cluster.
    pub(super) fn handle_addresses(&mut self, count: usize, now: Instant) {
        self.addresses = self.addresses.filter(|(known, _)| *known == count).or(Some((count, now)));
    }

    /// Records a write that changed the address counts by `addresses`.
    pub(super) fn wrote(&mut self, addresses: u64, now: Instant) {
        self.is_burst = addresses >= BURST;
        self.wrote_at = Some(now);
        self.used_until = Some(self.used_until.map_or(now, |until| until.max(now)) + INTERVAL);
    }

    /// When to write a change that has been waiting `since` then.
    pub(super) fn due(&self, urgency: Urgency, rank: Rank, since: Instant) -> Instant {
        let wanted = match urgency {
            Urgency::Leave | Urgency::Election | Urgency::Announcement => since,
            Urgency::Answers => self.addresses.map_or(since, |(_, at)| (at + DEBOUNCE).min(since + ANSWERS_DELAY)),
            Urgency::Configuration => self.turn(rank, since),
            Urgency::Routine => self.turn(rank, since + DEBOUNCE),
        };
        self.not_before(urgency).map_or(wanted, |allowed| allowed.max(wanted))
    }

    /// This node's turn in a round that begins at `start`; it has at most one turn per round. The last names go first,
    /// because a Service's condition names the first nodes and would otherwise change with every turn.
    fn turn(&self, rank: Rank, start: Instant) -> Instant {
        if rank.is_reporter() {
            return start;
        }
        let turns = |count: usize| TURN.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX));
        let next_round = self.wrote_at.map(|wrote_at| wrote_at + turns(rank.before + 1 + rank.after));
        (start + turns(rank.after)).max(next_round.unwrap_or(start))
    }

    /// The earliest time that this node's own limit allows; `None` means at once.
    fn not_before(&self, urgency: Urgency) -> Option<Instant> {
        let after = |pause| self.wrote_at.map(|wrote_at| wrote_at + pause);
        match urgency {
            Urgency::Leave => None,
            Urgency::Election | Urgency::Configuration => {
                let borrowed = self.used_until.and_then(|until| until.checked_sub(INTERVAL * AHEAD));
                after(INTERVAL).min(borrowed)
            }
            Urgency::Announcement | Urgency::Answers | Urgency::Routine => {
                after(if self.is_burst { BURST_INTERVAL } else { INTERVAL })
            }
        }
    }
}

#[cfg(test)]
mod tests;
