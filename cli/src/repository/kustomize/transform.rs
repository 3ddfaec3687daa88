//! Applies the transformations of a kustomization, in kustomize's order.

use std::path::Path;

use serde_json::{Value, json};

use super::{Build, Pending, Resource};
use crate::input::{self, Document};
use crate::repository::Unread;
use crate::repository::files::Files;
use crate::repository::kinds::{is_core, items};
use crate::repository::patch::{self, Outcome};
use crate::repository::tree::normalize;

/// A kustomization, and the objects to which it applies.
struct Scope<'a> {
    files: &'a Files<'a>,
    directory: &'a Path,
    owner: &'a Document,
    resources: Vec<Resource>,
}

impl Build {
    pub(super) fn transform(&mut self, files: &Files<'_>, directory: &Path, owner: &Document, first: usize) {
        let mut scope = Scope { files, directory, owner, resources: self.resources.split_off(first) };
        for field in ["patchesStrategicMerge", "patches"] {
            scope.patch(field, &mut self.problems.unread);
        }
        scope.rename();
        scope.label();
        scope.patch("patchesJson6902", &mut self.problems.unread);
        scope.mark_pending();
        self.resources.append(&mut scope.resources);
    }
}

impl Scope<'_> {
    fn pending(&self, field: &'static str, affects_only_names: bool) -> Pending {
        Pending { place: self.owner.place_of(field), field, affects_only_names }
    }

    /// The documents of an entry that is a file name or inline YAML; `None` if they cannot be read.
    fn load(&self, source: &str) -> Option<Vec<Document>> {
        let file = normalize(&self.directory.join(source));
        let documents = if !source.contains('\n') && self.files.tree.is_file(&file) {
            self.files.documents(&file, |_| true, &mut Default::default())
        } else {
            input::parse("", source).ok()?
        };
        (!documents.is_empty()).then_some(documents)
    }

    fn patch(&mut self, field: &'static str, unread: &mut Vec<Unread>) {
        for entry in items(&self.owner.value[field]) {
            let source = entry.as_str().or(entry["path"].as_str()).or(entry["patch"].as_str()).unwrap_or_default();
            let failed = self.pending(field, false);
            for patch in self.load(source).unwrap_or_else(|| vec![Document::new("", Value::Null)]) {
                let target = entry.get("target").cloned().unwrap_or_else(|| patch::own_target(&patch));
                let mut has_target = false;
                self.resources.retain_mut(|resource| {
                    if !resource.is_selected_by(&target) {
                        return true;
                    }
                    has_target = true;
                    let outcome = patch::apply(&patch.value, &mut resource.entry.document.value);
                    resource.pending.extend(matches!(outcome, Outcome::Failed).then(|| failed.clone()));
                    !matches!(outcome, Outcome::Deleted)
                });
                if !has_target && target["kind"] == "Service" && patch.value.to_string().contains("oadBalancer") {
                    let object = format!("patch of Service {}", target["name"].as_str().unwrap_or_default());
                    let found = Unread::new(failed.place.clone(), object, "its target is not in the repository");
                    unread.push(Unread { makes_load_balancer: true, shape: patch.value, ..found });
                }
            }
        }
    }

    /// Sets the namespace and adds the affixes. Objects to which others refer by name keep their names.
    fn rename(&mut self) {
        let text = |field: &str| self.owner.value[field].as_str().unwrap_or_default();
        let (namespace, prefix, suffix) = (text("namespace"), text("namePrefix"), text("nameSuffix"));
        let renamed = self.pending(if prefix.is_empty() { "nameSuffix" } else { "namePrefix" }, true);
        for Resource { entry, pending, former } in &mut self.resources {
            let document = &mut entry.document;
            if !document.value["metadata"].is_object() || is_core(document, "Node") {
                continue;
            }
            if !namespace.is_empty() {
                former.push(document.namespace().unwrap_or("default").to_owned());
                let field = if is_core(document, "Namespace") { "name" } else { "namespace" };
                document.value["metadata"][field] = namespace.into();
            }
            if !prefix.is_empty() || !suffix.is_empty() {
                pending.push(renamed.clone());
                if !["ConfigMap", "Secret", "Namespace", "OCIRepository"].contains(&document.kind()) {
                    former.push(document.name().to_owned());
                    document.value["metadata"]["name"] = format!("{prefix}{}{suffix}", document.name()).into();
                }
            }
        }
    }

    fn label(&mut self) {
        let fields = &self.owner.value;
        let labels = items(&fields["labels"]).map(|entry| &entry["pairs"]).chain([&fields["commonLabels"]]);
        let maps = labels.map(|map| ("labels", map)).chain([("annotations", &fields["commonAnnotations"])]);
        for (field, map) in maps.filter(|(_, map)| map.is_object()) {
            for resource in &mut self.resources {
                patch::apply(&json!({"metadata": {field: map}}), &mut resource.entry.document.value);
            }
        }
    }

    /// Records `replacements`, `vars` and `transformers` on the objects that they may change.
    fn mark_pending(&mut self) {
        let fields = &self.owner.value;
        let replacements = items(&fields["replacements"]).flat_map(|entry| match entry["path"].as_str() {
            Some(file) => self.load(file).into_iter().flatten().map(|document| document.value).collect(),
            None => vec![entry.clone()],
        });
        let replacements: Vec<_> = replacements.flat_map(|one| one.as_array().cloned().unwrap_or(vec![one])).collect();
        let targets = || replacements.iter().flat_map(|replacement| items(&replacement["targets"]));
        let [replaced, expanded, transformed] =
            ["replacements", "vars", "transformers"].map(|it| self.pending(it, false));
        for resource in &mut self.resources {
            let is_replaced = targets().any(|target| resource.is_selected_by(&target["select"]));
            let has_variable = fields["vars"].is_array() && resource.entry.document.value.to_string().contains("$(");
            resource.pending.extend(is_replaced.then(|| replaced.clone()));
            resource.pending.extend(has_variable.then(|| expanded.clone()));
            resource.pending.extend(items(&fields["transformers"]).next().map(|_| transformed.clone()));
        }
    }
}
