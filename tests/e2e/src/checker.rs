//! What must be true on the wire during every lab test, judged afterwards over the recorded frames.
//!
//! Rules:
//! 1. No frame claims an address that no Service holds ([`HOLDER_GRACE`] before it is entered and after it is given up).
//!    The addresses of the lab's own hosts are not judged.
//! 2. No address has two answering MACs for longer than [`OVERLAP_ALLOWED`]. Claims of one MAC for one address form an
//!    *answering*: it ends with the last claim before [`ANSWERING_GAP`] of silence, or before the MAC takes the address
//!    anew (a gratuitous frame within [`ANNOUNCED_WITHIN`] or during a partition, after another MAC has claimed the address and this one was
//!    silent for [`OVERLAP_ALLOWED`], or to [`QUESTIONS_LEFT`] questions that others answered). Two answerings overlap from the later beginning to the earlier end.
//! 3. No Service loses an address while it exists.
//! 4. No frame was lost by the recorder.
//!
//! What the test declared is excepted. Invariant: a pure function, so each rule is proven by its own unit tests.
//! What it does not do: notice that nobody answers. Probes do that.

mod answering;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use jiff::{SignedDuration, Timestamp};

use crate::holdings::{Change, History};
use crate::recorder::Sighting;
use crate::recorder::frame::{Claim, Mac};
use answering::overlaps;

/// How far a claim may lie outside the time in which the address was held. Speakers and this lab's record hear of a
/// change through watches of their own, in no particular order; a second is what a watch event may be late when a
/// whole cluster shares two cores.
pub const HOLDER_GRACE: SignedDuration = SignedDuration::from_secs(1);

/// How long two MACs may answer for one address: the hand-over from a leaver, which answers until its successor does.
pub const OVERLAP_ALLOWED: SignedDuration = SignedDuration::from_secs(1);

/// A silence that ends an answering: a kernel that uses an address asks again within five seconds of suspicion
/// (`delay_first_probe_time`), so an owner that is still there is heard within that time.
pub const ANSWERING_GAP: SignedDuration = SignedDuration::from_secs(5);

/// So many questions in a row that others answered and a MAC did not show that it had let the address go: who answers hears them all.
pub const QUESTIONS_LEFT: usize = 10;

/// How soon after its first answer a new owner must have announced itself: a question may come a moment before.
pub const ANNOUNCED_WITHIN: SignedDuration = SignedDuration::from_millis(100);

/// How long two parts of a segment that hear each other again may need until one of them lets go.
pub const HEALING: SignedDuration = SignedDuration::from_secs(1);

/// How long speakers may need to hear of releases after the API server was away: connections that were silent retry at growing intervals.
pub const REUNION: SignedDuration = SignedDuration::from_secs(10);

/// A span of time, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The first moment.
    pub from: Timestamp,
    /// The last moment.
    pub to: Timestamp,
}

impl Span {
    /// Whether a moment lies in it.
    #[must_use]
    pub fn contains(self, at: Timestamp) -> bool {
        self.from <= at && at <= self.to
    }
}

/// What was seen during a test.
pub struct Evidence<'a> {
    /// When the test ran.
    pub span: Span,
    /// The frames of that time.
    pub sightings: &'a [Sighting],
    /// Who held what; the whole history, from before the test.
    pub history: &'a History,
    /// Networks and single addresses of the lab's own hosts. Link-local addresses need not be named.
    pub hosts: &'a [IpNet],
    /// Frames that the recorder lost.
    pub lost: u32,
}

/// What the test did on purpose.
#[derive(Clone, Debug, Default)]
pub struct Declared {
    /// Times in which parts of the segment did not hear each other: rule 2 is not judged there, and for [`HEALING`] after it.
    pub partitions: Vec<Span>,
    /// Times in which speakers could not hear of releases (the API server stopped): rule 1 is not judged there, and for [`REUNION`]
    /// after it.
    pub deaf: Vec<Span>,
    /// Services (`namespace/name`) whose address the test changes or takes away.
    pub changes: BTreeSet<String>,
    /// The test changes addresses of Services everywhere: rule 3 is not judged.
    pub changes_everywhere: bool,
}

/// Something that must not be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// Rule 1.
    NobodyHolds {
        /// The address.
        address: IpAddr,
        /// Who claimed it.
        mac: Mac,
        /// First and last such claim.
        span: Span,
        /// How many there were.
        claims: usize,
    },
    /// Rule 2.
    TwoAnswer {
        /// The address.
        address: IpAddr,
        /// Who answered.
        macs: [Mac; 2],
        /// From when to when both did.
        span: Span,
    },
    /// Rule 3.
    AddressLost {
        /// The Service as `namespace/name`.
        service: String,
        /// When its status changed.
        at: Timestamp,
        /// What it held before and does not hold now.
        lost: BTreeSet<IpAddr>,
        /// What it holds now.
        now: BTreeSet<IpAddr>,
    },
    /// Rule 4.
    FramesLost(u32),
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Violation::NobodyHolds { address, mac, span, claims } => {
                write!(
                    f,
                    "{mac} claimed {address}, which no Service held, {claims} times from {} to {}",
                    span.from, span.to
                )
            }
            Violation::TwoAnswer { address, macs: [a, b], span } => {
                write!(f, "{a} and {b} both answered for {address} from {} to {}", span.from, span.to)
            }
            Violation::AddressLost { service, at, lost, now } => {
                write!(
                    f,
                    "Service {service} lost {lost:?} at {at} though the test did not ask for it; it now has {now:?}"
                )
            }
            Violation::FramesLost(count) => {
                write!(f, "{count} frames were lost by the recorder: the record is not whole")
            }
        }
    }
}

/// Judges the evidence; an empty list is a clean record.
#[must_use]
pub fn check(evidence: &Evidence<'_>, declared: &Declared) -> Vec<Violation> {
    let claims = claims(evidence);
    let mut violations = nobody_holds(&claims, evidence.history, &declared.deaf);
    violations.extend(two_answer(&claims, &declared.partitions));
    violations.extend(addresses_lost(evidence, declared));
    violations.extend((evidence.lost > 0).then_some(Violation::FramesLost(evidence.lost)));
    violations
}

fn claims(evidence: &Evidence<'_>) -> Vec<(Timestamp, Claim)> {
    let own = |address: IpAddr| link_local(address) || evidence.hosts.iter().any(|host| host.contains(&address));
    let within = evidence.sightings.iter().filter(|sighting| evidence.span.contains(sighting.at));
    within
        .filter_map(|sighting| Some((sighting.at, sighting.parsed.claim()?)))
        .filter(|(_, claim)| !own(claim.address))
        .collect()
}

fn link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    }
}

fn nobody_holds(claims: &[(Timestamp, Claim)], history: &History, deaf: &[Span]) -> Vec<Violation> {
    let mut found: BTreeMap<(IpAddr, Mac), (Span, usize)> = BTreeMap::new();
    for (at, claim) in claims {
        let excepted = deaf.iter().any(|span| span.from <= *at && *at <= later(span.to, REUNION));
        if excepted || history.held(claim.address, earlier(*at, HOLDER_GRACE), later(*at, HOLDER_GRACE)) {
            continue;
        }
        let (span, count) = found.entry((claim.address, claim.mac)).or_insert((Span { from: *at, to: *at }, 0));
        span.to = *at;
        *count += 1;
    }
    let violation = |((address, mac), (span, claims))| Violation::NobodyHolds { address, mac, span, claims };
    found.into_iter().map(violation).collect()
}

fn two_answer(claims: &[(Timestamp, Claim)], partitions: &[Span]) -> Vec<Violation> {
    let mut by_address: BTreeMap<IpAddr, Vec<(Timestamp, Claim)>> = BTreeMap::new();
    let excepted = |at: Timestamp| partitions.iter().any(|span| span.from <= at && at <= later(span.to, HEALING));
    for (at, claim) in claims {
        by_address.entry(claim.address).or_default().push((*at, *claim));
    }
    let too_long = |span: Span| span.to.duration_since(span.from) > OVERLAP_ALLOWED;
    let violation = |address, (macs, span)| Violation::TwoAnswer { address, macs, span };
    by_address
        .into_iter()
        .flat_map(|(address, claims)| overlaps(&claims, excepted).into_iter().map(move |overlap| (address, overlap)))
        .filter(|(_, (_, span))| too_long(*span))
        .map(|(address, overlap)| violation(address, overlap))
        .collect()
}

fn addresses_lost(evidence: &Evidence<'_>, declared: &Declared) -> Vec<Violation> {
    let mut held: BTreeMap<&str, &Change> = BTreeMap::new();
    let mut violations = Vec::new();
    for change in evidence.history.changes() {
        let before = held.insert(&change.uid, change).map(|before| &before.addresses);
        let lost: BTreeSet<_> = before.into_iter().flat_map(|before| before - &change.addresses).collect();
        let asked = change.deleted || declared.changes_everywhere || declared.changes.contains(&change.service);
        if !lost.is_empty() && !asked && evidence.span.contains(change.at) {
            let (service, now) = (change.service.clone(), change.addresses.clone());
            violations.push(Violation::AddressLost { service, at: change.at, lost, now });
        }
    }
    violations
}

/// A moment moved back; at the edge of time it stays where it is.
fn earlier(at: Timestamp, by: SignedDuration) -> Timestamp {
    at.checked_sub(by).unwrap_or(at)
}

/// A moment moved on; at the edge of time it stays where it is.
fn later(at: Timestamp, by: SignedDuration) -> Timestamp {
    at.checked_add(by).unwrap_or(at)
}
