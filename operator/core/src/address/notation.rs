//! The entries of a pool as people type them, and their canonical form.
//!
//! One entry may list several ranges. The accepted configuration holds the canonical form, one range per entry, because the speakers
//! of every release must be able to read it.

use super::range::{AddressRange, RangeError};
use crds::IPAddressPoolSpec;
use crds::range::{ParseError, tidy};
use ipnet::IpNet;
use std::net::IpAddr;

/// The ranges that one entry lists; at least one. Commas, semicolons, line breaks and spaces separate them.
///
/// # Errors
/// The first range that is malformed or ambiguous.
pub fn ranges(entry: &str) -> Result<Vec<AddressRange>, RangeError> {
    items(entry)?.iter().map(|item| AddressRange::parse_any(item)).collect()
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

/// One sentence for each CIDR with host bits: it covers addresses below the one that its author typed.
pub fn host_bit_notes(spec: &IPAddressPoolSpec) -> impl Iterator<Item = String> {
    let items = spec.addresses.iter().chain(&spec.exclude).flat_map(|entry| items(entry).unwrap_or_default());
    let networks = items.filter_map(|item| item.parse::<IpNet>().ok());
    networks
        .filter(|network| *network != network.trunc())
        .map(|network| format!("{network} has host bits and means {}-{}", network.network(), network.broadcast()))
}

/// Rewrites each CIDR with leading zeros in decimal, as 0.1.0 read it. Returns one warning for each.
pub fn remove_leading_zeros(spec: &mut IPAddressPoolSpec) -> Vec<String> {
    let rewrite = |entry: &mut String| {
        let is_padded = matches!(crds::range::parse(entry), Err(ParseError::LeadingZero(_)));
        let decimal = entry.trim().parse::<IpNet>().ok().filter(|_| is_padded)?.to_string();
        let warning = format!("{entry:?} has a leading zero, which some programs read as octal; write {decimal}");
        *entry = decimal;
        Some(warning)
    };
    spec.addresses.iter_mut().chain(&mut spec.exclude).filter_map(rewrite).collect()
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
