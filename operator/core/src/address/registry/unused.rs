//! The addresses that have never worked. A Service leaves such an address as soon as its range is removed, because
//! that removal is the correction of a mistake, and there is no client to drain.
//!
//! An address counts only if lbstack has picked it, it lies outside the nodes' subnets, it has had no route, and no host
//! has asked for it by ARP or NDP. A speaker forgets requests when it restarts, so the holders' conditions store the fact,
//! and only a new address can gain it.

use super::Registry;
use crate::address::ServiceKey;
use crate::address::status::allocation::Unused;
use crate::address::status::announced::{Announcements, Usage};
use std::net::IpAddr;

impl Registry {
    /// Takes the fact from the condition of a Service that is about to claim the address. All holders must have it.
    pub(crate) fn resume_unused(&mut self, key: &ServiceKey, address: IpAddr) {
        if !self.stores_unused(key, address) {
            self.unused.remove(&address);
        } else if self.addresses.holders_of(address).is_empty() {
            self.unused.insert(address);
        }
    }

    /// Compares an address with the speakers' reports, before they end its trial.
    pub(super) fn review_unused(&mut self, address: IpAddr, usage: &Usage, reports: &Announcements) {
        let is_unused = match usage {
            Usage::Probed => reports.is_unasked(address),
            Usage::Routed | Usage::OpenToClients => false,
            Usage::Unknown if reports.is_withheld_off_subnet(address) => true,
            Usage::Unknown | Usage::Foreign(_) => return,
        };

        // A new fact shares the write of the condition `Announced`, so it needs a decision only if the holders must move.
        let needs_decision = if is_unused && self.trials.is_picked(address) && self.unused.insert(address) {
            self.addresses.pool_offering(address).is_none()
        } else if !is_unused && self.unused.remove(&address) {
            self.addresses.holders_of(address).iter().any(|holder| self.stores_unused(holder, address))
        } else {
            return;
        };
        self.addresses.changes += 1;
        if needs_decision {
            self.decide_for_holders(address);
        }
    }

    fn stores_unused(&self, key: &ServiceKey, address: IpAddr) -> bool {
        let message = self.records.get(key).and_then(|record| record.facts.status.allocated_message.as_deref());
        message.is_some_and(|message| Unused(address).is_in(message))
    }
}
