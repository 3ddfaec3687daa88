//! The objects of an API server. It keeps versions, UIDs and generations, and checks preconditions. It validates
//! nothing, and runs none of Kubernetes' controllers.

use crate::json::items;
use crate::operator::{Failure, Request, Response, Selectors, Setup, StatusWrite, Target, Verb};
use crate::stack::object::Kind;
use crds::names::{field_manager, label};
use json_patch::merge;
use k8s_openapi::jiff::Timestamp;
use kube::core::Status;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// The fields of the metadata that only the server sets.
const SERVER_FIELDS: [&str; 4] = ["uid", "creationTimestamp", "generation", "resourceVersion"];

/// All objects. A clone shares them.
#[derive(Clone, Default)]
pub struct Store {
    objects: BTreeMap<Target, Entry>,
    /// The object that each version has changed, unless it has changed again since.
    changes: BTreeMap<u64, Target>,
    /// The deleted objects by version. A watch must show a deletion even if the object exists again.
    deletions: BTreeMap<u64, (Target, Arc<Value>)>,
    version: u64,
    now: Timestamp,
}

#[derive(Clone)]
struct Entry {
    object: Arc<Value>,
    version: u64,
    /// What the operator has applied last. Its next apply removes the fields that it no longer has.
    applied: Arc<Value>,
}

impl Store {
    /// A cluster with the objects of an install that the operator reads: the stack's CRD and the operator's pod.
    #[must_use]
    pub fn installed(namespace: &str, now: Timestamp) -> Self {
        let mut store = Self { now, ..Self::default() };
        let kind = Kind::CustomResourceDefinition;
        let metadata = json!({"name": crds::schema::stack_crd_name()});
        store.apply(json!({"apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": metadata}));
        let metadata = json!({"name": Setup::POD, "namespace": namespace, "labels": {label::COMPONENT: label::COMPONENT_OPERATOR}});
        let containers = json!([{"name": label::COMPONENT_OPERATOR, "image": "lbstack"}]);
        store.apply(
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers}}),
        );
        store
    }

    /// Sets the creation time of the next objects.
    pub const fn set_time(&mut self, now: Timestamp) {
        self.now = now;
    }

    /// The `resourceVersion` of the latest change.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// A `resourceVersion` for an object that the caller keeps itself, so that all versions have one order.
    pub(crate) const fn take_version(&mut self) -> u64 {
        self.version += 1;
        self.version
    }

    /// An object.
    #[must_use]
    pub fn get(&self, target: &Target) -> Option<&Value> {
        self.objects.get(target).map(|entry| &*entry.object)
    }

    /// The objects of a kind in all namespaces.
    pub fn list(&self, api_version: &str, kind: &str) -> impl Iterator<Item = &Value> + use<'_> {
        self.select(&Target::new(api_version, kind, "", ""), &Selectors::default())
    }

    /// All objects.
    pub fn all(&self) -> impl Iterator<Item = (&Target, &Value)> {
        self.objects.iter().map(|(target, entry)| (target, &*entry.object))
    }

    /// The deletions after `version`, and then the latest state of each object that has changed since.
    pub fn changes_since(&self, version: u64) -> impl Iterator<Item = (&Target, &Value, bool)> {
        let later = (Excluded(version), Unbounded);
        let deleted = self.deletions.range(later).map(|(_, (target, object))| (target, &**object, true));
        deleted.chain(self.changes.range(later).map(|(_, target)| (target, &*self.objects[target].object, false)))
    }

    /// Frees the deleted objects. Every watch must have seen their deletion.
    pub fn compact(&mut self) {
        self.deletions.clear();
    }

    /// Creates or replaces an object, as Flux does. An existing object keeps its status.
    pub fn apply(&mut self, object: Value) {
        self.apply_as(&Target::of(&object), object);
    }

    /// The same for an object that the API server would convert to the version of `target`.
    pub(crate) fn apply_as(&mut self, target: &Target, mut object: Value) {
        if let Some(present) = self.get(target) {
            merge(&mut object, &json!({"status": null}));
            merge(
                &mut object,
                &json!({"status": present["status"], "metadata": {"managedFields": present["metadata"]["managedFields"]}}),
            );
        } else if target.api_version.starts_with(crds::names::GROUP)
            && target.kind != "Speaker"
            && object["status"].is_null()
        {
            // The default of our CRDs.
            object["status"] = json!({"observedGeneration": -1});
        }
        self.put(target, object);
    }

    /// Changes any field of an object, if it exists.
    pub fn edit(&mut self, target: &Target, edit: impl FnOnce(&mut Value)) {
        if let Some(mut object) = self.get(target).cloned() {
            edit(&mut object);
            self.put(target, object);
        }
    }

    /// Deletes an object, if it exists.
    pub fn delete(&mut self, target: &Target) {
        let Some(Entry { mut object, version, .. }) = self.objects.remove(target) else { return };
        self.changes.remove(&version);
        self.version += 1;
        Arc::make_mut(&mut object)["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.deletions.insert(self.version, (target.clone(), object));
    }

    /// Carries out a request of the operator. It may do everything, and the membership Secret gets no key.
    ///
    /// # Errors
    /// The object is missing, exists already, or does not meet a precondition.
    pub fn answer(&mut self, request: &Request) -> Response {
        let Request { target, verb, .. } = request;
        let refuse = |code, reason: &str| {
            let status = Status { code, ..Status::failure(reason, reason) };
            Err(Failure { status: Some(Box::new(status)), ..Failure::new(request, reason) })
        };
        let as_asked = |object: &Value| {
            let is_reduced = request.is_metadata_only && !object.is_null();
            if is_reduced { json!({"metadata": object["metadata"]}) } else { object.clone() }
        };
        let present = self.objects.get(target);
        let object = match (verb, present) {
            (Verb::Get, _) => self.get(target).cloned().unwrap_or_default(),
            (Verb::List(selectors), _) => return Ok(self.select(target, selectors).map(as_asked).collect()),
            (Verb::Review(_), _) => json!({"status": {"allowed": true}}),
            (Verb::Create(_) | Verb::CreateWithKey(_), Some(_)) => return refuse(409, "AlreadyExists"),
            _ if !meets_preconditions(verb, self.get(target)) => {
                return if present.is_some() { refuse(409, "Conflict") } else { refuse(404, "NotFound") };
            }
            (Verb::DryRun(applied), _) => after_apply(present, applied),
            (Verb::Apply(applied) | Verb::Create(applied) | Verb::CreateWithKey(applied), _) => {
                let written = self.put(target, after_apply(present, applied)).clone();
                self.objects.entry(target.clone()).and_modify(|entry| entry.applied = Arc::new(applied.clone()));
                written
            }
            (_, None) => return refuse(404, "NotFound"),
            (Verb::Delete { .. }, Some(_)) => {
                self.delete(target);
                Value::Null
            }
            (Verb::Merge(_, patch) | Verb::MergeStatus(patch), Some(entry)) => {
                let mut object = Value::clone(&entry.object);
                merge(&mut object, patch);
                self.put(target, object).clone()
            }
            (Verb::ApplyStatus(patch), Some(entry)) => {
                let mut object = Value::clone(&entry.object);
                if target.kind == "Speaker" {
                    // The speaker owns the other fields.
                    merge_conditions(&mut object["status"], &patch["status"]);
                } else {
                    object["status"] = patch["status"].clone();
                }
                self.put(target, object).clone()
            }
        };
        Ok(as_asked(&object))
    }

    /// Applies the strategic merge patch of a Service's status. Returns false if the Service has another version.
    pub(super) fn patch_service(&mut self, target: &Target, write: &StatusWrite) -> bool {
        if self.get(target).is_none_or(|service| service["metadata"]["resourceVersion"] != write.version) {
            return false;
        }
        let patch = &write.change.patch(&write.key, &write.version)["status"];
        self.edit(target, |service| {
            merge_conditions(&mut service["status"], patch);
            if let Some(balancer) = patch.get("loadBalancer") {
                merge(&mut service["status"]["loadBalancer"], balancer);
                let fields = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
                service["metadata"]["managedFields"] =
                    json!([{"manager": field_manager::OPERATOR_STATUS, "fieldsV1": fields}]);
            }
        });
        true
    }

    pub(super) fn select(&self, all: &Target, selectors: &Selectors) -> impl Iterator<Item = &Value> + use<'_> {
        let of_kind = self.objects.range(all.clone()..).take_while(|(target, _)| target.kind == all.kind);
        let selected = of_kind.filter(|(target, entry)| matches(target, &entry.object, all, selectors));
        Vec::from_iter(selected.map(|(_, entry)| &*entry.object)).into_iter()
    }

    /// Stores an object unless it is unchanged. A new one may bring its creation time.
    fn put(&mut self, target: &Target, mut object: Value) -> &Value {
        let version = self.version + 1;
        if target.kind == Kind::CustomResourceDefinition.as_str() && object["status"].is_null() {
            object["status"] = json!({"conditions": [{"type": "Established", "status": "True"}]});
        }
        if !target.namespace.is_empty() {
            object["metadata"]["namespace"] = json!(target.namespace);
        }
        let mut applied = Arc::default();
        if let Some(present) = self.objects.get(target) {
            for field in SERVER_FIELDS {
                object["metadata"][field] = present.object["metadata"][field].clone();
            }
            if object == *present.object {
                return &self.objects[target].object;
            }
            let generation = object["metadata"]["generation"].as_i64().unwrap_or_default();
            object["metadata"]["generation"] = json!(generation + i64::from(object["spec"] != present.object["spec"]));
            applied = Arc::clone(&present.applied);
            self.changes.remove(&present.version);
        } else {
            let metadata = &mut object["metadata"];
            metadata["uid"] = json!(format!("uid-{version}"));
            metadata["generation"] = json!(1);
            if metadata["creationTimestamp"].is_null() {
                metadata["creationTimestamp"] = json!(format!("{:.0}", self.now));
            }
        }

        object["metadata"]["resourceVersion"] = json!(version.to_string());
        self.version = version;
        self.changes.insert(version, target.clone());
        self.objects.insert(target.clone(), Entry { object: Arc::new(object), version, applied });
        &self.objects[target].object
    }
}

/// Whether a list or a watch of `all` includes this object. A selector's terms are `key=value`, `key!=value` and `!key`.
pub(super) fn matches(target: &Target, object: &Value, all: &Target, selectors: &Selectors) -> bool {
    fn meets<'a>(selector: &str, value: impl Fn(&str) -> &'a Value) -> bool {
        selector.split_terminator(',').all(|term| match (term.split_once("!="), term.split_once('=')) {
            (Some((key, other)), _) => value(key) != other,
            (None, Some((key, wanted))) => value(key) == wanted,
            (None, None) => value(term.trim_start_matches('!')).is_null(),
        })
    }

    (&target.kind, &target.api_version) == (&all.kind, &all.api_version)
        && (all.namespace.is_empty() || all.namespace == target.namespace)
        && meets(&selectors.labels, |key| &object["metadata"]["labels"][key])
        && meets(&selectors.fields, |path| path.split('.').fold(object, |value, field| &value[field]))
}

fn meets_preconditions(verb: &Verb, present: Option<&Value>) -> bool {
    let wanted = match verb {
        Verb::Delete { uid, version } => [uid.as_deref(), version.as_deref()],
        Verb::Apply(patch) | Verb::ApplyStatus(patch) | Verb::Merge(_, patch) => {
            ["uid", "resourceVersion"].map(|field| patch["metadata"][field].as_str())
        }
        Verb::Get
        | Verb::List(_)
        | Verb::Review(_)
        | Verb::DryRun(_)
        | Verb::Create(_)
        | Verb::CreateWithKey(_)
        | Verb::MergeStatus(_) => return true,
    };
    let found = ["uid", "resourceVersion"].map(|field| present.and_then(|it| it["metadata"][field].as_str()));
    wanted.into_iter().zip(found).all(|(wanted, found)| wanted.is_none() || wanted == found)
}

/// A server-side apply in which every list is atomic. The fields of other writers stay.
fn after_apply(present: Option<&Entry>, applied: &Value) -> Value {
    fn remove(object: &mut Value, before: &Value, now: &Value) {
        let (Some(fields), Some(before)) = (object.as_object_mut(), before.as_object()) else { return };
        for (key, before) in before {
            match (fields.get_mut(key), now.get(key)) {
                (Some(field), Some(now)) => remove(field, before, now),
                (_, None) => _ = fields.remove(key),
                (None, Some(_)) => {}
            }
        }
    }

    let Some(present) = present else { return applied.clone() };
    let mut object = Value::clone(&present.object);
    remove(&mut object, &present.applied, applied);
    merge(&mut object, applied);
    object
}

/// Conditions merge by their type.
fn merge_conditions(status: &mut Value, patch: &Value) {
    let mut conditions = Vec::from_iter(items(&status["conditions"]).cloned());
    for condition in items(&patch["conditions"]) {
        let position = conditions.iter().position(|present| present["type"] == condition["type"]);
        match (position, condition.get("$patch")) {
            (Some(position), None) => conditions[position] = condition.clone(),
            (Some(position), Some(_)) => _ = conditions.remove(position),
            (None, None) => conditions.push(condition.clone()),
            (None, Some(_)) => {}
        }
    }
    status["conditions"] = conditions.into();
}
