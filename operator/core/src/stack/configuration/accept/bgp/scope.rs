//! Reports validation errors under the path of one spec, which is inline in the stack or an object of its own.

use crate::stack::error::ErrorCollector;
use crate::stack::input::values::SPEC_SCHEMA;
use crds::condition::Reason;
use crds::{quote, schema, selector};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde::Serialize;
use serde_json::json;

/// The errors of an object, and the path of the spec that is being validated.
pub(super) struct Scope<'f, 'o> {
    errors: &'f mut ErrorCollector<'o>,
    path: String,
}

impl<'f, 'o> Scope<'f, 'o> {
    /// The spec of a direct object.
    pub(super) fn direct(errors: &'f mut ErrorCollector<'o>) -> Self {
        Self { errors, path: "spec".to_owned() }
    }

    /// An entry of one of the stack's lists.
    pub(super) fn inline(errors: &'f mut ErrorCollector<'o>, list: &str, name: &str) -> Self {
        Self { errors, path: format!("spec.{list}[{}]", quote::name(name)) }
    }

    /// An entry of a list within this spec.
    pub(super) fn item(&mut self, list: &str, name: &str) -> Scope<'_, 'o> {
        Scope { path: format!("{}.{list}[{}]", self.path, quote::name(name)), errors: self.errors }
    }

    /// See [`ErrorCollector::is_full`].
    pub(super) const fn is_full(&self) -> bool {
        self.errors.is_full()
    }

    pub(super) fn invalid(&mut self, field: &str, value: &str, why: impl ToString) {
        self.errors.within(self.path_of(field), value, Reason::InvalidValue, why);
    }

    pub(super) fn missing(&mut self, field: &str, why: &str) {
        self.errors.within(self.path_of(field), "", Reason::Incomplete, why);
    }

    /// Reports an error that a change of another object can fix.
    pub(super) fn conflict(&mut self, field: &str, value: &str, reason: Reason, why: impl ToString) {
        self.errors.between(self.path_of(field), value, reason, why);
    }

    /// Checks the bounds that the schema of the stack's `list` sets. Values from ConfigMaps bypass the API server.
    pub(super) fn check_bounds(&mut self, list: &str, spec: &impl Serialize) {
        let spec = json!(spec);
        if let Some(found) = schema::violation(&SPEC_SCHEMA, &json!({list: [&spec]})) {
            let field = found.path.split_once('.').map_or("", |(_, field)| field);
            let value = spec[field].as_number().map(ToString::to_string).unwrap_or_default();
            self.invalid(field, &value, found.requirement);
        }
    }

    pub(super) fn check_selectors(&mut self, field: &str, selectors: &[LabelSelector]) {
        for why in selectors.iter().filter_map(selector::validation_error) {
            self.invalid(field, "", format!("a selector is malformed: {why}; correct it"));
        }
    }

    fn path_of(&self, field: &str) -> String {
        if field.is_empty() { self.path.clone() } else { format!("{}.{field}", self.path) }
    }
}
