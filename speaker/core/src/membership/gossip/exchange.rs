//! Anti-entropy: two members compare their tables and send each other what is missing.
//!
//! A broadcast can miss a member, and a newcomer has missed them all. Each member therefore periodically sends a random
//! other member one checksum for each of 64 buckets of node ids. The other replies with digests (node, incarnation,
//! version) of the buckets that differ. The first then sends its newer entries and requests the rest. The exchange is
//! stateless, so a lost datagram costs one round.
//!
//! ```text
//! initiator    Sums →           Entries, Want →
//! responder          ← Digest                    ← Entries
//! ```
//!
//! Equal tables cost one datagram per round. A round has at most [`MAX_DIGESTS`] digests, and so 88 records each way:
//! 30 datagrams at 300 bytes per record, which a default socket buffer holds. The sums cover only members that are up;
//! otherwise nodes would pass dead members back and forth forever. A node asks for an unknown seed by name instead.

use std::time::{Duration, Instant};

use pauses::Backoff;

use super::table::{Member, Table};
use super::wire::{BUCKETS, DIGEST_STAMPS, Digest, Entry, Stamp, SyncPacket};
use crate::hash;
use crate::membership::message::NodeId;

/// The most digests sent in reply to one `Sums`.
pub(super) const MAX_DIGESTS: usize = 2;
/// A node that lacks this many entries starts the next round early.
pub(super) const FAST_THRESHOLD: usize = 8;
/// Time between early rounds: several round trips on a shared network.
const FAST_INTERVAL: Duration = Duration::from_millis(50);

/// The reply to a digest.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Reply {
    /// The entries that are newer here, or down.
    pub(super) send: Vec<Entry>,
    /// The nodes whose entries are newer at the other member.
    pub(super) want: Vec<NodeId>,
}

/// The time of the next round. Rounds are fast after joining, and the interval then doubles up to the configured one.
#[derive(Debug)]
pub(super) struct Schedule {
    pub(super) next: Instant,
    wait: Duration,
    backoff: Backoff,
}

impl Schedule {
    pub(super) fn new(longest: Duration, now: Instant) -> Self {
        Self { next: now + longest, wait: longest, backoff: Backoff { first: FAST_INTERVAL, longest } }
    }

    /// Schedules the round after this one. `jitter` is in `0.0..1.0`.
    pub(super) fn begun(&mut self, jitter: f64, now: Instant) {
        self.next = now + self.wait.mul_f64(0.75 + jitter / 2.0);
        self.wait = self.backoff.after(self.wait);
    }

    /// Whether the interval is still below the configured one.
    pub(super) fn is_fast(&self) -> bool {
        self.wait < self.backoff.longest
    }

    /// Restarts from the shortest interval.
    pub(super) fn speed_up(&mut self, now: Instant) {
        self.wait = self.backoff.first;
        self.next = self.next.min(now + self.wait);
    }

    /// Speeds up if `count` missing entries are many.
    pub(super) fn lacking(&mut self, count: usize, now: Instant) {
        if count >= FAST_THRESHOLD {
            self.speed_up(now);
        }
    }
}

impl Table {
    /// One checksum per bucket, over the members that are up.
    pub(super) fn sums(&self) -> Box<[u32; BUCKETS]> {
        let mut sums = Box::new([0; BUCKETS]);
        for stamp in self.iter().filter(|member| member.is_up()).map(Member::stamp) {
            let [first, ..] = stamp.node.0.to_be_bytes();
            if let Some(sum) = sums.get_mut(usize::from(first >> 2)) {
                *sum = u32::wrapping_add(*sum, summand(&stamp));
            }
        }
        sums
    }

    /// The digests of the buckets whose sums differ, from bucket `start` on, in at most [`MAX_DIGESTS`] datagrams.
    pub(super) fn digests(&self, sums: &[u32; BUCKETS], start: usize) -> Vec<SyncPacket> {
        let ours = self.sums();
        let differing = (0..BUCKETS).map(|bucket| (bucket + start) % BUCKETS);
        let mut parts = Vec::new();
        for bucket in differing.filter(|bucket| sums.get(*bucket) != ours.get(*bucket)) {
            self.append(bucket, start, &mut parts);
            if parts.iter().map(|part| part.stamps.len()).sum::<usize>() > MAX_DIGESTS * DIGEST_STAMPS {
                break;
            }
        }
        let mut packets = SyncPacket::digests(parts);
        packets.truncate(MAX_DIGESTS);
        packets
    }

    /// Adds the reply to one part of a digest to `answer`.
    pub(super) fn answer(&self, digest: &Digest, answer: &mut Reply) {
        for theirs in &digest.stamps {
            let ours = self.get(theirs.node);
            match ours.map(|member| (member.stamp().cmp(theirs), member.is_up())) {
                None | Some((std::cmp::Ordering::Less, true)) => answer.want.push(theirs.node),
                Some((std::cmp::Ordering::Equal, true)) => {}
                Some((std::cmp::Ordering::Greater, true)) => answer.send.extend(ours.map(Member::entry)),
                Some((_, false)) => match ours.map(|member| member.identity.incarnation() >= theirs.incarnation) {
                    Some(true) => answer.send.extend(ours.map(Member::entry)),
                    Some(false) | None => answer.want.push(theirs.node),
                },
            }
        }
        let listed = |node| digest.stamps.binary_search_by_key(&node, |stamp| stamp.node).is_ok();
        let unlisted = self.within(digest.low, digest.high).filter(|member| !listed(member.identity.node()));
        let room = DIGEST_STAMPS.saturating_sub(answer.send.len());
        answer.send.extend(unlisted.filter(|member| member.is_up()).take(room).map(Member::entry));
    }

    /// The entries of the requested nodes, at most as many as one digest lists.
    pub(super) fn wanted(&self, nodes: &[NodeId]) -> Vec<Entry> {
        nodes.iter().take(DIGEST_STAMPS).filter_map(|node| self.get(*node)).map(Member::entry).collect()
    }

    /// Appends a bucket's stamps, extending the last part if it is adjacent and has room. A bucket that is too large
    /// for one round is rotated by `start`, so that all of it is sent eventually.
    fn append(&self, bucket: usize, start: usize, parts: &mut Vec<Digest>) {
        let (low, high) = bounds(bucket);
        let stamps: Vec<Stamp> = self.within(low, high).filter(|member| member.is_up()).map(Member::stamp).collect();
        match parts.last_mut() {
            Some(last)
                if last.high.0.checked_add(1) == Some(low.0) && last.stamps.len() + stamps.len() <= DIGEST_STAMPS =>
            {
                last.high = high;
                last.stamps.extend(stamps);
            }
            Some(_) | None => {
                let mut some = divide(low, high, &stamps);
                let first = start % some.len().max(1);
                some.rotate_left(first);
                parts.append(&mut some);
            }
        }
    }
}

/// Splits stamps into digest parts that together cover `low..=high`.
fn divide(low: NodeId, high: NodeId, stamps: &[Stamp]) -> Vec<Digest> {
    let (mut parts, mut low) = (Vec::new(), low);
    let mut rest = stamps;
    while let Some((some, more)) = rest.split_at_checked(DIGEST_STAMPS).filter(|(_, more)| !more.is_empty()) {
        let end = some.last().map_or(high, |last| last.node);
        parts.push(Digest { low, high: end, stamps: some.to_vec() });
        low = NodeId(end.0.saturating_add(1));
        rest = more;
    }
    parts.push(Digest { low, high, stamps: rest.to_vec() });
    parts
}

/// The first and the last node id of a bucket.
fn bounds(bucket: usize) -> (NodeId, NodeId) {
    let low = u64::try_from(bucket).unwrap_or_default() << 58;
    (NodeId(low), NodeId(low | (u64::MAX >> 6)))
}

/// Hashes a stamp. The fields are mixed in turn, so that a change in one cannot cancel a change in another.
fn summand(stamp: &Stamp) -> u32 {
    let of_version = hash::mix(stamp.version.wrapping_add(0x9e37_79b9_7f4a_7c15));
    let of_incarnation = hash::mix(stamp.incarnation.0.wrapping_add(of_version));
    let [_, _, _, _, low @ ..] = hash::mix(stamp.node.0.wrapping_add(of_incarnation)).to_be_bytes();
    u32::from_be_bytes(low)
}

#[cfg(test)]
mod tests;
