//! Merges claims into ownership periods and finds their overlaps, for the checker's rule 2.
//!
//! The periods of one MAC never overlap each other.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{ANNOUNCED_WITHIN, MISSED_REQUESTS, OVERLAP_ALLOWED, OWNERSHIP_GAP, Span};
use crate::observers::recorder::frame::{Claim, Mac};

/// Returns the overlaps between the ownership periods of different MACs. `claims` are for one address and sorted by
/// time. Claims at an exempt time only record which MAC has sent a gratuitous frame.
pub(super) fn overlaps(claims: &[(Timestamp, Claim)], exempt: impl Fn(Timestamp) -> bool) -> Vec<([Mac; 2], Span)> {
    let ownership_periods = ownership_periods(claims, exempt);
    let mut found = Vec::new();
    for (index, (mac, span)) in ownership_periods.iter().enumerate() {
        for (other, other_span) in ownership_periods.iter().skip(index + 1).filter(|(other, _)| other != mac) {
            let both = Span { from: span.from.max(other_span.from), to: span.to.min(other_span.to) };
            if both.from < both.to {
                found.push(([*mac, *other], both));
            }
        }
    }
    found
}

/// Whether the MAC of the first claim sends a gratuitous frame within [`ANNOUNCED_WITHIN`] of it.
fn announced(claims: &[(Timestamp, Claim)]) -> bool {
    let Some((first, claim)) = claims.first() else { return false };
    let soon = claims.iter().take_while(|(at, _)| at.duration_since(*first) <= ANNOUNCED_WITHIN);
    soon.filter(|(_, other)| other.mac == claim.mac).any(|(_, other)| other.gratuitous)
}

fn ownership_periods(claims: &[(Timestamp, Claim)], exempt: impl Fn(Timestamp) -> bool) -> Vec<(Mac, Span)> {
    let mut open: BTreeMap<Mac, Span> = BTreeMap::new();
    // For each MAC, the number of requests that other MACs have answered since its last claim.
    let mut missed: BTreeMap<Mac, usize> = BTreeMap::new();
    let mut closed = Vec::new();
    let mut last_mac = None;
    let mut announced_meanwhile = BTreeSet::new();
    for (index, (at, claim)) in claims.iter().enumerate() {
        if exempt(*at) {
            announced_meanwhile.extend(claim.gratuitous.then_some(claim.mac));
            continue;
        }
        let has_announced = announced_meanwhile.remove(&claim.mac);
        let owner_changed = last_mac.is_some_and(|last| last != claim.mac);
        let current = open.get(&claim.mac).copied();
        let continued = current.filter(|span| {
            let silence = at.duration_since(span.to);
            let released =
                silence >= OVERLAP_ALLOWED || missed.get(&claim.mac).is_some_and(|missed| *missed >= MISSED_REQUESTS);
            let retaken = owner_changed && released && (has_announced || announced(&claims[index..]));
            silence <= OWNERSHIP_GAP && !retaken
        });
        match continued {
            Some(span) => _ = open.insert(claim.mac, Span { from: span.from, to: *at }),
            None => {
                closed.extend(open.insert(claim.mac, Span { from: *at, to: *at }).map(|span| (claim.mac, span)));
            }
        }
        missed.insert(claim.mac, 0);
        missed
            .iter_mut()
            .filter(|(mac, _)| **mac != claim.mac)
            .for_each(|(_, missed)| *missed += usize::from(!claim.gratuitous));
        last_mac = Some(claim.mac);
    }
    closed.extend(open);
    closed
}
