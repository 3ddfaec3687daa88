//! Finds the objects that refer to MetalLB itself, and so need an edit when it is removed.

use std::collections::BTreeSet;

use crds::metallb::GROUP;
use gitops::yaml::Document;
use gitops::yaml::field::items;
use operator_core::stack::input::metallb::legacy;
use regex::Regex;
use serde_json::Value;

use crate::cluster::connection::Cluster;
use crate::output::list;

/// The resources that can hold such a reference.
const RESOURCES: [(&str, &str); 3] = [
    ("kustomize.toolkit.fluxcd.io/v1", "kustomizations"),
    ("helm.toolkit.fluxcd.io/v2", "helmreleases"),
    ("monitoring.coreos.com/v1", "prometheusrules"),
];

/// The objects of a cluster that may refer to MetalLB, as far as the account can read them.
pub(in crate::convert) fn read(cluster: &Cluster) -> Vec<Document> {
    let lists =
        RESOURCES.iter().map(|(api_version, plural)| cluster.list(api_version, plural, None).unwrap_or_default());
    lists.flatten().map(|object| Document::new("cluster", object)).collect()
}

/// One message for each dependency, health check and user of metrics, and for configuration that a chart owns.
pub(crate) fn find<'a>(documents: impl IntoIterator<Item = &'a Document>) -> Vec<String> {
    let Ok(metric) = Regex::new(r"\bmetallb_(allocator|bfd|bgp|k8s_client|layer2|speaker)_[a-z0-9_]+") else {
        return Vec::new();
    };
    let mut messages = Vec::new();
    for document in documents {
        if document.group().ends_with(".toolkit.fluxcd.io") {
            messages.extend(dependencies(document));
            messages.extend(health_checks(document));
        }
        messages.extend(owning_release(document));

        // In JSON, an escaped line break would join the name that follows it.
        let text = document.value.to_string().replace("\\n", " ");
        let metrics = BTreeSet::from_iter(metric.find_iter(&text).map(|found| found.as_str()));
        if !metrics.is_empty() {
            let fix = "set monitoring.metallbMetrics: true in the values of lbstack's chart, or use the names in \
                       docs/reference/metrics.md";
            messages.push(message(
                document,
                "",
                &format!("reads {}, which only MetalLB exports; {fix}", list(metrics)),
            ));
        }
    }
    messages
}

/// Helm deletes the objects of a release with it. That is an ordinary deletion, because their CRDs stay.
fn owning_release(document: &Document) -> Option<String> {
    let annotations = &document.value["metadata"]["annotations"];
    let release = annotations["meta.helm.sh/release-name"].as_str()?;
    let is_configuration = document.group() == GROUP || legacy::ConfigMap::read(&document.value).is_some();
    let what = format!(
        "belongs to the Helm release {release}; if that release also installs MetalLB, move this object out of it before \
         you remove it"
    );
    (is_configuration && annotations["helm.sh/resource-policy"] != "keep").then(|| message(document, "", &what))
}

fn dependencies(document: &Document) -> Vec<String> {
    let (successor, ready) = if document.kind() == "HelmRelease" {
        ("the HelmRelease lbstack", "has(dep.status.history)")
    } else {
        ("lbstack's Kustomization", "has(dep.status.lastAppliedRevision)")
    };
    let names = entries(document, "dependsOn").filter_map(|(field, entry)| Some((field, metallb_name(entry)?)));
    let what = |name| {
        format!(
            "waits for {name}; if that installs MetalLB, name {successor} instead, with readyExpr: {ready}, so that a \
             failed commit cannot block its own repair"
        )
    };
    names.map(|(field, name)| message(document, &field, &what(name))).collect()
}

fn health_checks(document: &Document) -> Vec<String> {
    let mut messages = Vec::new();
    for (field, check) in entries(document, "healthChecks") {
        let (kind, name) = (check["kind"].as_str().unwrap_or_default(), check["name"].as_str().unwrap_or_default());
        let is_of_manifests = ["controller", "speaker"].contains(&name) && check["namespace"] == "metallb-system";
        if ["Deployment", "DaemonSet", "HelmRelease"].contains(&kind)
            && (metallb_name(check).is_some() || is_of_manifests)
        {
            let what = format!("checks MetalLB's {kind} {name}, which goes away; check the LoadBalancerStack instead");
            messages.push(message(document, &field, &what));
        }
    }
    messages
}

/// The items of a list in the spec, each with its path.
fn entries<'a>(document: &'a Document, list: &'a str) -> impl Iterator<Item = (String, &'a Value)> {
    items(&document.value["spec"][list]).enumerate().map(move |(index, entry)| (format!("spec.{list}[{index}]"), entry))
}

fn metallb_name(entry: &Value) -> Option<&str> {
    entry["name"].as_str().filter(|name| name.contains("metallb"))
}

fn message(document: &Document, field: &str, what: &str) -> String {
    crate::repository::finding::Finding::error(document, field, what).to_string()
}
