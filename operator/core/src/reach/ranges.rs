//! The addresses that a pool of a configuration offers or drains.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crds::configuration::AcceptedPool;
use crds::resolve;

use crate::address::{AddressRange, ServiceKey, is_buggy};

/// The parsed ranges of a pool. Each list is a union.
#[derive(Debug)]
pub(crate) struct Ranges {
    listed: Vec<AddressRange>,
    excluded: Vec<AddressRange>,
    draining: Vec<AddressRange>,
    draining_node_addresses: Vec<AddressRange>,
    avoids_buggy: bool,
}

impl Ranges {
    pub(crate) fn of(pool: &AcceptedPool) -> Self {
        let read = |texts| AddressRange::union(&Vec::from_iter(resolve::ranges(texts)));
        Self {
            listed: read(&pool.spec.addresses),
            excluded: read(&pool.spec.exclude),
            draining: read(&pool.draining),
            draining_node_addresses: read(&pool.draining_node_addresses),
            avoids_buggy: pool.spec.avoid_buggy_ips == Some(true),
        }
    }

    pub(crate) fn offers(&self, address: IpAddr) -> bool {
        AddressRange::any_contains(&self.listed, address)
            && !AddressRange::any_contains(&self.excluded, address)
            && !AddressRange::any_contains(&self.draining_node_addresses, address)
            && !(self.avoids_buggy && is_buggy(address))
    }

    pub(crate) fn drains(&self, address: IpAddr) -> bool {
        AddressRange::any_contains(&self.draining, address)
    }

    pub(crate) fn held(&self, holders: &BTreeMap<IpAddr, Vec<ServiceKey>>) -> impl Iterator<Item = IpAddr> {
        let ranges = self.listed.iter().chain(&self.draining);
        ranges.flat_map(|r| holders.range(r.first()..=r.last()).map(|(address, _)| *address))
    }
}
