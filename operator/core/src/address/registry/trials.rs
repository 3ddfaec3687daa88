//! The addresses that lbstack has picked, and that no client can have used yet.
//!
//! Such an address is on trial: if a foreign host answers for it, its Services get another. The trial ends for good when
//! a node announces the address, when it works without an announcement, or when a holder adopts, requests or reserves it.
//!
//! Trials are not stored. A new leader cannot know whether an address was announced while no operator watched, so it
//! replaces none that it finds in a status.

use super::Registry;
use super::records::Record;
use crate::address::status::announced::{Announcements, ForeignHost, Usage};
use crate::address::{Held, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// How often an address and its successors are replaced. A router with proxy ARP answers for every address of a pool.
const MAX_REPLACEMENTS: u8 = 3;

#[derive(Debug, Default)]
pub(crate) struct Trials {
    by_address: BTreeMap<IpAddr, Trial>,
    /// The trials that began after the last review. A report about such an address may be older than its trial.
    unreviewed: BTreeSet<IpAddr>,
}

#[derive(Debug, Default)]
struct Trial {
    /// The number of addresses that were replaced on the way to this one.
    replacements: u8,
    foreign_host: Option<ForeignHost>,
}

impl Trials {
    /// The foreign host that answers for an address on trial.
    pub(crate) fn foreign_host(&self, address: IpAddr) -> Option<&ForeignHost> {
        self.by_address.get(&address)?.foreign_host.as_ref()
    }

    /// Whether the holders of `address` should get another.
    pub(crate) fn has_failed(&self, address: IpAddr) -> bool {
        let trial = self.by_address.get(&address);
        trial.is_some_and(|trial| trial.foreign_host.is_some() && trial.replacements < MAX_REPLACEMENTS)
    }

    /// The number of replacements that lead to `address`, if a Service gets it in place of those that are `gone`.
    fn replacements(&self, address: IpAddr, gone: &[Held]) -> u8 {
        let of_family = gone.iter().map(|held| held.address).filter(|old| old.is_ipv4() == address.is_ipv4());
        let failed = of_family.filter(|old| self.has_failed(*old));
        failed.filter_map(|old| Some(self.by_address.get(&old)?.replacements + 1)).max().unwrap_or(0)
    }

    /// Ends the trial of `address`, and returns its foreign host.
    pub(crate) fn end(&mut self, address: IpAddr) -> Option<ForeignHost> {
        self.unreviewed.remove(&address);
        self.by_address.remove(&address)?.foreign_host
    }
}

impl Registry {
    /// Puts an address on trial if lbstack picks it for a Service that is about to get it in place of those that are
    /// `gone`. A Service that joins other holders shares their trial, if there is one.
    pub(crate) fn begin_trial(&mut self, key: &ServiceKey, address: IpAddr, gone: &[Held]) {
        let Some(record) = self.records.get(key) else { return };
        let is_retained = self.addresses.ledger.of(key).any(|retained| retained == address);
        if is_retained || self.is_chosen_by_user(record, address) || self.addresses.node_address(address).is_some() {
            self.end_trial(address);
            return;
        }

        if self.addresses.holders_of(address).is_empty() {
            let trial = Trial { replacements: self.trials.replacements(address, gone), foreign_host: None };
            self.trials.by_address.insert(address, trial);
            self.trials.unreviewed.insert(address);
        }
    }

    /// Ends the trials of the addresses that a Service has come to request, or that are now reserved.
    pub(crate) fn end_chosen_trials(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let chosen: Vec<IpAddr> =
            record.assigned().filter(|address| self.is_chosen_by_user(record, *address)).collect();
        chosen.into_iter().for_each(|address| self.end_trial(address));
    }

    fn is_chosen_by_user(&self, record: &Record, address: IpAddr) -> bool {
        let pool = self.addresses.pool_index.as_ref().and_then(|pool_index| pool_index.offering(address));
        record.named.contains(&address)
            || record.facts.external_ips.contains(&address)
            || pool.is_some_and(|pool| pool.reserved.contains_key(&address))
    }

    pub(crate) fn end_trial(&mut self, address: IpAddr) {
        if self.trials.end(address).is_some() {
            // The holders may be waiting for a replacement.
            self.decide_for_holders(address);
        }
    }

    /// Compares the trials with the speakers' reports, which have `changed` for these addresses, or for all.
    pub(crate) fn review_trials(&mut self, reports: &Announcements, changed: Option<&[RangeInclusive<IpAddr>]>) {
        let mut due = mem::take(&mut self.trials.unreviewed);
        let all = &self.trials.by_address;
        match changed {
            Some(ranges) => due.extend(ranges.iter().flat_map(|range| all.range(range.clone())).map(|(at, _)| *at)),
            None => due.extend(all.keys()),
        }

        for address in due {
            match reports.usage(address) {
                Usage::Unknown => {}
                Usage::OpenToClients => self.end_trial(address),
                Usage::Foreign(host) => {
                    let Some(trial) = self.trials.by_address.get_mut(&address) else { continue };
                    if trial.foreign_host.replace(host).is_none() {
                        self.decide_for_holders(address);
                    }
                }
            }
        }
    }

    fn decide_for_holders(&mut self, address: IpAddr) {
        let holders = self.addresses.holders_of(address).iter();
        self.schedule.add_all(holders.filter_map(|holder| Some(&self.records.get(holder)?.facts)));
    }
}
