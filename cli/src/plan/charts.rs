//! `plan --render`: replaces the releases that a change concerns by the output of the real Helm.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, anyhow, ensure};
use gitops::Object;
use gitops::yaml::field::{items, text};
use gitops::yaml::{self, Document};
use serde_json::Value;
use tempfile::TempDir;

use self::fetch::Fetch;
use self::program::Helm;
use super::clusters::ClusterChange;
use super::helm::{self, Remote, Source};
use super::options::Options;
use super::outcome::{Assessment, Line};
use super::revision::Version;
use super::{pods, rendered};
use crate::repository::desired::Desired;
use crate::repository::kinds::{
    Configuration, is_any_release, is_gateway, is_installation, is_load_balancer, is_workload,
};
use crate::repository::services::inferred::{chart_of, installed_as, prefixed_name};

mod fetch;
mod program;
mod random;

/// Charts refuse to render a monitor without these. Another chart usually installs them, so no manifest shows them.
const MONITORING_KINDS: [&str; 3] = ["ServiceMonitor", "PodMonitor", "PrometheusRule"];
/// The fields of a release that can move, reinstall or edit its Services while Helm's output stays the same.
const INSTALLER_FIELDS: [&str; 5] =
    ["kubeConfig", "storageNamespace", "releaseName", "serviceAccountName", "commonMetadata"];
const MAX_REASON_CHARS: usize = 400;

struct Renderer<'a> {
    helm: anyhow::Result<Helm>,
    files: [&'a Version<'a>; 2],
    secrets: Option<Vec<Document>>,
    trusted: BTreeSet<Source>,
}

/// Renders both versions of each cluster. `live` is the index of the cluster that has the live Services.
pub(super) fn render<'a>(
    changes: &mut [ClusterChange],
    files: [&'a Version<'a>; 2],
    live: Option<usize>,
    options: &Options,
) -> anyhow::Result<()> {
    let secrets = options.secrets.as_deref().map(yaml::read).transpose()?;
    let trusted = changes.iter().flat_map(|change| helm::sources(&change.old)).collect();
    let mut renderer = Renderer { helm: Helm::new(options), files, secrets, trusted };
    for change in changes.iter_mut().filter(|change| change.is_touched()) {
        let Some(mut contents) = change.contents.take() else { continue };
        let versions = [&change.old, &change.new];
        let is_live = live == Some(change.index) && options.services.is_none();
        let served = if is_live { served_apis(options)? } else { None };
        let flags = versions.map(|version| served.clone().unwrap_or_else(|| declared_apis(version)));
        for (id, title) in concerned(versions) {
            match renderer.both(&id, versions, &flags) {
                Ok(outputs) => {
                    change.files.extend(reinstallation(&id, versions, &outputs[0]));
                    contents.iter_mut().zip(outputs).for_each(|(it, output)| rendered::replace(it, &id, output));
                }
                Err(error) => change.notes.push(failure(&title, &error)),
            }
        }
        [change.old, change.new] = contents.map(|it| Desired::collect(it, options.cluster.namespace.as_deref()));
    }
    Ok(())
}

/// helm-controller uninstalls a release whose chart gets another name, even if the output stays the same.
fn reinstallation(id: &str, versions: [&Desired; 2], old_output: &[Document]) -> Option<Line> {
    let [old, new] = versions.map(|version| {
        let release = helm::releases_with_id(version, id).pop()?;
        let local_name = release.document.value["spec"]["chartName"].as_str();
        Some((release, local_name.unwrap_or_else(|| chart_of(&release.document, &version.entries))))
    });
    let ((old, old_chart), (Object { document, .. }, new_chart)) = old.zip(new)?;

    let is_in_place = document.value["spec"]["upgrade"]["chartNameChangeStrategy"] == "InPlaceUpdate";
    let is_reinstalled = document.kind() == "HelmRelease" && old_chart != new_chart && !is_in_place;
    let has_clients = old_output.iter().any(|object| is_load_balancer(object) || is_gateway(object))
        || pods::is_selected(versions[0], old);
    (is_reinstalled && has_clients).then(|| Line {
        place: document.place(),
        object: document.qualified_title(),
        reason: format!(
            "its chart changes from {old_chart} to {new_chart}, so Flux first uninstalls its Services and pods"
        ),
        assessment: Assessment::Harmful,
    })
}

/// A pull request chooses the text, so it must not leave its code span in Markdown.
fn failure(title: &str, error: &anyhow::Error) -> String {
    let reason = format!("{title}: {error:#}").replace(|it: char| it == '`' || it.is_control(), " ");
    let reason = String::from_iter(reason.chars().take(MAX_REASON_CHARS));
    format!("A chart was not rendered, so the plan infers its Services from its values: `{reason}`.")
}

/// The ID and title of each release that differs, or whose pods a changed load balancer may select.
fn concerned([old, new]: [&Desired; 2]) -> BTreeMap<String, String> {
    let mut rerouted = BTreeSet::new();
    for [before, after] in old.load_balancers.kept_in(&new.load_balancers) {
        let [former, spec] = [before, after].map(|version| &version.service.manifest.value["spec"]);
        if former["selector"] != spec["selector"] || former["ports"] != spec["ports"] {
            rerouted.insert(&after.service.facts.key);
        }
    }

    let mut found = BTreeMap::new();
    for (version, other) in [(old, new), (new, old)] {
        let own = Configuration::among(&version.entries);
        for release in helm::releases(version) {
            let is_read = release.is_expanded || own.has(&release.document) || is_installation(release, false);
            let is_selected = pods::selecting(version, release).any(|service| rerouted.contains(&service.facts.key));
            if !is_read && (is_selected || differs(release, version, other)) {
                found.insert(release.document.id(), release.document.qualified_title());
            }
        }
    }
    found
}

/// Whether the `other` version lacks a release of `version`, or gives Helm other input for it.
fn differs(release: &Object, version: &Desired, other: &Desired) -> bool {
    !helm::releases_with_id(other, &release.document.id()).into_iter().any(|namesake| {
        namesake.is_same(release)
            && Remote::of(namesake, other) == Remote::of(release, version)
            && values_from(namesake, other) == values_from(release, version)
    })
}

/// The repository's objects that the `valuesFrom` of a release names, and those from which a controller makes them.
fn values_from<'a>(Object { document, .. }: &Object, version: &'a Desired) -> Vec<&'a Value> {
    let mut sources = Vec::new();
    for name in items(&document.value["spec"]["valuesFrom"]).filter_map(|reference| reference["name"].as_str()) {
        for Object { document: source, .. } in version.entries.named(name, document.namespace()) {
            if ["ConfigMap", "Secret"].contains(&source.kind()) || source.secret_name() == Some(name) {
                sources.push(&source.value);
            }
        }
    }
    sources
}

impl Renderer<'_> {
    /// The output of a release in both versions. One without the other would make every object look changed.
    fn both(
        &mut self,
        id: &str,
        versions: [&Desired; 2],
        flags: &[Vec<String>; 2],
    ) -> anyhow::Result<[Vec<Document>; 2]> {
        let releases = versions.map(|version| helm::releases_with_id(version, id));
        ensure!(
            releases.iter().all(|it| it.len() <= 1),
            "several releases have this name; choose a cluster with --path"
        );
        let mut flags = flags.clone();
        if let Some((old, new)) = releases[0].first().zip(releases[1].first()) {
            // Flux and k3s run `helm upgrade`, while Argo CD and kustomize render each version as an install.
            if new.document.kind() != gitops::helm::RELEASE && differs(new, versions[1], versions[0]) {
                flags[1].push("--is-upgrade".to_owned());
            }
            for field in INSTALLER_FIELDS {
                ensure!(
                    old.document.value["spec"][field] == new.document.value["spec"][field],
                    "spec.{field} differs, and Helm's output does not show the effect"
                );
            }
            let [before, after] = [old, new].map(|release| release.variables.iter().filter(|it| it.unset.is_some()));
            ensure!(before.eq(after), "a variable without a value differs; pass its value with --vars-from");
            ensure!(
                self.secrets.is_none() || values_from(old, versions[0]) == values_from(new, versions[1]),
                "an object of spec.valuesFrom differs, and --secrets has only one version of it"
            );
        }
        let mut side = |index: usize| match releases[index].first() {
            Some(release) => self.one(index, release, versions[index], &flags[index]),
            None => Ok(Vec::new()),
        };
        Ok([side(0)?, side(1)?])
    }

    fn one(
        &mut self,
        side: usize,
        release: &Object,
        version: &Desired,
        flags: &[String],
    ) -> anyhow::Result<Vec<Document>> {
        let document = &release.document;
        ensure!(!helm::is_patched(document), "Helm does not apply its post-renderers or patches");
        let config = version.entries.find("HelmChartConfig", document.name(), document.namespace());
        ensure!(config.is_none(), "Helm does not read its HelmChartConfig");
        let values = helm::complete_values(release, version, self.secrets.as_deref())?;
        let program = self.helm.as_mut().map_err(|error| anyhow!("{error:#}"))?;
        let (mut fetch, copy) = (Fetch::new(program, &self.trusted), TempDir::new()?);
        let chart = if let Some(path) = &release.local_chart {
            let (tree, target) = (self.files[side].tree()?, copy.path().join("chart"));
            fetch.copy(&tree, &tree.root.join(path), &target)?;
            ensure!(tree.skipped_links().is_empty(), "its chart has a link that leads to no file of the repository");
            target
        } else {
            let remote = Remote::of(release, version);
            fetch.pull(&remote.context("no manifest has the URL of a Helm or OCI repository for its chart")?)?
        };
        let (namespace, name) = installed_as(document);
        let name = prefixed_name(document).unwrap_or_else(|| name.to_owned());
        let mut flags = flags.to_vec();
        flags.push(format!("--namespace={}", namespace.unwrap_or("default")));
        let template = || program.template(&name, &chart, &values, &flags);
        let output = template()?;
        ensure!(
            !output.iter().any(|it| is_any_release(it) || gitops::is_applier(it)),
            "its chart installs further releases or applications"
        );
        ensure!(
            output.iter().any(is_workload) || !pods::is_selected(version, release),
            "a load balancer may select its pods, and Helm's output shows none"
        );
        random::stable_output([output, template()?])
    }
}

/// Helm's flags for the version and the APIs of the kubeconfig's cluster.
fn served_apis(options: &Options) -> anyhow::Result<Option<Vec<String>>> {
    let Some(cluster) = options.cluster.connect_if_configured()? else { return Ok(None) };
    let mut flags = api_flags(cluster.kinds()?);
    flags.push(format!("--kube-version={}", cluster.version()?.git_version));
    Ok(Some(flags))
}

/// Helm's flags for the APIs that the manifests use or define.
fn declared_apis(version: &Desired) -> Vec<String> {
    let mut kinds = Vec::from(MONITORING_KINDS.map(|kind| ("monitoring.coreos.com/v1".to_owned(), kind.to_owned())));
    for Object { document, .. } in version.entries.iter().filter(|it| it.left_out.is_none()) {
        kinds.push((document.api_version().to_owned(), document.kind().to_owned()));
        if document.kind() == "CustomResourceDefinition" {
            let spec = &document.value["spec"];
            let (group, kind) = (text(&spec["group"]), text(&spec["names"]["kind"]));
            kinds.extend(items(&spec["versions"]).map(|it| (format!("{group}/{}", text(&it["name"])), kind.clone())));
        }
    }
    api_flags(kinds)
}

/// Charts ask for an API both with and without a kind.
fn api_flags(kinds: Vec<(String, String)>) -> Vec<String> {
    let names = kinds.into_iter().flat_map(|(api, kind)| [format!("{api}/{kind}"), api]);
    let names = BTreeSet::from_iter(names.filter(|name| helm::is_name(name)));
    names.iter().map(|name| format!("--api-versions={name}")).collect()
}
