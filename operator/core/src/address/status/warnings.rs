//! Merges the speakers' warnings, so that a problem which many nodes report appears once.
//!
//! This is the one path from a speaker's check to the user: the conditions of the stack, of pools and of Services, the
//! alert's metric, `lbstack status` and `lbstack why` all read the result.

use crate::text::{listed, named};
use crds::SpeakerStatus;
use crds::announcement::{AnnouncementReason, Severity};
use crds::configuration::AcceptedPool;
use crds::speaker::{self, NodeAddressRole};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// A problem, with every node that reports it. It concerns some addresses, one peer, or else the whole nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The public string of an [`AnnouncementReason`].
    pub reason: String,
    /// What the speakers found.
    pub message: String,
    /// What the user can do.
    pub fix: Option<String>,
    /// The affected peer.
    pub peer: Option<String>,
    /// The nodes that report it.
    pub nodes: Vec<String>,
    /// The affected addresses, ascending and disjoint.
    pub addresses: Vec<RangeInclusive<IpAddr>>,
}

/// The warnings of these speakers, the most severe first.
pub fn collect<'a>(speakers: impl IntoIterator<Item = (&'a str, &'a SpeakerStatus)>) -> Vec<Warning> {
    let mut merged: BTreeMap<_, (Vec<String>, Vec<_>)> = BTreeMap::new();
    for (node, status) in speakers {
        for warning in status.warnings.iter().cloned().chain(conflicts(status)) {
            let ranges: Vec<_> = warning.ranges().collect();
            let speaker::Warning { reason, message, fix, peer, .. } = warning;
            let (nodes, addresses) =
                merged.entry((Reverse(Severity::of(&reason)), reason, peer, message, fix)).or_default();
            if nodes.last().is_none_or(|last| last != node) {
                nodes.push(node.to_owned());
            }
            addresses.extend(ranges);
        }
    }
    let warnings = merged.into_iter().map(|((_, reason, peer, message, fix), (nodes, addresses))| Warning {
        reason,
        message,
        fix,
        peer,
        nodes,
        addresses: disjoint(addresses),
    });
    warnings.collect()
}

/// A warning for each pool with `allowNodeAddresses` of which no node has any address. A dead node keeps its addresses,
/// so `speakers` are all of them.
pub(super) fn of_pools<'a>(pools: &[AcceptedPool], speakers: impl Iterator<Item = &'a SpeakerStatus>) -> Vec<Warning> {
    let own = speakers.flat_map(|status| &status.node_addresses).filter(|it| it.role == NodeAddressRole::Interface);
    let own: Vec<IpAddr> = own.filter_map(|it| it.address.parse().ok()).collect();
    // Before the first report, the nodes' addresses are unknown.
    let allowing = pools.iter().filter(|pool| pool.spec.allow_node_addresses == Some(true) && !own.is_empty());
    let warning = |pool: &AcceptedPool| {
        let ranges = crds::resolve::ranges(&pool.spec.addresses).map(|range| range.first()..=range.last());
        let message = format!("pool {} has allowNodeAddresses, but no node has any of its addresses", pool.name);
        Warning {
            addresses: disjoint(ranges.collect()),
            ..Warning::new(AnnouncementReason::NodeAddressMissing, message)
        }
    };
    let is_missing = |it: &Warning| !it.addresses.is_empty() && !own.iter().any(|own| it.names(&(*own..=*own)));
    allowing.map(warning).filter(is_missing).collect()
}

/// Every release reports a conflict in `announcing[].claimedBy`.
fn conflicts(status: &SpeakerStatus) -> impl Iterator<Item = speaker::Warning> {
    status.announcing.iter().filter_map(|announced| {
        let message = format!("{}, a host without a speaker, claims the address too", announced.claimed_by.as_ref()?);
        let warning = speaker::Warning::new(AnnouncementReason::AddressConflict, message);
        Some(warning.for_addresses(&[announced.address.parse().ok()?]))
    })
}

pub(super) fn disjoint(mut ranges: Vec<RangeInclusive<IpAddr>>) -> Vec<RangeInclusive<IpAddr>> {
    ranges.sort_by_key(|range| *range.start());
    ranges.dedup_by(|next, kept| {
        let overlaps = next.start() <= kept.end();
        if overlaps {
            *kept = *kept.start()..=*kept.end().max(next.end());
        }
        overlaps
    });
    ranges
}

/// Whether one of the ascending, disjoint `ranges` overlaps `wanted`.
pub(super) fn overlaps(ranges: &[RangeInclusive<IpAddr>], wanted: &RangeInclusive<IpAddr>) -> bool {
    let index = ranges.partition_point(|range| range.end() < wanted.start());
    ranges.get(index).is_some_and(|range| range.start() <= wanted.end())
}

impl Warning {
    /// A warning that the operator finds itself, with the reason's fix.
    pub(crate) fn new(reason: AnnouncementReason, message: String) -> Self {
        let fix = reason.fix().map(str::to_owned);
        Self { reason: reason.to_string(), message, fix, peer: None, nodes: Vec::new(), addresses: Vec::new() }
    }

    /// Whether it makes the stack `Degraded`. Other warnings are only notes.
    #[must_use]
    pub fn degrades(&self) -> bool {
        Severity::of(&self.reason) > Severity::Info
    }

    /// Whether it names an address of this range.
    #[must_use]
    pub fn names(&self, range: &RangeInclusive<IpAddr>) -> bool {
        overlaps(&self.addresses, range)
    }

    /// The reason, what it concerns, and the message.
    #[must_use]
    pub fn problem(&self) -> String {
        let range = |range: &RangeInclusive<IpAddr>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        let addresses = (!self.addresses.is_empty()).then(|| listed(&Vec::from_iter(self.addresses.iter().map(range))));
        let subject = addresses.or_else(|| self.peer.as_ref().map(|peer| format!("peer {peer}")));
        let subject = subject.map(|subject| format!(" for {subject}")).unwrap_or_default();
        let nodes = if self.nodes.is_empty() { String::new() } else { format!(" on {}", named("node", &self.nodes)) };
        format!("{}{subject}{nodes}: {}", self.reason, self.message)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem())?;
        self.fix.iter().try_for_each(|fix| write!(f, ". Fix: {fix}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> IpAddr {
        [192, 0, 2, last].into()
    }

    fn status(warnings: &[speaker::Warning]) -> SpeakerStatus {
        SpeakerStatus { warnings: warnings.to_vec(), ..SpeakerStatus::default() }
    }

    #[test]
    fn equal_warnings_of_several_nodes_appear_once_and_before_notes() {
        let bfd = speaker::Warning::new(AnnouncementReason::BfdDown, "silence").for_peer("tor").with_fix("enable it");
        let note = speaker::Warning::new(AnnouncementReason::OffSubnet, "far").for_addresses(&[ip(1)]);
        let (a, b) = (status(&[note, bfd.clone()]), status(&[bfd]));
        let merged = collect([("a", &a), ("b", &b)]);
        assert_eq!(merged[0].to_string(), "BFDDown for peer tor on nodes a, b: silence. Fix: enable it");
        assert_eq!(merged.iter().map(Warning::degrades).collect::<Vec<_>>(), [true, false]);
    }

    #[test]
    fn overlapping_addresses_of_several_nodes_are_merged() {
        let of = |lasts: &[u8]| {
            let addresses: Vec<_> = lasts.iter().copied().map(ip).collect();
            status(&[speaker::Warning::new(AnnouncementReason::OnLinkWithoutLayer2, "x").for_addresses(&addresses)])
        };
        let merged = collect([("a", &of(&[1, 2, 3, 4, 9])), ("b", &of(&[2])), ("c", &of(&[4, 5]))]);
        assert_eq!(merged[0].addresses, [ip(1)..=ip(5), ip(9)..=ip(9)]);
        assert_eq!([3, 6, 9].map(|last| merged[0].names(&(ip(last)..=ip(last)))), [true, false, true]);
    }
}
