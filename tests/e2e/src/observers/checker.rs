//! Checks the invariants of every lab test against the recorded frames and the allocation history.
//!
//! 1. No frame claims an address that no Service holds, give or take [`HOLDER_GRACE`]. The addresses of the lab's own
//!    hosts are exempt.
//! 2. No two MACs answer for one address for longer than [`OVERLAP_ALLOWED`]. The claims of one MAC for one address
//!    form an *ownership period*. A period ends with the last claim before [`OWNERSHIP_GAP`] of silence, or before the
//!    MAC takes the address over again. A takeover needs three things: another MAC has claimed the address; this MAC
//!    was silent for [`OVERLAP_ALLOWED`] or missed [`MISSED_REQUESTS`] requests; and it sends a gratuitous frame within
//!    [`ANNOUNCED_WITHIN`] or during a partition.
//! 3. No Service loses an address while it exists.
//! 4. The recorder lost no frame.
//!
//! A test can declare exceptions. The check is a pure function, and each rule has unit tests. It does not detect an
//! address that no node answers for; probes do that.

mod ownership;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use jiff::{SignedDuration, Timestamp};

use crate::observers::allocations::{Change, History};
use crate::observers::recorder::Capture;
use crate::observers::recorder::frame::{Claim, Mac};
use ownership::overlaps;

/// How far a claim may lie outside the time in which the address was allocated. The speakers and the lab have separate
/// watches, and a watch event can be a second late when the whole cluster shares two cores.
pub const HOLDER_GRACE: SignedDuration = SignedDuration::from_secs(1);

/// How long two MACs may answer for one address. A leaving node keeps answering until its successor does.
pub const OVERLAP_ALLOWED: SignedDuration = SignedDuration::from_secs(1);

/// The silence that ends an ownership period. A kernel that uses a stale neighbor entry probes it within five seconds
/// (`delay_first_probe_time`), so a live owner answers within that time.
pub const OWNERSHIP_GAP: SignedDuration = SignedDuration::from_secs(5);

/// A MAC has released an address once other MACs have answered this many consecutive requests without it.
pub const MISSED_REQUESTS: usize = 10;

/// How soon after its first reply a new owner must send a gratuitous frame. A request may arrive just before that
/// frame.
pub const ANNOUNCED_WITHIN: SignedDuration = SignedDuration::from_millis(100);

/// How long two owners may need to resolve their conflict after a partition heals.
pub const HEAL_GRACE: SignedDuration = SignedDuration::from_secs(1);

/// How long speakers may need to learn of released addresses after an API server outage. Their connections retry with
/// backoff.
pub const RECONNECT_GRACE: SignedDuration = SignedDuration::from_secs(10);

/// A span of time, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The start.
    pub from: Timestamp,
    /// The end.
    pub to: Timestamp,
}

impl Span {
    /// Whether the span includes `at`.
    #[must_use]
    pub fn contains(self, at: Timestamp) -> bool {
        self.from <= at && at <= self.to
    }
}

/// The observations of one test.
pub struct Evidence<'a> {
    /// When the test ran.
    pub span: Span,
    /// The frames recorded during the test.
    pub captures: &'a [Capture],
    /// The allocation history since the start of the lab.
    pub history: &'a History,
    /// The networks and addresses of the lab's own hosts. Link-local addresses are always exempt.
    pub hosts: &'a [IpNet],
    /// Frames that the recorder lost.
    pub lost: u32,
}

/// The exceptions that a test has declared.
#[derive(Clone, Debug, Default)]
pub struct Declared {
    /// Network partitions. Rule 2 is suspended during each one and for [`HEAL_GRACE`] afterwards.
    pub partitions: Vec<Span>,
    /// API server outages, during which speakers cannot learn of released addresses. Rule 1 is suspended during each
    /// one and for [`RECONNECT_GRACE`] afterwards.
    pub api_outages: Vec<Span>,
    /// The Services (`namespace/name`) whose address the test changes or removes.
    pub changes: BTreeSet<String>,
    /// Whether the test may change the address of any Service, which suspends rule 3.
    pub changes_everywhere: bool,
    /// The own addresses of further hosts that the test has added, which rule 1 ignores.
    pub hosts: Vec<IpAddr>,
    /// The further MACs of hosts with several cards, each with the host's first MAC. The rules count them as that one.
    pub cards: BTreeMap<Mac, Mac>,
}

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// Rule 1.
    UnallocatedClaim {
        /// The address.
        address: IpAddr,
        /// The MAC that claimed it.
        mac: Mac,
        /// The time from the first claim to the last.
        span: Span,
        /// The number of claims.
        claims: usize,
    },
    /// Rule 2.
    DuplicateOwner {
        /// The address.
        address: IpAddr,
        /// The two MACs that answered.
        macs: [Mac; 2],
        /// The time in which both answered.
        span: Span,
    },
    /// Rule 3.
    AddressLost {
        /// The Service as `namespace/name`.
        service: String,
        /// When its status changed.
        at: Timestamp,
        /// The addresses that it lost.
        lost: BTreeSet<IpAddr>,
        /// The addresses that it holds now.
        now: BTreeSet<IpAddr>,
    },
    /// Rule 4.
    FramesLost(u32),
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Violation::UnallocatedClaim { address, mac, span, claims } => {
                write!(
                    f,
                    "{mac} claimed {address}, which no Service held, {claims} times from {} to {}",
                    span.from, span.to
                )
            }
            Violation::DuplicateOwner { address, macs: [a, b], span } => {
                write!(f, "{a} and {b} both answered for {address} from {} to {}", span.from, span.to)
            }
            Violation::AddressLost { service, at, lost, now } => {
                write!(f, "Service {service} lost {lost:?} at {at} without a declared change; it now has {now:?}")
            }
            Violation::FramesLost(count) => {
                write!(f, "the recorder lost {count} frames, so the capture is incomplete")
            }
        }
    }
}

/// Returns every violation in the evidence.
#[must_use]
pub fn check(evidence: &Evidence<'_>, declared: &Declared) -> Vec<Violation> {
    let claims = claims(evidence, declared);
    let mut violations = unallocated_claims(&claims, evidence.history, &declared.api_outages);
    violations.extend(duplicate_owners(&claims, &declared.partitions));
    violations.extend(addresses_lost(evidence, declared));
    violations.extend((evidence.lost > 0).then_some(Violation::FramesLost(evidence.lost)));
    violations
}

fn claims(evidence: &Evidence<'_>, declared: &Declared) -> Vec<(Timestamp, Claim)> {
    let own = |address: IpAddr| link_local(address) || evidence.hosts.iter().any(|host| host.contains(&address));
    let within = evidence.captures.iter().filter(|capture| evidence.span.contains(capture.at));
    within
        .filter_map(|capture| Some((capture.at, capture.parsed.claim()?)))
        .filter(|(_, claim)| !own(claim.address))
        .map(|(at, claim)| (at, Claim { mac: *declared.cards.get(&claim.mac).unwrap_or(&claim.mac), ..claim }))
        .collect()
}

fn link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    }
}

fn unallocated_claims(claims: &[(Timestamp, Claim)], history: &History, api_outages: &[Span]) -> Vec<Violation> {
    let mut found: BTreeMap<(IpAddr, Mac), (Span, usize)> = BTreeMap::new();
    for (at, claim) in claims {
        let exempt = api_outages.iter().any(|span| span.from <= *at && *at <= later(span.to, RECONNECT_GRACE));
        if exempt || history.held(claim.address, earlier(*at, HOLDER_GRACE), later(*at, HOLDER_GRACE)) {
            continue;
        }
        let (span, count) = found.entry((claim.address, claim.mac)).or_insert((Span { from: *at, to: *at }, 0));
        span.to = *at;
        *count += 1;
    }
    let violation = |((address, mac), (span, claims))| Violation::UnallocatedClaim { address, mac, span, claims };
    found.into_iter().map(violation).collect()
}

fn duplicate_owners(claims: &[(Timestamp, Claim)], partitions: &[Span]) -> Vec<Violation> {
    let mut by_address: BTreeMap<IpAddr, Vec<(Timestamp, Claim)>> = BTreeMap::new();
    let exempt = |at: Timestamp| partitions.iter().any(|span| span.from <= at && at <= later(span.to, HEAL_GRACE));
    for (at, claim) in claims {
        by_address.entry(claim.address).or_default().push((*at, *claim));
    }
    let too_long = |span: Span| span.to.duration_since(span.from) > OVERLAP_ALLOWED;
    let violation = |address, (macs, span)| Violation::DuplicateOwner { address, macs, span };
    by_address
        .into_iter()
        .flat_map(|(address, claims)| overlaps(&claims, exempt).into_iter().map(move |overlap| (address, overlap)))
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
        let expected = change.deleted || declared.changes_everywhere || declared.changes.contains(&change.service);
        if !lost.is_empty() && !expected && evidence.span.contains(change.at) {
            let (service, now) = (change.service.clone(), change.addresses.clone());
            violations.push(Violation::AddressLost { service, at: change.at, lost, now });
        }
    }
    violations
}

/// Subtracts `by`, or returns `at` on overflow.
fn earlier(at: Timestamp, by: SignedDuration) -> Timestamp {
    at.checked_sub(by).unwrap_or(at)
}

/// Adds `by`, or returns `at` on overflow.
fn later(at: Timestamp, by: SignedDuration) -> Timestamp {
    at.checked_add(by).unwrap_or(at)
}
