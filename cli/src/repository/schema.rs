//! Does to an object what the API server does: drops nulls, sets defaults, checks the schema and runs the CEL rules.
//!
//! The schemas are those of the CRDs, and [`crds::schema`] checks each value. Only the keywords that they use are
//! implemented.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::LazyLock;

use crds::names::{GROUP, VERSION};
use crds::schema::{self, Mismatch};
use gitops::yaml::field::join;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use kube::core::cel::{CompiledSchema, ErrorKind, compile_schema, validate_compiled};
use redaction::cause::fix_of_key;
use regex::Regex;
use serde_json::{Map, Value, json};

use crate::output::list;

pub(super) mod chart;

const RULES: &str = "x-kubernetes-validations";
/// The fields of `metadata` that are accepted without a check.
pub(super) const OTHER_METADATA: &str = "creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers generateName \
    generation managedFields ownerReferences resourceVersion selfLink uid";
const OBJECT_NAME: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// A reason for which the API server refuses an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) field: String,
    /// The value, unless it is secret, and the fix.
    pub(crate) message: String,
    /// The key of `field` that the schema lacks. It may be a password, and serves only to find the line.
    unknown_key: Option<String>,
}

impl Violation {
    fn new(field: &str, message: String) -> Self {
        Self { field: field.to_owned(), message, unknown_key: None }
    }

    fn of_key(parent: &str, key: &str, message: String) -> Self {
        Self { unknown_key: Some(key.to_owned()), ..Self::new(parent, message) }
    }

    /// The path of the line to report. No message may show it.
    pub(crate) fn path(&self) -> String {
        self.unknown_key.as_ref().map_or_else(|| self.field.clone(), |key| join(&self.field, key))
    }
}

/// The schemas of all lbstack kinds.
pub(crate) struct Schemas {
    kinds: BTreeMap<String, JSONSchemaProps>,
    /// Rules are compiled when a value first needs them: most files use few, and compiling is slow.
    compiled: HashMap<String, CompiledSchema>,
}

impl Schemas {
    pub(crate) fn new() -> Self {
        let with_common_fields = |mut schema: JSONSchemaProps| {
            let typed = |(name, field): (&str, Value)| Some((name.to_owned(), serde_json::from_value(field).ok()?));
            schema.properties.get_or_insert_default().extend(common_fields().into_iter().filter_map(typed));
            schema.required.get_or_insert_default().extend(["apiVersion".to_owned(), "metadata".to_owned()]);
            schema
        };
        let kinds = schema::all().into_iter().filter_map(|mut crd| {
            Some((crd.spec.names.kind, with_common_fields(crd.spec.versions.pop()?.schema?.open_api_v3_schema?)))
        });
        Self { kinds: kinds.collect(), compiled: HashMap::new() }
    }

    /// Checks an object and sets its defaults. `old` is the object that it replaces.
    pub(crate) fn admit(&mut self, object: &mut Value, old: Option<&Value>) -> Vec<Violation> {
        let kind = object["kind"].as_str().unwrap_or_default();
        let Some(schema) = self.kinds.get(kind) else {
            let message = format!("{kind:?}: is not a kind of lbstack; {}", fix_of_key(kind, self.kinds.keys()));
            return vec![Violation::new("kind", message)];
        };
        if let Some(fields) = object.as_object_mut() {
            fields.remove("status");
        }
        let is_peer = object["kind"] == "BGPPeer";
        let mut visitor = Visitor { is_peer, compiled: &mut self.compiled, violations: Vec::new() };
        visitor.value(schema, object, old, "");
        visitor.violations
    }
}

/// The fields that every object has. The CRDs leave them to the API server.
fn common_fields() -> [(&'static str, Value); 4] {
    let texts = json!({"type": "object", "additionalProperties": {"type": "string"}});
    let name = json!({
        "type": "string", "maxLength": 253,
        RULES: [{"rule": format!("self.matches(r'{OBJECT_NAME}')"), "message": "must be lower case letters, digits, '-' and '.'"}],
    });
    let mut metadata = json!({
        "type": "object", "required": ["name"],
        "properties": {"name": name, "namespace": {"type": "string"}, "labels": texts, "annotations": texts},
    });
    for field in OTHER_METADATA.split_whitespace() {
        metadata["properties"][field] = json!({});
    }
    let api_version = json!({"type": "string", "enum": [format!("{GROUP}/{VERSION}")]});
    [("apiVersion", api_version), ("kind", json!({})), ("metadata", metadata), ("status", json!({}))]
}

struct Visitor<'a> {
    /// The object is a `BGPPeer`.
    is_peer: bool,
    compiled: &'a mut HashMap<String, CompiledSchema>,
    violations: Vec<Violation>,
}

impl Visitor<'_> {
    /// Returns whether the value has the shape that CEL rules rely on.
    fn value(&mut self, schema: &JSONSchemaProps, value: &mut Value, old: Option<&Value>, path: &str) -> bool {
        let dotted = value.as_str().filter(|_| schema.type_.as_deref() == Some("integer"));
        let dotted = dotted.and_then(|text| resolved::asn::dotted_error_in(path, text));
        if let Some(problem) = dotted.or_else(|| schema::mismatch(schema, value).map(|found| fix(&found, value))) {
            self.refuse(path, value, &problem);
            return false;
        }
        let is_sound = match value {
            Value::Object(map) => self.object(schema, map, old, path),
            Value::Array(items) => self.array(schema, items, path),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        };
        let before = self.violations.len();
        if is_sound && schema.x_kubernetes_validations.is_some() {
            self.rules(schema, value, old, path);
        }
        // Where a field has both, the rule's message says more than the pattern.
        if let Some(problem) = unmatched_pattern(schema, value).filter(|_| self.violations.len() == before) {
            self.refuse(path, value, &problem);
        }
        is_sound
    }

    fn object(
        &mut self,
        schema: &JSONSchemaProps,
        map: &mut Map<String, Value>,
        old: Option<&Value>,
        path: &str,
    ) -> bool {
        if schema.type_.is_none() || schema.x_kubernetes_preserve_unknown_fields == Some(true) {
            return true;
        }
        let properties = || schema.properties.iter().flatten();
        map.retain(|name, value| !value.is_null() || name.contains(':'));
        for (name, default) in properties().filter_map(|(name, field)| Some((name, field.default.as_ref()?))) {
            map.entry(name).or_insert_with(|| default.0.clone());
        }
        let mut is_sound = true;
        for name in schema.required.iter().flatten() {
            if !map.contains_key(name) {
                self.refuse(&join(path, name), &Value::Null, "is required; add it");
                is_sound = false;
            }
        }
        for (name, value) in map {
            let Some(field) = schema::property(schema, name) else {
                let message = format!("unknown field; {}", fix_of_key(name, properties().map(|(name, _)| name)));
                self.violations.push(Violation::of_key(path, name, message));
                continue;
            };
            let path = join(path, super::passwords::first_word(name));
            is_sound &= self.value(field, value, old.and_then(|old| old.get(name)), &path);
        }
        is_sound
    }

    fn array(&mut self, schema: &JSONSchemaProps, items: &mut [Value], path: &str) -> bool {
        let (mut is_sound, mut seen) = (true, BTreeSet::new());
        for (index, item) in items.iter_mut().enumerate() {
            let path = format!("{path}[{index}]");
            is_sound &= schema::items(schema).is_none_or(|schema| self.value(schema, item, None, &path));
            if let Some(identity) = identity(schema, item).filter(|identity| !seen.insert(identity.clone())) {
                let identity = if self.may_hold_password(&path, item) { "the entry" } else { &identity };
                self.refuse(&path, &Value::Null, &format!("{identity} is listed twice; remove or rename one"));
            }
        }
        is_sound
    }

    fn rules(&mut self, schema: &JSONSchemaProps, value: &Value, old: Option<&Value>, path: &str) {
        let rules = json!(schema.x_kubernetes_validations);
        let compiled = self.compiled.entry(rules.to_string()).or_insert_with(|| compile_schema(&json!({RULES: rules})));
        for error in validate_compiled(compiled, value, old).err().into_iter().flatten() {
            // The API server also refuses a value on which a rule fails to run, such as a malformed regular expression.
            let rule = schema.x_kubernetes_validations.iter().flatten().find(|rule| rule.rule == error.rule);
            let message =
                rule.and_then(|rule| rule.message.as_deref()).filter(|_| error.kind == ErrorKind::EvaluationError);
            let (field, value) = match error.field_path.trim_start_matches('.') {
                "" => (path.to_owned(), value),
                name => (join(path, name), &value[name]),
            };
            self.refuse(&field, value, message.unwrap_or(&error.message));
        }
    }

    fn refuse(&mut self, field: &str, value: &Value, problem: &str) {
        let is_shown = (value.is_string() || value.is_number() || value.is_boolean())
            && !is_secret(field)
            && !self.may_hold_password(field, value);
        let message = if is_shown { format!("{}: {problem}", abridged(value)) } else { problem.to_owned() };
        self.violations.push(Violation::new(field, message));
    }

    fn may_hold_password(&self, path: &str, value: &Value) -> bool {
        let is_in_peer = self.is_peer || path.contains("bgpPeers");
        redaction::find_stray_password(value, path, is_in_peer).is_some()
    }
}

/// Whether a key is the name of a field of the stack, at any depth, or of every object. A message may name such a key.
pub(crate) fn is_field(key: &str) -> bool {
    fn has(schema: &JSONSchemaProps, key: &str) -> bool {
        let mut fields = schema.properties.iter().flatten();
        fields.any(|(name, field)| name == key || has(field, key))
            || schema::items(schema).is_some_and(|it| has(it, key))
    }

    static STACK: LazyLock<Option<JSONSchemaProps>> = LazyLock::new(|| schema::of(super::kinds::STACK));
    ["apiVersion", "kind", "metadata", "data", "stack"].contains(&key) || STACK.as_ref().is_some_and(|it| has(it, key))
}

/// Whether the value of a field may be a password, also one in the wrong place.
pub(crate) fn is_secret(field: &str) -> bool {
    let name = field.rsplit('.').next().unwrap_or_default();
    name.to_ascii_lowercase().contains("password")
}

/// Text of several lines may be a misplaced block with a password, so only its beginning is shown.
fn abridged(value: &Value) -> String {
    const MAX_CHARS: usize = 80;
    let Some(text) = value.as_str() else { return value.to_string() };
    let shown: String = text.chars().take_while(|c| *c != '\n').take(MAX_CHARS).collect();
    let shown = shown.split_inclusive("password").next().unwrap_or_default();
    format!("{shown:?}{}", if shown.len() < text.len() { "..." } else { "" })
}

/// Explains a mismatch to someone who writes YAML.
fn fix(mismatch: &Mismatch<'_>, value: &Value) -> String {
    let (verb, unit) = match value {
        Value::String(_) => ("have", " characters"),
        Value::Array(_) => ("have", " items"),
        Value::Object(_) => ("have", " entries"),
        Value::Null | Value::Bool(_) | Value::Number(_) => ("be", ""),
    };
    let wanted = match mismatch {
        Mismatch::Below(least) => return format!("must {verb} {least} or more{unit}"),
        Mismatch::Above(greatest) => return format!("must {verb} at most {greatest}{unit}"),
        Mismatch::Word(words) => &format!("one of {}", list(words)),
        Mismatch::Type("int-or-string") => "a whole number or text",
        Mismatch::Type("object") => "a map of fields; check the indentation",
        Mismatch::Type("array") => "a list; begin each item with \"- \"",
        Mismatch::Type("string") if value.is_object() || value.is_array() || value.is_null() => "a single value",
        Mismatch::Type("string") => "text; put it in quotes",
        Mismatch::Type("integer") => "a whole number without quotes",
        Mismatch::Type("number") => "a number without quotes",
        Mismatch::Type(_) => "true or false without quotes",
        _ => "as the schema describes",
    };
    format!("must be {wanted}")
}

fn unmatched_pattern(schema: &JSONSchemaProps, value: &Value) -> Option<String> {
    let (pattern, text) = (schema.pattern.as_ref()?, value.as_str()?);
    (!Regex::new(pattern).ok()?.is_match(text)).then(|| format!("must match {pattern}"))
}

/// The part of an item that must be unique in its list.
fn identity(schema: &JSONSchemaProps, item: &Value) -> Option<String> {
    if schema.x_kubernetes_list_type.as_deref() == Some("set") {
        return Some(abridged(item));
    }
    let keys = schema.x_kubernetes_list_map_keys.as_ref()?.iter();
    keys.map(|key| Some(format!("{key} {}", item.get(key)?))).collect::<Option<Vec<_>>>().map(list)
}

#[cfg(test)]
mod tests;
