//! Generates the CRDs from the Rust types.
//!
//! The types define the names and types of the fields. The submodules add what a type cannot express: defaults,
//! required fields, bounds, list types, CEL rules and printer columns. [`all`] is deterministic, so a test can compare
//! its output with the committed files. The operator checks the rules that span several objects.

mod bounds;
mod check;
mod columns;
mod defaults;
mod lists;
pub mod metallb;
mod parts;
mod path;
mod rules;
mod tidy;
mod yaml;

pub use check::{Mismatch, Violation, mismatch, unknown_field, violation};
pub use defaults::fill_defaults;
pub use path::{items, property};
pub use yaml::{file_name, to_yaml};

use crate::names::{GROUP, annotation};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON, JSONSchemaProps,
};
use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::json;

/// The schema number of the CRDs. The operator never replaces a CRD that has a higher number, and reports a CRD with a
/// lower number as outdated if another tool manages it. Increase it whenever a field or a rule changes.
pub const CRD_NUMBER: u32 = 12;

/// The schema of an object that is not validated here. The server-side dry run of the DaemonSet validates it.
pub fn opaque_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// The schema of a string or a list of strings. A CRD cannot give a field two types, so the operator checks the value.
pub fn string_or_list(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"x-kubernetes-preserve-unknown-fields": true})
}

/// Returns all CRDs in the order in which they are applied, the stack's first.
#[must_use]
pub fn all() -> Vec<CustomResourceDefinition> {
    derived().into_iter().map(finish).collect()
}

/// The CRDs as the types define them.
fn derived() -> [CustomResourceDefinition; 8] {
    use kube::CustomResourceExt;
    [
        crate::LoadBalancerStack::crd(),
        crate::IPAddressPool::crd(),
        crate::L2Advertisement::crd(),
        crate::BGPAdvertisement::crd(),
        crate::BGPPeer::crd(),
        crate::BFDProfile::crd(),
        crate::Community::crd(),
        crate::Speaker::crd(),
    ]
}

/// The name of the stack's CRD, which is installed with the operator and owns every object that the operator creates.
#[must_use]
pub fn stack_crd_name() -> String {
    format!("loadbalancerstacks.{GROUP}")
}

/// Returns the schema of `kind`, with the properties `spec` and `status`, or `None` for an unknown kind.
///
/// Each call generates all CRDs, so cache the result if it is used often.
#[must_use]
pub fn of(kind: &str) -> Option<JSONSchemaProps> {
    let crd = all().into_iter().find(|crd| crd.spec.names.kind == kind)?;
    crd.spec.versions.into_iter().next()?.schema?.open_api_v3_schema
}

fn finish(mut crd: CustomResourceDefinition) -> CustomResourceDefinition {
    crd.metadata.annotations.get_or_insert_default().insert(annotation::CRD_NUMBER.to_owned(), CRD_NUMBER.to_string());
    if crd.metadata.name == Some(stack_crd_name()) {
        // This CRD owns the ledger, which must outlive a Flux Kustomization that is removed by mistake.
        crd.metadata.annotations.get_or_insert_default().insert(annotation::FLUX_PRUNE.into(), "disabled".into());
    }
    let kind = crd.spec.names.kind.clone();
    for version in &mut crd.spec.versions {
        version.additional_printer_columns = Some(columns::of(&kind));
        if let Some(schema) = version.schema.as_mut().and_then(|s| s.open_api_v3_schema.as_mut()) {
            tidy::all_fields(schema);
            lists::declare(&kind, schema);
            bounds::set(&kind, schema);
            defaults::set(&kind, schema);
            rules::add(&kind, schema);
            default_status(schema);
        }
    }
    crd
}

/// Flux treats an object without a status as healthy. This default marks a new object as not yet reconciled.
fn default_status(schema: &mut JSONSchemaProps) {
    if let Some(status) = schema.properties.as_mut().and_then(|p| p.get_mut("status")) {
        status.default = Some(JSON(json!({"observedGeneration": -1})));
    }
}

#[cfg(test)]
mod tests;
