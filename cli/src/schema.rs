//! Does to an object what the API server does: drops nulls, sets defaults, checks the schema and runs the CEL rules.
//!
//! The schemas are those of the CRDs. Only the keywords that they use are implemented.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crds::names::{GROUP, VERSION};
use kube::core::cel::{CompiledSchema, ErrorKind, compile_schema, validate_compiled};
use regex::Regex;
use serde_json::{Map, Value, json};

use crate::input::field::join;
use crate::output::list;
use crate::repository::kinds::items;

const RULES: &str = "x-kubernetes-validations";
/// The fields of `metadata` that are accepted without a check.
const OTHER_METADATA: &str = "creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers generateName \
    generation managedFields ownerReferences resourceVersion selfLink uid";
const OBJECT_NAME: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// A reason for which the API server refuses an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) field: String,
    /// The value, unless it is secret, and the fix.
    pub(crate) message: String,
}

/// The schemas of all lbstack kinds.
pub(crate) struct Schemas {
    kinds: BTreeMap<String, Value>,
    /// Rules are compiled when a value first needs them: most files use few, and compiling is slow.
    compiled: HashMap<String, CompiledSchema>,
}

impl Schemas {
    pub(crate) fn new() -> Self {
        let schema = |crd: Value| {
            let mut schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
            for (name, field) in common_fields() {
                schema["properties"][name] = field;
            }
            schema["required"] =
                items(&schema["required"]).cloned().chain([json!("apiVersion"), json!("metadata")]).collect();
            (crd["spec"]["names"]["kind"].as_str().unwrap_or_default().to_owned(), schema)
        };
        let kinds = crds::schema::all().iter().map(|crd| schema(json!(crd))).collect();
        Self { kinds, compiled: HashMap::new() }
    }

    /// Checks an object and sets its defaults. `old` is the object that it replaces.
    pub(crate) fn admit(&mut self, object: &mut Value, old: Option<&Value>) -> Vec<Violation> {
        let kind = object["kind"].as_str().unwrap_or_default();
        let Some(schema) = self.kinds.get(kind) else {
            let message = format!("{kind:?}: is not a kind of lbstack; {}", suggest(kind, self.kinds.keys()));
            return vec![Violation { field: "kind".to_owned(), message }];
        };
        if let Some(fields) = object.as_object_mut() {
            fields.remove("status");
        }
        let mut visitor = Visitor { compiled: &mut self.compiled, violations: Vec::new() };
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
    compiled: &'a mut HashMap<String, CompiledSchema>,
    violations: Vec<Violation>,
}

impl Visitor<'_> {
    /// Returns whether the value has the shape that CEL rules rely on.
    fn value(&mut self, schema: &Value, value: &mut Value, old: Option<&Value>, path: &str) -> bool {
        let dotted = value.as_str().filter(|_| schema["type"] == "integer");
        let dotted = dotted.and_then(|text| resolved::asn::dotted_error_in(path, text));
        if let Some(problem) = dotted.or_else(|| wrong_type(schema, value)).or_else(|| out_of_bounds(schema, value)) {
            self.refuse(path, value, &problem);
            return false;
        }
        let is_sound = match value {
            Value::Object(map) => self.object(schema, map, old, path),
            Value::Array(items) => self.array(schema, items, path),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        };
        let before = self.violations.len();
        if is_sound && schema.get(RULES).is_some() {
            self.rules(schema, value, old, path);
        }
        // Where a field has both, the rule's message says more than the pattern.
        if let Some(problem) = mismatch(schema, value).filter(|_| self.violations.len() == before) {
            self.refuse(path, value, &problem);
        }
        is_sound
    }

    fn object(&mut self, schema: &Value, map: &mut Map<String, Value>, old: Option<&Value>, path: &str) -> bool {
        if schema["type"].is_null() || schema["x-kubernetes-preserve-unknown-fields"] == true {
            return true;
        }
        let properties = || schema["properties"].as_object().into_iter().flatten();
        map.retain(|name, value| !value.is_null() || name.contains(':'));
        for (name, default) in properties().filter_map(|(name, field)| Some((name, field.get("default")?))) {
            map.entry(name).or_insert_with(|| default.clone());
        }
        let mut is_sound = true;
        for name in items(&schema["required"]).filter_map(Value::as_str) {
            if !map.contains_key(name) {
                self.refuse(&join(path, name), &Value::Null, "is required; add it");
                is_sound = false;
            }
        }
        for (name, value) in map {
            // Without a space after its colon, `password:secret` is one key. Only its first word may be shown.
            let path = join(path, name.split([':', '=', ' ']).next().unwrap_or_default());
            match schema["properties"].get(name).or_else(|| schema.get("additionalProperties")) {
                Some(field) => is_sound &= self.value(field, value, old.and_then(|old| old.get(name)), &path),
                None => {
                    let known = properties().map(|(name, _)| name);
                    let fix = if name.contains(':') {
                        "put a space after the colon".to_owned()
                    } else {
                        suggest(name, known)
                    };
                    self.refuse(&path, &Value::Null, &format!("unknown field; {fix}"));
                }
            }
        }
        is_sound
    }

    fn array(&mut self, schema: &Value, items: &mut [Value], path: &str) -> bool {
        let (mut is_sound, mut seen) = (true, BTreeSet::new());
        for (index, item) in items.iter_mut().enumerate() {
            let path = format!("{path}[{index}]");
            is_sound &= self.value(&schema["items"], item, None, &path);
            if let Some(identity) = identity(schema, item).filter(|identity| !seen.insert(identity.clone())) {
                self.refuse(&path, &Value::Null, &format!("{identity} is listed twice; remove or rename one"));
            }
        }
        is_sound
    }

    fn rules(&mut self, schema: &Value, value: &Value, old: Option<&Value>, path: &str) {
        let rules = &schema[RULES];
        let compiled = self.compiled.entry(rules.to_string()).or_insert_with(|| compile_schema(&json!({RULES: rules})));
        for error in validate_compiled(compiled, value, old).err().into_iter().flatten() {
            // The API server also refuses a value on which a rule fails to run, such as a malformed regular expression.
            let rule = items(rules).find(|rule| rule["rule"] == error.rule);
            let message =
                rule.and_then(|rule| rule["message"].as_str()).filter(|_| error.kind == ErrorKind::EvaluationError);
            let (field, value) = match error.field_path.trim_start_matches('.') {
                "" => (path.to_owned(), value),
                name => (join(path, name), &value[name]),
            };
            self.refuse(&field, value, message.unwrap_or(&error.message));
        }
    }

    fn refuse(&mut self, field: &str, value: &Value, problem: &str) {
        let is_shown = (value.is_string() || value.is_number() || value.is_boolean()) && !is_secret(field);
        let message = if is_shown { format!("{}: {problem}", abridged(value)) } else { problem.to_owned() };
        self.violations.push(Violation { field: field.to_owned(), message });
    }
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

fn wrong_type(schema: &Value, value: &Value) -> Option<String> {
    let is_integer = value.is_i64() || value.is_u64();
    let (fits, wanted) = match schema["type"].as_str() {
        _ if schema["x-kubernetes-int-or-string"] == true => {
            (is_integer || value.is_string(), "a whole number or text")
        }
        Some("object") => (value.is_object(), "a map of fields; check the indentation"),
        Some("array") => (value.is_array(), "a list; begin each item with \"- \""),
        Some("string") if value.is_object() || value.is_array() || value.is_null() => (false, "a single value"),
        Some("string") => (value.is_string(), "text; put it in quotes"),
        Some("integer") => (is_integer, "a whole number without quotes"),
        Some("number") => (value.is_number(), "a number without quotes"),
        Some("boolean") => (value.is_boolean(), "true or false without quotes"),
        Some(_) | None => return None,
    };
    (!fits).then(|| format!("must be {wanted}"))
}

fn out_of_bounds(schema: &Value, value: &Value) -> Option<String> {
    if let Some(allowed) = schema["enum"].as_array().filter(|allowed| !allowed.contains(value)) {
        return Some(format!("must be one of {}", list(allowed.iter().filter_map(Value::as_str))));
    }
    let (size, [lower, upper], verb, unit) = match value {
        Value::Number(number) => (number.as_f64()?, ["minimum", "maximum"], "be", ""),
        Value::String(text) => (text.chars().count() as f64, ["minLength", "maxLength"], "have", " characters"),
        Value::Array(items) => (items.len() as f64, ["minItems", "maxItems"], "have", " items"),
        Value::Object(map) => (map.len() as f64, ["minProperties", "maxProperties"], "have", " entries"),
        Value::Null | Value::Bool(_) => return None,
    };
    let is_int32 = schema["format"] == "int32";
    let lower = schema[lower].as_f64().or(is_int32.then_some(i32::MIN.into()));
    let upper = schema[upper].as_f64().or(is_int32.then_some(i32::MAX.into()));
    let too_small = lower.filter(|lower| size < *lower).map(|lower| format!("must {verb} {lower} or more{unit}"));
    too_small.or_else(|| upper.filter(|upper| size > *upper).map(|upper| format!("must {verb} at most {upper}{unit}")))
}

fn mismatch(schema: &Value, value: &Value) -> Option<String> {
    let (pattern, text) = (schema["pattern"].as_str()?, value.as_str()?);
    (!Regex::new(pattern).ok()?.is_match(text)).then(|| format!("must match {pattern}"))
}

/// The part of an item that must be unique in its list.
fn identity(schema: &Value, item: &Value) -> Option<String> {
    if schema["x-kubernetes-list-type"] == "set" {
        return Some(abridged(item));
    }
    let keys = schema["x-kubernetes-list-map-keys"].as_array()?.iter().filter_map(Value::as_str);
    keys.map(|key| Some(format!("{key} {}", item.get(key)?))).collect::<Option<Vec<_>>>().map(list)
}

/// The fix for a name that is not among `known`.
fn suggest<'a>(name: &str, known: impl Iterator<Item = &'a String>) -> String {
    let known: Vec<_> = known.collect();
    let distance = |other: &str| strsim::damerau_levenshtein(&name.to_lowercase(), &other.to_lowercase());
    match known.iter().min_by_key(|other| distance(other)).filter(|other| distance(other) <= 1 + other.len() / 4) {
        Some(closest) => format!("did you mean {closest}?"),
        None => format!("use one of {}", list(known)),
    }
}

#[cfg(test)]
mod tests;
