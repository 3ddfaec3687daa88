//! Bad commits and their fixes, with the timeouts of `flux/`. Each health check ends long before its timeout, so no fix
//! waits for one, and Flux never fails the fix.

use anyhow::{Context as _, Result, ensure};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::gitops::flux::{NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, NAMESPACE, Platform};
use e2e::wait::until;
use serde_json::Value;

use crate::install::flux::{self, SYNC_HELM};
use crate::install::from_git::approval_id;
use crate::install::release::{self, shipped};
use crate::install::{cluster, helm_release};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("held_commit_keeps_the_privileges_and_its_approval_never_fails", |lab| with_helm_release(lab, hold_and_approve)),
    ("long::helm_release_fails_each_bad_commit_early_and_never_its_fix", |lab| with_helm_release(lab, bad_values)),
    ("long::kustomization_fails_a_dead_router_early_and_never_its_fix", kustomization),
];

const VALUES: &str = "stack:
  profile: Production
  pools: [{name: lan, addresses: [192.168.33.240/29]}]
";
/// No router has this address of the lab's segment.
const PEER: &str = "  bgpPeers: [{name: router, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}]\n";

fn with_helm_release(lab: &Lab, check: fn(&Platform<'_>) -> Result<()>) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    let commit = helm_release::commit(&platform, VALUES)?;
    lab.apply(&shipped(SYNC_HELM)?)?;
    release::create_login_secret(lab, NAMESPACE)?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT * 2)?;
    check(&platform)
}

fn hold_and_approve(platform: &Platform<'_>) -> Result<()> {
    let workloads = generations(platform.lab)?;
    let held = VALUES.replace("Production", "Recommended");
    fails(platform, "values.yaml", &held)?;
    let (_, _, message) = platform.condition("Stalled")?;
    ensure!(message.contains("stack.approved") && !message.contains("spec."), "{message}");
    ensure!(privileges(platform.lab) == [true; 3], "a held commit took privileges");
    ensure!(generations(platform.lab)? == workloads, "a held commit rolled out pods");

    let approved = format!("{held}  approved: {}\n", approval_id(&message)?);
    succeeds(platform, "values.yaml", &approved)?;
    succeeds(platform, "values.yaml", &held)?;
    ensure!(privileges(platform.lab) == [false; 3], "the privileges have outlasted their use");
    Ok(())
}

fn bad_values(platform: &Platform<'_>) -> Result<()> {
    let workloads = generations(platform.lab)?;
    fails(platform, "values.yaml", "{}")?;
    ensure!(privileges(platform.lab) == [true; 3], "values without a stack took privileges");
    succeeds(platform, "values.yaml", VALUES)?;
    ensure!(generations(platform.lab)? == workloads, "values without a stack rolled out pods");

    let recommended = VALUES.replace("Production", "Recommended");
    fails(platform, "values.yaml", &format!("{VALUES}spec: {{approved: change-0}}\n"))?;
    fails(platform, "values.yaml", &recommended)?;
    let id = approval_id(&platform.condition("Stalled")?.2)?.to_owned();
    succeeds(platform, "values.yaml", &format!("{recommended}  approved: {id}\n"))?;

    fails(platform, "values.yaml", &format!("{recommended}{PEER}"))?;
    succeeds(platform, "values.yaml", &recommended)?;
    fails_without_a_commit(platform)
}

fn kustomization(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    flux::install_manifests(&platform)?;
    let stack = flux::stack()? + "  l2Advertisements: [{name: lan}]\n";
    fails(&platform, "stack.yaml", &format!("{stack}{PEER}"))?;
    ensure!(platform.condition("Reconciling")?.1 == "ProgressDeadlineExceeded", "the commit failed for another reason");
    succeeds(&platform, "stack.yaml", &stack)?;
    fails_without_a_commit(&platform)
}

/// While the stack is broken, Flux's periodic check would keep every commit waiting.
fn fails_without_a_commit(platform: &Platform<'_>) -> Result<()> {
    let (lab, gitops) = (platform.lab, platform.gitops()?);
    lab.kubectl(&["label", "nodes", "--all", &format!("{EXCLUDE_FROM_LOAD_BALANCERS}=")])?;
    platform.wait_condition(("Ready", "False", ""), DEFAULT_TIMEOUT)?;
    let commit = fails(platform, "notes.txt", "This file is not applied.")?;
    lab.kubectl(&["label", "nodes", "--all", &format!("{EXCLUDE_FROM_LOAD_BALANCERS}-")])?;
    gitops.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT).map(drop)
}

/// Commits a file, and waits until its health check has failed. Returns the commit.
fn fails(platform: &Platform<'_>, file: &str, text: &str) -> Result<String> {
    let commit = helm_release::push(platform, &format!("{DIRECTORY}/{file}"), text)?;
    until("the health check to fail", DEFAULT_TIMEOUT * 2, || {
        let results = results(platform.lab, &commit)?;
        ensure!(results == ["HealthCheckFailed"], "{results:?}");
        Ok(())
    })?;
    platform.lab.log(format_args!("Flux has failed {text:?}"));
    Ok(commit)
}

/// Commits a file, and checks that Flux reports nothing but its success.
fn succeeds(platform: &Platform<'_>, file: &str, text: &str) -> Result<()> {
    let commit = helm_release::push(platform, &format!("{DIRECTORY}/{file}"), text)?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT * 2)?;
    let stack = platform.stack()?;
    ensure!(
        stack["status"]["lastReadyGeneration"] == stack["metadata"]["generation"],
        "Flux is Ready before the stack"
    );
    let results = results(platform.lab, &commit)?;
    ensure!(results == ["ReconciliationSucceeded"], "Flux has reported {results:?} for {text:?}");
    platform.lab.log(format_args!("Flux has applied {text:?}"));
    Ok(())
}

/// Each distinct result that the Kustomization has had for a commit.
fn results(lab: &Lab, commit: &str) -> Result<Vec<Value>> {
    let kustomization = lab.get_json(&["kustomization", "-n", FLUX, KUSTOMIZATION])?;
    let history = kustomization["status"]["history"].as_array().context("the Kustomization has no history")?;
    let of_commit = history.iter().filter(|entry| entry["metadata"]["revision"].to_string().contains(commit));
    Ok(of_commit.map(|entry| entry["lastReconciledStatus"].clone()).collect())
}

/// Whether each object exists with which the chart grants or limits a privilege.
fn privileges(lab: &Lab) -> [bool; 3] {
    [
        "rolebinding/lbstack-node-rules",
        "clusterrolebinding/lbstack-fast-failover",
        "validatingadmissionpolicybinding/lbstack-fast-failover",
    ]
    .map(|object| lab.get_json(&[object, "-n", NAMESPACE]).is_ok())
}

fn generations(lab: &Lab) -> Result<String> {
    let workloads = ["daemonset/lbstack-speaker", "deployment/lbstack-operator"];
    lab.kubectl(
        &[&["get", "-n", NAMESPACE, "--output=jsonpath={.items[*].metadata.generation}"][..], &workloads].concat(),
    )
}
