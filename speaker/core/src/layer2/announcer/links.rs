//! This node's interfaces: which ones may answer, and whether one has just come up.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ipnet::IpNet;

use crate::eligibility::Withheld;
use crate::layer2::election::Announcements;
use crate::mac::Mac;
use crate::membership::segments::segment;
use crate::view::{Configuration, Interface, InterfaceName, SegmentId, View};

/// For this long after link-up, a speaker probes before taking an address: the others may have declared it dead. The
/// kernel forgot all neighbors with the carrier and resolves each once a second (`retrans_time_ms`). Until then the
/// speaker hears other members but cannot send to them.
const LINK_UP_PERIOD: Duration = Duration::from_secs(2);

/// An Ethernet interface of this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The part that other nodes learn.
    pub interface: Interface,
    /// The kernel's index. An interface that is recreated under the same name has a new one.
    pub index: u32,
    /// Whether it is up, can broadcast, uses ARP and is not a port of a bond, team or bridge.
    pub can_answer: bool,
    /// Whether it is a port of a bond.
    pub is_bond_port: bool,
}

/// The links that can answer and are not excluded by name.
pub(super) fn admitted<'a>(links: &'a [Link], configuration: &'a Configuration) -> impl Iterator<Item = &'a Link> {
    let filter = &configuration.settings.interface_filter;
    links.iter().filter(|link| link.can_answer && filter.admits(link.interface.name.as_str()))
}

/// Computes [`crate::view::MemberRecord::port_macs`].
pub(super) fn port_macs(links: &[Link], configuration: &Configuration) -> BTreeSet<Mac> {
    let ports = links.iter().filter(|link| link.is_bond_port).map(|link| link.interface.mac);
    ports.filter(|mac| admitted(links, configuration).all(|link| link.interface.mac != *mac)).collect()
}

/// The links that get a responder. Without a layer-2 advertisement there are none, so no packet socket is opened.
pub(super) fn usable<'a>(links: &'a [Link], configuration: &'a Configuration) -> impl Iterator<Item = &'a Link> {
    admitted(links, configuration).filter(|_| !configuration.l2_advertisements.is_empty())
}

/// Detects that this node has regained its connection to a segment.
#[derive(Debug, Default)]
pub(super) struct LinkUps {
    /// The segments on which a link has carrier; `None` before the first observation.
    connected: Option<BTreeSet<SegmentId>>,
    recent_until: Option<Instant>,
}

impl LinkUps {
    pub(super) fn handle_links<'a>(&mut self, links: impl Iterator<Item = &'a Link>, now: Instant) {
        let connected: BTreeSet<_> =
            links.map(|it| &it.interface).filter(|it| it.carrier).filter_map(segment).collect();
        let came_up = self.connected.as_ref().is_some_and(|before| !connected.is_subset(before));
        self.recent_until =
            if came_up { Some(now + LINK_UP_PERIOD) } else { self.recent_until.filter(|until| now < *until) };
        self.connected = Some(connected);
    }

    /// A stall cuts this speaker off as a lost carrier does.
    pub(super) fn handle_stall(&mut self, now: Instant) {
        self.recent_until = Some(now + LINK_UP_PERIOD);
    }

    /// Whether a link came up, or a stall ended, within [`LINK_UP_PERIOD`] of the last observation.
    pub(super) fn is_recent(&self) -> bool {
        self.recent_until.is_some()
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.recent_until
    }
}

/// Finds [`super::Report::lost_interface_for`]. Only a change of this node or of the configuration counts as a loss:
/// while the nodes on an address's subnet are down, the default route of every other node stands in for them.
#[derive(Debug, Default)]
pub(super) struct LostInterface {
    /// The configuration's number, and each interface's name, subnets and default route.
    setup: (u64, Vec<(InterfaceName, Vec<IpNet>, bool)>),
    address: Option<IpAddr>,
}

impl LostInterface {
    pub(super) fn handle_report(&mut self, view: &View, before: &Announcements, now: &Announcements) -> Option<IpAddr> {
        let reason = |of: &Announcements, address: &IpAddr| of.addresses.get(address).map(|it| it.outcome.withheld());
        let had =
            |it: &IpAddr| matches!(reason(before, it), Some(None | Some(Withheld::NotOwner | Withheld::NoCarrier)));
        let lacks = |it: &IpAddr| reason(now, it) == Some(Some(Withheld::NoInterface));
        let own = view.node_state(&view.node).record?.interfaces.iter();
        let own = own.map(|it| (it.name.clone(), it.subnets.clone(), it.default_route));
        let setup = (view.configuration.number, own.collect());
        if setup != self.setup {
            self.address = now.addresses.keys().copied().filter(lacks).find(|it| self.address == Some(*it) || had(it));
            self.setup = setup;
        }
        self.address.filter(lacks)
    }
}
