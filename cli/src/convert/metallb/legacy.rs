//! MetalLB's configuration before 0.13: a ConfigMap's `config`, that text alone, or the chart's `configInline`.
//!
//! A pool names its own protocol, as it does in the `AddressPool` kind that briefly followed.

use std::collections::BTreeMap;

use operator_core::stack::input::metallb::legacy::{Refusal, check};
use serde_json::{Value, json};

use super::parts;
use crate::convert::draft::{Draft, Protocol, is_valid_name};
use crate::convert::source::{Field, Object};

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    for object in objects {
        if object.document.kind().is_empty() && is_config(&object.document.value) {
            config(&object.root(), draft);
            object.report_unread();
        } else if is_config_map(object) {
            embedded(object, &["data", "config"], draft);
        }
    }
}

fn is_config(value: &Value) -> bool {
    ["address-pools", "peers", "bgp-communities"].iter().any(|key| value.get(key).is_some())
}

/// The text is searched, not parsed, so that a ConfigMap with a syntax error is reported and not skipped.
pub(in crate::convert) fn is_config_map(object: &Object) -> bool {
    let config = object.root().at("data.config");
    let text = config.value.as_str().unwrap_or_default();
    let is_metallb = object.name().contains("metallb") || object.document.namespace() == Some("metallb-system");
    object.is("", "ConfigMap")
        && (text.contains("address-pools") || text.contains("peer-address") || is_metallb && config.is_encrypted())
}

/// Converts a configuration that is given as a string.
pub(super) fn embedded(object: &Object, path: &[&str], draft: &mut Draft) {
    for document in object.embedded(path) {
        config(&document.root(), draft);
        document.report_unread();
    }
}

pub(super) fn config(root: &Field<'_>, draft: &mut Draft) {
    if !root.is_set() {
        return;
    }
    if let Err(Refusal { path, why }) = check(root.value) {
        return root.error_below(&path, &why);
    }

    let name = |entry: &Field<'_>| entry.get("name").text().unwrap_or_default();
    // Valid names go first, so that a renamed pool cannot take one of them.
    let mut pools = root.get("address-pools").items();
    pools.sort_by_key(|entry| !is_valid_name(&name(entry)));
    for entry in &pools {
        pool(&name(entry), entry, draft);
    }
    for (alias, value) in root.get("bgp-communities").entries() {
        draft.add_community(alias, value.text());
    }
    let mut profiles = BTreeMap::new();
    for entry in root.get("bfd-profiles").items() {
        profiles.insert(name(&entry), draft.add_bfd_profile(&name(&entry), parts::bfd_profile(&entry)));
    }
    for entry in root.get("peers").items() {
        let mut peer = parts::peer(&entry, draft);
        if let Some(profile) = peer["bfdProfile"].as_str().and_then(|name| profiles.get(name)) {
            peer["bfdProfile"] = profile.as_str().into();
        }
        draft.add_unnamed_peer(peer);
    }
}

/// Converts a pool and its advertisements.
pub(super) fn pool(name: &str, spec: &Field<'_>, draft: &mut Draft) {
    let protocol = spec.get("protocol");
    let advertisements = spec.any(&["bgp-advertisements", "bgpAdvertisements"]);
    let Some(name) = parts::pool(name, spec, draft) else { return spec.skip() };
    let pools = [name.clone()];
    match protocol.text().as_deref() {
        Some("layer2") => {
            advertisements.warn_if_set("has no effect on a layer-2 pool; it is left out");
            draft.advertise(Protocol::Layer2, &name, &pools, json!({}));
        }
        Some("bgp") if advertisements.is_set() => {
            for entry in advertisements.items() {
                draft.advertise(Protocol::Bgp, &name, &pools, parts::route_attributes(&entry));
            }
        }
        Some("bgp") => draft.advertise(Protocol::Bgp, &name, &pools, json!({})),
        Some(_) | None => protocol.warn("is neither layer2 nor bgp; add an advertisement for the pool by hand"),
    }
}
