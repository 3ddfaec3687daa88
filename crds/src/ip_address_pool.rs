//! `IPAddressPool`: the addresses that Services can get. It has MetalLB's fields and defaults, and a few more.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, LabelSelector};
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The addresses that can be allocated to Services, and the rules for allocating them.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "IPAddressPool",
    plural = "ipaddresspools",
    namespaced,
    status = "IPAddressPoolStatus",
    derive = "PartialEq",
    category = "lbstack",
    shortname = "lbpool",
    doc = "Addresses that can be allocated to Services of type LoadBalancer."
)]
#[serde(rename_all = "camelCase")]
pub struct IPAddressPoolSpec {
    /// The IPv4 and IPv6 addresses of the pool, as CIDRs (`192.0.2.0/26`), ranges (`192.0.2.100-192.0.2.120` or
    /// `192.0.2.100-120`) or single addresses. An entry may list several, separated by commas, semicolons or spaces. A
    /// CIDR with host bits starts at the address that you typed: `192.0.2.200/28` gives out `.200` to `.207`, and `.192`
    /// to `.199` only to a Service that holds or requests one, or for which it is reserved or retained. Ambiguous text,
    /// such as a leading zero, is refused, and so are multicast, loopback, link-local, unspecified and IPv4-mapped
    /// addresses. Ranges are used in the order listed, lowest address first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// The addresses, CIDRs or ranges within `addresses` that are never allocated, such as those of routers and other
    /// hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Allocates addresses from this pool to Services that do not request a specific pool. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_assign: Option<bool>,
    /// Skips IPv4 addresses that end in .0 or .255, which some old devices mistake for smurf attacks. Default: false.
    #[serde(default, rename = "avoidBuggyIPs", skip_serializing_if = "Option::is_none")]
    pub avoid_buggy_ips: Option<bool>,
    /// Restricts the pool to certain namespaces or Services. Default: every Service may use it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_allocation: Option<ServiceAllocation>,
    /// Whether a pool's addresses are announced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<Advertise>,
    /// Stops allocating from the pool. Services keep the addresses that they already hold. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// Reserves addresses for specific Services. No other Service gets a reserved address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reservations: Vec<Reservation>,
    /// Also allocates the pool's addresses that a node has on an interface. Such an address is not announced and cannot
    /// fail over. Services share it if their ports differ, and none gets it with one of the `protectedPorts`. Default:
    /// false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_node_addresses: Option<bool>,
    /// The ports that the nodes need, which no Service may take on a node's own address. The list replaces the default,
    /// and an empty one protects nothing. A Service that already holds such a port keeps it, with a warning. Default:
    /// TCP 22 (SSH), 2379 and 2380 (etcd), 6443 and 16443 (API server), 9345 (RKE2), 10250 (kubelet), 50000 and 50001
    /// (Talos); UDP 4789 and 8472 (VXLAN), 51820, 51821 and 51871 (WireGuard), 3784 and 4784 (BFD); and the two
    /// `speakers.ports`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protected_ports: Option<Vec<ProtectedPort>>,
}

/// A port that the nodes need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ProtectedPort {
    /// The number of the port.
    pub port: u16,
    /// The protocol of the port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<PortProtocol>,
}

/// The protocol of the port. Default: `TCP`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum PortProtocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}

/// The Services that may use a pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceAllocation {
    /// The order in which restricted pools are tried: the lowest number first, but 0 last. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// The names of the namespaces that may use the pool. If this and `namespaceSelectors` are empty, all namespaces
    /// may.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub namespaces: Vec<String>,
    /// A namespace may also use the pool if it matches any of these selectors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub namespace_selectors: Vec<LabelSelector>,
    /// A Service in an allowed namespace may use the pool if it matches any of these selectors. Default: all Services.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub service_selectors: Vec<LabelSelector>,
    /// The maximum number of addresses, IPv4 and IPv6 together, that the Services of one namespace may hold from this
    /// pool. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota: Option<i32>,
}

/// Whether the pool's addresses are announced. `Auto` announces them through the advertisements that select the pool; a
/// pool in the stack gets an implicit advertisement if none selects it. `None` never announces them. Default: `Auto`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Advertise {
    /// The advertisements that select the pool announce it.
    #[default]
    Auto,
    /// The pool is never announced.
    None,
}

/// Addresses that are reserved for one Service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Reservation {
    /// The Service, as `namespace/name`.
    pub service: String,
    /// The reserved addresses, at most eight. An entry can list several, with commas. The Service gets one of
    /// each family, unless it requests more.
    pub addresses: Vec<String>,
}

/// The state of a pool, as the operator reports it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IPAddressPoolStatus {
    /// The generation of the spec that this status describes, or -1 before the first reconciliation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The conditions of the pool. They follow the kstatus conventions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The values that `kubectl get` shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<PoolSummary>,
    /// The number of IPv4 addresses in the pool, allocated or not. All counts are capped at 2^63-1.
    #[serde(default, rename = "totalIPv4", skip_serializing_if = "Option::is_none")]
    pub total_ipv4: Option<i64>,
    /// The number of IPv6 addresses in the pool, allocated or not.
    #[serde(default, rename = "totalIPv6", skip_serializing_if = "Option::is_none")]
    pub total_ipv6: Option<i64>,
    /// The number of IPv4 addresses that Services hold.
    #[serde(default, rename = "assignedIPv4", skip_serializing_if = "Option::is_none")]
    pub assigned_ipv4: Option<i64>,
    /// The number of IPv6 addresses that Services hold.
    #[serde(default, rename = "assignedIPv6", skip_serializing_if = "Option::is_none")]
    pub assigned_ipv6: Option<i64>,
    /// The number of IPv4 addresses that can still be allocated.
    #[serde(default, rename = "availableIPv4", skip_serializing_if = "Option::is_none")]
    pub available_ipv4: Option<i64>,
    /// The number of IPv6 addresses that can still be allocated.
    #[serde(default, rename = "availableIPv6", skip_serializing_if = "Option::is_none")]
    pub available_ipv6: Option<i64>,
    /// The number of available addresses that are retained for their last holder. Other Services get them only when no
    /// other address is free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resting: Option<i64>,
    /// The number of addresses that `reservations` reserves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved: Option<i64>,
    /// The number of addresses that were removed from the pool but that Services still hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draining: Option<i64>,
    /// The number of addresses that cannot be allocated because they are in use: Node addresses, external IPs,
    /// addresses of another controller's Services, and the network and broadcast addresses of subnets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked: Option<i64>,
}

/// The values that `kubectl get` shows. A column can show only one field, so these combine both address families.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PoolSummary {
    /// The number of allocated addresses: `3`, or `3 v4, 1 v6` if the pool has both families.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assigned: Option<String>,
    /// The number of available addresses, in the same format as `assigned`. Large numbers appear as `>999999`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available: Option<String>,
}
