//! Maps MetalLB's objects to lbstack's separate objects, for the operator and the command line.
//!
//! The fields have the same names and meanings. This module has the few exceptions, and [`legacy`] the older format.

pub mod legacy;

use crate::address::input::notation;
use crate::json::{self, items};
use crate::stack::object::Kind;
use crds::metallb::{GROUP, Source};
use crds::{duration, schema};
use ipnet::IpNet;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The unknown fields that one note describes.
const MOST_NAMED: usize = 4;

/// The operators of a label selector.
const OPERATORS: [&str; 4] = ["In", "NotIn", "Exists", "DoesNotExist"];

/// One of MetalLB's objects, or an entry of its ConfigMap, in the form of lbstack's kind. It may hold a password, so it
/// is not `Debug`.
#[derive(Clone)]
pub struct Mapped {
    /// Its kind.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// Where the user has written it.
    pub source: Source,
    /// Its labels, or null.
    pub labels: Value,
    /// The spec, with the defaults of lbstack's CRD.
    pub spec: Value,
    /// The fields of the user's spec that MetalLB does not have. They are left out. A key may be a password.
    pub unknown_fields: Vec<String>,
    /// Why lbstack's CRD refuses that spec. Only the operator asks the API server.
    pub refusal: Option<String>,
}

/// MetalLB's configuration in the operator's namespace.
#[derive(Clone, Default)]
pub struct Snapshot {
    /// The objects.
    pub objects: Vec<Mapped>,
    /// The legacy ConfigMap.
    pub config_map: Option<legacy::ConfigMap>,
    /// The creation time of each kind's CRD, or `None` if that is missing or being deleted. Files have no entry.
    pub crds: BTreeMap<Kind, Option<i64>>,
}

impl Snapshot {
    /// Takes MetalLB's objects and its ConfigMap, and ignores all others.
    pub fn read<'a>(manifests: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut snapshot = Self::default();
        for manifest in manifests {
            snapshot.objects.extend(Mapped::read(manifest));
            snapshot.config_map = snapshot.config_map.or_else(|| legacy::ConfigMap::read(manifest));
        }
        snapshot
    }

    /// Takes the metadata of a kind's CRD.
    pub fn set_crd(&mut self, kind: Kind, crd: Option<&Value>) {
        let served = crd.filter(|crd| !crate::stack::object::is_leaving(crd));
        self.crds.insert(kind, served.map(created));
    }

    /// Whether an object of this kind and creation time would have been deleted with its CRD. The operator creates a
    /// missing CRD again, which is then younger than the object.
    #[must_use]
    pub fn has_lost_crd(&self, kind: Kind, object_created: i64) -> bool {
        self.crds.get(&kind).is_some_and(|crd_created| crd_created.is_none_or(|time| object_created < time))
    }

    /// The kind and name of each object.
    pub(crate) fn names(&self) -> BTreeSet<(Kind, &String)> {
        self.objects.iter().map(|object| (object.kind, &object.name)).collect()
    }

    /// The objects, and the entries of the ConfigMap.
    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut Mapped> {
        let entries = self.config_map.iter_mut().flat_map(|config_map| config_map.entries.iter_mut().flatten());
        self.objects.iter_mut().chain(entries)
    }
}

/// Whether a manifest belongs to MetalLB's API group.
#[must_use]
pub fn is_metallb(manifest: &Value) -> bool {
    manifest["apiVersion"].as_str().and_then(|text| text.split_once('/')).is_some_and(|(group, _)| group == GROUP)
}

impl Mapped {
    /// Returns `None` unless the manifest is of a served kind.
    #[must_use]
    pub fn read(manifest: &Value) -> Option<Self> {
        let kind =
            Kind::CONFIGURATION.into_iter().find(|kind| is_metallb(manifest) && manifest["kind"] == kind.as_str())?;
        let source = Source::Object { created: created(manifest) };
        let mapped = Self::new(kind, json::name(manifest).to_owned(), source, manifest["spec"].clone());
        Some(Self { labels: manifest["metadata"]["labels"].clone(), ..mapped })
    }

    /// A spec that is no map stays as it is, so that validation refuses it.
    fn new(kind: Kind, name: String, source: Source, mut spec: Value) -> Self {
        if spec.is_null() {
            spec = json!({});
        }
        let unknown_fields = spec.as_object_mut().map(|fields| adapt(kind, fields)).unwrap_or_default();
        Self { kind, name, source, labels: Value::Null, spec, unknown_fields, refusal: None }
    }

    /// Names it as the user has written it.
    #[must_use]
    pub fn title(&self) -> String {
        self.source.title(self.kind.as_str(), &self.name)
    }

    /// The separate object that it stands for.
    #[must_use]
    pub fn manifest(&self) -> Value {
        let mut metadata = json!({"name": self.name, "labels": self.labels});
        if let Source::Object { created } = self.source {
            metadata["creationTimestamp"] = json!(Timestamp::from_second(created).ok());
        }
        json!({"apiVersion": self.kind.api_version(), "kind": self.kind.as_str(), "metadata": metadata, "spec": self.spec})
    }

    /// Names the fields that have no effect. A typo can turn a password into a key, so a peer's keys are not named.
    #[must_use]
    pub fn note(&self) -> Option<String> {
        if self.unknown_fields.is_empty() {
            return None;
        }
        if self.kind != Kind::BGPPeer {
            return Some(format!("these fields have no effect: {}", self.unknown_fields.join(", ")));
        }

        let fields = crds::metallb::Kind::named(self.kind.as_str()).into_iter().flat_map(|kind| kind.fields());
        let known = Vec::from_iter(fields.map(str::to_owned));
        let describe = |key: &String| {
            let hint = redaction::cause::closest(key, &known).map(|name| format!(" (did you mean {name}?)"));
            format!("an unknown field has no effect{}", hint.unwrap_or_default())
        };
        let mut notes = Vec::from_iter(self.unknown_fields.iter().take(MOST_NAMED).map(describe));
        notes.dedup();
        Some(notes.join("; "))
    }
}

/// Removes and returns the unknown fields, and rewrites the values that lbstack would refuse or read differently.
fn adapt(kind: Kind, spec: &mut Map<String, Value>) -> Vec<String> {
    let known = Vec::from_iter(crds::metallb::Kind::named(kind.as_str()).into_iter().flat_map(|kind| kind.fields()));
    let unknown = Vec::from_iter(spec.keys().filter(|field| !known.contains(&field.as_str())).cloned());
    spec.retain(|field, value| known.contains(&field.as_str()) && !is_unset(field, value));
    if spec.get("peerASN").is_some_and(|theirs| spec.get("myASN") == Some(theirs)) {
        // The TTL of an internal peer is not limited anyway, and lbstack refuses the field there.
        spec.remove("ebgpMultiHop");
    }

    // MetalLB gives out the whole network of a CIDR with host bits.
    for entry in spec.get_mut("addresses").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(network) = entry.as_str().and_then(|text| text.parse::<IpNet>().ok())
            && network != network.trunc()
        {
            *entry = network.trunc().to_string().into();
        }
    }

    spec.values_mut().for_each(tidy);
    schema::fill_defaults(kind.as_str(), spec);
    unknown
}

/// MetalLB's conversion webhook writes a zero for some fields that were never set.
fn is_unset(field: &str, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty() || (field.ends_with("Time") && is_unset_timer(text)),
        Value::Number(number) => number.as_u64() == Some(0) && ["peerASN", "localASN", "peerPort"].contains(&field),
        Value::Bool(_) | Value::Array(_) | Value::Object(_) => false,
    }
}

/// Whether MetalLB reads a timer as its default. lbstack would read it as no timer at all.
#[must_use]
pub fn is_unset_timer(text: &str) -> bool {
    text == "0" || duration::parse(text).is_some_and(|time| time.is_zero())
}

/// Drops the repeated items of each list, and corrects the letter case of each selector's operator.
fn tidy(value: &mut Value) {
    match value {
        Value::Array(list) => {
            list.iter_mut().for_each(tidy);
            let mut seen = BTreeSet::new();
            list.retain(|item| seen.insert(item.to_string()));
        }
        Value::Object(fields) => {
            let is_requirement = fields.contains_key("key");
            for (field, value) in fields {
                if let Some(text) = value.as_str().filter(|_| is_requirement && field == "operator") {
                    *value = operator(text).into();
                }
                tidy(value);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// A selector's operator as Kubernetes spells it. MetalLB's older formats took any letter case.
#[must_use]
pub fn operator(text: &str) -> &str {
    OPERATORS.into_iter().find(|known| known.eq_ignore_ascii_case(text)).unwrap_or(text)
}

/// The entries of a pool that are one address each.
pub fn single_addresses<'a>(entries: impl Iterator<Item = &'a str>) -> impl Iterator<Item = IpAddr> {
    let ranges = entries.flat_map(|entry| notation::ranges(entry).unwrap_or_default());
    ranges.filter(|range| range.size() == 1).map(|range| range.first())
}

/// Whether a pod runs MetalLB's controller, or is about to.
#[must_use]
pub fn is_controller(pod: &Value) -> bool {
    if pod["status"]["phase"] == "Succeeded" || pod["status"]["phase"] == "Failed" {
        return false;
    }

    // A mirror may have renamed the image. The chart and the plain manifests have different labels.
    let labels = &pod["metadata"]["labels"];
    let has_labels = [("app.kubernetes.io/name", "app.kubernetes.io/component"), ("app", "component")]
        .iter()
        .any(|(name, component)| labels[name] == "metallb" && labels[component] == "controller");
    let is_allocator = |container: &Value| {
        let image = container["image"].as_str().unwrap_or_default();
        let serves_only_webhooks = items(&container["args"]).any(|argument| argument == "--webhook-mode=onlywebhook");
        image.contains("metallb") && image.contains("controller") && !serves_only_webhooks
    };
    has_labels || items(&pod["spec"]["containers"]).any(is_allocator)
}

/// The creation time in seconds since 1970. A file has none.
fn created(object: &Value) -> i64 {
    let time = object["metadata"]["creationTimestamp"].as_str().and_then(|text| text.parse::<Timestamp>().ok());
    time.map_or(0, Timestamp::as_second)
}

#[cfg(test)]
mod tests;
