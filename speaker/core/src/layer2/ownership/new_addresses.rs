//! Tracks newly allocated addresses that no member has probed for yet.
//!
//! An address is new if its Service has an [allocation number](crate::view::Service::allocation). An address that was
//! in service before this speaker first saw it has none. It stays new until this node takes it, or until another node
//! has owned it for [`SETTLE_TIME`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::Election;

/// After owning an address for this long, another node has probed for it and reported the result many times over.
pub(super) const SETTLE_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(super) struct NewAddresses {
    /// The highest allocation number seen.
    last_allocation: u32,
    /// Each new address, with the time since which another node has owned it.
    addresses: BTreeMap<IpAddr, Option<Instant>>,
}

impl NewAddresses {
    pub(super) fn handle_election(&mut self, election: &Election<'_>, now: Instant) {
        let (Election { view, addresses, elected, reported, .. }, seen) = (*election, self.last_allocation);
        for address in addresses {
            let allocation = view.services.holders(*address).iter().map(|it| it.allocation).max().unwrap_or(0);
            self.last_allocation = self.last_allocation.max(allocation);
            // An address that another Service already held is shared, not new.
            if allocation > seen && !reported.addresses.contains_key(address) {
                self.addresses.entry(*address).or_default();
            }
            let Some(elsewhere_since) = self.addresses.get_mut(address) else { continue };
            match elected.addresses.get(address).map(|decision| &decision.owner) {
                None => self.remove(*address),
                Some(None) => *elsewhere_since = None,
                Some(Some(owner)) if *owner == view.node => {}
                Some(Some(_)) => _ = elsewhere_since.get_or_insert(now),
            }
        }
        self.addresses.retain(|_, elsewhere_since| elsewhere_since.is_none_or(|since| now < since + SETTLE_TIME));
    }

    pub(super) fn remove(&mut self, address: IpAddr) {
        self.addresses.remove(&address);
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.addresses.contains_key(&address)
    }
}
