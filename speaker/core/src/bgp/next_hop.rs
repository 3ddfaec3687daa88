//! The node's addresses on one connection, and the next hops and identifier that follow from them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use super::Family;
use crate::hash;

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
