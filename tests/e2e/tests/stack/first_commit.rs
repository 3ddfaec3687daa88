//! The main use case: one commit becomes Ready in one reconcile, and a waiting Service gets an address.

use anyhow::{Result, ensure};
use e2e::gitops::flux::Delivery;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, STACK, workload};
use e2e::wait::until;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::same_commit_without_the_crd_does_not_become_ready", without_the_crd_nothing_becomes_ready),
    ("long::one_commit_is_ready_in_one_reconcile_without_a_warning", one_commit_is_ready_in_one_reconcile),
    // The bounds are those of the release image.
    ("long::speaker_and_operator_stay_small", speaker_and_operator_stay_small),
];

/// Control experiment with the layout familiar from MetalLB, in which the CRD arrives later than its object.
fn without_the_crd_nothing_becomes_ready(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let git = platform.gitops()?.git();
    let files = [
        ("control/namespace.yaml", Some("apiVersion: v1\nkind: Namespace\nmetadata: {name: lbstack-system}\n")),
        ("control/stack.yaml", Some(STACK)),
    ];
    let commit = git.commit("A stack without its CRD", &files)?;
    let flux = platform.gitops()?.flux();
    flux.deliver(&Delivery::new("control", "./control"))?;
    flux.reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    flux.wait_message("control", "no matches for kind", DEFAULT_TIMEOUT).map(drop)
}

fn one_commit_is_ready_in_one_reconcile(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    // This Service exists before the load balancer, like a new cluster's first applications.
    let (namespace, deployment) = (workload::namespace("early"), workload::deployment("early", "web", 1));
    let early = workload::service("early", "web");
    lab.apply(&workload::manifest(&[namespace, deployment, early]))?;
    lab.kubectl(&["rollout", "status", "-n", "early", "deployment/web", "--timeout=60s"])?;
    let push = platform.install(STACK)?;
    lab.log(format_args!("push to Ready: {} ms", push.ready.duration_since(push.pushed).as_millis()));
    let address = platform.wait_address("early", "web", DEFAULT_TIMEOUT)?;
    platform.ensure_clean_install(&push)?;
    let stack = platform.stack()?;
    let revision = format!("main@sha1:{}", push.commit);
    let shown = until("the commit in the stack's status", DEFAULT_TIMEOUT, || {
        let stack = platform.stack()?;
        ensure!(stack["status"]["source"]["revision"] == revision.as_str(), "{}", stack["status"]["source"]);
        Ok(stack)
    })?;
    for type_ in ["CRDsEstablished", "ConfigurationValid", "SpeakersReady", "Announced", "Ready"] {
        let status = e2e::platform::condition(&shown, type_).0;
        ensure!(status == "True", "{type_} is {status:?}: {}", stack["status"]["conditions"]);
    }
    ensure!(shown["status"]["summary"]["speakers"] == "3/3", "{}", shown["status"]["summary"]);
    ensure!(platform.addresses("early", "web")? == [address], "its address has moved");
    Ok(())
}

fn speaker_and_operator_stay_small(lab: &Lab) -> Result<()> {
    crate::installed(lab)?;
    for (component, bound) in [("speaker", 26_u64), ("operator", 40)] {
        let sizes = e2e::platform::resident_mebibytes(component)?;
        lab.log(format_args!("{component}: {sizes:?} MiB resident"));
        ensure!(
            !sizes.is_empty() && sizes.iter().all(|size| *size <= bound),
            "{component}: {sizes:?} MiB, not {bound}"
        );
    }
    Ok(())
}
