//! The snapshot that the Service controller publishes: holders, pool usage and unannounced addresses.
//!
//! The stack controller reads it to find draining addresses and to fill in `status.pools` and `Announced`. It is
//! published only after all claims have been adopted, so it is always complete.

use super::warnings::Warning;
use crate::address::{AddressRange, Blocker, ServiceFacts, ServiceKey};
use crds::announcement::{AnnouncementReason, Severity};
use crds::configuration::ApiServerSettings;
use resolved::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// A snapshot of all held addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holdings {
    /// The sorted holders of each address. Only a shared address has more than one.
    pub by_address: BTreeMap<IpAddr, Vec<ServiceKey>>,
    /// The held addresses that are in no active pool, with the pool that each was allocated from.
    pub forgotten: BTreeMap<IpAddr, String>,
    /// The held addresses that a node has, by `allowNodeAddresses`.
    pub node_addresses: BTreeSet<IpAddr>,
    /// The held addresses that lie outside the nodes' subnets, and have had neither a route nor a request.
    pub unused: BTreeSet<IpAddr>,
    /// The counters of every active pool, including removed pools that are draining.
    pub pools: BTreeMap<String, PoolCounters>,
    /// The held addresses that no speaker announces, sorted by Service.
    pub unannounced: Vec<Unannounced>,
    /// The number of held addresses that are announced.
    pub announced: usize,
    /// The warnings of the allocator and of the live speakers.
    pub warnings: Vec<Warning>,
    /// See [`Liveness::dead`](super::liveness::Liveness::dead).
    pub dead_speakers: BTreeSet<String>,
    /// The addresses that nodes and their gateways use.
    pub hosts: BTreeMap<IpAddr, Blocker>,
    /// The labels of the holders that have any, for the advertisements' Service selectors.
    pub labels: BTreeMap<ServiceKey, Labels>,
    /// The `loadBalancerClass` of the holders that have one.
    pub classes: BTreeMap<ServiceKey, String>,
    /// The configuration number of each speaker's report from which `unannounced` was computed.
    pub configurations: BTreeMap<String, u64>,
    /// The addresses that each live speaker announces with BGP, ascending.
    pub routed: BTreeMap<String, Vec<AddressRange>>,
}

impl Holdings {
    /// Records the labels and the class of a holder.
    pub fn describe(&mut self, holder: &ServiceFacts) {
        if !holder.labels.is_empty() {
            self.labels.insert(holder.key.clone(), holder.labels.clone().into_iter().collect());
        }
        self.classes.extend(holder.class.clone().map(|class| (holder.key.clone(), class)));
    }

    /// Makes `NoPeer` a warning. A configuration without any peer asks for no route, so none is missing.
    pub(crate) fn expect_no_routes(&mut self) {
        let without_peer = self.unannounced.iter_mut().filter(|it| it.reason == AnnouncementReason::NoPeer.as_str());
        without_peer.for_each(|unannounced| unannounced.severity = Severity::Warning);
    }

    /// The counters of the pools that users can run out of. The API server's pool is always full.
    pub fn user_pools(&self) -> impl Iterator<Item = (&String, &PoolCounters)> {
        self.pools.iter().filter(|(name, _)| *name != ApiServerSettings::POOL)
    }

    /// Everything that makes the stack `Degraded`: the addresses that no node announces for a reason that does not
    /// affect `Ready`, then the speakers' warnings.
    #[must_use]
    pub fn degrading(&self) -> Vec<Warning> {
        let mut withheld: BTreeMap<_, BTreeSet<IpAddr>> = BTreeMap::new();
        for it in self.unannounced.iter().filter(|it| it.severity == Severity::Warning && !it.is_new) {
            withheld.entry(it.reason.as_str()).or_default().insert(it.address);
        }
        let withheld = withheld.into_iter().filter_map(|(reason, addresses)| {
            let reason = AnnouncementReason::parse(reason)?;
            let warning = Warning::new(reason, format!("not announced, because {}", reason.meaning()));
            Some(Warning { addresses: addresses.into_iter().map(|address| address..=address).collect(), ..warning })
        });
        withheld.chain(self.warnings.iter().filter(|warning| warning.degrades()).cloned()).collect()
    }
}

/// The usage of a pool. Every count is capped at 2^63-1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolCounters {
    /// Held IPv4 addresses, including draining ones.
    pub assigned_v4: i64,
    /// Held IPv6 addresses, including draining ones.
    pub assigned_v6: i64,
    /// IPv4 addresses that can still be allocated.
    pub available_v4: i64,
    /// IPv6 addresses that can still be allocated.
    pub available_v6: i64,
    /// IPv4 addresses that the pool offers, held or not.
    pub total_v4: i64,
    /// IPv6 addresses that the pool offers, held or not.
    pub total_v6: i64,
    /// Held addresses that were removed from the pool.
    pub draining: i64,
    /// Available addresses that are retained for their last holder. The name is that of the status field.
    pub resting: i64,
    /// Addresses that are reserved for a Service.
    pub reserved: i64,
    /// Addresses that a [`Blocker`] makes unavailable.
    pub blocked: i64,
}

/// A held address that no speaker announces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unannounced {
    /// Its holder.
    pub service: ServiceKey,
    /// The address.
    pub address: IpAddr,
    /// The reason, as one CamelCase word.
    pub reason: String,
    /// How the reason affects the stack.
    pub severity: Severity,
    /// The address was allocated so recently that the speakers may not have announced it yet.
    pub is_new: bool,
}

/// Whether a pool has no address left in one family. A draining pool offers none, and does not count as full.
#[must_use]
pub const fn is_full(assigned: i64, offered: i64, available: i64) -> bool {
    assigned > 0 && offered > 0 && available == 0
}
