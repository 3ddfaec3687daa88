//! The IPv6 multicast groups that the held addresses need.
//!
//! A node joins the solicited-node group of each of its addresses, and the all-nodes group, which receives the replies
//! to probes (RFC 4861 §7.2.1). ARP uses broadcast and needs no groups.
//!
//! Joining a group takes the kernel 0.1 ms or more. Changes are therefore emitted in small batches after all other
//! outputs, so that a takeover of thousands of addresses does not delay announcements and replies. A host whose
//! solicitation arrives before the join retries. A join and a leave of the same group cancel out, so at most one change
//! per group is pending.
//!
//! Some cards receive nothing for a second after their multicast filter changes, so that the node is declared dead and
//! releases its addresses. Leaving their groups and joining them again would repeat that forever. An unused group is
//! therefore left only after [`RETENTION`], and only together with a join, which changes the filter anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

use super::output::Output;
use crate::layer2::ndp;

/// Changes per batch.
const BATCH: usize = 32;
/// Minimum time between batches.
const SPACING: Duration = Duration::from_millis(1);
/// Minimum time for which an unused group stays joined. It outlasts a hold-down or another node's reboot.
pub(super) const RETENTION: Duration = Duration::from_mins(10);

/// The needed groups, and the changes that the driver has not received yet.
#[derive(Debug, Default)]
pub(super) struct Groups {
    /// The number of addresses in each group. Addresses that end in the same three bytes share one.
    needed: BTreeMap<Ipv6Addr, usize>,
    /// The joined groups that lost their last address since the last [`Self::grant`].
    released: BTreeSet<Ipv6Addr>,
    /// The other joined groups without an address, each with the end of its retention.
    retained: BTreeMap<Ipv6Addr, Instant>,
    /// Whether a join was queued since the last [`Self::grant`].
    is_joining: bool,
    changed: BTreeMap<Ipv6Addr, Change>,
    /// How many changes remain in the current batch.
    granted: usize,
    /// When the next batch may start.
    next: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Join,
    Leave,
}

impl Groups {
    /// Counts an address towards its groups.
    pub(super) fn hold(&mut self, address: IpAddr) {
        for group in groups(address) {
            let needed = self.needed.entry(group).or_default();
            *needed += 1;
            if *needed == 1 && !self.released.remove(&group) && self.retained.remove(&group).is_none() {
                self.is_joining = true;
                // A group whose leave is still pending was never left.
                if self.changed.remove(&group).is_none() {
                    self.changed.insert(group, Change::Join);
                }
            }
        }
    }

    /// Reverses [`Self::hold`].
    pub(super) fn release(&mut self, address: IpAddr) {
        for group in groups(address) {
            let Some(needed) = self.needed.get_mut(&group) else { continue };
            *needed -= 1;
            if *needed == 0 {
                self.needed.remove(&group);
                // A group whose join is still pending was never joined.
                if self.changed.remove(&group).is_none() {
                    self.released.insert(group);
                }
            }
        }
    }

    /// Updates the retained groups, and starts a batch if one is due.
    pub(super) fn grant(&mut self, now: Instant) {
        self.retained.extend(std::mem::take(&mut self.released).into_iter().map(|group| (group, now + RETENTION)));
        if std::mem::take(&mut self.is_joining) {
            let expired = self.retained.extract_if(.., |_, until| *until <= now);
            self.changed.extend(expired.map(|(group, _)| (group, Change::Leave)));
        }
        if self.next.is_none_or(|next| next <= now) {
            self.granted = BATCH;
            self.next = (!self.changed.is_empty()).then(|| now + SPACING);
        }
    }

    /// When the next batch is due, if any change is pending.
    pub(super) fn next(&self) -> Option<Instant> {
        self.next.filter(|_| !self.changed.is_empty())
    }

    /// Returns the next change of the current batch.
    pub(super) fn pop(&mut self) -> Option<Output> {
        let left = self.granted.checked_sub(1)?;
        let (group, change) = self.changed.pop_first()?;
        self.granted = left;
        Some(match change {
            Change::Join => Output::Join { group },
            Change::Leave => Output::Leave { group },
        })
    }
}

fn groups(address: IpAddr) -> impl Iterator<Item = Ipv6Addr> {
    let groups = match address {
        IpAddr::V4(_) => None,
        IpAddr::V6(address) => Some([ndp::ALL_NODES, ndp::solicited_node(address)]),
    };
    groups.into_iter().flatten()
}

#[cfg(test)]
mod tests;
