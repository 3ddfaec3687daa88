//! `spec.nodeRules`: the nftables rules that this node should have.
//!
//! | rule | hook | effect |
//! |---|---|---|
//! | wrong port | forward, prerouting | Refuses a packet that no Service took. It would otherwise loop between node and router. |
//! | ping | prerouting, output | Redirects an echo request to the node, whose kernel replies. |
//! | `api_server` | prerouting, output | Redirects the API server's address to this node's server. |
//! | `return_path` | egress | Sends replies to the gateway that an advertisement names. |
//! | [`relay`] | prerouting | Passes the segments of open connections to the node that had them before a move. |
//!
//! Every node has the rules of every address, whichever node announces it, so a failover waits for no rule.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

use crate::bgp::{Family, routes};
use crate::eligibility::{Holding, Pools, covers, holdings};
use crate::layer2::election::Announcements;
use crate::view::{Configuration, Interface, InterfaceName, Labels, NodeAddresses, Pool, Service};

mod api_server;
pub mod relay;
mod return_path;
mod table;

pub use api_server::LocalApiServer;
use return_path::ReturnPaths;
pub use return_path::{UnusedGateway, asymmetric};
pub use table::{Action, Chain, Content, Match, Rule, Set, Table};

/// Everything that the rules depend on.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    /// Pools and advertisements.
    pub configuration: &'a Configuration,
    /// The Services that hold addresses.
    pub services: &'a [Arc<Service>],
    /// The labels of this Node.
    pub labels: &'a Labels,
    /// The addresses of the nodes and their gateways, which get no rule.
    pub node_addresses: &'a NodeAddresses,
    /// The result of the layer-2 election.
    pub layer2: &'a Announcements,
    /// The decisions of BGP, ascending. Empty while the previous speaker still has the sessions.
    pub bgp: &'a [routes::Decision],
    /// The interfaces that can answer, without those of pods and overlays.
    pub links: &'a [Link],
    /// The node's address according to Kubernetes.
    pub host_address: Option<IpAddr>,
    /// The API server on this node.
    pub api_server: Option<LocalApiServer>,
}

/// An interface of this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// Its name and addresses.
    pub interface: Interface,
    /// The kernel's index.
    pub index: u32,
    /// The size of its largest packet.
    pub mtu: u32,
    /// The families in which a default route of any table leaves through it.
    pub default_routes: Vec<Family>,
    /// Its VRF device; `None` in the default VRF.
    pub vrf: Option<InterfaceName>,
}

impl Link {
    fn address(&self, family: Family) -> Option<IpAddr> {
        self.interface.subnets.iter().map(IpNet::addr).find(|address| Family::of(*address) == family)
    }

    fn is_on_link(&self, address: IpAddr) -> bool {
        self.interface.subnets.iter().any(|subnet| subnet.contains(&address))
    }
}

/// The rules of this node. nftables offers the egress hook only in a table of its own family.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The table of the family `inet`.
    pub inet: Table,
    /// The table of the family `netdev`; empty without gateways.
    pub netdev: Table,
    /// The addresses that this node announces without using their advertisement's gateway, ascending.
    pub unused_gateways: BTreeMap<UnusedGateway, Vec<IpAddr>>,
}

/// Computes the rules.
#[must_use]
pub fn rules(input: &Input<'_>) -> Rules {
    let pools = Pools::new(input.configuration);
    let mut inet = Table::default();
    let mut return_paths = ReturnPaths::new(input);
    let mut aggregates = BTreeSet::new();
    refuse_wrong_ports(&mut inet);
    answer_pings(&mut inet, input);
    for holding in holdings(input.services) {
        let address = holding.address;
        let Ok(pool) = pools.announcing(address) else { continue };
        // A node, a gateway or a foreign host has ports that no Service knows of.
        if input.node_addresses.contains_key(&address) || holding.services().any(|service| service.in_use) {
            continue;
        }
        inet.insert(Content::Held, address);
        // A reply would ignore `loadBalancerSourceRanges`.
        if input.is_announced(address) == Some(false) || holding.services().any(|service| service.has_source_ranges) {
            inet.insert(Content::Silent, address);
        }
        if holding.is_api_server(&input.configuration.settings) {
            api_server::forward(&mut inet, input, address);
        }
        aggregates.extend(aggregates_of(input, pool, &holding));
        return_paths.add(pool, &holding);
    }
    refuse_aggregates(&mut inet, input, &aggregates);
    return_paths.finish(inet)
}

impl Input<'_> {
    fn route(&self, address: IpAddr) -> Option<&routes::Decision> {
        self.bgp.binary_search_by_key(&address, |decision| decision.address).ok().map(|index| &self.bgp[index])
    }

    fn is_routed_here(&self, address: IpAddr) -> bool {
        self.route(address).is_some_and(|decision| decision.peers.is_ok())
    }

    /// Whether any node announces the address; `None` if neither protocol has decided yet, as in a rollout.
    fn is_announced(&self, address: IpAddr) -> Option<bool> {
        let layer2 = self.layer2.addresses.get(&address).map(|decision| decision.unanswered().is_none());
        layer2.max(self.route(address).map(|decision| decision.peers.is_ok() || decision.has_other_node))
    }

    /// An address of this node in the default VRF, to which packets can be redirected.
    fn own_address(&self, family: Family) -> Option<IpAddr> {
        let (first, rest): (Vec<_>, Vec<_>) = self.links.iter().partition(|link| link.interface.default_route);
        let bound =
            first.into_iter().chain(rest).filter(|link| link.vrf.is_none()).filter_map(|link| link.address(family));
        self.host_address.into_iter().chain(bound).find(|address| Family::of(*address) == family)
    }
}

/// After the service proxy's DNAT, only a packet that no Service took still has a held address as its destination.
fn refuse_wrong_ports(table: &mut Table) {
    // DNAT also skips a segment outside the TCP window. A reset would end the working connection that it belongs to.
    table.append(Chain::Refuse, Rule::new([Match::Invalid], Action::Drop));
    table.append(Chain::Refuse, Rule::new([Match::Tcp], Action::Reset));
    table.append(Chain::Refuse, Rule::new([], Action::PortUnreachable));
    for family in Family::ALL {
        let held = table.set(Content::Held, family);
        table.append(Chain::Forward, Rule::new([Match::DestinationIn(held)], Action::Refuse));
    }
    // Before it forwards a packet from the segment, Linux sends an ICMP redirect, which uses up the rate limit for the
    // error. A silent address is left to the service proxy's filter, and IPVS serves a bound address without DNAT.
    let (held, silent) = (table.set(Content::Held, Family::V4), table.set(Content::Silent, Family::V4));
    let matches = [Match::Udp, Match::DestinationIn(held), Match::DestinationNotIn(silent), Match::DestinationRemote];
    table.append(Chain::BeforeRouting, Rule::new(matches, Action::PortUnreachable));
}

fn answer_pings(table: &mut Table, input: &Input<'_>) {
    for family in Family::ALL {
        let ping = |set: Set| [Match::EchoRequest(family), Match::DestinationIn(set)];
        let (held, silent) = (table.set(Content::Held, family), table.set(Content::Silent, family));
        // NAT sees only the first request of a running ping, so it takes a filter to stop the replies.
        for chain in [Chain::Prerouting, Chain::Output] {
            table.append(chain, Rule::new(ping(silent), Action::HostUnreachable));
        }
        // An address is local only in its own VRF.
        for link in input.links.iter().filter(|link| link.vrf.is_some()) {
            let mut in_vrf = std::iter::once(link).chain(input.links.iter().filter(|it| it.vrf == link.vrf));
            let Some(own) = in_vrf.find_map(|it| it.address(family)) else { continue };
            let matches = [[Match::ArrivedOn(link.interface.name.clone())].as_slice(), &ping(held)].concat();
            table.append(Chain::PreroutingNat, Rule::new(matches, Action::Translate(own)));
        }
        let Some(own) = input.own_address(family) else { continue };
        for chain in [Chain::PreroutingNat, Chain::OutputNat] {
            table.append(chain, Rule::new(ping(held), Action::Translate(own)));
        }
    }
}

/// The prefixes shorter than a host route that BGP advertisements announce for the address.
fn aggregates_of(input: &Input<'_>, pool: &Pool, holding: &Holding<'_>) -> impl Iterator<Item = IpNet> {
    let advertisements = input.configuration.bgp_advertisements.iter();
    advertisements.filter_map(move |it| {
        let prefix = routes::aggregate(it, holding.address).filter(|net| net.prefix_len() < net.max_prefix_len())?;
        covers((&it.pools, &it.service_selectors), pool, holding.services()).then_some(prefix)
    })
}

/// The free addresses of an aggregate loop too. Another cluster may announce some of them with longer prefixes, so only
/// packets from outside are refused, and this node's pods still reach them.
fn refuse_aggregates(table: &mut Table, input: &Input<'_>, aggregates: &BTreeSet<IpNet>) {
    let insert = |aggregate: &IpNet| table.insert(Content::Aggregates(aggregate.prefix_len()), aggregate.addr());
    let sets: BTreeSet<_> = aggregates.iter().map(insert).collect();
    // At the forward hook, the VRF device has replaced the interface on which a packet arrived.
    let devices: BTreeSet<_> = input.links.iter().map(|it| it.vrf.as_ref().unwrap_or(&it.interface.name)).collect();
    for set in sets {
        for &device in &devices {
            let matches = [Match::ArrivedOn(device.clone()), Match::DestinationIn(set)];
            table.append(Chain::Forward, Rule::new(matches, Action::Refuse));
        }
    }
}

#[cfg(test)]
mod tests;
