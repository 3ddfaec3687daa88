//! Decides which Service holds which address.
//!
//! The caller first passes in all observations and then calls [`Allocator::settle`]. It adopts the addresses in Service
//! statuses (claims), then serves the Services that request a specific address, then all others. Each group is ordered
//! by age and name, so the order of the observations does not affect the result.
//!
//! The steps of a round are `claim`, `eviction`, then `choice` and `outcome` for each Service, and `exchange`.
//!
//! A released address is not allocated again until its former holder's status has been observed without it.

use self::eviction::Evictions;
use self::exchange::Exchanges;
use self::outcome::Decider;
use self::settings::Settings;
use super::input::facts::{ServiceFacts, StatusFacts, Turn};
use super::input::request;
use super::registry::Registry;
use super::registry::audience::Audiences;
use super::registry::blocked::{Blocker, configured, possible_subnet_addresses, reported};
use super::registry::ledger::{Ledger, MACHINES};
use super::registry::overwrites::Overwrites;
use super::registry::pool_index::PoolIndex;
use super::status::announced::{Announcements, ForeignHost};
use super::{Allocation, Holdings, ServiceKey};
use crds::condition::WaitingReason;
use crds::configuration::Content;
use crds::tentative::Tentative;
use crds::{Configuration, SpeakerStatus};
use k8s_openapi::jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Instant;

mod choice;
mod claim;
mod eviction;
mod exchange;
mod outcome;
mod remarks;
mod renumbering;
mod settings;
mod snapshot;

/// How long after a Service its pool may arrive. Flux and Helm apply Services before custom resources.
const PICK_AGAIN_SECONDS: i64 = 30;

/// Decides which Service holds which address.
#[derive(Debug, Default)]
pub struct Allocator {
    settings: Settings,
    registry: Registry,
    evictions: Evictions,
    exchanges: Exchanges,
}

impl Allocator {
    /// Activates a configuration. Number 0 means that there is none.
    ///
    /// Services lose addresses only with `onRemoval: Release`, or if there is no configuration and the last one had
    /// `onDeletion: Clear`.
    pub fn configure(&mut self, configuration: &Configuration) {
        self.settings.configure(configuration);
        self.evictions.around_configuration(
            &mut self.registry,
            |Registry { addresses, audiences, records, .. }| {
                addresses.changes += 1;
                *audiences = Audiences::read(&configuration.content);
                if configuration.number == 0 {
                    addresses.pool_index = None;
                } else {
                    addresses.lay_out(PoolIndex::read(&configuration.content), records);
                }
            },
        );
        let settings = configured(&configuration.content);
        self.unblock(|source| matches!(source, Blocker::Setting(_)) && !settings.contains_key(source));
        settings.into_iter().for_each(|(source, addresses)| self.block(source, addresses));
        self.decide_for_all();
    }

    fn decide_for_all(&mut self) {
        self.registry.schedule.add_all(self.registry.records.iter().map(|record| &record.facts));
    }

    /// Sets the labels of a namespace, or `None` if it was deleted. Its Services keep their addresses but get a new
    /// decision, because the labels determine which pools serve them.
    pub fn namespace(&mut self, name: &str, labels: Option<BTreeMap<String, String>>) {
        let before = self.settings.namespaces.get(name);
        if before == labels.as_ref() {
            return;
        }
        match labels {
            Some(labels) => self.settings.namespaces.insert(name.to_owned(), labels),
            None => self.settings.namespaces.remove(name),
        };
        self.registry.decide_for_namespace(name);
    }

    /// Pauses or resumes allocating new addresses. Services keep theirs, and claims are adopted as usual.
    pub fn wait_for_speakers(&mut self, waits: bool) {
        if mem::replace(&mut self.settings.waits_for_speakers, waits) != waits {
            self.decide_for_all();
        }
    }

    /// Postpones or resumes the decisions for new Services. Returns whether they have resumed.
    pub fn wait_for_pools(&mut self, waits: bool) -> bool {
        let resumes = mem::replace(&mut self.settings.waits_for_pools, waits) && !waits;
        if resumes {
            let new =
                self.registry.records.iter().filter(|record| record.facts.load_balancer && record.held.is_empty());
            self.registry.schedule.add_all(new.map(|record| &record.facts));
        }
        resumes
    }

    /// Lets the next round replace the addresses that lbstack has just picked, and that no node has announced. Call it
    /// when the pools have changed.
    pub fn pick_again(&mut self, now: Timestamp) {
        self.settings.picks_again_since.get_or_insert(now.as_second() - PICK_AGAIN_SECONDS);
    }

    /// Lets the next round release those addresses instead. Their Services then wait for the pools, like new ones.
    pub fn take_back_picks(&mut self, now: Timestamp) {
        self.pick_again(now);
        self.settings.takes_back_picks = true;
        for address in Vec::from_iter(self.registry.trials.picks()) {
            self.registry.decide_for_holders(address);
        }
    }

    /// Offers an abandoned pick to the holder of the next new one, which would have got it from the whole commit.
    fn close_gap(&mut self, gap: IpAddr, since: i64) {
        let registry = &self.registry;
        let may_move =
            |pick: &IpAddr| registry.trials.abandoned_since(*pick).is_none() && registry.is_new_pick(*pick, since);
        if let Some(next) = registry.trials.picks().filter(|pick| *pick > gap).filter(may_move).min() {
            self.settings.picks_again_since.get_or_insert(since);
            self.registry.decide_for_holders(next);
        }
    }

    /// The address that `onRemoval: Renumber` would give in place of each present one, if `wanted` replaced `active`.
    pub(crate) fn successors(&self, active: &Content, wanted: &Content) -> BTreeMap<IpAddr, IpAddr> {
        let [under_way, mut all] =
            [active, wanted].map(|it| renumbering::successors(&self.registry, &self.settings, it));
        all.retain(|address, _| !under_way.contains_key(address));
        all
    }

    /// Replaces the set of addresses that `source` blocks.
    pub fn block(&mut self, source: Blocker, addresses: BTreeSet<IpAddr>) {
        self.registry.block(source, addresses);
    }

    /// Removes the sources for which `gone` returns true, such as deleted Nodes and speakers.
    pub fn unblock(&mut self, gone: impl Fn(&Blocker) -> bool) {
        for source in self.registry.addresses.blocked.sources(gone) {
            self.block(source, BTreeSet::new());
        }
    }

    /// Records a deleted Node. The machine may return, so its addresses are retained and are allocated last.
    pub fn node_gone(&mut self, name: &str) {
        let Registry { addresses, schedule, .. } = &mut self.registry;
        let node = Blocker::Node(name.to_owned());
        let unheld = addresses.blocked.of(&node).filter(|address| !addresses.holders.contains_key(address));
        for address in unheld.collect::<Vec<_>>() {
            addresses.retain_for(address, &ServiceKey::new(MACHINES, name), schedule);
        }
        self.unblock(|source| matches!(source, Blocker::Node(of) | Blocker::Supposed(of) if of == name));
    }

    /// Blocks every possible network or broadcast address of the nodes whose subnets are unknown. The block lasts until
    /// the source [`Blocker::Supposed`] is removed.
    pub fn suppose_subnets(&mut self) {
        for (node, addresses) in self.registry.addresses.blocked.nodes_without_subnet() {
            let supposed = addresses.into_iter().flat_map(possible_subnet_addresses).collect();
            self.registry.block(Blocker::Supposed(node), supposed);
        }
    }

    /// Replaces the addresses that the speaker of `node` blocks. `None` means that it has no status or was deleted.
    pub fn speaker(&mut self, node: &str, status: Option<&SpeakerStatus>) {
        let sources = status.map(|status| reported(node, status)).unwrap_or_default();
        let has_subnet = sources.keys().any(|source| matches!(source, Blocker::Subnet { .. }));
        self.unblock(|source| {
            let is_outdated = source.reporter() == Some(node) && !sources.contains_key(source);
            is_outdated || (has_subnet && matches!(source, Blocker::Supposed(of) if of == node))
        });
        sources.into_iter().for_each(|(source, addresses)| self.registry.block(source, addresses));
    }

    /// Applies the speakers' reports, which have `changed` for these addresses, or for all. Services get another address
    /// if a foreign host answers for one that lbstack has picked and that no client can have used.
    pub fn handle_reports(&mut self, reports: &Announcements, changed: Option<&[RangeInclusive<IpAddr>]>) {
        self.registry.review_trials(reports, changed);
    }

    /// The tentative addresses of a Service, which its condition must store.
    #[must_use]
    pub fn tentative(&self, key: &ServiceKey) -> Vec<Tentative> {
        self.held(key).filter_map(|address| self.registry.trials.stored(address)).collect()
    }

    /// The addresses of a Service that have never worked, which its condition must store too.
    pub fn unused(&self, key: &ServiceKey) -> impl Iterator<Item = IpAddr> {
        self.held(key).filter(|address| self.registry.unused.contains(address))
    }

    /// The foreign host because of which `address` is being replaced.
    #[must_use]
    pub fn replaced_for(&self, address: IpAddr) -> Option<&ForeignHost> {
        let trials = &self.registry.trials;
        trials.foreign_host(address).filter(|_| trials.has_failed(address))
    }

    /// Restores the ledger after a restart. Entries for addresses that are held again are dropped.
    pub fn remember(&mut self, ledger: Ledger) {
        self.registry.addresses.remember(ledger, &mut self.registry.schedule);
    }

    /// Merges a backup that was restored after the start. No Service moves. The backup decides for whom a free address is
    /// retained, unless its Service has another address by now and the entry would only displace a useful one.
    pub fn merge(&mut self, backup: &Ledger) {
        let addresses = &self.registry.addresses;
        let mut merged = addresses.ledger.clone();
        merged.merge(backup, |address, service| {
            let has_another = self.held(service).any(|held| held.is_ipv4() == address.is_ipv4());
            let displaces = has_another && addresses.ledger.since(address).is_some();
            !displaces && !addresses.holders.contains_key(&address)
        });
        self.remember(merged);
    }

    /// Records the current state of a Service, from a watch event or the response to a write. The caller must never
    /// pass an older state after a newer one.
    pub fn observe(&mut self, facts: ServiceFacts, now: Instant) {
        let key = facts.key.clone();
        let has_new_terms = self.registry.sharing.learn(&facts);
        let external: BTreeSet<IpAddr> = facts.external_ips.iter().copied().collect();
        let record = self.registry.records.get_or_insert(&key);
        // Most Services have neither, and skipping the work keeps a burst of new Services fast.
        let has_external = !external.is_empty() || !record.facts.external_ips.is_empty();
        let has_status = !facts.status.addresses.is_empty() || !record.facts.status.addresses.is_empty();
        let has_new_ports = record.facts.ports != facts.ports;
        let turn = facts.turn();
        let is_another = record.facts.created != facts.created;
        if is_another {
            // The Service was deleted and recreated, so it loses its place in the queue.
            let former = record.facts.turn();
            self.registry.schedule.remove(&former, &mem::take(&mut record.awaited));
            self.evictions.remove(&former, Some(&turn));
            // The status of a recreated Service does not count as an overwrite.
            record.overwrites = Overwrites::default();
            record.facts.status = StatusFacts::default();
        }
        let assigned: Vec<IpAddr> = record.assigned().collect();
        record.overwrites.watch(&record.facts, &facts, &assigned, now);
        let named = request::named_addresses(&facts);
        self.registry.named.replace(&record.named, &named);
        record.named = named;
        let former_labels = mem::replace(&mut record.facts, facts).labels;
        let has_new_labels = !assigned.is_empty() && former_labels != record.facts.labels;
        let selection = |labels| self.registry.audiences.selection(labels);
        let has_new_selection = has_new_labels && selection(&former_labels) != selection(&record.facts.labels);
        // The holdings have the labels, for the guard.
        self.registry.addresses.changes += u64::from(has_new_labels);
        let is_first = !mem::replace(&mut record.is_observed, true) || is_another;
        self.registry.schedule.observe(is_first.then(|| turn.clone()), has_status || !record.holds_nothing());
        if has_new_terms {
            self.evictions.note(turn);
            self.registry.reindex_shared(&key);
            // Different Services may now share its external IPs.
            for address in &external {
                self.registry.addresses.offer_if_pooled(*address, &mut self.registry.schedule);
            }
        }
        if has_new_selection {
            self.evictions.handle_new_selection(&mut self.registry, &key);
        }
        if has_new_ports && (has_status || has_external || !assigned.is_empty()) {
            self.evictions.handle_new_ports(&mut self.registry, &key);
        }
        if has_external {
            self.registry.block(Blocker::ExternalIp(key.clone()), external);
        }
        if has_status {
            self.registry.block_foreign_status(&key);
        }
    }

    /// Removes a deleted Service and releases its addresses.
    pub fn forget(&mut self, key: &ServiceKey) {
        let Some(record) = self.registry.records.remove(key) else { return };
        let turn = record.facts.turn();
        self.registry.schedule.remove(&turn, &[]);
        self.evictions.remove(&turn, None);
        let assigned: Vec<IpAddr> = record.assigned().collect();
        self.registry.count_out(key, &assigned);
        for address in assigned.into_iter().chain(record.leaving.iter().copied()) {
            self.registry.drop_holder(address, key);
        }
        self.registry.schedule.set_awaited(&turn, &record.awaited, &[]);
        self.registry.named.replace(&record.named, &[]);
        self.registry.sharing.forget(key);
        self.exchanges.forget(&mut self.registry, key);
        self.registry.block(Blocker::ExternalIp(key.clone()), BTreeSet::new());
        self.registry.block(Blocker::Status(key.clone()), BTreeSet::new());
    }

    /// Records that no status write is pending for a Service. This frees the addresses that it released and that are
    /// gone from its status.
    pub fn settled(&mut self, key: &ServiceKey) {
        let Some(record) = self.registry.records.get_mut(key) else { return };
        let status = &record.facts.status.addresses;
        let freed: Vec<IpAddr> = record.leaving.extract_if(.., |address| !status.contains(address)).collect();
        if !freed.is_empty() {
            // It may now count as a new Service, which has to wait until its namespace is known.
            self.registry.schedule.add(record.facts.turn());
        }
        for address in freed {
            let abandoned_since = self.registry.trials.abandoned_since(address);
            self.registry.drop_holder(address, key);
            if let Some(since) = abandoned_since {
                self.close_gap(address, since);
            }
        }
    }

    /// Decides for every Service that a change affects. The order is: claims, evictions from shared addresses, Services
    /// that are no longer served, Services that request a specific address, and all others.
    pub fn settle(&mut self, now: Timestamp) -> Vec<(ServiceKey, Allocation)> {
        let (turns, has_claims) = self.registry.schedule.take();
        // A burst of new Services has no claims and releases nothing, so it skips this step.
        let (ending, mut remaining) =
            if has_claims { claim::adopt_all(&mut self.registry, &self.settings, turns) } else { (Vec::new(), turns) };
        let mut displaced = self.evictions.run(&mut self.registry, now);
        displaced.retain(|turn| !ending.contains(turn));
        let mut allocations = Vec::with_capacity(ending.len() + remaining.len());
        self.decide_in_order(ending, now, &mut allocations);
        // The addresses that were just released are available to the Services that follow.
        let helped = self.registry.schedule.queue.take();
        if !helped.is_empty() || !displaced.is_empty() {
            remaining.extend(helped);
            remaining.extend(displaced);
            remaining.sort_unstable();
            remaining.dedup();
        }
        let (named, unnamed) = remaining.into_iter().partition(|(_, key)| self.names_address(key));
        self.decide_in_order(named, now, &mut allocations);
        self.decide_in_order(unnamed, now, &mut allocations);
        self.exchanges.advance(&mut self.registry, &self.settings);
        self.settings.takes_back_picks = false;
        if !self.settings.waits_for_speakers {
            self.settings.picks_again_since = None;
        }
        allocations
    }

    fn names_address(&self, key: &ServiceKey) -> bool {
        let record = self.registry.records.get(key);
        record.is_some_and(|record| !record.named.is_empty() || !record.facts.external_ips.is_empty())
    }

    fn decide_in_order(&mut self, turns: Vec<Turn>, now: Timestamp, allocations: &mut Vec<(ServiceKey, Allocation)>) {
        let mut decider =
            Decider { registry: &mut self.registry, settings: &self.settings, evictions: &self.evictions };
        for turn in turns {
            if let Some(allocation) = decider.decide_for(&turn, now) {
                self.exchanges.note(&turn.1, allocation.waits_for() == Some(WaitingReason::AddressHeld));
                allocations.push((turn.1, allocation));
            }
        }
    }

    /// The next time at which [`Allocator::expire`] must be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.registry.schedule.next_deadline()
    }

    /// Releases the retiring addresses that have expired, and schedules the evictions that are due.
    pub fn expire(&mut self, now: Timestamp) {
        while let Some(key) = self.registry.schedule.pop_expired(now) {
            let Some(record) = self.registry.records.get_mut(&key) else { continue };
            let over = record.retiring.extract_if(.., |old| old.until <= now).map(|old| old.held.address);
            let over: Vec<IpAddr> = over.collect();
            self.registry.schedule.add(record.facts.turn());
            self.registry.leave(&key, &over);
        }
    }

    /// Whether [`Allocator::settle`] has anything to decide.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.registry.schedule.is_empty()
    }

    /// Increases whenever [`Allocator::holdings`] changes, so that the caller can skip an unchanged snapshot.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.registry.addresses.changes
    }

    /// Takes a snapshot of all held addresses. [`crate::address::Announcements::fill`] adds the announcements.
    #[must_use]
    pub fn holdings(&self) -> Holdings {
        snapshot::holdings(&self.registry)
    }

    /// The last holders of released addresses, which the caller stores across restarts.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.registry.addresses.ledger
    }

    /// The data of the ledger's ConfigMap: the retained addresses and the held ones.
    #[must_use]
    pub fn ledger_data(&self) -> BTreeMap<String, String> {
        let holders =
            self.registry.addresses.holders.iter().flat_map(|(address, keys)| keys.iter().map(|key| (*address, key)));
        self.ledger().write_with(holders.filter(|(address, key)| self.held(key).any(|held| held == *address)))
    }

    /// The last observed state of a Service.
    #[must_use]
    pub fn facts(&self, key: &ServiceKey) -> Option<&ServiceFacts> {
        self.registry.records.get(key).map(|record| &record.facts)
    }

    /// The current addresses of a Service, in the order of its status.
    pub fn held(&self, key: &ServiceKey) -> impl Iterator<Item = IpAddr> {
        self.registry.records.get(key).into_iter().flat_map(|record| record.held.iter().map(|held| held.address))
    }

    /// The Services that hold an address in this range.
    pub fn holders_in(&self, range: RangeInclusive<IpAddr>) -> impl Iterator<Item = &ServiceKey> {
        self.registry.addresses.holders.range(range).flat_map(|(_, holders)| holders)
    }
}

#[cfg(test)]
pub(crate) mod tests;
