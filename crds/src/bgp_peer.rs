//! `BGPPeer`: a router that speakers open BGP sessions to. It has the fields of MetalLB's v1beta2 kind, and a few more.

use crate::status::ObjectStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings of the BGP sessions between the nodes and one router.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "BGPPeer",
    plural = "bgppeers",
    namespaced,
    status = "ObjectStatus",
    derive = "PartialEq",
    category = "lbstack",
    shortname = "lbpeer",
    doc = "A router that the speakers open BGP sessions to."
)]
#[serde(rename_all = "camelCase")]
pub struct BGPPeerSpec {
    /// The AS number of the nodes. Write a dotted number `X.Y` as X × 65536 + Y: YAML tools turn `65001.0` into 65001.
    #[serde(default, rename = "myASN", skip_serializing_if = "Option::is_none")]
    pub my_asn: Option<u32>,
    /// The AS number of the router. Set either this or `dynamicASN`.
    #[serde(default, rename = "peerASN", skip_serializing_if = "Option::is_none")]
    pub peer_asn: Option<u32>,
    /// Accepts the router's AS number without naming it: `internal` requires the nodes' own number, `external` any
    /// other. Set either this or `peerASN`.
    #[serde(default, rename = "dynamicASN", skip_serializing_if = "Option::is_none")]
    pub dynamic_asn: Option<DynamicASN>,
    /// The AS number that the nodes present to this router in place of `myASN`.
    #[serde(default, rename = "localASN", skip_serializing_if = "Option::is_none")]
    pub local_asn: Option<u32>,
    /// The address of the router. An IPv6 link-local address also needs its interface: set `interface`, or append it as
    /// in `ADDRESS%eth0`. FRR 10.3 installs no routes from a link-local session unless it is unnumbered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_address: Option<String>,
    /// The node's interface that leads to the router. Without `peerAddress`, the speaker discovers the only IPv6
    /// neighbor on it (BGP unnumbered, RFC 8950), sends it router advertisements with lifetime 0, and announces both
    /// families.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interface: Option<String>,
    /// The local address of the BGP and BFD sessions. It must exist on every selected node. Default: the kernel
    /// chooses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_address: Option<String>,
    /// The TCP port of the router. Default: 179.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_port: Option<i32>,
    /// The hold time that the speaker offers: `3s` or more, or `0s` for no keepalives. Default: three times
    /// `keepaliveTime` if that is set, otherwise `9s`, or `90s` if the router refuses that. Without either field,
    /// the speaker also outlasts a router's pause of up to 90 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_time: Option<String>,
    /// The interval between KEEPALIVE messages. Default: a third of the hold time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keepalive_time: Option<String>,
    /// The time between connection attempts, in whole seconds from `1s` to `65535s`. Default: 1 s, doubling up to 5 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connect_time: Option<String>,
    /// The BGP identifier of the speakers, written like an IPv4 address. Default: an IPv4 address of the node, or else
    /// a number derived from its name.
    #[serde(default, rename = "routerID", skip_serializing_if = "Option::is_none")]
    pub router_id: Option<String>,
    /// A node connects to this router if it matches any of these selectors. Default: all nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_selectors: Vec<LabelSelector>,
    /// The TCP MD5 password (RFC 2385), at most 80 bytes. Everyone who can read this object can read it, so prefer
    /// `passwordSecret`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// A Secret of type `kubernetes.io/basic-auth` whose key `password` holds the TCP MD5 password. Set either this or
    /// `password`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret: Option<SecretReference>,
    /// The name of a BFD profile. Default: the session does not use BFD.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bfd_profile: Option<String>,
    /// The BFD mode, which must be the router's: true is multihop (UDP port 4784), false is single hop (3784). Default:
    /// multihop with `ebgpMultiHop`, with `ttlSecurity` above 1, or for an internal router in no subnet of the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bfd_multi_hop: Option<bool>,
    /// Starts BFD before BGP, for a router that accepts BGP only once BFD is up. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bfd_strict_mode: Option<bool>,
    /// Asks the router to keep the routes for up to 120 s after a speaker crashes (RFC 4724). Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enable_graceful_restart: Option<bool>,
    /// Allows an external router to be more than one hop away. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ebgp_multi_hop: Option<bool>,
    /// The VRF device that the sessions are bound to. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vrf: Option<String>,
    /// Sends both IPv4 and IPv6 routes over this session. Default: false, which sends only the family of the router's
    /// address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dual_stack_address_family: Option<bool>,
    /// Deprecated. As in MetalLB, it is accepted and ignored.
    #[serde(default, rename = "disableMP", skip_serializing_if = "Option::is_none")]
    pub disable_mp: Option<bool>,
    /// The address family of the default gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_gateway: Option<GatewayFamily>,
    /// Sends with TTL 255 and accepts packets only from a router at most this many hops away (RFC 5082), 1 to 254. The
    /// router needs the same setting. Default: off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_security: Option<u32>,
    /// Lets the stack be Ready while this router's sessions are down. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub optional: Option<bool>,
}

/// Each node connects to its own default gateway of this family, so one entry serves all racks. Set this instead of
/// `peerAddress` and `interface`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum GatewayFamily {
    /// The next hop of the IPv4 default route.
    IPv4,
    /// The next hop of the IPv6 default route.
    IPv6,
}

/// Accepts the router's AS number without naming it: `internal` requires the nodes' own number, `external` any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DynamicASN {
    /// The router is in the same AS as the nodes.
    Internal,
    /// The router is in another AS.
    External,
}

/// A reference to a Secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretReference {
    /// The name of the Secret, in the operator's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// As in MetalLB, this is accepted and ignored: the Secret must be in the operator's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}
