//! Merges the documents of `valuesFrom` with the stack's spec.
//!
//! Maps are merged, lists of named entries are merged by name, and everything else is replaced. A later document
//! overrides an earlier one, and the spec overrides all of them. An unknown key is an error, and a key without a value
//! counts as unset. The documents may hold passwords, so an error gives the line and quotes nothing.

use super::fields::{self, Fault};
use super::yaml::{self, Budget, Measured};
use crate::stack::error::ValidationError;
use crds::condition::Reason;
use crds::{LoadBalancerStackSpec, schema};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::sync::LazyLock;

/// One document of values. It may hold a password, so it is not `Debug`.
#[derive(Clone)]
pub struct Document<'a> {
    /// Where it comes from, for messages: `ConfigMap lbstack-values, key values.yaml`.
    pub origin: String,
    /// Its text.
    pub yaml: &'a str,
}

/// The schema of the stack's spec.
pub(crate) static SPEC_SCHEMA: LazyLock<JSONSchemaProps> = LazyLock::new(|| {
    schema::of("LoadBalancerStack").and_then(|stack| stack.properties?.remove("spec")).unwrap_or_default()
});

/// Merges `documents` in order, and then `spec`. `object` names the stack in messages.
///
/// # Errors
/// The first error found: YAML that is malformed or too large, an unknown key, or a value of the wrong type.
pub fn merge(
    object: &str,
    spec: &Value,
    documents: &[Document<'_>],
) -> Result<LoadBalancerStackSpec, Box<ValidationError>> {
    let (mut budget, mut texts) = (Budget::default(), Vec::new());
    for document in documents {
        texts.push(Measured::new(document.yaml, &mut budget).map_err(|error| unreadable(object, document, &error))?);
    }

    let mut merged = Value::Object(Map::new());
    for (document, text) in documents.iter().zip(texts) {
        let value = text.value().map_err(|error| unreadable(object, document, &error))?;
        merge_value(&mut merged, check(value, text).map_err(|fault| invalid(object, document, text, fault))?);
    }
    if !spec.is_null() {
        merge_value(&mut merged, spec.clone());
    }
    fields::typed(&SPEC_SCHEMA, &merged).map_err(|fault| {
        let why = format!("spec and values do not fit together at {}: {}", fault.known_path, fault.why);
        Box::new(ValidationError::new(object, "spec", Reason::InvalidValue, why))
    })
}

fn unreadable(object: &str, document: &Document<'_>, error: &yaml::Error) -> Box<ValidationError> {
    let place = format!("{}, {}", document.origin, error.position);
    Box::new(ValidationError::new(object, place, Reason::InvalidValue, &error.cause))
}

fn invalid(object: &str, document: &Document<'_>, text: Measured<'_>, fault: Fault) -> Box<ValidationError> {
    let mut place = format!("{}, {}", document.origin, text.position_of(&fault.path));
    if !fault.known_path.is_empty() {
        place += &format!(": {}", fault.known_path);
    }
    Box::new(ValidationError::new(object, place, fault.reason, fault.why))
}

/// Returns the document without its empty keys. `text` is its source.
fn check(mut value: Value, text: Measured<'_>) -> Result<Value, Fault> {
    if value.is_null() {
        return Ok(Value::Object(Map::new()));
    }
    if !value.is_object() {
        let why = "must be a map of the stack's fields (pools: …), as under spec";
        return Err(Fault::new(&SPEC_SCHEMA, String::new(), Reason::InvalidValue, why));
    }

    fields::check_keys(&SPEC_SCHEMA, &value)?;
    fields::check_strays(&SPEC_SCHEMA, &value, false)?;
    if value.get("bgpPeers").is_some() {
        check_as_numbers(text)?;
    }
    remove_empty_keys(&mut value);

    // The operator reads both fields before the merge.
    if let Some(field) = ["valuesFrom", "suspend"].into_iter().find(|field| value.get(field).is_some()) {
        let why = "is in the values, but is only allowed in the stack itself: move it there";
        return Err(Fault::new(&SPEC_SCHEMA, field.to_owned(), Reason::UnknownField, why));
    }
    fields::typed::<LoadBalancerStackSpec>(&SPEC_SCHEMA, &value)?;
    Ok(value)
}

/// Reads the AS numbers again as text, because the first reading has turned 1.10 into 1.1.
fn check_as_numbers(text: Measured<'_>) -> Result<(), Fault> {
    #[derive(Deserialize)]
    struct Values {
        #[serde(rename = "bgpPeers")]
        peers: Vec<Peer>,
    }
    #[derive(Deserialize)]
    struct Peer {
        #[serde(rename = "myASN")]
        my: Option<String>,
        #[serde(rename = "peerASN")]
        peer: Option<String>,
        #[serde(rename = "localASN")]
        local: Option<String>,
    }
    let Ok(Values { peers }) = text.parse() else { return Ok(()) };
    for (index, Peer { my, peer, local }) in peers.into_iter().enumerate() {
        for (field, text) in [("myASN", my), ("peerASN", peer), ("localASN", local)] {
            let text = text.unwrap_or_default();
            if let Some(why) = resolved::asn::dotted_error(&text) {
                let path = format!("bgpPeers[{index}].{field}");
                return Err(Fault::new(&SPEC_SCHEMA, path, Reason::InvalidValue, format!("{text} {why}")));
            }
        }
    }
    Ok(())
}

fn remove_empty_keys(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, inner| !inner.is_null());
            map.values_mut().for_each(remove_empty_keys);
        }
        Value::Array(list) => list.iter_mut().for_each(remove_empty_keys),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn merge_value(under: &mut Value, over: Value) {
    match (under, over) {
        (Value::Object(under), Value::Object(over)) => {
            for (key, value) in over {
                merge_value(under.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(under), Value::Array(over)) if is_named(under) && is_named(&over) => merge_named(under, over),
        (under, over) => *under = over,
    }
}

/// Merges the items of `over` into the items with the same name, and appends the others in order.
fn merge_named(under: &mut Vec<Value>, over: Vec<Value>) {
    let positions = under.iter().enumerate().rev().map(|(position, item)| (item["name"].to_string(), position));
    let mut positions: std::collections::BTreeMap<_, _> = positions.collect();
    for item in over {
        let position = *positions.entry(item["name"].to_string()).or_insert(under.len());
        match under.get_mut(position) {
            Some(present) => merge_value(present, item),
            None => under.push(item),
        }
    }
}

fn is_named(list: &[Value]) -> bool {
    list.iter().all(|item| item.get("name").is_some_and(Value::is_string))
}

#[cfg(test)]
mod tests;
