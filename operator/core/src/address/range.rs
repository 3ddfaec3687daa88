//! The address range of a pool. [`crds::range`] defines the syntax, and `notation.rs` handles lists of ranges.
//!
//! A pool must not contain multicast, loopback, link-local, unspecified, limited broadcast or IPv4-mapped addresses.

use crds::range::ParseError;
use ipnet::IpNet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;
use std::str::FromStr;

/// An inclusive, non-empty range of addresses of one family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AddressRange {
    first: IpAddr,
    last: IpAddr,
}

/// Why a text is not a valid entry of a pool.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RangeError {
    /// The text is not a range.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// Two addresses with only a space between them: a list, a range, or a network and its mask.
    #[error("only a space separates {0} and {1}; write a hyphen for a range, or a comma for two addresses")]
    MissingSeparator(IpAddr, IpAddr),
    /// The range contains addresses that no Service can have.
    #[error("{text:?} contains {kind} addresses ({block}), which no Service can have; remove them")]
    Refused {
        /// The text of the range.
        text: String,
        /// The kind of those addresses.
        kind: &'static str,
        /// The block that contains them.
        block: IpNet,
    },
}

impl AddressRange {
    /// Parses a range without checking that Services can have its addresses, as `exclude` requires.
    pub fn parse_any(text: &str) -> Result<Self, RangeError> {
        let (first, last) = crds::range::parse(text)?.into_inner();
        Ok(Self { first, last })
    }

    /// The range of a non-empty span of one family.
    pub(crate) const fn spanning(span: RangeInclusive<IpAddr>) -> Self {
        Self { first: *span.start(), last: *span.end() }
    }

    /// The lowest address.
    #[must_use]
    pub const fn first(&self) -> IpAddr {
        self.first
    }

    /// The highest address.
    #[must_use]
    pub const fn last(&self) -> IpAddr {
        self.last
    }

    /// Whether this is an IPv4 range.
    #[must_use]
    pub const fn is_ipv4(&self) -> bool {
        self.first.is_ipv4()
    }

    /// Whether the range contains `address`.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.is_ipv4() == address.is_ipv4() && self.first <= address && address <= self.last
    }

    /// Whether the two have an address in common.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.intersection(other).is_some()
    }

    /// The addresses that both ranges contain.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Option<Self> {
        if self.is_ipv4() != other.is_ipv4() {
            return None;
        }
        let (first, last) = (self.first.max(other.first), self.last.min(other.last));
        (first <= last).then_some(Self { first, last })
    }

    /// The number of addresses, saturating at `u128::MAX`.
    #[must_use]
    pub fn len(&self) -> u128 {
        (bits(self.last) - bits(self.first)).saturating_add(1)
    }

    /// Always false, because a range has at least one address.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        false
    }

    /// The CIDR that is exactly this range, if there is one.
    #[must_use]
    pub fn as_network(&self) -> Option<IpNet> {
        let host_bits = (bits(self.first) ^ bits(self.last)).count_ones();
        let width = if self.is_ipv4() { 32 } else { 128 };
        let length = u8::try_from(width - host_bits).ok()?;
        IpNet::new(self.first, length).ok().filter(|network| Self::from(*network) == *self)
    }

    /// Checks that Services can have all its addresses. The error quotes `text`.
    pub fn assignable(self, text: &str) -> Result<Self, RangeError> {
        match refused_blocks().into_iter().find(|(_, block)| self.overlaps(&Self::from(*block))) {
            Some((kind, block)) => Err(RangeError::Refused { text: text.to_owned(), kind, block }),
            None => Ok(self),
        }
    }
}

impl FromStr for AddressRange {
    type Err = RangeError;

    fn from_str(text: &str) -> Result<Self, RangeError> {
        Self::parse_any(text)?.assignable(text)
    }
}

impl From<IpAddr> for AddressRange {
    fn from(address: IpAddr) -> Self {
        Self { first: address, last: address }
    }
}

impl From<IpNet> for AddressRange {
    /// Host bits are masked off.
    fn from(network: IpNet) -> Self {
        Self { first: network.network(), last: network.broadcast() }
    }
}

impl fmt::Display for AddressRange {
    /// Writes the canonical form: a single address or a CIDR if possible, and `first-last` otherwise.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.as_network() {
            _ if self.first == self.last => write!(f, "{}", self.first),
            Some(network) => write!(f, "{network}"),
            None => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

/// The address as a number, within its family.
#[must_use]
pub fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(v4) => u128::from(v4.to_bits()),
        IpAddr::V6(v6) => v6.to_bits(),
    }
}

/// The blocks that no Service can have, by kind. IPv4: RFC 1122 §3.2.1.3, RFC 3927 (link-local), RFC 1112 (multicast)
/// and RFC 919 (broadcast). IPv6: RFC 4291 §2.5.2, §2.5.3, §2.5.5.2, §2.5.6 and §2.7.
fn refused_blocks() -> [(&'static str, IpNet); 10] {
    let v4 = |a, b, length| IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(a, b, 0, 0)), length);
    let v6 = |first, length| IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(first, 0, 0, 0, 0, 0, 0, 0)), length);
    [
        ("unspecified", v4(0, 0, 8)),
        ("loopback", v4(127, 0, 8)),
        ("link-local", v4(169, 254, 16)),
        ("multicast", v4(224, 0, 4)),
        ("limited broadcast", IpNet::new_assert(IpAddr::V4(Ipv4Addr::BROADCAST), 32)),
        ("unspecified", IpNet::new_assert(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 128)),
        ("loopback", IpNet::new_assert(IpAddr::V6(Ipv6Addr::LOCALHOST), 128)),
        ("IPv4-mapped", IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0, 0, 0, 0, 0, 0xffff, 0, 0)), 96)),
        ("link-local", v6(0xfe80, 10)),
        ("multicast", v6(0xff00, 8)),
    ]
}

#[cfg(test)]
mod tests;
