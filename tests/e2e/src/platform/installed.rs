//! The baseline that each test starts from and restores: lbstack is installed, and the usual stack is Ready.

use anyhow::{Context, Result};
use crds::names::{annotation, label};

use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform, STACK, definitions, served, spec};
use crate::gitops::flux;
use crate::lab::Lab;
use crate::wait::until;

/// The namespaces that exist before any test or that tests share. All others belong to a single test.
const PERMANENT_NAMESPACES: &[&str] =
    &["default", "kube-node-lease", "kube-public", "kube-system", flux::NAMESPACE, NAMESPACE, served::NAMESPACE];

/// The kinds that operator and manifests install.
const OUR_KINDS: &[&str] = &[
    "loadbalancerstacks",
    "ipaddresspools",
    "l2advertisements",
    "bgpadvertisements",
    "bgppeers",
    "bfdprofiles",
    "communities",
    "speakers",
];

/// Returns the lab with lbstack Ready, and installs lbstack on first use.
///
/// # Errors
/// It does not become Ready.
pub fn installed(lab: &Lab) -> Result<Platform<'_>> {
    let platform = Platform::new(lab)?;
    if lab.take_failure() {
        clean(&platform).context("cleaning up after a test that failed")?;
    }
    match platform.stack() {
        Err(_) => platform.install(STACK).map(drop)?,
        Ok(stack) if stack["spec"] != spec::usual() => platform.restore()?,
        Ok(_) => {}
    }
    platform.wait_condition(("Ready", "True", ""), DEFAULT_TIMEOUT)?;
    platform.end_hold_downs()?;
    Ok(platform)
}

/// Removes the objects that a failed test left behind, so that later tests are not affected.
fn clean(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let delivered = lab.kubectl(&["get", "kustomization", "-n", flux::NAMESPACE, "-o", "name"])?;
    for left in delivered.lines().filter(|name| !name.ends_with(&format!("/{}", super::KUSTOMIZATION))) {
        lab.kubectl(&["delete", "-n", flux::NAMESPACE, left, "--timeout=300s"])?;
    }
    let namespaces = lab.kubectl(&["get", "namespaces", "-o", "jsonpath={.items[*].metadata.name}"])?;
    for left in namespaces.split_whitespace().filter(|name| !PERMANENT_NAMESPACES.contains(name)) {
        lab.kubectl(&["delete", "namespace", left, "--timeout=300s"])?;
    }
    let marks =
        [("label", label::EXCLUDE_FROM_LOAD_BALANCERS), ("label", annotation::DRAIN), ("annotate", annotation::DRAIN)];
    for (verb, mark) in marks {
        lab.kubectl(&[verb, "nodes", "--all", &format!("{mark}-")])?;
    }
    definitions::delete_ours(lab, |name| !OUR_KINDS.contains(&name.split('.').next().unwrap_or_default()))?;
    if platform.stack().is_err() {
        // The test may have deleted a stack that git still has.
        if delivered.lines().any(|name| name.ends_with(&format!("/{}", super::KUSTOMIZATION))) {
            platform.gitops.flux().reconcile(super::KUSTOMIZATION, DEFAULT_TIMEOUT)?;
        }
        return Ok(());
    }
    // The test may have deleted a CRD, which the operator recreates.
    until("our kinds to be served", DEFAULT_TIMEOUT, || lab.kubectl(&["get", &OUR_KINDS.join(","), "-n", NAMESPACE]))?;
    // Delete the objects that a test created directly. Those that the stack generates have its label.
    let direct = "ipaddresspools,l2advertisements,bgpadvertisements,bgppeers,bfdprofiles,communities";
    let (selector, system) = (format!("!{}", label::STACK), ["-n", NAMESPACE]);
    lab.kubectl(&[&["delete", direct, "-l", &selector, "--ignore-not-found"], &system[..]].concat()).map(drop)
}
