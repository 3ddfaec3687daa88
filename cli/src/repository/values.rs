//! Merges the values of Helm releases, and derives the stack that a release of lbstack's chart installs.

use crds::names::{GROUP, VERSION};
use gitops::helm::{parameter_layer, target_path_layer};
use gitops::substitute::values_of;
use gitops::yaml::field::{follow, items, merge, text};
use gitops::yaml::{Document, Place, parse};
use gitops::{Contents, Object};
use serde_json::{Value, json};

use super::kinds::{CHART, STACK, is_release};
use crate::repository::finding::Finding;
use crate::repository::schema::chart;

/// A document that contributes to a stack's spec.
#[derive(Clone, Debug)]
pub(crate) struct Layer {
    pub(crate) document: Document,
    /// The path of the spec within the document.
    pub(crate) prefix: &'static str,
}

impl Layer {
    /// The path in the document of a field of the spec.
    pub(crate) fn path(&self, field: &str) -> Option<String> {
        Some(format!("{}{}", self.prefix, field.strip_prefix("spec")?).trim_start_matches('.').to_owned())
    }

    pub(crate) fn is_of_chart(&self) -> bool {
        self.prefix.ends_with("stack")
    }

    pub(crate) fn has(&self, field: &str) -> bool {
        self.path(field).is_some_and(|path| follow(&self.document.value, &path).1.is_some())
    }
}

/// Whether `contents` have a stack, or a release of lbstack's chart that may make one. `all` has their ConfigMaps.
pub(crate) fn has_stack(contents: &Contents, all: &[&Document], charts: &[String]) -> bool {
    let makes_stack = |release: &Object| {
        let find = |kind: &str, name: &str| all.iter().copied().find(|it| it.kind() == kind && it.name() == name);
        let mut findings = Vec::new();
        stack_of(release, find, &mut findings).is_some() || findings.iter().any(Finding::is_error)
    };
    contents.documents().any(|document| document.kind() == STACK)
        || contents.objects.iter().any(|object| is_release(&object.document, charts) && makes_stack(object))
}

/// The stack of a release with its layers, strongest first; `None` if the value `stack`, which is its spec, is empty.
///
/// `find` looks up a ConfigMap or Secret by kind and name.
pub(crate) fn stack_of<'a>(
    Object { document: release, values: files, .. }: &Object,
    mut find: impl FnMut(&str, &str) -> Option<&'a Document>,
    findings: &mut Vec<Finding>,
) -> Option<(Document, Vec<Layer>)> {
    let spec = &release.value["spec"];
    let (mut values, mut layers) = (json!({}), Vec::new());
    for document in files {
        merge(&mut values, &document.value);
        layers.insert(0, Layer { document: document.clone(), prefix: "stack" });
    }
    for (index, reference) in items(&spec["valuesFrom"]).enumerate() {
        let text = |field: &str| reference[field].as_str();
        let source = find(text("kind").unwrap_or_default(), text("name").unwrap_or_default());
        match read(reference, source) {
            Ok(Some(document)) => {
                merge(&mut values, &document.value);
                layers.insert(0, Layer { document, prefix: "stack" });
            }
            Ok(None) => {}
            Err(Problem::Syntax(finding)) => findings.push(finding),
            Err(Problem::Unavailable(why)) => {
                let finding = Finding::error(release, &format!("spec.valuesFrom[{index}]"), why);
                // A Secret usually holds only passwords, and is often made outside the repository.
                findings.push(if text("kind") == Some("Secret") { finding.into_warning() } else { finding });
            }
        }
    }
    merge(&mut values, spec.get("values").filter(|values| values.is_object()).unwrap_or(&json!({})));
    layers.insert(0, Layer { document: release.clone(), prefix: "spec.values.stack" });
    for violation in chart::check(&values) {
        let place = place_of_value(&layers, &violation.path()).unwrap_or_else(|| release.place());
        let object = format!("values of {}", release.title());
        findings.push(Finding { object, field: violation.field, ..Finding::at(place, violation.message) });
    }
    let stack = values.get("stack").filter(|stack| !stack.is_null() && **stack != json!({}))?;
    let namespace = spec["targetNamespace"].as_str().or(release.namespace());
    let annotations = release.value["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    let object = json!({
        "apiVersion": format!("{GROUP}/{VERSION}"),
        "kind": STACK,
        "metadata": {"name": CHART, "namespace": namespace, "annotations": annotations},
        "spec": stack,
    });
    Some((release.with_value(object), layers))
}

/// The line that sets one of the chart's values, in the strongest layer that has it.
fn place_of_value(layers: &[Layer], field: &str) -> Option<Place> {
    layers.iter().find_map(|layer| {
        let path = format!("{}{field}", layer.prefix.strip_suffix("stack")?);
        follow(&layer.document.value, &path).1.map(|_| layer.document.place_of(&path))
    })
}

/// The values of any release.
#[derive(Default)]
pub(crate) struct Values {
    pub(crate) merged: Value,
    /// Weakest first.
    pub(crate) layers: Vec<Document>,
    /// The sources that cannot be read, such as encrypted Secrets, each with the field that it may set.
    pub(crate) unread: Vec<(String, Value)>,
}

impl Values {
    /// The line that sets a value.
    pub(crate) fn place_of(&self, path: &str) -> Option<Place> {
        self.layers.iter().rev().find(|layer| follow(&layer.value, path).1.is_some()).map(|layer| layer.place_of(path))
    }
}

/// Merges as helm-controller does: `valuesFrom` in order, then `values`. An entry with `targetPath` overrides both,
/// and so does `set` of a k3s HelmChart.
pub(crate) fn all_values<'a>(release: &Object, mut find: impl FnMut(&str, &str) -> Option<&'a Document>) -> Values {
    let mut values = Values { merged: json!({}), layers: release.values.clone(), unread: Vec::new() };
    let (release, mut targeted) = (&release.document, Vec::new());
    for reference in items(&release.value["spec"]["valuesFrom"]) {
        let text = |field: &str| reference[field].as_str().unwrap_or_default();
        let source = find(text("kind"), text("name"));
        let data = source.map(|source| [&source.value["data"], &source.value["stringData"]]);
        if !text("targetPath").is_empty() {
            let is_readable = source.is_some_and(|source| source.kind() == "ConfigMap" && !source.is_encrypted());
            let value = data.into_iter().flatten().find_map(|map| map.get(text("valuesKey")));
            // The placeholder has the form of a variable, so that an address which depends on it counts as unknown.
            let placeholder = || format!("${{{}}}", text("valuesKey")).into();
            let known = value.filter(|_| is_readable).cloned().unwrap_or_else(placeholder);
            targeted.push((reference, known));
            let field = format!("spec.values.{}", text("targetPath").replace('\\', ""));
            values.unread.extend((!is_readable).then(|| (field, json!(value.unwrap_or(reference)))));
        } else if let Ok(document) = read(reference, source) {
            values.layers.extend(document);
        } else {
            values.unread.push(("spec.valuesFrom".to_owned(), data.map_or_else(|| reference.clone(), |it| json!(it))));
        }
    }
    match release.embedded(&["spec", "valuesContent"]).transpose() {
        Ok(documents) => values.layers.extend(documents.unwrap_or_default()),
        Err(_) => values.layers.push(release.with_value(json!({"unparsed": release.value["spec"]["valuesContent"]}))),
    }
    values.layers.extend(release.part("spec.values"));
    for (reference, value) in targeted {
        let layer = target_path_layer(&values.layers, reference, &text(&value));
        values.layers.push(Document::new(&release.place().file, layer));
    }
    for (path, value) in release.value["spec"]["set"].as_object().into_iter().flatten() {
        // k3s passes a quoted number as a string, but not a quoted boolean.
        let is_string = value.as_str().is_some_and(|it| it.parse::<i64>().is_ok());
        let layer = parameter_layer(&values.layers, path, &text(value), is_string);
        values.layers.extend(release.part("spec.set").map(|place| place.with_value(layer)));
    }
    values.layers.retain(|layer| layer.value.is_object());
    values.layers.iter().for_each(|layer| merge(&mut values.merged, &layer.value));
    values
}

/// Whether `source` has the values that one entry of `valuesFrom` names.
pub(crate) fn supplies(reference: &Value, source: &Document) -> bool {
    if reference["targetPath"].is_string() {
        return !source.is_encrypted() && values_of(source).contains_key(&text(&reference["valuesKey"]));
    }
    read(reference, Some(source)).is_ok()
}

enum Problem {
    Syntax(Finding),
    Unavailable(String),
}

/// The values that one entry of `valuesFrom` adds.
fn read(reference: &Value, source: Option<&Document>) -> Result<Option<Document>, Problem> {
    if let Some(path) = reference["targetPath"].as_str() {
        let is_ignored = !path.starts_with("stack") || path.ends_with(".password");
        let why = format!("targetPath {path} is not supported here; move the value into a values file");
        return if is_ignored { Ok(None) } else { Err(Problem::Unavailable(why)) };
    }
    let name = reference["name"].as_str().unwrap_or_default();
    let key = reference["valuesKey"].as_str().unwrap_or("values.yaml");
    let unavailable = |why: &str| Err(Problem::Unavailable(format!("{name:?}: {why}")));
    let Some(source) = source else {
        return if reference["optional"] == true { Ok(None) } else { unavailable("is not in these files; add it") };
    };
    let map = if source.kind() == "Secret" { "stringData" } else { "data" };
    let decoded = || Some(parse(&source.place().file, values_of(source).get(key)?));
    match source.embedded(&[map, key]).or_else(decoded).filter(|_| !source.is_encrypted()) {
        Some(Ok(documents)) => Ok(documents.into_iter().find(|document| document.value.is_object())),
        Some(Err(error)) => Err(Problem::Syntax(error.into())),
        None => unavailable(&format!("has no readable {map} with the key {key}, so its values are left out")),
    }
}
