//! The stack controller's cache: the latest version of each watched object, reduced to the fields that it reads.
//!
//! An older version never replaces a newer one. The response to one of our writes enters the cache immediately, so the
//! watch event for that write does not trigger another reconcile.

use crate::cluster::{ByName, Changes, Node, SpeakerSummary};
use crate::json::{items, text};
use crate::operator::watch::{WatchEvent, Watched};
use crate::stack::input::metallb::{self, Snapshot};
use crate::stack::object::ObjectId;
use crate::stack::status::{fleet, leftovers};
use crds::{LoadBalancerStack, SpeakerStatus};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::Resource as _;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

type Key = (String, String);

/// All that is kept of another pod: whether it is MetalLB's controller.
pub(super) const IS_CONTROLLER: &str = "isController";

/// The cached objects. They include passwords, so the cache is not `Debug`.
#[derive(Default)]
pub(crate) struct Cache {
    kinds: BTreeMap<Watched, BTreeMap<Key, Value>>,
    pub(crate) nodes: ByName<Node>,
    pub(crate) speakers: BTreeMap<String, SpeakerSummary>,
    /// The nodes with a ready speaker pod; `None` until their EndpointSlices are listed.
    ready: Option<BTreeSet<String>>,
    has_node_list: bool,
    pub(crate) has_speaker_list: bool,
    /// MetalLB's objects as the evaluation reads them.
    pub(crate) metallb: Snapshot,
}

impl Cache {
    /// Applies an event. Returns true if it requires a reconcile.
    pub(crate) fn update(&mut self, watched: Watched, event: WatchEvent) -> bool {
        match event {
            WatchEvent::Listed(objects) => {
                let mut changed = !self.is_synced(watched);
                let mut former = self.kinds.remove(&watched).unwrap_or_default();
                let mut all = BTreeMap::new();
                for object in objects {
                    let object = reduce(watched, object);
                    let key = key(&object);
                    changed |= former.remove(&key).is_none_or(|was| differs(watched, &was, &object));
                    all.insert(key, object);
                }
                changed |= !former.is_empty();
                self.kinds.insert(watched, all);
                changed
            }
            WatchEvent::Applied(object) => {
                let object = reduce(watched, *object);
                let all = self.kinds.entry(watched).or_default();
                let key = key(&object);
                let changed = match all.get(&key) {
                    Some(was) if version(was) > version(&object) && uid(was) == uid(&object) => return false,
                    Some(was) => differs(watched, was, &object),
                    None => true,
                };
                all.insert(key, object);
                changed
            }
            WatchEvent::Deleted(object) => {
                let all = self.kinds.entry(watched).or_default();
                let key = key(&object);
                // A late deletion event must not remove an object that was recreated since.
                let is_it = all.get(&key).is_some_and(|present| uid(present) == uid(&object));
                is_it && all.remove(&key).is_some()
            }
        }
    }

    pub(crate) fn update_nodes(&mut self, nodes: ByName<Node>) -> bool {
        !mem::replace(&mut self.has_node_list, true) | (mem::replace(&mut self.nodes, nodes) != self.nodes)
    }

    pub(crate) fn update_slices(&mut self, slices: &ByName<EndpointSlice>) -> bool {
        let slices = Vec::from_iter(slices.values().map(|slice| json!(**slice)));
        self.ready.replace(fleet::ready_nodes(&slices)) != self.ready
    }

    pub(crate) fn update_speakers(&mut self, changes: Changes<SpeakerStatus>) -> bool {
        let mut changed = !mem::replace(&mut self.has_speaker_list, true);
        for (node, status) in changes {
            let summary = status.as_deref().map(SpeakerSummary::of);
            changed |= self.speakers.remove(&node) != summary;
            self.speakers.extend(summary.map(|summary| (node, summary)));
        }
        changed
    }

    /// Whether all that a reconcile needs from the start has been listed.
    pub(crate) fn has_first_lists(&self) -> bool {
        self.has_node_list && self.ready.is_some() && Watched::FROM_START.iter().all(|watched| self.is_synced(*watched))
    }

    /// The nodes with a ready speaker pod.
    pub(crate) fn ready_nodes(&self) -> &BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        self.ready.as_ref().unwrap_or(&NONE)
    }

    /// Whether the collection has been listed.
    pub(crate) fn is_synced(&self, watched: Watched) -> bool {
        self.kinds.contains_key(&watched)
    }

    /// Empties a collection, until it is listed again.
    pub(crate) fn clear(&mut self, watched: Watched) {
        self.kinds.remove(&watched);
    }

    /// The objects of a collection, ordered by namespace and name.
    pub(crate) fn all(&self, watched: Watched) -> impl Iterator<Item = &Value> {
        self.kinds.get(&watched).into_iter().flat_map(BTreeMap::values)
    }

    pub(crate) fn get(&self, watched: Watched, namespace: &str, name: &str) -> Option<&Value> {
        self.kinds.get(&watched)?.get(&(namespace.to_owned(), name.to_owned()))
    }

    /// Whether a stack takes values from the ConfigMap of this name.
    pub(crate) fn has_values_in(&self, config_map: &str) -> bool {
        let mut references = self.all(Watched::Stacks).flat_map(|stack| items(&stack["spec"]["valuesFrom"]));
        references.any(|reference| reference["name"] == config_map)
    }

    /// Applies the response to one of our writes. After a status write, true means that someone else edited the object.
    /// The caller must then reconcile again, because the watch event for that edit will look like no change.
    pub(crate) fn wrote(&mut self, watched: Watched, object: Value) -> bool {
        self.update(watched, WatchEvent::Applied(Box::new(object)))
    }

    /// Removes an object that is known to be deleted.
    pub(crate) fn removed(&mut self, id: &ObjectId) {
        if let Some(all) = self.kinds.get_mut(&Watched::of(id)) {
            all.remove(&(id.namespace.clone(), id.name.clone()));
        }
    }
}

fn key(object: &Value) -> Key {
    (text(&object["metadata"]["namespace"]), text(&object["metadata"]["name"]))
}

fn uid(object: &Value) -> &str {
    object["metadata"]["uid"].as_str().unwrap_or_default()
}

/// The `resourceVersion`, which increases with each change (KEP-5504), or 0 if it is not a number.
fn version(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().and_then(|v| v.parse().ok()).unwrap_or_default()
}

/// Whether a change requires a reconcile. The `resourceVersion` and statuses that only we write are ignored.
fn differs(watched: Watched, was: &Value, is: &Value) -> bool {
    if watched == Watched::Definitions {
        return was != is;
    }
    let status_is_ours = matches!(watched, Watched::Stacks | Watched::Elsewhere(_) | Watched::Metallb(_))
        || matches!(watched, Watched::Objects(kind) if kind.is_configuration());
    let content = |object: &Value| {
        let mut object = object.clone();
        if let Some(metadata) = object["metadata"].as_object_mut() {
            metadata.remove("resourceVersion");
        }
        if let Some(fields) = object.as_object_mut().filter(|_| status_is_ours) {
            fields.remove("status");
        }
        object
    };
    content(was) != content(is)
}

/// Drops the fields that the controller does not read.
fn reduce(watched: Watched, mut object: Value) -> Value {
    reduce_managed_fields(&mut object);
    match watched {
        Watched::Stacks
        | Watched::Objects(_)
        | Watched::Metallb(_)
        | Watched::ApiServers
        | Watched::PasswordSources
        | Watched::Passwords => object,
        Watched::Definitions => {
            let kept = ["name", "uid", "resourceVersion", "creationTimestamp", "deletionTimestamp"];
            json!({"metadata": pick(&object["metadata"], &kept)})
        }
        Watched::OtherPods => {
            let metadata = pick(&object["metadata"], &["name", "namespace", "uid", "resourceVersion"]);
            json!({"metadata": metadata, IS_CONTROLLER: metallb::is_controller(&object)})
        }
        Watched::Elsewhere(_) => {
            let kept = ["name", "namespace", "uid", "resourceVersion", "generation", "deletionTimestamp"];
            json!({"metadata": pick(&object["metadata"], &kept), "status": object["status"]})
        }
    }
}

/// Drops `managedFields`, except for the readable managers of a stack's `spec`, from which leftover entries are found.
pub fn reduce_managed_fields(object: &mut Value) {
    let is_stack = object["kind"] == *LoadBalancerStack::kind(&());
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    if is_stack && let Some(Value::Array(managers)) = metadata.get_mut("managedFields") {
        managers.retain(|manager| leftovers::manages_spec(manager) && ManagedFieldsEntry::deserialize(manager).is_ok());
    } else {
        metadata.remove("managedFields");
    }
}

/// Copies the named fields of a JSON object.
fn pick(object: &Value, fields: &[&str]) -> Value {
    let kept = fields.iter().filter_map(|field| Some(((*field).to_owned(), object.get(field)?.clone())));
    Value::Object(kept.collect())
}

#[cfg(test)]
mod tests;
