//! Tracks whether the operator has seen a change of the pools that it has yet to activate, hold or refuse.
//!
//! A commit often brings a pool together with its Services. They must not get their addresses from the pools before it.

use super::cache::Cache;
use crate::json;
use crate::operator::watch::{WatchEvent, Watched};
use crate::stack::object::{Kind, is_ours};
use std::mem;

#[derive(Default)]
pub(super) struct PoolChanges {
    /// A change has arrived that no reconcile has read yet.
    pub(super) is_unread: bool,
    is_being_evaluated: bool,
    /// The last reconcile has postponed other pools until the rest of their commit has arrived.
    pub(super) has_just_postponed: bool,
}

impl PoolChanges {
    /// Takes an event before the cache does.
    pub(super) fn handle_event(&mut self, cache: &Cache, watched: Watched, event: &WatchEvent) {
        self.is_unread |= may_change_pools(cache, watched, event);
    }

    pub(super) fn begin_reconcile(&mut self) {
        self.is_being_evaluated |= mem::take(&mut self.is_unread);
    }

    /// Keeps other pools pending, even if the change of another kind has ended their hold.
    pub(super) const fn postpone(&mut self) {
        (self.is_being_evaluated, self.has_just_postponed) = (true, true);
    }

    /// A failed write ends the evaluation too, because the active pools must keep serving while the API server refuses it.
    pub(super) const fn end_evaluation(&mut self) {
        self.is_being_evaluated = false;
    }

    pub(super) const fn are_pending(&self) -> bool {
        self.is_unread || self.is_being_evaluated
    }
}

fn may_change_pools(cache: &Cache, watched: Watched, event: &WatchEvent) -> bool {
    let has_pools = matches!(
        watched,
        Watched::Stacks | Watched::Objects(Kind::IPAddressPool) | Watched::Metallb(Kind::IPAddressPool)
    );
    let object = match event {
        WatchEvent::Listed(_) => return has_pools,
        WatchEvent::Applied(object) | WatchEvent::Deleted(object) => object,
    };

    let name = json::name(object);
    if watched == Watched::Objects(Kind::ConfigMap) {
        return cache.has_values_in(name);
    }
    if !has_pools || is_ours(object) {
        return false;
    }

    // A write of the status changes no spec.
    let known = cache.get(watched, object["metadata"]["namespace"].as_str().unwrap_or_default(), name);
    matches!(event, WatchEvent::Deleted(_)) || known.is_none_or(|known| known["spec"] != object["spec"])
}
