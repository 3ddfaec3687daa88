//! The new addresses that no conflict probe has cleared, and the trials of those that lbstack has picked.
//!
//! An address is tentative from its allocation until a node announces it, or has probed for it without a reply. It
//! becomes tentative again if a foreign host answers for it while no node announces it or has a route ready. Speakers
//! send no route to a tentative address in the nodes' subnets.
//!
//! A tentative address that lbstack has picked is also on trial: if a foreign host answers for it, its Services get
//! another. The trial ends for good when clients may have used the address, or when a holder requests or reserves it.
//!
//! The holders' conditions store both facts ([`crds::tentative`]), so a new leader continues. The end of either causes a
//! write only if routes wait for it. Otherwise it shares the write of the condition `Announced`.

use super::Registry;
use super::records::Record;
use crate::address::status::announced::{Announcements, ForeignHost, Usage};
use crate::address::{Held, ServiceKey};
use crds::tentative::Tentative;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// How often an address and its successors are replaced. A router with proxy ARP answers for every address of a pool.
const MAX_REPLACEMENTS: u8 = 3;

#[derive(Debug, Default)]
pub(crate) struct Trials {
    tentative: BTreeSet<IpAddr>,
    /// The tentative addresses that are on trial.
    by_address: BTreeMap<IpAddr, Trial>,
    /// The picked addresses whose trial has ended although no node has announced them, because no advertisement does.
    unadvertised: BTreeSet<IpAddr>,
    /// The picks that their Services are giving up for other pools, with the Unix time since which picks count as new.
    abandoned: BTreeMap<IpAddr, i64>,
    /// The addresses that became tentative after the last review. A report about one may be older than that.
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

    /// Whether lbstack has picked an address, and no node has announced it yet.
    pub(super) fn is_picked(&self, address: IpAddr) -> bool {
        self.by_address.contains_key(&address) || self.unadvertised.contains(&address)
    }

    /// The addresses that lbstack has picked, and that no node has announced.
    pub(crate) fn picks(&self) -> impl Iterator<Item = IpAddr> {
        self.by_address.keys().chain(&self.unadvertised).copied()
    }

    /// `Some` if the address is a pick that its Service is giving up. Picks since this Unix time are new.
    pub(crate) fn abandoned_since(&self, address: IpAddr) -> Option<i64> {
        self.abandoned.get(&address).copied()
    }

    /// The number of replacements that lead to `address`, if a Service gets it in place of those that are `gone`.
    fn replacements(&self, address: IpAddr, gone: &[Held]) -> u8 {
        let of_family = gone.iter().map(|held| held.address).filter(|old| old.is_ipv4() == address.is_ipv4());
        let failed = of_family.filter(|old| self.has_failed(*old));
        failed.filter_map(|old| Some(self.by_address.get(&old)?.replacements + 1)).max().unwrap_or(0)
    }

    /// What the conditions of the holders store about `address`; `None` unless it is tentative.
    pub(crate) fn stored(&self, address: IpAddr) -> Option<Tentative> {
        let trial = self.by_address.get(&address).map(|trial| trial.replacements + 1);
        self.tentative.contains(&address).then_some(Tentative { address, trial })
    }

    /// `replacements` is `None` if the address is not on trial.
    fn begin(&mut self, address: IpAddr, replacements: Option<u8>) {
        self.tentative.insert(address);
        self.unreviewed.insert(address);
        self.by_address.extend(replacements.map(|replacements| (address, Trial { replacements, foreign_host: None })));
    }

    /// Makes `address` an ordinary one, and returns the foreign host of its trial.
    pub(crate) fn forget(&mut self, address: IpAddr) -> Option<ForeignHost> {
        self.tentative.remove(&address);
        self.unreviewed.remove(&address);
        self.unadvertised.remove(&address);
        self.abandoned.remove(&address);
        self.by_address.remove(&address)?.foreign_host
    }
}

impl Registry {
    /// Makes an address tentative that a Service is about to get in place of those that are `gone`, and puts it on trial
    /// if lbstack has picked it. A Service that joins other holders shares their state.
    pub(crate) fn begin_trial(&mut self, key: &ServiceKey, address: IpAddr, gone: &[Held]) {
        self.trials.abandoned.remove(&address);
        let Some(record) = self.records.get(key) else { return };
        if self.addresses.node_address(address).is_some() {
            return self.clear(address);
        }

        let is_retained = self.addresses.ledger.of(key).any(|retained| retained == address);
        let is_picked = !is_retained && !self.is_chosen_by_user(record, address);
        if self.addresses.holders_of(address).is_empty() {
            self.trials.begin(address, is_picked.then(|| self.trials.replacements(address, gone)));
        } else if !is_picked {
            self.end_trial(address);
        }
    }

    /// Takes the state of an address from the condition of a Service that is about to claim it. The state lasts only if
    /// all holders have it, because a write may have reached only some of them.
    pub(crate) fn resume_trial(&mut self, key: &ServiceKey, address: IpAddr) {
        let message = self.records.get(key).and_then(|record| record.facts.status.allocated_message.as_deref());
        let stored = Tentative::all_in(message.unwrap_or_default()).find(|stored| stored.address == address);
        match stored {
            None => self.clear(address),
            Some(Tentative { trial, .. }) if self.addresses.holders_of(address).is_empty() => {
                self.trials.begin(address, trial.map(|number| number.saturating_sub(1).min(MAX_REPLACEMENTS)));
            }
            Some(Tentative { trial: None, .. }) => self.end_trial(address),
            Some(Tentative { trial: Some(_), .. }) => {}
        }
    }

    /// Ends the trials of the addresses that a Service has come to request, or that are now reserved.
    pub(crate) fn end_chosen_trials(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let chosen: Vec<IpAddr> =
            record.assigned().filter(|address| self.is_chosen_by_user(record, *address)).collect();
        chosen.into_iter().for_each(|address| self.end_trial(address));
    }

    /// Whether an address is picked and unannounced, and all its holders have got it since this Unix time.
    pub(crate) fn is_new_pick(&self, address: IpAddr, since: i64) -> bool {
        let mut holders = self.addresses.holders_of(address).iter().filter_map(|holder| self.records.get(holder));
        self.trials.is_picked(address) && holders.all(|it| it.facts.status.allocated_at.is_none_or(|at| at >= since))
    }

    /// Notes which of the addresses that a Service releases are new picks. Nobody knows them, so they are not retained.
    pub(crate) fn abandon_picks(&mut self, released: &[IpAddr], since: i64) {
        for address in released {
            if self.is_new_pick(*address, since) && !self.trials.has_failed(*address) {
                self.trials.abandoned.insert(*address, since);
            }
        }
    }

    fn is_chosen_by_user(&self, record: &Record, address: IpAddr) -> bool {
        let pool = self.addresses.pool_index.as_ref().and_then(|pool_index| pool_index.offering(address));
        record.named.contains(&address)
            || record.facts.external_ips.contains(&address)
            || pool.is_some_and(|pool| pool.reserved.contains_key(&address))
    }

    /// Ends the trial of an address, which stays tentative.
    fn end_trial(&mut self, address: IpAddr) {
        self.trials.unadvertised.remove(&address);
        if self.trials.by_address.remove(&address).is_some_and(|trial| trial.foreign_host.is_some()) {
            // The holders may be waiting for a replacement.
            self.decide_for_holders(address);
        }
    }

    fn clear(&mut self, address: IpAddr) {
        self.end_trial(address);
        self.trials.forget(address);
    }

    /// Compares the tentative addresses with the speakers' reports, which have `changed` for these addresses, or for all.
    pub(crate) fn review_trials(&mut self, reports: &Announcements, changed: Option<&[RangeInclusive<IpAddr>]>) {
        let mut due = mem::take(&mut self.trials.unreviewed);
        for all in [&self.trials.tentative, &self.unused] {
            match changed {
                Some(ranges) => due.extend(ranges.iter().flat_map(|range| all.range(range.clone()))),
                None => due.extend(all),
            }
        }
        due.extend(reports.in_use().flat_map(|range| self.addresses.holders.range(range)).map(|(address, _)| *address));

        for address in due {
            let usage = reports.usage(address);
            self.review_unused(address, &usage, reports);
            match usage {
                Usage::Unknown => {}
                Usage::OpenToClients => {
                    let is_unadvertised = self.trials.is_picked(address) && reports.lacks_advertisement(address);
                    self.end_trial(address);
                    self.trials.unadvertised.extend(is_unadvertised.then_some(address));
                }
                Usage::Routed => self.clear(address),
                Usage::Probed => {
                    if self.trials.tentative.contains(&address) && self.may_be_routed(address) {
                        self.decide_for_holders(address);
                    }
                    self.clear(address);
                }
                // A router's pause must not end the routes that an address had.
                Usage::Foreign(_) if !self.trials.tentative.contains(&address) && reports.awaits_session(address) => {}
                Usage::Foreign(host) => {
                    let is_tentative_again = self.trials.tentative.insert(address);
                    let trial = self.trials.by_address.get_mut(&address);
                    if trial.is_some_and(|trial| trial.foreign_host.replace(host).is_none()) || is_tentative_again {
                        self.decide_for_holders(address);
                    }
                }
            }
        }
    }

    fn may_be_routed(&self, address: IpAddr) -> bool {
        self.pool_of(address).is_some_and(|pool| self.audiences.has_router(pool))
    }

    pub(crate) fn decide_for_holders(&mut self, address: IpAddr) {
        let holders = self.addresses.holders_of(address).iter();
        self.schedule.add_all(holders.filter_map(|holder| Some(&self.records.get(holder)?.facts)));
    }
}
