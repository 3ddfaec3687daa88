//! Substitutes `${VAR}` as Flux's `postBuild` does.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde_json::Value;

use super::{Document, MAX_FILE_BYTES, decode, display_name, field, parse, read_bytes, yaml};

/// Flux substitutes nothing in an object that has this label or annotation with the value `disabled`.
const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// The flags that give variables their values.
#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = "Variables")]
pub(crate) struct VarArgs {
    /// A value for ${NAME} in the manifests; wins over --vars-from
    #[arg(long = "var", value_name = "NAME=VALUE")]
    vars: Vec<String>,
    /// A file of values: ConfigMaps, Flux Kustomizations, a YAML map or NAME=VALUE lines
    #[arg(long, value_name = "FILE")]
    vars_from: Vec<PathBuf>,
}

impl VarArgs {
    pub(crate) fn load(&self) -> anyhow::Result<Vars> {
        self.load_with(|path| read_bytes(path, MAX_FILE_BYTES))
    }

    /// Like [`Self::load`], with another source of files.
    pub(crate) fn load_with(&self, mut read: impl FnMut(&Path) -> anyhow::Result<Vec<u8>>) -> anyhow::Result<Vars> {
        let mut values = BTreeMap::new();
        for path in &self.vars_from {
            values.extend(parse_file(&display_name(path), read(path)?)?);
        }
        for text in &self.vars {
            let (name, value) = assignment(text).context("--var takes NAME=VALUE, such as --var ASN=64512")?;
            values.insert(name.to_owned(), value.to_owned());
        }
        Ok(Vars(values))
    }
}

fn assignment(text: &str) -> Option<(&str, &str)> {
    text.split_once('=').filter(|(name, _)| is_name(name))
}

fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_ascii_digit()) && text.chars().all(is_name_character)
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

fn parse_file(name: &str, bytes: Vec<u8>) -> anyhow::Result<Vec<(String, String)>> {
    let text = decode(name, bytes)?;
    if let Some(values) = read_assignments(&text) {
        return Ok(values);
    }
    let documents = parse(name, &text)?;
    if documents.iter().any(Document::is_encrypted) {
        bail!("{name} is encrypted; decrypt it first: sops -d {name} | lbstack ... --vars-from -");
    }
    let values: Vec<_> = documents.iter().flat_map(values_of).collect();
    if values.is_empty() {
        bail!("{name} has no variables; give a ConfigMap, a Flux Kustomization, a YAML map or NAME=VALUE lines");
    }
    Ok(values)
}

/// The variables that a ConfigMap, a Secret, a Flux Kustomization or a plain map defines.
fn values_of(document: &Document) -> impl Iterator<Item = (String, String)> {
    let map = match document.kind() {
        "" => &document.value,
        "ConfigMap" => &document.value["data"],
        "Secret" => &document.value["stringData"],
        _ => &document.value["spec"]["postBuild"]["substitute"],
    };
    let entries = map.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    entries.map(|(key, value)| (key.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
}

/// Reads a `.env` file; `None` if the text has another format.
pub(crate) fn read_assignments(text: &str) -> Option<Vec<(String, String)>> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let read = |line: &str| {
        let (name, value) = assignment(line.strip_prefix("export ").unwrap_or(line))?;
        let unquoted = ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
        Some((name.to_owned(), unquoted.unwrap_or(value).to_owned()))
    };
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(read).collect()
}

/// Values of variables.
#[derive(Clone, Debug, Default)]
pub(crate) struct Vars(BTreeMap<String, String>);

/// A variable that has no value. It stays in the text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unset {
    pub(crate) field: String,
    pub(crate) name: String,
}

impl Unset {
    /// The variable's name and encrypted value, if one of `sources` has it.
    pub(crate) fn ciphertext(&self, sources: &[&Document]) -> Option<(String, Value)> {
        let maps = sources.iter().rev().flat_map(|source| [&source.value["stringData"], &source.value["data"]]);
        maps.filter_map(|map| map.get(&self.name)).map(|value| (self.name.clone(), value.clone())).next()
    }
}

/// Whether `text` refers to a variable.
pub(crate) fn has_variable(text: &str) -> bool {
    text.contains("${")
}

impl Vars {
    /// Adds the variables of `documents`. Existing values win, then those of later documents.
    pub(crate) fn or_from(&self, documents: &[&Document]) -> Self {
        let readable = documents.iter().filter(|document| !document.is_encrypted());
        Self(readable.flat_map(|document| values_of(document)).chain(self.0.clone()).collect())
    }

    /// Substitutes the variables of an object, unless the object opts out.
    pub(crate) fn apply(&self, document: &mut Document) -> Vec<Unset> {
        let metadata = &document.value["metadata"];
        let opts_out = ["labels", "annotations"].iter().any(|map| metadata[map][SUBSTITUTE] == "disabled");
        if opts_out { Vec::new() } else { self.substitute(&mut document.value) }
    }

    /// Substitutes the variables in all strings of `value`.
    pub(crate) fn substitute(&self, value: &mut Value) -> Vec<Unset> {
        let mut unset = Vec::new();
        field::for_each_string(value, "", &mut |path, value| {
            let Some(text) = value.as_str().filter(|text| has_variable(text)) else { return };
            let mut missing = |name: &str| unset.push(Unset { field: path.to_owned(), name: name.to_owned() });
            let expanded = self.expand(text, &mut missing);
            let stays_text = text.contains('\n') || resolved::asn::dotted_error_in(path, &expanded).is_some();
            *value = if stays_text { expanded.into() } else { retype(expanded, text.starts_with("${")) };
        });
        unset
    }

    fn expand(&self, mut rest: &str, missing: &mut impl FnMut(&str)) -> String {
        let mut expanded = String::new();
        while let Some((before, after)) = rest.split_once("${")
            && let Some((expression, after)) = after.split_once('}')
        {
            // `$${NAME}` is Flux's escape for a literal `${NAME}`.
            let escaped = before.strip_suffix('$');
            expanded.push_str(escaped.unwrap_or(before));
            match self.evaluate(expression).filter(|_| escaped.is_none()) {
                Some(value) => expanded.push_str(value),
                None => {
                    if escaped.is_none() {
                        missing(expression);
                    }
                    expanded.extend(["${", expression, "}"]);
                }
            }
            rest = after;
        }
        expanded + rest
    }

    /// The value of `NAME`, or of `NAME:=default` and its variants.
    fn evaluate<'a>(&'a self, expression: &'a str) -> Option<&'a str> {
        let end = expression.find(|character| !is_name_character(character)).unwrap_or(expression.len());
        let (name, operation) = expression.split_at(end);
        let value = self.0.get(name).map(String::as_str);
        if operation.is_empty() {
            return value;
        }
        let default = [":=", ":-", "=", "-"].iter().find_map(|operator| operation.strip_prefix(operator))?;
        Some(value.filter(|value| !value.is_empty()).unwrap_or(default))
    }
}

/// Flux substitutes in YAML from which kustomize has removed the quotes, so `"${ASN}"` becomes a number. A variable
/// that begins the value may also bring quotes, a list or a map.
fn retype(text: String, begins_with_variable: bool) -> Value {
    if begins_with_variable && text.starts_with(['[', '{', '"', '\'']) {
        let parsed = parse("", &text).ok().and_then(|mut documents| documents.pop());
        return parsed.map_or(Value::String(text), |document| document.value);
    }
    yaml::plain(&text)
}

#[cfg(test)]
mod tests;
