//! What Flux does to a path before kustomize builds it.

use std::path::Path;

use serde_json::{Value, json};

use super::Applier;
use crate::files::Files;
use crate::ignore::last_match;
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
    let (tree, own_rules) = (files.tree, files.cache.rules(ignore));
    move |path| {
        let parents: Vec<_> = path.ancestors().skip(1).take_while(|parent| parent.starts_with(&tree.root)).collect();
        let (mut verdict, mut has_rules) = (None, !own_rules.is_empty());
        for parent in parents.into_iter().rev() {
            let rules = files.ignore_rules(parent);
            has_rules |= !rules.is_empty();
            verdict = last_match(&rules, parent, path).or(verdict);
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
