//! The addresses that no conflict probe has cleared yet, as a Service's condition `lbstack.dev/Allocated` stores them.
//!
//! RFC 4862 calls such an address tentative. The operator writes that fact together with the address, so no speaker can
//! send a route before it knows, and the next leader continues the address's trial.

use std::fmt;
use std::net::IpAddr;

const IS_TENTATIVE: &str = " is tentative";
const ON_TRIAL: &str = ", on trial ";

/// An address that another host may be using.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tentative {
    /// The address.
    pub address: IpAddr,
    /// The number of its trial, if lbstack has picked it and may replace it. A Service's first pick has number 1.
    pub trial: Option<u8>,
}

/// Writes the sentence of the condition's message. The operator and the speakers read it, so it must not change.
impl fmt::Display for Tentative {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{IS_TENTATIVE}", self.address)?;
        self.trial.map_or(Ok(()), |number| write!(f, "{ON_TRIAL}{number}"))
    }
}

impl Tentative {
    /// Reads one sentence of the condition's message.
    #[must_use]
    pub fn read(sentence: &str) -> Option<Self> {
        let (address, rest) = sentence.split_once(IS_TENTATIVE)?;
        let trial = if rest.is_empty() { None } else { Some(rest.strip_prefix(ON_TRIAL)?.parse().ok()?) };
        Some(Self { address: address.parse().ok()?, trial })
    }

    /// The tentative addresses in the condition's message.
    pub fn all_in(message: &str) -> impl Iterator<Item = Self> {
        message.split("; ").filter_map(Self::read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_sentences_are_read_back() {
        let requested = Tentative { address: "192.0.2.1".parse().unwrap(), trial: None };
        let picked = Tentative { address: "2001:db8::".parse().unwrap(), trial: Some(2) };
        let stored = "192.0.2.1 is tentative; 2001:db8:: is tentative, on trial 2";
        assert_eq!(format!("{requested}; {picked}"), stored);
        let message = format!("192.0.2.1 from pool a; 192.0.2.9 is tentative too; {stored}; sharing terms 0a1b2c3d");
        assert!(Tentative::all_in(&message).eq([requested, picked]));
    }
}
