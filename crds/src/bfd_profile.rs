//! `BFDProfile`: the timers of BFD sessions (RFC 5880). It has MetalLB's fields.

use crate::status::ObjectStatus;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The timers of BFD sessions.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "BFDProfile",
    plural = "bfdprofiles",
    namespaced,
    status = "ObjectStatus",
    derive = "PartialEq",
    category = "lbstack",
    shortname = "lbbfd",
    doc = "The timers of BFD sessions. A BGP peer refers to a profile by name."
)]
#[serde(rename_all = "camelCase")]
pub struct BFDProfileSpec {
    /// The shortest interval at which the speaker accepts control packets, 10 to 60000 ms. Default: 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receive_interval: Option<u32>,
    /// The shortest interval at which the speaker sends control packets, 10 to 60000 ms. Default: 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transmit_interval: Option<u32>,
    /// The number of packets that the router may miss before it declares the session down, 2 to 255. Default: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detect_multiplier: Option<u32>,
    /// The interval of echo packets, 10 to 60000 ms. It applies only to `echoMode`. Default: 50.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub echo_interval: Option<u32>,
    /// Accepted for compatibility with MetalLB, but has no effect: the speaker sends no echo packets and detects
    /// failures with control packets alone. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub echo_mode: Option<bool>,
    /// The speaker waits for the first packet from the router before it sends any. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passive_mode: Option<bool>,
    /// The lowest TTL that a packet of a multihop session may arrive with, 1 to 254. Lower it by one for each further
    /// router on the way. BIRD sends with TTL 64. Default: 254.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub minimum_ttl: Option<u32>,
}
