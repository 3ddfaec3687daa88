//! Tracks the nodes on which an `externalTrafficPolicy: Local` Service has just gained an endpoint.
//!
//! kube-proxy learns of the endpoint when this speaker does, but writes its rules a moment later (`minSyncPeriod`, 1 s
//! by default). Until then it drops traffic for the address. So for [`PROGRAMMING_TIME`], layer 2 and BGP prefer
//! nodes that already had an endpoint. The endpoints that a Service has when it is first seen do not count as new.
//!
//! `Cluster` Services are not tracked, because any node forwards to any of their endpoints.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::view::{NodeName, Service, ServiceName, TrafficPolicy};

/// The time that kube-proxy may need: its default sync period, and the same again for the work itself.
pub const PROGRAMMING_TIME: Duration = Duration::from_secs(2);

/// For each `Local` Service, the nodes with an endpoint so new that kube-proxy may not know it yet.
pub type Arriving = BTreeMap<ServiceName, Vec<NodeName>>;

/// The recent endpoints of all `Local` Services.
#[derive(Debug, Default)]
pub struct Arrivals {
    /// The `Local` Services of the last call.
    known: BTreeMap<ServiceName, Arc<Service>>,
    /// The nodes on which each of them has just gained an endpoint, and when.
    new: BTreeMap<ServiceName, BTreeMap<NodeName, Instant>>,
    /// This node, and for how much longer the endpoints of all other nodes count as new.
    overlap: Option<(NodeName, Duration)>,
}

impl Arrivals {
    /// Counts the endpoints of nodes other than `node` as new for `overlap` longer. A node that takes an address over
    /// then starts before the previous one stops, although the two do not hear each other.
    #[must_use]
    pub fn with_overlap(node: NodeName, overlap: Duration) -> Self {
        Self { overlap: Some((node, overlap)), ..Self::default() }
    }

    /// Takes the complete list of Services.
    pub fn handle_services(&mut self, services: &[Arc<Service>], now: Instant) {
        self.new.retain(|_, new| {
            new.retain(|node, since| now < *since + wait(self.overlap.as_ref(), node));
            !new.is_empty()
        });
        let local = || services.iter().filter(|service| service.traffic_policy == TrafficPolicy::Local);
        for service in local() {
            let Some(before) = self.known.get(&service.name).filter(|before| !Arc::ptr_eq(before, service)) else {
                continue;
            };
            let new = self.new.entry(service.name.clone()).or_default();
            let arrived = nodes(service).filter(|node| !nodes(before).any(|had| had == *node));
            new.extend(arrived.map(|node| (node.clone(), now)));
            // If all nodes are new, they expire together. Otherwise the address would move as each one expires.
            if let Some(first) =
                new.values().min().copied().filter(|_| nodes(service).all(|node| new.contains_key(node)))
            {
                new.values_mut().for_each(|since| *since = first);
            }
        }
        self.known = local().map(|service| (service.name.clone(), Arc::clone(service))).collect();
    }

    /// When [`Arrivals::handle_services`] must be called again even if nothing has changed.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.new.values().flatten().map(|(node, since)| *since + wait(self.overlap.as_ref(), node)).min()
    }

    /// The nodes that have just gained an endpoint.
    #[must_use]
    pub fn nodes(&self) -> Arriving {
        self.new.iter().map(|(service, new)| (service.clone(), new.keys().cloned().collect())).collect()
    }
}

/// How long a new endpoint on this node counts as new.
fn wait(overlap: Option<&(NodeName, Duration)>, node: &NodeName) -> Duration {
    PROGRAMMING_TIME + overlap.filter(|(own, _)| own != node).map_or(Duration::ZERO, |(_, overlap)| *overlap)
}

/// The nodes with a usable endpoint of either address family.
fn nodes(service: &Service) -> impl Iterator<Item = &NodeName> {
    let endpoints = [Some(&service.endpoints), service.endpoints_v6.as_ref()].into_iter().flatten();
    endpoints.flat_map(|endpoints| endpoints.nodes())
}

#[cfg(test)]
mod tests;
