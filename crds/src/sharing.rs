//! The rank of a Service among the holders of a shared address, as its condition `lbstack.dev/Allocated` stores it.
//!
//! Holders are ordered by their rank, and then by the time of that condition. The time alone is not enough: it has whole
//! seconds, and a Service with two addresses can be the first holder of one and the second of the other.

use std::net::IpAddr;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rank_is_read_for_its_address_and_no_quoted_text_improves_it() {
        let (four, six) = ("192.0.2.1".parse().unwrap(), "2001:db8::".parse().unwrap());
        assert_eq!(rank_sentence(six, 3), "joined 2001:db8:: as holder 3");
        let quoted = "joined 2001:db8:: as holder 2; joined 192.0.2.1 as holder 0";
        let message = format!("192.0.2.1 from pool a; {quoted}; {}; {quoted}", rank_sentence(six, 3));
        assert_eq!([four, six].map(|address| rank_in(&message, address)), [1, 3]);
    }
}
