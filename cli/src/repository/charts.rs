//! Finds Helm releases and their values. No chart is rendered.
//!
//! Flux has a kind for a release. Argo CD, kustomize's `helmCharts` and a chart's own directory describe one in other
//! ways, so each becomes an object of the kind [`RELEASE`] that has the fields of Flux's.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::files::Files;
use super::kinds::{CHART, RELEASE, items, may_matter, mentions_lbstack, mentions_load_balancer};
use super::tree::{Tree, name_of, normalize};
use super::{Contents, Entry, LeftOut, Unread};
use crate::input::field::nest;
use crate::input::{self, Document, Place};

const CHART_FILE: &str = "Chart.yaml";
/// The files with which helmfile and Rancher Fleet install charts.
const OTHER_INSTALLERS: [&str; 2] = ["helmfile.yaml", "fleet.yaml"];

pub(super) fn is_chart(tree: &Tree<'_>, directory: &Path) -> bool {
    tree.is_dir(directory) && tree.is_file(&directory.join(CHART_FILE))
}

/// The directory of a HelmRelease's chart, if that is in this repository.
pub(super) fn directory_of(tree: &Tree<'_>, release: &Document) -> Option<PathBuf> {
    let chart = &release.value["spec"]["chart"]["spec"];
    let path = chart["chart"].as_str().filter(|_| chart["sourceRef"]["kind"] == "GitRepository")?;
    Some(normalize(&tree.root.join(path))).filter(|directory| is_chart(tree, directory))
}

/// A release that `origin` describes. `values` come weakest first.
fn release(origin: &Document, metadata: Value, (chart, version): (&Value, &Value), values: Vec<Document>) -> Entry {
    let spec = json!({"chart": {"spec": {"chart": chart, "version": version}}});
    Entry { values, ..Entry::new(origin.with_value(json!({"kind": RELEASE, "metadata": metadata, "spec": spec}))) }
}

/// The files of values that exist among `paths`.
fn read_values(files: &Files<'_>, paths: impl Iterator<Item = PathBuf>, problems: &mut Contents) -> Vec<Document> {
    let paths = paths.map(|path| normalize(&path)).filter(|path| files.tree.is_file(path));
    paths.filter_map(|path| files.map(&path, problems)).collect()
}

/// Values that nothing in the repository refers to, as for helmfile, Fleet or a script. Their cluster is unknown.
pub(super) fn loose(files: &Files<'_>, file: &Path, problems: &mut Contents) -> Vec<Entry> {
    if OTHER_INSTALLERS.iter().any(|name| file.ends_with(name)) {
        problems.unread.push(Unread::new(Place::new(&name_of(file), 0), "file", "its charts are not rendered"));
    }
    let has_service = |document: &Document| document.kind().is_empty() && mentions_load_balancer(&document.value);
    let name = file.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    let entry = |values: Document| {
        let release = release(&values, json!({"name": name}), (&Value::Null, &Value::Null), vec![values.clone()]);
        Entry { left_out: Some(LeftOut::Unused), ..release }
    };
    files.documents(file, has_service, &mut Contents::default()).into_iter().map(entry).collect()
}

/// The releases in the `helmCharts` of a kustomization.
pub(crate) fn of_kustomization(
    files: &Files<'_>,
    directory: &Path,
    kustomization: &Document,
    problems: &mut Contents,
) -> Vec<Entry> {
    let count = items(&kustomization.value["helmCharts"]).count();
    let charts = (0..count).filter_map(|index| kustomization.part(&format!("helmCharts[{index}]")));
    let read = |chart: Document| {
        let fields = &chart.value;
        let path = |name: &Value| name.as_str().map(|name| directory.join(name));
        let mut values = read_values(files, path(&fields["valuesFile"]).into_iter(), problems);
        values.extend(chart.part("valuesInline"));
        values.extend(read_values(files, items(&fields["additionalValuesFiles"]).filter_map(path), problems));
        let name = fields.get("releaseName").unwrap_or(&fields["name"]);
        let metadata = json!({"name": name, "namespace": fields["namespace"]});
        release(&chart, metadata, (&fields["name"], &fields["version"]), values)
    };
    charts.map(read).collect()
}

/// The release of one source of an Argo CD Application. `directory` holds its chart, if that is in this repository.
pub(crate) fn of_application(
    files: &Files<'_>,
    (application, source): (&Document, &Document),
    directory: Option<&Path>,
    problems: &mut Contents,
) -> Entry {
    let (fields, helm) = (&source.value, &source.value["helm"]);
    // `$name/path` and `/path` start at the root of a repository, which is taken to be this one.
    let path = |name: &str| match name.split_once('/') {
        Some((first, rest)) if first.is_empty() || first.starts_with('$') => Some(files.tree.root.join(rest)),
        _ => Some(directory?.join(name)),
    };
    let mut values =
        read_values(files, items(&helm["valueFiles"]).filter_map(Value::as_str).filter_map(path), problems);
    match source.part("helm.valuesObject") {
        Some(object) => values.push(object),
        None => values.extend(source.embedded(&["helm", "values"]).and_then(Result::ok).unwrap_or_default()),
    }
    for (index, parameter) in items(&helm["parameters"]).enumerate() {
        let value = nest(parameter["name"].as_str().unwrap_or_default(), parameter["value"].clone());
        values.extend(source.part(&format!("helm.parameters[{index}]")).map(|place| place.with_value(value)));
    }
    let name = helm["releaseName"].as_str().unwrap_or(application.name());
    let metadata = json!({"name": name, "namespace": application.value["spec"]["destination"]["namespace"]});
    let chart = fields.get("chart").or(fields.get("path").filter(|path| *path != ".")).unwrap_or(&fields["repoURL"]);
    release(source, metadata, (chart, &fields["targetRevision"]), values)
}

/// The objects of the chart in `directory`: its plain manifests, and its release if anything is left to render.
///
/// `installed` is the release that installs the chart, if one is known.
pub(crate) fn local(
    files: &Files<'_>,
    directory: &Path,
    installed: Option<Entry>,
    problems: &mut Contents,
) -> Vec<Entry> {
    let Some(chart) = files.map(&directory.join(CHART_FILE), problems) else { return installed.into_iter().collect() };
    let mut release = installed.unwrap_or_else(|| {
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        release(&chart, json!({"name": name}), (&chart.value["name"], &Value::Null), Vec::new())
    });
    release.values.splice(..0, read_values(files, [directory.join("values.yaml")].into_iter(), problems));
    let mut entries = Vec::new();
    let (mut has_templates, mut templates) = (false, Vec::new());
    for file in files.tree.manifests(&directory.join("templates")).unwrap_or_default() {
        match files.text(&file).filter(|text| input::is_template(text)) {
            Some(text) => {
                has_templates = true;
                templates.extend((text.contains("type: LoadBalancer") || mentions_lbstack(&text)).then_some(text));
            }
            None => entries.extend(files.documents(&file, may_matter, problems).into_iter().map(Entry::new)),
        }
    }
    let spec = &mut release.document.value["spec"];
    spec["dependencies"] = chart.value["dependencies"].clone();
    spec["loadBalancerTemplates"] = templates.into();
    let (own, others): (Vec<_>, Vec<_>) = dependencies(&release).partition(|(name, _)| *name == CHART);
    entries.extend(own.into_iter().map(|(name, key)| dependency(&release, name, key)));
    if has_templates || !others.is_empty() {
        entries.push(release);
    }
    entries
}

/// The name of each dependency of an umbrella chart, and the key of its values.
pub(crate) fn dependencies(release: &Entry) -> impl Iterator<Item = (&str, &str)> {
    items(&release.document.value["spec"]["dependencies"]).filter_map(|dependency| {
        let name = dependency["name"].as_str()?;
        Some((name, dependency["alias"].as_str().unwrap_or(name)))
    })
}

/// One dependency of an umbrella chart, as a release of its own.
pub(crate) fn dependency(umbrella: &Entry, chart: &str, key: &str) -> Entry {
    let inline = umbrella.document.part("spec.values");
    let values = umbrella.values.iter().chain(&inline).filter_map(|values| values.part(key)).collect();
    release(&umbrella.document, umbrella.document.value["metadata"].clone(), (&chart.into(), &Value::Null), values)
}
