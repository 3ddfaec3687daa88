//! The entries of a pool as people type them, and their canonical form.
//!
//! One entry may list several ranges. The accepted configuration holds the canonical form, one range per entry, because the speakers
//! of every release must be able to read it.

use crds::IPAddressPoolSpec;
use crds::quote::quoted;
use crds::range::{ParseError, tidy};
use crds::resolve;
use ipnet::IpNet;
use resolved::AddressRange;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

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
    #[error("{} contains {kind} addresses ({block}), which no Service can have; remove them", quoted(.text))]
    Refused {
        /// The text of the range.
        text: String,
        /// The kind of those addresses.
        kind: &'static str,
        /// The block that contains them.
        block: IpNet,
    },
}

/// The ranges that one entry lists; at least one. Commas, semicolons, line breaks and spaces separate them.
///
/// # Errors
/// The first range that is malformed or ambiguous.
pub fn ranges(entry: &str) -> Result<Vec<AddressRange>, RangeError> {
    items(entry)?.iter().map(|item| Ok(resolve::range(item)?)).collect()
}

/// The number of ranges that one entry lists, whether or not they are valid.
pub(crate) fn count(entry: &str) -> usize {
    items(entry).map_or(1, |items| items.len())
}

/// Parses one range, and checks that Services can have all its addresses.
///
/// # Errors
/// If it is malformed, or as [`assignable`].
pub fn assignable_range(text: &str) -> Result<AddressRange, RangeError> {
    assignable(resolve::range(text)?, text)
}

/// Checks that Services can have all addresses of `range`.
///
/// # Errors
/// If it has multicast, loopback or similar addresses. The error quotes `text`.
pub fn assignable(range: AddressRange, text: &str) -> Result<AddressRange, RangeError> {
    match refused_blocks().into_iter().find(|(_, block)| range.overlaps(&(*block).into())) {
        Some((kind, block)) => Err(RangeError::Refused { text: text.to_owned(), kind, block }),
        None => Ok(range),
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

/// The same pool with one range per entry, in canonical form. Entries that cannot be read stay as they are.
#[must_use]
pub fn canonical(spec: &IPAddressPoolSpec) -> IPAddressPoolSpec {
    let mut spec = spec.clone();
    let reserved = spec.reservations.iter_mut().map(|reservation| &mut reservation.addresses);
    for entries in [&mut spec.addresses, &mut spec.exclude].into_iter().chain(reserved) {
        let rewrite = |entry: &String| match ranges(entry) {
            Ok(ranges) => ranges.iter().map(AddressRange::to_string).collect(),
            Err(_) => vec![entry.clone()],
        };
        *entries = entries.iter().flat_map(rewrite).collect();
    }
    spec
}

/// The part of each CIDR in `addresses` that lies below the address that its author typed, in canonical form.
#[must_use]
pub fn below_start(spec: &IPAddressPoolSpec) -> Vec<String> {
    let mut below = Vec::new();
    for network in with_host_bits(&spec.addresses) {
        let from_start = AddressRange::new(network.addr(), network.broadcast());
        below.extend(AddressRange::difference(&[network.into()], &Vec::from_iter(from_start)));
    }
    below.iter().map(AddressRange::to_string).collect()
}

/// One sentence for each CIDR with host bits, which says what it means.
pub fn host_bit_notes(spec: &IPAddressPoolSpec) -> impl Iterator<Item = String> {
    let listed = with_host_bits(&spec.addresses)
        .map(|network| format!("{network} has host bits and gives out {}-{}", network.addr(), network.broadcast()));
    let excluded = with_host_bits(&spec.exclude)
        .map(|network| format!("{network} has host bits and excludes {}-{}", network.network(), network.broadcast()));
    listed.chain(excluded)
}

fn with_host_bits(entries: &[String]) -> impl Iterator<Item = IpNet> {
    let items = entries.iter().flat_map(|entry| items(entry).unwrap_or_default());
    items.filter_map(|item| item.parse::<IpNet>().ok()).filter(|network| *network != network.trunc())
}

/// Rewrites each CIDR with leading zeros in decimal, as 0.1.0 read it. Returns one warning for each.
pub fn remove_leading_zeros(spec: &mut IPAddressPoolSpec) -> Vec<String> {
    let rewrite = |entry: &mut String| {
        let decimal = without_leading_zeros(entry)?;
        let warning =
            format!("{} has a leading zero, which some programs read as octal; write {decimal}", quoted(entry));
        *entry = decimal;
        Some(warning)
    };
    spec.addresses.iter_mut().chain(&mut spec.exclude).filter_map(rewrite).collect()
}

/// The decimal form of an entry that is a CIDR with leading zeros.
#[must_use]
pub fn without_leading_zeros(entry: &str) -> Option<String> {
    let is_padded = matches!(crds::range::parse(entry), Err(ParseError::LeadingZero(_)));
    crds::range::decimal_cidr(entry).filter(|_| is_padded).map(|cidr| cidr.to_string())
}

fn items(entry: &str) -> Result<Vec<String>, RangeError> {
    let mut items = Vec::new();
    for part in tidy(entry).split([',', ';', '\n', '\u{ff0c}']) {
        let words: Vec<&str> = part.split_whitespace().collect();
        for pair in words.windows(2) {
            if let (Ok(left), Ok(right)) = (pair[0].parse::<IpAddr>(), pair[1].parse::<IpAddr>())
                && left.is_ipv4() == right.is_ipv4()
            {
                return Err(RangeError::MissingSeparator(left, right));
            }
        }
        items.extend(words.into_iter().map(str::to_owned));
    }
    if items.is_empty() { Err(ParseError::Malformed(entry.to_owned()).into()) } else { Ok(items) }
}

#[cfg(test)]
mod tests;
