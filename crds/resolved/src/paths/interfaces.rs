//! Picks the interfaces on which one node answers for an address.
//!
//! - If an advertisement names interfaces, those answer. If another advertisement selects the same node and names none,
//!   the names do not restrict that node.
//! - On a node without a named interface, patterns limit the interfaces that the next rule considers. Exactly one of
//!   them answers, and it needs no default route.
//! - Otherwise, if the node has the address on-link, only on-link interfaces answer. If it has not, the interface with
//!   the default route answers, off subnet, unless [another node has it on-link](super::Obstacle::OffSubnet). A
//!   single-address subnet is not a segment, so nothing is on-link there.
//! - An interface without carrier does not answer. If the address is on-link there, the node does not fall back to
//!   another segment, because the clients are not there.
//! - Only one interface per subnet answers, or a client would see two MAC addresses. It is the one with the default
//!   route, or else the first by name. When it loses its carrier, the next one takes over.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::{InterfaceSelector, SelectedBy, select_interfaces};

/// An interface of a node.
#[derive(Debug, Clone, Copy)]
pub struct Interface<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its subnets, with or without the host's part of the address.
    pub subnets: &'a [IpNet],
    /// Whether the link is up.
    pub carrier: bool,
    /// Whether a default route leaves through it.
    pub default_route: bool,
}

impl Interface<'_> {
    /// The subnets that can have other hosts, without the host's part of the address.
    pub fn networks(&self) -> impl Iterator<Item = IpNet> {
        self.subnets.iter().filter(|subnet| subnet.prefix_len() < subnet.max_prefix_len()).map(IpNet::trunc)
    }

    /// Whether the address is in one of those subnets.
    #[must_use]
    pub fn is_on_link(&self, address: IpAddr) -> bool {
        self.networks().any(|subnet| subnet.contains(&address))
    }

    pub(super) fn shares_subnet(&self, other: &Self) -> bool {
        self.subnets.iter().any(|ours| other.subnets.iter().any(|theirs| ours.trunc() == theirs.trunc()))
    }
}

/// The subnets on which one node answers for an address.
#[derive(Debug)]
pub struct Subnets<'a> {
    /// The positions of the covering advertisements that select the node.
    pub advertisements: Vec<usize>,
    /// One interface for each subnet, and those with the address on-link first. Empty while they have no carrier.
    pub interfaces: Vec<Interface<'a>>,
    /// No interface is named or has the address on-link. The node then answers only if all other candidates are
    /// fallbacks too. This depends on the node alone, so the death of a node that does not own an address never moves it.
    pub is_fallback: bool,
}

impl<'a> Subnets<'a> {
    /// `None` if no interface fits, with or without carrier.
    pub(super) fn new(
        advertisements: Vec<usize>,
        selectors: &[&InterfaceSelector],
        all: &[Interface<'a>],
        address: IpAddr,
    ) -> Option<Self> {
        let (by, selected) = select_interfaces(selectors, all, |it| it.name);
        let is_on_link = selected.iter().any(|it| it.is_on_link(address));
        let is_fallback = by != SelectedBy::Name && !is_on_link;
        let fits = |it: &Interface<'_>| match by {
            SelectedBy::Default | SelectedBy::Pattern if is_on_link => it.is_on_link(address),
            SelectedBy::Default | SelectedBy::Pattern | SelectedBy::Name => may_answer_off_subnet(it, by, &selected),
        };
        let mut fitting = Vec::from_iter(selected.iter().map(|it| **it).filter(fits));
        if fitting.is_empty() {
            return None;
        }
        fitting.retain(|it| it.carrier);
        fitting.sort_by_key(|it| (!it.is_on_link(address), !it.default_route, it.name));
        if is_on_link && !fitting.iter().any(|it| it.is_on_link(address)) {
            fitting.clear();
        } else if by == SelectedBy::Pattern {
            fitting.truncate(1);
        }
        let mut interfaces = Vec::<Interface<'a>>::new();
        for interface in fitting {
            if !interfaces.iter().any(|chosen| chosen.shares_subnet(&interface)) {
                interfaces.push(interface);
            }
        }
        Some(Self { advertisements, interfaces, is_fallback })
    }
}

/// Whether one of a node's selected interfaces may answer for an address outside its subnets. Other matches of a pattern
/// may be on other networks, so none replaces one that loses carrier.
#[must_use]
pub fn may_answer_off_subnet(interface: &Interface<'_>, by: SelectedBy, selected: &[&Interface<'_>]) -> bool {
    interface.default_route
        || by == SelectedBy::Name
        || (by == SelectedBy::Pattern && selected.iter().all(|it| !it.default_route && interface.name <= it.name))
}
