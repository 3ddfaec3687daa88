//! A contiguous range of addresses of one family. A pool consists of such ranges.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

use crate::{Family, bits};

/// All addresses from `first` to `last` inclusive, of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AddressRange {
    first: IpAddr,
    last: IpAddr,
}

/// Two addresses that do not form a range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressRangeError {
    /// One is IPv4, the other IPv6.
    #[error("range {first}-{last}: both ends must be of one family")]
    MixedFamilies {
        /// As given.
        first: IpAddr,
        /// As given.
        last: IpAddr,
    },
    /// The first is above the last.
    #[error("range {first}-{last}: the first address must not be above the last")]
    Backwards {
        /// As given.
        first: IpAddr,
        /// As given.
        last: IpAddr,
    },
}

impl AddressRange {
    /// The addresses from `first` to `last`.
    ///
    /// # Errors
    /// If their families differ, or `first` is above `last`.
    pub fn new(first: IpAddr, last: IpAddr) -> Result<Self, AddressRangeError> {
        if first.is_ipv4() != last.is_ipv4() {
            return Err(AddressRangeError::MixedFamilies { first, last });
        }
        if first > last {
            return Err(AddressRangeError::Backwards { first, last });
        }
        Ok(Self { first, last })
    }

    /// The lowest address.
    #[must_use]
    pub fn first(&self) -> IpAddr {
        self.first
    }

    /// The highest address.
    #[must_use]
    pub fn last(&self) -> IpAddr {
        self.last
    }

    /// Whether the range contains the address.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        // IpAddr sorts all of IPv4 before all of IPv6, so an address of the other family is never in between.
        self.first <= address && address <= self.last
    }

    /// The family of its addresses.
    #[must_use]
    pub fn family(&self) -> Family {
        Family::of(self.first)
    }

    /// The number of addresses, saturating at `u128::MAX`.
    #[must_use]
    pub fn size(&self) -> u128 {
        (bits(self.last) - bits(self.first)).saturating_add(1)
    }

    /// Whether the two have an address in common.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.intersection(other).is_some()
    }

    /// The addresses that both ranges contain.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Option<Self> {
        Self::new(self.first.max(other.first), self.last.min(other.last)).ok()
    }

    /// The same addresses in the fewest ranges, in ascending order.
    #[must_use]
    pub fn union(ranges: &[Self]) -> Vec<Self> {
        let mut ranges = ranges.to_vec();
        ranges.sort();
        ranges.dedup_by(|next, kept| {
            let touches = next.first <= offset(kept.last, 1).unwrap_or(kept.last);
            if touches {
                kept.last = kept.last.max(next.last);
            }
            touches
        });
        ranges
    }

    /// The ranges of a [union](Self::union) that overlap `range`, found by binary search.
    #[must_use]
    pub fn overlapping<'a>(union: &'a [Self], range: &Self) -> &'a [Self] {
        let rest = &union[union.partition_point(|other| other.last < range.first)..];
        &rest[..rest.partition_point(|other| other.first <= range.last)]
    }

    /// Whether a [union](Self::union) contains the address.
    #[must_use]
    pub fn any_contains(union: &[Self], address: IpAddr) -> bool {
        !Self::overlapping(union, &address.into()).is_empty()
    }

    /// The addresses of `ranges` that `others` lack, in ascending order.
    #[must_use]
    pub fn difference(ranges: &[Self], others: &[Self]) -> Vec<Self> {
        let (others, mut left) = (Self::union(others), Vec::new());
        let between = |first: Option<IpAddr>, last: Option<IpAddr>| Self::new(first?, last?).ok();
        for range in Self::union(ranges) {
            let mut first = Some(range.first);
            let from = others.partition_point(|other| other.last < range.first);
            for other in others[from..].iter().take_while(|other| other.first <= range.last) {
                left.extend(between(first, offset(other.first, -1)));
                first = offset(other.last, 1);
            }
            left.extend(between(first, Some(range.last)));
        }
        left
    }

    /// The CIDR that is exactly this range, if there is one.
    fn as_network(&self) -> Option<IpNet> {
        let host_bits = u8::try_from((bits(self.first) ^ bits(self.last)).count_ones()).ok()?;
        let length = IpNet::from(self.first).prefix_len() - host_bits;
        IpNet::new(self.first, length).ok().filter(|network| Self::from(*network) == *self)
    }
}

/// The address `by` places further, if its family has one.
fn offset(address: IpAddr, by: i128) -> Option<IpAddr> {
    Family::of(address).address(bits(address).checked_add_signed(by)?)
}

/// The canonical form: a single address or a CIDR if possible, and `first-last` otherwise.
impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.as_network() {
            _ if self.first == self.last => write!(f, "{}", self.first),
            Some(network) => write!(f, "{network}"),
            None => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

impl From<IpAddr> for AddressRange {
    fn from(address: IpAddr) -> Self {
        Self { first: address, last: address }
    }
}

/// Every address of the network, its network and broadcast address included.
impl From<IpNet> for AddressRange {
    fn from(network: IpNet) -> Self {
        Self { first: network.network(), last: network.broadcast() }
    }
}

#[cfg(test)]
mod tests;
