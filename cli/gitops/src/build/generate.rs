//! Runs the generators of ConfigMaps and Secrets, which often hold Helm values and Flux's variables.

use std::path::Path;

use serde_json::{Value, json};

use super::builtin::{Layer, Resource};
use super::texts;
use crate::files::Files;
use crate::tree::{name_of, normalize};
use crate::yaml::Document;
use crate::yaml::field::items;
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
        }
    }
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
