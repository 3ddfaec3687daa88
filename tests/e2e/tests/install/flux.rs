//! The two ways without Helm: `flux/infra/lb` with a release's `install.yaml`, and `flux/oci`.

use anyhow::{Result, ensure};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::gitops::flux::NAMESPACE as FLUX;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, NAMESPACE, Platform};
use serde_json::{Value, json};

use crate::install::cluster;
use crate::install::release::{self, shipped};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::oci_repository_installs_the_released_manifests", oci_repository),
    ("long::kustomization_installs_the_released_install_yaml", kustomization),
    ("long::kustomization_beside_an_oci_repository_follows_the_stack", |lab| {
        with_oci_repository(lab, follows_the_stack)
    }),
];

/// The files with the Kustomization `lb` for manifests and for a HelmRelease.
const SYNC: &str = "flux/sync.yaml";
pub(crate) const SYNC_HELM: &str = "flux/sync-helm.yaml";

/// The Kustomization in one of those files.
pub(crate) fn sync(file: &str) -> Result<Value> {
    Ok(serde_yaml::from_str(&shipped(file)?)?)
}

/// Replaces the directory `infra/lb` with these files and lets Flux fetch the commit, which it returns.
pub(crate) fn commit(platform: &Platform<'_>, files: &[(&str, String)]) -> Result<String> {
    let git = platform.gitops()?.git();
    let paths: Vec<_> = files.iter().map(|(name, text)| (format!("{DIRECTORY}/{name}"), text.as_str())).collect();
    let old = git.clone_directory().join(DIRECTORY).exists().then_some((DIRECTORY, None));
    let changes: Vec<_> =
        old.into_iter().chain(paths.iter().map(|(path, text)| (path.as_str(), Some(*text)))).collect();
    let commit = git.commit("Set up the load balancer", &changes)?;
    platform.gitops()?.flux().reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    Ok(commit)
}

/// The output of `lbstack plan` for the last commit, against the cluster.
pub(crate) fn plan(platform: &Platform<'_>, flags: &[&str]) -> Result<String> {
    let mut command = platform.lab.command("lbstack");
    command.args(["plan", "HEAD~1..HEAD"]).args(flags).current_dir(platform.gitops()?.git().clone_directory());
    let output = command.output()?;
    ensure!(output.stderr.is_empty(), "lbstack plan: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Deletes a Kustomization, which prunes what it applied.
pub(crate) fn delete(lab: &Lab, name: &str) -> Result<()> {
    lab.kubectl(&["delete", "kustomization", "-n", FLUX, name, "--timeout=60s"]).map(drop)
}

pub(crate) fn stack() -> Result<String> {
    Ok(shipped("flux/infra/lb/stack.yaml")?.replace("192.0.2.", "192.168.33."))
}

fn oci_repository(lab: &Lab) -> Result<()> {
    with_oci_repository(lab, |_| Ok(()))
}

/// Installs `flux/oci`, runs `check`, and removes lbstack again.
fn with_oci_repository(lab: &Lab, check: fn(&Platform<'_>) -> Result<()>) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let commit = commit(&platform, &[("stack.yaml", stack()?)])?;
    let mut lb = sync(SYNC)?;
    lb["spec"]["dependsOn"] = json!([{"name": "lbstack"}]);
    release::create_login_secret(lab, FLUX)?;
    lab.apply(&format!("{}---\n{lb}", shipped("flux/oci/operator.yaml")?))?;
    release::create_login_secret(lab, NAMESPACE)?;
    serves_from_the_released_image(&platform, &commit)?;
    check(&platform)?;
    cluster::remove(lab, || {
        delete(lab, KUSTOMIZATION)?;
        delete(lab, "lbstack")
    })
}

fn kustomization(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    install_manifests(&platform)?;
    follows_the_stack(&platform)?;
    cluster::remove(lab, || delete(lab, KUSTOMIZATION))
}

/// Installs `flux/infra/lb`, and starts a workload on 192.168.33.240.
pub(crate) fn install_manifests(platform: &Platform<'_>) -> Result<()> {
    let files = [
        ("kustomization.yaml", shipped("flux/infra/lb/kustomization.yaml")?),
        ("install.yaml", std::fs::read_to_string(release::dist(platform.lab).join("install.yaml"))?),
        ("stack.yaml", stack()?),
    ];
    let commit = commit(platform, &files)?;
    platform.lab.apply(&shipped(SYNC)?)?;
    serves_from_the_released_image(platform, &commit)
}

/// Stops all announcements without a commit. The Kustomization must fail and name the stack, and recover with it.
pub(crate) fn follows_the_stack(platform: &Platform<'_>) -> Result<()> {
    let (lab, flux) = (platform.lab, platform.gitops()?.flux());
    let label =
        |change: &str| lab.kubectl(&["label", "nodes", "--all", &format!("{EXCLUDE_FROM_LOAD_BALANCERS}{change}")]);
    label("=")?;
    let failed = platform.wait_condition(("Ready", "False", ""), DEFAULT_TIMEOUT).and_then(|_| {
        // The shortest timeout that Flux allows. The edit also starts the next health check.
        patch(lab, &json!({"timeout": "30s", "retryInterval": "2s"}))?;
        flux.wait_message(KUSTOMIZATION, "LoadBalancerStack/lbstack-system/lbstack status", DEFAULT_TIMEOUT)
    });
    label("-")?;
    failed?;
    flux.wait_ready(KUSTOMIZATION, &platform.gitops()?.git().head()?, DEFAULT_TIMEOUT).map(drop)
}

/// Changes these fields of the Kustomization `lb`.
pub(crate) fn patch(lab: &Lab, spec: &Value) -> Result<()> {
    let patch = json!({"spec": spec}).to_string();
    lab.kubectl(&["patch", "kustomization", "-n", FLUX, KUSTOMIZATION, "--type=merge", "--patch", &patch]).map(drop)
}

fn serves_from_the_released_image(platform: &Platform<'_>, commit: &str) -> Result<()> {
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, commit, DEFAULT_TIMEOUT)?;
    let ready = platform.condition("Ready")?;
    ensure!(ready.0 == "True", "the Kustomization is Ready, and the stack is {ready:?}");
    let speakers = platform.lab.get_json(&["daemonset", "-n", NAMESPACE, "lbstack-speaker"])?;
    let image = &speakers["spec"]["template"]["spec"]["containers"][0]["image"];
    ensure!(*image == release::image(), "the speakers run {image}");
    cluster::serve(platform, "192.168.33.240", 80)
}
