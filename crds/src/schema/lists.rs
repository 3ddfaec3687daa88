//! The list types, which determine how server-side apply merges a list and what counts as a duplicate.
//!
//! Lists of named entries are maps. Unordered lists are sets, so the API server rejects the same duplicates as MetalLB.
//! Ordered lists (addresses, tolerations, `valuesFrom`) are atomic. Lists of selectors are atomic too, because
//! server-side apply rejects every write to an object that contains a set of objects. A duplicate selector is harmless.

use super::parts::{Part, each_part};
use super::path::at;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;

/// Declares the type of every list of `kind`.
pub(super) fn declare(kind: &str, schema: &mut JSONSchemaProps) {
    each_part(kind, schema, |part, _, spec| {
        for (path, key) in maps(part) {
            map(at(spec, path), key);
        }
        for path in sets(part) {
            at(spec, path).x_kubernetes_list_type = Some("set".to_owned());
        }
    });
    map(at(schema, "status.conditions"), "type");
    if kind == "LoadBalancerStack" {
        for path in ["status.steps", "status.pools", "status.peers"] {
            map(at(schema, path), "name");
        }
    }
}

fn map(list: &mut JSONSchemaProps, key: &str) {
    list.x_kubernetes_list_type = Some("map".to_owned());
    list.x_kubernetes_list_map_keys = Some(vec![key.to_owned()]);
}

fn maps(part: Part) -> &'static [(&'static str, &'static str)] {
    match part {
        Part::Pool => &[("reservations", "service")],
        Part::Communities => &[("communities", "name")],
        Part::Stack => &[
            ("pools", "name"),
            ("l2Advertisements", "name"),
            ("bgpPeers", "name"),
            ("bgpAdvertisements", "name"),
            ("bfdProfiles", "name"),
        ],
        Part::L2Advertisement | Part::BGPAdvertisement | Part::BGPPeer | Part::BFDProfile | Part::Speaker => &[],
    }
}

fn sets(part: Part) -> &'static [&'static str] {
    match part {
        Part::Pool => &["serviceAllocation.namespaces"],
        Part::L2Advertisement => &["ipAddressPools", "interfaces"],
        Part::BGPAdvertisement => &["ipAddressPools", "peers", "communities"],
        Part::Stack => &["speakers.drainOn.taints", "apiServer.extraPorts"],
        Part::BGPPeer | Part::BFDProfile | Part::Communities | Part::Speaker => &[],
    }
}
