//! The order in which Services got a shared address. In a conflict between namespaces, the later holder yields.
//!
//! A Service's rank is stored in its status; see [`crds::sharing`].

use super::Registry;
use super::records::Record;
use crate::address::ServiceKey;
use crate::address::input::facts::Turn;
use crds::sharing::FIRST_RANK;
use std::net::IpAddr;

/// Sorts the holders of one address, the earliest first.
pub(crate) type Seniority = (u32, i64, Turn);

impl Record {
    pub(crate) fn rank(&self, address: IpAddr) -> u32 {
        self.ranks.get(&address).copied().unwrap_or(FIRST_RANK)
    }

    pub(crate) fn set_rank(&mut self, address: IpAddr, rank: u32) {
        if rank > FIRST_RANK {
            self.ranks.insert(address, rank);
        }
    }

    /// Its place among the holders of an address on which it has `rank`.
    pub(crate) fn seniority(&self, rank: u32) -> Seniority {
        (rank, self.facts.status.allocated_at.unwrap_or(i64::MAX), self.facts.turn())
    }
}

impl Registry {
    /// Ranks a Service behind the holders of an address that it is about to get. A Service that takes back an address
    /// before its release is complete keeps its rank.
    ///
    /// Within one namespace the time of the condition orders the holders, so the Service gets the rank of the last one.
    /// That does not hold if it `keeps_another` address, because its condition then keeps an earlier time.
    pub(crate) fn rank_last(&mut self, key: &ServiceKey, address: IpAddr, keeps_another: bool) {
        let holders = self.addresses.holders_of(address);
        if holders.contains(key) {
            return;
        }

        let ranks = holders.iter().filter_map(|holder| Some(self.records.get(holder)?.rank(address)));
        let Some(last) = ranks.max() else { return };
        let needs_own_rank = keeps_another || holders.iter().any(|holder| holder.namespace() != key.namespace());
        if let Some(record) = self.records.get_mut(key) {
            record.set_rank(address, last.saturating_add(needs_own_rank.into()));
        }
    }

    /// Whether `partner` is in another namespace than `key`, and got `address` later. A Service that requests other
    /// addresses is about to leave, and outranks no partner.
    pub(crate) fn outranks(&self, key: &ServiceKey, partner: &ServiceKey, address: IpAddr) -> bool {
        let seniority = |key| self.records.get(key).map(|record| record.seniority(record.rank(address)));
        let stays = self.records.get(key).is_some_and(|it| it.named.is_empty() || it.named.contains(&address));
        stays && key.namespace() != partner.namespace() && seniority(key) < seniority(partner)
    }
}
