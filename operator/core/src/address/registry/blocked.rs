//! Addresses that a pool contains but that must not be allocated, and the sources that block them.
//!
//! These are the nodes' addresses and gateways, other Services' `externalIPs`, addresses in a Service's status that
//! lbstack did not allocate, and the network and broadcast addresses of the nodes' subnets (RFC 1122 §3.2.1.3, RFC 4291
//! §2.6.1). Until a node's speaker has reported, every possible network or broadcast address is blocked. So are the
//! routers that the configuration names.
//!
//! An address is blocked while any source blocks it. Blocking never takes an address from its holder.
//! `node_address.rs` has the exception for pools with `allowNodeAddresses`.

use crate::address::{ServiceKey, take_out};
use crds::SpeakerStatus;
use crds::configuration::{Accepted, Content};
use crds::speaker::NodeAddressRole;
use ipnet::IpNet;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// A source that blocks addresses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blocker {
    /// The Node with this name has the address.
    Node(String),
    /// It is bound to an interface of a node.
    Interface {
        /// The node.
        node: String,
        /// The interface.
        interface: String,
    },
    /// The node with this name uses it as a gateway.
    Gateway(String),
    /// A Service lists it under `externalIPs`.
    ExternalIp(ServiceKey),
    /// It is in the status of this Service, but lbstack did not allocate it.
    Status(ServiceKey),
    /// It is the network or broadcast address of a subnet that a node's speaker reports.
    Subnet {
        /// The node.
        node: String,
        /// The subnet.
        network: IpNet,
    },
    /// It may be a network or broadcast address of this node's subnet, which no speaker has reported yet.
    Supposed(String),
    /// A Service has given up its own address in exchange for this one.
    Exchange(ServiceKey),
    /// The configuration gives it another purpose, such as "peerAddress of BGPPeer router".
    Setting(String),
}

impl Blocker {
    /// Whether a machine uses the address: a node or its gateway.
    pub(crate) const fn is_host(&self) -> bool {
        matches!(self, Self::Node(_) | Self::Interface { .. } | Self::Gateway(_))
    }

    /// The node whose own address it is.
    pub(crate) fn owner(&self) -> Option<&str> {
        if let Self::Node(node) | Self::Interface { node, .. } = self { Some(node) } else { None }
    }

    /// The Service that blocks the address. It blocks it only for other Services.
    pub(crate) const fn service(&self) -> Option<&ServiceKey> {
        match self {
            Self::ExternalIp(service) | Self::Status(service) | Self::Exchange(service) => Some(service),
            Self::Node(_)
            | Self::Interface { .. }
            | Self::Gateway(_)
            | Self::Subnet { .. }
            | Self::Supposed(_)
            | Self::Setting(_) => None,
        }
    }

    /// The node whose speaker reported the address.
    pub(crate) fn reporter(&self) -> Option<&str> {
        match self {
            Self::Interface { node, .. } | Self::Gateway(node) | Self::Subnet { node, .. } => Some(node),
            Self::Node(_)
            | Self::ExternalIp(_)
            | Self::Status(_)
            | Self::Supposed(_)
            | Self::Exchange(_)
            | Self::Setting(_) => None,
        }
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "is an address of node {node}"),
            Self::Interface { node, interface } => write!(f, "is an address of node {node} on {interface}"),
            Self::Gateway(node) => write!(f, "is a gateway of node {node}"),
            Self::Exchange(service) => write!(f, "is promised to {service} in an exchange of addresses"),
            Self::Setting(setting) => write!(f, "is the {setting}"),
            Self::ExternalIp(service) => write!(f, "is an external IP of {service}"),
            Self::Status(service) => write!(f, "is in the status of {service} but was not allocated by lbstack"),
            Self::Subnet { node, network } => {
                write!(f, "is the network or broadcast address of {network}, which node {node} is on")
            }
            Self::Supposed(node) => {
                write!(
                    f,
                    "may be the network or broadcast address of the subnet of node {node}, whose speaker has not reported yet"
                )
            }
        }
    }
}

/// All blocked addresses.
#[derive(Clone, Debug, Default)]
pub(crate) struct Blocked {
    by_address: BTreeMap<IpAddr, BTreeSet<Blocker>>,
    by_source: BTreeMap<Blocker, BTreeSet<IpAddr>>,
}

impl Blocked {
    /// Replaces what one source blocks. Returns the addresses that this source started or stopped blocking.
    pub(crate) fn replace(&mut self, source: Blocker, addresses: BTreeSet<IpAddr>) -> Vec<IpAddr> {
        let before = self.by_source.remove(&source).unwrap_or_default();
        for address in before.difference(&addresses) {
            take_out(&mut self.by_address, address, &source);
        }
        for address in addresses.difference(&before) {
            self.by_address.entry(*address).or_default().insert(source.clone());
        }
        let changed = before.symmetric_difference(&addresses).copied().collect();
        if !addresses.is_empty() {
            self.by_source.insert(source, addresses);
        }
        changed
    }

    /// The nodes whose subnets are unknown, with their addresses.
    pub(crate) fn nodes_without_subnet(&self) -> Vec<(String, BTreeSet<IpAddr>)> {
        let reported = |node: &String| {
            self.by_source.keys().any(|source| matches!(source, Blocker::Subnet { node: of, .. } if of == node))
        };
        let nodes = self.by_source.iter().filter_map(|(source, addresses)| {
            let Blocker::Node(node) = source else { return None };
            (!reported(node)).then(|| (node.clone(), addresses.clone()))
        });
        nodes.collect()
    }

    /// The addresses that `source` blocks.
    pub(crate) fn of(&self, source: &Blocker) -> impl Iterator<Item = IpAddr> {
        self.by_source.get(source).into_iter().flatten().copied()
    }

    /// The current sources for which `which` returns true.
    pub(crate) fn sources(&self, which: impl Fn(&Blocker) -> bool) -> Vec<Blocker> {
        self.by_source.keys().filter(|source| which(source)).cloned().collect()
    }

    /// Whether the speaker of this node has reported the addresses of its interfaces.
    pub(crate) fn has_interfaces_of(&self, node: &str) -> bool {
        self.by_source.keys().any(|source| matches!(source, Blocker::Interface { node: of, .. } if of == node))
    }

    /// All blocked addresses.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.by_address.keys().copied()
    }

    /// Whether any source blocks `address`.
    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.by_address.contains_key(&address)
    }

    /// The sources that block `address`.
    pub(crate) fn blockers(&self, address: IpAddr) -> impl Iterator<Item = &Blocker> {
        self.by_address.get(&address).into_iter().flatten()
    }

    /// The first source that keeps `address` from `service`. A Service never blocks itself.
    pub(crate) fn against(&self, address: IpAddr, service: &ServiceKey) -> Option<&Blocker> {
        self.blockers(address).find(|source| source.service() != Some(service))
    }

    /// The addresses within `range` that a node or a gateway uses, each with its first source.
    pub(crate) fn hosts(&self, range: RangeInclusive<IpAddr>) -> impl Iterator<Item = (IpAddr, &Blocker)> {
        let blocked = self.by_address.range(range);
        blocked.filter_map(|(address, sources)| Some((*address, sources.iter().find(|source| source.is_host())?)))
    }
}

/// The addresses that the configuration gives another purpose.
#[must_use]
pub fn configured(content: &Content) -> BTreeMap<Blocker, BTreeSet<IpAddr>> {
    let of_peers = content.bgp_peers.iter().flat_map(|Accepted { name, spec, .. }| {
        let fields = [
            ("peerAddress", &spec.peer_address),
            ("sourceAddress", &spec.source_address),
            ("routerID", &spec.router_id),
        ];
        fields.map(|(field, address)| (format!("{field} of BGPPeer {name}"), address.as_slice()))
    });
    let gateways = content
        .l2_advertisements
        .iter()
        .map(|it| (format!("gateway of L2Advertisement {}", it.name), &*it.spec.gateways));
    // A source address or router ID is usually a node's own, which these pools are meant to hand out.
    let of_nodes = content.pools.iter().filter(|pool| pool.spec.allow_node_addresses == Some(true));
    let of_nodes: Vec<_> = of_nodes.flat_map(|pool| crds::resolve::ranges(&pool.spec.addresses)).collect();
    let sources = of_peers.chain(gateways).map(|(setting, texts)| {
        let addresses = texts.iter().filter_map(|text| text.parse().ok());
        (
            Blocker::Setting(setting),
            addresses.filter(|address| !of_nodes.iter().any(|range| range.contains(*address))).collect(),
        )
    });
    sources.collect()
}

/// The addresses that a speaker's status blocks: the ends of its subnets, its gateways and its interface addresses.
pub(crate) fn reported(node: &str, status: &SpeakerStatus) -> BTreeMap<Blocker, BTreeSet<IpAddr>> {
    let mut sources = BTreeMap::<Blocker, BTreeSet<IpAddr>>::new();
    let subnets = status.member.iter().flat_map(|member| &member.interfaces).flat_map(|interface| &interface.subnets);
    for network in subnets.filter_map(|text| Some(text.parse::<IpNet>().ok()?.trunc())) {
        sources.insert(Blocker::Subnet { node: node.to_owned(), network }, subnet_addresses(network));
    }
    for entry in &status.node_addresses {
        let node = node.to_owned();
        let source = match entry.role {
            NodeAddressRole::Interface => Blocker::Interface { node, interface: entry.interface.clone() },
            NodeAddressRole::Gateway => Blocker::Gateway(node),
        };
        sources.entry(source).or_default().extend(entry.address.parse::<IpAddr>().ok());
    }
    sources
}

/// The network address of a subnet, and for IPv4 its broadcast address. A subnet of one or two addresses has neither
/// (RFC 3021, RFC 6164).
#[must_use]
pub fn subnet_addresses(network: IpNet) -> BTreeSet<IpAddr> {
    let hosts = network.max_prefix_len() - network.prefix_len();
    match network {
        IpNet::V4(_) | IpNet::V6(_) if hosts < 2 => BTreeSet::new(),
        IpNet::V4(v4) => BTreeSet::from([v4.network().into(), v4.broadcast().into()]),
        IpNet::V6(v6) => BTreeSet::from([v6.network().into()]),
    }
}

/// The network and broadcast addresses of `host` for every possible prefix length.
pub(crate) fn possible_subnet_addresses(host: IpAddr) -> BTreeSet<IpAddr> {
    let all = if host.is_ipv4() { 32 } else { 128 };
    let networks = (1..all).filter_map(|length| IpNet::new(host, length).ok());
    networks.flat_map(|network| subnet_addresses(network.trunc())).collect()
}

#[cfg(test)]
mod tests;
