//! The parser for address ranges: `192.0.2.0/26`, `192.0.2.100-192.0.2.120`, `192.0.2.100-120` or `192.0.2.7`.
//!
//! The operator, the speakers and the command line all use it. The syntax is a superset of MetalLB's, so the host bits
//! of a CIDR are masked off. Text with two possible meanings is rejected.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::quote::quoted;

/// Why a text is not a range. Every variant contains the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The text is not a CIDR, a range or an address.
    #[error("{} is neither a CIDR (192.0.2.0/26), nor a range (192.0.2.10-192.0.2.20), nor an address", quoted(.0))]
    Malformed(String),
    /// An IPv4 address has a leading zero.
    #[error("{} has a leading zero, which some programs read as octal; remove the zero", quoted(.0))]
    LeadingZero(String),
    /// The text has both a hyphen and a prefix length.
    #[error("{} is a range with a prefix length; write either the range or a CIDR", quoted(.0))]
    RangeWithPrefix(String),
    /// The ends are in the wrong order.
    #[error("in {} the first address is after the last; write {last}-{first}", quoted(.text))]
    FirstAfterLast {
        /// The text.
        text: String,
        /// The address before the hyphen.
        first: IpAddr,
        /// The address after the hyphen.
        last: IpAddr,
    },
    /// One end is IPv4 and the other is IPv6.
    #[error("{} begins with one family and ends with the other; write one range for IPv4 and one for IPv6", quoted(.0))]
    MixedFamilies(String),
}

/// Parses one range. Both ends of the result have the same family, and the range is not empty.
///
/// # Errors
/// If the text is malformed or ambiguous.
pub fn parse(text: &str) -> Result<RangeInclusive<IpAddr>, ParseError> {
    // Speaker statuses can list thousands of single addresses, which need no cleanup.
    if let Ok(address) = text.parse() {
        return Ok(address..=address);
    }
    let tidied = tidy(text);
    if has_leading_zero(&tidied) {
        return Err(ParseError::LeadingZero(text.to_owned()));
    }
    let ends = match (tidied.split_once('-'), tidied.split_once('/')) {
        (None, None) => tidied.parse().ok().map(|address| (address, address)),
        (None, Some((address, length))) => ends_of_cidr(address, length),
        (Some((first, last)), None) => ends_of_range(first, last),
        (Some(_), Some(_)) => return Err(ParseError::RangeWithPrefix(text.to_owned())),
    };
    let (first, last) = ends.ok_or_else(|| ParseError::Malformed(text.to_owned()))?;
    if first.is_ipv4() != last.is_ipv4() {
        return Err(ParseError::MixedFamilies(text.to_owned()));
    }
    if first > last {
        return Err(ParseError::FirstAfterLast { text: text.to_owned(), first, last });
    }
    Ok(first..=last)
}

/// Parses a CIDR whose IPv4 octets may have leading zeros. They are decimal, as in Kubernetes and in 0.1.0.
#[must_use]
pub fn decimal_cidr(text: &str) -> Option<IpNet> {
    let (address, length) = text.trim().split_once('/')?;
    let unpadded = |octet: &str| octet.parse::<u8>().map_or_else(|_| octet.to_owned(), |octet| octet.to_string());
    format!("{}/{length}", Vec::from_iter(address.split('.').map(unpadded)).join(".")).parse().ok()
}

fn ends_of_cidr(address: &str, length: &str) -> Option<(IpAddr, IpAddr)> {
    let length_up_to = |width: u32, digits: usize| {
        let is_number = length.len() <= digits && length.bytes().all(|byte| byte.is_ascii_digit());
        length.parse::<u32>().ok().filter(|length| is_number && *length <= width)
    };
    Some(match address.parse().ok()? {
        IpAddr::V4(address) => {
            let host_bits = Ipv4Addr::from_bits(u32::MAX.unbounded_shr(length_up_to(32, 2)?));
            ((address & !host_bits).into(), (address | host_bits).into())
        }
        IpAddr::V6(address) => {
            let host_bits = Ipv6Addr::from_bits(u128::MAX.unbounded_shr(length_up_to(128, 3)?));
            ((address & !host_bits).into(), (address | host_bits).into())
        }
    })
}

fn ends_of_range(first: &str, last: &str) -> Option<(IpAddr, IpAddr)> {
    let first = first.parse().ok()?;
    Some((first, last.parse().ok().or_else(|| short_end(first, last))?))
}

/// Cleans up pasted text: replaces typographic dashes, and removes invisible characters and spaces at the ends or
/// around `-` and `/`.
#[must_use]
pub fn tidy(text: &str) -> String {
    let is_invisible = |c: char| matches!(c, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    let is_dash = |c: char| matches!(c, '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{fe58}' | '\u{fe63}' | '\u{ff0d}');
    let text = text.replace(is_invisible, "").replace(is_dash, "-");
    let close_up = |text: &str, sign: &str| text.split(sign).map(str::trim).collect::<Vec<_>>().join(sign);
    close_up(&close_up(&text, "-"), "/")
}

/// Whether an IPv4 octet in `text` has a leading zero. `inet_aton` reads `010` as 8, and Go before 1.17 as 10.
fn has_leading_zero(text: &str) -> bool {
    let is_padded = |part: &str| part.len() > 1 && part.starts_with('0') && part.bytes().all(|b| b.is_ascii_digit());
    !text.contains(':') && text.split(['.', '-']).any(|part| is_padded(part.split('/').next().unwrap_or(part)))
}

/// The end of a range that gives only its last octet (`192.0.2.240-250`) or its last group (`2001:db8::10-1f`).
fn short_end(first: IpAddr, end: &str) -> Option<IpAddr> {
    let end = end.strip_prefix('.').unwrap_or(end);
    if !end.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    match first {
        IpAddr::V4(first) => {
            let [a, b, c, _] = first.octets();
            Some(Ipv4Addr::new(a, b, c, end.parse().ok()?).into())
        }
        IpAddr::V6(first) => {
            let mut groups = first.segments();
            groups[7] = u16::from_str_radix(end, 16).ok()?;
            Some(groups.into())
        }
    }
}

#[cfg(test)]
mod tests;
