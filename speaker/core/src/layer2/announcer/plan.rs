//! The desired state of this node's responders.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use super::links::Link;
use crate::layer2::election::Announcements;
use crate::layer2::ownership::Ownership;
use crate::layer2::responder::{Members, Take, Wanted};
use crate::mac::Mac;
use crate::membership::MembershipState;
use crate::membership::segments::segment;
use crate::view::{InterfaceName, SegmentId};

/// The desired state of all responders.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The interfaces that may answer, including those without addresses.
    pub interfaces: BTreeMap<InterfaceName, InterfacePlan>,
    /// The MAC addresses of this node and the other members.
    pub members: Arc<Members>,
    /// Whether this node is leaving.
    pub leaving: bool,
    /// Whether to report the announcements of other members, even on interfaces without addresses (preemption is off).
    pub listening: bool,
}

/// The desired state of one interface's responder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterfacePlan {
    /// The kernel's index. A different index means a different interface.
    pub index: u32,
    /// The interface's MAC address.
    pub mac: Mac,
    /// Whether the interface has carrier. When the carrier returns, all addresses are announced again.
    pub carrier: bool,
    /// How often this node was declared dead on the segment. An increase means that others have taken its addresses.
    pub death_notices: u64,
    /// The addresses to answer for and to hand over.
    pub wanted: Wanted,
}

/// The addresses that a plan adds to an interface.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Takeover {
    /// Their number.
    pub addresses: usize,
    /// The lowest of them.
    pub example: IpAddr,
}

/// Assigns this node's addresses to links. A link without carrier, or on a segment where membership forbids answering,
/// stops at once and hands nothing over.
pub(super) fn interfaces<'a>(
    links: impl Iterator<Item = &'a Link>,
    elected: &Announcements,
    membership: &MembershipState,
    silent_on: &BTreeSet<SegmentId>,
) -> BTreeMap<InterfaceName, InterfacePlan> {
    let (mut wanted, hand_over) = (elected.wanted(), elected.handed_over());
    let plan = |link: &Link| {
        let (interface, index, segment) = (&link.interface, link.index, segment(&link.interface));
        let wanted = if interface.carrier && segment.is_none_or(|segment| !silent_on.contains(&segment)) {
            let idle = || Wanted { answer: BTreeMap::new(), hand_over: Arc::clone(&hand_over) };
            wanted.remove(&interface.name).unwrap_or_else(idle)
        } else {
            Wanted::default()
        };
        let death_notices = segment.map_or(0, |segment| membership.death_notices_on(segment));
        let plan = InterfacePlan { index, mac: interface.mac, carrier: interface.carrier, death_notices, wanted };
        (interface.name.clone(), plan)
    };
    links.map(plan).collect()
}

impl Plan {
    /// The addresses of all interfaces.
    pub(super) fn addresses(&self) -> impl Iterator<Item = (IpAddr, Take)> {
        self.interfaces.values().flat_map(|plan| &plan.wanted.answer).map(|(address, take)| (*address, *take))
    }

    /// Whether any interface has the address.
    pub(super) fn answers(&self, address: IpAddr) -> bool {
        self.interfaces.values().any(|plan| plan.wanted.answer.contains_key(&address))
    }

    /// Marks the addresses that need a probe before they are answered.
    pub(super) fn add_probes(&mut self, ownership: &Ownership, previous: &Self, links: &[Link]) {
        let segment =
            |name: &InterfaceName| segment(&links.iter().find(|link| link.interface.name == *name)?.interface);
        let mut probes = Vec::new();
        for (name, plan) in &self.interfaces {
            let is_sibling = |other: &&InterfaceName| segment(other).is_some_and(|it| Some(it) == segment(name));
            let siblings: Vec<_> = previous.interfaces.keys().filter(is_sibling).collect();
            let is_moving = |address: IpAddr| {
                let loses = |from: &&InterfaceName| previous.has(from, address) && !self.has(from, address);
                !previous.has(name, address) && siblings.iter().any(loses)
            };
            let needs_probe = |address: &IpAddr| ownership.take(*address, || is_moving(*address)) == Take::IfSilent;
            probes.push(plan.wanted.answer.keys().copied().filter(needs_probe).collect::<Vec<_>>());
        }
        for (plan, addresses) in self.interfaces.values_mut().zip(probes) {
            plan.wanted.answer.extend(addresses.into_iter().map(|address| (address, Take::IfSilent)));
        }
    }

    /// The addresses that this plan adds. A leaving node takes nothing over.
    pub(super) fn takeover(&self, previous: &Self) -> Option<Takeover> {
        let mut added = BTreeSet::new();
        for (name, plan) in self.interfaces.iter().filter(|_| !self.leaving) {
            added.extend(plan.wanted.answer.keys().copied().filter(|address| !previous.has(name, *address)));
        }
        Some(Takeover { addresses: added.len(), example: *added.first()? })
    }

    fn has(&self, interface: &InterfaceName, address: IpAddr) -> bool {
        self.interfaces.get(interface).is_some_and(|plan| plan.wanted.answer.contains_key(&address))
    }
}
