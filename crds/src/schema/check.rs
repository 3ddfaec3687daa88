//! Checks values against a schema as the API server does, except for the CEL rules.
//!
//! The operator checks the values of `valuesFrom`, which bypass the API server, and the command line checks manifests.
//! No result quotes the value, which may be a password.

use super::path::{items, property};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use serde_json::Value;

/// How a value contradicts its own schema.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Mismatch<'a> {
    /// It must have this OpenAPI type, or `int-or-string`.
    Type(&'a str),
    /// It must be one of these words.
    Word(Vec<&'a str>),
    /// A number, or the length of any other value, must be at least this.
    Below(f64),
    /// A number, or the length of any other value, must be at most this.
    Above(f64),
}

/// Checks the type, the enum and the bounds of `value`, but not the values within it.
#[must_use]
pub fn mismatch<'a>(schema: &'a JSONSchemaProps, value: &Value) -> Option<Mismatch<'a>> {
    if let Some(wanted) = type_of(schema).filter(|wanted| !has_type(value, wanted)) {
        return Some(Mismatch::Type(wanted));
    }
    if let Some(words) = schema.enum_.as_ref().filter(|words| words.iter().all(|word| word.0 != *value)) {
        return Some(Mismatch::Word(words.iter().filter_map(|word| word.0.as_str()).collect()));
    }
    let length = |length: usize, bounds: [Option<i64>; 2]| (length as f64, bounds.map(|it| it.map(|it| it as f64)));
    let int32 = |bound: i32| (schema.format.as_deref() == Some("int32")).then_some(f64::from(bound));
    let (size, [least, greatest]) = match value {
        Value::Number(it) => (it.as_f64()?, [schema.minimum.or(int32(i32::MIN)), schema.maximum.or(int32(i32::MAX))]),
        Value::String(text) => length(text.chars().count(), [schema.min_length, schema.max_length]),
        Value::Array(list) => length(list.len(), [schema.min_items, schema.max_items]),
        Value::Object(map) => length(map.len(), [schema.min_properties, schema.max_properties]),
        Value::Null | Value::Bool(_) => return None,
    };
    let below = least.filter(|least| size < *least).map(Mismatch::Below);
    below.or(greatest.filter(|greatest| size > *greatest).map(Mismatch::Above))
}

fn type_of(schema: &JSONSchemaProps) -> Option<&str> {
    if schema.x_kubernetes_int_or_string == Some(true) { Some("int-or-string") } else { schema.type_.as_deref() }
}

fn has_type(value: &Value, type_: &str) -> bool {
    match type_ {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "int-or-string" => value.is_string() || has_type(value, "integer"),
        _ => true,
    }
}

/// A field that does not fit its schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The path of the field, such as `pools[0].addresses[1]`.
    pub path: String,
    /// What the field must be, such as `must be a string, not a number`.
    pub requirement: String,
}

/// Finds the first field of `value` with the wrong type, a number out of bounds, or a word that its enum lacks.
#[must_use]
pub fn violation(schema: &JSONSchemaProps, value: &Value) -> Option<Violation> {
    Field::root(schema, value).find(&|field| {
        Some(Violation { requirement: requirement(field.schema?, field.value)?, path: field.path.clone() })
    })
}

/// Returns the path of the first key in `value` that is not in `schema`, such as `pools[0].adresses`.
#[must_use]
pub fn unknown_field(schema: &JSONSchemaProps, value: &Value) -> Option<String> {
    Field::root(schema, value).find(&|field| (field.schema.is_none() && !field.is_free).then(|| field.path.clone()))
}

fn requirement(schema: &JSONSchemaProps, value: &Value) -> Option<String> {
    let wanted = match mismatch(schema, value)? {
        Mismatch::Type("object") => "a map",
        Mismatch::Type("array") => "a list",
        Mismatch::Type("string") => "a string",
        Mismatch::Type("integer") => "a whole number",
        Mismatch::Type("boolean") => "true or false",
        Mismatch::Type(_) => return None,
        Mismatch::Word(words) => return Some(format!("must be one of {}", words.join(", "))),
        Mismatch::Below(_) | Mismatch::Above(_) => {
            return Some(format!("must be between {} and {}", schema.minimum?, schema.maximum?));
        }
    };
    let found = match value {
        Value::Null => "empty",
        Value::Bool(_) => "a boolean",
        Value::Number(number) if number.is_f64() => "a decimal number",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a map",
    };
    Some(format!("must be {wanted}, not {found}"))
}

/// A value within a document.
struct Field<'a> {
    path: String,
    /// `None` if the schema does not describe it.
    schema: Option<&'a JSONSchemaProps>,
    value: &'a Value,
    /// It lies within a map or an opaque object, where any key is allowed.
    is_free: bool,
}

impl<'a> Field<'a> {
    fn root(schema: &'a JSONSchemaProps, value: &'a Value) -> Self {
        Self { path: String::new(), schema: Some(schema), value, is_free: false }
    }

    /// The first result of `check` for this field or one within it.
    fn find<T>(&self, check: &impl Fn(&Self) -> Option<T>) -> Option<T> {
        check(self).or_else(|| {
            let (schema, parent) = (self.schema?, &self.path);
            let is_open =
                schema.additional_properties.is_some() || schema.x_kubernetes_preserve_unknown_fields == Some(true);
            let within =
                |path, schema, value| Self { path, schema, value, is_free: self.is_free || is_open }.find(check);
            if let Some(list) = self.value.as_array() {
                let item = Some(items(schema)?);
                return list
                    .iter()
                    .enumerate()
                    .find_map(|(index, value)| within(format!("{parent}[{index}]"), item, value));
            }
            let path = |key: &String| if parent.is_empty() { key.clone() } else { format!("{parent}.{key}") };
            self.value.as_object()?.iter().find_map(|(key, value)| within(path(key), property(schema, key), value))
        })
    }
}
