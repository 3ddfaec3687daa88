//! Derives a node's segments from its record.
//!
//! An interface is on the segment of the first subnet that the record lists for it, IPv4 before IPv6. Speakers list the
//! subnet of their node's own address first, because all nodes share it whatever other subnets some have. Hosts whose
//! addresses have no subnet (/32, /128) share one segment through their default route, as if on 0.0.0.0/0.

use super::message::SegmentId;
use crate::view::Interface;
use ipnet::IpNet;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The segment of an interface; `None` if it has neither a subnet nor the default route.
#[must_use]
pub fn segment(interface: &Interface) -> Option<SegmentId> {
    first_subnet(interface).or_else(|| interface.default_route.then(IpNet::default)).map(SegmentId::of)
}

/// A node's segments and its address on each; the first interface on a segment counts. In the subnet of `host`, the
/// node's gossip address, that address is used, because the one in the record may be a floating address.
#[must_use]
pub fn segments(interfaces: &[Interface], host: IpAddr) -> BTreeMap<SegmentId, IpAddr> {
    let mut found = BTreeMap::new();
    for interface in interfaces {
        let Some(segment) = segment(interface) else { continue };
        let address =
            first_subnet(interface).filter(|subnet| !subnet.contains(&host)).map_or(host, |subnet| subnet.addr());
        found.entry(segment).or_insert(address);
    }
    found
}

fn first_subnet(interface: &Interface) -> Option<IpNet> {
    interface.subnets.iter().min_by_key(|subnet| matches!(subnet, IpNet::V6(_))).copied()
}
