//! Writes the `helm template` commands that render both versions of a release.
//!
//! Values may be secret, and a plan may end up in a public comment. The commands therefore get them from `--values-of`.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, ensure};
use gitops::Object;
use gitops::helm::parameter_layer;
use gitops::substitute::values_of;
use gitops::tree::{absolute, name_of as path_name};
use gitops::yaml::Document;
use gitops::yaml::field::{items, merge, text};
use serde_json::Value;

use super::clusters::ClusterChange;
use super::revision::Version;
use crate::output::{list, quote};
use crate::repository::desired::inferred::{installed_as, prefixed_name};
use crate::repository::desired::{Desired, find};
use crate::repository::kinds::is_any_release;
use crate::repository::values::{all_values, supplies};

/// The rendered files. They are in a new directory, so that they replace none of the user's.
pub(super) const OUTPUTS: &str = r#""$out/old.yaml" "$out/new.yaml""#;
const SIDES: [&str; 2] = ["old", "new"];
/// The commands for more releases would not fit into a comment.
const MAX_RELEASES: usize = 10;
const UNREADABLE: &str =
    "some values are encrypted, cannot be parsed, or are in valuesFiles, valuesSecrets or an absent file";

/// The old and the new version, each with its objects.
pub(super) type Versions<'a> = [(&'a Version<'a>, &'a Desired); 2];

/// Writes the [`OUTPUTS`].
pub(super) struct Script {
    pub(super) command: String,
    /// What the user prepares for the command.
    pub(super) step: Option<String>,
}

/// The values of the release that [`name_of`] calls `name`.
pub(super) fn values(changes: &[ClusterChange], name: &str, secrets: Option<&[Document]>) -> anyhow::Result<Value> {
    let (mut found, is_any_touched) = (Vec::new(), changes.iter().any(ClusterChange::is_touched));
    for change in changes.iter().filter(|change| change.is_touched() || !is_any_touched) {
        for (side, version) in SIDES.into_iter().zip([&change.old, &change.new]) {
            for release in releases(version).filter(|it| name_of(side, &it.document) == name) {
                let (values, missing) = merged(release, version, secrets).with_context(|| {
                    format!("--values-of {name}: {UNREADABLE}; render the release with the tool that installs it")
                })?;
                ensure!(
                    missing.is_empty(),
                    "--values-of {name}: spec.valuesFrom: cannot read the values in {}; pass --secrets FILE with the \
                     output of `sops -d` or `kubectl get -o yaml`",
                    list(missing)
                );
                found.push(values);
            }
        }
    }
    found.dedup();
    ensure!(found.len() <= 1, "--values-of {name}: several releases have this name; choose a cluster with --path");
    found.pop().with_context(|| {
        format!("--values-of {name}: found no such release; write old:NAMESPACE/NAME or new:NAMESPACE/NAME")
    })
}

/// The values of a release, and the titles of the sources that `secrets` must add to complete them. `None` if other
/// values cannot be read. A chart that is rendered with a part of its values may lack a Service in both versions.
fn merged(release: &Object, version: &Desired, secrets: Option<&[Document]>) -> Option<(Value, Vec<String>)> {
    let (spec, namespace) = (&release.document.value["spec"], release.document.namespace());
    let given = Vec::from_iter(secrets.into_iter().flatten().cloned().map(Object::new));
    let source = |kind: &str, name: &str| {
        Some(&find(&given, kind, name, namespace).or_else(|| find(&version.entries, kind, name, namespace))?.document)
    };
    let (mut values, mut missing) = (all_values(release, source).merged, Vec::new());
    for reference in items(&spec["valuesFrom"]) {
        let [kind, name, key] = ["kind", "name", "valuesKey"].map(|field| text(&reference[field]));
        match (source(&kind, &name), reference["targetPath"].as_str()) {
            (Some(source), None) if supplies(reference, source) => {}
            // `all_values` has a placeholder here, because a plan must not print a Secret.
            (Some(source), Some(path)) if supplies(reference, source) => {
                let earlier = [source.with_value(values.clone())];
                merge(&mut values, &parameter_layer(&earlier, path, values_of(source).get(&key)?, false));
            }
            // Only the user knows whether the cluster has an optional source.
            (None, None) if reference["optional"] == true && secrets.is_some() => {}
            _ => missing.push(format!("{kind} {}/{name}", namespace.unwrap_or("default"))),
        }
    }
    let unread = [&spec["files"], &spec["valuesSecrets"], &spec["chart"]["spec"]["valuesFiles"], &values["unparsed"]];
    (unread.iter().all(|it| it.is_null()) && !values.to_string().contains("\"ENC[")).then_some((values, missing))
}

/// The commands that write the [`OUTPUTS`]; `None` unless Helm can fetch a chart for each of the objects with these
/// `titles`. `plan` is the command that reads both versions.
pub(super) fn commands(titles: &BTreeSet<&String>, versions: Versions<'_>, plan: &str) -> Option<Script> {
    let mut needed = BTreeSet::new();
    let mut commands = vec!["out=$(mktemp -d)".to_owned()];
    for (side, (files, version)) in SIDES.into_iter().zip(versions) {
        let is_about = |title: &str, Object { document, .. }: &Object| {
            [document].into_iter().chain(source(document, version)).any(|it| it.qualified_title() == title)
        };
        let wanted: Vec<_> = releases(version).filter(|it| titles.iter().any(|title| is_about(title, it))).collect();
        let is_complete = titles.iter().all(|title| wanted.iter().any(|it| is_about(title, it)));
        if !is_complete || !(1..=MAX_RELEASES).contains(&wanted.len()) {
            return None;
        }
        for (index, release) in wanted.into_iter().enumerate() {
            let (name, redirect) = (quote(&name_of(side, &release.document)), if index == 0 { ">" } else { ">>" });
            let (_, missing) = merged(release, version, None)?;
            let secrets = missing.first().map(|_| format!(" --secrets \"${{{}_SECRETS:?}}\"", side.to_uppercase()));
            needed.extend(missing);
            let chart = match release.local_chart {
                Some(_) => copy_chart(release, files, &format!("\"$out\"/{side}{index}"), &mut commands)?,
                None => chart(release, version)?,
            };
            // A plain pipe would hide a failure, and Helm would render the chart's defaults.
            commands.push(format!("values=$({plan} --values-of {name}{})", secrets.unwrap_or_default()));
            commands.push(format!(
                "printf %s \"$values\" | helm template {} -f - {redirect} \"$out/{side}.yaml\"",
                arguments(&release.document, &chart)?
            ));
        }
    }
    let step = needed.first().map(|_| {
        format!(
            "write {} of each version into a file outside the repository, for example with `sops -d` or `kubectl get -o \
             yaml`, and set OLD_SECRETS and NEW_SECRETS to their paths",
            list(needed.iter().map(|title| title.replace(|it: char| !it.is_alphanumeric() && !" /.-".contains(it), "?")))
        )
    });
    Some(Script { command: commands.join(" && "), step })
}

/// Adds the commands that copy a chart of the repository below the directory `copy`, and fetch its dependencies there.
/// Returns the path of the copied chart.
fn copy_chart(release: &Object, files: &Version<'_>, copy: &str, commands: &mut Vec<String>) -> Option<String> {
    let (spec, path) = (&release.document.value["spec"], release.local_chart.as_ref()?.to_str()?);
    let path = word(if path.is_empty() { "." } else { path })?;
    let urls = BTreeSet::from_iter(items(&spec["dependencies"]).filter_map(|it| it["repository"].as_str()));
    let part = if urls.iter().any(|url| url.starts_with("file://")) { "." } else { &path };
    let root = |path: &Path| quote(&path_name(&absolute(path)));
    let pack = |path| format!("tar -cf {copy}.tar --exclude .git -C {} {part}", root(path));
    commands.push(match files {
        Version::Commit { repository, commit, .. } => {
            format!("git -C {} archive -o {copy}.tar {} {part}", root(repository.workdir()?), commit.id())
        }
        Version::WorkingTree(repository) => pack(repository.workdir()?),
        Version::Path(path) => pack(path),
        Version::Empty => return None,
    });
    commands.push(format!("mkdir {copy} && tar -xf {copy}.tar -C {copy}"));
    let (chart, others) = (format!("{copy}/{path}"), spec["templates"].as_object()?);
    if !urls.is_empty() && !others.keys().any(|name| name.starts_with("charts/")) {
        // With a lock file, Helm fetches only from repositories that were added. The user's own list stays as it is.
        let mut flags = String::new();
        for (index, url) in
            urls.iter().filter(|it| it.starts_with("http") && others.contains_key("Chart.lock")).enumerate()
        {
            flags = format!(" --repository-config {copy}.repositories --repository-cache {copy}.cache");
            commands.push(format!("helm repo add r{index} {}{flags}", word(url)?));
        }
        commands.push(format!("helm dependency build {chart}{flags}"));
    }
    Some(chart)
}

fn releases(version: &Desired) -> impl Iterator<Item = &Object> {
    version.entries.iter().filter(|it| is_any_release(&it.document) && it.left_out.is_none())
}

fn name_of(side: &str, release: &Document) -> String {
    format!("{side}:{}/{}", release.namespace().unwrap_or("default"), release.name())
}

fn reference(release: &Document) -> &Value {
    let spec = &release.value["spec"];
    spec.get("chartRef").unwrap_or(&spec["chart"]["spec"]["sourceRef"])
}

/// The HelmRepository or OCIRepository of a HelmRelease.
fn source<'a>(release: &Document, version: &'a Desired) -> Option<&'a Document> {
    let field = |name: &str| reference(release)[name].as_str();
    Some(&find(&version.entries, field("kind")?, field("name")?, field("namespace").or(release.namespace()))?.document)
}

fn arguments(document: &Document, chart: &str) -> Option<String> {
    let (namespace, name) = installed_as(document);
    let name = word(prefixed_name(document).as_deref().unwrap_or(name))?;
    Some(format!("{name} {chart} -n {}", word(namespace.unwrap_or("default"))?))
}

/// The arguments that name a chart, its repository and its version.
fn chart(Object { document, applied_by, .. }: &Object, version: &Desired) -> Option<String> {
    let (spec, reference) = (&document.value["spec"], reference(document));
    let source = source(document, version).map_or(&Value::Null, |it| &it.value["spec"]);
    let (fields, pin) = (spec["chart"].get("spec").unwrap_or(spec), &source["ref"]);
    let number = [&fields["version"], &pin["semver"], &pin["tag"]].into_iter().find(|it| !it.is_null());
    let number = number.map(|it| format!(" --version {}", quote(&text(it)))).unwrap_or_default();
    if reference["kind"] == "OCIRepository" {
        let digest = pin["digest"].as_str().map(|it| quote(&format!("@{it}")));
        return Some(word(source["url"].as_str()?)? + &digest.unwrap_or(number));
    }
    let chart = fields["chart"].as_str().filter(|_| reference.is_null() || reference["kind"] == "HelmRepository")?;
    let appliers = version.entries.iter().filter(|it| applied_by.as_deref() == Some(&*it.document.id()));
    let argo = appliers.flat_map(|it| gitops::sources(&it.document)).find(|it| it.value["chart"] == chart);
    let urls = [&source["url"], &spec["repo"], &spec["options"]["repo"]]
        .into_iter()
        .chain(argo.iter().map(|it| &it.value["repoURL"]));
    let location = match urls.filter_map(Value::as_str).find(|url| word(url).is_some()) {
        Some(url) if url.starts_with("http") => format!("{} --repo {}", word(chart)?, quote(url)),
        Some(url) => word(&format!("oci://{}/{chart}", url.trim_start_matches("oci://").trim_end_matches('/')))?,
        None if chart.contains("://") => word(chart)?,
        None => {
            let (name, namespace) =
                (word(reference["name"].as_str()?)?, word(reference["namespace"].as_str().or(document.namespace())?)?);
            format!(
                "{} --repo \"$(kubectl get helmrepository {name} -n {namespace} -o 'jsonpath={{.spec.url}}')\"",
                word(chart)?
            )
        }
    };
    Some(location + &number)
}

/// One argument. A pull request chooses the text, so it must not be a flag. A URL must not have credentials.
fn word(text: &str) -> Option<String> {
    (!text.starts_with('-') && !text.contains(['@', '?'])).then(|| quote(text))
}
