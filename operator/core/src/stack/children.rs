//! The objects that the operator creates. [`plan`] lists them in order, [`diff`] compares them with the cluster, and the
//! [`inventory`] records them. This module and the others build one object each.

pub mod api_server;
pub mod custom_resources;
pub mod daemonset;
pub mod diff;
pub mod inventory;
mod metallb;
pub mod node_rules;
pub mod passwords;
pub mod plan;

use crate::stack::configuration::active::write_below_start;
use crate::stack::configuration::annex::Annex;
use crate::stack::object::{Child, Kind, Ownership};
use crds::names::{label, object};
use crds::stack::SpeakersSpec;
use crds::{CommunitySpec, Configuration, LoadBalancerStackSpec};
use passwords::redacted;
use serde_json::{Value, json};

/// The Secret for the membership key, without the key. The IO layer generates that once, so it never appears in a plan,
/// a log or a diff.
pub(super) fn membership_secret(ownership: &Ownership) -> Child {
    ownership.child(Kind::Secret, object::MEMBERSHIP_SECRET, json!({}))
}

/// One object per inline entry, in the order in which they are applied, so that `kubectl get ipaddresspools` shows it.
/// These objects are only a view: the allocator and the speakers read the accepted configuration.
pub(super) fn materialised(ownership: &Ownership, spec: &LoadBalancerStackSpec) -> Vec<Child> {
    let make = |kind, name: &str, spec: Value| ownership.child(kind, name, json!({"spec": spec}));
    let mut children = Vec::new();
    children.extend(spec.bfd_profiles.iter().map(|one| make(Kind::BFDProfile, &one.name, json!(one.spec))));
    if !spec.communities.is_empty() {
        let all = CommunitySpec { communities: spec.communities.clone() };
        children.push(make(Kind::Community, object::COMMUNITIES, json!(all)));
    }
    children.extend(spec.pools.iter().map(|one| make(Kind::IPAddressPool, &one.name, json!(one.spec))));
    children.extend(spec.bgp_peers.iter().map(|one| make(Kind::BGPPeer, &one.name, json!(redacted(&one.spec)))));
    children.extend(spec.l2_advertisements.iter().map(|one| make(Kind::L2Advertisement, &one.name, json!(one.spec))));
    children.extend(spec.bgp_advertisements.iter().map(|one| make(Kind::BGPAdvertisement, &one.name, json!(one.spec))));
    children
}

/// The copy of `configuration`, and the ConfigMap that activates it. They have no stack label, so that they survive
/// renaming the stack.
pub(crate) fn config_maps(ownership: &Ownership, configuration: &Configuration, annex: &Annex) -> Vec<Child> {
    // This cannot fail, because the type has only string keys and no floating-point numbers.
    let text = serde_json::to_string(configuration).unwrap_or_default();
    let ownership = Ownership { stack: None, ..ownership.clone() };
    let mut data = json!({object::CONFIGURATION_KEY: text});
    annex.write(&mut data);
    if let Some(below_start) = write_below_start(&configuration.content) {
        data[object::BELOW_START_KEY] = below_start.into();
    }
    if let Some(sources) = &configuration.content.metallb {
        data[object::METALLB_KEY] = json!(sources).to_string().into();
    }
    let config_map = |name| ownership.child(Kind::ConfigMap, name, json!({"data": data}));
    [object::CONFIGURATION_COPY, object::CONFIGURATION].map(config_map).into()
}

/// The speakers' headless Service. Its EndpointSlices show which are Ready, and where Prometheus can scrape them.
pub(super) fn headless_service(ownership: &Ownership, speakers: &SpeakersSpec) -> Child {
    let mut spec = json!({
        "clusterIP": "None",
        "selector": {label::COMPONENT: label::COMPONENT_SPEAKER},
        "publishNotReadyAddresses": false,
    });
    // A `ServiceMonitor` finds it by this name.
    if let port @ 1.. = daemonset::metrics_port(speakers) {
        spec["ports"] = json!([{"name": "metrics", "port": port}]);
    }
    ownership.child(Kind::Service, object::SPEAKERS_SERVICE, json!({"spec": spec}))
}
