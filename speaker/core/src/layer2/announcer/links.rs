//! This node's interfaces: which ones may answer, and whether one has gone.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::eligibility::Withheld;
use crate::layer2::election::Announcements;
use crate::view::{Configuration, InterfaceName, Link, View};

/// The links that get a responder. Without a layer-2 advertisement, a link has one only while routes wait for its probes,
/// so no packet socket stays open.
pub(super) fn usable<'a>(links: &'a [Link], configuration: &Configuration, elected: &Announcements) -> Vec<&'a Link> {
    let has_layer2 = !configuration.l2_advertisements.is_empty();
    let probes = |link: &Link| elected.probed.values().any(|interface| *interface == link.interface.name);
    links.iter().filter(|link| link.is_admitted(configuration) && (has_layer2 || probes(link))).collect()
}

/// Finds [`super::Report::lost_interface_for`]. Only a change of this node or of the configuration counts as a loss:
/// a node's default route stands in for an address's subnet only until another node reports that subnet.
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
