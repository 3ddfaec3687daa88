//! Allocations for tests. Every address is from pool `a`.

use crate::address::Allocation;
use crate::address::status::allocation::{Grant, Held};
use std::net::IpAddr;

pub(super) fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

pub(super) fn grant(address: &str) -> Grant {
    Grant { held: vec![Held { address: ip(address), pool: Some("a".to_owned()) }], ..Grant::default() }
}

pub(super) fn keep(address: &str) -> Allocation {
    Allocation::Keep(grant(address))
}
