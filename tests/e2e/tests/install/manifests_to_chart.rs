//! The move from `flux/infra/lb` to `flux/helm`, in the steps of `docs/reference/install.md`.

use anyhow::{Context, Result, ensure};
use e2e::gitops::flux::start_helm_controller;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform};
use e2e::system::site;
use serde_json::{Value, json};

use crate::install::flux::{self, SYNC_HELM};
use crate::install::release::{self, shipped};
use crate::install::{cluster, helm_release};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::helm_release_adopts_the_manifests_and_its_kustomization_follows_the_stack", adopt)];

/// Objects whose deletion would stop the announcements, lose the ledger or revoke the speakers' tokens.
const KEPT: [[&str; 2]; 6] = [
    ["crd", "loadbalancerstacks.lbstack.dev"],
    ["lbs", "lbstack"],
    ["deployment", "lbstack-operator"],
    ["serviceaccount", "lbstack-speaker"],
    ["daemonset", "lbstack-speaker"],
    ["configmap", "lbstack-configuration"],
];

fn adopt(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    flux::install_manifests(&platform)?;
    let canary = Canary::start(&platform, "canary")?;
    let before = uids(lab)?;
    let values = shipped("flux/helm/values.yaml")?.replace("192.0.2.", "192.168.33.");

    release::create_login_secret(lab, NAMESPACE)?;
    flux::patch(lab, &json!({"prune": false}))?;
    let commit = helm_release::commit(&platform, &values)?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    release_fields(lab)?;
    // Flux reads sync-helm.yaml from git, which also drops `wait`. Here a patch does both.
    let mut spec = flux::sync(SYNC_HELM)?["spec"].take();
    spec["wait"] = Value::Null;
    flux::patch(lab, &spec)?;
    platform.gitops()?.flux().reconcile(KUSTOMIZATION, DEFAULT_TIMEOUT)?;

    only_values_define_the_stack(&platform, &values)?;
    ensure!(uids(lab)? == before, "one of {KEPT:?} was deleted");
    canary.ensure_undisturbed()?;
    flux::follows_the_stack(&platform)?;
    cluster::remove(lab, || flux::delete(lab, KUSTOMIZATION))
}

fn uids(lab: &Lab) -> Result<Vec<Value>> {
    let uid = |[kind, name]: [&str; 2]| Ok(lab.get_json(&[kind, "-n", NAMESPACE, name])?["metadata"]["uid"].take());
    KEPT.into_iter().map(uid).collect()
}

/// Applies the manual's two empty objects as kustomize-controller.
fn release_fields(lab: &Lab) -> Result<()> {
    let manual = shipped("docs/reference/install.md")?;
    let objects = manual.split_once("<<EOF\n").and_then(|(_, rest)| rest.split_once("EOF"));
    let file = lab.site().directory.join("release-fields.yaml");
    site::write(
        &file,
        objects.context("docs/reference/install.md has no here-document")?.0.replace("\n   ", "\n").trim(),
    )?;
    let apply = ["apply", "--server-side", "--field-manager=kustomize-controller", "-n", NAMESPACE, "-f"];
    lab.kubectl(&[&apply[..], &[&file.display().to_string()]].concat()).map(drop)
}

/// Renames the pool. If kustomize-controller still owned the old entry, the stack would have both.
fn only_values_define_the_stack(platform: &Platform<'_>, values: &str) -> Result<()> {
    let commit = helm_release::commit(platform, &values.replace("name: lan", "name: renamed"))?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    let pools = platform.stack()?["spec"]["pools"].take();
    ensure!(pools == json!([{"name": "renamed", "addresses": ["192.168.33.240/28"]}]), "the pools are {pools}");
    Ok(())
}
