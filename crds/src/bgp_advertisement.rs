//! `BGPAdvertisement`: selects the pools that are announced with BGP. It has MetalLB's fields, and a few more.

use crate::status::ObjectStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Selects the addresses that are announced with BGP, and sets the attributes of their routes.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "BGPAdvertisement",
    plural = "bgpadvertisements",
    namespaced,
    status = "ObjectStatus",
    derive = "PartialEq",
    category = "lbstack",
    shortname = "lbbgp",
    doc = "Announces pools to routers with BGP."
)]
#[serde(rename_all = "camelCase")]
pub struct BGPAdvertisementSpec {
    /// The prefix length of IPv4 routes, 1 to 32. A value below 32 announces the enclosing prefix, which must not be
    /// larger than any range of the pool. A `Local` Service gets its host route too. Default: 32.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aggregation_length: Option<i32>,
    /// The prefix length of IPv6 routes, 1 to 128. Default: 128.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aggregation_length_v6: Option<i32>,
    /// The LOCAL_PREF attribute, which only internal peers receive. Routers prefer the higher value. Default, or 0:
    /// 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_pref: Option<u32>,
    /// The communities of the routes. Each is a standard community (`65535:65282`), a large one (`large:1:2:3`) or the
    /// name of an alias.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub communities: Vec<String>,
    /// The names of the pools to announce. If this and `ipAddressPoolSelectors` are empty, all pools are announced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ip_address_pools: Vec<String>,
    /// Selects further pools by their labels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ip_address_pool_selectors: Vec<LabelSelector>,
    /// A node announces the routes if it matches any of these selectors. Default: all nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_selectors: Vec<LabelSelector>,
    /// The names of the peers that receive the routes. Default: all peers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<String>,
    /// A Service is announced if it matches any of these selectors. This cannot be combined with aggregation. Default:
    /// all Services.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub service_selectors: Vec<LabelSelector>,
    /// The MULTI_EXIT_DISC attribute. Routers prefer the lower value. Default: the attribute is not sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub med: Option<u32>,
    /// How many extra times the local AS number is prepended to the AS_PATH towards external peers, 0 to 10. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_path_prepend: Option<u32>,
    /// Weights each node's route to a Service with `externalTrafficPolicy: Local` by its number of ready endpoints, as
    /// a link-bandwidth extended community of 1 Mbit/s each. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight_by_endpoints: Option<bool>,
}
