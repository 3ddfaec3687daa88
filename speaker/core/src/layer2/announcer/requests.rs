//! Finds the addresses outside this node's subnets for which no host asks.
//!
//! Such an address works only if a router treats it as on-link. That router must ask for it, so a request tells a routed
//! pool from a mistyped range.

use std::net::IpAddr;

use crate::incremental::AddressSet;
use crate::layer2::election::{Announcements, Outcome};

#[derive(Debug, Default)]
pub(super) struct OffSubnetRequests {
    /// The addresses that this node answers for off-subnet, and that no foreign host has requested since it took them.
    pub(super) unasked: AddressSet,
    asked: AddressSet,
}

impl OffSubnetRequests {
    pub(super) fn handle_election(&mut self, elected: &Announcements, addresses: &[IpAddr]) {
        for &address in addresses {
            let outcome = elected.addresses.get(&address).map(|decision| &decision.outcome);
            let is_off_subnet = matches!(outcome, Some(Outcome::Announce { off_subnet: true, .. }));
            if !is_off_subnet {
                self.asked.include(address, false);
            }
            self.unasked.include(address, is_off_subnet && !self.asked.contains(&address));
        }
    }

    /// Takes a request of a foreign host. Returns whether it is the first.
    pub(super) fn handle_request(&mut self, address: IpAddr) -> bool {
        let is_first = self.unasked.contains(&address);
        if is_first {
            self.unasked.include(address, false);
            self.asked.include(address, true);
        }
        is_first
    }
}
