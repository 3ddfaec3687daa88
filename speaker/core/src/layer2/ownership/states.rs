//! The [`State`] of every address, with indexes that spare each election a scan.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use super::state::State;
use crate::incremental::AddressSet;
use crate::mac::Mac;

#[derive(Debug, Clone, Default)]
pub(super) struct States {
    /// An address without an entry is in the default state.
    by_address: BTreeMap<IpAddr, State>,
    /// The addresses that the next election must include.
    pub(super) changed: BTreeSet<IpAddr>,
    /// The addresses that this node answers for. A successor takes them without a probe.
    pub(super) owned: AddressSet,
    /// No owner expires before this time.
    pub(super) owner_expiry: Option<Instant>,
    /// The addresses whose state overrides the election, or names a foreign host.
    unsettled: AddressSet,
    /// The timeouts of probes and claims.
    timeouts: BTreeSet<(Instant, IpAddr)>,
}

impl States {
    pub(super) fn get(&self, address: IpAddr) -> Option<&State> {
        self.by_address.get(&address)
    }

    pub(super) fn len(&self) -> usize {
        self.by_address.len()
    }

    pub(super) fn unsettled(&self) -> impl Iterator<Item = (IpAddr, &State)> {
        self.unsettled.keys().filter_map(|address| Some((*address, self.get(*address)?)))
    }

    pub(super) fn probe_timeout(&self) -> Option<Instant> {
        self.timeouts.first().map(|(at, _)| *at)
    }

    /// Applies a transition to one address.
    pub(super) fn change<R>(&mut self, address: IpAddr, transition: impl FnOnce(&mut State) -> R) -> R {
        let before = self.get(address).cloned().unwrap_or_default();
        let mut state = before.clone();
        let result = transition(&mut state);
        if state != before {
            self.store(address, before, state);
        }
        result
    }

    fn store(&mut self, address: IpAddr, mut before: State, state: State) {
        before.timeout().inspect(|at| _ = self.timeouts.remove(&(*at, address)));
        self.timeouts.extend(state.timeout().map(|at| (at, address)));
        self.owned.include(address, state.is_answered_here());
        self.unsettled.include(address, state.overrides_election() || state.foreign_host().is_some());
        self.owner_expiry = self.owner_expiry.into_iter().chain(state.owner.expires_at()).min();
        // Every owner repeats its announcements, and that only moves its expiry.
        if state.owner.member().is_some() && state.owner.member() == before.owner.member() {
            before.owner = state.owner;
        }
        self.changed.extend((state != before).then_some(address));
        if state == State::default() {
            self.by_address.remove(&address);
        } else {
            self.by_address.insert(address, state);
        }
    }

    /// See [`super::Ownership::take_due`].
    pub(super) fn take_due(&mut self, is_full: bool, now: Instant) -> Vec<IpAddr> {
        let expired = self.timeouts.iter().take_while(|(at, _)| *at <= now).map(|(_, address)| *address);
        let all = self.by_address.keys().copied().take_while(|_| is_full);
        std::mem::take(&mut self.changed).into_iter().chain(expired).chain(all).collect()
    }

    /// See [`Owner::expire`].
    pub(super) fn expire_owners(&mut self, restarted: &BTreeSet<Mac>, now: Instant) {
        if !restarted.is_empty() || self.owner_expiry.is_some_and(|at| at <= now) {
            for address in Vec::from_iter(self.by_address.keys().copied()) {
                self.change(address, |state| state.owner.expire(restarted, now));
            }
            self.check_owner_expiry(now);
        }
    }

    pub(super) fn check_owner_expiry(&mut self, now: Instant) {
        if self.owner_expiry.is_some_and(|at| at <= now) {
            self.owner_expiry = self.by_address.values().filter_map(|state| state.owner.expires_at()).min();
        }
    }
}
