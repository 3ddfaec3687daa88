//! Runs the generators of ConfigMaps and Secrets, which often hold Helm values and Flux's variables.

use std::path::Path;

use serde_json::{Value, json};

use super::builtin::{Layer, Resource};
use super::{references, texts};
use crate::files::Files;
use crate::tree::{name_of, normalize};
use crate::yaml::field::items;
use crate::yaml::{self, Document};
use crate::{Accuracy, Guess, Object};

/// Each generator, the kind that it makes, and the field for the data.
const GENERATORS: [(&str, &str, &str); 2] =
    [("configMapGenerator", "ConfigMap", "data"), ("secretGenerator", "Secret", "stringData")];

pub(super) fn run(layer: &mut Layer<'_>) {
    let owner = layer.kustomization;
    for (field, kind, data_field) in GENERATORS {
        for generator in items(&owner.value[field]) {
            let options = [&generator["options"], &owner.value["generatorOptions"]];
            let option = |field: &str| options.iter().find_map(|options| options.get(field));
            let is_extended = |Resource { object: Object { document, .. }, .. }: &Resource| {
                ["merge", "replace"].iter().any(|behavior| generator["behavior"] == *behavior)
                    && (document.kind() == kind && generator["name"] == document.name())
                    && generator["namespace"].as_str().zip(document.namespace()).is_none_or(|(a, b)| a == b)
            };
            let index = layer.resources.iter().position(is_extended).unwrap_or_else(|| {
                let (labels, annotations) = (option("labels"), option("annotations"));
                let (name, namespace) = (&generator["name"], &generator["namespace"]);
                let metadata =
                    json!({"name": name, "namespace": namespace, "labels": labels, "annotations": annotations});
                let object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "type": generator["type"]});
                layer.add([Object::new(Document::new(&owner.place().file, object))]);
                layer.resources.len() - 1
            });
            let Object { document, guesses, .. } = &mut layer.resources[index].object;
            if generator["behavior"] == "replace" || !document.value[data_field].is_object() {
                document.value[data_field] = json!({});
            }
            fill(document, data_field, generator, (layer.files, layer.directory));
            let has_hash = option("disableNameSuffixHash") != Some(&Value::Bool(true));
            guesses.extend(has_hash.then(|| Guess::new(owner, field, Accuracy::Names)));
            let remote =
                |entry: &str| Guess { basis: Some(entry.into()), ..Guess::new(owner, field, Accuracy::Remote) };
            guesses.extend(texts(&generator["files"]).filter(|entry| is_remote_file(entry)).map(remote));
        }
    }
}

/// Removes the files that the generators of a kustomization would fetch. A step that needs such a file then fails.
pub(super) fn remove_remote_files(kustomization: &mut Value) {
    for (field, ..) in GENERATORS {
        let generators = kustomization.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        let lists = generators.filter_map(|generator| generator.get_mut("files")?.as_array_mut());
        lists.for_each(|files| files.retain(|entry| !entry.as_str().is_some_and(is_remote_file)));
    }
}

fn is_remote_file(entry: &str) -> bool {
    entry.contains("://")
}

/// If all `generators` of a kustomization are programs of their own, such as KSOPS: the text of their configurations and
/// of the files that those name. Such generators only add objects, so the rest can be built without them.
pub(super) fn external(files: &Files<'_>, directory: &Path, kustomization: &Document) -> Option<Value> {
    let mut inputs = Vec::new();
    for entry in texts(kustomization.value.get("generators")?) {
        let text = files.text(&normalize(&directory.join(entry))).unwrap_or_else(|| entry.to_owned());
        for plugin in yaml::parse("", &text).ok()? {
            if ["", "builtin"].contains(&plugin.api_version()) {
                return None;
            }
            inputs.extend(
                references::of(&plugin).iter().filter_map(|(_, name)| files.text(&normalize(&directory.join(name)))),
            );
        }
        inputs.push(text);
    }
    Some(inputs.concat().into())
}

fn fill(document: &mut Document, data_field: &str, generator: &Value, (files, directory): (&Files<'_>, &Path)) {
    let path = |name: &str| normalize(&directory.join(name));
    let data = &mut document.value[data_field];
    for text in texts(&generator["envs"]).chain(generator["env"].as_str()).filter_map(|name| files.text(&path(name))) {
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start).filter(|it| !it.starts_with('#'));
        lines.filter_map(|line| line.split_once('=')).for_each(|(key, value)| data[key] = value.into());
    }
    // kustomize removes the quotes of a literal, but not those in a file.
    for (key, value) in texts(&generator["literals"]).filter_map(|text| text.split_once('=')) {
        let unquoted = ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
        data[key] = unquoted.unwrap_or(value).into();
    }
    for entry in texts(&generator["files"]) {
        let (key, name) = entry.split_once('=').unwrap_or((entry.rsplit('/').next().unwrap_or(entry), entry));
        data[key] = files.text(&path(name)).into();
        document.key_files.insert(0, (key.to_owned(), name_of(&path(name))));
    }
}
