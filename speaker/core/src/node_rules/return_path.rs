//! Sends the replies from an address to the gateway that its advertisement names.
//!
//! A reply is routed while its source is still the pod's, so a routing rule cannot select it. At the egress hook it has
//! the Service's address again, and a rule there needs no mark or route that could outlive the speaker.

use std::collections::BTreeMap;
use std::net::IpAddr;

use resolved::{InterfaceSelector, select_interfaces};

use super::{Action, Chain, Content, Input, Link, Match, Rule, Rules, Set};
use crate::bgp::Family;
use crate::eligibility::{Holding, covers};
use crate::layer2::election::Announcements;
use crate::view::{InterfaceName, L2Advertisement, Pool, any_matches};

/// Why this node does not send an address's replies to the gateway of its advertisement.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnusedGateway {
    /// None of the advertisement's interfaces leads to the gateway.
    NoInterface {
        /// The name of the advertisement.
        advertisement: String,
        /// The gateway.
        gateway: IpAddr,
    },
    /// The address is also announced on another interface or with BGP, and a reply does not show where its request
    /// arrived.
    SeveralPaths {
        /// The name of the advertisement.
        advertisement: String,
    },
}

/// A gateway of an advertisement that selects this node.
struct Gateway<'a> {
    advertisement: &'a L2Advertisement,
    address: IpAddr,
    link: Option<&'a Link>,
}

/// Assigns addresses to gateways.
pub(super) struct ReturnPaths<'a> {
    input: &'a Input<'a>,
    gateways: Vec<Gateway<'a>>,
}

impl<'a> ReturnPaths<'a> {
    pub(super) fn new(input: &'a Input<'a>) -> Self {
        let labels = input.view.nodes.get(&input.view.node).map(|node| node.labels.clone()).unwrap_or_default();
        let advertisements = input.view.configuration.l2_advertisements.iter();
        let gateways = advertisements.filter(|it| any_matches(&it.node_selectors, &labels)).flat_map(|it| {
            it.gateways.iter().map(move |address| Gateway {
                advertisement: it,
                address: *address,
                link: link_to(*address, &it.interfaces, input.links),
            })
        });
        Self { input, gateways: gateways.collect() }
    }

    /// The number of the gateway that gets the address's replies.
    pub(super) fn gateway(&self, pool: &Pool, holding: &Holding<'_>) -> Result<Option<usize>, UnusedGateway> {
        let address = holding.address;
        let applies = |Gateway { advertisement: it, address: gateway, .. }: &Gateway<'_>| {
            Family::of(*gateway) == Family::of(address)
                && covers((&it.pools, &it.service_selectors), pool, holding.services())
        };
        let Some(number) = self.gateways.iter().position(applies) else { return Ok(None) };
        let gateway = &self.gateways[number];
        let answering = self.input.layer2.interfaces(address);
        let is_only_path = |link: &Link| {
            answering.iter().all(|name| *name == link.interface.name) && !self.input.is_routed_here(address)
        };
        let advertisement = || gateway.advertisement.name.clone();
        match gateway.link {
            Some(link) if is_only_path(link) => Ok(Some(number)),
            _ if answering.is_empty() => Ok(None),
            Some(_) => Err(UnusedGateway::SeveralPaths { advertisement: advertisement() }),
            None => Err(UnusedGateway::NoInterface { advertisement: advertisement(), gateway: gateway.address }),
        }
    }

    /// Adds the rules of each gateway that has addresses.
    pub(super) fn append_to(&self, Rules { inet, netdev, .. }: &mut Rules) {
        for (number, gateway) in self.gateways.iter().enumerate() {
            let family = Family::of(gateway.address);
            let set = Set { content: Content::ViaGateway(number), family };
            let Some(exit) = gateway.link.filter(|_| netdev.sets.contains_key(&set)) else { continue };
            // Other interfaces may lead to pods, whose replies come from the address too.
            for link in self.input.links.iter().filter(|link| link.interface.default_route && link.index != exit.index)
            {
                // The exit may be a VLAN or macvlan on this link. Its frames pass this hook again, and must not match.
                let rule =
                    Rule::new([Match::FrameFrom(link.interface.mac, set)], Action::SendTo(gateway.address, exit.index));
                netdev.append(Chain::Egress(link.interface.name.clone(), link.index), rule);
            }
            // The kernel has already checked a reply against the other link's MTU, and drops it silently if it exceeds
            // that of the exit.
            let held = inet.set(Content::Held, family);
            let matches = [Match::ArrivedOn(exit.interface.name.clone()), Match::DestinationIn(held), Match::TcpSyn];
            inet.append(
                Chain::Prerouting,
                Rule::new(matches, Action::LimitSegmentSize(segment_size(exit.mtu, family))),
            );
        }
    }
}

/// The interface that has the gateway in one of its subnets. Failing that, the only one that the advertisement selects,
/// because a gateway may be link-local.
fn link_to<'a>(gateway: IpAddr, selector: &InterfaceSelector, links: &'a [Link]) -> Option<&'a Link> {
    let (_, selected) = select_interfaces(&[selector], links, |link| link.interface.name.as_str());
    let has_subnet = |link: &Link| link.interface.subnets.iter().any(|it| Family::of(it.addr()) == Family::of(gateway));
    let is_link_local = matches!(gateway, IpAddr::V6(address) if address.is_unicast_link_local());
    match selected[..] {
        [only] if !selector.is_any() && (is_link_local || !has_subnet(only)) => Some(only),
        _ => selected.into_iter().find(|link| link.is_on_link(gateway)),
    }
}

/// The largest TCP payload within the MTU, with headers that have no options (RFC 6691).
fn segment_size(mtu: u32, family: Family) -> u16 {
    let headers = match family {
        Family::V4 => 40,
        Family::V6 => 60,
    };
    u16::try_from(mtu.saturating_sub(headers)).unwrap_or(u16::MAX)
}

/// The addresses whose replies to routed clients leave through another interface than the one that answers for them,
/// ascending, by that answering interface.
#[must_use]
pub fn asymmetric<'a>(
    layer2: &'a Announcements,
    links: &[Link],
    rules: &Rules,
) -> BTreeMap<&'a InterfaceName, Vec<IpAddr>> {
    let with_gateway = rules.netdev.sets.values().chain(rules.unused_gateways.values());
    let has_gateway = |address: &IpAddr| with_gateway.clone().any(|addresses| addresses.contains(address));
    let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for address in layer2.announced().filter(|address| !has_gateway(address)) {
        let names = layer2.interfaces(address);
        // A pod's reply is routed outside every VRF.
        let is_exit = |link: &&Link| link.vrf.is_none() && link.default_routes.contains(&Family::of(address));
        let mut exits = links.iter().filter(is_exit).peekable();
        if exits.peek().is_some()
            && !exits.any(|link| names.contains(&link.interface.name))
            && let Some(name) = names.first()
        {
            found.entry(name).or_default().push(address);
        }
    }
    found
}
