//! Deserializes only the metadata that decisions need.
//!
//! `managedFields` can be larger than the rest of the object, so only the entries for the status addresses are kept.
//! Their times are parsed leniently, because with the library's type one invalid time would make a whole list
//! unreadable.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta, Time};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;

/// Deserializes the reduced metadata.
pub(super) fn lean<'de, D: Deserializer<'de>>(metadata: D) -> Result<ObjectMeta, D::Error> {
    let read = Metadata::deserialize(metadata)?;
    let about_addresses =
        read.managed_fields.into_iter().filter(|it| it.fields_v1.status.load_balancer.ingress.is_some());
    let entry = |read: Manager| {
        let time = read.time.and_then(|time| time.parse().ok()).map(Time);
        ManagedFieldsEntry { manager: read.manager, time, ..ManagedFieldsEntry::default() }
    };
    Ok(ObjectMeta {
        name: read.name,
        namespace: read.namespace,
        uid: read.uid,
        resource_version: read.resource_version,
        creation_timestamp: read.creation_timestamp,
        deletion_timestamp: read.deletion_timestamp,
        labels: read.labels,
        annotations: read.annotations,
        managed_fields: Some(about_addresses.map(entry).collect()),
        ..ObjectMeta::default()
    })
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Metadata {
    name: Option<String>,
    namespace: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    creation_timestamp: Option<Time>,
    deletion_timestamp: Option<Time>,
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
    managed_fields: Vec<Manager>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Manager {
    manager: Option<String>,
    time: Option<String>,
    fields_v1: Fields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    #[serde(rename = "f:status")]
    status: StatusFields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StatusFields {
    #[serde(rename = "f:loadBalancer")]
    load_balancer: LoadBalancerFields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LoadBalancerFields {
    #[serde(rename = "f:ingress")]
    ingress: Option<IgnoredAny>,
}
