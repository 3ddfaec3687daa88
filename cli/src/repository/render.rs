//! Has the real kustomize render a build whose pending transformations matter.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, anyhow, bail};
use serde_json::{Value, json};

use super::kinds::{chart_sources, is_lbstack, is_release, items, may_matter, mentions_load_balancer, references};
use super::kustomize::{Build, FILE_NAMES, Pending, Resource};
use super::tree::{Tree, absolute, normalize};
use super::{Entry, LeftOut};
use crate::finding::Finding;
use crate::input::{self, Document};

/// Flux builds with the same option.
const OPTIONS: [&str; 2] = ["--load-restrictor", "LoadRestrictionsNone"];

/// Recognizes lbstack's configuration: its objects, its release, and the ConfigMaps and Secrets that they name.
pub(super) struct Configuration {
    charts: Vec<String>,
    referenced: BTreeSet<String>,
}

impl Configuration {
    pub(super) fn among(documents: &[&Document]) -> Self {
        let mut found = Self { charts: chart_sources(documents.iter().copied()), referenced: BTreeSet::new() };
        let own = documents.iter().filter(|document| found.has(document));
        found.referenced = own.flat_map(|document| references(&document.value)).map(Into::into).collect();
        found
    }

    pub(super) fn has(&self, document: &Document) -> bool {
        is_lbstack(document)
            || is_release(document, &self.charts)
            || (["ConfigMap", "Secret"].contains(&document.kind()) && self.referenced.contains(document.name()))
    }
}

/// The input of a build: its paths, and the kustomization that Flux or Argo CD puts around them in a directory.
pub(super) struct Input<'a> {
    pub(super) paths: &'a [PathBuf],
    pub(super) wrapper: Option<(&'a Path, &'a Value)>,
}

/// Completes a build. The network is used only if lbstack's own configuration cannot be worked out without it.
///
/// # Errors
/// lbstack's configuration cannot be rendered. A Service that cannot be rendered is only left out.
pub(super) fn complete(
    tree: &Tree<'_>,
    input: &Input<'_>,
    build: &mut Build,
    configuration: &Configuration,
) -> Result<(), Finding> {
    let is_needed = |pending: &&Pending| !pending.affects_only_names || !build.needs_network;
    let own = build.resources.iter().filter(|resource| configuration.has(&resource.entry.document));
    let mut own = own.filter_map(|resource| Some((resource.pending.iter().find(is_needed)?, &resource.entry.document)));
    if let Some((cause, subject)) = own.next() {
        let describe = |error| format!("{} affects {}, but {error:#}", cause.field, subject.title());
        let rendered = render(tree, input).map_err(|error| Finding::at(cause.place.clone(), describe(error)))?;
        replace(build, rendered);
    } else if build.resources.iter().any(|resource| blocks_service(resource).is_some()) {
        let rendered =
            if build.needs_network { Err(anyhow!("rendering needs the network")) } else { render(tree, input) };
        match rendered {
            Ok(rendered) => replace(build, rendered),
            Err(error) => leave_out(build, &error),
        }
    }
    Ok(())
}

/// The transformation that keeps the address of a Service from being known.
fn blocks_service(resource: &Resource) -> Option<&Pending> {
    let pending = resource.pending.iter().find(|pending| !pending.affects_only_names);
    pending.filter(|_| mentions_load_balancer(&resource.entry.document.value))
}

fn leave_out(build: &mut Build, error: &anyhow::Error) {
    for resource in &mut build.resources {
        let reason = |cause: &Pending| format!("{} at {} affects it, but {error:#}", cause.field, cause.place);
        resource.entry.left_out = blocks_service(resource).map(reason).map(LeftOut::Unresolved);
    }
}

/// Gives each rendered object the lines of its source, or else the name of a kustomization that may have made it.
fn replace(build: &mut Build, rendered: Vec<Document>) {
    let cause = build.resources.iter().find_map(|resource| resource.pending.last()).map(|it| it.place.file.clone());
    let locate = |rendered: Document| {
        // kustomize may have added a prefix and a suffix to the name, so the longest name that fits is taken.
        let fits = |source: &&Document| source.kind() == rendered.kind() && rendered.name().contains(source.name());
        let Some(source) = build.documents().filter(fits).max_by_key(|source| source.name().len()) else {
            return Document::new(cause.as_deref().unwrap_or_default(), rendered.value);
        };
        let mut located = source.with_value(rendered.value);
        located.key_files.clone_from(&source.key_files);
        located
    };
    build.resources = rendered.into_iter().map(locate).map(Entry::new).map(Resource::new).collect();
}

fn render(tree: &Tree<'_>, input: &Input<'_>) -> anyhow::Result<Vec<Document>> {
    let scratch = tempfile::TempDir::new()?;
    let wrapper = absolute(scratch.path());
    // kustomize takes directories only by relative paths.
    let relative = |path: &Path| {
        let up = "../".repeat(wrapper.components().count() - 1);
        tree.on_disk(path).map(|path| format!("{up}{}", path.strip_prefix("/").unwrap_or(&path).display()))
    };
    let mut kustomization = json!({});
    if let Some((directory, fields)) = input.wrapper {
        kustomization = fields.clone();
        let components = items(&fields["components"]).filter_map(Value::as_str);
        kustomization["components"] =
            components.map(|name| relative(&normalize(&directory.join(name)))).collect::<Result<_, _>>()?;
    }
    kustomization["resources"] = input.paths.iter().map(|path| relative(path)).collect::<Result<_, _>>()?;
    fs::write(wrapper.join(FILE_NAMES[0]), kustomization.to_string())?;
    let text = run(&wrapper)?;
    Ok(input::parse("the output of kustomize", &text)?.into_iter().filter(may_matter).collect())
}

fn run(directory: &Path) -> anyhow::Result<String> {
    for (program, verb) in [("kustomize", "build"), ("kubectl", "kustomize")] {
        let output = match Command::new(program).arg(verb).args(OPTIONS).arg(directory).stdin(Stdio::null()).output() {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            output => output.with_context(|| format!("{program} cannot be started"))?,
        };
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        // kustomize quotes the patches and objects that it cannot handle.
        let stderr = String::from_utf8_lossy(&output.stderr);
        if stderr.to_lowercase().contains("password") {
            bail!("`{program} {verb}` failed; run it in this directory to see why");
        }
        bail!("`{program} {verb}` failed: {}", stderr.trim().lines().last().unwrap_or_default());
    }
    bail!("neither kustomize nor kubectl is installed to render it; install one of them")
}
