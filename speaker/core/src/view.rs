//! The cluster as this node sees it: the validated input of the layer-2 election and of BGP route selection.
//!
//! The IO layer translates Kubernetes objects into [`Objects`], so nothing here is malformed or depends on a Kubernetes
//! crate. [The table of nodes](crate::nodes) adds its decisions, which gives a [`View`]. Both are rebuilt on every change.
//! Their large parts (Services, labels, records) are reference-counted, so a clone is cheap.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Deref;
use std::sync::Arc;

use ipnet::IpNet;

mod availability;
mod backends;
mod boot;
mod endpoints;
mod few;
mod interface_filter;
mod link;
mod med_counter;
mod member;
mod names;
mod node_address;
mod probing;
mod services;
mod speakers;

pub use availability::{Availability, HoldDownScope};
pub use backends::{Backends, PodSlice, PortName};
pub use boot::Boot;
pub use endpoints::{EndpointConditions, Endpoints};
pub use few::Few;
pub use interface_filter::{InterfaceFilter, InterfacePatternError};
pub use link::Link;
pub use med_counter::{MedCounter, MedState};
pub use member::{Cause, ELECTION_RULE, Interface, KubeProxy, Liveness, Member, MemberRecord, NodeFault};
pub use names::{InterfaceName, NodeName, SegmentId, ServiceName};
pub use node_address::{NodeAddress, NodeAddresses, NodeRole};
pub use probing::{Port, Probing};
pub use resolved::{
    AddressRange, AddressRangeError, BgpAdvertisement, ConfiguredPeer, InterfaceSelector, Labels, Operator, OwnPods,
    PatternError, Pool, PoolName, Requirement, Selection, Selector, any_matches,
};
pub use services::Services;
pub use speakers::{Established, Failures, SAME_OUTAGE, Sessions, SpeakerEndpoint, Speakers};

use crate::mac::Mac;

/// The label that excludes a Node from load balancing, whatever its value (KEP-1143).
pub const EXCLUDE_LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// The observations: the cluster as the API server shows it to this node.
#[derive(Debug, Clone, Default)]
pub struct Objects {
    /// This node.
    pub node: NodeName,
    /// The active configuration.
    pub configuration: Arc<Configuration>,
    /// The Services that hold addresses.
    pub services: Services,
    /// The Nodes of the cluster, as the API server last showed them.
    pub nodes: BTreeMap<NodeName, Node>,
    /// The nodes that `fastFailover.paths` has taken out.
    pub taken_out: Arc<BTreeMap<NodeName, OwnPods>>,
    /// The nodes that report that their relay is off, each with the subnets where it is.
    pub without_relay: BTreeMap<NodeName, Vec<IpNet>>,
    /// The BGP sessions of each speaker.
    pub sessions: BTreeMap<NodeName, Sessions>,
    /// Addresses that are never announced, because a node or gateway uses them.
    pub node_addresses: NodeAddresses,
}

/// The input of the election, the routes, the probes and the node rules: the observations, and the decisions about nodes.
#[derive(Debug, Clone, Default)]
pub struct View {
    /// The observations, whose fields a view lends.
    pub objects: Objects,
    /// The speakers of the cluster, including this one.
    pub members: BTreeMap<NodeName, Member>,
    /// The nodes that have just gone down. An address whose pods are all on such a node waits for its return.
    pub awaited: BTreeSet<NodeName>,
    /// Whether this speaker is not [current](crate::freshness).
    pub may_be_outdated: bool,
    /// Whether kube-proxy forwards the Services of this cluster, and not a replacement.
    pub runs_kube_proxy: bool,
    /// Why this node may not forward, by its own checks.
    pub own_fault: Option<Cause>,
    /// For each `Local` Service, the nodes with an endpoint so new that kube-proxy may not know it yet.
    pub arriving: BTreeMap<ServiceName, Vec<NodeName>>,
    /// See [`crate::eligibility::Arrivals::departing`].
    pub departing: BTreeMap<ServiceName, Vec<NodeName>>,
}

impl Deref for View {
    type Target = Objects;

    fn deref(&self) -> &Objects {
        &self.objects
    }
}

impl View {
    /// Maps the MAC address of every member's interface to its node, to identify the sender of a frame.
    #[must_use]
    pub fn nodes_by_mac(&self) -> BTreeMap<Mac, &NodeName> {
        self.members.iter().flat_map(|(node, member)| member.macs().map(move |mac| (mac, node))).collect()
    }

    /// The socket of the kubelet that runs a speaker's pod, which has its node's address.
    pub(crate) fn kubelet_of(&self, pod: &SpeakerEndpoint) -> Option<SocketAddr> {
        Some(SocketAddr::new(pod.address?, self.nodes.get(&pod.node)?.kubelet_port?))
    }
}

/// The part of the accepted configuration that speakers act on.
#[derive(Debug, Clone, Default)]
pub struct Configuration {
    /// Its sequence number, which only increases.
    pub number: u64,
    /// The pools, including their draining ranges. No address is in two pools.
    pub pools: Vec<Pool>,
    /// The layer-2 advertisements, including those that the operator added.
    pub l2_advertisements: Vec<L2Advertisement>,
    /// The BGP advertisements, including those that the operator added.
    pub bgp_advertisements: Vec<BgpAdvertisement>,
    /// The BGP peers of all nodes, sorted by name.
    pub peers: Vec<ConfiguredPeer>,
    /// The settings of all speakers.
    pub settings: Settings,
}

impl Configuration {
    /// The advertisements that select a Service with these labels.
    pub(crate) fn selection(&self, labels: &Labels) -> Selection {
        let layer2 = self.l2_advertisements.iter().map(|it| &it.service_selectors[..]);
        Selection::of(layer2.chain(self.bgp_advertisements.iter().map(|it| &it.service_selectors[..])), labels)
    }

    /// Whether the speakers must run the membership protocol.
    #[must_use]
    pub fn needs_membership(&self) -> bool {
        !self.l2_advertisements.is_empty() || self.settings.watches_all_speakers()
    }
}

/// A layer-2 advertisement: which pools are announced, for which Services, by which nodes, on which interfaces.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct L2Advertisement {
    /// Its name.
    pub name: String,
    /// The pools that it covers, names and selectors resolved.
    pub pools: Vec<PoolName>,
    /// The interfaces to answer on.
    pub interfaces: InterfaceSelector,
    /// A node may announce if it matches one of these selectors. If empty, every node may.
    pub node_selectors: Vec<Selector>,
    /// A Service is covered if it matches one of these selectors. If empty, every Service is.
    pub service_selectors: Vec<Selector>,
    /// The nodes that come first among candidates.
    pub preferred_nodes: Vec<PreferredNodes>,
    /// The routers that get the replies, at most one of each family.
    pub gateways: Vec<IpAddr>,
    /// Whether the operator added it because nothing else announced the pool.
    pub implicit: bool,
}

/// Nodes that come first among candidates. The weights of all that match a node are summed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreferredNodes {
    /// From 1 to 100.
    pub weight: u32,
    /// Selects the preferred nodes.
    pub preference: Selector,
}

/// The settings that apply to all speakers.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Whether [`EXCLUDE_LABEL`] is ignored.
    pub ignore_exclude_label: bool,
    /// Non-preemption (`preempt: false`): an address stays with its current owner when another node joins or returns.
    pub addresses_stay: bool,
    /// Despite [`Settings::addresses_stay`], a node takes an address from an owner with a lower weight. Addresses also
    /// prefer the nodes of their pods.
    pub returns_to_preferred: bool,
    /// Excludes interfaces by name.
    pub interface_filter: InterfaceFilter,
    /// What the speakers do about a dead node, besides moving its layer-2 addresses.
    pub fast_failover: FastFailover,
    /// The Service that holds the addresses of `spec.apiServer`.
    pub api_server: Option<ServiceName>,
    /// The TCP ports of those addresses in addition to the API server's.
    pub api_server_extra_ports: Vec<u16>,
    /// `spec.nodeRules`.
    pub node_rules: bool,
    /// `spec.reachabilityProbes` is false.
    pub skips_probes: bool,
    /// [`Service::skips_relay`] for all Services.
    pub skips_relay: bool,
}

impl Settings {
    /// Whether membership must cover every speaker, also with BGP alone.
    #[must_use]
    pub fn watches_all_speakers(&self) -> bool {
        self.fast_failover.pods || self.fast_failover.routes || self.api_server.is_some() || self.node_rules
    }
}

/// The switches of `spec.fastFailover`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FastFailover {
    /// Speakers report a dead node, so that the operator takes its pods out of their Services.
    pub pods: bool,
    /// Speakers lower their MED, so that routers prefer them to a dead node.
    pub routes: bool,
}

/// A Service that holds addresses. Two Services that hold one address share it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// Namespace and name.
    pub name: ServiceName,
    /// Its labels, for `serviceSelectors`. The IO layer may omit labels that no selector uses.
    pub labels: Labels,
    /// The addresses in its status.
    pub addresses: Few<IpAddr>,
    /// `spec.externalTrafficPolicy`.
    pub traffic_policy: TrafficPolicy,
    /// Its endpoints.
    pub endpoints: Endpoints,
    /// Its IPv6 endpoints, if they differ from the IPv4 ones. Pods that were created before the cluster became
    /// dual-stack have only one address.
    pub endpoints_v6: Option<Endpoints>,
    /// Sequence number of the allocation that gave it its newest address; 0 if the address was in service before this
    /// speaker saw it.
    pub allocation: u32,
    /// Since when it has kept at least one address, in seconds since 1970. This orders the holders of equal rank.
    pub held_since: u32,
    /// Its rank among the holders of each address on which it does not have the first. Only for a `Local` Service.
    pub ranks: Box<[(IpAddr, u32)]>,
    /// Whether its status reports that a foreign host uses one of its addresses.
    pub in_use: bool,
    /// Its addresses that no conflict probe has cleared yet, according to the operator.
    pub tentative: Box<[IpAddr]>,
    /// The selection under which the operator has let it share an address. Its labels may have changed since.
    pub accepted_selection: Option<Selection>,
    /// Whether it is announced even without endpoints: it asks for that, or a proxy on every node serves it.
    pub always_announce: bool,
    /// Whether `spec.loadBalancerSourceRanges` limits its clients.
    pub has_source_ranges: bool,
    /// Whether its annotation turns the [relay](crate::node_rules::relay) of open connections off.
    pub skips_relay: bool,
    /// `spec.ports`. The state file lacks them.
    pub ports: Few<Port>,
    /// `spec.healthCheckNodePort`.
    pub health_check_port: Option<u16>,
    /// What reachability probes need to know.
    pub probing: Probing,
    /// Its ports and pods. An exempt Service has no ports, and only a speaker with node rules stores pods.
    pub backends: Backends,
}

impl Service {
    /// The endpoints that serve an address.
    #[must_use]
    pub fn endpoints_for(&self, address: IpAddr) -> &Endpoints {
        self.endpoints_v6.as_ref().filter(|_| address.is_ipv6()).unwrap_or(&self.endpoints)
    }

    /// Whether all of its ports are known to be TCP, whose flows are the only ones that the relay keeps.
    pub(crate) fn is_tcp_only(&self) -> bool {
        !self.ports.is_empty() && self.ports.iter().all(|port| matches!(port, Port::Tcp(_)))
    }

    /// Whether it may be announced without a usable endpoint.
    #[must_use]
    pub fn needs_no_endpoints(&self) -> bool {
        self.always_announce || self.endpoints.is_placeholder()
    }

    /// Whether only the nodes with one of its endpoints may announce the address.
    #[must_use]
    pub fn is_local(&self, address: IpAddr) -> bool {
        let is_served_everywhere = self.needs_no_endpoints() && self.endpoints_for(address).nodes().is_empty();
        self.traffic_policy == TrafficPolicy::Local && !is_served_everywhere
    }

    /// Whether its traffic policy lets this node forward the traffic to an address.
    #[must_use]
    pub fn is_served_on(&self, node: &NodeName, address: IpAddr) -> bool {
        !self.is_local(address) || self.endpoints_for(address).on(node)
    }
}

/// `spec.externalTrafficPolicy` of a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum TrafficPolicy {
    /// Every node forwards traffic to any endpoint.
    #[default]
    Cluster,
    /// A node forwards traffic only to its own endpoints.
    Local,
}

/// A Node as the API server shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Node {
    /// Its labels, [`EXCLUDE_LABEL`] among them.
    pub labels: Labels,
    /// Whether its condition `NetworkUnavailable` is True, and has been for longer than a restart of the CNI takes.
    pub network_unavailable: bool,
    /// Whether its kubelet has begun a graceful node shutdown.
    pub is_shutting_down: bool,
    /// The TCP port of its kubelet, which shows whether the node runs without its speaker. Only a kubelet reports one.
    pub kubelet_port: Option<u16>,
}

#[cfg(test)]
mod tests;
