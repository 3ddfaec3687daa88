//! Merges the documents of `valuesFrom` with the stack's spec.
//!
//! Maps are merged, lists of named entries are merged by name, and everything else is replaced. A later document
//! overrides an earlier one, and the spec overrides all of them. An unknown key is an error, and a key without a value
//! counts as unset.

use crate::stack::error::ValidationError;
use crds::condition::Reason;
use crds::{LoadBalancerStackSpec, schema};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::sync::LazyLock;

/// One document of values.
#[derive(Clone, Debug)]
pub struct Document {
    /// Where it comes from, for messages: `ConfigMap lbstack-values, key values.yaml`.
    pub origin: String,
    /// Its text.
    pub yaml: String,
}

/// The schema of the stack's spec.
pub(crate) static SPEC_SCHEMA: LazyLock<JSONSchemaProps> = LazyLock::new(|| {
    schema::of("LoadBalancerStack").and_then(|stack| stack.properties?.remove("spec")).unwrap_or_default()
});

/// Merges `documents` in order, and then `spec`. `object` names the stack in messages.
///
/// # Errors
/// The first error found: malformed YAML, an unknown key, or a value of the wrong type.
pub fn merge(
    object: &str,
    spec: &Value,
    documents: &[Document],
) -> Result<LoadBalancerStackSpec, Box<ValidationError>> {
    let mut merged = Value::Object(Map::new());
    for document in documents {
        let mut value = read(object, document)?;
        check_keys(object, document, &value)?;
        check_as_numbers(object, document)?;
        remove_empty_keys(&mut value);
        typed(object, document, &value)?;
        merge_value(&mut merged, value);
    }
    if !spec.is_null() {
        merge_value(&mut merged, spec.clone());
    }
    serde_json::from_value(merged).map_err(|error| {
        merge_error(object, "spec", Reason::InvalidValue, format!("spec and values do not fit together: {error}"))
    })
}

fn read(object: &str, document: &Document) -> Result<Value, Box<ValidationError>> {
    if document.yaml.trim().is_empty() {
        return Ok(Value::Object(Map::new()));
    }
    let invalid = |why| merge_error(object, &document.origin, Reason::InvalidValue, why);
    match serde_yaml::from_str(&document.yaml) {
        Ok(Value::Null) => Ok(Value::Object(Map::new())),
        Ok(value @ Value::Object(_)) => Ok(value),
        Ok(_) => Err(invalid("must be a map of the stack's fields (pools: …), as under spec".to_owned())),
        Err(error) => Err(invalid(format!("is not readable as YAML: {error}; correct it"))),
    }
}

fn typed(object: &str, document: &Document, value: &Value) -> Result<(), Box<ValidationError>> {
    // The operator reads both fields before the merge.
    if let Some(field) = ["valuesFrom", "suspend"].into_iter().find(|field| value.get(field).is_some()) {
        let why = format!("{field} is in the values, but is only allowed in the stack itself: move it there");
        return Err(merge_error(object, &document.origin, Reason::UnknownField, why));
    }
    let Err(error) = serde_path_to_error::deserialize::<_, LoadBalancerStackSpec>(value) else { return Ok(()) };
    // The schema is asked first: serde loses the path inside flattened structs, and quotes values such as passwords.
    let (path, why) = match schema::violation(&SPEC_SCHEMA, value) {
        Some(found) => (found.path, found.requirement),
        None => (error.path().to_string(), error.inner().to_string()),
    };
    let field = format!("{}: {path}", document.origin);
    Err(merge_error(object, &field, Reason::InvalidValue, format!("{why}; correct it")))
}

fn check_keys(object: &str, document: &Document, value: &Value) -> Result<(), Box<ValidationError>> {
    let Some(path) = schema::unknown_field(&SPEC_SCHEMA, value) else { return Ok(()) };
    // Without a space after its colon, `password:secret` is one key. The part after the colon must not be shown.
    let path = path.split_once(':').map_or(path.clone(), |(key, _)| format!("{key}:…"));
    let why = "is not a field of a LoadBalancerStack's spec; correct or remove it".to_owned();
    Err(merge_error(object, &format!("{}: {path}", document.origin), Reason::UnknownField, why))
}

/// Reads the AS numbers again as text, because the first reading has turned 1.10 into 1.1.
fn check_as_numbers(object: &str, document: &Document) -> Result<(), Box<ValidationError>> {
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
    let Ok(Values { peers }) = serde_yaml::from_str(&document.yaml) else { return Ok(()) };
    for (index, Peer { my, peer, local }) in peers.into_iter().enumerate() {
        for (field, text) in [("myASN", my), ("peerASN", peer), ("localASN", local)] {
            let text = text.unwrap_or_default();
            if let Some(why) = resolved::asn::dotted_error(&text) {
                let field = format!("{}: bgpPeers[{index}].{field}", document.origin);
                return Err(merge_error(object, &field, Reason::InvalidValue, format!("{text} {why}")));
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

fn merge_error(object: &str, field: &str, reason: Reason, why: String) -> Box<ValidationError> {
    Box::new(ValidationError::new(object, field, reason, why))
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
