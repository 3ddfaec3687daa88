//! Finds the Services that get no traffic even if their address is announced, in layer 2 or with BGP.
//!
//! One Service with endpoints is enough to announce a shared address, and Kubernetes lists the pods of a dead node as
//! ready for most of a minute. The result affects only the status.

use std::net::IpAddr;

use super::Announcements;
use crate::eligibility::{Needs, Pools, holdings};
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
    /// Its usable endpoints are all on these nodes, whose speakers are dead or lost.
    EndpointsDown(Vec<NodeName>),
    /// It has endpoints, but none is usable. This tells a failed Service from one that is scaled to zero.
    NoReadyEndpoints,
}

/// The unserved Services, by address and name. An address without any served Service is withheld, and is left out.
/// The Services with [`Cause::NoReadyEndpoints`] follow, also those on such an address.
#[must_use]
pub fn unserved(view: &View, elected: &Announcements) -> Vec<Unserved> {
    let pools = Pools::new(&view.configuration);
    let is_down = |node: &NodeName| view.node_state(node).is_down();
    let (mut found, mut unready) = (Vec::new(), Vec::new());
    for holding in holdings(&view.services) {
        let address = holding.address;
        for service in holding.services() {
            let endpoints = service.endpoints_for(address);
            if !endpoints.is_empty() && !endpoints.any_usable() && !service.needs_no_endpoints() {
                unready.push(Unserved { service: service.name.clone(), address, cause: Cause::NoReadyEndpoints });
            }
        }
        let needs = if elected.addresses.contains_key(&address) { Needs::AnyEndpoint } else { Needs::UsableEndpoint };
        if holding.served(needs).next().is_none() {
            continue;
        }
        let bound = pools.node_with(address, &view.node_addresses);
        let cause = |service: &Service| {
            let endpoints = service.endpoints_for(address);
            if !needs.is_met(service, address) {
                Some(Cause::NoEndpoints)
            } else if bound.is_some_and(|bound| !service.is_served_on(&bound.node, address)) {
                Some(Cause::NoLocalEndpoints)
            } else {
                endpoints.are_all_on(is_down).then(|| Cause::EndpointsDown(endpoints.nodes().to_vec()))
            }
        };
        let entry =
            |service: &Service| Some(Unserved { cause: cause(service)?, service: service.name.clone(), address });
        found.extend(holding.services().filter_map(entry));
    }
    found.extend(unready);
    found
}
