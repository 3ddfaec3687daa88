//! MetalLB's configuration before 0.13: one YAML document in a ConfigMap, in which each pool names its protocol.

use super::Mapped;
use crate::address::pool_name;
use crate::json::{self, items};
use crate::stack::input::yaml::{Budget, Measured};
use crate::stack::limits::Measure;
use crate::stack::object::Kind;
use crds::metallb::Source;
use redaction::{STRAY_PASSWORD, find_stray_password};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

mod format;

pub use format::{Refusal, check};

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
    let document = text.value().map_err(|error| error.to_string())?;
    if let Some(path) = find_stray_password(&document, "", false) {
        return Err(format!("{}: {STRAY_PASSWORD}", text.position_of(&path)));
    }
    check(&document).map_err(|Refusal { path, why }| format!("{}: {why}", text.position_of(&path)))?;
    check_counts(&document)?;

    let mut entries = Vec::new();
    // Each name, with the last number that was appended to it.
    let mut taken = BTreeMap::new();
    let mut add = |kind, name: &str, spec| {
        let mut unique = name.to_owned();
        while taken.contains_key(&(kind, unique.clone())) {
            let count = taken.entry((kind, name.to_owned())).and_modify(|count| *count += 1).or_insert(1);
            unique = format!("{name}-{count}");
        }
        taken.insert((kind, unique.clone()), 1_usize);
        entries.push(Mapped::new(kind, unique, source.clone(), spec));
    };

    for pool in items(&document["address-pools"]) {
        let name = pool_name::served(&name_of(pool).unwrap_or_default()).into_owned();
        add(Kind::IPAddressPool, &name, respell(pool, &["name", "protocol", "bgp-advertisements"]));
        for (kind, mut spec) in advertisements(pool) {
            spec["ipAddressPools"] = json!([name]);
            add(kind, &name, spec);
        }
    }
    for profile in items(&document["bfd-profiles"]) {
        add(Kind::BFDProfile, &name_of(profile).unwrap_or_default(), respell(profile, &["name"]));
    }
    for peer in items(&document["peers"]) {
        // A peer has no name. Its address keeps it the same peer when the list changes.
        let address = peer["peer-address"].as_str().and_then(|text| text.parse::<std::net::IpAddr>().ok());
        let name = address.map_or("peer".to_owned(), |address| format!("peer-{address}").replace(':', "-"));
        add(Kind::BGPPeer, name.trim_end_matches('-'), respell(peer, &[]));
    }
    if let Some(aliases) = document["bgp-communities"].as_object() {
        let aliases = Vec::from_iter(aliases.iter().map(|(name, value)| json!({"name": name, "value": value})));
        add(Kind::Community, "bgp-communities", json!({"communities": aliases}));
    }
    Ok(entries)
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

fn advertisements(pool: &Value) -> Vec<(Kind, Value)> {
    let mut written = Vec::from_iter(items(&pool["bgp-advertisements"]).map(|entry| respell(entry, &[])));
    if written.is_empty() {
        written.push(json!({}));
    }
    let kind = if pool["protocol"] == "bgp" { Kind::BGPAdvertisement } else { Kind::L2Advertisement };
    written.into_iter().map(|spec| (kind, spec)).collect()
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
