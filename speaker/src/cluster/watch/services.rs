//! Joins the Services that hold addresses with their endpoints.
//!
//! EndpointSlices and Services arrive in any order, and a Service may get an address long after its slices arrived. The
//! slices of all Services are therefore stored, with equal endpoint sets sharing memory. A Service is replaced only
//! when a field that affects announcements has changed.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;

use speaker_core::view::{self, Backends, Endpoints, Few, NodeName, PodSlice, Port, PortName, Service, ServiceName};

use super::interned::Interned;
use super::listed::Listed;
use crate::cluster::observe::{ServiceFacts, is_ours};

/// The Service and a hash of the slice's namespace and name. The slices of one Service are thus adjacent.
type SliceKey = (ServiceName, u64);

/// The stored form of an EndpointSlice.
#[derive(Debug, PartialEq)]
pub(super) struct Slice {
    pub(super) endpoints: Endpoints,
    /// Only node rules need the pods.
    pub(super) pods: Option<Arc<PodSlice>>,
}

/// The join of Services and EndpointSlices.
#[derive(Debug, Default)]
pub(super) struct Services {
    held: Listed<ServiceName, HeldService>,
    slices: Listed<SliceKey, Slice>,
    /// Randomly keyed, so that nobody can choose two slice names that collide.
    slice_names: RandomState,
    /// The hashes in `slices`. They show without a scan that a slice is new, and has not moved from another Service.
    known_slices: BTreeSet<u64>,
    nodes: Interned<NodeName>,
    /// Endpoint sets repeat in a small cluster, and are large when pods run on every node.
    endpoints: Interned<Endpoints>,
    classes: Interned<Arc<str>>,
    /// The number of the last observed allocation.
    allocation: u32,
    /// The Services of `held` that lbstack announces while it serves `served_class`.
    ours: view::Services,
    served_class: String,
}

/// A Service that holds addresses.
#[derive(Debug, PartialEq)]
struct HeldService {
    service: Arc<Service>,
    /// `spec.loadBalancerClass`.
    class: Option<Arc<str>>,
}

impl Services {
    /// Returns the shared copy of a node name: 30,000 endpoints name the same hundred nodes.
    pub(super) fn intern(&mut self, name: &str) -> NodeName {
        if self.nodes.is_full_for(name) {
            // Unused endpoint sets would keep unused names alive.
            self.endpoints.prune();
        }
        self.nodes.get(name)
    }

    pub(super) fn begin_services(&mut self) {
        self.held.begin();
    }

    pub(super) fn begin_slices(&mut self) {
        self.slices.begin();
    }

    /// Stores a Service; `facts` is `None` if it holds no address. Like the methods below, returns whether the joined
    /// state changed.
    pub(super) fn put_service(&mut self, name: &ServiceName, facts: Option<ServiceFacts>) -> bool {
        let Some(ServiceFacts { service, class, named_ports, in_service }) = facts else {
            return self.held.remove(name) && self.publish(name);
        };
        let name = self.shared(name);
        let (endpoints, endpoints_v6) = self.endpoints_of(&name);
        let class = class.map(|class| self.classes.get(class.as_str()));
        let allocation = self.allocation_of(&name, &service.addresses, in_service);
        let backends = self.backends_of(&name, named_ports);
        let service = Service { name: name.clone(), endpoints, endpoints_v6, allocation, backends, ..service };
        self.held.put(name.clone(), HeldService { service: Arc::new(service), class }) && self.publish(&name)
    }

    /// Returns the Service's allocation number, which is new if the Service gained an address. A list does not show
    /// when that happened, so a listed address counts as new only if no node announces it yet.
    fn allocation_of(&mut self, name: &ServiceName, addresses: &[IpAddr], in_service: bool) -> u32 {
        let known = self.held.get(name).map(|entry| &entry.service);
        let had = known.map_or(&[][..], |service| &service.addresses);
        if (self.held.is_listing() && in_service) || addresses.iter().all(|address| had.contains(address)) {
            return known.map_or(0, |service| service.allocation);
        }
        self.allocation += 1;
        self.allocation
    }

    pub(super) fn finish_services(&mut self) -> bool {
        self.held.finish().iter().filter(|name| self.publish(name)).count() > 0
    }

    /// Stores a slice of this Service.
    pub(super) fn put_slice(&mut self, service: &ServiceName, name: &str, slice: Slice) -> bool {
        let service = self.shared(service);
        let endpoints = self.endpoints.share(slice.endpoints);
        let key = (service.clone(), self.slice_names.hash_one((service.namespace(), name)));
        let is_new = self.known_slices.insert(key.1);
        // A list contains each slice once, and stale entries are removed when it completes.
        let may_have_moved = !is_new && !self.slices.is_listing() && self.slices.get(&key).is_none();
        let moved = may_have_moved && self.forget_slice_elsewhere(key.1);
        let changed = self.slices.put(key, Slice { endpoints, ..slice });
        (changed && self.rejoin(&service)) || moved
    }

    pub(super) fn remove_slice(&mut self, service: &ServiceName, slice: &str) -> bool {
        let hash = self.slice_names.hash_one((service.namespace(), slice));
        self.known_slices.remove(&hash);
        self.forget_slice(&(service.clone(), hash))
    }

    pub(super) fn finish_slices(&mut self) -> bool {
        let gone: BTreeSet<ServiceName> = self.slices.finish().into_iter().map(|(service, _)| service).collect();
        self.known_slices = self.slices.iter().map(|((_, hash), _)| *hash).collect();
        gone.iter().filter(|service| self.rejoin(service)).count() > 0
    }

    /// Sets the class that is served in addition to lbstack's own.
    pub(super) fn serve_class(&mut self, class: &str) {
        if self.served_class != class {
            class.clone_into(&mut self.served_class);
            Vec::from_iter(self.held.iter().map(|(name, _)| name.clone())).iter().for_each(|it| _ = self.publish(it));
        }
    }

    pub(super) fn snapshot(&self) -> view::Services {
        self.ours.clone()
    }

    /// Copies a Service to the table of our Services. Returns whether that has changed.
    fn publish(&mut self, name: &ServiceName) -> bool {
        let held = self.held.get(name).filter(|held| is_ours(held.class.as_deref(), &self.served_class));
        self.ours.set(name, held.map(|held| Arc::clone(&held.service)))
    }

    /// Recomputes a Service's endpoints from its slices.
    fn rejoin(&mut self, name: &ServiceName) -> bool {
        let Some(HeldService { service, .. }) = self.held.get(name) else { return false };
        let (endpoints, endpoints_v6) = self.endpoints_of(name);
        let backends = self.backends_of(name, service.backends.ports.clone());
        let joined = Service { endpoints, endpoints_v6, backends, ..Service::clone(service) };
        let Some(entry) = self.held.get_mut(name).filter(|entry| *entry.service != joined) else { return false };
        entry.service = Arc::new(joined);
        self.publish(name)
    }

    fn backends_of(&self, name: &ServiceName, ports: Few<(Port, PortName)>) -> Backends {
        let slices = self.slices_of(name).filter_map(|(_, slice)| slice.pods.clone());
        Backends { slices: slices.collect(), ports }
    }

    /// The endpoints of a Service, and its IPv6 endpoints if they differ.
    fn endpoints_of(&self, name: &ServiceName) -> (Endpoints, Option<Endpoints>) {
        let all = || self.slices_of(name).map(|(_, slice)| &slice.endpoints);
        let mut slices = all();
        let (Some(first), second) = (slices.next(), slices.next()) else { return (Endpoints::default(), None) };
        if second.is_none() {
            return (first.clone(), None);
        }
        let of = |ipv6| all().filter(move |slice| slice.are_for_ipv6() == ipv6);
        if of(false).next().is_none() || of(true).next().is_none() {
            return (all().collect(), None);
        }
        let (four, six): (Endpoints, Endpoints) = (of(false).collect(), of(true).collect());
        let six = (six != four).then_some(six);
        (four, six)
    }

    fn slices_of(&self, name: &ServiceName) -> impl Iterator<Item = (&SliceKey, &Slice)> {
        let first = (name.clone(), 0);
        self.slices.from(&first).take_while(move |((service, _), _)| *service == first.0)
    }

    /// Returns the stored copy of this name, if there is one, to save memory.
    fn shared(&self, name: &ServiceName) -> ServiceName {
        if let Some(entry) = self.held.get(name) {
            return entry.service.name.clone();
        }
        self.slices_of(name).next().map_or_else(|| name.clone(), |((known, _), _)| known.clone())
    }

    /// Removes a slice from its previous Service after its label has changed.
    fn forget_slice_elsewhere(&mut self, slice: u64) -> bool {
        let former = self.slices.iter().map(|(key, _)| key);
        let former = former.filter(|(_, hash)| *hash == slice);
        let former: Vec<SliceKey> = former.cloned().collect();
        former.iter().filter(|key| self.forget_slice(key)).count() > 0
    }

    fn forget_slice(&mut self, key: &SliceKey) -> bool {
        self.slices.remove(key) && self.rejoin(&key.0)
    }
}

#[cfg(test)]
mod tests;
