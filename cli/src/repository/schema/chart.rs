//! Checks the values of lbstack's chart as Helm does, with the chart's own schema.
//!
//! Only the keywords that this schema uses are implemented. The value `stack` is left to the CRD's schema, which also
//! has the CEL rules.

use std::sync::LazyLock;

use crds::schema::{Mismatch, mismatch};
use gitops::substitute::has_variable;
use gitops::yaml::field::{items, join};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use redaction::cause::fix_of_key;
use regex::Regex;
use serde_json::{Map, Value, json};

use super::{Violation, fix, unmatched_pattern};
use crate::output::list;
use crate::repository::kinds::CHART;
use crate::repository::passwords::first_word;

static SCHEMA: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../../charts/lbstack/values.schema.json")).unwrap_or_default()
});

/// The reasons for which the chart refuses these merged values. No message quotes a value, which may be a password.
pub(crate) fn check(values: &Value) -> Vec<Violation> {
    let mut violations = Vec::new();
    visit(&SCHEMA, values, "", &mut violations);
    violations
}

fn visit(schema: &Value, value: &Value, path: &str, violations: &mut Vec<Violation>) {
    let schema = schema["$ref"].as_str().and_then(|to| SCHEMA.pointer(to.trim_start_matches('#'))).unwrap_or(schema);
    if let Some(message) = problem(schema, value).filter(|_| !is_of_stack(path)) {
        return violations.push(Violation::new(path, message));
    }

    for (index, item) in items(value).enumerate() {
        visit(&schema["items"], item, &format!("{path}[{index}]"), violations);
    }
    let Some(map) = value.as_object() else { return };
    for (key, inner) in map {
        let field = join(path, first_word(key));
        let property = schema["properties"].get(key).unwrap_or(&schema["additionalProperties"]);
        if *property != false {
            visit(property, inner, &field, violations);
            continue;
        }

        // The CRD's schema finds an unknown key of the stack, unless it has no value.
        if is_of_stack(path) && (!inner.is_null() || key.contains(':')) {
            continue;
        }
        violations.extend(if path.is_empty() { top_level(key, inner) } else { Some(unknown(schema, path, key)) });
    }
}

fn is_of_stack(path: &str) -> bool {
    path == "stack" || path.starts_with("stack.")
}

/// Why a value contradicts its own schema, apart from the values within it.
fn problem(schema: &Value, value: &Value) -> Option<String> {
    let types = Vec::from_iter(items(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str));
    let is_unknown = value.as_str().is_some_and(has_variable);
    if types.is_empty() && schema["enum"].is_null() || is_unknown {
        return None;
    }
    if value.is_null() && (types.contains(&"null") || items(&schema["enum"]).any(Value::is_null)) {
        return None;
    }

    // Kubernetes' form of a schema has one type, and the checks for it are shared.
    let mut keywords = Map::new();
    for keyword in ["enum", "pattern", "minimum", "maximum", "maxLength", "minProperties"] {
        keywords.extend(schema.get(keyword).map(|found| (keyword.to_owned(), found.clone())));
    }
    let has_type = |name: &&str| {
        let typed = JSONSchemaProps { type_: Some((*name).to_owned()), ..JSONSchemaProps::default() };
        *name != "null" && !matches!(mismatch(&typed, value), Some(Mismatch::Type(_)))
    };
    keywords.insert("type".to_owned(), json!(types.iter().copied().find(has_type).or(types.first().copied())));
    let single: JSONSchemaProps = serde_json::from_value(keywords.into()).ok()?;
    if let Some(found) = mismatch(&single, value) {
        return Some(fix(&found, value));
    }

    let map = value.as_object();
    let mut required = items(&schema["required"]).filter_map(Value::as_str);
    let missing = required.find(|key| map.is_some_and(|map| !map.contains_key(*key)));
    missing.map(|key| format!("lacks {key}; add it")).or_else(|| unmatched_pattern(&single, value))
}

fn unknown(schema: &Value, parent: &str, key: &str) -> Violation {
    let known = schema["properties"].as_object().into_iter().flat_map(Map::keys);
    Violation::of_key(parent, key, format!("the chart has no such value; {}", fix_of_key(key, known)))
}

/// Why the chart refuses a top-level key that is not among its values, if it does.
fn top_level(key: &str, value: &Value) -> Option<Violation> {
    let named = |message: &str| Some(Violation::new(key, message.to_owned()));
    let stack_fields = &SCHEMA["definitions"]["stack"]["properties"];
    let misplaced = match key {
        "spec" => Vec::from_iter(value.as_object().into_iter().flat_map(Map::keys).map(String::as_str)),
        _ => vec![key.trim_start_matches("spec.").trim_start_matches("stack.")],
    };
    let fields = misplaced.into_iter().filter(|field| stack_fields.get(field).is_some());
    let fields = Vec::from_iter(fields.map(|field| format!("stack.{field}")));
    if !fields.is_empty() {
        return named(&format!(
            "the chart takes the stack's fields under the key stack; move this to {}",
            list(fields)
        ));
    }

    // The schema lets some keys of other charts through, and `templates/refused-values.yaml` refuses them with a hint.
    let is_empty = [Value::Null, json!(false), json!(0), json!(""), json!([]), json!({})].contains(value);
    let patterns = SCHEMA["patternProperties"].as_object().into_iter().flat_map(Map::keys);
    let pattern = patterns.filter_map(|pattern| Regex::new(pattern).ok()).find(|pattern| pattern.is_match(key));
    match (key, pattern) {
        ("all-crds", _) => None,
        ("nameOverride" | "fullnameOverride", _) if is_empty || value == CHART => None,
        ("nameOverride" | "fullnameOverride", _) => named("the names of lbstack's objects are fixed; remove it"),
        (_, Some(of_metallb)) if of_metallb.is_match("configInline") && !["networkpolicies", "tls"].contains(&key) => {
            named("belongs to MetalLB's chart; run `lbstack convert FILE` and put the printed spec under stack")
        }
        (_, Some(_)) if is_empty => None,
        (_, Some(_)) => Some(Violation::new(key, unknown(&SCHEMA, "", key).message)),
        (_, None) => Some(unknown(&SCHEMA, "", key)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(values: &str) -> String {
        let violations = check(&serde_yaml::from_str(values).unwrap());
        Vec::from_iter(violations.iter().map(|it| format!("{}: {}", it.field, it.message))).join("\n")
    }

    #[test]
    fn values_that_the_chart_accepts_have_no_violation() {
        for values in [
            include_str!("../../../../charts/lbstack/values.yaml"),
            "{operator: null, image: {pullPolicy: null}, enabled: true, global: {any: [1]}, stack: {speakers: null}}",
            "{imagePullSecrets: [a, {name: b}], commonLabels: {a: b}, fullnameOverride: lbstack, resources: {}}",
            "operator: {replicas: '${REPLICAS}', podDisruptionBudget: {maxUnavailable: 1}, resources: {limits: {cpu: 0.5}}}",
        ] {
            assert_eq!(found(values), "", "{values}");
        }
    }

    #[test]
    fn values_that_the_chart_refuses_are_named_with_their_fix() {
        for (values, start, end) in [
            ("spec: {approved: change-1}", "spec: ", "move this to stack.approved"),
            ("approved: change-1", "approved: ", "move this to stack.approved"),
            ("stack.approved: change-1", "stack.approved: ", "move this to stack.approved"),
            ("stak: {}", ": the chart has no", "did you mean stack?"),
            ("stack: {polls: null}", "stack: the chart has no", "did you mean pools?"),
            ("operator: {replica: 3}", "operator: the chart has no", "did you mean replicas?"),
            ("operator: {leaseSeconds: 5}", "operator.leaseSeconds: ", "must be 10 or more"),
            ("operator: {env: [{value: a}]}", "operator.env[0]: ", "lacks name; add it"),
            ("image: {tag: 1.5}", "image.tag: ", "put it in quotes"),
            ("image: {pullPolicy: always}", "image.pullPolicy: must be one of", "Never"),
            ("image: {digest: abc}", "image.digest: must match", "$"),
            ("commonLabels: {a: true}", "commonLabels.a: ", "put it in quotes"),
            ("speaker: {}", "speaker: belongs to MetalLB", "under stack"),
            ("replicaCount: 1", "replicaCount: the chart has no such value", ""),
            ("nameOverride: lb", "nameOverride: ", "remove it"),
        ] {
            let found = found(values);
            assert!(found.starts_with(start) && found.ends_with(end), "{values}: {found}");
        }
    }
}
