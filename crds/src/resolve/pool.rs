//! Resolves a pool into the ranges whose addresses are announced.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use resolved::{AddressRange, Pool};

use crate::configuration::AcceptedPool;
use crate::ip_address_pool::Advertise;
use crate::range::ParseError as RangeError;

/// An invalid address entry of a pool.
#[derive(Debug, thiserror::Error)]
#[error("pool {pool}: {field}: {source}")]
#[non_exhaustive]
pub struct PoolError {
    pool: String,
    /// `addresses`, `exclude` or `draining`.
    field: &'static str,
    source: RangeError,
}

/// A pool's addresses are its listed ranges minus the excluded ones, plus its draining ranges.
pub fn pool(accepted: &AcceptedPool) -> Result<Pool, PoolError> {
    let read = |field, entries: &[String]| {
        let parsed: Result<Vec<_>, _> = entries.iter().map(|entry| parse(entry)).collect();
        parsed.map_err(|source| PoolError { pool: accepted.name.clone(), field, source })
    };
    let mut ranges = read("addresses", &accepted.spec.addresses)?;
    let draining_node_addresses = read("draining", &accepted.draining_node_addresses)?;
    // These return as draining ranges, and no address may be in two ranges.
    for excluded in read("exclude", &accepted.spec.exclude)?.into_iter().chain(draining_node_addresses.clone()) {
        ranges = ranges.into_iter().flat_map(|range| without(range, excluded)).collect();
    }
    ranges.extend(read("draining", &accepted.draining)?);
    let advertise = match accepted.spec.advertise.unwrap_or_default() {
        Advertise::Auto => true,
        Advertise::None => false,
    };
    let allows_node_addresses = accepted.spec.allow_node_addresses.unwrap_or(false);
    let node_ranges = if allows_node_addresses { ranges.clone() } else { draining_node_addresses };
    Ok(Pool { name: accepted.name.as_str().into(), ranges, advertise, node_ranges })
}

fn parse(entry: &str) -> Result<AddressRange, RangeError> {
    match crate::range::parse(entry) {
        Ok(range) => {
            AddressRange::new(*range.start(), *range.end()).map_err(|_| RangeError::Malformed(entry.to_owned()))
        }
        // An earlier release stored every CIDR that `ipnet` accepts, including those with leading zeros.
        Err(error) => entry.trim().parse::<IpNet>().map(AddressRange::from).map_err(|_| error),
    }
}

/// The parts of `range` outside `excluded`: none, one or two.
fn without(range: AddressRange, excluded: AddressRange) -> impl Iterator<Item = AddressRange> {
    let disjoint = excluded.last() < range.first() || excluded.first() > range.last();
    let whole = disjoint.then_some(range);
    let cut = |first: Option<IpAddr>, last: Option<IpAddr>| {
        first.zip(last).filter(|_| !disjoint).and_then(|(first, last)| AddressRange::new(first, last).ok())
    };
    let below = cut(Some(range.first()), before(excluded.first()));
    let above = cut(after(excluded.last()), Some(range.last()));
    [whole, below, above].into_iter().flatten()
}

fn before(address: IpAddr) -> Option<IpAddr> {
    match address {
        IpAddr::V4(v4) => v4.to_bits().checked_sub(1).map(|bits| Ipv4Addr::from_bits(bits).into()),
        IpAddr::V6(v6) => v6.to_bits().checked_sub(1).map(|bits| Ipv6Addr::from_bits(bits).into()),
    }
}

fn after(address: IpAddr) -> Option<IpAddr> {
    match address {
        IpAddr::V4(v4) => v4.to_bits().checked_add(1).map(|bits| Ipv4Addr::from_bits(bits).into()),
        IpAddr::V6(v6) => v6.to_bits().checked_add(1).map(|bits| Ipv6Addr::from_bits(bits).into()),
    }
}

#[cfg(test)]
mod tests;
