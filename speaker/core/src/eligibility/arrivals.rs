//! Tracks the nodes on which an `externalTrafficPolicy: Local` Service has just gained an endpoint.
//!
//! A node's service proxy drops the traffic for the address until it has written its rules. Until then, layer 2 and BGP
//! prefer nodes that already had an endpoint. Every speaker asks the Service's `healthCheckNodePort` on the new node, and
//! waits for [`PROGRAMMING_TIME`] if it cannot connect. Speakers get their answers at slightly different times, which a
//! layer-2 handover and the overlap of routes cover.
//!
//! The endpoints that a Service has when it is first seen do not count as new, except [on a node that may have just
//! booted](Arrivals::handle_start). `Cluster` Services are not tracked, because any node forwards to any of
//! their endpoints.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::view::{Endpoints, NodeName, Service, ServiceName, Services, TrafficPolicy};

/// The time that kube-proxy may need: its default sync period, and the same again for the work itself.
pub const PROGRAMMING_TIME: Duration = Duration::from_secs(2);
/// The longest wait for a proxy that serves the port. A speaker that starts meanwhile knows of no arrival, so an endless
/// wait would let the speakers disagree for ever.
const LONGEST_WAIT: Duration = Duration::from_secs(60);
/// How long a terminating endpoint keeps its route after the node with the new one has started to announce. That node
/// sees the endpoint at about the same time as this one, and routers batch their changes.
const ROUTE_OVERLAP: Duration = Duration::from_millis(500);

/// For each `Local` Service, the nodes with an endpoint so new that kube-proxy may not know it yet.
pub type Arriving = BTreeMap<ServiceName, Vec<NodeName>>;

/// A request to a Service's `healthCheckNodePort` on one node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct HealthCheck {
    /// The Service.
    pub service: ServiceName,
    /// The node with the new endpoint.
    pub node: NodeName,
    /// The port.
    pub port: u16,
    /// Whether to ask in both families, which kube-proxy programs separately.
    pub is_dual_stack: bool,
}

/// The result of a [`HealthCheck`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// Status 200: the proxy forwards to an endpoint on its node.
    Programmed,
    /// The port is open, but the proxy answers 503 or not at all.
    Pending,
    /// No proxy serves the port, or a firewall hides it.
    NotServed,
}

#[derive(Debug)]
struct Arrival {
    since: Instant,
    proxy: Proxy,
    /// Whether the other speakers see this arrival too. The election may use only facts that all speakers share.
    is_shared: bool,
}

/// What is known of the service proxy on the node of an [`Arrival`].
#[derive(Debug, Clone, Copy)]
enum Proxy {
    Unknown,
    Pending,
    Programmed { at: Instant },
}

/// The recent endpoints of all `Local` Services.
#[derive(Debug, Default)]
pub struct Arrivals {
    /// The Services of the last call.
    known: Services,
    /// The nodes on which each `Local` Service has just gained an endpoint.
    new: BTreeMap<ServiceName, BTreeMap<NodeName, Arrival>>,
    /// The nodes of [`Arrivals::departing`], and until when they count.
    departing: BTreeMap<ServiceName, BTreeMap<NodeName, Instant>>,
    /// The nodes whose endpoints have just stopped being new, and when their [`ROUTE_OVERLAP`] ends.
    overlapping: Vec<(ServiceName, NodeName, Instant)>,
    /// The nodes whose endpoints have just started to terminate, and when their [`ROUTE_OVERLAP`] ends.
    newly_terminating: Vec<(ServiceName, NodeName, Instant)>,
}

impl Arrivals {
    /// Takes the first Services of a speaker that replaces no other. Its own node's endpoints may have become ready a
    /// moment ago, as they do after a boot. They count as new for its routes, and it probes before it takes an address.
    pub fn handle_start(&mut self, services: &Services, own: &NodeName, now: Instant) {
        for service in services.iter().filter(|service| service.traffic_policy == TrafficPolicy::Local) {
            if families(service).any(|endpoints| endpoints.on(own)) {
                let arrival = Arrival { since: now, proxy: Proxy::Unknown, is_shared: false };
                self.new.insert(service.name.clone(), BTreeMap::from([(own.clone(), arrival)]));
            }
        }
    }

    /// Takes the latest Services.
    pub fn handle_services(&mut self, services: &Services, now: Instant) {
        let previous = std::mem::replace(&mut self.known, services.clone());
        self.expire(now);
        for versions in services.changed_since(&previous) {
            if let [Some(before), Some(service)] = versions.map(if_local)
                && !joins_served_address(before, &previous)
            {
                self.compare(before, service, now);
            }
        }
    }

    /// Takes the result of one of the [`Arrivals::checks`].
    pub fn handle_health(&mut self, check: &HealthCheck, health: Health, now: Instant) {
        let arrival = self.new.get_mut(&check.service).and_then(|new| new.get_mut(&check.node));
        let Some((arrival, service)) = arrival.zip(self.known.get(&check.service)) else { return };
        // The port may be open in only one family.
        let at = if has_both_families(service) { now.max(arrival.since + PROGRAMMING_TIME) } else { now };
        arrival.proxy = match (arrival.proxy, health) {
            (known @ Proxy::Programmed { .. }, _) | (known, Health::NotServed) => known,
            (_, Health::Pending) => Proxy::Pending,
            (_, Health::Programmed) => Proxy::Programmed { at },
        };
    }

    /// When [`Arrivals::handle_services`] must be called again even if nothing has changed.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let ends = self.new.values().flat_map(BTreeMap::values).map(Arrival::ends);
        let ends = ends.chain(self.overlapping.iter().chain(&self.newly_terminating).map(|(.., until)| *until));
        ends.chain(self.departing.values().flat_map(BTreeMap::values).copied()).min()
    }

    /// The requests to repeat for as long as they are listed here.
    pub fn checks(&self) -> impl Iterator<Item = HealthCheck> {
        let all =
            self.new.iter().flat_map(|(service, new)| new.iter().map(move |(node, it)| (service, node, it.proxy)));
        all.filter(|(.., proxy)| !matches!(proxy, Proxy::Programmed { .. })).filter_map(|(service, node, _)| {
            let known = self.known.get(service)?;
            let is_dual_stack = has_both_families(known) && families(known).all(|it| it.on(node));
            Some(HealthCheck {
                service: service.clone(),
                node: node.clone(),
                port: known.health_check_port?,
                is_dual_stack,
            })
        })
    }

    /// The nodes that have just gained an endpoint, for the election.
    #[must_use]
    pub fn nodes(&self) -> Arriving {
        let mut nodes = Arriving::new();
        for (service, arrivals) in &self.new {
            for (node, _) in arrivals.iter().filter(|(_, arrival)| arrival.is_shared) {
                nodes.entry(service.clone()).or_default().push(node.clone());
            }
        }
        nodes
    }

    /// Whether this node's service proxy may not know an endpoint that [the first Services](Arrivals::handle_start) had.
    #[must_use]
    pub fn is_starting(&self) -> bool {
        self.new.values().flat_map(BTreeMap::values).any(|arrival| !arrival.is_shared)
    }

    /// [`Arrivals::nodes`] for the routes of the node `own`, for which other nodes arrive a little later. A node that
    /// takes an address over then starts before the previous one stops, although the two do not hear each other.
    #[must_use]
    pub fn nodes_for_routes(&self, own: &NodeName) -> Arriving {
        let mut nodes = names(&self.new);
        for (service, node, _) in self.overlapping.iter().filter(|(_, node, _)| node != own) {
            nodes.entry(service.clone()).or_default().push(node.clone());
        }
        nodes
    }

    /// The nodes whose endpoints have just started to terminate, while another node's endpoint was new. A rolling update
    /// does that at each step. A node counts for at most [`PROGRAMMING_TIME`], because its pods will soon exit.
    #[must_use]
    pub fn departing(&self) -> BTreeMap<ServiceName, Vec<NodeName>> {
        names(&self.departing)
    }

    /// The Services whose endpoints on the node `own` have just started to terminate. A drained node with a steady
    /// endpoint restores its route only then, so `own` must keep its route for a moment.
    #[must_use]
    pub fn departing_for_routes(&self, own: &NodeName) -> BTreeMap<ServiceName, Vec<NodeName>> {
        let own_services = self.newly_terminating.iter().filter(|(_, node, _)| node == own);
        own_services.map(|(service, node, _)| (service.clone(), vec![node.clone()])).collect()
    }

    fn expire(&mut self, now: Instant) {
        self.new.retain(|name, new| {
            let service = if_local(self.known.get(name));
            new.retain(|node, _| service.is_some_and(|it| families(it).any(|it| it.on(node))));
            let ended = new.extract_if(.., |_, arrival| arrival.ends() <= now);
            self.overlapping.extend(ended.map(|(node, arrival)| (name.clone(), node, arrival.ends() + ROUTE_OVERLAP)));
            !new.is_empty()
        });
        self.overlapping.retain(|(.., until)| now < *until);
        self.newly_terminating.retain(|(.., until)| now < *until);
        self.departing.retain(|name, departing| {
            departing.retain(|_, until| now < *until);
            !departing.is_empty() && self.new.contains_key(name)
        });
    }

    fn compare(&mut self, before: &Service, service: &Service, now: Instant) {
        // Each family has its own EndpointSlice, and a slow API server can deliver them seconds apart.
        let gained = |nodes: fn(&Endpoints) -> &[NodeName]| {
            let pairs = families(before).map(nodes).zip(families(service).map(nodes));
            pairs.flat_map(|(had, has)| has.iter().filter(|node| had.binary_search(node).is_err())).cloned()
        };
        let terminating = gained(Endpoints::terminating);
        self.newly_terminating.extend(terminating.map(|node| (service.name.clone(), node, now + ROUTE_OVERLAP)));

        // Until the proxy knows a pod that replaces a terminating one, it forwards to the old pod, which may have exited.
        let replaced = families(before).zip(families(service)).flat_map(|(had, has)| {
            had.terminating().iter().filter(|node| has.on(node) && !has.terminating().contains(node)).cloned()
        });
        let new = self.new.entry(service.name.clone()).or_default();
        for node in gained(Endpoints::nodes).chain(replaced) {
            new.insert(node, Arrival { since: now, proxy: Proxy::Unknown, is_shared: true });
        }
        let Some(first) = new.values().map(|arrival| arrival.since).min() else { return };
        // If all nodes are new, their timers end together. Otherwise the address would move as each one ends.
        let is_new = |node| new.get(node).is_some_and(|arrival| arrival.is_shared);
        if families(service).flat_map(Endpoints::nodes).all(is_new) {
            new.values_mut().for_each(|arrival| arrival.since = first);
        }
        let departing = gained(Endpoints::terminating).map(|node| (node, now + PROGRAMMING_TIME));
        self.departing.entry(service.name.clone()).or_default().extend(departing);
    }
}

impl Arrival {
    /// When the endpoint stops counting as new.
    fn ends(&self) -> Instant {
        match self.proxy {
            Proxy::Unknown => self.since + PROGRAMMING_TIME,
            Proxy::Pending => self.since + LONGEST_WAIT,
            Proxy::Programmed { at } => at,
        }
    }
}

/// Whether a Service without endpoints shares an address that already serves a partner. Its first endpoints would make
/// every node new, and the address would leave its owner for the node whose proxy is fastest.
fn joins_served_address(service: &Service, services: &Services) -> bool {
    let mut holders = service.addresses.iter().flat_map(|address| services.holders(*address));
    !service.endpoints.any_usable() && holders.any(|holder| holder.endpoints.any_usable())
}

fn if_local(service: Option<&Service>) -> Option<&Service> {
    service.filter(|it| it.traffic_policy == TrafficPolicy::Local)
}

fn has_both_families(service: &Service) -> bool {
    [false, true].into_iter().all(|is_ipv6| service.addresses.iter().any(|address| address.is_ipv6() == is_ipv6))
}

/// The endpoints of each address family.
fn families(service: &Service) -> impl Iterator<Item = &Endpoints> {
    [&service.endpoints, service.endpoints_v6.as_ref().unwrap_or(&service.endpoints)].into_iter()
}

fn names<T>(all: &BTreeMap<ServiceName, BTreeMap<NodeName, T>>) -> BTreeMap<ServiceName, Vec<NodeName>> {
    all.iter().map(|(service, nodes)| (service.clone(), nodes.keys().cloned().collect())).collect()
}

#[cfg(test)]
mod tests;
