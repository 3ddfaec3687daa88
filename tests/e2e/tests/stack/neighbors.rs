//! The stack beside the things that ordinary clusters have: slow webhooks, taints, misplaced objects, wrong images.

use std::net::TcpListener;

use anyhow::{Result, ensure};
use crds::names::object::OPERATOR;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::spec::usual;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, workload};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::pool_in_another_namespace_reports_the_correct_namespace @shared", pool_in_another_namespace),
    ("long::unpullable_image_and_untolerated_taint_are_named @shared", image_and_taint),
    ("long::webhook_that_times_out_after_three_seconds_blocks_no_write @shared", slow_webhook),
];

fn pool_in_another_namespace(lab: &Lab) -> Result<()> {
    crate::installed(lab)?;
    let pool = json!({
        "apiVersion": "lbstack.dev/v1alpha1", "kind": "IPAddressPool",
        "metadata": {"name": "extra", "namespace": "default"}, "spec": {"addresses": ["192.168.33.240/29"]},
    });
    lab.apply(&pool.to_string())?;
    until("the pool to get a status", DEFAULT_TIMEOUT, || {
        let (status, reason, message) =
            condition(&lab.get_json(&["ipaddresspool", "-n", "default", "extra"])?, "Ready");
        ensure!(status == "False" && reason == "WrongNamespace" && message.contains(NAMESPACE), "{reason}: {message}");
        Ok(())
    })
}

fn image_and_taint(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let mut spec = usual();
    // The kubelet refuses a name with capitals without asking a registry.
    spec["speakers"] = json!({"image": "Missing:1"});
    platform.replace_spec(&spec)?;
    wait_message(&platform, "Reconciling", "image Missing:1 cannot be pulled")?;
    platform.restore()?;

    lab.kubectl(&["taint", "node", "c", "dedicated=gpu:NoSchedule"])?;
    let named = wait_message(&platform, "SpeakersReady", "keep speakers off c (dedicated:NoSchedule)");
    lab.kubectl(&["taint", "node", "c", "dedicated-"])?;
    named
}

fn wait_message(platform: &Platform<'_>, type_: &str, words: &str) -> Result<()> {
    until(&format!("{type_} to mention {words}"), DEFAULT_TIMEOUT, || {
        let (_, _, message) = platform.condition(type_)?;
        ensure!(message.contains(words), "{message}");
        Ok(())
    })
}

/// The webhook sees every write of the operator, its Lease included, and never answers.
fn slow_webhook(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let silent = TcpListener::bind("127.0.0.1:0")?;
    let by_operator = format!("request.userInfo.username == 'system:serviceaccount:{NAMESPACE}:{OPERATOR}'");
    let webhook = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "slow"},
        "webhooks": [{
            "name": "slow.example.org", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": format!("https://{}/", silent.local_addr()?)},
            "timeoutSeconds": 3, "failurePolicy": "Ignore",
            "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*/*"]}],
            "matchConditions": [{"name": "by-the-operator", "expression": by_operator}],
        }],
    });
    lab.apply(&webhook.to_string())?;
    silent.set_nonblocking(true)?;
    let _first_call = until("the API server to call the webhook", DEFAULT_TIMEOUT, || Ok(silent.accept()?))?;
    let served = serve_from_a_new_pool(&platform);
    lab.kubectl(&["delete", "validatingwebhookconfiguration", "slow"])?;
    served?;
    lab.observers().declare(|declared| _ = declared.changes.insert("webhook/web".to_owned()));
    Ok(())
}

fn serve_from_a_new_pool(platform: &Platform<'_>) -> Result<()> {
    let mut spec = usual();
    spec["pools"] = json!([spec["pools"][0], {"name": "late", "addresses": ["192.168.33.245"]}]);
    platform.replace_spec_and_wait(&spec)?;
    let mut service = workload::service("webhook", "web");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "late"});
    platform.lab.apply(&workload::manifest(&[workload::namespace("webhook"), service]))?;
    let address = platform.wait_address("webhook", "web", DEFAULT_TIMEOUT)?;
    ensure!(address == "192.168.33.245", "it has {address}");
    Ok(())
}
