//! The API server's check of a manifest against its CRD.

use std::collections::BTreeMap;
use std::rc::Rc;

use crds::schema;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use kube::core::cel::{CompiledSchema, compile_schema, validate_compiled};
use serde_json::{Value, json};

use super::git::{Tree, items};
use super::shape::Form;

/// The schema of one kind's `spec`.
pub(super) struct Schema {
    pub(super) fields: JSONSchemaProps,
    rules: CompiledSchema,
}

thread_local! {
    /// By whether the kind is MetalLB's, and its name.
    static SCHEMAS: BTreeMap<(bool, String), Rc<Schema>> = read_all();
}

fn read_all() -> BTreeMap<(bool, String), Rc<Schema>> {
    let of_metallb = crds::metallb::KINDS.iter().filter_map(schema::metallb::crd);
    let mut schemas = BTreeMap::new();
    for crd in schema::all().into_iter().chain(of_metallb) {
        let whole = crd.spec.versions[0].schema.as_ref().and_then(|schema| schema.open_api_v3_schema.as_ref());
        let fields = whole.and_then(|whole| schema::property(whole, "spec")).expect("each kind has a spec").clone();
        let key = (crd.spec.group == crds::metallb::GROUP, crd.spec.names.kind);
        schemas.insert(key, Rc::new(Schema { rules: compile_schema(&json!(fields)), fields }));
    }
    schemas
}

/// The schema that applies to a kind in this form.
pub(super) fn of(form: Form, kind: &str) -> Rc<Schema> {
    let is_metallb = form == Form::MetalLb && crds::metallb::Kind::named(kind).is_some();
    SCHEMAS.with(|schemas| Rc::clone(&schemas[&(is_metallb, kind.to_owned())]))
}

/// Whether Flux's dry run of a commit passes. Otherwise Flux applies none of it.
pub(super) fn admits(form: Form, old: &Tree, new: &Tree) -> bool {
    let admitted = old.configuration(form);
    new.configuration(form).iter().filter(|object| !admitted.contains(object)).all(|object| {
        let (schema, spec) = (of(form, object["kind"].as_str().unwrap_or_default()), &object["spec"]);
        fits(&schema.fields, spec) && validate_compiled(&schema.rules, spec, None).is_ok()
    })
}

fn fits(fields: &JSONSchemaProps, value: &Value) -> bool {
    let is_opaque = fields.x_kubernetes_preserve_unknown_fields == Some(true);
    let has_required = fields.required.iter().flatten().all(|field| !value[field].is_null());
    let mut properties = value.as_object().into_iter().flatten();
    schema::mismatch(fields, value).is_none()
        && has_required
        && items(value).iter().all(|item| schema::items(fields).is_some_and(|fields| fits(fields, item)))
        && properties.all(|(key, value)| schema::property(fields, key).map_or(is_opaque, |fields| fits(fields, value)))
}
