//! MetalLB: its custom resources here, the ConfigMap of versions before 0.13 in [`legacy`], and the ways to install
//! it in [`install`].
//!
//! The stack's fields have MetalLB's names and meanings, so most are copied.

mod install;
pub(crate) mod leftovers;
pub(super) mod legacy;
mod parts;

use std::collections::BTreeMap;

use serde_json::{Value, json};

pub(super) use self::install::is_setting;
use super::draft::{Draft, Protocol};
use super::notes::FROM_CLUSTER;
use super::selector;
use super::source::{Field, Object, of_kind};

pub(super) use crds::metallb::GROUP;
pub(super) const FRR_GROUP: &str = "frrk8s.metallb.io";

/// Kinds that only report state.
const STATUS_KINDS: [&str; 3] = ["ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];

/// A converted pool, as advertisements can select it.
struct Pool<'a> {
    object: &'a Object,
    name: String,
}

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    let all = |kind| of_kind(objects, GROUP, kind);
    for node in of_kind(objects, "", "Node") {
        draft.node_addresses.extend(operator_core::cluster::Node::read(&node.document.value).addresses());
    }

    let mut pools = Vec::new();
    for object in all("IPAddressPool") {
        pools.extend(parts::pool(object.name(), &object.spec(), draft).map(|name| Pool { object, name }));
    }
    for object in all("AddressPool") {
        legacy::pool(object.name(), &object.spec(), draft);
    }
    for alias in all("Community").iter().flat_map(|object| object.spec().get("communities").items()) {
        draft.add_community(&alias.get("name").text().unwrap_or_default(), alias.get("value").text());
    }
    for object in all("BFDProfile") {
        draft.add_bfd_profile(object.name(), parts::bfd_profile(&object.spec()));
    }
    let mut peers = BTreeMap::new();
    for object in all("BGPPeer") {
        let fields = parts::peer(&object.spec(), draft);
        peers.insert(object.name(), draft.add_peer(object.name(), fields));
    }
    for object in all("L2Advertisement") {
        advertise(object, (Protocol::Layer2, l2_advertisement(&object.spec())), &pools, draft);
    }
    for object in all("BGPAdvertisement") {
        if let Some(fields) = bgp_advertisement(&object.spec(), &peers) {
            advertise(object, (Protocol::Bgp, fields), &pools, draft);
        } else {
            object.warn("none of its peers is in the input, so it is left out");
        }
    }
    legacy::convert(objects, draft);
    install::convert(objects, draft);
    report(objects);
    warn_of_ignored(objects);
}

/// Whether the object holds MetalLB's pools or peers.
pub(super) fn is_configuration(object: &Object) -> bool {
    object.document.group() == GROUP || legacy::is_config_map(object)
}

/// Files do not show which namespace and which format MetalLB reads, so objects that it may ignore are converted too.
fn warn_of_ignored(objects: &[Object]) {
    let pools = of_kind(objects, GROUP, "IPAddressPool");
    let home = pools.iter().find_map(|pool| pool.document.namespace());
    for object in objects {
        let elsewhere = home.filter(|home| object.document.namespace().is_some_and(|own| own != *home));
        if let Some(home) = elsewhere.filter(|_| object.document.group() == GROUP) {
            let restriction = format!("MetalLB reads one namespace, and a pool is in {home}");
            object.root().at("metadata.namespace").warn_of_more(&restriction, FROM_CLUSTER);
        } else if !pools.is_empty() && legacy::is_config_map(object) {
            object.root().warn_of_more("MetalLB reads either IPAddressPools or this ConfigMap", FROM_CLUSTER);
        }
    }
}

fn report(objects: &[Object]) {
    for object in objects {
        if object.document.group() == GROUP && !STATUS_KINDS.contains(&object.document.kind()) {
            object.report_unread();
        } else if object.is(FRR_GROUP, "FRRConfiguration") && !is_generated(object) {
            object.spec().warn(
                "is left out: lbstack runs no FRR and installs no received routes, and a router accepts only one \
                 session per node address",
            );
        }
    }
}

/// MetalLB writes one FRRConfiguration per node, from the objects that are converted anyway.
fn is_generated(configuration: &Object) -> bool {
    let node = configuration.spec().at("nodeSelector.matchLabels").get("kubernetes.io/hostname").value.as_str();
    node.is_some_and(|node| configuration.name().strip_prefix("metallb-") == Some(node))
}

fn l2_advertisement(spec: &Field<'_>) -> Value {
    let preferences = spec.get("preferredNodeSelectors").items();
    let preferences = preferences.iter().map(
        |each| json!({"weight": each.get("weight").number(), "preference": selector::read(&each.get("preference"))}),
    );
    json!({"interfaces": spec.get("interfaces").texts(), "preferredNodeSelectors": preferences.collect::<Vec<_>>()})
}

/// `None` if the advertisement names only unknown peers: without them it would go to all.
fn bgp_advertisement(spec: &Field<'_>, peers: &BTreeMap<&str, String>) -> Option<Value> {
    let wanted = spec.get("peers").items();
    let known = wanted.iter().filter_map(|name| {
        let peer = peers.get(name.text()?.as_str());
        if peer.is_none() {
            name.warn("the input has no such peer; the name is left out");
        }
        peer
    });
    let known: Vec<_> = known.collect();
    let mut fields = parts::route_attributes(spec);
    fields["peers"] = json!(known);
    (wanted.is_empty() || !known.is_empty()).then_some(fields)
}

/// Adds an advertisement. Pools of a stack have no labels, so pool selectors become names.
fn advertise(object: &Object, (protocol, mut fields): (Protocol, Value), pools: &[Pool<'_>], draft: &mut Draft) {
    let spec = object.spec();
    for key in ["nodeSelectors", "serviceSelectors"] {
        fields[key] = json!(selector::read_all(&spec.get(key)));
    }
    let names = spec.get("ipAddressPools").items();
    let selectors: Vec<_> = spec.get("ipAddressPoolSelectors").items().iter().map(selector::read).collect();
    let is_named = |name: &Field<'_>, pool: &Pool<'_>| name.text().is_some_and(|name| name == pool.object.name());
    for name in names.iter().filter(|name| !pools.iter().any(|pool| is_named(name, pool))) {
        name.warn("the input has no such IPAddressPool; the name is left out");
    }
    let is_for_all = names.is_empty() && selectors.is_empty();
    let is_selected = |pool: &&Pool<'_>| {
        is_for_all
            || names.iter().any(|name| is_named(name, pool))
            || selectors.iter().any(|selector| crds::selector::matches(selector, &pool.object.labels()))
    };
    let selected: Vec<_> = pools.iter().filter(is_selected).map(|pool| pool.name.clone()).collect();
    if selected.is_empty() {
        object.warn("it selects no pool of the input, so it is left out");
    } else if is_for_all {
        draft.advertise_all(protocol, object.name(), &selected, fields);
    } else {
        draft.advertise(protocol, object.name(), &selected, fields);
    }
}
