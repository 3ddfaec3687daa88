//! Checks the fields of a spec that may hold a password. An error names only the fields that the schema has.

use crds::condition::Reason;
use crds::schema;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use redaction::{STRAY_PASSWORD, cause, find_stray_password};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A wrong field.
pub(super) struct Fault {
    /// The whole path, to find its line. It may end in a password, so no message may show it.
    pub(super) path: String,
    /// The start of that path, as far as the schema has its fields.
    pub(super) known_path: String,
    pub(super) reason: Reason,
    pub(super) why: String,
}

impl Fault {
    pub(super) fn new(schema: &JSONSchemaProps, path: String, reason: Reason, why: impl Into<String>) -> Self {
        Self { known_path: known_part(schema, &path).0.to_owned(), path, reason, why: why.into() }
    }
}

/// Refuses the first key that `schema` lacks.
pub(super) fn check_keys(schema: &JSONSchemaProps, spec: &Value) -> Result<(), Fault> {
    let Some(path) = schema::unknown_field(schema, spec) else { return Ok(()) };
    let (known_path, parent) = known_part(schema, &path);
    let key = path[known_path.len()..].trim_start_matches('.');
    let why = match &parent.properties {
        Some(fields) => format!("unknown field; {}", cause::fix_of_key(key, fields.keys())),
        None => "cannot have fields; check the indentation, or put the value in quotes".to_owned(),
    };
    Err(Fault::new(schema, path, Reason::UnknownField, why))
}

/// Refuses a value that has swallowed a password, which a later error or the configuration itself would show.
pub(super) fn check_strays(schema: &JSONSchemaProps, spec: &Value, is_peer: bool) -> Result<(), Fault> {
    let Some(path) = find_stray_password(spec, "", is_peer) else { return Ok(()) };
    Err(Fault::new(schema, path, Reason::InvalidValue, STRAY_PASSWORD))
}

/// Reads a spec as its type.
pub(super) fn typed<T: DeserializeOwned>(schema: &JSONSchemaProps, spec: &Value) -> Result<T, Fault> {
    serde_path_to_error::deserialize(spec).map_err(|error| {
        // The schema is asked first, because serde loses the path inside flattened structs.
        let (path, why) = match schema::violation(schema, spec) {
            Some(found) => (found.path, found.requirement),
            None => (error.path().to_string(), cause::of_type(error.inner())),
        };
        // serde has checked the names of the fields on this path, also within Kubernetes' types.
        Fault { known_path: path.clone(), path, reason: Reason::InvalidValue, why: format!("{why}; correct it") }
    })
}

/// The start of `path` that consists of the fields and lists of `schema`, and the schema at its end.
fn known_part<'p, 's>(mut schema: &'s JSONSchemaProps, path: &'p str) -> (&'p str, &'s JSONSchemaProps) {
    let mut end = 0;
    while let Some((length, inner)) = first_step(schema, &path[end..]) {
        (end, schema) = (end + length, inner);
    }
    (&path[..end], schema)
}

/// The length of the first step of `path`, and the schema to which it leads.
fn first_step<'s>(schema: &'s JSONSchemaProps, path: &str) -> Option<(usize, &'s JSONSchemaProps)> {
    if let Some(item) = schema::items(schema) {
        let (index, _) = path.strip_prefix('[')?.split_once(']')?;
        return index.parse::<usize>().is_ok().then_some((index.len() + "[]".len(), item));
    }

    let rest = path.strip_prefix('.').unwrap_or(path);
    let name = rest.split(['.', '[']).next()?;
    Some((path.len() - rest.len() + name.len(), schema.properties.as_ref()?.get(name)?))
}
