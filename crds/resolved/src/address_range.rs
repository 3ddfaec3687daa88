//! A contiguous range of addresses of one family. A pool consists of such ranges.

use std::net::IpAddr;

use ipnet::IpNet;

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
