//! Writes the `helm template` commands that render both versions of a release.
//!
//! Values may be secret, and a plan may end up in a public comment. The commands therefore get them from `--values-of`.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use gitops::Object;
use gitops::yaml::Document;
use gitops::yaml::field::text;
use serde_json::Value;

use super::clusters::ClusterChange;
use crate::output::quote;
use crate::repository::desired::inferred::{installed_as, prefixed_name};
use crate::repository::desired::{Desired, find};
use crate::repository::kinds::is_any_release;
use crate::repository::values::all_values;

/// The rendered files. They are in a new directory, so that they replace none of the user's.
pub(super) const OUTPUTS: &str = r#""$out/old.yaml" "$out/new.yaml""#;
const SIDES: [&str; 2] = ["old", "new"];
/// The commands for more releases would not fit into a comment.
const MAX_RELEASES: usize = 10;

/// The values of the release that [`name_of`] calls `name`.
pub(super) fn values(changes: &[ClusterChange], name: &str) -> anyhow::Result<Value> {
    let (mut found, is_any_touched) = (Vec::new(), changes.iter().any(ClusterChange::is_touched));
    for change in changes.iter().filter(|change| change.is_touched() || !is_any_touched) {
        for (side, version) in SIDES.into_iter().zip([&change.old, &change.new]) {
            for release in releases(version).filter(|it| name_of(side, &it.document) == name) {
                let namespace = release.document.namespace();
                found.push(
                    all_values(release, |kind, name| Some(&find(&version.entries, kind, name, namespace)?.document))
                        .merged,
                );
            }
        }
    }
    found.dedup();
    ensure!(found.len() <= 1, "--values-of {name}: several releases have this name; choose a cluster with --path");
    found.pop().with_context(|| {
        format!("--values-of {name}: found no such release; write old:NAMESPACE/NAME or new:NAMESPACE/NAME")
    })
}

/// The commands that write the [`OUTPUTS`]; `None` unless Helm can fetch a chart for each of the objects with these
/// `titles`. `plan` is the command that reads both versions.
pub(super) fn commands(titles: &BTreeSet<&String>, versions: [&Desired; 2], plan: &str) -> Option<String> {
    let mut commands = vec!["out=$(mktemp -d)".to_owned()];
    for (side, version) in SIDES.into_iter().zip(versions) {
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
            // A plain pipe would hide a failure, and Helm would render the chart's defaults.
            commands.push(format!("values=$({plan} --values-of {name})"));
            commands.push(format!(
                "printf %s \"$values\" | helm template {} -f - {redirect} \"$out/{side}.yaml\"",
                arguments(release, version)?
            ));
        }
    }
    Some(commands.join(" && "))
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

fn arguments(release: &Object, version: &Desired) -> Option<String> {
    let (document, spec) = (&release.document, &release.document.value["spec"]);
    // The merged values would be incomplete.
    if [&spec["files"], &spec["set"], &spec["chart"]["spec"]["valuesFiles"]].iter().any(|it| !it.is_null()) {
        return None;
    }
    let (namespace, name) = installed_as(document);
    let name = word(prefixed_name(document).as_deref().unwrap_or(name))?;
    Some(format!("{name} {} -n {}", chart(release, version)?, word(namespace.unwrap_or("default"))?))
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
