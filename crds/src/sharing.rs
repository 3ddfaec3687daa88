//! What a Service's condition `lbstack.dev/Allocated` stores about a shared address, for the operator and the speakers.
//!
//! Holders are ordered by their rank, and then by the time of that condition. The time alone is not enough: it has whole
//! seconds, and a Service with two addresses can be the first holder of one and the second of the other.

use std::net::IpAddr;

use resolved::Selection;

/// The rank of a holder whose condition states none.
pub const FIRST_RANK: u32 = 1;

/// The sentence that stores a rank. The operator and the speakers read it, so it must not change.
#[must_use]
pub fn rank_sentence(address: IpAddr, rank: u32) -> String {
    format!("joined {address} as holder {rank}")
}

/// Reads the rank for `address` from the condition's message. The message also quotes annotations, so the highest number
/// counts, and the author of a Service cannot improve it.
#[must_use]
pub fn rank_in(message: &str, address: IpAddr) -> u32 {
    let read = |sentence: &str| {
        let (joined, rank) = sentence.strip_prefix("joined ")?.split_once(" as holder ")?;
        if joined.parse() == Ok(address) { rank.parse().ok() } else { None }
    };
    message.split("; ").filter_map(read).fold(FIRST_RANK, u32::max)
}

/// Precedes the digest of the sharing terms, at the end of the condition's message.
pub const TERMS: &str = "; sharing terms ";

/// Appends the Service's [`Selection`] to the digest of its other sharing terms.
#[must_use]
pub fn terms_with(digest: &str, selection: Selection) -> String {
    format!("{digest}-{:08x}", selection.0)
}

/// Splits stored sharing terms into their digest and the selection under which the operator let the Service share.
/// Releases before 0.10.0 stored no selection.
#[must_use]
pub fn split_terms(terms: &str) -> (&str, Option<Selection>) {
    match terms.split_once('-') {
        Some((digest, selection)) => (digest, u32::from_str_radix(selection, 16).ok().map(Selection)),
        None => (terms, None),
    }
}

/// Reads the selection from the condition's message.
#[must_use]
pub fn selection_in(message: &str) -> Option<Selection> {
    split_terms(message.rsplit_once(TERMS)?.1).1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_is_read_back_and_earlier_terms_have_none() {
        let terms = terms_with("0a1b2c3d", Selection(0xbeef));
        assert_eq!(terms, "0a1b2c3d-0000beef");
        assert_eq!(selection_in(&format!("192.0.2.1 from pool a{TERMS}{terms}")), Some(Selection(0xbeef)));
        assert_eq!(split_terms("0a1b2c3d"), ("0a1b2c3d", None));
    }

    #[test]
    fn rank_is_read_for_its_address_and_no_quoted_text_improves_it() {
        let (four, six) = ("192.0.2.1".parse().unwrap(), "2001:db8::".parse().unwrap());
        assert_eq!(rank_sentence(six, 3), "joined 2001:db8:: as holder 3");
        let quoted = "joined 2001:db8:: as holder 2; joined 192.0.2.1 as holder 0";
        let message = format!("192.0.2.1 from pool a; {quoted}; {}; {quoted}", rank_sentence(six, 3));
        assert_eq!([four, six].map(|address| rank_in(&message, address)), [1, 3]);
    }
}
