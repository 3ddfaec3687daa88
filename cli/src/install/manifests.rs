//! Builds the objects of `kustomize/base` from a copy that is compiled into the binary.

use anyhow::{Context as _, ensure};
use gitops::yaml;
use gitops::yaml::field::items;
use serde_json::Value;

use crate::cluster::installation::DEFAULT_NAMESPACE;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The image that the manifests name. `make dist` writes it as an archive.
const DEFAULT_IMAGE: &str = concat!("lbstack:", env!("CARGO_PKG_VERSION"));

macro_rules! files {
    ($($path:literal),* $(,)?) => { [$(($path, include_str!(concat!("../../../kustomize/", $path)))),*] };
}

/// The kustomizations and their resources. A test fails if one is missing here.
const FILES: &[(&str, &str)] = &files![
    "operator/kustomization.yaml",
    "operator/namespace.yaml",
    "operator/operator-rbac.yaml",
    "operator/operator-policy.yaml",
    "operator/derived-policy.yaml",
    "operator/metallb-policy.yaml",
    "operator/speaker-rbac.yaml",
    "operator/speaker-policy.yaml",
    "operator/operator.yaml",
    "components/fast-failover/kustomization.yaml",
    "components/fast-failover/policy.yaml",
    "components/fast-failover/rbac.yaml",
    "components/node-rules/kustomization.yaml",
    "components/node-rules/rbac.yaml",
];

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The image of the operator and the speakers; without a tag or digest, the tag is this version
    #[arg(long, value_name = "REF", default_value = DEFAULT_IMAGE, value_parser = image)]
    image: String,
    /// The namespace to install into
    #[arg(short, long, value_name = "NAME", default_value = DEFAULT_NAMESPACE, value_parser = namespace)]
    namespace: String,
    /// Leave out the Namespace object, so that kubectl neither relabels nor deletes a namespace that others use
    #[arg(long)]
    existing_namespace: bool,
    /// Add the permission that profile Production or spec.fastFailover.pods needs, and the policy that limits it
    #[arg(long)]
    fast_failover: bool,
    /// Add the permission that profile Production or spec.nodeRules needs: the speakers may then have the capability NET_ADMIN
    #[arg(long)]
    node_rules: bool,
}

pub(crate) fn yaml(options: &Options) -> anyhow::Result<String> {
    let mut text = format!("# The manifests of lbstack {VERSION}, printed by `lbstack manifests`.\n");
    for object in objects(options)? {
        text += "---\n";
        text += &serde_yaml::to_string(&object)?;
    }
    Ok(text)
}

/// The stack's CRD comes first, so that it is established by the time that a stack follows.
fn objects(options: &Options) -> anyhow::Result<Vec<Value>> {
    let crd = crds::schema::all().into_iter().next().context("the binary has no CRDs")?;
    let mut objects = vec![serde_json::to_value(crd)?];
    objects.extend(build("operator")?);
    if options.fast_failover {
        objects.extend(build("components/fast-failover")?);
    }
    if options.node_rules {
        objects.extend(build("components/node-rules")?);
    }
    objects.retain(|object| !options.existing_namespace || object["kind"] != "Namespace");
    objects.iter_mut().for_each(|object| substitute(object, options));
    Ok(objects)
}

/// Builds a kustomization that uses only `resources` and `labels`.
fn build(directory: &str) -> anyhow::Result<Vec<Value>> {
    let kustomization = read(&format!("{directory}/kustomization.yaml"))?.pop().unwrap_or_default();
    let mut objects = Vec::new();
    for file in items(&kustomization["resources"]).filter_map(Value::as_str) {
        objects.extend(read(&format!("{directory}/{file}"))?);
    }
    for (key, value) in items(&kustomization["labels"]).filter_map(|labels| labels["pairs"].as_object()).flatten() {
        objects.iter_mut().for_each(|object| object["metadata"]["labels"][key] = value.clone());
    }
    Ok(objects)
}

fn read(file: &str) -> anyhow::Result<Vec<Value>> {
    let (_, text) = FILES.iter().find(|(name, _)| *name == file).with_context(|| format!("{file} is not in FILES"))?;
    Ok(yaml::parse(file, text)?.into_iter().map(|document| document.value).collect())
}

/// Replaces every string that is exactly the default namespace or the default image.
fn substitute(value: &mut Value, options: &Options) {
    match value {
        Value::String(text) if text == DEFAULT_NAMESPACE => text.clone_from(&options.namespace),
        Value::String(text) if text == DEFAULT_IMAGE => text.clone_from(&options.image),
        Value::Array(items) => items.iter_mut().for_each(|item| substitute(item, options)),
        Value::Object(map) => map.values_mut().for_each(|item| substitute(item, options)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Parses the value of `--image`. The kubelet would read a missing tag as `latest`, which may be another version.
fn image(text: &str) -> anyhow::Result<String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/:@[]".contains(c);
    let last = text.rsplit('/').next().unwrap_or_default();
    ensure!(
        text.chars().all(is_allowed) && !text.contains("//") && !last.split([':', '@']).any(str::is_empty),
        "write an image as in registry.example.com/lbstack:{VERSION}, without a scheme"
    );
    Ok(if last.contains([':', '@']) { text.to_owned() } else { format!("{text}:{VERSION}") })
}

/// Parses the name of a namespace, which is a label as in RFC 1123.
pub(crate) fn namespace(text: &str) -> anyhow::Result<String> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    ensure!(
        (1..=63).contains(&text.len()) && text.chars().all(is_allowed) && text.trim_matches('-') == text,
        "a namespace has 1 to 63 lower-case letters and digits, with hyphens only between them"
    );
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests;
