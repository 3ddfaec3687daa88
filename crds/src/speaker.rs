//! `Speaker`: the addresses that the speaker of one node announces or withholds.
//!
//! The operator creates one for each Node, with the Node's name and the Node as its owner. An admission policy ensures
//! that a speaker patches only the status of its own. Elections take their facts about a node only from
//! `status.member`.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::CustomResource;
use resolved::OwnPods;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::address_list;
use crate::announcement::AnnouncementReason;
use crate::reachability::ProbeResult;

/// Identifies the node of a speaker.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "Speaker",
    plural = "speakers",
    namespaced,
    status = "SpeakerStatus",
    derive = "PartialEq",
    category = "lbstack",
    shortname = "lbspeaker",
    selectable = ".status.reportOnly",
    doc = "The addresses that the speaker of one node announces or withholds. The operator creates it, and the speaker writes its status."
)]
#[serde(rename_all = "camelCase")]
pub struct SpeakerSpec {
    /// The name of the Node that this speaker runs on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
}

/// The state of a speaker, as the speaker reports it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SpeakerStatus {
    /// The generation of the spec that this status describes, or -1 before the speaker's first report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The conditions of the speaker. They follow the kstatus conventions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The number of the accepted configuration that the speaker is using.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<u64>,
    /// The facts about this node that all speakers use in elections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberRecord>,
    /// The number of addresses that this node announces in layer 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announcing_count: Option<i64>,
    /// The first 200 addresses that this node announces in layer 2, in ascending order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announcing: Vec<AnnouncedAddress>,
    /// The number of addresses that this node withholds in layer 2, including those that another node announces. It may
    /// lag, because a change of it causes no write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld_count: Option<i64>,
    /// The number of withheld addresses for each reason. The numbers may lag like `withheldCount`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub withheld_reasons: Vec<WithheldCount>,
    /// The first 200 addresses that this node withholds although no other node announces them, in ascending order. If the
    /// reason is the same on every node, such as `NoEndpoints`, only the first three live speakers by name list the
    /// address, here or in `addressGroups`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub withheld: Vec<WithheldAddress>,
    /// The number of BGP sessions, as `established/desired`. It is absent if the node has no peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sessions: Option<String>,
    /// The BGP sessions and announcements of this node. It is absent if the node has no peers. The fields `announcing`
    /// and `withheld` describe layer 2 only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bgp: Option<BGPStatus>,
    /// All BGP addresses, and the layer-2 addresses that do not fit into `announcing` and `withheld`, as compact
    /// ranges.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub address_groups: Vec<AddressGroup>,
    /// The node's own addresses and its gateways. lbstack neither allocates nor announces them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_addresses: Vec<NodeAddress>,
    /// The first 200 nodes whose speakers this one considers dead, sorted by name. With BGP alone, speakers
    /// watch each other only for `fastFailover.pods`, `fastFailover.routes`, `nodeRules` or `apiServer`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dead_nodes: Vec<String>,
    /// What may stop or weaken traffic although this node announces. The stack's condition `Degraded` collects them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
    /// Whether the speaker's last write left `member`, `nodeAddresses` and the established sessions unchanged. Other
    /// speakers read only those, and their watches skip such a write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub report_only: bool,
    /// The first 200 nodes whose speakers this one no longer hears, while it hears none that could confirm a death.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_nodes: Vec<String>,
    /// The first 200 Services that get no traffic on an address even if it is announced. Only a few speakers report
    /// them, because all would report the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unserved: Vec<UnservedService>,
    /// The results of the reachability probes that this speaker sends through other nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<ProbeResult>,
    /// The sysctls and firewall settings of this node that could explain a failed probe through it. By themselves they
    /// are no problem.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suspect_settings: Vec<String>,
    /// The number of clients' TCP connections that still pass through this node while it is drained. It needs
    /// `nodeRules`. It is absent instead of 0 for as long as the node announces an address whose connections are kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_connections: Option<u32>,
    /// The number of addresses in `withheld`, including those beyond the first 200. `kubectl get` shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unannounced_count: Option<i64>,
    /// The first 200 Services, as `namespace/name`, that have pods of which none is ready. Their addresses may still be
    /// announced. Only a few speakers report them, because all would report the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unready_services: Vec<String>,
    /// The first 200 nodes that this speaker finds dead or hung, sorted by name: their speakers are down, and their
    /// kubelets have stopped responding. It is set only with `fastFailover.pods`, which needs a majority of these votes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_nodes: Vec<String>,
    /// The end of this node's hold-down, by its own clock. A node that returns after it was declared dead takes no
    /// layer-2 address from another node until then. It is absent without a hold-down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_down_until: Option<Time>,
    /// The nodes that have the pods of the Services with `externalTrafficPolicy: Local`. Only a few speakers report them,
    /// because all would report the same. The list has at most 200 entries and 1,000 names, with the shortest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub local_endpoints: Vec<LocalEndpoints>,
}

impl SpeakerStatus {
    /// The announced addresses that have the flag `unasked`.
    pub fn unasked(&self) -> impl Iterator<Item = IpAddr> {
        self.announcing.iter().filter(|entry| entry.unasked).filter_map(|entry| entry.address.parse().ok())
    }
}

/// Addresses that only the same few nodes can serve.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocalEndpoints {
    /// The addresses, in the format of `addressGroups[].addresses`.
    pub addresses: String,
    /// The nodes with a usable endpoint of every `Local` Service of those addresses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

impl LocalEndpoints {
    /// The ranges in the field `addresses`. Malformed entries are skipped.
    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        address_list::parse(&self.addresses)
    }
}

/// A Service that gets no traffic on one of its addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct UnservedService {
    /// The Service, as `namespace/name`.
    pub service: String,
    /// The address.
    pub address: String,
    /// The reason, as one CamelCase word.
    pub reason: String,
    /// The nodes that have the Service's ready endpoints, if the reason is that they seem dead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

impl UnservedService {
    /// Creates an entry.
    #[must_use]
    pub fn new(service: String, address: IpAddr, reason: AnnouncementReason, nodes: Vec<String>) -> Self {
        Self { service, address: address.to_string(), reason: reason.to_string(), nodes }
    }
}

/// A problem that a speaker has found. It concerns some addresses, one peer, or else the whole node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Warning {
    /// The kind of problem, as one CamelCase word.
    pub reason: String,
    /// What the speaker found.
    pub message: String,
    /// What the user can do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
    /// The affected addresses, in the format of `addressGroups[].addresses`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub addresses: Option<String>,
    /// The name of the affected peer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// With `RelayBlocked`: the node's subnets in which its relay is off. If the list is empty, it is off in all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subnets: Vec<String>,
}

impl Warning {
    /// A warning about the whole node, with the reason's usual fix.
    #[must_use]
    pub fn new(reason: AnnouncementReason, message: impl Into<String>) -> Self {
        let (fix, message) = (reason.fix().map(str::to_owned), message.into());
        Self { reason: reason.to_string(), message, fix, addresses: None, peer: None, subnets: Vec::new() }
    }

    /// Replaces the fix with a more specific one.
    #[must_use]
    pub fn with_fix(self, fix: impl Into<String>) -> Self {
        Self { fix: Some(fix.into()), ..self }
    }

    /// Limits the warning to these ascending addresses.
    #[must_use]
    pub fn for_addresses(self, addresses: &[IpAddr]) -> Self {
        Self { addresses: Some(AddressGroup::format(addresses)), ..self }
    }

    /// Limits the warning to one peer.
    #[must_use]
    pub fn for_peer(self, peer: &str) -> Self {
        Self { peer: Some(peer.to_owned()), ..self }
    }

    /// The ranges in the field `addresses`. Malformed entries are skipped.
    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        self.addresses.iter().flat_map(|addresses| address_list::parse(addresses))
    }
}

/// Addresses that one protocol announces from this node, or withholds for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AddressGroup {
    /// The protocol that announces or withholds the addresses.
    pub protocol: Protocol,
    /// The reason why the addresses are withheld, as one CamelCase word. It is absent if they are announced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// A human-readable explanation of the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The addresses and ranges, ascending and separated by commas: `192.0.2.1-192.0.2.9,192.0.2.20`.
    pub addresses: String,
}

impl AddressGroup {
    /// Formats ascending addresses for the field `addresses`.
    #[must_use]
    pub fn format(addresses: &[IpAddr]) -> String {
        address_list::format(addresses)
    }

    /// The ranges in the field `addresses`. Malformed entries are skipped.
    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        address_list::parse(&self.addresses)
    }
}

/// A way to announce an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// ARP and NDP.
    Layer2,
    /// BGP.
    Bgp,
}

impl Protocol {
    /// The name in statuses, messages and metrics; the same as MetalLB's.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Layer2 => "layer2",
            Self::Bgp => "bgp",
        }
    }
}

/// An address that belongs to a node or to its network.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeAddress {
    /// The IPv4 or IPv6 address.
    pub address: String,
    /// The interface that has the address, or that leads to the gateway.
    pub interface: String,
    /// What the node uses the address for: `Interface` if it is bound to the interface, `Gateway` if it is the next hop
    /// of a default route.
    pub role: NodeAddressRole,
}

/// What a node uses an address for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum NodeAddressRole {
    /// The address is bound to the interface.
    Interface,
    /// The address is the next hop of a default route.
    Gateway,
}

/// The BGP state of a speaker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BGPStatus {
    /// The number of addresses that this node announces over an established session. `addressGroups` lists them.
    #[serde(default)]
    pub announcing_count: i64,
    /// One entry for each peer that selects this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sessions: Vec<SessionStatus>,
}

/// One BGP session.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SessionStatus {
    /// The name of the peer.
    pub peer: String,
    /// The address of the peer. It is absent while a default gateway or an unnumbered neighbor is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The state of the session, as defined in RFC 4271.
    pub state: SessionState,
    /// The time when the session last entered or left the state Established.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The number of prefixes sent. BGP does not tell the speaker whether the router accepted them.
    #[serde(default)]
    pub prefixes_sent: i64,
    /// The hold time that both sides have agreed on, in seconds. It is absent unless the session is established.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_time_seconds: Option<u16>,
    /// The state of the BFD session, as defined in RFC 5880. It is absent if the peer has no BFD profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bfd: Option<BFDState>,
    /// The reason why the session last failed, or the problem that currently limits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The address families that the established session can send: both sides have enabled them, and the node has a
    /// next hop for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub families: Vec<AddressFamily>,
    /// Whether the speaker does not connect because it lacks the peer's password. In a rollout, the node's next speaker
    /// then does not wait for that password.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_password: bool,
}

/// An address family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum AddressFamily {
    /// IPv4 unicast.
    IPv4,
    /// IPv6 unicast.
    IPv6,
}

impl AddressFamily {
    /// The family of an address.
    #[must_use]
    pub const fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::IPv4 } else { Self::IPv6 }
    }
}

/// State of a BGP session (RFC 4271).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SessionState {
    /// Waiting for the next attempt to connect, or for a router that has been silent for the hold time.
    #[default]
    Idle,
    /// The TCP connection is being opened.
    Connect,
    /// Waiting for the peer's OPEN.
    OpenSent,
    /// Waiting for the peer's first KEEPALIVE.
    OpenConfirm,
    /// Routes are sent.
    Established,
}

/// State of a BFD session (RFC 5880).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum BFDState {
    /// The session is administratively disabled.
    AdminDown,
    /// No packets arrive from the peer.
    #[default]
    Down,
    /// Packets arrive from the peer, but the peer has not received this node's yet.
    Init,
    /// Packets arrive in both directions.
    Up,
}

/// The facts that a node publishes about itself for elections. It takes at most 1 kB as compact JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberRecord {
    /// The highest version of the election rule that this speaker supports.
    pub rule: u32,
    /// An identifier that changes when the node boots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<String>,
    /// Whether the node is being drained. It keeps answering until other nodes have taken over its addresses.
    #[serde(default)]
    pub draining: bool,
    /// The health of the node's kube-proxy. `Unknown`: it has never responded. `Healthy`: its health check returns 200.
    /// `Sick`: its health check returns 503, or it refuses connections while kube-proxy on another live node is
    /// healthy.
    #[serde(default)]
    pub kube_proxy: KubeProxyHealth,
    /// Why the node may not forward, if the cause is not its kube-proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<MemberFault>,
    /// Whether the API server on this node fails its readiness check. It is set only with `spec.apiServer`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub api_server_not_ready: bool,
    /// While `fastFailover.paths` has taken the node out: the value of `probes[].ownPods` that decides which addresses
    /// the node keeps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub own_pods: Option<OwnPods>,
    /// The interfaces on which the node could answer ARP and NDP.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<MemberInterface>,
}

/// A fault of a node that does not lie in its kube-proxy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MemberFault {
    /// `Booting`: the node's network plugin or its pods have not started. `TakenOut`: `fastFailover.paths` has taken the
    /// node out.
    pub reason: String,
    /// The health of the node's kube-proxy.
    #[serde(default)]
    pub kube_proxy: KubeProxyHealth,
}

impl MemberFault {
    /// A fault with this reason.
    #[must_use]
    pub fn new(reason: &str, kube_proxy: KubeProxyHealth) -> Self {
        Self { reason: reason.to_owned(), kube_proxy }
    }
}

/// The health of a node's kube-proxy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum KubeProxyHealth {
    /// It has never responded.
    #[default]
    Unknown,
    /// Its health check returns 200.
    Healthy,
    /// Its health check returns 503, or it refuses connections while kube-proxy on another live node is healthy.
    #[serde(rename = "Sick")]
    Unhealthy,
}

/// An interface on which a node could answer ARP and NDP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberInterface {
    /// The name of the interface.
    pub name: String,
    /// The MAC address of the interface, such as `02:00:00:00:00:01`.
    pub mac: String,
    /// Whether the interface has carrier.
    pub carrier: bool,
    /// Whether the default route uses the interface.
    #[serde(default)]
    pub default_route: bool,
    /// The on-link subnets of the interface, as CIDRs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subnets: Vec<String>,
}

/// An address that a speaker announces in layer 2.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AnnouncedAddress {
    /// The announced address.
    pub address: String,
    /// The Services that hold the address, as `namespace/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// The interfaces on which the speaker answers for the address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<String>,
    /// A remark about the announcement, such as `OffSubnet`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The MAC address of a host outside the cluster that also claims the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claimed_by: Option<String>,
    /// The address is outside the subnets of those interfaces, and no host has asked this speaker for it by ARP or NDP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unasked: bool,
}

/// An address that a speaker does not announce.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WithheldAddress {
    /// The withheld address.
    pub address: String,
    /// The Services that hold the address, as `namespace/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// The reason why the address is withheld, as one CamelCase word.
    pub reason: String,
    /// A human-readable explanation of the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// The number of addresses that are withheld for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WithheldCount {
    /// The reason, as one CamelCase word.
    pub reason: String,
    /// The number of addresses.
    pub count: i64,
}
