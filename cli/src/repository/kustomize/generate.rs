//! Runs the generators of ConfigMaps and Secrets, which often hold Helm values and Flux's variables.

use std::path::Path;

use serde_json::{Value, json};

use super::{Build, Pending, Resource};
use crate::input::Document;
use crate::input::vars::read_assignments;
use crate::repository::Entry;
use crate::repository::files::Files;
use crate::repository::kinds::items;
use crate::repository::tree::{name_of, normalize};

/// Each generator, the kind that it makes, and the field for the data.
const GENERATORS: [(&str, &str, &str); 2] =
    [("configMapGenerator", "ConfigMap", "data"), ("secretGenerator", "Secret", "stringData")];

impl Build {
    pub(super) fn generate(&mut self, files: &Files<'_>, directory: &Path, owner: &Document, first: usize) {
        for (field, kind, data_field) in GENERATORS {
            for generator in items(&owner.value[field]) {
                let is_same = |resource: &Resource| {
                    resource.entry.document.kind() == kind && generator["name"] == resource.entry.document.name()
                };
                let extended = self.resources[first..].iter().position(is_same);
                let extended = extended.filter(|_| generator["behavior"].is_string());
                let index = extended.map_or(self.resources.len(), |offset| first + offset);
                if extended.is_none() {
                    self.extend([Entry::new(empty(owner, kind, generator))]);
                }
                let Resource { entry: Entry { document, .. }, pending, .. } = &mut self.resources[index];
                if generator["behavior"] == "replace" || !document.value[data_field].is_object() {
                    document.value[data_field] = json!({});
                }
                fill(document, data_field, generator, (files, directory));
                pending.push(Pending { place: owner.place_of(field), field, affects_only_names: true });
            }
        }
    }
}

fn empty(owner: &Document, kind: &str, generator: &Value) -> Document {
    let options = [&generator["options"], &owner.value["generatorOptions"]];
    let option = |field: &str| options.iter().find_map(|options| options.get(field));
    let metadata = json!({
        "name": generator["name"],
        "namespace": generator["namespace"],
        "labels": option("labels"),
        "annotations": option("annotations"),
    });
    let object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "type": generator["type"]});
    Document::new(&owner.place().file, object)
}

fn fill(document: &mut Document, data_field: &str, generator: &Value, (files, directory): (&Files<'_>, &Path)) {
    let texts = |field: &str| items(&generator[field]).filter_map(Value::as_str);
    let path = |name: &str| normalize(&directory.join(name));
    let assignments = texts("envs").filter_map(|name| files.text(&path(name))).chain(texts("literals").map(Into::into));
    let mut data: Vec<_> = assignments.filter_map(|text| read_assignments(&text)).flatten().collect();
    // The key of a literal need not be the name of a variable.
    let literals = texts("literals").filter(|text| read_assignments(text).is_none());
    data.extend(literals.filter_map(|text| text.split_once('=')).map(|(key, value)| (key.into(), value.into())));
    for entry in texts("files") {
        let (key, name) = entry.split_once('=').unwrap_or((entry.rsplit('/').next().unwrap_or(entry), entry));
        data.extend(files.text(&path(name)).map(|text| (key.to_owned(), text)));
        document.key_files.insert(0, (key.to_owned(), name_of(&path(name))));
    }
    for (key, value) in data {
        document.value[data_field][key] = value.into();
    }
}
