//! The records of all Services, by name.
//!
//! This is a hash map because one decision looks up a Service about ten times; an ordered map took a third of the total
//! time. The iteration order is arbitrary, so callers must sort the results.

use super::overwrites::Overwrites;
use super::schedule::queue::Lack;
use crate::address::status::allocation::{Held, Retiring, Yielded, assigned};
use crate::address::{ServiceFacts, ServiceKey, ServicePort};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasherDefault, Hasher};
use std::net::IpAddr;

/// The allocator's state for one Service.
#[derive(Debug, Default)]
pub(crate) struct Record {
    pub(crate) facts: ServiceFacts,
    pub(crate) held: Vec<Held>,
    /// The old addresses after renumbering.
    pub(crate) retiring: Vec<Retiring>,
    /// Released addresses that have not yet been observed to be gone from the status.
    pub(crate) leaving: Vec<IpAddr>,
    /// Its rank among the holders of each address, unless that is the first.
    pub(crate) ranks: BTreeMap<IpAddr, u32>,
    /// An address that it gave up to another Service, until that is reported.
    pub(crate) yielded: Option<Yielded>,
    /// The specific addresses that it requests, whether or not it holds them.
    pub(crate) named: Vec<IpAddr>,
    /// The specific addresses that it waits for.
    pub(crate) awaited: Vec<IpAddr>,
    /// What it waits for according to the last decision, or `None` if that is unknown.
    pub(crate) lacks: Option<Vec<Lack>>,
    pub(crate) overwrites: Overwrites,
    /// Its ports at the last decision, if it held a node's own address then.
    pub(crate) accepted_ports: Option<BTreeSet<ServicePort>>,
    /// It has been observed since the last decision.
    pub(crate) is_observed: bool,
}

impl Record {
    /// The addresses that belong in its status.
    pub(crate) fn assigned(&self) -> impl Iterator<Item = IpAddr> {
        assigned(&self.held, &self.retiring).map(|held| held.address)
    }

    /// Whether it has no current, retiring or leaving address.
    pub(crate) fn holds_nothing(&self) -> bool {
        self.held.is_empty() && self.retiring.is_empty() && self.leaving.is_empty()
    }

    /// Drops `addresses` from the current and the retiring ones.
    pub(crate) fn unassign(&mut self, addresses: &[IpAddr]) {
        self.held.retain(|held| !addresses.contains(&held.address));
        self.retiring.retain(|old| !addresses.contains(&old.held.address));
    }
}

#[expect(clippy::disallowed_types, reason = "looked up by key; the results of the few iterations are sorted")]
type ByHash = std::collections::HashMap<ServiceKey, Box<Entry>, BuildHasherDefault<Prehashed>>;

#[derive(Debug)]
struct Entry {
    record: Record,
    /// The Service's index in its namespace's list in `by_namespace`.
    place: usize,
}

/// The records of all Services.
#[derive(Debug, Default)]
pub(crate) struct Records {
    /// The entries are boxed to keep the table compact.
    all: ByHash,
    by_namespace: BTreeMap<Box<str>, Vec<ServiceKey>>,
}

impl Records {
    pub(crate) fn get(&self, key: &ServiceKey) -> Option<&Record> {
        self.all.get(key).map(|entry| &entry.record)
    }

    pub(crate) fn get_mut(&mut self, key: &ServiceKey) -> Option<&mut Record> {
        self.all.get_mut(key).map(|entry| &mut entry.record)
    }

    /// Returns the record of a Service, after inserting an empty one if there is none.
    pub(crate) fn get_or_insert(&mut self, key: &ServiceKey) -> &mut Record {
        let entry = self.all.entry(key.clone()).or_insert_with(|| {
            let namespace = key.namespace();
            let place = match self.by_namespace.get_mut(namespace) {
                Some(keys) => {
                    keys.push(key.clone());
                    keys.len() - 1
                }
                None => {
                    self.by_namespace.insert(namespace.into(), vec![key.clone()]);
                    0
                }
            };
            Box::new(Entry { record: Record::default(), place })
        });
        &mut entry.record
    }

    pub(crate) fn remove(&mut self, key: &ServiceKey) -> Option<Record> {
        let Entry { record, place } = *self.all.remove(key)?;
        let keys = self.by_namespace.get_mut(key.namespace())?;
        keys.swap_remove(place);
        if let Some(moved) = keys.get(place).and_then(|moved| self.all.get_mut(moved)) {
            moved.place = place;
        }
        if keys.is_empty() {
            self.by_namespace.remove(key.namespace());
        }
        Some(record)
    }

    /// Whether `address` belongs in the status of a Service.
    pub(crate) fn is_assigned(&self, key: &ServiceKey, address: IpAddr) -> bool {
        self.get(key).is_some_and(|record| record.assigned().any(|assigned| assigned == address))
    }

    /// All records, in arbitrary order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Record> {
        self.all.values().map(|entry| &entry.record)
    }

    /// The records of one namespace, in arbitrary order.
    pub(crate) fn of_namespace(&self, namespace: &str) -> impl Iterator<Item = &Record> {
        self.by_namespace.get(namespace).into_iter().flatten().filter_map(|key| self.get(key))
    }
}

/// A hasher that passes on the precomputed hash of a [`ServiceKey`].
#[derive(Debug, Default)]
struct Prehashed(u64);

impl Hasher for Prehashed {
    fn write(&mut self, bytes: &[u8]) {
        // A `ServiceKey` never calls this, but a `Hasher` must implement it.
        bytes.iter().for_each(|byte| self.0 = self.0.wrapping_mul(31).wrapping_add(u64::from(*byte)));
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
