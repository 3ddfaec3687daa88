//! The pools as the checks of BGP advertisements need them.
//!
//! Each advertisement is compared with each pool and each other advertisement, so every pool is parsed only once.

use crate::address::AddressRange;
use crate::address::input::notation;
use crate::stack::configuration::accept::advertisements::selected;
use crds::BGPAdvertisementSpec;
use crds::configuration::{AcceptedBGPAdvertisement, AcceptedPool};
use crds::resolve::aggregation_length;
use ipnet::{Ipv4Subnets, Ipv6Subnets};
use resolved::Family;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// What limits the aggregates of a pool.
pub(super) struct Shape<'a> {
    pub(super) name: &'a str,
    /// For each family of the pool, the range whose largest CIDR block is the smallest, with that block's length.
    smallest: BTreeMap<Family, (u8, AddressRange)>,
}

impl<'a> Shape<'a> {
    pub(super) fn of(pool: &'a AcceptedPool) -> Self {
        let mut smallest = BTreeMap::new();
        for range in pool.spec.addresses.iter().filter_map(|text| notation::assignable_range(text).ok()) {
            let length = shortest_prefix(&range);
            let known = smallest.entry(range.family()).or_insert((length, range));
            if length > known.0 {
                *known = (length, range);
            }
        }
        Self { name: &pool.name, smallest }
    }

    /// Finds a range that contains no whole aggregate, which MetalLB refuses too, and the length that would fit it.
    pub(super) fn too_small_for(&self, spec: &BGPAdvertisementSpec) -> Option<(u8, AddressRange)> {
        let mut smallest = self.smallest.values().copied();
        smallest.find(|(length, range)| i32::from(*length) > aggregation_length(spec, range.family()))
    }
}

/// The prefix length of the largest CIDR block within the range.
fn shortest_prefix(range: &AddressRange) -> u8 {
    let shortest = match (range.first(), range.last()) {
        (IpAddr::V4(first), IpAddr::V4(last)) => Ipv4Subnets::new(first, last, 0).map(|net| net.prefix_len()).min(),
        (IpAddr::V6(first), IpAddr::V6(last)) => Ipv6Subnets::new(first, last, 0).map(|net| net.prefix_len()).min(),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => None,
    };
    shortest.unwrap_or_default()
}

/// Some of the pools, with one bit for each position.
pub(super) struct PoolSet(Vec<u64>);

impl PoolSet {
    fn of(positions: impl Iterator<Item = usize>) -> Self {
        let mut words = Vec::new();
        for position in positions {
            words.resize(words.len().max(position / 64 + 1), 0);
            words[position / 64] |= 1 << (position % 64);
        }
        Self(words)
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = usize> {
        (0..self.0.len() * 64).filter(|position| (self.0[position / 64] >> (position % 64)) & 1 == 1)
    }
}

/// All pools, and those that each accepted advertisement selects.
pub(super) struct Pools<'a> {
    pools: &'a [AcceptedPool],
    shapes: Vec<Shape<'a>>,
    by_family: BTreeMap<Family, PoolSet>,
    of_accepted: Vec<PoolSet>,
}

impl<'a> Pools<'a> {
    pub(super) fn new(pools: &'a [AcceptedPool]) -> Self {
        let shapes = Vec::from_iter(pools.iter().map(Shape::of));
        let with = |family| PoolSet::of((0..pools.len()).filter(|it| shapes[*it].smallest.contains_key(&family)));
        let by_family = Family::ALL.map(|family| (family, with(family))).into();
        Self { pools, shapes, by_family, of_accepted: Vec::new() }
    }

    /// Takes the accepted advertisements, of which only the last ones can be new.
    pub(super) fn follow(&mut self, accepted: &[AcceptedBGPAdvertisement]) {
        for advertisement in &accepted[self.of_accepted.len()..] {
            self.of_accepted.push(self.selected_by(&advertisement.spec));
        }
    }

    pub(super) fn of_accepted(&self) -> &[PoolSet] {
        &self.of_accepted
    }

    pub(super) fn selected_by(&self, spec: &BGPAdvertisementSpec) -> PoolSet {
        PoolSet::of(selected(self.pools, &spec.ip_address_pools, &spec.ip_address_pool_selectors))
    }

    pub(super) fn get(&self, position: usize) -> &Shape<'a> {
        &self.shapes[position]
    }

    /// The position of the first pool that is in both sets and has this family.
    pub(super) fn first_in_both(&self, ours: &PoolSet, theirs: &PoolSet, family: Family) -> Option<usize> {
        let words = ours.0.iter().zip(&theirs.0).zip(&self.by_family.get(&family)?.0);
        let (index, word) = words.map(|((a, b), c)| a & b & c).enumerate().find(|(_, word)| *word != 0)?;
        Some(index * 64 + word.trailing_zeros() as usize)
    }
}
