//! Separates the Services that may no longer share an address after an edit.
//!
//! Within a namespace, the edited Service moves. Between namespaces, the Service that got the address later moves, so
//! that no tenant can take an address by joining it with a port that its holder will need.

use crate::address::input::facts::Turn;
use crate::address::registry::Registry;
use crate::address::{ServiceFacts, ServiceKey, Yielded};
use k8s_openapi::jiff::Timestamp;
use std::collections::BTreeMap;
use std::mem;
use std::net::IpAddr;
use std::time::Duration;

/// The time that Flux may need to apply all objects of one commit.
const COMMIT_APPLY_TIME: Duration = Duration::from_secs(2);

/// The Services that may have to leave a shared address.
#[derive(Debug, Default)]
pub(super) struct Evictions {
    /// The Services whose sharing terms changed. A time means that the new terms conflict with a partner's, and that
    /// the Service may keep the address until then.
    edited: BTreeMap<Turn, Option<Timestamp>>,
}

impl Evictions {
    /// Records that the sharing terms of a Service changed.
    pub(super) fn note(&mut self, turn: Turn) {
        self.edited.entry(turn).or_default();
    }

    /// Removes a deleted Service. If it was recreated, the `successor` inherits its eviction.
    pub(super) fn remove(&mut self, turn: &Turn, successor: Option<&Turn>) {
        let waits_until = self.edited.remove(turn);
        self.edited.extend(successor.cloned().zip(waits_until));
    }

    /// Whether a Service is waiting to be evicted.
    pub(super) fn is_pending(&self, facts: &ServiceFacts) -> bool {
        !self.edited.is_empty() && self.edited.contains_key(&facts.turn())
    }

    /// Carries out the evictions that are due. If several partners were edited at once, the youngest moves. Returns
    /// the partners that lost an address to an edited Service, which need a new decision.
    pub(super) fn run(&mut self, registry: &mut Registry, now: Timestamp) -> Vec<Turn> {
        let mut displaced = Vec::new();
        for (turn, waits_until) in mem::take(&mut self.edited).into_iter().rev() {
            displaced.extend(self.evict(registry, turn, waits_until, now));
        }
        displaced
    }

    /// On a node's address, the ports are the sharing terms: new ones may evict the Service, or make room for another.
    pub(super) fn handle_new_ports(&mut self, registry: &mut Registry, key: &ServiceKey) {
        let Some(record) = registry.records.get(key) else { return };
        let facts = &record.facts;
        let used = record.assigned().chain(facts.status.addresses.iter().chain(&facts.external_ips).copied());
        let of_nodes: Vec<IpAddr> =
            used.filter(|address| registry.addresses.node_address(*address).is_some()).collect();
        if !of_nodes.is_empty() {
            self.note(facts.turn());
            // The holdings warn about protected ports.
            registry.addresses.changes += 1;
        }
        of_nodes.into_iter().for_each(|address| registry.addresses.offer(address, &mut registry.schedule));
    }

    /// Takes a holder that other advertisements select now, which may give it another audience than its partners have.
    pub(super) fn handle_new_selection(&mut self, registry: &mut Registry, key: &ServiceKey) {
        let Some(record) = registry.records.get(key) else { return };
        let assigned: Vec<IpAddr> = record.assigned().collect();
        self.note(record.facts.turn());
        registry.reindex_shared(key);
        assigned.into_iter().for_each(|address| registry.decide_for_holders(address));
    }

    /// Runs `configure`, and counts the holders of shared addresses as edited whose audience it changes.
    pub(super) fn around_configuration(&mut self, registry: &mut Registry, configure: impl FnOnce(&mut Registry)) {
        let mut before = Vec::new();
        for (address, holders) in registry.addresses.holders.iter().filter(|(_, holders)| holders.len() > 1) {
            before.extend(holders.iter().map(|key| (key.clone(), *address, registry.audience(key, *address))));
        }

        configure(registry);
        for (key, address, audience) in before {
            if let Some(record) = registry.records.get(&key)
                && registry.audience(&key, address) != audience
            {
                self.note(record.facts.turn());
            }
        }
    }

    /// Removes an edited Service from the addresses that it may no longer share, or else the partners that it outranks.
    /// Returns those partners.
    ///
    /// A port conflict evicts it at once, because one Service would receive the other's traffic. Other conflicts wait
    /// for [`COMMIT_APPLY_TIME`], because the same commit may edit the partners too. An older Service also waits for a
    /// younger partner's deadline, so that the younger one moves. `waits_until` is the deadline from an earlier call.
    fn evict(
        &mut self,
        registry: &mut Registry,
        turn: Turn,
        waits_until: Option<Timestamp>,
        now: Timestamp,
    ) -> Vec<Turn> {
        let key = &turn.1;
        let deadline = waits_until.unwrap_or_else(|| now.checked_add(COMMIT_APPLY_TIME).unwrap_or(now));
        let Some(record) = registry.records.get(key) else { return Vec::new() };
        let assigned: Vec<IpAddr> = record.assigned().collect();
        let ports = record.facts.ports.clone();
        let (mut waits, mut displaced) = (None, Vec::new());
        for address in assigned {
            let holders = registry.addresses.holders_of(address);
            // A holder that is releasing the address causes no conflict.
            let remaining: Vec<ServiceKey> =
                holders.iter().filter(|holder| registry.records.is_assigned(holder, address)).cloned().collect();
            let clashes: Vec<_> = registry.clashes(key, address, &remaining).collect();
            let younger = clashes.iter().filter_map(|(partner, _)| self.younger_waits_until(registry, partner, &turn));
            let until = younger.fold(deadline, Timestamp::max);
            let (due, pending): (Vec<_>, Vec<_>) = clashes.into_iter().partition(|(partner, _)| {
                let others = registry.records.get(partner).map(|record| &record.facts.ports);
                now >= until || others.is_some_and(|others| !ports.is_disjoint(others))
            });
            if let Some((partner, clash)) = due.iter().find(|(partner, _)| !registry.outranks(key, partner, address)) {
                give_up(registry, key, Yielded { address, to: (*partner).clone(), why: clash.to_string() });
                continue;
            }

            for (partner, clash) in due {
                give_up(registry, partner, Yielded::to_earlier(address, key, clash));
                displaced.extend(registry.records.get(partner).map(|record| record.facts.turn()));
            }
            if !pending.is_empty() {
                waits = waits.max(Some(until));
            }
        }
        if let Some(until) = waits {
            registry.schedule.add_deadline(until, key);
            self.edited.insert(turn, Some(until));
        } else if waits_until.is_some() {
            // The conflict is over, so the status can now store the new sharing terms.
            registry.schedule.add(turn);
        }
        displaced
    }

    /// The eviction deadline of `partner`, if it is younger than the Service of `turn`.
    fn younger_waits_until(&self, registry: &Registry, partner: &ServiceKey, turn: &Turn) -> Option<Timestamp> {
        let partner = registry.records.get(partner)?.facts.turn();
        if partner > *turn { *self.edited.get(&partner)? } else { None }
    }
}

fn give_up(registry: &mut Registry, key: &ServiceKey, yielded: Yielded) {
    registry.release(key, &[yielded.address]);
    if let Some(record) = registry.records.get_mut(key) {
        record.yielded = Some(yielded);
    }
}
