//! Installs that differ from the plain one. Each test starts and ends in a cluster without lbstack.

use anyhow::{Result, ensure};
use e2e::gitops::flux::{self, Delivery};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{
    DEFAULT_TIMEOUT, KUSTOMIZATION_FILE, NAMESPACE, Platform, STACK, condition, definitions, workload,
};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::existing_namespace_is_left_unchanged_and_its_missing_label_is_named", existing_namespace),
    ("long::name_prefix_is_named_as_the_cause_of_missing_speakers", name_prefix),
    ("long::upgrade_from_a_namespace_without_the_annotation_prunes_nothing", upgrade),
];

/// The name of the Flux Kustomization, and of its directory under `infra`.
const NAME: &str = "unusual";

/// Commits lbstack and a stack with `lines` appended to their kustomization.yaml, and waits until Flux has applied
/// them.
fn deliver(platform: &Platform<'_>, lines: &str) -> Result<()> {
    let (kustomization, stack) = (format!("infra/{NAME}/kustomization.yaml"), format!("infra/{NAME}/stack.yaml"));
    let text = format!("{KUSTOMIZATION_FILE}{lines}");
    let files = [(kustomization.as_str(), Some(text.as_str())), (stack.as_str(), Some(STACK))];
    let path = format!("./infra/{NAME}");
    let delivery = Delivery { wait: false, ..Delivery::new(NAME, &path) };
    platform.gitops()?.deliver("Add a load balancer", &files, &delivery, DEFAULT_TIMEOUT).map(drop)
}

fn remove(lab: &Lab) -> Result<()> {
    lab.kubectl(&["delete", "kustomization", "-n", flux::NAMESPACE, NAME, "--timeout=60s"])?;
    definitions::delete(lab, "loadbalancerstacks.lbstack.dev")?;
    definitions::wait_ours_gone(lab)?;
    lab.kubectl(&["delete", "namespace", NAMESPACE, "--ignore-not-found", "--timeout=60s"]).map(drop)
}

fn wait_ready_message(lab: &Lab, namespace: &str, stack: &str, words: &str) -> Result<()> {
    until(&format!("the stack's Ready to mention {words}"), DEFAULT_TIMEOUT, || {
        let (status, _, message) = condition(&lab.get_json(&["lbs", "-n", namespace, stack])?, "Ready");
        ensure!(status != "True" && message.contains(words), "{status}: {message}");
        Ok(())
    })
}

fn existing_namespace(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let mut namespace = workload::namespace("networking");
    namespace["metadata"]["labels"] = json!({"pod-security.kubernetes.io/enforce": "baseline"});
    let precious =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "precious", "namespace": "networking"}});
    lab.apply(&workload::manifest(&[namespace, precious]))?;
    let before = lab.get_json(&["namespace", "networking"])?;

    // Flux implements `targetNamespace` by setting this field.
    deliver(&platform, "namespace: networking\n")?;
    let label = "namespace networking lacks the label pod-security.kubernetes.io/enforce=privileged";
    wait_ready_message(lab, "networking", "lbstack", label)?;
    remove(lab)?;

    let after = lab.get_json(&["namespace", "networking"])?;
    ensure!(after == before, "{before} became {after}");
    lab.get_json(&["configmap", "-n", "networking", "precious"])?;
    Ok(())
}

fn name_prefix(lab: &Lab) -> Result<()> {
    deliver(&Platform::new(lab)?, "namePrefix: infra-\n")?;
    wait_ready_message(lab, NAMESPACE, "infra-lbstack", "ServiceAccount lbstack-speaker is missing")?;
    remove(lab)
}

/// The first release's Namespace had no annotations. A skipped object must stay in Flux's inventory.
fn upgrade(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let patch = json!([{"op": "remove", "path": "/metadata/annotations"}]).to_string();
    deliver(&platform, &format!("patches: {}\n", json!([{"target": {"kind": "Namespace"}, "patch": patch}])))?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    let before = lab.get_json(&["namespace", NAMESPACE])?;
    deliver(&platform, "")?;
    platform.gitops()?.flux().reconcile(NAME, DEFAULT_TIMEOUT)?;
    let after = lab.get_json(&["namespace", NAMESPACE])?;
    ensure!(after == before, "{before} became {after}");
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    remove(lab)
}
