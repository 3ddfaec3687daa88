//! Drift correction: the operator reverts manual changes to its own fields, keeps other fields, and honors `suspend`.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::spec::{usual, usual_pool};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, condition, workload};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::edited_or_deleted_managed_objects_are_restored", managed_objects_are_restored),
    ("long::rollout_restart_with_a_new_key_is_not_reverted_and_moves_no_address", rollout_restart_stays),
    ("suspend_freezes_the_configuration_but_not_allocation @shared", suspend_freezes),
];

fn managed_objects_are_restored(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "drift")?;
    let before = platform.active_configuration()?;
    let get = |object: &str, path: &str| {
        Ok::<_, anyhow::Error>(lab.get_json(&["-n", NAMESPACE, object])?.pointer(path).cloned().unwrap_or_default())
    };
    let edits = [
        ("daemonset/lbstack-speaker", json!({"spec": {"minReadySeconds": 77}}), "/spec/minReadySeconds"),
        (
            "daemonset/lbstack-speaker",
            json!({"spec": {"updateStrategy": {"rollingUpdate": {"maxSurge": 2}}}}),
            "/spec/updateStrategy/rollingUpdate/maxSurge",
        ),
        ("ipaddresspool/production", json!({"spec": {"addresses": ["192.168.33.201"]}}), "/spec/addresses"),
        ("service/lbstack-speakers", json!({"spec": {"selector": {"lbstack.dev/component": "x"}}}), "/spec/selector"),
        ("configmap/lbstack-configuration", json!({"data": {"configuration.json": "{}"}}), "/data"),
    ];
    for (object, patch, path) in edits {
        let was = get(object, path)?;
        lab.kubectl(&["patch", "-n", NAMESPACE, object, "--type=merge", "--patch", &patch.to_string()])?;
        let began = Instant::now();
        // The operator does not manage this field.
        if path == "/spec/minReadySeconds" {
            std::thread::sleep(Duration::from_secs(1));
            ensure!(get(object, path)? == 77, "an unmanaged field was reverted");
            let patch = json!({"spec": {"minReadySeconds": null}}).to_string();
            lab.kubectl(&["patch", "-n", NAMESPACE, object, "--type=merge", "--patch", &patch])?;
            continue;
        }
        until(&format!("{path} of {object} to be reverted"), DEFAULT_TIMEOUT, || {
            let is = get(object, path)?;
            ensure!(is == was, "it is {is}, it was {was}");
            Ok(())
        })?;
        lab.log(format_args!("{object}: reverted after {} ms", began.elapsed().as_millis()));
    }
    for object in ["ipaddresspool/production", "service/lbstack-speakers", "configmap/lbstack-configuration"] {
        delete_and_wait_restored(lab, object)?;
    }
    let after = platform.active_configuration()?;
    ensure!(after.digest == before.digest && after.number == before.number, "{before:?} became {after:?}");
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    // The operator does not watch the Secret, to keep the key out of its cache. The periodic reconcile restores it.
    let mut short_interval = usual();
    short_interval["interval"] = json!("2s");
    platform.replace_spec_and_wait(&short_interval)?;
    delete_and_wait_restored(lab, "secret/lbstack-membership")?;
    platform.restore()?;
    canary.ensure_undisturbed()
}

/// Deletes an object and waits until it is recreated.
fn delete_and_wait_restored(lab: &Lab, object: &str) -> Result<()> {
    let uid = || Ok::<_, anyhow::Error>(lab.get_json(&["-n", NAMESPACE, object])?["metadata"]["uid"].take());
    let was = uid()?;
    lab.kubectl(&["delete", "-n", NAMESPACE, object, "--wait=false"])?;
    until(&format!("{object} to be recreated"), DEFAULT_TIMEOUT, || {
        ensure!(uid()? != was, "it is still the old one");
        Ok(())
    })
}

fn rollout_restart_stays(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "restart")?;
    // New speakers start with the new key. Running ones get it only when their kubelet updates the volume.
    let key = json!({"stringData": {"key": "a key of thirty-two bytes, here."}}).to_string();
    lab.kubectl(&["patch", "-n", NAMESPACE, "secret/lbstack-membership", "--type=merge", "--patch", &key])?;
    lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, "daemonset/lbstack-speaker"])?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "daemonset/lbstack-speaker", "--timeout=60s"])?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    let set = lab.get_json(&["daemonset", "-n", NAMESPACE, "lbstack-speaker"])?;
    let annotations = &set["spec"]["template"]["metadata"]["annotations"];
    ensure!(annotations["kubectl.kubernetes.io/restartedAt"].is_string(), "the restart was reverted: {annotations}");
    for node in lab.all_nodes() {
        // The new speaker can bind the metrics port only some time after the old one exits.
        let unconfirmed = until(&format!("metrics of {}", node.name()), DEFAULT_TIMEOUT, || {
            platform.speaker_metric(node.name(), r#"lbstack_membership_events_total{event="Unconfirmed"}"#)
        })?;
        ensure!(unconfirmed.is_none(), "the new speaker on {} reached no other member", node.name());
    }
    canary.ensure_undisturbed()
}

fn suspend_freezes(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "suspended")?;
    let before = platform.active_configuration()?;
    let mut spec = usual();
    spec["suspend"] = json!(true);
    platform.replace_spec(&spec)?;
    platform.wait_condition(("Suspended", "True", "Suspended"), DEFAULT_TIMEOUT)?;
    spec["pools"] = json!([usual_pool(), {"name": "frozen", "addresses": ["192.168.33.245"]}]);
    platform.replace_spec(&spec)?;
    lab.apply(&workload::service("suspended", "late").to_string())?;
    let late = platform.wait_address("suspended", "late", DEFAULT_TIMEOUT)?;
    ensure!(late != canary.address(), "the address of another Service");
    until("the generation to be observed", DEFAULT_TIMEOUT, || {
        let stack = platform.stack()?;
        ensure!(stack["status"]["observedGeneration"] == stack["metadata"]["generation"], "{}", stack["status"]);
        ensure!(condition(&stack, "Ready").0 == "True", "suspended and no longer Ready");
        Ok(())
    })?;
    ensure!(platform.active_configuration()? == before, "the active configuration has changed");
    ensure!(lab.kubectl(&["get", "-n", NAMESPACE, "ipaddresspool/frozen"]).is_err(), "the new pool was created");
    spec["suspend"] = json!(false);
    platform.replace_spec_and_wait(&spec)?;
    lab.kubectl(&["get", "-n", NAMESPACE, "ipaddresspool/frozen"])?;
    ensure!(platform.condition("Suspended")?.0.is_empty(), "the Suspended condition is still set");
    platform.restore()?;
    lab.observers().declare(|declared| _ = declared.changes.insert("suspended/late".to_owned()));
    canary.ensure_undisturbed()
}
