//! All objects of a cluster, reduced to the fields that a test can change.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use crds::names::label::MANAGED_BY;
use crds::names::object::MEMBERSHIP_SECRET;
use k8s_openapi::api::core::v1::{Event, Namespace};
use kube::api::{DeleteParams, DynamicObject, ListParams};
use kube::discovery::{ApiResource, verbs};
use kube::{Api, Discovery, ResourceExt as _};
use serde_json::{Value, json};

use crate::lab::{Lab, ignore_not_found};
use crate::platform::NAMESPACE;

/// Controllers write these kinds by themselves, or derive them from other objects without an owner reference.
const DERIVED_KINDS: [&str; 8] =
    ["Event", "Lease", "Endpoints", "IPAddress", "ComponentStatus", "Speaker", "CiliumIdentity", "CiliumNode"];

/// Each object under its kind, namespace and name.
pub(super) struct Objects(BTreeMap<String, (ApiResource, DynamicObject)>);

impl Objects {
    pub(super) fn list(lab: &Lab) -> Result<Self> {
        let mut objects = BTreeMap::new();
        let discovery = lab.block_on(Discovery::new(lab.kube()).run_aggregated())?;
        for (resource, capabilities) in discovery.groups().flat_map(kube::discovery::ApiGroup::resources_by_stability) {
            if !capabilities.supports_operation(verbs::LIST) || DERIVED_KINDS.contains(&resource.kind.as_str()) {
                continue;
            }

            let api = Api::<DynamicObject>::all_with(lab.kube(), &resource);
            for object in lab.block_on(api.list(&ListParams::default()))? {
                // A new gossip key takes many seconds to reach the speakers, so it counts as a change.
                if !follows_the_stack(&object) || object.name_any() == MEMBERSHIP_SECRET {
                    let key =
                        format!("{} {}/{}", resource.kind, object.namespace().unwrap_or_default(), object.name_any());
                    objects.insert(key, (resource.clone(), object));
                }
            }
        }
        Ok(Self(objects))
    }

    /// Deletes objects one by one, because the namespace controller begins only after five seconds.
    pub(super) fn delete_all_but(&self, lab: &Lab, kept: &Self) -> Result<()> {
        for (key, (resource, object)) in &self.0 {
            if kept.0.contains_key(key) || !object.owner_references().is_empty() {
                continue;
            }
            let api: Api<DynamicObject> = match object.namespace() {
                Some(namespace) => Api::namespaced_with(lab.kube(), &namespace, resource),
                None => Api::all_with(lab.kube(), resource),
            };
            ignore_not_found(lab.block_on(api.delete(&object.name_any(), &DeleteParams::background())))?;
        }
        Ok(())
    }

    pub(super) fn facts(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(key, (resource, object))| {
            let mut content = json!({"labels": object.labels(), "annotations": object.annotations()});
            content["fields"] = match resource.kind.as_str() {
                // A Secret's data must stay out of the log.
                "Secret" => json!(object.resource_version()),
                _ => without_status(object.data.clone()),
            };
            format!("{key}: {content}")
        })
    }
}

/// Whether lbstack's controllers keep the object in line with the stack. [`Lab::settle`] waits for those.
fn follows_the_stack(object: &DynamicObject) -> bool {
    let is_owned = !object.owner_references().is_empty();
    let is_managed = object.labels().contains_key(MANAGED_BY);
    object.namespace().is_some_and(|namespace| namespace == NAMESPACE) && (is_owned || is_managed)
}

fn without_status(mut fields: Value) -> Value {
    if let Some(fields) = fields.as_object_mut() {
        fields.remove("status");
    }
    fields
}

fn namespaces(lab: &Lab) -> Result<Vec<Namespace>> {
    Ok(lab.block_on(Api::<Namespace>::all(lab.kube()).list(&ListParams::default()))?.items)
}

pub(super) fn ensure_no_terminating_namespace(lab: &Lab) -> Result<()> {
    for namespace in namespaces(lab)? {
        ensure!(namespace.metadata.deletion_timestamp.is_none(), "{} is terminating", namespace.name_any());
    }
    Ok(())
}

/// An earlier test's event could satisfy the next test's wait.
pub(super) fn delete_events(lab: &Lab) -> Result<()> {
    for namespace in namespaces(lab)? {
        let events = Api::<Event>::namespaced(lab.kube(), &namespace.name_any());
        lab.block_on(events.delete_collection(&DeleteParams::default(), &ListParams::default()))?;
    }
    Ok(())
}
