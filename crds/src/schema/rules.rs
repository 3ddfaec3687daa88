//! The CEL rules, which reject an invalid object when it is applied. Each message says how to fix the field.
//!
//! The same rules apply to a separate kind and to its inline form, except that the operator checks a stack for missing
//! fields after the merge. The rules use only the CEL libraries of Kubernetes 1.32.

mod advertisement;
mod peer;
mod pool;
mod range;
mod stack;

use super::parts::{Form, Part, each_part};
use super::path::at;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, ValidationRule};

/// Adds all rules of `kind`.
pub(super) fn add(kind: &str, schema: &mut JSONSchemaProps) {
    each_part(kind, schema, |part, form, spec| {
        match part {
            Part::Pool => pool::add(spec),
            Part::L2Advertisement => advertisement::add_layer2(spec),
            Part::BGPAdvertisement => advertisement::add_bgp(spec),
            Part::BGPPeer => peer::add(spec, form),
            Part::Communities => advertisement::add_communities(spec),
            Part::Stack => stack::add(spec),
            Part::BFDProfile | Part::Speaker => {}
        }
        if form == Form::Inline && !matches!(part, Part::Stack | Part::Communities) {
            add_rules(spec, "name", [object_name()]);
        }
    });
}

/// A rule with its error message.
fn rule(expression: impl Into<String>, message: &str) -> ValidationRule {
    ValidationRule {
        rule: expression.into(),
        message: Some(message.to_owned()),
        reason: Some("FieldValueInvalid".to_owned()),
        ..Default::default()
    }
}

/// A rule that involves several fields and reports its error on `field`.
fn rule_on(field: &str, expression: impl Into<String>, message: &str) -> ValidationRule {
    ValidationRule { field_path: Some(format!(".{field}")), ..rule(expression, message) }
}

/// A rule that reports a missing field.
fn required(expression: &str, message: &str) -> ValidationRule {
    ValidationRule { reason: Some("FieldValueRequired".to_owned()), ..rule(expression, message) }
}

/// A rule that reports mutually exclusive fields.
fn forbidden(field: &str, expression: &str, message: &str) -> ValidationRule {
    ValidationRule { reason: Some("FieldValueForbidden".to_owned()), ..rule_on(field, expression, message) }
}

/// Adds rules to the field at `path`, or to `schema` itself if that is empty.
fn add_rules(schema: &mut JSONSchemaProps, path: &str, rules: impl IntoIterator<Item = ValidationRule>) {
    let field = if path.is_empty() { schema } else { at(schema, path) };
    field.x_kubernetes_validations.get_or_insert_default().extend(rules);
}

/// Requires a valid object name, because the operator creates an object for each named entry of a stack.
fn object_name() -> ValidationRule {
    rule(
        "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')",
        "must be a valid object name: lower case letters, digits, '-' and '.', such as production",
    )
}

/// The result of the match is irrelevant: a malformed expression raises an error, which rejects the object.
fn regular_expression() -> ValidationRule {
    rule("''.matches(self) ? true : true", "must be a regular expression, such as ^tun[0-9]+$")
}

/// A single address of either family.
fn address() -> ValidationRule {
    rule("isIP(self)", "must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10")
}

/// Requires the two addresses of one Service to differ in family.
fn one_per_family() -> ValidationRule {
    rule(
        "self.size() < 2 || !self.all(a, isIP(a)) || ip(self[0]).family() != ip(self[1]).family()",
        "a Service has at most one address per family: one IPv4 and one IPv6 address",
    )
}

/// Requires a Go duration. Every rule that converts a duration must guard itself with [`is_duration`].
fn duration() -> ValidationRule {
    rule(is_duration("self"), "must be a duration, such as 90s or 1m30s")
}

/// An expression that is true if CEL's `duration()` can parse `field`.
fn is_duration(field: &str) -> String {
    format!("{field}.matches('^(0|([0-9]{{1,9}}([.][0-9]{{1,9}})?(ms|s|m|h))+)$')")
}
