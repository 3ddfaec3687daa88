//! Indexes the waiting Services by what they lack, so that a released address wakes only those that could use it.
//!
//! A Service whose needs are unknown is listed under [`anything`].

use crate::address::input::facts::Turn;
use crate::address::take_out;
use resolved::Family;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

/// The address family that a Service waits for, and the pool if it requests one.
pub(crate) type Lack = (Family, Option<String>);

/// The Services that do not have all the addresses that they request.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    lacks: BTreeMap<Turn, Vec<Lack>>,
    waiting: BTreeMap<Lack, BTreeSet<Turn>>,
    /// The families and pools with addresses that were freed since the last [`Queue::take`].
    freed: BTreeSet<Lack>,
}

/// Waits for an address of any family and pool.
pub(crate) fn anything() -> Vec<Lack> {
    vec![(Family::V4, None), (Family::V6, None)]
}

impl Queue {
    /// Replaces what a Service lacks.
    pub(crate) fn set(&mut self, turn: &Turn, lacks: Vec<Lack>) {
        if self.lacks.get(turn).map_or(&[][..], Vec::as_slice) == lacks {
            return;
        }
        self.remove(turn);
        for lack in &lacks {
            self.waiting.entry(lack.clone()).or_default().insert(turn.clone());
        }
        self.lacks.insert(turn.clone(), lacks);
    }

    /// Removes a Service that is satisfied or deleted.
    pub(crate) fn remove(&mut self, turn: &Turn) {
        for lack in self.lacks.remove(turn).unwrap_or_default() {
            take_out(&mut self.waiting, &lack, turn);
        }
    }

    /// Records that an address became available. `pool` is `None` for an address outside the pools.
    pub(crate) fn free(&mut self, family: Family, pool: Option<&str>) {
        if !self.lacks.is_empty() {
            self.freed.insert((family, pool.map(str::to_owned)));
        }
    }

    /// Whether [`Queue::take`] may return any Service.
    pub(crate) fn has_freed(&self) -> bool {
        !self.freed.is_empty()
    }

    /// Returns the Services that could use an address that was freed since the last call.
    pub(crate) fn take(&mut self) -> BTreeSet<Turn> {
        let mut helped = mem::take(&mut self.freed);
        // A Service that requests no pool can use any.
        let of_any: Vec<Lack> = helped.iter().map(|(family, _)| (*family, None)).collect();
        helped.extend(of_any);
        helped.iter().filter_map(|lack| self.waiting.get(lack)).flatten().cloned().collect()
    }

    /// Whether a Service is waiting.
    pub(crate) fn has(&self, turn: &Turn) -> bool {
        self.lacks.contains_key(turn)
    }
}
