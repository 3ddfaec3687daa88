//! Finds the Services that get no traffic even if their address is announced, in layer 2 or with BGP.
//!
//! One Service with endpoints is enough to announce a shared address, and Kubernetes lists the pods of a dead node as
//! ready for most of a minute. The result affects only the status.

use std::net::IpAddr;

use super::Announcements;
use crate::cluster::Cluster;
use crate::eligibility::{Holding, Needs, Pools};
use crate::incremental::SharedMap;
use crate::view::{NodeName, Service, ServiceName, View};

/// A Service that gets no traffic on one of its addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unserved {
    /// The Service.
    pub service: ServiceName,
    /// The address.
    pub address: IpAddr,
    /// Why it gets no traffic.
    pub cause: Cause,
}

/// Why a Service gets no traffic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// Only other Services on the address have endpoints.
    NoEndpoints,
    /// The Service is `externalTrafficPolicy: Local`, and has no endpoint on the node whose own address it holds.
    NoLocalEndpoints,
    /// The Service is `Local`, and has no endpoint on a node that can serve the earlier holders of the address.
    NoCommonNode,
    /// Its usable endpoints are all on these nodes, whose speakers are dead or lost.
    EndpointsDown(Vec<NodeName>),
    /// It has endpoints, but none is usable. This tells a failed Service from one that is scaled to zero.
    NoReadyEndpoints,
}

/// The unserved Services of each address that has any.
pub type UnservedByAddress = SharedMap<IpAddr, Box<[Unserved]>>;

/// Updates the entries of these addresses.
pub(crate) fn find_unserved(all: &mut UnservedByAddress, view: &View, elected: &Announcements, addresses: &[IpAddr]) {
    let cluster = Cluster::new(view);
    for &address in addresses {
        let needs = if elected.addresses.contains_key(&address) { Needs::AnyEndpoint } else { Needs::UsableEndpoint };
        let found = cluster.holding(address).map(|holding| unserved(view, &cluster.pools, &holding, needs));
        all.set(address, found.filter(|found| !found.is_empty()));
    }
}

/// An address without any served Service is withheld, so its Services can only have [`Cause::NoReadyEndpoints`].
fn unserved(view: &View, pools: &Pools<'_>, holding: &Holding<'_>, needs: Needs) -> Box<[Unserved]> {
    let address = holding.address;
    let is_announced = holding.served(needs).next().is_some();
    let is_down = |node: &NodeName| view.node_state(node).is_down();
    let bound = pools.node_with(address, &view.node_addresses);
    let causes = |service: &Service| {
        let endpoints = service.endpoints_for(address);
        let is_unready = !endpoints.is_empty() && !endpoints.any_usable() && !service.needs_no_endpoints();
        let cause = if !needs.is_met(service, address) {
            Some(Cause::NoEndpoints)
        } else if bound.is_some_and(|bound| !service.is_served_on(&bound.node, address)) {
            Some(Cause::NoLocalEndpoints)
        } else if endpoints.are_all_on(is_down) {
            Some(Cause::EndpointsDown(endpoints.nodes().to_vec()))
        } else {
            holding.passes_over(service).then_some(Cause::NoCommonNode)
        };
        cause.filter(|_| is_announced).into_iter().chain(is_unready.then_some(Cause::NoReadyEndpoints))
    };
    let services = holding.services();
    services.flat_map(|it| causes(it).map(|cause| Unserved { service: it.name.clone(), address, cause })).collect()
}
