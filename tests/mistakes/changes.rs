//! Generates the changes that a commit can make to a document, by walking its OpenAPI schema.
//!
//! This file needs only `serde_json`, so that the tests of any package can include it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::{Map, Value, json};

/// The kind of an [`Edit`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A typo, another number, another word of an enum, or the other boolean.
    Alter,
    /// Sets a field that was absent, or appends to a list.
    Add,
    /// Removes a field or a list's entry.
    Remove,
}

/// A change of one field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) kind: Kind,
    /// The field's path in the schema, such as `.pools[].name`.
    pub(crate) field: String,
    /// The JSON pointer at which `value` goes. The value includes any parents of the field that were absent.
    pub(crate) pointer: String,
    pub(crate) value: Value,
}

/// The edits of one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change(pub(crate) Vec<Edit>);

impl Change {
    /// The document after the change.
    pub(crate) fn apply(&self, document: &Value) -> Value {
        let (mut document, mut edits) = (document.clone(), Vec::from_iter(&self.0));
        // A removal shifts the later entries of its list, so those are edited first.
        edits.sort_by_key(|edit| (edit.pointer.len(), &edit.pointer));
        for Edit { kind, pointer, value, .. } in edits.into_iter().rev() {
            let (parent, key) = pointer.rsplit_once('/').expect("an edit is below the root");
            let key = key.replace("~1", "/");
            match (document.pointer_mut(parent).expect(pointer), kind) {
                (Value::Array(list), Kind::Add) => list.push(value.clone()),
                (Value::Array(list), Kind::Alter) => list[key.parse::<usize>().expect(pointer)] = value.clone(),
                (Value::Array(list), Kind::Remove) => _ = list.remove(key.parse().expect(pointer)),
                (Value::Object(map), Kind::Remove) => _ = map.remove(&key),
                (map, _) => map[key] = value.clone(),
            }
        }
        document
    }

    /// Both changes in one commit, unless one overwrites the other.
    fn and(&self, other: &Self) -> Option<Self> {
        let contains = |a: &Edit, b: &Edit| format!("{}/", b.pointer).starts_with(&format!("{}/", a.pointer));
        let overlap = self.0.iter().any(|a| other.0.iter().any(|b| contains(a, b) || contains(b, a)));
        (!overlap).then(|| Self([&self.0[..], &other.0].concat()))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |edit: &Edit| match edit.kind {
            Kind::Alter | Kind::Add => format!("{} = {}", edit.pointer, edit.value),
            Kind::Remove => format!("remove {}", edit.pointer),
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(describe)).join(", "))
    }
}

/// Changes each field in turn. A field in a list also changes in all entries at once, as a template would change it.
pub(crate) fn singles(schema: &Value, document: &Value) -> Vec<Change> {
    let mut edits = Vec::new();
    walk(schema, Some(document), ("", ""), &mut edits);
    let (mut variants, mut alike) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, Vec<Edit>>::new());
    for edit in &edits {
        let variant = variants.entry((&edit.pointer, &edit.field, edit.kind)).or_default();
        *variant += 1;
        alike.entry((&edit.field, edit.kind, *variant)).or_default().push(edit.clone());
    }
    let everywhere = alike.into_values().filter(|edits| edits.len() > 1);
    edits.iter().map(|edit| vec![edit.clone()]).chain(everywhere).map(Change).collect()
}

/// Combines each rename of a list's entry with each other change of a field that the entry has. A rename looks like a
/// deletion, which may hide the other change.
pub(crate) fn renames(singles: &[Change]) -> Vec<Change> {
    let mut found = Vec::new();
    for rename in singles.iter().filter(|it| it.0[0].kind == Kind::Alter && it.0[0].field.ends_with("[].name")) {
        let entries = Vec::from_iter(rename.0.iter().map(|edit| edit.pointer.trim_end_matches("name")));
        let is_inside = |edit: &Edit| edit.kind != Kind::Add && entries.iter().any(|it| edit.pointer.starts_with(it));
        let others = singles.iter().filter(|it| it.0.len() == entries.len() && it.0.iter().all(is_inside));
        found.extend(others.filter_map(|other| rename.and(other)));
    }
    found
}

/// Combines each deletion of a peer with each wrong AS number of another, which then may have the only session.
pub(crate) fn last_peers(singles: &[Change]) -> Vec<Change> {
    let with =
        |kind, field: &'static str| singles.iter().filter(move |it| it.0[0].kind == kind && it.0[0].field == field);
    let deletions = with(Kind::Remove, ".bgpPeers[]");
    deletions.flat_map(|it| with(Kind::Alter, ".bgpPeers[].peerASN").filter_map(|other| it.and(other))).collect()
}

/// Up to `count` random pairs. One half of each changes a field that is set, because most absent fields matter little.
pub(crate) fn pairs(singles: &[Change], mut seed: u64, count: usize) -> Vec<Change> {
    let mut below = |bound: usize| {
        // Knuth's linear congruential generator.
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % bound
    };
    let set = Vec::from_iter(singles.iter().filter(|it| it.0[0].kind != Kind::Add));
    let pair = |index| {
        let second = if index % 2 == 0 { set[below(set.len())] } else { &singles[below(singles.len())] };
        set[below(set.len())].and(second)
    };
    (0..count).filter_map(pair).collect()
}

/// The paths of all fields that hold a plain value.
pub(crate) fn fields(schema: &Value) -> BTreeSet<String> {
    samples(schema, "").into_iter().map(|(field, _)| field).collect()
}

fn walk(schema: &Value, value: Option<&Value>, (pointer, field): (&str, &str), edits: &mut Vec<Edit>) {
    let edit = |kind, field: &str, value| Edit { kind, field: field.to_owned(), pointer: pointer.to_owned(), value };
    let Some(value) = value else {
        return edits.extend(samples(schema, field).into_iter().map(|(field, value)| edit(Kind::Add, &field, value)));
    };
    edits.extend((!pointer.is_empty()).then(|| edit(Kind::Remove, field, Value::Null)));
    edits.extend(alterations(schema, value).into_iter().map(|value| edit(Kind::Alter, field, value)));
    if let Some(list) = value.as_array() {
        // The absent fields of the existing entries cover what a further object could have.
        let further = usize::from(!list.iter().any(Value::is_object));
        for index in 0..list.len() + further {
            walk(&schema["items"], list.get(index), (&format!("{pointer}/{index}"), &format!("{field}[]")), edits);
        }
    } else if let Some(properties) = schema["properties"].as_object() {
        for (key, schema) in properties {
            walk(schema, value.get(key), (&format!("{pointer}/{key}"), &format!("{field}.{key}")), edits);
        }
    } else {
        for (key, value) in value.as_object().into_iter().flatten() {
            let pointer = format!("{pointer}/{}", key.replace('/', "~1"));
            walk(&schema["additionalProperties"], Some(value), (&pointer, &format!("{field}.*")), edits);
        }
    }
}

fn alterations(schema: &Value, value: &Value) -> Vec<Value> {
    if let Some(words) = schema["enum"].as_array() {
        return words.iter().filter(|word| *word != value).cloned().collect();
    }
    match value {
        Value::Bool(it) => vec![json!(!it)],
        Value::Number(it) => it.as_i64().iter().flat_map(|it| [json!(it - 1), json!(it + 1)]).collect(),
        Value::String(text) => typos(text).into_iter().map(Value::from).collect(),
        Value::Object(map) if schema["additionalProperties"].is_object() => {
            vec![map.iter().map(|(key, value)| (format!("{key}x"), value.clone())).collect()]
        }
        Value::Null | Value::Array(_) | Value::Object(_) => Vec::new(),
    }
}

/// Doubles the last character, and changes the last digit of the first and of the last number.
fn typos(text: &str) -> BTreeSet<String> {
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let mut ends = (0..text.len()).filter(|at| is_digit(*at) && !is_digit(at + 1));
    let other_digit = |at: usize| format!("{}{}{}", &text[..at], char::from(text.as_bytes()[at] ^ 1), &text[at + 1..]);
    let doubled = text.chars().chain(text.chars().last()).collect();
    [ends.next(), ends.next_back()].into_iter().flatten().map(other_digit).chain([doubled]).collect()
}

/// Values for an absent field: at least one for each field within it, with that field's path.
fn samples(schema: &Value, field: &str) -> Vec<(String, Value)> {
    let within = |schema, step: &str, wrap: &dyn Fn(Value) -> Value| {
        Vec::from_iter(samples(schema, &format!("{field}{step}")).into_iter().map(|(field, it)| (field, wrap(it))))
    };
    if let Some(properties) = schema["properties"].as_object() {
        let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let first = |key: &str| samples(&properties[key], &format!("{field}.{key}")).swap_remove(0).1;
        let mut least = Map::from_iter(required.map(|key| (key.to_owned(), first(key))));
        // The first operator of a label selector, `In`, needs values.
        least.extend(properties.contains_key("values").then(|| ("values".to_owned(), first("values"))));
        let with = |key: &String, value| least.clone().into_iter().chain([(key.clone(), value)]).collect();
        return properties.iter().flat_map(|(key, it)| within(it, &format!(".{key}"), &|it| with(key, it))).collect();
    }
    let values = match (schema["enum"].as_array(), schema["type"].as_str()) {
        (Some(words), _) => words.clone(),
        (_, Some("array")) => return within(&schema["items"], "[]", &|it| json!([it])),
        (_, Some("object")) if schema["additionalProperties"].is_object() => {
            return within(&schema["additionalProperties"], ".*", &|it| json!({"other": it}));
        }
        (_, Some("boolean")) => vec![json!(true), json!(false)],
        (_, Some("integer")) => vec![json!(schema["maximum"].as_f64().map_or(1, |it| (it as i64 - 1).min(64999)))],
        _ => vec![well_formed(field)],
    };
    values.into_iter().map(|value| (field.to_owned(), value)).collect()
}

/// A value for a field whose format the schema gives only in a CEL rule, or not at all.
fn well_formed(field: &str) -> Value {
    match field.trim_end_matches("[]").rsplit('.').next().unwrap_or_default() {
        "addresses" | "exclude" => json!("192.0.2.240"),
        "gateways" | "peerAddress" | "routerID" | "sourceAddress" => json!("192.168.33.99"),
        "connectTime" | "drainFor" | "holdTime" | "interval" | "keepaliveTime" => json!("30s"),
        "communities" | "value" => json!("64999:1"),
        "loadBalancerClass" | "service" => json!("other/other"),
        "excludeInterfaces" => json!("eth0"),
        "namespace" => json!("lbstack-system"),
        "affinity" => json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "other", "operator": "Exists"}]}],
        }}}),
        _ => json!("other"),
    }
}
