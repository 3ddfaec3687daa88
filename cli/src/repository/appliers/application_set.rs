//! Expands an Argo CD ApplicationSet into Applications.
//!
//! The generators `list`, `git` with `directories` and `matrix` are evaluated. Any other one yields no parameters, so a
//! path that depends on it is not found and counts as unread.

use std::collections::BTreeMap;
use std::path::PathBuf;

use regex::Regex;
use serde_json::Value;

use crate::input::Document;
use crate::input::field::for_each_string;
use crate::repository::kinds::items;
use crate::repository::tree::Tree;

type Parameters = BTreeMap<String, String>;

pub(super) fn expand(tree: &Tree<'_>, set: &Document) -> Vec<Document> {
    let Some(template) = set.part("spec.template").filter(|template| template.value.is_object()) else {
        return Vec::new();
    };
    let application = |parameters: Parameters| {
        let mut value = template.value.clone();
        for_each_string(&mut value, "", &mut |_, text| {
            *text = fill(text.as_str().unwrap_or_default(), &parameters).into()
        });
        value["kind"] = "Application".into();
        template.with_value(value)
    };
    items(&set.value["spec"]["generators"]).flat_map(|generator| generate(tree, generator)).map(application).collect()
}

fn generate(tree: &Tree<'_>, generator: &Value) -> Vec<Parameters> {
    let mut found: Vec<_> = items(&generator["list"]["elements"]).map(element).collect();
    found.extend(directories(tree, &generator["git"]["directories"]));
    if let [outer, inner] = items(&generator["matrix"]["generators"]).collect::<Vec<_>>()[..] {
        for first in generate(tree, outer) {
            let combine = |second: Parameters| first.clone().into_iter().chain(second).collect::<Parameters>();
            found.extend(generate(tree, inner).into_iter().map(combine));
        }
    }
    if found.is_empty() { vec![Parameters::new()] } else { found }
}

fn element(fields: &Value) -> Parameters {
    let fields = fields.as_object().into_iter().flatten();
    fields.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
}

fn directories(tree: &Tree<'_>, patterns: &Value) -> Vec<Parameters> {
    let matching = |exclude: bool| -> Vec<_> {
        let patterns = items(patterns).filter(|pattern| (pattern["exclude"] == true) == exclude);
        patterns.filter_map(|pattern| pattern["path"].as_str()).flat_map(|pattern| glob(tree, pattern)).collect()
    };
    let excluded = matching(true);
    let parameters = |directory: PathBuf| {
        let path = directory.strip_prefix(&tree.root).ok()?.to_str()?;
        let name = path.rsplit('/').next()?;
        let whole = [("path", path), ("path.path", path), ("path.basename", name), ("path.basenameNormalized", name)];
        let segments = path.split('/').enumerate().flat_map(|(index, segment)| {
            [(format!("path[{index}]"), segment), (format!("index .path.segments {index}"), segment)]
        });
        let all = whole.map(|(key, value)| (key.to_owned(), value)).into_iter().chain(segments);
        Some(all.map(|(key, value)| (key, value.to_owned())).collect())
    };
    matching(false).into_iter().filter(|directory| !excluded.contains(directory)).filter_map(parameters).collect()
}

/// The directories that match a path in which `*` stands for a part of a name.
fn glob(tree: &Tree<'_>, pattern: &str) -> Vec<PathBuf> {
    let segments = pattern.split('/').filter(|segment| !["", "."].contains(segment));
    segments.fold(vec![tree.root.clone()], |parents, segment| {
        let Ok(regex) = Regex::new(&format!("^{}$", regex::escape(segment).replace(r"\*", ".*"))) else {
            return Vec::new();
        };
        let fits = |path: &PathBuf| path.file_name().is_some_and(|name| regex.is_match(&name.to_string_lossy()));
        let entries = parents.iter().flat_map(|parent| tree.entries(parent).unwrap_or_default());
        entries.filter(|path| fits(path) && tree.is_dir(path)).collect()
    })
}

/// Replaces `{{name}}` and `{{ .name }}`. Other expressions stay.
fn fill(mut rest: &str, parameters: &Parameters) -> String {
    let mut filled = String::new();
    while let Some((before, after)) = rest.split_once("{{")
        && let Some((expression, after)) = after.split_once("}}")
    {
        match parameters.get(expression.trim().trim_start_matches('.')) {
            Some(value) => filled.extend([before, value]),
            None => filled.extend([before, "{{", expression, "}}"]),
        }
        rest = after;
    }
    filled + rest
}
