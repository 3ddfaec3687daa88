//! Translates Services, EndpointSlices, Nodes and Speakers.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crds::announcement::AnnouncementReason;
use crds::avoidance::Exemption;
use crds::condition::ConditionType;
use crds::names::{annotation, label};
use crds::range::decimal_cidr;
use crds::reachability::ReachableReason;
use crds::sharing::{FIRST_RANK, rank_in, selection_in};
use crds::speaker::{AddressFamily, BGPStatus, SessionState, SessionStatus};
use crds::stack::DrainOn;
use crds::tentative::Tentative;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use k8s_openapi::jiff::Timestamp;
use speaker_core::bgp::Family;
use speaker_core::view::Established;
use speaker_core::view::{
    Backends, EndpointConditions, Endpoints, Few, Node, NodeName, PodSlice, Port, PortName, Probing, Service,
    ServiceName, TrafficPolicy,
};

use super::record;
use crate::cluster::object::{
    Endpoint, NodeCondition, NodeObject, ServiceCondition, ServiceObject, ServicePort, SliceObject, SpeakerObject,
};
use crate::cluster::snapshot::{DrainSignals, Identity, NodeFacts, PublishedSpeaker, SpeakerEndpoint};

/// How long `NetworkUnavailable` is ignored. Calico sets it during every graceful restart, while the node still
/// forwards.
const NETWORK_GRACE: Duration = Duration::from_secs(60);
/// The reason of `NetworkUnavailable` on a new node, which never had a network.
const NO_ROUTE_CREATED: &str = "NoRouteCreated";
/// A kubelet announces a graceful node shutdown only by these words in the message of its condition `Ready`.
const SHUTTING_DOWN: &str = "node is shutting down";
/// Cilium gives its Gateway and Ingress Services this endpoint. Envoy serves them on every node.
const CILIUM_PLACEHOLDER: &str = "192.192.192.192";

/// The fields of a Service that the speaker uses, apart from its endpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServiceFacts {
    /// It has no endpoints, backends or allocation number yet.
    pub(crate) service: Service,
    pub(crate) class: Option<String>,
    /// The ports for which a node rule may pick the pods.
    pub(crate) named_ports: Few<(Port, PortName)>,
    /// lbstack or MetalLB already announces its addresses, so they need no probe.
    pub(crate) in_service: bool,
}

/// Translates a Service; `None` if it holds no load-balancer address. Only the labels in `label_keys` (sorted) are
/// kept: ten thousand Services have many labels, and selectors use few.
pub(crate) fn service(name: ServiceName, object: &ServiceObject, label_keys: &[String]) -> Option<ServiceFacts> {
    if object.spec.type_.as_deref() != Some("LoadBalancer") {
        return None;
    }
    let ingress = object.status.load_balancer.ingress.iter();
    let addresses: Few<IpAddr> = ingress.filter_map(|entry| entry.ip.as_deref()?.parse().ok()).collect();
    if addresses.is_empty() {
        return None;
    }

    let labels = object.metadata.labels.iter().flatten();
    let mut conditions = object.status.conditions.iter();
    let announced = conditions.find(|condition| condition.type_ == ConditionType::ServiceAnnounced.as_str());
    let annotated = |key: &str| object.metadata.annotations.as_ref().and_then(|annotations| annotations.get(key));
    let is_ciliums = labels.clone().any(|(key, _)| key == label::CILIUM_GATEWAY || key == label::CILIUM_INGRESS);
    let asked_for = labels.filter(|(key, _)| label_keys.binary_search(key).is_ok());
    let ServiceObject { metadata, spec, .. } = object;
    let exemption = Exemption::of(metadata, spec.session_affinity.as_deref(), spec.traffic_distribution.as_deref());
    let is_local = spec.external_traffic_policy.as_deref() == Some("Local");
    let ports = spec.ports.iter().flatten().filter(|_| exemption.is_none());
    let allocation = allocated(object).map_or("", |condition| &condition.message);
    let service = Service {
        name,
        labels: asked_for.map(|(key, value)| (key.as_str(), value.as_str())).collect(),
        ranks: if is_local { ranks(allocation, &addresses) } else { Box::default() },
        addresses,
        traffic_policy: if is_local { TrafficPolicy::Local } else { TrafficPolicy::Cluster },
        held_since: held_since(object).unwrap_or(u32::MAX),
        in_use: announced.is_some_and(|condition| condition.reason == AnnouncementReason::AddressInUse.as_str()),
        tentative: Tentative::all_in(allocation).map(|tentative| tentative.address).collect(),
        accepted_selection: selection_in(allocation),
        always_announce: is_ciliums || annotated(annotation::ALWAYS_ANNOUNCE).is_some_and(|value| value == "true"),
        has_source_ranges: object.spec.load_balancer_source_ranges.as_ref().is_some_and(|ranges| !ranges.is_empty()),
        skips_relay: annotated(annotation::KEEP_CONNECTIONS).is_some_and(|it| annotation::opts_out(it)),
        ports: spec.ports.iter().flatten().map(port).collect(),
        health_check_port: object.spec.health_check_node_port,
        probing: probing(object, exemption.is_some_and(Exemption::pins_clients)),
        endpoints: Endpoints::default(),
        endpoints_v6: None,
        allocation: 0,
        backends: Backends::default(),
    };
    Some(ServiceFacts {
        service,
        class: object.spec.load_balancer_class.clone(),
        named_ports: ports.map(|it| (port(it), it.name.as_str().into())).collect(),
        in_service: annotation::METALLB_ALLOCATED.into_iter().any(|key| annotated(key).is_some())
            || announced.is_some_and(|condition| condition.status == "True"),
    })
}

fn allocated(object: &ServiceObject) -> Option<&ServiceCondition> {
    object.status.conditions.iter().find(|condition| condition.type_ == ConditionType::ServiceAllocated.as_str())
}

/// The ranks in the message of the condition `Allocated`.
fn ranks(message: &str, addresses: &[IpAddr]) -> Box<[(IpAddr, u32)]> {
    let ranks = addresses.iter().map(|address| (*address, rank_in(message, *address)));
    ranks.filter(|(_, rank)| *rank > FIRST_RANK).collect()
}

/// The time of the condition `Allocated`, which the operator renews when it replaces all addresses of a Service.
fn held_since(object: &ServiceObject) -> Option<u32> {
    let time: Timestamp = allocated(object)?.last_transition_time.as_deref()?.parse().ok()?;
    time.as_second().try_into().ok()
}

fn port(ServicePort { port, protocol, .. }: &ServicePort) -> Port {
    match protocol.as_str() {
        "UDP" => Port::Udp(*port),
        "SCTP" => Port::Sctp(*port),
        _ => Port::Tcp(*port),
    }
}

fn probing(ServiceObject { metadata, spec, status }: &ServiceObject, is_pinned: bool) -> Probing {
    let (annotations, ports) = (metadata.annotations.as_ref(), spec.ports.iter().flatten());
    let probed = ports.filter(|it| crds::reachability::is_port_probed(annotations, it.port, &it.name));
    let ranges = spec.load_balancer_source_ranges.iter().flatten().filter_map(|range| decimal_cidr(range));
    let reachable = status.conditions.iter().find(|it| it.type_ == ConditionType::ServiceReachable.as_str());
    let announced = status.conditions.iter().filter(|it| it.type_ == ConditionType::ServiceAnnounced.as_str());
    let owners = announced.flat_map(|it| crds::announcement::layer2_owners(&it.message));
    Probing {
        owners: owners.map(|(address, node)| Probing::ticket(address, node)).collect(),
        ports: Probing::select(probed.map(port)),
        source_ranges: ranges.collect(),
        is_failing: reachable
            .filter(|it| it.reason != ReachableReason::Intermittent.as_str())
            .is_some_and(|it| it.status == "False" || it.reason == ReachableReason::NeverAnswered.as_str()),
        is_answered: reachable.is_some_and(|it| it.status == "True"),
        is_pinned,
    }
}

/// The endpoints of a slice. `intern` returns the shared name of a node.
pub(crate) fn slice(object: &SliceObject, mut intern: impl FnMut(&str) -> NodeName) -> Endpoints {
    let endpoints = object.endpoints.iter().flatten();
    let is_placeholder = endpoints.clone().any(|it| it.node_name.is_none() && it.addresses == [CILIUM_PLACEHOLDER]);
    let endpoints = Endpoints::new(endpoints.map(|it| (it.node_name.as_deref().map(&mut intern), conditions(it))));
    let endpoints = if is_placeholder { endpoints.into_placeholder() } else { endpoints };
    if object.address_type == "IPv6" { endpoints.for_ipv6() } else { endpoints }
}

/// The pods of a slice, and their ports.
pub(crate) fn pods(object: &SliceObject, mut intern: impl FnMut(&str) -> NodeName) -> PodSlice {
    let serving = object.endpoints.iter().flatten().filter(|it| conditions(it).usable());
    let mut pod = |it: &Endpoint| Some((it.addresses.first()?.parse().ok()?, it.node_name.as_deref().map(&mut intern)));
    let ports = object.ports.iter().filter_map(|it| Some((it.name.as_deref().unwrap_or_default().into(), it.port?)));
    let [pods, terminating] = [true, false].map(|is_ready| {
        serving.clone().filter(|it| conditions(it).is_ready() == is_ready).filter_map(&mut pod).collect()
    });
    let unready = object.endpoints.iter().flatten().filter(|endpoint| !conditions(endpoint).usable());
    PodSlice { ports: ports.collect(), pods, terminating, unready: unready.filter_map(pod).collect() }
}

/// How many ready endpoints of a slice are on a node.
pub(crate) fn ready_on(object: &SliceObject, node: &NodeName) -> u32 {
    let here = object.endpoints.iter().flatten().filter(|it| it.node_name.as_deref() == Some(node.as_str()));
    here.map(|endpoint| u32::from(conditions(endpoint).is_ready())).sum()
}

fn conditions(endpoint: &Endpoint) -> EndpointConditions {
    EndpointConditions { ready: endpoint.conditions.ready, serving: endpoint.conditions.serving }
}

/// The speakers' pods in a slice of their headless Service.
pub(crate) fn speaker_endpoints(
    endpoints: &[Endpoint],
    mut intern: impl FnMut(&str) -> NodeName,
) -> Vec<SpeakerEndpoint> {
    let pods = endpoints.iter().filter_map(|endpoint| {
        let conditions = endpoint.conditions;
        // `ready` defaults to true, and `serving` defaults to `ready` (discovery.k8s.io/v1).
        let ready = conditions.ready.unwrap_or(true);
        let terminating = conditions.terminating.unwrap_or(false);
        Some(SpeakerEndpoint {
            node: intern(endpoint.node_name.as_deref()?),
            address: endpoint.addresses.first().and_then(|address| address.parse().ok()),
            pod: endpoint.target_ref.as_ref().and_then(|pod| pod.name.as_deref()).map(Into::into),
            ready: ready && !terminating,
            leaving: terminating && conditions.serving.unwrap_or(ready),
        })
    });
    let mut found: Vec<_> = pods.collect();
    found.sort();
    found
}

pub(crate) fn node(object: &NodeObject) -> NodeFacts {
    let labels = object.metadata.labels.clone().unwrap_or_default();
    let marks = object.metadata.annotations.iter().chain(&object.metadata.labels);
    let mut drain = marks.filter_map(|marks| marks.get(annotation::DRAIN));
    NodeFacts {
        node: Node {
            labels: labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect(),
            network_unavailable: network_outage(object).is_some(),
            is_shutting_down: object.status.conditions.iter().any(announces_shutdown),
            kubelet_port: kubelet_port(object),
        },
        labels,
        drain_signals: DrainSignals {
            drain: drain.any(|value| value != "false"),
            cordoned: object.spec.unschedulable,
            taints: object.spec.taints.iter().map(|taint| taint.key.clone()).collect(),
        },
    }
}

/// The API server shows port 0 for a Node that no kubelet has registered.
fn kubelet_port(object: &NodeObject) -> Option<u16> {
    let endpoint = object.status.daemon_endpoints.kubelet_endpoint.as_ref()?;
    u16::try_from(endpoint.port).ok().filter(|port| *port != 0)
}

fn announces_shutdown(condition: &NodeCondition) -> bool {
    condition.type_ == "Ready" && condition.status == "False" && condition.message.contains(SHUTTING_DOWN)
}

fn network_outage(object: &NodeObject) -> Option<&NodeCondition> {
    let mut conditions = object.status.conditions.iter();
    conditions.find(|condition| condition.type_ == "NetworkUnavailable" && condition.status == "True")
}

/// For how much longer the Node's `NetworkUnavailable` is ignored. The time counts from the condition's own timestamp,
/// so that speakers agree even if one of them has just started.
pub(crate) fn network_grace(object: &NodeObject, now: Timestamp) -> Option<Duration> {
    let outage = network_outage(object).filter(|condition| condition.reason != NO_ROUTE_CREATED)?;
    let since: Timestamp = outage.last_transition_time.as_deref()?.parse().ok()?;
    // A timestamp far in the future is as unusable as an old one.
    NETWORK_GRACE.checked_sub(now.duration_since(since).unsigned_abs())
}

/// Whether a node is drained: by its annotation or label, or by a signal that the stack names.
pub(super) fn is_drained(signals: &DrainSignals, drain_on: &DrainOn) -> bool {
    let cordoned = signals.cordoned && drain_on.cordon.unwrap_or_default();
    signals.drain || cordoned || signals.taints.iter().any(|key| drain_on.taints.contains(key))
}

pub(crate) fn speaker(object: SpeakerObject) -> PublishedSpeaker {
    let status = object.status;
    PublishedSpeaker {
        identity: Identity::from(object.metadata),
        record: status.member.as_ref().map(|written| Arc::new(record::record(written, status.configuration))),
        written: status.member,
        node_addresses: status.node_addresses,
        awaits_turn: has_warning(&status.warnings, AnnouncementReason::AwaitingTurn),
        without_relay: subnets_without_relay(&status.warnings),
        established: established(&status.bgp),
        without_password: status.bgp.sessions.into_iter().filter(|it| it.lacks_password).map(|it| it.peer).collect(),
    }
}

pub(crate) fn has_warning(warnings: &[crds::speaker::Warning], reason: AnnouncementReason) -> bool {
    warnings.iter().any(|warning| warning.reason == reason.as_str())
}

pub(crate) fn is_relay_off(warning: &crds::speaker::Warning) -> bool {
    let reason = AnnouncementReason::parse(&warning.reason);
    matches!(reason, Some(AnnouncementReason::RelayUnsupported | AnnouncementReason::RelayBlocked))
}

/// A warning that names no subnets concerns all.
pub(crate) fn subnets_without_relay(warnings: &[crds::speaker::Warning]) -> Vec<IpNet> {
    let mut subnets = Vec::new();
    for warning in warnings.iter().filter(|warning| is_relay_off(warning)) {
        if warning.subnets.is_empty() {
            return vec![Ipv4Net::default().into(), Ipv6Net::default().into()];
        }
        subnets.extend(warning.subnets.iter().filter_map(|subnet| subnet.parse::<IpNet>().ok()));
    }
    subnets
}

pub(crate) fn established(bgp: &BGPStatus) -> Established {
    let established = bgp.sessions.iter().filter(|it| it.state == SessionState::Established);
    established.map(|session| (session.peer.clone(), families(session))).collect()
}

/// The families that an established session can send.
fn families(session: &SessionStatus) -> Vec<Family> {
    let all = [(Family::V4, AddressFamily::IPv4), (Family::V6, AddressFamily::IPv6)].into_iter();
    all.filter(|(_, listed)| session.families.contains(listed)).map(|(family, _)| family).collect()
}

#[cfg(test)]
mod tests;
