//! MetalLB's configuration before 0.13: one YAML document in a ConfigMap, in which each pool names its protocol.

use super::Mapped;
use crate::address::pool_name;
use crate::json::{self, items};
use crate::stack::input::yaml::{Budget, Measured};
use crate::stack::limits::Measure;
use crate::stack::object::Kind;
use crds::metallb::Source;
use redaction::{STRAY_PASSWORD, cause, find_stray_password};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The names that MetalLB's manifests and charts gave the ConfigMap.
pub const NAMES: [&str; 3] = ["config", "metallb-config", "metallb"];
/// The key of the document.
pub const KEY: &str = "config";

/// Each field of MetalLB's objects that the document spells differently, with that spelling.
const SPELLINGS: [(&str, &str); 25] = [
    ("aggregationLength", "aggregation-length"),
    ("aggregationLengthV6", "aggregation-length-v6"),
    ("autoAssign", "auto-assign"),
    ("avoidBuggyIPs", "avoid-buggy-ips"),
    ("bfdProfile", "bfd-profile"),
    ("detectMultiplier", "detect-multiplier"),
    ("ebgpMultiHop", "ebgp-multihop"),
    ("echoInterval", "echo-interval"),
    ("echoMode", "echo-mode"),
    ("holdTime", "hold-time"),
    ("keepaliveTime", "keepalive-time"),
    ("localPref", "localpref"),
    ("matchExpressions", "match-expressions"),
    ("matchLabels", "match-labels"),
    ("minimumTtl", "minimum-ttl"),
    ("myASN", "my-asn"),
    ("nodeSelectors", "node-selectors"),
    ("passiveMode", "passive-mode"),
    ("peerASN", "peer-asn"),
    ("peerAddress", "peer-address"),
    ("peerPort", "peer-port"),
    ("receiveInterval", "receive-interval"),
    ("routerID", "router-id"),
    ("sourceAddress", "source-address"),
    ("transmitInterval", "transmit-interval"),
];

/// The lists and maps of the document.
const SECTIONS: [&str; 4] = ["address-pools", "peers", "bgp-communities", "bfd-profiles"];

/// How many unknown fields get their line. Each search reads the text again.
const MOST_LOCATED: usize = 8;

/// The ConfigMap.
#[derive(Clone)]
pub struct ConfigMap {
    /// Its name.
    pub name: String,
    /// Its entries, or why it cannot be read. The error quotes no password.
    pub entries: Result<Vec<Mapped>, String>,
}

impl ConfigMap {
    /// Returns `None` unless the manifest is that ConfigMap.
    #[must_use]
    pub fn read(manifest: &Value) -> Option<Self> {
        let name = json::name(manifest);
        let text = manifest["data"][KEY].as_str().filter(|_| manifest["kind"] != "Secret" && NAMES.contains(&name))?;
        Some(Self { name: name.to_owned(), entries: entries(text, &Source::ConfigMap(name.to_owned())) })
    }
}

/// How the document spells a field of MetalLB's objects.
#[must_use]
pub fn spelling(field: &str) -> &str {
    SPELLINGS.iter().find(|(current, _)| *current == field).map_or(field, |(_, legacy)| legacy)
}

fn entries(text: &str, source: &Source) -> Result<Vec<Mapped>, String> {
    let text = Measured::new(text, &mut Budget::default()).map_err(|error| error.to_string())?;
    let document = parse(text)?;
    check_counts(&document)?;
    let mut entries = Vec::new();
    // Each name, with the last number that was appended to it.
    let mut taken = BTreeMap::new();
    let mut searches = 0..MOST_LOCATED;
    let mut add = |kind, name: &str, path: &str, spec| {
        let mut unique = name.to_owned();
        while taken.contains_key(&(kind, unique.clone())) {
            let count = taken.entry((kind, name.to_owned())).and_modify(|count| *count += 1).or_insert(1);
            unique = format!("{name}-{count}");
        }
        taken.insert((kind, unique.clone()), 1_usize);
        let mut entry = Mapped::new(kind, unique, source.clone(), spec);
        let located = entry.unknown_fields.iter().zip(&mut searches);
        entry.unknown_places = located.map(|(key, _)| text.position_of(&format!("{path}.{}", spelling(key)))).collect();
        entries.push(entry);
    };

    for (index, pool) in items(&document["address-pools"]).enumerate() {
        let name = name_of(pool).ok_or_else(|| format!("address-pools[{index}].name is missing; name the pool"))?;
        let name = pool_name::served(&name).into_owned();
        let path = format!("address-pools[{index}]");
        add(Kind::IPAddressPool, &name, &path, respell(pool, &["name", "protocol", "bgp-advertisements"]));
        for (number, (kind, mut spec)) in advertisements(pool, &name)?.into_iter().enumerate() {
            spec["ipAddressPools"] = json!([name]);
            add(kind, &name, &format!("{path}.bgp-advertisements[{number}]"), spec);
        }
    }
    for (index, profile) in items(&document["bfd-profiles"]).enumerate() {
        let name =
            name_of(profile).ok_or_else(|| format!("bfd-profiles[{index}].name is missing; name the profile"))?;
        add(Kind::BFDProfile, &name, &format!("bfd-profiles[{index}]"), respell(profile, &["name"]));
    }
    for (index, peer) in items(&document["peers"]).enumerate() {
        // A peer has no name. Its address keeps it the same peer when the list changes.
        let address = peer["peer-address"].as_str().and_then(|text| text.parse::<std::net::IpAddr>().ok());
        let name = address.map_or("peer".to_owned(), |address| format!("peer-{address}").replace(':', "-"));
        add(Kind::BGPPeer, name.trim_end_matches('-'), &format!("peers[{index}]"), respell(peer, &[]));
    }
    if let Some(aliases) = document["bgp-communities"].as_object() {
        let aliases = Vec::from_iter(aliases.iter().map(|(name, value)| json!({"name": name, "value": value})));
        add(Kind::Community, "bgp-communities", "bgp-communities", json!({"communities": aliases}));
    }
    Ok(entries)
}

/// A misspelt or misshapen section is an error, because it would otherwise look like a deletion.
fn parse(text: Measured<'_>) -> Result<Value, String> {
    let document = text.value().map_err(|error| error.to_string())?;
    if !document.is_object() && !document.is_null() {
        return Err(format!("must be a map with the keys {}", SECTIONS.join(", ")));
    }

    for (key, value) in document.as_object().into_iter().flatten() {
        let is_map = key == "bgp-communities";
        if !SECTIONS.contains(&key.as_str()) {
            let fix = cause::fix_of_key(key, SECTIONS);
            return Err(format!("{}: unknown field, or a wrong indentation; {fix}", text.position_of(key)));
        } else if !value.is_null() && (if is_map { !value.is_object() } else { !value.is_array() }) {
            return Err(format!("{key} must be a {}; check the indentation", if is_map { "map" } else { "list" }));
        }
    }
    if let Some(path) = find_stray_password(&document, "", false) {
        return Err(format!("{}: {STRAY_PASSWORD}", text.position_of(&path)));
    }
    Ok(document)
}

/// The operator asks the API server about each entry, so the limits for those apply before it reads one.
fn check_counts(document: &Value) -> Result<(), String> {
    let count = |section: &str| items(&document[section]).count();
    let advertisements = items(&document["address-pools"]).flat_map(|pool| items(&pool["bgp-advertisements"]));
    for (section, measure, count) in [
        ("address-pools", Measure::Pools, count("address-pools")),
        ("address-pools", Measure::BGPAdvertisements, advertisements.count()),
        ("peers", Measure::Peers, count("peers")),
        ("bfd-profiles", Measure::BFDProfiles, count("bfd-profiles")),
    ] {
        if let Some(why) = measure.excess(count) {
            return Err(format!("{section}: {why}"));
        }
    }
    Ok(())
}

fn name_of(entry: &Value) -> Option<String> {
    as_text(&entry["name"]).as_str().map(str::to_owned)
}

fn advertisements(pool: &Value, name: &str) -> Result<Vec<(Kind, Value)>, String> {
    let written = Vec::from_iter(items(&pool["bgp-advertisements"]).filter(|entry| entry.is_object()));
    match pool["protocol"].as_str() {
        Some("layer2") => Ok(vec![(Kind::L2Advertisement, json!({}))]),
        Some("bgp") if written.is_empty() => Ok(vec![(Kind::BGPAdvertisement, json!({}))]),
        Some("bgp") => Ok(written.into_iter().map(|entry| (Kind::BGPAdvertisement, respell(entry, &[]))).collect()),
        _ => Err(format!("address-pools[{name}].protocol: is missing or unknown; write layer2 or bgp")),
    }
}

/// An entry with the field names of MetalLB's objects, without the `skipped` fields.
fn respell(entry: &Value, skipped: &[&str]) -> Value {
    let Some(fields) = entry.as_object() else { return entry.clone() };
    let mut spec = Map::new();
    for (key, value) in fields.iter().filter(|(key, _)| !skipped.contains(&key.as_str())) {
        let field = SPELLINGS.iter().find(|(_, legacy)| legacy == key).map_or(key.as_str(), |(current, _)| current);
        let value = match (field, value) {
            ("matchLabels", Value::Object(labels)) => {
                Value::Object(labels.iter().map(|(key, value)| (key.clone(), as_text(value))).collect())
            }
            ("values", Value::Array(list)) => list.iter().map(as_text).collect(),
            ("password" | "holdTime" | "keepaliveTime" | "bfdProfile", _) => as_text(value),
            (_, Value::Array(list)) => list.iter().map(|item| respell(item, &[])).collect(),
            _ => value.clone(),
        };
        spec.insert(field.to_owned(), value);
    }
    Value::Object(spec)
}

/// MetalLB read an unquoted number or boolean as text where it expected text.
fn as_text(value: &Value) -> Value {
    if value.is_number() || value.is_boolean() { value.to_string().into() } else { value.clone() }
}
