//! The state that each test starts from and returns to: a cluster without lbstack.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, definitions, workload};
use e2e::wait::until;
use serde_json::Value;

use crate::install::release;

/// The longest that the docs allow for a removal.
const REMOVAL: Duration = Duration::from_secs(60);
/// The namespace of the tests' workloads.
pub(crate) const APPS: &str = "apps";

/// A cluster without lbstack, beside a registry that holds a release.
pub(crate) fn empty(lab: &Lab) -> Result<Platform<'_>> {
    release::publish(lab)?;
    Platform::new(lab)
}

const CLUSTER_KINDS: &str =
    "clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings";

/// Starts a workload, and checks that its Service gets `address` and that a client gets a page on `port`.
pub(crate) fn serve(platform: &Platform<'_>, address: &str, port: u16) -> Result<()> {
    let mut service = workload::service(APPS, "web");
    service["spec"]["ports"][0]["port"] = port.into();
    let lab = platform.lab;
    lab.apply(&workload::manifest(&[workload::namespace(APPS), workload::deployment(APPS, "web", 1), service]))?;
    let found = platform.wait_address(APPS, "web", DEFAULT_TIMEOUT)?;
    ensure!(found == address, "the Service got {found}, not {address}");
    until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind(&format!("http://{address}:{port}/"))).map(drop)
}

/// Runs `uninstall`, then the documented steps that remove the rest. Nothing of lbstack may be left after [`REMOVAL`].
pub(crate) fn remove(lab: &Lab, uninstall: impl FnOnce() -> Result<()>) -> Result<()> {
    lab.observers()
        .declare(|declared| declared.changes.extend(["web", "podinfo"].map(|name| format!("{APPS}/{name}"))));
    lab.remove_namespace(APPS)?;
    let began = Instant::now();
    uninstall()?;
    lab.kubectl(&["delete", "crd", "loadbalancerstacks.lbstack.dev", "--ignore-not-found", "--wait=false"])?;
    lab.kubectl(&["delete", "namespace", NAMESPACE, "--ignore-not-found", "--wait=false"])?;
    wait_nothing_left(lab)?;
    let took = began.elapsed();
    lab.log(format_args!("removed in {:.1} s", took.as_secs_f64()));
    ensure!(took < REMOVAL, "the removal took {took:?}");
    Ok(())
}

/// Waits until lbstack's CRDs, namespace and cluster-wide objects are gone.
pub(crate) fn wait_nothing_left(lab: &Lab) -> Result<()> {
    definitions::wait_ours_gone(lab)?;
    until("nothing of lbstack to be left", DEFAULT_TIMEOUT, || {
        for kind in CLUSTER_KINDS.split(',').chain(["namespaces"]) {
            let left: Vec<_> = names(&lab.get_json(&[kind])?).filter(|name| name.starts_with("lbstack")).collect();
            ensure!(left.is_empty(), "{kind} {left:?}");
        }
        Ok(())
    })
}

/// The names of the objects in a list.
pub(crate) fn names(list: &Value) -> impl Iterator<Item = String> + use<> {
    let items = list["items"].as_array().cloned().unwrap_or_default();
    items.into_iter().filter_map(|item| item["metadata"]["name"].as_str().map(str::to_owned))
}
