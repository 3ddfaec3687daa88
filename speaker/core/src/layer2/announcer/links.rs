//! This node's interfaces: which ones may answer, and whether one has gone.

use std::mem;
use std::net::IpAddr;

use ipnet::IpNet;

use crate::eligibility::Withheld;
use crate::layer2::election::{Announcements, Outcome};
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
    setup: Setup,
    /// The address, and the interface that has had its subnet.
    lost: Option<(IpAddr, Option<InterfaceName>)>,
}

#[derive(Debug, Default, PartialEq)]
struct Setup {
    configuration: u64,
    /// Each interface's name, subnets and default route.
    interfaces: Vec<(InterfaceName, Vec<IpNet>, bool)>,
}

impl LostInterface {
    pub(super) fn handle_report(&mut self, view: &View, before: &Announcements, now: &Announcements) -> Option<IpAddr> {
        let own = view.node_state(&view.node).record?.interfaces.iter();
        let interfaces = own.map(|it| (it.name.clone(), it.subnets.clone(), it.default_route)).collect();
        let setup = Setup { configuration: view.configuration.number, interfaces };
        let former = mem::replace(&mut self.setup, setup);

        let reason = |of: &Announcements, address: &IpAddr| of.addresses.get(address).map(|it| it.outcome.withheld());
        let had =
            |it: &IpAddr| matches!(reason(before, it), Some(None | Some(Withheld::NotOwner | Withheld::NoCarrier)));
        // Once the last node has lost a subnet, the default route stands in for it, and no client hears the answers. A
        // named interface still answers without its subnet.
        let is_replaced =
            |address: &IpAddr, name: &InterfaceName| match now.addresses.get(address).map(|it| &it.outcome) {
                Some(Outcome::Announce { interfaces, .. }) => !interfaces.contains(name),
                Some(Outcome::Withheld(_)) | None => self.setup.interfaces.iter().all(|(present, ..)| present != name),
            };
        let lacks = |(address, name): &(IpAddr, Option<InterfaceName>)| {
            reason(now, address) == Some(Some(Withheld::NoInterface))
                || (self.setup.on_link(address).is_none() && name.as_ref().is_some_and(|it| is_replaced(address, it)))
        };
        if former != self.setup {
            let known = |address: &IpAddr| self.lost.clone().filter(|(lost, _)| lost == address);
            let candidate = |it: &IpAddr| known(it).or_else(|| had(it).then(|| (*it, former.on_link(it).cloned())));
            self.lost = now.addresses.keys().filter_map(candidate).find(lacks);
        }
        self.lost.as_ref().filter(|lost| lacks(lost)).map(|(address, _)| *address)
    }
}

impl Setup {
    fn on_link(&self, address: &IpAddr) -> Option<&InterfaceName> {
        let found = self.interfaces.iter().find(|(_, subnets, _)| subnets.iter().any(|it| it.contains(address)));
        found.map(|(name, ..)| name)
    }
}
