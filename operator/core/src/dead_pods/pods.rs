//! Selects the pods of a dead node that may be marked.
//!
//! A marked pod leaves all its Services, so each of them has a veto, including those of type ClusterIP.

use super::nodes::Deaths;
use super::view::{Cluster, Endpoint, Pod, PodRef, Service, Slice};
use crate::address::input::facts::FastFailoverAnnotation;
use std::collections::{BTreeMap, BTreeSet};

/// What a Service asks for a pod. The greatest value among the pod's Services applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Demand {
    /// The Service is not ours, or gains nothing.
    Nothing,
    /// Mark the pod if a ReplicaSet or DaemonSet controls it.
    MarkReplaceable,
    MarkAny,
    /// The Service is exempt, or would have no ready endpoint left.
    Keep,
}

/// The pods that the Services want marked.
#[derive(Debug)]
pub(super) struct Selection(BTreeMap<PodRef, Demand>);

impl Selection {
    pub(super) fn of(cluster: &Cluster, deaths: &Deaths<'_>, node: &str) -> Self {
        let is_on_node = |endpoint: &&Endpoint| endpoint.node.as_deref() == Some(node);
        let survivors = ports_with_survivors(cluster, deaths);
        let mut pods = BTreeMap::new();
        for ((namespace, _), slice) in &cluster.slices {
            let Some(service) = cluster.services.get(&(namespace.clone(), slice.service.clone())) else { continue };
            let has_survivor = ports(namespace, slice).all(|port| survivors.contains(&port));
            for name in slice.endpoints.iter().filter(is_on_node).filter_map(|endpoint| endpoint.pod.clone()) {
                let greatest = pods.entry(PodRef { namespace: namespace.clone(), name }).or_insert(Demand::Nothing);
                *greatest = demand(*service, has_survivor).max(*greatest);
            }
        }
        pods.retain(|_, demand| matches!(demand, Demand::MarkReplaceable | Demand::MarkAny));
        Self(pods)
    }

    /// The pods to read. EndpointSlices do not name their owners.
    pub(super) fn candidates(self) -> Vec<PodRef> {
        self.0.into_keys().collect()
    }

    pub(super) fn includes(&self, pod: &Pod) -> bool {
        self.0.get(&pod.id).is_some_and(|demand| *demand == Demand::MarkAny || pod.is_replaceable)
    }
}

fn demand(service: Service, has_survivor: bool) -> Demand {
    match service.annotation {
        Some(FastFailoverAnnotation::Exempt | FastFailoverAnnotation::Invalid) => Demand::Keep,
        _ if service.publishes_not_ready => Demand::Nothing,
        _ if !has_survivor => Demand::Keep,
        _ if !service.is_ours => Demand::Nothing,
        Some(FastFailoverAnnotation::Include) => Demand::MarkAny,
        None => Demand::MarkReplaceable,
    }
}

/// The unit for which kube-proxy picks an endpoint: namespace, Service, address family and port name.
type Port<'a> = [&'a str; 4];

/// The ports that a slice serves. A headless Service may have none, and then counts as having one without a name.
fn ports<'a>(namespace: &'a str, slice: &'a Slice) -> impl Iterator<Item = Port<'a>> {
    let names = slice.ports.iter().map(String::as_str).chain(slice.ports.is_empty().then_some(""));
    names.map(move |port| [namespace, &slice.service, &slice.address_type, port])
}

/// The ports that have a ready endpoint outside the nodes that look dead.
fn ports_with_survivors<'a>(cluster: &'a Cluster, deaths: &Deaths<'_>) -> BTreeSet<Port<'a>> {
    let survives = |it: &Endpoint| it.is_ready && !it.node.as_deref().is_some_and(|node| deaths.looks_dead(node));
    let slices = cluster.slices.iter().filter(|(_, slice)| slice.endpoints.iter().any(survives));
    slices.flat_map(|((namespace, _), slice)| ports(namespace, slice)).collect()
}
