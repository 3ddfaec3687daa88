//! The conditions that layer 2 and BGP share: pools, endpoints, traffic policy and the exclude label.
//!
//! All of them come from the API server. The state of the nodes is in [`crate::nodes`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use resolved::{OwnPods, PoolIndex, RelayExemptions};

use crate::view::{
    Configuration, EXCLUDE_LABEL, Few, Labels, Node, NodeAddress, NodeAddresses, NodeName, NodeRole, Pool, PoolName,
    Probing, Selector, Service, ServiceName, Services, Settings, View,
};

mod arrivals;
mod withheld;

pub use arrivals::{Arrivals, Arriving, Health, HealthCheck, PROGRAMMING_TIME};
pub use withheld::{Withheld, explain_node_address};

/// An address with the Services that hold it.
#[derive(Debug)]
pub(crate) struct Holding<'a> {
    pub(crate) address: IpAddr,
    /// Sorted by name; at least one.
    services: &'a [Arc<Service>],
    /// See [`Holding::pass_over_partners`].
    passed_over: Vec<&'a ServiceName>,
}

impl Services {
    /// `None` if no Service holds the address.
    pub(crate) fn holding(&self, address: IpAddr) -> Option<Holding<'_>> {
        Some(Holding { address, services: self.holders(address), passed_over: Vec::new() })
            .filter(|it| !it.services.is_empty())
    }
}

/// The endpoints that an `externalTrafficPolicy: Cluster` Service needs. `Local` always needs a usable one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Any endpoint, ready or not. Until one is ready, kube-proxy refuses connections; silence would make clients wait.
    AnyEndpoint,
    /// A usable endpoint. Without a route, the router can send clients to another cluster that announces the address.
    UsableEndpoint,
}

impl Needs {
    /// Whether the Service's endpoints allow an announcement of the address.
    pub(crate) fn is_met(self, service: &Service, address: IpAddr) -> bool {
        let endpoints = service.endpoints_for(address);
        let any_will_do = self == Self::AnyEndpoint && !service.is_local(address);
        service.needs_no_endpoints() || endpoints.any_usable() || (any_will_do && !endpoints.is_empty())
    }
}

/// The state of a node's endpoints of the `Local` Services of an address, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EndpointState {
    /// They are ready, and kube-proxy has its rules. An address without `Local` Services is steady on every node.
    Steady,
    /// They still serve, but cut their clients off when they exit. Those of a booting node may be gone already.
    Terminating,
    /// They are so new that kube-proxy may drop their traffic.
    Arriving,
}

/// Whether an address works through a node, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Prospect {
    /// The node has all pods of the address, and other nodes may not reach them.
    OnlyPath,
    Works,
    Fails,
}

impl<'a> Holding<'a> {
    /// The names of the Services.
    pub(crate) fn names(&self) -> Few<ServiceName> {
        self.services.iter().map(|service| service.name.clone()).collect()
    }

    /// Whether no conflict probe has cleared the address. All holders must say so, or one could stop the others' routes.
    pub(crate) fn is_tentative(&self) -> bool {
        self.services().all(|service| service.tentative.contains(&self.address))
    }

    /// The labels by which the advertisements select one of the Services.
    ///
    /// A holder that other advertisements select since an edit would reveal its partners, until the operator has given it
    /// another address. It therefore counts with the labels of a partner that has not been edited, if there is one.
    pub(crate) fn labels_of(&self, service: &'a Service, configuration: &Configuration) -> &'a Labels {
        let is_edited = |holder: &Service| {
            holder.accepted_selection.is_some_and(|accepted| accepted != configuration.selection(&holder.labels))
        };
        if self.services.len() < 2 || !is_edited(service) {
            return &service.labels;
        }
        &self.services().find(|partner| !is_edited(partner)).unwrap_or(service).labels
    }

    /// Whether the API server's Service alone holds the address. Only the operator's configuration can name that Service.
    pub(crate) fn is_api_server(&self, settings: &Settings) -> bool {
        settings.api_server.as_ref().is_some_and(|name| self.services().all(|service| service.name == *name))
    }

    /// Whether the relay is meant to keep the TCP connections of the address.
    pub(crate) fn is_relayed(&self, view: &View) -> bool {
        let exemptions = RelayExemptions {
            stack_opts_out: view.configuration.settings.skips_relay,
            is_api_server: self.is_api_server(&view.configuration.settings),
            is_node_address: view.node_addresses.contains_key(&self.address),
        };
        exemptions.allow_relay(self.services().map(|service| service.skips_relay))
    }

    /// The Services, whether or not they have endpoints.
    pub(crate) fn services(&self) -> impl Iterator<Item = &'a Service> + Clone {
        self.services.iter().map(|service| &**service)
    }

    /// The Services whose endpoints allow an announcement. One of them is enough for the address.
    pub(crate) fn served(&self, needs: Needs) -> impl Iterator<Item = &'a Service> + Clone {
        let address = self.address;
        self.services().filter(move |service| needs.is_met(service, address))
    }

    /// The served Services that only nodes with an endpoint may announce, unless they are passed over.
    pub(crate) fn local(&self) -> impl Iterator<Item = &'a Service> + Clone {
        self.served(Needs::UsableEndpoint)
            .filter(|service| service.is_local(self.address) && !self.passes_over(service))
    }

    /// Passes over each `Local` Service that has no endpoint on a node that can serve the earlier holders too. One
    /// partner thus cannot take the address from the others. `nodes` are those that could announce the address.
    pub(crate) fn pass_over_partners(&mut self, mut nodes: Vec<&NodeName>) {
        let mut partners = Vec::from_iter(self.local());
        partners.sort_by_key(|service| {
            let rank = service.ranks.iter().find(|(address, _)| *address == self.address);
            (rank.map_or(0, |(_, rank)| *rank), service.held_since)
        });

        for service in &partners {
            let endpoints = service.endpoints_for(self.address);
            if nodes.iter().any(|node| endpoints.on(node)) {
                nodes.retain(|node| endpoints.on(node));
            } else {
                self.passed_over.push(&service.name);
            }
        }

        // Without any `Local` Service left, every node would count as serving the address.
        if self.passed_over.len() == partners.len() {
            self.passed_over.clear();
        }
    }

    /// Whether the address is announced without regard to this Service, which then gets no traffic.
    pub(crate) fn passes_over(&self, service: &Service) -> bool {
        self.passed_over.contains(&&service.name)
    }

    /// Why a node that does not serve the `Local` Services withholds the address.
    pub(crate) fn why_not_served_on(&self, node: &NodeName) -> Withheld {
        let mut passed_over = self.services().filter(|service| self.passes_over(service));
        if passed_over.any(|service| service.endpoints_for(self.address).on(node)) {
            Withheld::NoCommonNode
        } else {
            Withheld::NoLocalEndpoints
        }
    }

    /// Whether the node has an endpoint of every `Local` Service.
    pub(crate) fn is_served_on(&self, node: &NodeName) -> bool {
        self.local().all(|service| service.endpoints_for(self.address).on(node))
    }

    /// Whether the node has only terminating endpoints of some `Local` Service.
    pub(crate) fn is_terminating_on(&self, node: &NodeName) -> bool {
        self.local().any(|service| service.endpoints_for(self.address).terminating().contains(node))
    }

    /// The node that has all usable endpoints of the address, if there is one.
    pub(crate) fn node_with_all_pods(&self) -> Option<&'a NodeName> {
        let mut all = self.served(Needs::UsableEndpoint).map(|service| service.endpoints_for(self.address));
        let first = all.clone().next()?.nodes().first()?;
        all.all(|endpoints| endpoints.are_all_on(|node| node == first)).then_some(first)
    }

    pub(crate) fn has_all_pods_on(&self, node: &NodeName) -> bool {
        self.node_with_all_pods() == Some(node)
    }

    /// Whether the address works through a node that is taken out. It must leave only for a node through which it works.
    pub(crate) fn prospect(&self, node: &NodeName, own_pods: OwnPods) -> Prospect {
        let has_all_pods = |service: &Service| service.endpoints_for(self.address).are_all_on(|it| it == node);
        let served = || self.served(Needs::UsableEndpoint);
        let needs_no_other_node = || served().all(|it| it.is_local(self.address) || has_all_pods(it));
        match (own_pods, self.has_all_pods_on(node)) {
            (OwnPods::Answering, true) => Prospect::OnlyPath,
            (OwnPods::Answering, false) if needs_no_other_node() => Prospect::Works,
            (OwnPods::Unknown, true) => Prospect::Works,
            _ => Prospect::Fails,
        }
    }

    /// Whether the node's speaker has reported that it answers for the address, according to the condition `Announced`.
    pub(crate) fn is_reported_on(&self, node: &NodeName) -> bool {
        let mut owners = self.services().flat_map(|service| &service.probing.owners);
        owners.any(|owner| *owner == Probing::ticket(self.address, node.as_str()))
    }

    /// Whether the node is in the list of some `Local` Service.
    pub(crate) fn is_listed(&self, node: &NodeName, lists: &BTreeMap<ServiceName, Vec<NodeName>>) -> bool {
        self.local().any(|service| lists.get(&service.name).is_some_and(|nodes| nodes.contains(node)))
    }

    /// The worst state among the node's endpoints of the `Local` Services.
    pub(crate) fn endpoint_state(&self, node: &NodeName, arriving: &Arriving) -> EndpointState {
        if self.is_listed(node, arriving) {
            EndpointState::Arriving
        } else if self.is_terminating_on(node) {
            EndpointState::Terminating
        } else {
            EndpointState::Steady
        }
    }
}

/// Whether an advertisement with these pools and Service selectors covers the pool and one of the Services.
pub(crate) fn covers<'s>(
    advertisement: (&[PoolName], &[Selector]),
    pool: &Pool,
    services: impl Iterator<Item = &'s Service>,
) -> bool {
    resolved::covers(advertisement, pool, services.map(|service| &service.labels))
}

/// Whether the exclude label (KEP-1143) keeps the node from announcing.
pub(crate) fn is_excluded(node: &Node, settings: &Settings) -> bool {
    !settings.ignore_exclude_label && node.labels.contains(EXCLUDE_LABEL)
}

/// Finds the pool of an address.
#[derive(Debug)]
pub(crate) struct Pools<'a> {
    pools: &'a [Pool],
    index: PoolIndex,
}

impl<'a> Pools<'a> {
    pub(crate) fn new(configuration: &'a Configuration) -> Self {
        Self { pools: &configuration.pools, index: PoolIndex::new(&configuration.pools) }
    }

    /// The pool of the address, or why no protocol may announce it.
    pub(crate) fn announcing(&self, address: IpAddr) -> Result<&'a Pool, Withheld> {
        let pool = &self.pools[self.index.position(address).ok_or(Withheld::NotInAnyPool)?];
        if pool.advertise { Ok(pool) } else { Err(Withheld::PoolSilenced) }
    }

    /// The node that has the address as its own, if the pool allows that. No protocol announces such an address.
    pub(crate) fn node_with<'n>(&self, address: IpAddr, all: &'n NodeAddresses) -> Option<&'n NodeAddress> {
        let found = all.get(&address).filter(|found| found.role != NodeRole::Gateway)?;
        let pool = &self.pools[self.index.position(address)?];
        pool.node_ranges.iter().any(|range| range.contains(address)).then_some(found)
    }
}
