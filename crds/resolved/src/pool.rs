//! Pools, and the pool of an address.

use std::fmt;
use std::net::IpAddr;

use crate::AddressRange;

/// The name of an address pool.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PoolName(Box<str>);

impl PoolName {
    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<&str> for PoolName {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl fmt::Display for PoolName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A pool of addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    /// Its name.
    pub name: PoolName,
    /// Its addresses, without the excluded ones.
    pub ranges: Vec<AddressRange>,
    /// False for `advertise: None`: none of its addresses is announced.
    pub advertise: bool,
    /// The ranges in which Services may hold an address that a node has.
    pub node_ranges: Vec<AddressRange>,
}

/// The ranges of a list of pools, sorted by first address, each with the position of its pool.
#[derive(Debug)]
pub struct PoolIndex(Vec<(AddressRange, usize)>);

impl PoolIndex {
    /// No address may be in two ranges.
    #[must_use]
    pub fn new(pools: &[Pool]) -> Self {
        let ranges = pools.iter().enumerate().flat_map(|(at, pool)| pool.ranges.iter().map(move |range| (*range, at)));
        let mut ranges: Vec<_> = ranges.collect();
        ranges.sort_by_key(|&(range, at)| (range, &pools[at].name));
        Self(ranges)
    }

    /// The position of the pool that has the address.
    #[must_use]
    pub fn position(&self, address: IpAddr) -> Option<usize> {
        let after = self.0.partition_point(|(range, _)| range.first() <= address);
        let (range, position) = self.0[..after].last()?;
        range.contains(address).then_some(*position)
    }
}
