//! The old product's objects, read through a cursor that records which fields the converters used.
//!
//! A field that no converter read gets a warning, so a field that is new or misspelt cannot vanish in silence.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use gitops::substitute::has_variable;
use gitops::yaml::{Document, Place, field};
use serde_json::Value;

use super::notes::{self, Notes};
use crate::output::list;
use crate::repository::finding::repeated_key;
use crate::repository::schema::is_field;

/// The warning for a field that no converter read.
const NOT_CONVERTED: &str = "has no equivalent in lbstack, or is misspelt; it is left out";

/// The fields beside the password of GoBGP's neighbour that no converter reads. A warning may name them.
const UNREAD_IN_GOBGP: &str = "allowAspathLoopLocal allowOwnAs peerGroup peerType removePrivate removePrivateAs \
    replacePeerAs routeFlapDamping sendCommunity sendSoftwareVersion";

/// One object of the input, or a document that was embedded in one.
pub(super) struct Object {
    pub(super) document: Document,
    title: String,
    read: RefCell<BTreeSet<String>>,
    notes: Notes,
}

impl Object {
    /// Wraps a Kubernetes object, or a file without a kind.
    pub(super) fn new(document: Document, notes: &Notes) -> Self {
        let title = match (document.kind(), document.namespace()) {
            ("", _) => "configuration".to_owned(),
            ("Service", Some(namespace)) => format!("Service {namespace}/{}", document.name()),
            _ => document.title(),
        };
        let object = Self::titled(title, document, notes);
        if object.root().is_in_resource() {
            object.root().skip_all(&["apiVersion", "kind", "metadata", "status", "sops"]);
        }
        object
    }

    fn titled(title: String, document: Document, notes: &Notes) -> Self {
        Self { document, title, read: RefCell::default(), notes: notes.clone() }
    }

    /// Wraps a value that was put together from this object, such as merged Helm values.
    pub(super) fn derive(&self, part: &str, value: Value) -> Self {
        let mut document = Document::new(&self.document.place().file, value);
        document.duplicate_keys.clone_from(&self.document.duplicate_keys);
        let title = if self.root().is_in_resource() { format!("{}, {part}", self.title) } else { part.to_owned() };
        Self::titled(title, document, &self.notes)
    }

    /// Parses the YAML in the string at `path`.
    pub(super) fn embedded(&self, path: &[&str]) -> Vec<Self> {
        let field = path.iter().fold(self.root(), |field, key| field.get(key));
        field.skip();
        self.notes.mark_used(&self.document);
        let title = format!("{}, {}", self.title, field.path);
        match self.document.embedded(path) {
            _ if field.is_encrypted() => field.error("is encrypted; decrypt it with `sops -d` first"),
            Some(Ok(documents)) => {
                return documents.into_iter().map(|each| Self::titled(title.clone(), each, &self.notes)).collect();
            }
            Some(Err(error)) => self.notes.error(format!("{title}: {error}")),
            None => {}
        }
        Vec::new()
    }

    pub(super) fn is(&self, group: &str, kind: &str) -> bool {
        self.document.group() == group && self.document.kind() == kind
    }

    pub(super) fn name(&self) -> &str {
        self.document.name()
    }

    pub(super) fn root(&self) -> Field<'_> {
        Field { object: self, path: String::new(), value: &self.document.value, is_secret: false, peer_length: None }
    }

    pub(super) fn spec(&self) -> Field<'_> {
        self.root().get("spec")
    }

    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        self.root().at("metadata.labels").text_map()
    }

    pub(super) fn was_read(&self) -> bool {
        !self.read.borrow().is_empty()
    }

    /// Warns about the object as a whole, which then counts as read.
    pub(super) fn warn(&self, message: &str) {
        self.root().warn(message);
    }

    /// Names several fields in one warning. They then count as read.
    pub(super) fn warn_of_all(&self, fields: &[Field<'_>], message: &str) {
        fields.iter().for_each(Field::skip);
        if !fields.is_empty() {
            self.notes.warn(format!(
                "{}: {message}: {}",
                self.root().describe(),
                list(fields.iter().map(|it| &it.path))
            ));
        }
    }

    /// Warns about every field that no converter read, and about duplicate keys.
    pub(super) fn report_unread(&self) {
        for (key, line) in &self.document.duplicate_keys {
            let (place, key) = (Place { line: *line, ..self.document.place() }, repeated_key(&self.document, key));
            self.notes.warn(format!("{place}: {}: {key} appears twice; the last value is used", self.title));
        }
        self.root().unread().iter().for_each(|field| field.warn_of_unread());
    }
}

/// The objects of one kind.
pub(super) fn of_kind<'a>(objects: &'a [Object], group: &str, kind: &str) -> Vec<&'a Object> {
    objects.iter().filter(|object| object.is(group, kind)).collect()
}

/// A place in an [`Object`]. A missing field is null.
#[derive(Clone)]
pub(super) struct Field<'a> {
    object: &'a Object,
    path: String,
    /// Looking at the value does not count as reading the field.
    pub(super) value: &'a Value,
    is_secret: bool,
    /// If the field lies within a peer that may have a password, the length of that peer's path.
    peer_length: Option<usize>,
}

impl<'a> Field<'a> {
    pub(super) fn get(&self, key: &str) -> Self {
        let path = field::join(&self.path, &notes::show_key(key));
        // An environment variable has its key in `name`.
        let is_of_secret_variable = key != "name" && self.value["name"].as_str().is_some_and(redaction::names_password);
        let is_secret = self.is_secret || is_of_secret_variable || redaction::names_secret(key);
        let peer_length = self.peer_length.or(is_peer(self.value).then_some(self.path.len()));
        Self { object: self.object, path, value: &self.value[key], is_secret, peer_length }
    }

    /// Follows keys that are separated by dots.
    pub(super) fn at(&self, path: &str) -> Self {
        path.split('.').fold(self.clone(), |field, key| field.get(key))
    }

    /// The first of several spellings that is set.
    pub(super) fn any(&self, paths: &[&str]) -> Self {
        paths.iter().map(|path| self.at(path)).find(Self::is_set).unwrap_or_else(|| self.at(paths[0]))
    }

    /// Null and empty strings, lists and maps mean "not set" in all formats.
    pub(super) fn is_set(&self) -> bool {
        !is_empty(self.value)
    }

    /// Whether the field is part of a Kubernetes object, and not of a configuration file or Helm values.
    pub(super) fn is_in_resource(&self) -> bool {
        !self.object.document.kind().is_empty()
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.value.as_str().is_some_and(|text| text.starts_with("ENC["))
    }

    /// The items of a list. Any other value counts as a list of one.
    pub(super) fn items(&self) -> Vec<Self> {
        let Some(items) = self.value.as_array() else {
            return self.is_set().then(|| self.clone()).into_iter().collect();
        };
        let item =
            |(index, value): (usize, &'a Value)| Self { path: format!("{}[{index}]", self.path), value, ..*self };
        items.iter().enumerate().map(item).collect()
    }

    pub(super) fn entries(&self) -> Vec<(&'a str, Self)> {
        let keys = self.value.as_object().into_iter().flat_map(|map| map.keys());
        keys.map(|key| (key.as_str(), self.get(key))).collect()
    }

    /// Marks the field and everything below it as read.
    pub(super) fn skip(&self) {
        self.object.read.borrow_mut().insert(self.path.clone());
    }

    pub(super) fn skip_all(&self, paths: &[&str]) {
        paths.iter().for_each(|path| self.at(path).skip());
    }

    /// Marks as read whatever is switched off: `false`, `0`, and sections with `enabled: false`.
    pub(super) fn skip_disabled(&self) {
        if is_disabled(self.value) {
            return self.skip();
        }
        let items = if self.value.is_array() { self.items() } else { Vec::new() };
        self.entries().into_iter().map(|(_, field)| field).chain(items).for_each(|field| field.skip_disabled());
    }

    /// Marks as read whatever equals its counterpart in `defaults`.
    pub(super) fn skip_defaults(&self, defaults: &Value) {
        if self.value == defaults {
            return self.skip();
        }
        for (key, default) in defaults.as_object().into_iter().flatten() {
            self.get(key).skip_defaults(default);
        }
    }

    pub(super) fn take(&self) -> Value {
        self.skip();
        self.value.clone()
    }

    /// A scalar as text, without surrounding spaces. The stack and the messages may show it.
    pub(super) fn text(&self) -> Option<String> {
        let text = self.exact_text()?;
        if notes::has_stray_password(&text) || self.has_stray_password() {
            self.error("seems to contain a password; move that to its own field");
            return None;
        }
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    pub(super) fn exact_text(&self) -> Option<String> {
        self.skip();
        match self.value {
            _ if !self.is_set() => {}
            _ if self.is_encrypted() => self.error("is encrypted; decrypt it with `sops -d` first"),
            Value::String(text) => return Some(text.clone()),
            Value::Bool(_) | Value::Number(_) => return Some(self.value.to_string()),
            Value::Null | Value::Array(_) | Value::Object(_) => self.error("must be a single value; correct it"),
        }
        None
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.items().iter().filter_map(Self::text).collect()
    }

    /// A map of labels or annotations, whose values may be empty.
    pub(super) fn text_map(&self) -> BTreeMap<String, String> {
        let entry = |(key, field): (&str, Self)| {
            if field.peer_length.is_some() && redaction::is_stray_key(key) {
                field.error("seems to be the peer's password; check its indentation");
                return None;
            }
            Some((key.to_owned(), field.text().unwrap_or_default()))
        };
        self.entries().into_iter().filter_map(entry).collect()
    }

    /// A whole number, a `${VAR}`, or null. Zero means "not set" in all formats.
    pub(super) fn number(&self) -> Value {
        self.number_or(|text| resolved::asn::dotted_error_in(&self.path, text))
    }

    /// Like [`Field::number`], for an AS number in a field whose name does not show that.
    pub(super) fn asn(&self) -> Value {
        self.number_or(resolved::asn::dotted_error)
    }

    fn number_or(&self, explain: impl Fn(&str) -> Option<String>) -> Value {
        let Some(text) = self.text() else { return Value::Null };
        number(&text).unwrap_or_else(|| {
            self.error(explain(&text).as_deref().unwrap_or("must be a whole number; correct it"));
            Value::Null
        })
    }

    /// A number of seconds as a duration.
    pub(super) fn seconds(&self) -> Option<String> {
        let number = self.number();
        number.as_str().map(str::to_owned).or_else(|| number.as_i64().map(|n| n.to_string())).map(|n| format!("{n}s"))
    }

    /// A boolean, a `${VAR}`, or null.
    pub(super) fn flag(&self) -> Value {
        let Some(text) = self.text() else { return Value::Null };
        flag(&text).unwrap_or_else(|| {
            self.error("must be true or false; correct it");
            Value::Null
        })
    }

    /// A boolean that decides what the converter writes, so that a `${VAR}` cannot be kept.
    pub(super) fn is_on(&self, default: bool) -> bool {
        let flag = self.flag();
        if flag.is_string() {
            self.warn(&format!("the variable cannot be kept here; {default} is assumed"));
        }
        flag.as_bool().unwrap_or(default)
    }

    pub(super) fn warn(&self, message: &str) {
        self.skip();
        self.object.notes.warn(format!("{}: {message}", self.describe()));
    }

    pub(super) fn error(&self, message: &str) {
        self.skip();
        self.object.notes.error(format!("{}: {message}", self.describe()));
    }

    /// Reports an error at the position of a path below this field, which then counts as read. It quotes no key or value.
    pub(super) fn error_below(&self, path: &str, message: &str) {
        self.skip();
        let path = [self.path.as_str(), path].join(".");
        let place = self.object.document.place_of(path.trim_matches('.'));
        self.object.notes.error(format!("{place}: {}: {message}", self.object.title));
    }

    /// Warns that the stack lacks a restriction of the old product.
    pub(super) fn warn_of_more(&self, restriction: &str, fix: &str) {
        self.warn(&notes::announces_more(restriction, fix));
    }

    /// Warns only if the field is set.
    pub(super) fn warn_if_set(&self, message: &str) {
        if self.is_set() {
            self.warn(message);
        }
    }

    /// File, object, field and value, for the start of a message.
    pub(super) fn describe(&self) -> String {
        let object = format!("{}: {}", self.object.document.place_of(&self.path), self.object.title);
        match (self.path.as_str(), self.value) {
            ("", _) => object,
            (path, Value::Null) => format!("{object}: {path}"),
            (path, value) => {
                format!("{object}: {path}: {}", notes::show(value, self.is_secret || self.has_stray_password()))
            }
        }
    }

    fn has_stray_password(&self) -> bool {
        let text = self.value.as_str().unwrap_or_default();
        self.peer_length.is_some() && redaction::is_stray_password(&self.path, text, true)
    }

    /// A typo can turn a password into a key, so a peer's key is named only if it is that of a known field.
    fn warn_of_unread(&self) {
        let key = self.path.rsplit('.').next().unwrap_or_default();
        let is_known = is_field(key) || UNREAD_IN_GOBGP.split_whitespace().any(|known| known == key);
        let (Some(length), false) = (self.peer_length, is_known) else { return self.warn(NOT_CONVERTED) };

        let (peer, rest) = self.path.split_at(length);
        let read = self.object.read.borrow();
        let known = Vec::from_iter(read.iter().filter_map(|path| Some(path.strip_prefix(peer)?.to_owned())));
        let closest = redaction::cause::closest(rest, &known);
        let hint = closest.map(|name| format!("; did you mean {}?", name.trim_start_matches('.'))).unwrap_or_default();
        let (place, title) = (self.object.document.place_of(&self.path), &self.object.title);
        self.object.notes.warn(format!("{place}: {title}: {peer}: a field {NOT_CONVERTED}{hint}"));
    }

    /// The outermost fields of which nothing was read.
    pub(super) fn unread(&self) -> Vec<Self> {
        if is_blank(self.value) || self.object.read.borrow().contains(&self.path) {
            Vec::new()
        } else if self.has_read_below('[') {
            self.items().iter().flat_map(Self::unread).collect()
        } else if self.path.is_empty() || self.has_read_below('.') && self.value.is_object() {
            self.entries().iter().flat_map(|(_, field)| field.unread()).collect()
        } else {
            vec![self.clone()]
        }
    }

    fn has_read_below(&self, separator: char) -> bool {
        let prefix = format!("{}{separator}", self.path);
        self.object.read.borrow().range(prefix.clone()..).next().is_some_and(|path| path.starts_with(&prefix))
    }
}

/// Whether a map is a peer of MetalLB or GoBGP, which has its password among its own fields.
fn is_peer(value: &Value) -> bool {
    ["myASN", "peer-address", "neighborAddress"].iter().any(|key| value.get(key).is_some())
}

pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether the value is empty, or holds only empty values.
fn is_blank(value: &Value) -> bool {
    is_empty(value)
        || value.as_array().is_some_and(|items| items.iter().all(is_blank))
        || value.as_object().is_some_and(|map| map.values().all(is_blank))
}

fn is_disabled(value: &Value) -> bool {
    *value == false || *value == "false" || *value == 0 || value["enabled"] == false
}

/// See [`Field::number`]; `None` if the text is no number.
pub(super) fn number(text: &str) -> Option<Value> {
    match text.parse::<i64>() {
        Ok(0) => Some(Value::Null),
        Ok(number) => Some(number.into()),
        Err(_) if text.is_empty() => Some(Value::Null),
        Err(_) => has_variable(text).then(|| text.into()),
    }
}

/// See [`Field::flag`]; `None` if the text is no boolean of YAML or Go.
pub(super) fn flag(text: &str) -> Option<Value> {
    match text.to_lowercase().as_str() {
        "" => Some(Value::Null),
        "true" | "yes" | "on" | "t" | "1" => Some(true.into()),
        "false" | "no" | "off" | "f" | "0" => Some(false.into()),
        _ => has_variable(text).then(|| text.into()),
    }
}
