//! Finds the Helm values of a chart: in releases of any kind, in plain files, and in ConfigMaps that no release refers to.

use std::path::Path;

use gitops::files::{Cache, Files};
use gitops::tree::{Tree, absolute, discover};
use gitops::yaml::field::{items, merge, nest, set};
use gitops::yaml::{self, Document};
use gitops::{Object as Entry, helm};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use super::notes::{FROM_CLUSTER, Notes};
use super::source::{Field, Object, of_kind};
use crate::repository::finding::repeated_key;
use crate::repository::services::inferred::chart_of;

const FLUX_GROUP: &str = "helm.toolkit.fluxcd.io";
/// Marks a HelmRelease that [`add_releases`] has made.
const STAND_IN: &str = "standIn";
const CHARTS: [&str; 5] = ["cilium", "kube-vip-cloud-provider", "kube-vip", "metallb", "purelb"];
/// The kinds of MetalLB that a chart such as `metallb-config` lists in its values, under their plurals.
const LISTED_KINDS: [(&str, &str); 6] = [
    ("ipaddresspools", "IPAddressPool"),
    ("l2advertisements", "L2Advertisement"),
    ("bgpadvertisements", "BGPAdvertisement"),
    ("bgppeers", "BGPPeer"),
    ("bfdprofiles", "BFDProfile"),
    ("communities", "Community"),
];

/// Adds a HelmRelease for each product's chart that an umbrella chart, a kustomization, k3s or Argo CD installs. It replaces
/// the files of its values.
pub(super) fn add_releases(documents: &mut Vec<Document>, notes: &Notes) {
    let is_product = |release: &Entry| {
        let chart = release.document.value["spec"]["chart"]["spec"]["chart"].as_str().unwrap_or_default();
        CHARTS.iter().any(|product| chart.contains(product))
    };
    let mut releases = Vec::new();
    for installer in &*documents {
        for release in releases_in(installer).into_iter().filter(is_product) {
            release.values.iter().chain([installer]).for_each(|document| notes.mark_used(document));
            warn_of_missing_values(&Object::new(installer.clone(), notes), &release);
            releases.push(release);
        }
    }
    for Entry { document, values, .. } in releases {
        let file = |document: &Document| absolute(Path::new(&*document.place().file));
        let used: Vec<_> = values.iter().chain([&document]).map(file).collect();
        documents.retain(|other| !other.kind().is_empty() || !used.contains(&file(other)));
        let mut release = document.value.clone();
        (release["apiVersion"], release["kind"]) = (format!("{FLUX_GROUP}/v2").into(), "HelmRelease".into());
        release[STAND_IN] = true.into();
        // One umbrella chart may install two products.
        release["metadata"]["name"] = release["spec"]["chart"]["spec"]["chart"].clone();
        values.iter().for_each(|layer| merge(&mut release["spec"]["values"], &layer.value));
        documents.push(Document::new(&values.last().unwrap_or(&document).place().file, release));
    }
}

/// Warns about values that k3s, Argo CD or kustomize takes from outside the input.
fn warn_of_missing_values(installer: &Object, release: &Entry) {
    let (spec, chart) = (installer.spec(), &release.document.value["spec"]["chart"]["spec"]["chart"]);
    let message = format!("these values are not in the input and are left out; {FROM_CLUSTER}");
    spec.get("valuesSecrets").warn_if_set(&message);
    let sources = installer.root().any(&["spec.sources", "spec.source", "helmCharts"]).items();
    for source in sources.iter().filter(|source| source.any(&["chart", "name"]).value == chart) {
        for file in
            ["helm.valueFiles", "valuesFile", "additionalValuesFiles"].iter().flat_map(|it| source.at(it).items())
        {
            let name = file.value.as_str().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
            if !release.values.iter().any(|values| values.place().file.ends_with(name)) {
                file.warn(&message);
            }
        }
    }
}

/// Whether the object is a HelmRelease that only repeats what another installer in the input does.
pub(super) fn is_stand_in(object: &Object) -> bool {
    object.document.value[STAND_IN] == true
}

/// Whether the object is a HelmRelease whose values the converters read.
pub(super) fn is_known_release(object: &Object) -> bool {
    object.is(FLUX_GROUP, "HelmRelease")
        && (CHARTS.contains(&chart_name(object)) || is_config_chart(chart_name(object)))
}

/// Records the use of the known releases, of the objects with their values, and of those that deploy a product's objects.
pub(super) fn mark_used(objects: &[Object], notes: &Notes) {
    let releases = objects.iter().filter(|object| is_known_release(object));
    let sources: Vec<_> = releases.flat_map(|release| release.spec().get("valuesFrom").items()).collect();
    for object in objects {
        let is_source = sources.iter().any(|source| source.value["name"] == object.name());
        if is_source || is_known_release(object) || !extra_objects(&object.document).is_empty() {
            notes.mark_used(&object.document);
        }
    }
}

/// The releases that k3s, Argo CD, kustomize or an umbrella chart makes from a document.
pub(super) fn releases_in(document: &Document) -> Vec<Entry> {
    if document.group() == "helm.cattle.io" {
        let chart = chart_of(document, &gitops::Objects::default()).to_owned();
        let release = json!({"metadata": {}, "spec": {"chart": {"spec": {"chart": chart}}}});
        let Ok(mut values) = document.embedded(&["spec", "valuesContent"]).unwrap_or(Ok(Vec::new())) else {
            return Vec::new();
        };
        values.extend(document.part("spec.values"));
        for (path, value) in document.value["spec"]["set"].as_object().into_iter().flatten() {
            let mut layer = json!({});
            values.iter().for_each(|earlier| merge(&mut layer, &earlier.value));
            set(&mut layer, path, value.clone());
            values.push(document.with_value(layer));
        }
        return vec![Entry { values, ..Entry::new(document.with_value(release)) }];
    }
    let (is_chart, is_application) = (document.place().file.ends_with("Chart.yaml"), document.kind() == "Application");
    if !(is_chart || is_application || document.value["helmCharts"].is_array()) {
        return Vec::new();
    }
    let directory = absolute(&document.directory().join("."));
    let repository = discover(&directory).ok();
    let without_git = if directory.starts_with(absolute(Path::new("."))) { Path::new(".") } else { &directory };
    let tree = Tree::directory(repository.as_ref().and_then(|found| found.workdir()).unwrap_or(without_git));
    let (cache, problems) = (Cache::default(), &mut Vec::new());
    let files = Files::new(&tree, &cache);
    if is_chart {
        let umbrellas = helm::local(&files, &directory, None, problems);
        let parts = |it| helm::dependencies(it).map(move |(name, key)| helm::dependency(it, name, key));
        umbrellas.iter().flat_map(parts).collect()
    } else if is_application {
        let sources = gitops::sources(document).into_iter().filter(|source| source.value["chart"].is_string());
        sources.map(|source| helm::of_application(&files, (document, &source), None, problems)).collect()
    } else {
        helm::of_kustomization(&files, &directory, document, problems)
    }
}

/// The values of one chart, in the order in which they override each other.
///
/// A values file does not name its chart, so `is_of_chart` has to recognise it.
pub(super) fn values(objects: &[Object], chart: &str, is_of_chart: fn(&Value) -> bool) -> Vec<Object> {
    let releases = of_kind(objects, FLUX_GROUP, "HelmRelease");
    let is_referenced = |map: &Object| {
        let mut sources = releases.iter().flat_map(|release| release.spec().get("valuesFrom").items());
        sources.any(|source| source.value["name"] == map.name())
    };
    let mut found = Vec::new();
    for object in objects {
        if object.document.kind().is_empty() && is_of_chart(&object.document.value) {
            found.push(object.derive("Helm values", object.root().take()));
        } else if object.is("", "ConfigMap") && !is_referenced(object) {
            let documents = object.document.embedded(&["data", "values.yaml"]).and_then(Result::ok).unwrap_or_default();
            if documents.iter().any(|document| is_of_chart(&document.value)) {
                found.extend(object.embedded(&["data", "values.yaml"]));
            }
        }
    }
    let ours = releases.iter().filter(|release| chart_name(release) == chart);
    found.extend(ours.map(|release| merged_values(release, objects)));
    found
}

/// Whether the input has all that the releases of a chart list in `valuesFrom`.
pub(super) fn has_all_values(objects: &[Object], chart: &str) -> bool {
    let releases = of_kind(objects, FLUX_GROUP, "HelmRelease").into_iter().filter(|it| chart_name(it) == chart);
    let mut sources = releases.flat_map(|release| release.spec().get("valuesFrom").items());
    sources.all(|source| referenced_text(&source, objects).is_some())
}

/// The chart's name. With `chartRef` it is in another object, which is usually named after the chart.
fn chart_name(release: &Object) -> &str {
    let name = release.spec().any(&["chart.spec.chart", "chart.name", "chartRef.name"]).value.as_str();
    let name = name.unwrap_or_default().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let is_known = |chart: &&str| name.contains(chart) && !name.contains("config");
    CHARTS.into_iter().find(is_known).unwrap_or(name)
}

/// Merges as helm-controller does: `valuesFrom` in order, then `values`. An entry with `targetPath` overrides both.
fn merged_values(release: &Object, objects: &[Object]) -> Object {
    let spec = release.spec();
    let (mut merged, mut targeted) = (json!({}), json!({}));
    for source in spec.get("valuesFrom").items() {
        let Some(text) = referenced_text(&source, objects) else { continue };
        if let Some(path) = source.get("targetPath").text() {
            merge(&mut targeted, &nest(&path, text.into()));
            continue;
        }
        match yaml::parse(&source.get("name").text().unwrap_or_default(), &text) {
            Ok(documents) => {
                for document in documents {
                    for (key, line) in &document.duplicate_keys {
                        let key = repeated_key(&document, key);
                        source
                            .get("name")
                            .warn(&format!("line {line} of its values gives {key} again; the last one is used"));
                    }
                    merge(&mut merged, &document.value);
                }
            }
            Err(error) => source.get("name").error(&format!("its values cannot be read: {error}")),
        }
    }
    if spec.get("values").is_set() {
        merge(&mut merged, &spec.get("values").take());
    }
    merge(&mut merged, &targeted);
    spec.get("postRenderers").warn_if_set("patches are not applied; carry over what they change by hand");
    release.derive("values", merged)
}

/// The text that one entry of `valuesFrom` refers to.
fn referenced_text(source: &Field<'_>, objects: &[Object]) -> Option<String> {
    let kind = source.get("kind").text().unwrap_or_else(|| "ConfigMap".to_owned());
    let key = source.get("valuesKey").text().unwrap_or_else(|| "values.yaml".to_owned());
    let name = source.get("name");
    let holder = objects.iter().find(|object| object.is("", &kind) && *name.value == object.name());
    let value = |section: &str| holder.map(|holder| holder.root().get(section).get(&key)).filter(Field::is_set);
    let text = match (value("stringData"), value("data")) {
        (Some(field), _) | (None, Some(field)) if field.is_encrypted() => {
            name.warn(&format!("the {kind} is encrypted, so its values are left out; decrypt it with `sops -d` first"));
            return None;
        }
        (None, Some(field)) if kind == "Secret" => {
            let bytes = serde_json::from_value::<ByteString>(field.take()).ok();
            bytes.and_then(|bytes| String::from_utf8(bytes.0).ok())
        }
        (Some(field), _) | (None, Some(field)) => field.exact_text(),
        (None, None) => None,
    };
    if text.is_none() {
        name.warn(&format!(
            "the input has no {kind} of that name with the key {key}; pass it, or the values file, too"
        ));
    }
    text
}

/// Objects that releases deploy through their values, as Bitnami's charts, the `raw` charts and `metallb-config` allow.
pub(super) fn extra_objects(document: &Document) -> Vec<Document> {
    let spec = &document.value["spec"];
    let values = if document.group() == FLUX_GROUP { &spec["values"] } else { &document.value };
    let lists = ["extraDeploy", "extraObjects", "resources"].into_iter().filter_map(|key| values[key].as_array());
    let mut objects: Vec<_> = lists.flatten().filter(|value| value["apiVersion"].is_string()).cloned().collect();
    if document.group() == FLUX_GROUP && is_config_chart(&json!([spec["chart"], spec["chartRef"]]).to_string()) {
        for (key, list) in values.as_object().into_iter().flatten() {
            let Some(kind) = listed_kind(key) else { continue };
            objects.extend(items(list).map(|item| listed_object(kind, item)));
        }
    }
    objects.into_iter().map(|value| Document::new(&document.place().file, value)).collect()
}

fn is_config_chart(name: &str) -> bool {
    name.contains("metallb") && name.contains("config")
}

fn listed_kind(key: &str) -> Option<&'static str> {
    LISTED_KINDS.iter().find(|(plural, _)| plural.eq_ignore_ascii_case(key)).map(|(_, kind)| *kind)
}

/// An item has a name, and a spec or the fields of one.
fn listed_object(kind: &str, item: &Value) -> Value {
    let mut spec = item.get("spec").unwrap_or(item).as_object().cloned().unwrap_or_default();
    spec.retain(|key, _| !["name", "labels"].contains(&key.as_str()));
    let pools = spec.remove("addressPools");
    spec.extend(pools.map(|pools| ("ipAddressPools".to_owned(), pools)));
    let metadata = json!({"name": item["name"], "labels": item["labels"]});
    json!({"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": metadata, "spec": spec})
}

/// Warns about the values of a chart such as `metallb-config` that [`extra_objects`] does not read.
pub(super) fn report_config_charts(objects: &[Object]) {
    for release in of_kind(objects, FLUX_GROUP, "HelmRelease").into_iter().filter(|it| is_config_chart(chart_name(it)))
    {
        let spec = release.spec();
        spec.get("valuesFrom")
            .warn_if_set("is not read for this chart; render it with `helm template` and convert that");
        for (_, field) in spec.get("values").entries().into_iter().filter(|(key, _)| listed_kind(key).is_none()) {
            field.warn_if_set("is not a list of MetalLB's objects; it is left out");
        }
    }
}
