//! The stack's lifecycle in git: repeated reconciles, renaming, moving, deletion and restoration.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::gitops::flux::Delivery;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::definitions;
use e2e::platform::service::ALLOCATED;
use e2e::platform::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, NAMESPACE, Platform, STACK, spec, workload};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::forced_kustomization_reconciles_change_no_object", forced_reconciles_change_nothing),
    ("long::recreating_renaming_or_moving_the_stack_changes_no_announcement", stack_moved),
    (
        "long::deleting_the_directory_keeps_the_ledger_and_reverting_restores_every_address",
        directory_deleted_and_restored,
    ),
];

/// Time until the deletion is reverted. A person would need longer, but lbstack is not running meanwhile, so a longer
/// wait would test nothing more.
const REVERT_DELAY: Duration = Duration::from_secs(5);
/// Longer than any write delay in lbstack. The longest is the 10 s debounce of announcement problems.
const QUIET_PERIOD: Duration = Duration::from_secs(12);

fn forced_reconciles_change_nothing(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let flux = platform.gitops()?.flux();
    flux.reconcile(KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    let before = settled_versions(&platform)?;
    for _ in 0..10 {
        flux.reconcile(KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    }
    let after = versions(&platform)?;
    ensure!(before.len() > 10, "only {before:?}");
    let changed: Vec<_> = after.iter().filter(|(object, version)| before.get(*object) != Some(version)).collect();
    ensure!(changed.is_empty() && before.len() == after.len(), "changed: {changed:?}, before: {before:?}");
    Ok(())
}

/// Kubernetes updates the status of these kinds when a pod's probe is slow, so their `resourceVersion` changes without
/// a write by lbstack.
const WITH_PODS: [&str; 3] = ["DaemonSet", "Deployment", "PodDisruptionBudget"];

/// Returns the generation and `resourceVersion` of every object in Flux's and the stack's inventories. For
/// [`WITH_PODS`], the metadata replaces the version.
fn versions(platform: &Platform<'_>) -> Result<BTreeMap<String, String>> {
    let kustomization = serde_json::to_value(platform.gitops()?.flux().get("Kustomization", KUSTOMIZATION)?)?;
    let applied = kustomization["status"]["inventory"]["entries"].as_array().cloned().unwrap_or_default();
    let children = platform.stack()?["status"]["inventory"]["entries"].as_array().cloned().unwrap_or_default();
    let mut versions = BTreeMap::new();
    for entry in applied.iter().chain(&children) {
        let id = entry["id"].as_str().context("an entry without id")?;
        let [namespace, name, group, kind] = id.splitn(4, '_').collect::<Vec<_>>()[..] else { continue };
        let resource = if group.is_empty() { kind.to_owned() } else { format!("{kind}.{group}") };
        let object = platform.lab.get_json(&[&resource, name, "-n", namespace])?;
        let metadata = &object["metadata"];
        let version = metadata["resourceVersion"].clone();
        let version = if WITH_PODS.contains(&kind) { without_version(metadata.clone()) } else { version };
        let version = format!("{} {version}", metadata["generation"]);
        versions.insert(format!("{} {}", object["kind"], metadata["name"]), version);
    }
    Ok(versions)
}

/// Keeps only the metadata that a status write does not change.
fn without_version(mut metadata: Value) -> Value {
    metadata["resourceVersion"] = Value::Null;
    metadata["managedFields"] = Value::Null;
    metadata
}

/// Waits until the versions stop changing, and returns them.
fn settled_versions(platform: &Platform<'_>) -> Result<BTreeMap<String, String>> {
    platform.wait_operators()?;
    platform.wait_speakers()?;
    platform.wait_idle(QUIET_PERIOD)?;
    until("the objects to stop changing", DEFAULT_TIMEOUT, || {
        let before = versions(platform)?;
        std::thread::sleep(Duration::from_secs(1));
        ensure!(versions(platform)? == before, "they still change");
        Ok(before)
    })
}

fn stack_moved(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let (git, flux) = (platform.gitops()?.git(), platform.gitops()?.flux());
    let canary = Canary::start(&platform, "moving")?;
    let before = platform.active_configuration()?;

    lab.kubectl(&["delete", "lbs", "-n", NAMESPACE, "lbstack", "--wait=true"])?;
    // Well within the time for which speakers outlive their stack, even on a busy machine.
    std::thread::sleep(Duration::from_secs(2));
    flux.reconcile(KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    platform.wait_settled(DEFAULT_TIMEOUT).context("deleted and recreated")?;

    let file = format!("{DIRECTORY}/stack.yaml");
    let renamed = STACK.replace("name: lbstack\n", "name: edge\n");
    ensure!(renamed != STACK, "STACK no longer contains the name that this test replaces");
    let commit = git.commit("Rename the stack", &[(&file, Some(&renamed))])?;
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT).context("renamed")?;
    wait_only(&platform, "edge")?;

    // Move the stack to another Kustomization, under its original name.
    let list = e2e::platform::KUSTOMIZATION_FILE.replace("  - stack.yaml\n", "");
    let moved = [
        ("infra/edge/stack.yaml".to_owned(), Some(STACK)),
        (file.clone(), None),
        (format!("{DIRECTORY}/kustomization.yaml"), Some(list.as_str())),
    ];
    let moved: Vec<_> = moved.iter().map(|(path, text)| (path.as_str(), *text)).collect();
    let commit = git.commit("Move the stack", &moved)?;
    flux.reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    flux.deliver(&Delivery::new("edge", "./infra/edge"))?;
    flux.wait_ready("edge", &commit, DEFAULT_TIMEOUT).context("moved")?;
    flux.wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    wait_only(&platform, "lbstack")?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;

    // Move it back.
    let list = e2e::platform::KUSTOMIZATION_FILE;
    let back =
        [("infra/edge".to_owned(), None), (file, Some(STACK)), (format!("{DIRECTORY}/kustomization.yaml"), Some(list))];
    let back: Vec<_> = back.iter().map(|(path, text)| (path.as_str(), *text)).collect();
    let commit = git.commit("Move the stack back", &back)?;
    lab.kubectl(&["delete", "kustomization", "-n", "flux-system", "edge", "--wait=true", "--timeout=60s"])?;
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT).context("moved back")?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    let after = platform.active_configuration()?;
    ensure!((after.number, &after.digest) == (before.number, &before.digest), "{before:?} became {after:?}");
    canary.ensure_undisturbed()
}

/// Waits until `name` is the only stack and is Ready.
fn wait_only(platform: &Platform<'_>, name: &str) -> Result<()> {
    until(&format!("{name} to be the only stack, and Ready"), DEFAULT_TIMEOUT, || {
        let stacks = platform.lab.get_json(&["lbs", "-n", NAMESPACE])?;
        let stacks = stacks["items"].as_array().context("no list")?;
        ensure!(stacks.len() == 1 && stacks[0]["metadata"]["name"] == name, "{} stacks", stacks.len());
        ensure!(e2e::platform::condition(&stacks[0], "Ready").0 == "True", "{}", stacks[0]["status"]);
        Ok(())
    })
}

/// Prunes and restores lbstack twice. The second time, the CRD and the namespace are deleted too, and the objects return
/// in a different order.
fn directory_deleted_and_restored(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    lab.apply(&workload::manifest(&[workload::namespace("restored"), workload::deployment("restored", "c", 2)]))?;
    for name in ["a", "b", "c"] {
        lab.apply(&workload::service("restored", name).to_string())?;
        platform.wait_address("restored", name, DEFAULT_TIMEOUT)?;
    }
    // Leave a gap in the pool: allocating from scratch in order of age would now give different addresses.
    platform.delete_service("restored", "a")?;
    hold_address_of_removed_pool(&platform)?;
    let held =
        || ["b", "c", "drained"].iter().map(|name| platform.addresses("restored", name)).collect::<Result<Vec<_>>>();
    let before = held()?;
    let children = children(&platform)?;
    for (order, away) in [(Order::AsCommitted, REVERT_DELAY), (Order::OneFileStackFirst, Duration::ZERO)] {
        let deletion = prune(&platform)?;
        if matches!(order, Order::OneFileStackFirst) {
            definitions::delete(lab, "loadbalancerstacks.lbstack.dev")?;
            definitions::wait_ours_gone(lab)?;
            lab.kubectl(&["delete", "namespace", NAMESPACE, "--timeout=60s"])?;
        }
        ensure!(held()? == before, "a Service lost its address when the stack was deleted");
        std::thread::sleep(away);
        bring_back(&platform, &deletion, order).with_context(|| format!("{order:?}"))?;
        platform.wait_settled(DEFAULT_TIMEOUT)?;
        ensure!(held()? == before, "{order:?}: {before:?} became {:?}", held()?);
        until("the same objects to be recreated", DEFAULT_TIMEOUT, || {
            let again = self::children(&platform)?;
            ensure!(again == children, "{order:?} creates different objects: {children:?} and {again:?}");
            Ok(())
        })?;
        for addresses in &before[1..] {
            let url = format!("http://{}/", addresses.first().context("no address")?);
            until(&format!("an answer from {url}"), DEFAULT_TIMEOUT, || lab.client().pod_behind(&url))?;
        }
    }
    leave_as_installed(&platform)?;
    let names = ["b", "c", "drained"].map(|name| format!("restored/{name}"));
    lab.observers().declare(|declared| declared.changes.extend(names));
    lab.remove_namespace("restored")?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// Creates a Service that holds an address of a removed pool. Once the stack is gone, only the Service's status records
/// that pool.
fn hold_address_of_removed_pool(platform: &Platform<'_>) -> Result<()> {
    let mut with_another = spec::usual();
    let another = json!({"name": "removed", "addresses": ["192.168.33.246"]});
    with_another["pools"] = json!([spec::usual_pool(), another]);
    platform.replace_spec_and_wait(&with_another)?;
    let mut service = workload::service("restored", "drained");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "removed"});
    service["spec"]["selector"] = json!({"app": "c"});
    platform.lab.apply(&service.to_string())?;
    platform.wait_address("restored", "drained", DEFAULT_TIMEOUT)?;
    platform.restore()?;
    platform.wait_reason(("restored", "drained"), ALLOCATED, "Draining")?;
    let message = platform.wait_condition(("Draining", "True", "HoldersRemain"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains("1 of pool removed (removed), by restored/drained"), "{message}");
    Ok(())
}

/// Restores the usual layout of two files.
fn leave_as_installed(platform: &Platform<'_>) -> Result<()> {
    let list = e2e::platform::KUSTOMIZATION_FILE;
    let files = [
        (format!("{DIRECTORY}/all.yaml"), None),
        (format!("{DIRECTORY}/.keep"), None),
        (format!("{DIRECTORY}/stack.yaml"), Some(STACK)),
        (format!("{DIRECTORY}/kustomization.yaml"), Some(list)),
    ];
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), *text)).collect();
    let commit = platform.gitops()?.git().commit("Two files again", &files)?;
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT).map(drop)
}

#[derive(Clone, Copy, Debug)]
enum Order {
    /// Restored by reverting the deletion.
    AsCommitted,
    /// All in one file without a kustomization.yaml, the stack at its beginning and its CRD at its end.
    OneFileStackFirst,
}

/// Returns the active configuration's digest and the IDs in the stack's inventory.
fn children(platform: &Platform<'_>) -> Result<(String, Vec<String>)> {
    let stack = platform.stack()?;
    let entries = stack["status"]["inventory"]["entries"].as_array().cloned().unwrap_or_default();
    let mut ids: Vec<_> = entries.iter().filter_map(|entry| entry["id"].as_str()).map(str::to_owned).collect();
    ids.sort_unstable();
    Ok((platform.active_configuration()?.digest, ids))
}

/// Deletes the directory, checks that Flux prunes the operator but not the ledger, and returns the commit.
fn prune(platform: &Platform<'_>) -> Result<String> {
    let lab = platform.lab;
    let git = platform.gitops()?.git();
    // Flux treats a missing directory as an error and prunes nothing.
    let keep = format!("{DIRECTORY}/.keep");
    let deletion = git.commit("Remove the load balancer", &[(DIRECTORY, None), (&keep, Some(""))])?;
    platform.gitops()?.flux().reconcile_source(&deletion, DEFAULT_TIMEOUT)?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &deletion, DEFAULT_TIMEOUT)?;
    until("the operator to be gone", DEFAULT_TIMEOUT, || {
        let pods =
            lab.kubectl(&["get", "pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator", "-o", "name"])?;
        ensure!(pods.trim().is_empty(), "still there: {pods}");
        Ok(())
    })?;
    for owner in [["namespace", NAMESPACE], ["crd", "loadbalancerstacks.lbstack.dev"]] {
        ensure!(lab.get_json(&owner)?["metadata"]["deletionTimestamp"].is_null(), "Flux is deleting {owner:?}");
    }
    let ledger = lab.get_json(&["configmap", "-n", NAMESPACE, "lbstack-ledger"])?["data"].to_string();
    ensure!(ledger.contains("restored/a "), "the ledger has {ledger}");
    let cluster = ["get", "clusterroles,clusterrolebindings,validatingadmissionpolicies", "-o", "name"];
    let left = lab.kubectl(&cluster)?;
    let left: Vec<_> = left.lines().filter(|name| name.contains("lbstack")).collect();
    ensure!(left.is_empty(), "left behind: {left:?}");
    Ok(deletion)
}

fn bring_back(platform: &Platform<'_>, deletion: &str, order: Order) -> Result<()> {
    let git = platform.gitops()?.git();
    let commit = match order {
        Order::AsCommitted => git.revert(deletion)?,
        Order::OneFileStackFirst => {
            let file = platform.one_file_stack_first()?;
            git.commit("All in one file", &[(&format!("{DIRECTORY}/all.yaml"), Some(&file))])?
        }
    };
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT).map(drop)
}
