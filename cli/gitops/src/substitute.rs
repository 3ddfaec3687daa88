//! Substitutes `${VAR}` as Flux's `postBuild` does.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use k8s_openapi::ByteString;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::yaml::field::{join, text};
use crate::yaml::{self, Document, Error};
use crate::{Object, Problem};

mod expression;

/// Flux substitutes nothing in an object that has this label or annotation with the value `disabled`.
const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// Values that the user gives to variables.
#[derive(Clone, Debug, Default)]
pub struct Vars {
    /// By name.
    pub values: BTreeMap<String, String>,
    /// The user gave each version its own values, so they hide no change of the repository's.
    pub is_per_version: bool,
}

/// Why a variable stays in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unset {
    /// Nothing in the repository defines it.
    Undefined,
    /// Its value is encrypted, or may come from an object that the repository does not show.
    Secret,
    /// The Flux Kustomization has no variables, so Flux substitutes nothing, not even a default.
    NoPostBuild,
}

/// One use of a variable whose value the repository does not prove.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    /// The path of the field that uses it.
    pub field: String,
    /// Its name, or `…` within a password, where a stray `${` makes a name of the password itself.
    pub name: String,
    /// `None` if a given value or a default was substituted.
    pub unset: Option<Unset>,
    /// The default was substituted, though a source outside the repository may have a value.
    pub is_default: bool,
    /// What the repository shows of the true value, such as its ciphertext. It changes whenever the value may change.
    pub origin: Vec<Value>,
}

/// One entry of `substituteFrom`, or the map `substitute`.
#[derive(Default)]
pub(crate) struct Source {
    pub(crate) values: BTreeMap<String, String>,
    /// If the source may have other values than these: what determines them.
    pub(crate) doubt: Option<Value>,
}

/// The variables of one unit.
pub(crate) struct Scope<'a> {
    pub(crate) given: &'a Vars,
    /// Weakest first; `None` if Flux is not known to apply the unit.
    pub(crate) sources: Option<Vec<Source>>,
}

/// Whether `text` refers to a variable.
pub fn has_variable(text: &str) -> bool {
    text.contains("${")
}

/// The variables that a ConfigMap, a Secret, a Flux Kustomization or a plain map defines.
pub fn values_of(document: &Document) -> BTreeMap<String, String> {
    let entries = |map: &Value| -> BTreeMap<_, _> {
        let entries = map.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        entries.map(|(key, value)| (key.clone(), text(value))).collect()
    };
    let decode = |(key, text): (String, String)| {
        let bytes = ByteString::deserialize(Value::from(&*text)).ok();
        (key, bytes.map_or(text, |bytes| String::from_utf8_lossy(&bytes.0).into_owned()))
    };
    let value = &document.value;
    match document.kind() {
        "" => entries(value),
        "ConfigMap" => entries(&value["data"]),
        "Secret" => entries(&value["data"]).into_iter().map(decode).chain(entries(&value["stringData"])).collect(),
        _ => entries(&value["spec"]["postBuild"]["substitute"]),
    }
}

impl Vars {
    /// Substitutes the variables of an object that Flux is not known to apply.
    pub fn apply(&self, document: Document) -> Object {
        let mut object = Object::new(document);
        Scope { given: self, sources: None }.apply(&mut object, &mut Vec::new());
        object
    }
}

impl Scope<'_> {
    /// Substitutes the variables of an object, unless the object opts out.
    pub(crate) fn apply(&self, object: &mut Object, problems: &mut Vec<Problem>) {
        let metadata = &object.document.value["metadata"];
        if ["labels", "annotations"].iter().any(|map| metadata[map][SUBSTITUTE] == "disabled") {
            return;
        }
        let mut pass = Pass { scope: self, variables: Vec::new(), errors: Vec::new() };
        pass.value(&mut object.document.value, "");
        let undefined = pass.variables.iter().find(|variable| variable.unset == Some(Unset::Undefined));
        if let Some(Variable { field, name, .. }) = undefined.filter(|_| self.is_flux() && pass.errors.is_empty()) {
            let message = format!(
                "{}: {field}: nothing defines ${{{name}}}, so Flux 2.9 and later apply nothing of this Kustomization; define \
                 it, give it a default, or write $${{ for a literal ${{",
                object.document.title()
            );
            problems.push(Problem::Missing(Error::new(object.document.place_of(field), message)));
        }
        for (field, text, why) in mem::take(&mut pass.errors) {
            let is_secret = object.document.kind() == "Secret"
                || text.contains('\n')
                || redaction::is_mentioned_in(&format!("{field} {text}"));
            let (title, text) = (object.document.title(), if is_secret { "the value" } else { &text });
            let message =
                format!("{title}: {field}: Flux cannot substitute {text}: {why}; write $${{ for a literal ${{");
            problems.push(Problem::Refused(Error::new(object.document.place_of(&field), message)));
        }
        object.values.iter_mut().for_each(|values| pass.value(&mut values.value, "spec.values"));
        object.variables = pass.variables;
    }

    fn is_flux(&self) -> bool {
        self.sources.as_ref().is_some_and(|sources| !sources.is_empty())
    }

    /// The value of a variable, and what stands between the repository and its true value.
    fn look_up(&self, name: &str, has_default: bool) -> (Result<String, Unset>, Vec<Value>) {
        let (mut origin, mut found) = (Vec::new(), None);
        for source in self.sources.iter().flatten().rev() {
            origin.extend(source.doubt.clone());
            found = source.values.get(name);
            if found.is_some() {
                break;
            }
        }
        let (given, is_encrypted) = (self.given.values.get(name), found.is_some_and(|it| it.starts_with("ENC[")));
        origin.extend(
            found.filter(|found| is_encrypted || given.is_some_and(|given| given != *found)).map(|value| json!(value)),
        );
        let value = match (given, found) {
            (Some(given), _) if self.given.is_per_version => return (Ok(given.clone()), Vec::new()),
            (None, Some(_)) if is_encrypted => Err(Unset::Secret),
            (Some(value), _) | (None, Some(value)) => Ok(value.replace('\n', "")),
            (None, None) if has_default && (self.sources.is_none() || self.is_flux()) => Ok(String::new()),
            (None, None) if has_default => Err(Unset::NoPostBuild),
            (None, None) => Err(if origin.is_empty() { Unset::Undefined } else { Unset::Secret }),
        };
        (value, origin)
    }
}

/// The substitution of one object.
struct Pass<'a> {
    scope: &'a Scope<'a>,
    variables: Vec<Variable>,
    /// The field, the text and the reason of each failure.
    errors: Vec<(String, String, &'static str)>,
}

impl Pass<'_> {
    fn value(&mut self, value: &mut Value, path: &str) {
        match value {
            Value::Object(map) => {
                if map.keys().any(|key| key.contains('$')) {
                    let rename =
                        |(key, inner): (String, _)| (self.expand(&key, &join(path, &key)).unwrap_or(key), inner);
                    *map = mem::take(map).into_iter().map(rename).collect();
                }
                map.iter_mut().for_each(|(key, inner)| self.value(inner, &join(path, key)));
            }
            Value::Array(items) => {
                items.iter_mut().enumerate().for_each(|(index, inner)| self.value(inner, &format!("{path}[{index}]")));
            }
            Value::String(text) => {
                let Some(expanded) = self.expand(text, path).filter(|expanded| expanded != text) else { return };
                *value = retype(text, &expanded, path).unwrap_or_else(|| {
                    self.fail(path, text, "the result is not valid YAML");
                    expanded.into()
                });
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn expand(&mut self, text: &str, field: &str) -> Option<String> {
        if !(has_variable(text) || (text.contains("$$") && self.scope.is_flux())) {
            return None;
        }
        let hidden = names_in_passwords(text, field);
        let shown = |name: &str| if hidden.contains(name) { "…".to_owned() } else { name.to_owned() };
        let expanded = expression::expand(text, &mut |name, has_default| {
            let (value, origin) = self.scope.look_up(name, has_default);
            if value.is_err() || !origin.is_empty() {
                let unset = value.as_ref().err().copied();
                let (name, is_default) = (shown(name), value.as_ref().is_ok_and(String::is_empty));
                self.variables.push(Variable { field: field.to_owned(), name, unset, is_default, origin });
            }
            value.ok()
        });
        if let Err(why) = expanded {
            self.fail(field, text, why);
            let name = shown(names(text).next()?);
            let unset = Some(Unset::Undefined);
            self.variables.push(Variable {
                field: field.to_owned(),
                name,
                unset,
                is_default: false,
                origin: Vec::new(),
            });
        }
        expanded.ok()
    }

    fn fail(&mut self, field: &str, text: &str, why: &'static str) {
        self.errors.extend(self.scope.is_flux().then(|| (field.to_owned(), text.to_owned(), why)));
    }
}

/// The names of the variables in a text, also of malformed ones.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let expressions = text.split("${").skip(1).map(|rest| rest.trim_start_matches('#'));
    expressions.filter_map(|rest| rest.split(|it| !expression::is_name_character(it)).next())
}

/// The names that no message may show. `text` is the value of `field`, and may be a whole document.
fn names_in_passwords<'a>(text: &'a str, field: &str) -> BTreeSet<&'a str> {
    let is_password = field.rsplit('.').next().is_some_and(redaction::names_password);
    let parts = if is_password { vec![text] } else { redaction::password_parts(text) };
    parts.into_iter().flat_map(names).collect()
}

/// Flux substitutes in YAML that has quotes only where the original text needs them, and then parses it. So `"${ASN}"`
/// becomes a number, and a variable may bring quotes, a list or a map.
fn retype(original: &str, expanded: &str, path: &str) -> Option<Value> {
    let is_quoted = original.starts_with(|first| "[]{},#&*!|>'\"%@` ".contains(first))
        || original.ends_with([':', ' '])
        || ["\n", ": ", " #"].iter().any(|part| original.contains(part));
    if is_quoted || yaml::is_dotted_as_number(path, expanded) {
        return Some(expanded.into());
    }
    Some(yaml::parse("", &format!("value: {expanded}")).ok()?.pop()?.value["value"].take())
}

#[cfg(test)]
mod tests;
