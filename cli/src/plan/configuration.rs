//! The differences between two accepted configurations, field by field. They hold no passwords.

use std::collections::{BTreeMap, BTreeSet};

use gitops::yaml::field::items;
use operator_core::simulation::Decision;
use serde::Serialize;
use serde_json::{Value, json};

use super::announcements::content_of;

/// The lists of a configuration, and what their items are called.
const LISTS: [(&str, &str); 5] = [
    ("pools", "pool"),
    ("l2Advertisements", "layer-2 advertisement"),
    ("bgpAdvertisements", "BGP advertisement"),
    ("bgpPeers", "peer"),
    ("bfdProfiles", "BFD profile"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Add,
    Change,
    Remove,
}

/// A change of one object.
#[derive(Debug, Serialize)]
pub(super) struct Edit {
    pub(super) action: Action,
    pub(super) object: String,
    pub(super) fields: Vec<FieldEdit>,
}

#[derive(Debug, Serialize)]
pub(super) struct FieldEdit {
    pub(super) field: String,
    pub(super) before: Value,
    pub(super) after: Value,
}

impl FieldEdit {
    pub(super) fn selects_nodes(&self) -> bool {
        ["nodeSelectors", "interfaces", "interfacePatterns"].contains(&self.field.as_str()) && !self.after.is_null()
    }
}

pub(super) fn compare(before: &Decision, after: &Decision) -> Vec<Edit> {
    let (before, after) = (objects(before), objects(after));
    let edit = |object: &String| {
        let (old, new) = (before.get(object), after.get(object));
        let action = match (old, new) {
            (None, _) => Action::Add,
            (_, None) => Action::Remove,
            (Some(_), Some(_)) => Action::Change,
        };
        let fields = fields(old.unwrap_or(&Value::Null), new.unwrap_or(&Value::Null));
        (old != new).then(|| Edit { action, object: object.clone(), fields })
    };
    before.keys().chain(after.keys()).collect::<BTreeSet<_>>().into_iter().filter_map(edit).collect()
}

/// The fields in which two maps differ.
fn fields(before: &Value, after: &Value) -> Vec<FieldEdit> {
    let names: BTreeSet<_> =
        [before, after].into_iter().filter_map(Value::as_object).flat_map(|map| map.keys()).collect();
    let edit =
        |name: &String| FieldEdit { field: name.clone(), before: before[name].clone(), after: after[name].clone() };
    names.into_iter().filter(|name| before[name] != after[name]).map(edit).collect()
}

/// The spec of each object by its title. What the operator keeps for draining addresses is left out.
fn objects(decision: &Decision) -> BTreeMap<String, Value> {
    let (mut settings, mut objects) = (json!(content_of(decision)), BTreeMap::new());
    for (list, noun) in LISTS {
        for item in items(&settings[list].take()) {
            let name = item["name"].as_str().unwrap_or_default();
            let is_implicit = item["implicit"].is_string();
            let is_draining = (is_implicit && name.contains("-remains-"))
                || (list == "pools" && items(&item["spec"]["addresses"]).next().is_none());
            if !is_draining {
                objects.insert(format!("{noun} {name}"), item["spec"].clone());
            }
        }
    }
    // Only a guarded configuration records the placement, so turning the guard on would seem to change it.
    settings["speakerPlacement"].take();
    objects.insert("stack".to_owned(), settings);
    objects
}
