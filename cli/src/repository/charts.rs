//! Renders releases with the real Helm, for `plan`, `validate` and `convert`. The repository's own charts need no network.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, ensure};
use gitops::tree::Tree;
use gitops::yaml::Document;
use gitops::yaml::field::{items, text};
use gitops::{Contents, Object, helm};
use tempfile::TempDir;

use self::fetch::Fetch;
use self::inputs::{Remote, Source};
use self::program::{Helm, Values};
use super::desired::Desired;
use super::finding::Finding;
use super::kinds::{CHART, is_installation, is_workload};
use super::services::inferred::{has_unknown_values, installed_as, prefixed_name};
use super::text::{may_request, mentions_service};

mod fetch;
pub(crate) mod inputs;
pub(crate) mod output;
mod program;
mod random;

/// Charts refuse to render a monitor without these. Another chart usually installs them, so no manifest shows them.
const MONITORING_KINDS: [&str; 3] = ["ServiceMonitor", "PodMonitor", "PrometheusRule"];
const MAX_REASON_CHARS: usize = 400;

#[derive(Default)]
pub(crate) struct Settings {
    /// The sources that Helm may contact; `None` if it may download nothing.
    pub(crate) trusted: Option<BTreeSet<Source>>,
    /// The file with the logins to OCI registries.
    pub(crate) logins: Option<PathBuf>,
    /// The Secrets and ConfigMaps that the repository encrypts or lacks.
    pub(crate) secrets: Option<Vec<Document>>,
    /// The user has passed variables, which may be secret.
    pub(crate) has_variables: bool,
}

pub(crate) struct Renderer {
    helm: anyhow::Result<Helm>,
    pub(crate) settings: Settings,
}

/// One release of one version.
pub(crate) struct Job<'a, 'repo> {
    pub(crate) release: &'a Object,
    pub(crate) version: &'a Desired,
    /// Opens the version's files. Each chart needs its own record of the links that were not followed.
    pub(crate) tree: &'a dyn Fn() -> anyhow::Result<Tree<'repo>>,
    pub(crate) flags: &'a [String],
    /// The output will be compared with another, so a second run must show what the chart decides at random.
    pub(crate) is_compared: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Output {
    pub(crate) objects: Vec<Document>,
    /// Why the cluster may get other load balancers or pods than these.
    pub(crate) gap: Option<&'static str>,
}

impl Renderer {
    pub(crate) fn new(settings: Settings) -> Self {
        Self { helm: Helm::new(&settings), settings }
    }

    pub(crate) fn render(
        &mut self,
        &Job { release, version, tree, flags, is_compared }: &Job<'_, '_>,
    ) -> anyhow::Result<Output> {
        let document = &release.document;
        let config = version.entries.find("HelmChartConfig", document.name(), document.namespace());
        ensure!(config.is_none(), "Helm does not read its HelmChartConfig");
        ensure!(!has_unknown_values(release, &version.entries), "another chart may install it with other values");
        let values = inputs::complete_values(release, version, self.settings.secrets.as_deref())?;
        let program = self.helm.as_mut().map_err(|error| anyhow!("{error:#}"))?;
        let (mut fetch, copy) = (Fetch::new(program, self.settings.trusted.as_ref()), TempDir::new()?);
        let chart = if let Some(path) = &release.local_chart {
            let (tree, target) = (tree()?, copy.path().join("chart"));
            fetch.copy(&tree, &tree.root.join(path), &target)?;
            ensure!(tree.skipped_links().is_empty(), "its chart has a link that leads to no file of the repository");
            target
        } else {
            let remote = Remote::of(release, version);
            fetch.pull(&remote.context("no manifest has the URL of a Helm or OCI repository for its chart")?)?
        };

        let (namespace, name) = installed_as(document);
        let name = stand_in(&prefixed_name(document).unwrap_or_else(|| name.to_owned()));
        let flags = [flags, &[format!("--namespace={}", stand_in(namespace.unwrap_or("default")))]].concat();
        let has_secret = items(&document.value["spec"]["valuesFrom"]).any(|source| source["kind"] == "Secret")
            || redaction::is_mentioned_in(&values.to_string());
        let template = || program.template(&name, &chart, &Values { content: &values, has_secret }, &flags);
        let first = template()?;
        let second = if is_compared { template()? } else { first.clone() };
        let objects = random::stable_output([first, second])?;
        Ok(Output { gap: gap(release, version, &objects), objects })
    }

    /// Renders each of the repository's own charts once. Returns the outputs by the ID of their release, and a warning for
    /// each chart that has failed.
    pub(crate) fn render_own<'repo>(
        &mut self,
        contents: &Contents,
        tree: &dyn Fn() -> anyhow::Result<Tree<'repo>>,
    ) -> (Vec<(String, Output)>, Vec<Finding>) {
        let (mut outputs, mut warnings) = (Vec::new(), Vec::new());
        if !contents.objects.iter().any(has_own_chart) {
            return (outputs, warnings);
        }

        let version = &Desired::collect(contents.clone(), None);
        let flags = &declared_apis(version);
        for release in inputs::releases(version).filter(|it| has_own_chart(it) && !is_read(it, version)) {
            match self.render(&Job { release, version, tree, flags, is_compared: false }) {
                Ok(output) => outputs.push((release.document.id(), output)),
                Err(error) => {
                    // Only `plan` has the flags that the rest of a message names.
                    let reason = one_line(format!("{error:#}").split("; pass --").next().unwrap_or_default());
                    let message = format!("the Services of its templates were not read: {reason}");
                    let finding = Finding::at(release.document.place(), message).into_warning();
                    warnings.push(Finding { object: release.document.qualified_title(), ..finding });
                }
            }
        }
        (outputs, warnings)
    }
}

/// Whether a release has templates in the repository, and they are not rendered yet. lbstack's own chart is read by its
/// values, also as a dependency.
pub(crate) fn has_own_chart(release: &Object) -> bool {
    !release.is_expanded && helm::has_templates(release) && helm::dependencies(release).all(|(name, _)| name != CHART)
}

/// Whether the objects of a release are known without Helm.
pub(crate) fn is_read(release: &Object, version: &Desired) -> bool {
    release.is_expanded || version.configuration.has(&release.document) || is_installation(release, false)
}

/// A pull request chooses the text, so it must not leave its code span in Markdown.
pub(crate) fn one_line(reason: &str) -> String {
    reason.chars().take(MAX_REASON_CHARS).map(|it| if it == '`' || it.is_control() { ' ' } else { it }).collect()
}

/// A valid name for a template that an ApplicationSet has left unevaluated. It changes when the template does.
fn stand_in(name: &str) -> String {
    if !name.contains("{{") {
        return name.to_owned();
    }
    format!("unknown-{:x}", BuildHasherDefault::<DefaultHasher>::default().hash_one(name))
}

fn gap(release: &Object, version: &Desired, objects: &[Document]) -> Option<&'static str> {
    let is_selected = version.load_balancers.selecting(release, &version.entries).next().is_some();
    let is_patched = inputs::is_patched(&release.document) || release.bases().next().is_some();
    let patches_matter = || {
        is_selected
            || objects.iter().any(output::holds_address)
            || mentions_service(&release.document.value["spec"]["postRenderers"].to_string())
            || release.bases().any(may_request)
    };
    if objects.iter().any(output::installs_more) {
        Some("its chart installs further releases or applications")
    } else if is_patched && patches_matter() {
        Some("Helm does not apply its post-renderers or patches")
    } else if is_selected && !objects.iter().any(is_workload) {
        Some("a load balancer may select its pods, and Helm's output shows none")
    } else {
        None
    }
}

/// Helm's flags for the APIs that the manifests use or define.
pub(crate) fn declared_apis(version: &Desired) -> Vec<String> {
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
pub(crate) fn api_flags(kinds: Vec<(String, String)>) -> Vec<String> {
    let names = kinds.into_iter().flat_map(|(api, kind)| [format!("{api}/{kind}"), api]);
    let names = BTreeSet::from_iter(names.filter(|name| inputs::is_name(name)));
    names.iter().map(|name| format!("--api-versions={name}")).collect()
}
