//! The desired state of this node's responders.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use super::route_probes::RouteProbes;
use crate::incremental::AddressSet;
use crate::layer2::election::Announcements;
use crate::layer2::ownership::Ownership;
use crate::layer2::responder::{Gateways, Members, Take, Wanted};
use crate::mac::Mac;
use crate::membership::MembershipState;
use crate::membership::segments::segment;
use crate::view::{Interface, InterfaceName, Link, SegmentId};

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

/// Assigns this node's addresses to links.
pub(super) struct Assignment<'a> {
    /// The links that get a responder.
    pub(super) links: Vec<&'a Link>,
    pub(super) all_links: &'a [Link],
    pub(super) previous: &'a Plan,
    pub(super) elected: &'a Announcements,
    pub(super) hand_over: &'a AddressSet,
    pub(super) unasked: &'a AddressSet,
    pub(super) ownership: &'a Ownership,
    pub(super) route_probes: &'a RouteProbes,
    pub(super) silent_on: &'a BTreeSet<SegmentId>,
}

impl Assignment<'_> {
    /// The plan of each link. Only these addresses can differ from the previous plan.
    pub(super) fn interfaces(
        &self,
        addresses: &[IpAddr],
        membership: &MembershipState,
    ) -> BTreeMap<InterfaceName, InterfacePlan> {
        let plan = |link: &&Link| {
            let Interface { ref name, mac, carrier, .. } = link.interface;
            let death_notices = segment(&link.interface).map_or(0, |segment| membership.death_notices_on(segment));
            let wanted = if self.may_answer(link) { self.wanted(link, addresses) } else { Wanted::default() };
            (name.clone(), InterfacePlan { index: link.index, mac, carrier, death_notices, wanted })
        };
        self.links.iter().map(plan).collect()
    }

    /// A link without carrier, or on a segment where membership forbids answering, stops at once and hands nothing over.
    fn may_answer(&self, link: &Link) -> bool {
        link.interface.carrier && segment(&link.interface).is_none_or(|segment| !self.silent_on.contains(&segment))
    }

    fn wanted(&self, link: &Link, addresses: &[IpAddr]) -> Wanted {
        let (name, own_segment) = (&link.interface.name, segment(&link.interface));
        let is_sibling = |other: &&Link| own_segment.is_some() && segment(&other.interface) == own_segment;
        let siblings = Vec::from_iter(self.all_links.iter().filter(is_sibling).map(|it| (it, self.may_answer(it))));
        let mut answer = self.previous.interfaces.get(name).map(|it| it.wanted.answer.clone()).unwrap_or_default();
        for &address in addresses {
            let elected = self.elected.interfaces(address);
            let loses = |(from, may_answer): &(&Link, bool)| {
                let keeps = *may_answer && self.links.contains(from) && elected.contains(&from.interface.name);
                self.previous.has(&from.interface.name, address) && !keeps
            };
            let is_moving = || !self.previous.has(name, address) && siblings.iter().any(loses);
            let take = if elected.contains(name) {
                Some(self.ownership.take(address, is_moving))
            } else if self.route_probes.is_due(self.elected, address, name) {
                Some(Take::Never)
            } else {
                self.elected.monitors(address, name).then_some(Take::IfAbandoned)
            };
            answer.set(address, take);
        }
        let gateways = Gateways::new(&link.interface.subnets, &link.gateways);
        Wanted { answer, hand_over: self.hand_over.clone(), gateways, unasked: self.unasked.clone() }
    }
}

impl InterfacePlan {
    /// How the interface takes an address that this node was elected for.
    fn take(&self, address: IpAddr) -> Option<Take> {
        self.wanted.answer.get(&address).copied().filter(|take| matches!(take, Take::AtOnce | Take::IfSilent))
    }
}

impl Plan {
    /// How the interfaces take the address; `None` if none has it.
    pub(super) fn take(&self, address: IpAddr) -> Option<Take> {
        self.interfaces.values().rev().find_map(|plan| plan.take(address))
    }

    /// Whether this plan gives the address to an interface that did not have it.
    pub(super) fn adds(&self, previous: &Self, address: IpAddr) -> bool {
        self.interfaces.keys().any(|name| self.has(name, address) && !previous.has(name, address))
    }

    fn has(&self, interface: &InterfaceName, address: IpAddr) -> bool {
        self.interfaces.get(interface).is_some_and(|plan| plan.take(address).is_some())
    }
}
