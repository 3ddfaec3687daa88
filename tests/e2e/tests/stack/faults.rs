//! Configuration errors: the stack's status reports them, and announcements do not change.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crds::names::object::BGP_PASSWORDS;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::spec::{usual, usual_pool};
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, STACK, condition, definitions};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::invalid_spec_stalls_immediately_and_keeps_the_active_configuration @shared", invalid_specs_stall),
    ("bad_commit_fails_fast_and_the_last_good_configuration_survives_a_restart", bad_commit),
    ("broken_values_are_located_and_their_password_is_not_quoted @shared", broken_values),
    ("long::second_or_misplaced_stack_stalls_and_the_older_one_stays_active @shared", other_stacks_stall),
    ("long::direct_object_reports_its_error_and_recovers @shared", direct_object_errors),
    ("long::exhausted_pool_makes_the_stack_unready_under_the_strict_policy @shared", exhausted_pool),
    ("long::edited_values_take_effect_immediately @shared", values_take_effect),
    ("long::unsupported_field_is_named_in_a_condition @shared", unsupported_field),
    ("long::refusing_peer_is_named_and_its_password_appears_only_in_the_speakers_secret @shared", refusing_peer),
    ("long::outdated_foreign_crd_and_unestablished_crd_are_reported", crd_problems),
];

/// Ten times the target of 5 s, to allow for a busy machine. The tests print the measured times.
const REPORT_TIMEOUT: Duration = Duration::from_secs(50);

/// An invalid spec and the error that it must produce.
struct Faulty {
    reason: &'static str,
    spec: Value,
    /// Values for the ConfigMap `values-faulty`; none if empty.
    values: &'static str,
    /// Strings that the message must contain.
    names: &'static [&'static str],
}

fn faulty(reason: &'static str, spec: Value, names: &'static [&'static str]) -> Faulty {
    Faulty { reason, spec, values: "", names }
}

/// The usual spec with one field set.
fn with(field: &str, value: Value) -> Value {
    let mut spec = usual();
    spec[field] = value;
    spec
}

fn from_values(reason: &'static str, values: &'static str, names: &'static [&'static str]) -> Faulty {
    let spec = with("valuesFrom", json!([{"name": "values-faulty"}]));
    Faulty { values, ..faulty(reason, spec, names) }
}

fn table() -> Vec<Faulty> {
    let pools = |second: Value| with("pools", json!([usual_pool(), second]));
    vec![
        faulty(
            "ReferenceNotFound",
            with("l2Advertisements", json!([{"name": "lan", "ipAddressPools": ["nowhere"]}])),
            &["spec.l2Advertisements[lan].ipAddressPools", "nowhere", "production"],
        ),
        faulty(
            "PoolsOverlap",
            pools(json!({"name": "second", "addresses": ["192.168.33.230-192.168.33.250"]})),
            &["second", "production", "192.168.33.230-192.168.33.239"],
        ),
        from_values(
            "UnknownField",
            "pools: [{name: third, adresses: [192.168.33.245]}]",
            &["line 1, column 23: pools[0]", "did you mean addresses?"],
        ),
        // Adjacent rows must differ in their reason, because the test waits for the reason to change.
        from_values("InvalidValue", "drainFor: 0s", &[": drainFor", "0s", "at most 24h"]),
        faulty(
            "ValuesNotFound",
            with("valuesFrom", json!([{"name": "values-missing"}])),
            &["spec.valuesFrom[0]", "values-missing", "optional: true"],
        ),
        faulty(
            "NameTaken",
            pools(json!({"name": "foreign", "addresses": ["192.168.33.249"]})),
            &["IPAddressPool", "foreign"],
        ),
        from_values(
            "InvalidValue",
            "pools: [{name: third, addresses: [192.168.33.245], serviceAllocation: {quota: 0}}]",
            &[": pools[third].serviceAllocation.quota", "pool third"],
        ),
        faulty(
            "Incomplete",
            with("bgpPeers", json!([{"name": "tor", "myASN": 64500, "peerAddress": "192.168.33.1"}])),
            &["spec.bgpPeers[tor].peerASN", "dynamicASN"],
        ),
        from_values(
            "DuplicateName",
            "pools: [{name: twin, addresses: [192.168.33.245]}, {name: twin, addresses: [192.168.33.246]}]",
            &[": pools[", "twin"],
        ),
        faulty("Incomplete", pools(json!({"name": "empty"})), &["spec.pools[empty].addresses"]),
        from_values("InvalidValue", "drainFor: 25h", &[": drainFor", "25h", "for example 5m"]),
        from_values(
            "InvalidRange",
            "pools: [{name: third, addresses: [192.168.33.300]}]",
            &[": pools[third].addresses[0]", "192.168.33.300"],
        ),
        from_values("InvalidValue", "interval: often", &[": interval", "often", "10m"]),
        faulty(
            "ChildRefused",
            with("speakers", json!({"tolerations": [{"key": "x", "operator": "Never"}]})),
            &["DaemonSet", "tolerations"],
        ),
    ]
}

fn invalid_specs_stall(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "faults")?;
    // A pool that the stack does not own, with a name that one of the specs uses.
    lab.apply(&pool("foreign", "192.168.33.248"))?;
    until("the foreign pool to be active", DEFAULT_TIMEOUT, || ready(&platform, "ipaddresspool", "foreign"))?;
    let before = platform.active_configuration()?;
    for row in table() {
        if !row.values.is_empty() {
            lab.apply(&values("values-faulty", row.values))?;
        }
        platform.replace_spec(&row.spec).with_context(|| row.reason)?;
        let (took, message) = platform.wait_stalled(row.reason, REPORT_TIMEOUT)?;
        lab.log(format_args!("Stalled/{} after {} ms: {message}", row.reason, took.as_millis()));
        for name in row.names {
            ensure!(message.contains(name), "{}: {name} is not named: {message}", row.reason);
        }
        let valid = platform.condition("ConfigurationValid")?;
        ensure!(valid.0 == "False" && valid.1 == row.reason, "{}: {valid:?}", row.reason);
        ensure!(platform.active_configuration()? == before, "{}: the active configuration has changed", row.reason);
    }
    platform.restore()?;
    lab.kubectl(&["delete", "-n", NAMESPACE, "ipaddresspool/foreign", "configmap/values-faulty"])?;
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

fn other_stacks_stall(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let before = platform.active_configuration()?;
    for (namespace, reason, names) in [
        (NAMESPACE, "NotInForce", "stack lbstack is older and active"),
        ("default", "WrongNamespace", "the operator runs in namespace lbstack-system"),
    ] {
        let began = Instant::now();
        lab.apply(
            &json!({
                "apiVersion": "lbstack.dev/v1alpha1",
                "kind": "LoadBalancerStack",
                "metadata": {"name": "another", "namespace": namespace},
                "spec": {"pools": [{"name": "others", "addresses": ["192.168.33.245"]}]},
            })
            .to_string(),
        )?;
        let message = until(reason, REPORT_TIMEOUT, || {
            let stack = lab.get_json(&["lbs", "-n", namespace, "another"])?;
            let (status, why, message) = condition(&stack, "Stalled");
            ensure!(status == "True" && why == reason, "{}", stack["status"]);
            Ok(message)
        })?;
        lab.log(format_args!("{reason} after {} ms", began.elapsed().as_millis()));
        ensure!(message.contains(names), "{message}");
        lab.kubectl(&["delete", "lbs", "-n", namespace, "another", "--wait=true"])?;
    }
    ensure!(platform.active_configuration()? == before, "the active configuration has changed");
    ensure!(platform.condition("Ready")?.0 == "True", "the older stack is no longer Ready");
    Ok(())
}

fn direct_object_errors(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&pool("direct", "192.168.33.245"))?;
    wait_object(&platform, "ipaddresspool", "direct", ("Ready", "True", "NotAdvertised"))?;
    let advertisement = json!({
        "apiVersion": "lbstack.dev/v1alpha1",
        "kind": "L2Advertisement",
        "metadata": {"name": "direct", "namespace": NAMESPACE},
        "spec": {"ipAddressPools": ["direct", "later"]},
    });
    lab.apply(&advertisement.to_string())?;
    wait_object(&platform, "l2advertisement", "direct", ("Ready", "False", "ReferenceNotFound"))?;
    wait_object(&platform, "ipaddresspool", "direct", ("Ready", "True", "ReconciliationSucceeded"))?;
    lab.apply(&pool("later", "192.168.33.246"))?;
    wait_object(&platform, "l2advertisement", "direct", ("Ready", "True", "ReconciliationSucceeded"))?;
    // Of two overlapping pools, the newer one stalls.
    lab.apply(&pool("younger", "192.168.33.246"))?;
    wait_object(&platform, "ipaddresspool", "younger", ("Stalled", "True", "PoolsOverlap"))?;
    ensure!(platform.condition("Ready")?.0 == "True", "an error in a direct object made the stack unready");
    let all = ["ipaddresspool/direct", "ipaddresspool/later", "ipaddresspool/younger", "l2advertisement/direct"];
    lab.kubectl(&[&["delete", "-n", NAMESPACE], &all[..]].concat())?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

fn exhausted_pool(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let small = json!([{"name": "production", "addresses": ["192.168.33.200"]}]);
    platform.replace_spec_and_wait(&json!({"pools": small.clone()}))?;
    lab.apply(&e2e::platform::workload::manifest(&[
        e2e::platform::workload::namespace("exhausted"),
        e2e::platform::workload::service("exhausted", "web"),
    ]))?;
    platform.wait_address("exhausted", "web", DEFAULT_TIMEOUT)?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    platform.replace_spec(&json!({"pools": small, "readyPolicy": "Strict"}))?;
    let message = platform.wait_condition(("Ready", "False", "PoolExhausted"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains("production"), "{message}");
    platform.restore()?;
    lab.observers().declare(|declared| _ = declared.changes.insert("exhausted/web".to_owned()));
    lab.remove_namespace("exhausted")
}

fn values_take_effect(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&values("values-good", "pools: [{name: from-values, addresses: [192.168.33.245]}]"))?;
    let stack = platform.replace_spec_and_wait(&with("valuesFrom", json!([{"name": "values-good"}])))?;
    ensure!(pool_names(&stack) == ["from-values", "production"], "{}", stack["status"]["pools"]);
    let began = Instant::now();
    lab.apply(&values("values-good", "pools: [{name: renamed, addresses: [192.168.33.245]}]"))?;
    let names = until("the edit to take effect", REPORT_TIMEOUT, || {
        let names = pool_names(&platform.stack()?);
        ensure!(names == ["production", "renamed"], "{names:?}");
        Ok(names)
    })?;
    lab.log(format_args!("{names:?} in status {} ms after the edit", began.elapsed().as_millis()));
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    // Deleting an optional ConfigMap removes its values.
    platform.replace_spec_and_wait(&with("valuesFrom", json!([{"name": "values-good", "optional": true}])))?;
    lab.kubectl(&["delete", "configmap", "-n", NAMESPACE, "values-good"])?;
    until("the values to be removed", REPORT_TIMEOUT, || {
        let names = pool_names(&platform.stack()?);
        ensure!(names == ["production"], "{names:?}");
        Ok(())
    })?;
    platform.restore()
}

fn unsupported_field(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let mut spec = usual();
    spec["bgpAdvertisements"] = json!([{"name": "public"}]);
    spec["bfdProfiles"] = json!([{"name": "fast", "echoMode": true}]);
    spec["communities"] = json!([{"name": "no-advertise", "value": "65535:65282"}]);
    let stack = platform.replace_spec_and_wait(&spec)?;
    let (status, reason, message) = condition(&stack, "NotYetSupported");
    ensure!(status == "True" && reason == "NotYetSupported", "{}", stack["status"]["conditions"]);
    ensure!(message.ends_with("no effect: bfdProfiles[0].echoMode"), "{message}");
    let stack = platform.restore().and_then(|()| platform.stack())?;
    ensure!(
        condition(&stack, "NotYetSupported").0.is_empty(),
        "the condition is still set: {}",
        stack["status"]["conditions"]
    );
    Ok(())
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

fn pool(name: &str, address: &str) -> String {
    json!({
        "apiVersion": "lbstack.dev/v1alpha1",
        "kind": "IPAddressPool",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"addresses": [address], "autoAssign": false},
    })
    .to_string()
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

fn pool_names(stack: &Value) -> Vec<String> {
    let pools = stack["status"]["pools"].as_array().cloned().unwrap_or_default();
    pools.iter().filter_map(|pool| pool["name"].as_str()).map(str::to_owned).collect()
}

fn ready(platform: &Platform<'_>, kind: &str, name: &str) -> Result<()> {
    let object = platform.lab.get_json(&[kind, "-n", NAMESPACE, name])?;
    ensure!(condition(&object, "Ready").0 == "True", "{}", object["status"]);
    Ok(())
}

fn wait_object(platform: &Platform<'_>, kind: &str, name: &str, wanted: (&str, &str, &str)) -> Result<()> {
    let (type_, status, reason) = wanted;
    until(&format!("{kind}/{name} to be {type_}={status}, {reason}"), DEFAULT_TIMEOUT, || {
        let object = platform.lab.get_json(&[kind, "-n", NAMESPACE, name])?;
        let (is, why, message) = condition(&object, type_);
        ensure!(is == status && why == reason, "{is} {why}: {message}");
        Ok(())
    })
}
