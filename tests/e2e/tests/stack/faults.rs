//! Configuration errors: the stack's status reports them, and announcements do not change.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use crds::names::object::BGP_PASSWORDS;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::spec::usual;
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, STACK, condition, definitions};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::invalid_spec_stalls_immediately_and_keeps_the_active_configuration @shared", refused_child),
    ("bad_commit_fails_fast_and_the_last_good_configuration_survives_a_restart", bad_commit),
    ("broken_values_are_located_and_their_password_is_not_quoted @shared", broken_values),
    ("long::refusing_peer_is_named_and_its_password_appears_only_in_the_speakers_secret @shared", refusing_peer),
    ("long::outdated_foreign_crd_and_unestablished_crd_are_reported", crd_problems),
];

/// Ten times the target of 5 s, to allow for a busy machine. The tests print the measured times.
const REPORT_TIMEOUT: Duration = Duration::from_secs(50);

/// The usual spec with one field set.
fn with(field: &str, value: Value) -> Value {
    let mut spec = usual();
    spec[field] = value;
    spec
}

/// `operator/core/tests/operator/invalid.rs` has the errors that the operator finds without the API server.
fn refused_child(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "faults")?;
    let before = platform.active_configuration()?;
    platform.replace_spec(&with("speakers", json!({"tolerations": [{"key": "x", "operator": "Never"}]})))?;
    let (took, message) = platform.wait_stalled("ChildRefused", REPORT_TIMEOUT)?;
    lab.log(format_args!("Stalled after {} ms: {message}", took.as_millis()));
    ensure!(message.contains("DaemonSet") && message.contains("tolerations"), "{message}");
    let valid = platform.condition("ConfigurationValid")?;
    ensure!(valid.0 == "False" && valid.1 == "ChildRefused", "{valid:?}");
    ensure!(platform.active_configuration()? == before, "the active configuration has changed");
    platform.restore()?;
    canary.ensure_undisturbed()
}

fn broken_values(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&values("values-faulty", "bgpPeers:\n  - name: tor\n    password: hunter2\n   myASN: 64500\n"))?;
    platform.replace_spec(&with("valuesFrom", json!([{"name": "values-faulty"}])))?;
    let (_, message) = platform.wait_stalled("InvalidValue", REPORT_TIMEOUT)?;
    ensure!(message.contains("values.yaml, line 4, column 4: is not valid YAML"), "{message}");

    for objects in ["lbs", "events", "configmap/lbstack-history"] {
        let text = until("the error to be published", DEFAULT_TIMEOUT, || {
            let text = lab.get_json(&[objects, "-n", NAMESPACE])?.to_string();
            ensure!(text.contains("line 4, column 4"), "{objects}: {text}");
            Ok(text)
        })?;
        ensure!(!text.contains("hunter2"), "{objects}: {text}");
    }
    platform.restore()?;
    lab.kubectl(&["delete", "-n", NAMESPACE, "configmap/values-faulty"]).map(drop)
}

/// Delivers the error through git and Flux, then restarts the operator.
fn bad_commit(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let canary = Canary::start(&platform, "bad-commit")?;
    let before = platform.active_configuration()?;
    let overlapping = format!("{STACK}    - name: overlapping\n      addresses: [192.168.33.239]\n");
    let commit = platform.commit_stack("Overlap two pools", &overlapping)?;
    let began = Instant::now();
    let failed = until("Flux to mark the Kustomization as failed", DEFAULT_TIMEOUT, || {
        let object = serde_json::to_value(platform.gitops()?.flux().get("Kustomization", KUSTOMIZATION)?)?;
        let (status, reason, message) = condition(&object, "Ready");
        ensure!(object["status"]["lastAttemptedRevision"] == format!("main@sha1:{commit}"), "{}", object["status"]);
        ensure!(status == "False" && reason == "HealthCheckFailed", "{status} {reason}: {message}");
        Ok(message)
    })?;
    lab.log(format_args!("Flux reported the failure {} ms after its fetch: {failed}", began.elapsed().as_millis()));
    // Flux must fail well before its timeout of five minutes.
    ensure!(began.elapsed() < DEFAULT_TIMEOUT / 2, "Flux waited {:?}", began.elapsed());
    platform.restart_operator()?;
    lab.apply(&e2e::platform::workload::service("bad-commit", "late").to_string())?;
    platform.wait_address("bad-commit", "late", DEFAULT_TIMEOUT)?;
    let (_, message) = platform.wait_stalled("PoolsOverlap", DEFAULT_TIMEOUT)?;
    ensure!(message.contains("overlapping"), "{message}");
    ensure!(platform.active_configuration()? == before, "the active configuration has changed");
    let pools = lab.kubectl(&["get", "ipaddresspools", "-n", NAMESPACE, "-o", "name"])?;
    ensure!(pools.trim() == "ipaddresspool.lbstack.dev/production", "{pools}");
    platform.change_stack("Take the overlap out", STACK)?;
    lab.observers().declare(|declared| _ = declared.changes.insert("bad-commit/late".to_owned()));
    canary.ensure_undisturbed()
}

/// Nothing listens on port 179 of the lab's gateway.
fn refusing_peer(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let secret = |password: &str| {
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/basic-auth",
            "metadata": {"name": "tor", "namespace": NAMESPACE}, "stringData": {"password": password},
        })
    };
    let collected = |expected: &str| {
        until("the password to be collected", DEFAULT_TIMEOUT, || {
            let template = "go-template={{.data.tor | base64decode}}";
            let found = lab.kubectl(&["get", "secret", "-n", NAMESPACE, BGP_PASSWORDS, "-o", template])?;
            ensure!(found == expected, "the Secret has {found}");
            Ok(())
        })
    };
    let mut peer = json!({"name": "tor", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.1"});
    peer["passwordSecret"] = json!({"name": "tor"});
    platform.replace_spec(&with("bgpPeers", json!([peer])))?;
    platform.wait_stalled("ReferenceNotFound", DEFAULT_TIMEOUT)?;
    for password in ["hidden-first", "hidden-second"] {
        lab.apply(&secret(password).to_string())?;
        collected(password)?;
    }
    (peer["passwordSecret"], peer["password"], peer["optional"]) = (json!({}), json!("hidden-third"), json!(true));
    platform.replace_spec_and_wait(&with("bgpPeers", json!([peer])))?;
    collected("hidden-third")?;

    peer["optional"] = json!(false);
    platform.replace_spec(&with("bgpPeers", json!([peer])))?;
    let message = platform.wait_condition(("Ready", "False", "PeersNotEstablished"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains("peer tor on nodes a, b, c"), "{message}");
    let table = lab.kubectl(&["get", "lbs", "-n", NAMESPACE])?;
    ensure!(table.contains(" 0/3 "), "{table}");

    let objects = lab.kubectl(&["get", "configmaps,bgppeers,speakers,events", "-n", NAMESPACE, "-o", "json"])?;
    let logs = lab.kubectl(&["logs", "-n", NAMESPACE, "-l", "lbstack.dev/component", "--tail=-1"])?;
    for text in [objects, logs, platform.stack()?["status"].to_string()] {
        ensure!(!text.contains("hidden-"), "a password is visible in {text}");
    }
    platform.restore()?;
    lab.kubectl(&["delete", "secret", "-n", NAMESPACE, "tor"])?;
    let secrets = lab.kubectl(&["get", "secrets", "-n", NAMESPACE, "-o", "name"])?;
    ensure!(!secrets.contains(BGP_PASSWORDS), "{secrets}");
    Ok(())
}

/// The operator reports an outdated CRD that Flux owns without changing it, and waits for a CRD whose names conflict
/// with another.
fn crd_problems(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let name = "communities.lbstack.dev";
    let theirs = json!({"metadata": {
        "labels": {"kustomize.toolkit.fluxcd.io/name": "crds", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"},
        "annotations": {"lbstack.dev/crd-number": "0"},
    }});
    lab.kubectl(&["patch", "crd", name, "--type=merge", "--patch", &theirs.to_string()])?;
    let message = platform.wait_condition(("CRDsCurrent", "False", "CRDsOutdated"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains(name) && message.contains("flux-system/crds"), "{message}");
    let left = until("the CRD to be left to its owner", DEFAULT_TIMEOUT, || {
        let left = lab.get_json(&["crd", name, "--show-managed-fields"])?;
        ensure!(left["metadata"]["ownerReferences"].is_null(), "{}", left["metadata"]["ownerReferences"]);
        Ok(left)
    })?;
    ensure!(left["metadata"]["annotations"]["lbstack.dev/crd-number"] == "0", "the operator overwrote the CRD");

    let conflicting = lab.get_json(&["crd", name])?;
    let spec = &conflicting["spec"];
    let conflicting = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "squatters.lbstack.dev"},
        "spec": {
            "group": "lbstack.dev", "scope": "Namespaced", "versions": spec["versions"],
            "names": {"plural": "squatters", "kind": "Community", "listKind": "CommunityList"},
        },
    });
    lab.apply(&conflicting.to_string())?;
    definitions::delete(lab, name)?;
    let message = platform.wait_condition(("CRDsEstablished", "False", "CRDsNotEstablished"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains(name), "{message}");
    definitions::delete(lab, "squatters.lbstack.dev")?;
    platform.wait_condition(("CRDsEstablished", "True", "Succeeded"), DEFAULT_TIMEOUT)?;
    let stack = platform.wait_settled(DEFAULT_TIMEOUT)?;
    ensure!(condition(&stack, "CRDsCurrent").0.is_empty(), "{}", stack["status"]["conditions"]);
    Ok(())
}

fn values(name: &str, yaml: &str) -> String {
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "data": {"values.yaml": yaml},
    })
    .to_string()
}
