//! From single claims to spans of time in which a MAC answered for an address, and where two such spans overlap.
//!
//! The rule is the second of `checker`. Invariant: the claims of one MAC are never in two answerings at once.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{ANNOUNCED_WITHIN, ANSWERING_GAP, OVERLAP_ALLOWED, QUESTIONS_LEFT, Span};
use crate::recorder::frame::{Claim, Mac};

/// Where the answerings of two MACs for the one address of these claims (in the order of time) overlap. Of claims at an excepted time
/// it only counts who announced itself.
pub(super) fn overlaps(claims: &[(Timestamp, Claim)], excepted: impl Fn(Timestamp) -> bool) -> Vec<([Mac; 2], Span)> {
    let answerings = answerings(claims, excepted);
    let mut found = Vec::new();
    for (index, (mac, span)) in answerings.iter().enumerate() {
        for (other, other_span) in answerings.iter().skip(index + 1).filter(|(other, _)| other != mac) {
            let both = Span { from: span.from.max(other_span.from), to: span.to.min(other_span.to) };
            if both.from < both.to {
                found.push(([*mac, *other], both));
            }
        }
    }
    found
}

/// Whether the first of these claims is, or is at once followed by, a gratuitous one of the same MAC.
fn announced(claims: &[(Timestamp, Claim)]) -> bool {
    let Some((first, claim)) = claims.first() else { return false };
    let at_once = claims.iter().take_while(|(at, _)| at.duration_since(*first) <= ANNOUNCED_WITHIN);
    at_once.filter(|(_, other)| other.mac == claim.mac).any(|(_, other)| other.gratuitous)
}

fn answerings(claims: &[(Timestamp, Claim)], excepted: impl Fn(Timestamp) -> bool) -> Vec<(Mac, Span)> {
    let mut open: BTreeMap<Mac, Span> = BTreeMap::new();
    // Questions that others have answered since a MAC was last heard.
    let mut left: BTreeMap<Mac, usize> = BTreeMap::new();
    let mut closed = Vec::new();
    let mut last_mac = None;
    let mut announced_meanwhile = BTreeSet::new();
    for (index, (at, claim)) in claims.iter().enumerate() {
        if excepted(*at) {
            announced_meanwhile.extend(claim.gratuitous.then_some(claim.mac));
            continue;
        }
        let has_announced = announced_meanwhile.remove(&claim.mac);
        let changed_hands = last_mac.is_some_and(|last| last != claim.mac);
        let current = open.get(&claim.mac).copied();
        let goes_on = current.filter(|span| {
            let silence = at.duration_since(span.to);
            let let_go = silence >= OVERLAP_ALLOWED || left.get(&claim.mac).is_some_and(|left| *left >= QUESTIONS_LEFT);
            let taken_anew = changed_hands && let_go && (has_announced || announced(&claims[index..]));
            silence <= ANSWERING_GAP && !taken_anew
        });
        match goes_on {
            Some(span) => _ = open.insert(claim.mac, Span { from: span.from, to: *at }),
            None => {
                closed.extend(open.insert(claim.mac, Span { from: *at, to: *at }).map(|span| (claim.mac, span)));
            }
        }
        left.insert(claim.mac, 0);
        left.iter_mut()
            .filter(|(mac, _)| **mac != claim.mac)
            .for_each(|(_, left)| *left += usize::from(!claim.gratuitous));
        last_mac = Some(claim.mac);
    }
    closed.extend(open);
    closed
}
