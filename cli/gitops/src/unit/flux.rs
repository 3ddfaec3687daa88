//! What Flux does to a path before kustomize builds it.

use std::cell::RefCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::Applier;
use crate::files::Files;
use crate::glob::Glob;
use crate::tree::normalize;
use crate::yaml::Document;
use crate::yaml::field::items;

/// The YAML files that source-controller leaves out of an artifact if it has no rules of the user's.
const DEFAULT_IGNORED: &str = ".github .circleci .travis.yml .gitlab-ci.yml appveyor.yml .drone.yml cloudbuild.yaml \
    codeship-services.yml codeship-steps.yml .goreleaser.yml .sops.yaml .flux.yaml";
/// The fields that kustomize-controller passes on to kustomize under the same name.
const PASSED_ON: [&str; 4] = ["patches", "namePrefix", "nameSuffix", "images"];

pub(crate) fn is_kustomization(document: &Document) -> bool {
    document.group() == "kustomize.toolkit.fluxcd.io" && document.kind() == "Kustomization"
}

/// The fields that a Flux Kustomization adds to the kustomization of its path.
pub(super) fn overlay(files: &Files<'_>, Applier { source, directory, .. }: &Applier) -> Value {
    let spec = &source.value;
    let exists = |name: &Value| Some(files.tree.is_dir(&normalize(&directory.as_ref()?.join(name.as_str()?))));
    let components =
        items(&spec["components"]).filter(|it| spec["ignoreMissingComponents"] != true || exists(it) == Some(true));
    let mut fields: Value = PASSED_ON.iter().map(|field| (*field, spec[field].clone())).collect();
    fields["components"] = spec.get("components").map(|_| components.cloned().collect::<Value>()).into();
    fields["namespace"] = spec["targetNamespace"].clone();
    fields["commonAnnotations"] = spec["commonMetadata"]["annotations"].clone();
    fields["labels"] = spec["commonMetadata"].get("labels").map(|pairs| json!([{"pairs": pairs}])).into();
    fields
}

/// Selects the entries that kustomize-controller finds in its artifact: YAML files that no rule ignores. An artifact has
/// no links.
pub(super) fn lister<'a>(files: &'a Files<'a>, ignore: &str) -> impl Fn(&Path) -> bool + 'a {
    let (tree, own_rules) = (files.tree, rules(ignore));
    let by_directory = RefCell::new(HashMap::<PathBuf, Vec<Rule>>::new());
    move |path| {
        let parents: Vec<_> = path.ancestors().skip(1).take_while(|parent| parent.starts_with(&tree.root)).collect();
        let (mut by_directory, mut verdict, mut has_rules) = (by_directory.borrow_mut(), None, !own_rules.is_empty());
        for parent in parents.into_iter().rev() {
            let read = || rules(&files.peek(&parent.join(".sourceignore")));
            let rules = by_directory.entry(parent.to_owned()).or_insert_with(read);
            has_rules |= !rules.is_empty();
            verdict = last_match(rules, parent, path).or(verdict);
        }
        let is_default = !has_rules && DEFAULT_IGNORED.split(' ').any(|name| path.ends_with(name));
        if tree.is_dir(path) {
            // A later rule may include a file again, so the rules are asked only about files.
            return !is_default && !path.ends_with(".git");
        }
        let is_yaml = path.extension().is_none_or(|it| it == "yaml" || it == "yml");
        let is_ignored = last_match(&own_rules, &tree.root, path).or(verdict).unwrap_or(is_default);
        is_yaml && !is_ignored && !tree.is_link(path)
    }
}

/// A line in the syntax of `.gitignore`.
struct Rule {
    pattern: Glob,
    is_negated: bool,
}

fn rules(text: &str) -> Vec<Rule> {
    let rule = |line: &str| {
        let pattern = line.trim_start_matches('!').trim_end_matches('/');
        let anchored =
            if pattern.contains('/') { pattern.trim_start_matches('/').into() } else { format!("**/{pattern}") };
        Rule { pattern: Glob::path(&anchored), is_negated: line.starts_with('!') }
    };
    text.lines().map(str::trim_end).filter(|line| !line.is_empty() && !line.starts_with('#')).map(rule).collect()
}

/// Whether the last rule that matches a file or one of its directories ignores it. The rules are those of `base`.
fn last_match(rules: &[Rule], base: &Path, file: &Path) -> Option<bool> {
    let parts = file.strip_prefix(base).ok()?.ancestors().filter_map(Path::to_str).filter(|part| !part.is_empty());
    rules.iter().rfind(|rule| parts.clone().any(|part| rule.pattern.matches(part))).map(|rule| !rule.is_negated)
}
