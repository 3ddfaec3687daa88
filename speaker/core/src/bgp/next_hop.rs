//! The node's addresses on one connection, and the next hops and identifier that follow from them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::Family;
use crate::hash;

/// An address of one of the node's interfaces.
#[derive(Debug, Clone, Copy)]
pub struct InterfaceAddress {
    /// The index of the interface.
    pub interface: u32,
    /// The address.
    pub address: IpAddr,
    /// The subnet that is directly connected through it.
    pub subnet: IpNet,
    /// Not link-local, secondary, temporary, deprecated or still being checked for duplicates.
    pub is_stable: bool,
}

/// The addresses that a connection may use for itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalAddresses {
    /// The local address of the TCP connection.
    pub connection: IpAddr,
    /// An IPv4 address of the same interface; on loopback, one of the node.
    pub ipv4: Option<Ipv4Addr>,
    /// A global IPv6 address of the same interface; on loopback, one of the node.
    pub ipv6: Option<Ipv6Addr>,
}

impl LocalAddresses {
    /// Picks one address of each family from the connection's interface. `scope` is the interface of a link-local
    /// connection, and `host` is the node's address as Kubernetes names it.
    pub fn choose(all: &[InterfaceAddress], connection: IpAddr, scope: u32, host: Option<IpAddr>) -> Self {
        let anchor = if connection.is_loopback() { host } else { Some(connection) };
        let holders = all.iter().filter(|it| Some(it.address) == anchor).map(|it| it.interface);
        // Several interfaces may have the same link-local address.
        let interface = holders.max_by_key(|interface| *interface == scope);
        let mut usable: Vec<_> = all
            .iter()
            .filter(|it| Some(it.interface) == interface && it.is_stable && !it.address.is_loopback())
            .collect();
        // An address without a subnet is often a floating one that another node has tomorrow.
        usable.sort_by_key(|it| {
            (Some(it.address) != host, it.subnet.prefix_len() == it.subnet.max_prefix_len(), it.address)
        });
        let ipv4 = usable.iter().find_map(|it| if let IpAddr::V4(address) = it.address { Some(address) } else { None });
        let ipv6 = usable.iter().find_map(|it| if let IpAddr::V6(address) = it.address { Some(address) } else { None });
        Self { connection, ipv4, ipv6 }
    }

    /// The next hop for routes of a family. `extended`: the router takes IPv6 next hops for IPv4 routes (RFC 8950).
    pub(super) fn next_hop(&self, family: Family, extended: bool) -> Option<IpAddr> {
        // A daemon on this node passes our routes on, and no other router could use a loopback address.
        let own = Some(self.connection).filter(|address| !address.is_loopback());
        let (ipv4, ipv6) = (self.ipv4.map(IpAddr::V4), self.ipv6.map(IpAddr::V6));
        match (family, self.connection) {
            (Family::V4, IpAddr::V4(_)) => own.or(ipv4),
            (Family::V6, IpAddr::V6(_)) => own.or(ipv6),
            (Family::V6, IpAddr::V4(_)) => ipv6,
            (Family::V4, IpAddr::V6(address)) if extended && address.is_unicast_link_local() => own,
            (Family::V4, IpAddr::V6(_)) => ipv4.or(own.filter(|_| extended)),
        }
    }

    /// The identifier of a session without `routerID`. It differs between nodes and survives a restart.
    pub fn default_router_id(&self, node: &str, host: Option<IpAddr>) -> Ipv4Addr {
        match (self.connection, host) {
            (IpAddr::V4(address), _) if !address.is_loopback() => address,
            // A daemon on this node probably uses the node's address as its own identifier.
            (IpAddr::V6(address), Some(IpAddr::V4(host))) if !address.is_loopback() => host,
            _ => {
                // Some routers insist on a unicast address (RFC 4271 §6.2), so the first byte stays within 1 to 126.
                let [first, b, c, d, ..] = hash::mix(hash::fnv1a(node.as_bytes())).to_be_bytes();
                Ipv4Addr::new(1 + first % 126, b, c, d)
            }
        }
    }
}
