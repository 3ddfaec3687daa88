//! The chart under the `helm` command: upgrades, rollouts, failures, removal, templates, a parent chart, Pod Security,
//! and the examples.

use anyhow::{Context, Result, bail, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::platform::canary::Canary;
use e2e::platform::service::{ANNOUNCED, REACHABLE};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, spec, workload};
use e2e::system::tools::repository;
use e2e::system::{command, site};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::install::cluster::{self, APPS};
use crate::install::release::{self, REGISTRY, VERSION};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::upgrades_and_failures_keep_the_crds_and_every_address", lifecycle),
    ("long::pod_security_fails_the_release_and_the_stack_names_the_label", pod_security),
    ("long::helm_wait_covers_the_speakers_and_a_stuck_rollout_is_shown", rollout),
    ("long::operators_only_node_drains_and_an_ordered_removal_ends_every_claim", drain_and_removal),
    ("long::rendered_templates_apply_the_first_time_and_helm_adopts_them", template),
    ("long::parent_chart_installs_with_its_own_pool_object", parent_chart),
    ("long::every_example_becomes_ready_without_a_warning", examples),
];

const CRD: &str = "loadbalancerstacks.lbstack.dev";
pub(crate) const WAIT: &[&str] = &["--wait", "--timeout=5m"];

/// A later `--namespace` in the arguments wins.
pub(crate) fn helm(lab: &Lab, arguments: &[&str]) -> Result<String> {
    command::output(release::tool(lab, "helm").args(["--namespace", NAMESPACE]).args(arguments))
}

/// Installs or upgrades the released chart.
pub(crate) fn upgrade(lab: &Lab, values: &Value, flags: &[&str]) -> Result<String> {
    let values = values_flag(lab, values)?;
    with_chart(lab, &["upgrade", "lbstack"], &[&["--install", "--create-namespace", &values], flags].concat())
}

pub(crate) fn with_chart(lab: &Lab, command: &[&str], flags: &[&str]) -> Result<String> {
    let chart = format!("oci://{REGISTRY}/charts/lbstack");
    helm(lab, &[command, &[&chart, "--version", VERSION, "--plain-http"], flags].concat())
}

fn values_flag(lab: &Lab, values: &Value) -> Result<String> {
    let file = lab.site().directory.join("values.json");
    site::write(&file, values.to_string())?;
    Ok(format!("--values={}", file.display()))
}

/// Like [`upgrade`], for one that must fail. Returns Helm's output.
fn failed_upgrade(lab: &Lab, values: &Value, flags: &[&str]) -> Result<String> {
    match upgrade(lab, values, flags) {
        Ok(output) => bail!("Helm accepted {values}: {output}"),
        Err(error) => Ok(format!("{error:#}")),
    }
}

pub(crate) fn uninstall(lab: &Lab) -> Result<()> {
    helm(lab, &["uninstall", "lbstack", "--wait"]).map(drop)
}

fn lifecycle(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let values = json!({"stack": spec::usual()});
    upgrade(lab, &values, WAIT)?;
    ensure!(platform.condition("Ready")?.0 == "True", "helm --wait returned before the stack was Ready");
    let crds = crd_uids(lab)?;
    let canary = Canary::start(&platform, "canary")?;
    upgrade_brings_the_crd_before_the_stack(&platform)?;
    bad_values_change_nothing(&platform)?;
    forgotten_values_stop_no_announcement(&platform, &values)?;
    canary.ensure_undisturbed()?;
    reinstall_keeps_the_address(&platform, &values)?;
    ensure!(crd_uids(lab)? == crds, "a CRD was deleted");
    cluster::remove(lab, || uninstall(lab))
}

fn crd_uids(lab: &Lab) -> Result<Vec<Value>> {
    let list = lab.get_json(&["crd"])?;
    let ours = list["items"].as_array().into_iter().flatten().filter(|crd| crd["spec"]["group"] == "lbstack.dev");
    Ok(ours.map(|crd| crd["metadata"]["uid"].clone()).collect())
}

/// Makes the CRD look like an older one, which lacks the field `readyPolicy`.
fn downgrade_crd(lab: &Lab) -> Result<()> {
    let older = json!([
        {"op": "replace", "path": "/metadata/annotations/lbstack.dev~1crd-number", "value": "1"},
        {"op": "remove", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/readyPolicy"},
    ]);
    lab.kubectl(&["patch", "crd", CRD, "--type=json", "--patch", &older.to_string()]).map(drop)
}

fn upgrade_brings_the_crd_before_the_stack(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let before = lab.get_json(&["crd", CRD])?;
    downgrade_crd(lab)?;
    upgrade(lab, &json!({"stack": {"pools": [spec::usual_pool()], "readyPolicy": "Strict"}}), WAIT)?;
    let after = lab.get_json(&["crd", CRD])?;
    ensure!(after["spec"] == before["spec"], "the CRD's schema was not upgraded");
    ensure!(after["metadata"]["annotations"] == before["metadata"]["annotations"], "{}", after["metadata"]);
    ensure!(platform.stack()?["spec"]["readyPolicy"] == "Strict", "the new field was dropped");
    ensure!(lab.get_json(&["clusterrole", "lbstack-upgrade-crd"]).is_err(), "the hook's rights were left behind");
    Ok(())
}

/// One mistake for each of the three checks: the chart's schema, the API server's rules and the operator.
fn bad_values_change_nothing(platform: &Platform<'_>) -> Result<()> {
    let before = platform.active_configuration()?.digest;
    for (pool, message) in [
        (json!({"name": "second", "adresses": ["10.8.0.0/24"]}), "/stack/pools/1"),
        (json!({"name": "second", "addresses": ["10.8.0.9-10.8.0.1"]}), "swap the two addresses"),
        (json!({"name": "second", "addresses": ["192.168.33.200/30"]}), "192.168.33.200"),
    ] {
        let values = json!({"stack": {"pools": [spec::usual_pool(), pool], "onRemoval": "Release"}});
        let output = failed_upgrade(platform.lab, &values, &["--rollback-on-failure", "--timeout=5m"])?;
        ensure!(output.contains(message), "{output}");
        platform.wait_settled(DEFAULT_TIMEOUT)?;
        ensure!(platform.active_configuration()?.digest == before, "{values} changed the configuration");
    }
    Ok(())
}

/// Without `-f`, Helm drops the earlier values, and with them the stack.
fn forgotten_values_stop_no_announcement(platform: &Platform<'_>, values: &Value) -> Result<()> {
    let (lab, before) = (platform.lab, platform.active_configuration()?);
    with_chart(lab, &["upgrade", "lbstack"], &["--set=commonLabels.team=network"])?;
    until("the operator to keep the speakers", DEFAULT_TIMEOUT, || {
        let events = warning_events(lab)?;
        ensure!(events.iter().any(|event| event.contains("NoStack")), "{events:?}");
        Ok(())
    })?;
    platform.shows(&["status"], &["the stack is gone", "pass your values file"])?;

    upgrade(lab, values, WAIT)?;
    let after = platform.active_configuration()?;
    ensure!((after.number, after.digest) == (before.number, before.digest), "the configuration has changed");
    Ok(())
}

/// An uninstall stops the speakers and keeps the CRDs. Flux remediates a failed install this way.
fn reinstall_keeps_the_address(platform: &Platform<'_>, values: &Value) -> Result<()> {
    let lab = platform.lab;
    // The first address is retained for the canary, so a fresh allocation would differ from this one.
    cluster::serve(platform, "192.168.33.201", 80)?;
    uninstall(lab)?;
    until("the pods to end", DEFAULT_TIMEOUT, || {
        let pods: Vec<_> = cluster::names(&lab.get_json(&["pods", "-n", NAMESPACE])?).collect();
        ensure!(pods.is_empty(), "{pods:?}");
        Ok(())
    })?;
    ensure!(platform.addresses(APPS, "web")? == ["192.168.33.201"], "the uninstall took the address");
    downgrade_crd(lab)?;
    upgrade(lab, values, &[WAIT, &["--force-conflicts"]].concat())?;
    cluster::serve(platform, "192.168.33.201", 80)
}

/// The operator runs on node a, and node c cannot pull the new image.
fn rollout(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let values = |tag: &str| json!({"stack": spec::usual(), "image": {"tag": tag}, "operator": on_node_a()});
    upgrade(lab, &values(VERSION), WAIT)?;
    let archive = release::pull(lab, "next")?;
    ["a", "b"].into_iter().try_for_each(|node| lab.node(node)?.import(&archive))?;

    let output = failed_upgrade(lab, &values("next"), &["--wait", "--timeout=40s"])?;
    ensure!(output.contains("LoadBalancerStack"), "{output}");
    until("the stuck rollout to be shown", DEFAULT_TIMEOUT, || {
        let table = lab.kubectl(&["get", "lbs", "-n", NAMESPACE])?;
        ensure!(table.contains("RolloutStuck"), "{table}");
        let status = command::output(lab.command("lbstack").arg("status"))?;
        ensure!(status.contains("RolloutStuck") && status.contains("lbstack:next cannot be pulled"), "{status}");
        Ok(())
    })?;
    ensure!(platform.condition("Ready")?.0 == "True", "the old speakers still work, but the stack is not Ready");
    helm(lab, &[&["rollback", "lbstack"], WAIT].concat())?;
    all_speakers_run(lab, VERSION)?;

    lab.node("c")?.import(&archive)?;
    upgrade(lab, &values("next"), &["--rollback-on-failure", "--timeout=5m"])?;
    all_speakers_run(lab, "next")?;
    cluster::remove(lab, || uninstall(lab))
}

fn on_node_a() -> Value {
    json!({"nodeSelector": {"kubernetes.io/hostname": "a"}})
}

/// Does not wait, because Helm already has.
fn all_speakers_run(lab: &Lab, tag: &str) -> Result<()> {
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=speaker"])?;
    let running =
        pods["items"].as_array().into_iter().flatten().filter(|pod| pod["metadata"]["deletionTimestamp"].is_null());
    let images: Vec<_> = running.map(|pod| &pod["spec"]["containers"][0]["image"]).collect();
    ensure!(
        images == [&json!(format!("{REGISTRY}/lbstack:{tag}")); 3],
        "Helm has returned, and the speakers run {images:?}"
    );
    Ok(())
}

fn drain_and_removal(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    // The null leaves the choice of the user to the image.
    let mut operator = on_node_a();
    operator["podSecurityContext"] = Value::Null;
    upgrade(lab, &json!({"stack": spec::usual(), "operator": operator}), WAIT)?;
    let drained = lab.kubectl(&["drain", "a", "--ignore-daemonsets", "--timeout=120s"]);
    lab.kubectl(&["uncordon", "a"])?;
    drained?;

    cluster::serve(&platform, "192.168.33.200", 80)?;
    platform.wait_reason((APPS, "web"), ANNOUNCED, "Announced")?;
    lab.kubectl(&["delete", "lbs/lbstack", "daemonset/lbstack-speaker", "-n", NAMESPACE])?;
    until("no status to claim an announcement", DEFAULT_TIMEOUT, || {
        let announced = platform.service_condition(APPS, "web", ANNOUNCED)?;
        ensure!(announced.1 == "NoSpeaker", "the Service has {announced:?}");
        for speaker in lab.get_json(&["speakers", "-n", NAMESPACE])?["items"].as_array().into_iter().flatten() {
            ensure!(condition(speaker, "Ready").0 != "True", "{}", speaker["status"]);
        }
        Ok(())
    })?;
    cluster::remove(lab, || uninstall(lab))
}

/// The commands of `docs/reference/install.md` for `helm template`, and then those for the move to a release.
fn template(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let apply = |text: String| {
        let file = lab.site().directory.join("rendered.yaml");
        site::write(&file, text)?;
        lab.kubectl(&["apply", "--server-side", "--force-conflicts", "-f", &file.display().to_string()])
    };
    let values = json!({"stack": spec::usual(), "operator": null});
    lab.kubectl(&["create", "namespace", NAMESPACE])?;
    apply(with_chart(lab, &["show", "crds"], &[])?)?;
    lab.wait_crds()?;
    apply(with_chart(lab, &["template", "lbstack"], &[&values_flag(lab, &values)?])?)?;
    cluster::serve(&platform, "192.168.33.200", 80)?;

    let uid = platform.stack()?["metadata"]["uid"].take();
    upgrade(lab, &values, &[WAIT, &["--take-ownership", "--force-conflicts"]].concat())?;
    ensure!(platform.stack()?["metadata"]["uid"] == uid, "Helm replaced the stack");
    cluster::remove(lab, || uninstall(lab))
}

fn parent_chart(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let parent = lab.site().directory.join("parent");
    let package = format!("lbstack-{VERSION}.tgz");
    ["charts", "templates"].into_iter().try_for_each(|directory| std::fs::create_dir_all(parent.join(directory)))?;
    std::fs::copy(release::dist(lab).join(&package), parent.join("charts").join(&package))?;
    let dependency = json!({"name": "lbstack", "version": VERSION, "condition": "lbstack.enabled"});
    let object = |kind: &str, spec: Value| json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": kind, "metadata": {"name": "lan"}, "spec": spec});
    for (file, content) in [
        ("Chart.yaml", json!({"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]})),
        ("values.yaml", json!({"lbstack": {"enabled": true, "allCRDs": true, "stack": {"onRemoval": "Drain"}}})),
        ("templates/pool.yaml", object("IPAddressPool", json!({"addresses": ["192.168.33.210/31"]}))),
        ("templates/advertisement.yaml", object("L2Advertisement", json!({}))),
    ] {
        site::write(&parent.join(file), serde_yaml::to_string(&content)?)?;
    }
    helm(lab, &[&["install", "lbstack", &parent.display().to_string(), "--create-namespace"], WAIT].concat())?;
    cluster::serve(&platform, "192.168.33.210", 80)?;
    // The removal also shows that the operator has adopted the CRDs, because only then do they go with the stack's.
    cluster::remove(lab, || uninstall(lab))
}

fn pod_security(lab: &Lab) -> Result<()> {
    const LABEL: &str = "pod-security.kubernetes.io/enforce";
    let platform = cluster::empty(lab)?;
    // The label has the effect of a cluster-wide default of baseline.
    let mut namespace = workload::namespace(NAMESPACE);
    namespace["metadata"]["labels"] = json!({LABEL: "baseline"});
    lab.apply(&namespace.to_string())?;
    let output = failed_upgrade(lab, &json!({"stack": spec::usual()}), &["--wait", "--timeout=50s"])?;
    let fix = format!("{LABEL}=privileged");
    ensure!(output.contains("LoadBalancerStack") && output.contains(&fix), "{output}");
    platform.shows(&["status"], &["Ready:     Unknown (", &fix])?;
    until("the stack to name the label", DEFAULT_TIMEOUT, || {
        let ready = platform.condition("Ready")?;
        ensure!(ready.0 != "True" && ready.2.contains(&fix), "{ready:?}");
        Ok(())
    })?;
    lab.kubectl(&["label", "--overwrite", "namespace", NAMESPACE, &fix])?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    cluster::remove(lab, || uninstall(lab))
}

/// Applies each stack in `examples/` over a release without one.
fn examples(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    upgrade(lab, &json!({}), WAIT)?;
    until("the operator's CRDs", DEFAULT_TIMEOUT, || lab.get_json(&["l2advertisements", "-n", NAMESPACE]))?;
    lab.observers().declare(|declared| declared.changes_everywhere = true);
    let mut files: Vec<_> =
        std::fs::read_dir(repository().join("examples"))?.flatten().map(|file| file.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "yaml"));
    // This lab's API server runs on no node. The suite `api_server` applies that example.
    files.retain(|file| !file.ends_with("api-server.yaml"));
    // Only the last example gets further privileges, so the others prove that they need none.
    files.sort_by_key(|file| (file.ends_with(PRODUCTION), file.clone()));
    let permit = |is_permitted| platform.permit_node_rules(is_permitted).and(platform.permit_marking(is_permitted));
    ensure!(files.len() > 5, "only {files:?}");
    // The examples' Services select these pods.
    const SELECTED: [&str; 3] = ["web", "mail", "my-cool-application"];
    for (app, port) in SELECTED.into_iter().zip([8080, 2525, 80]) {
        let mut pods = workload::deployment("default", app, 1);
        let container = &mut pods["spec"]["template"]["spec"]["containers"][0];
        container["command"] = json!(["./podinfo", format!("--port={port}"), "--port-metrics=8443"]);
        container["readinessProbe"]["httpGet"]["port"] = json!(port);
        lab.apply(&pods.to_string())?;
    }
    lab.kubectl(&[&["wait", "--for=condition=Available", "--timeout=60s", "deployment"], &SELECTED[..]].concat())?;
    let (own, copy) = (lab.node("a")?.host().ipv4().to_string(), lab.site().directory.join("example.yaml"));
    for file in files {
        let (text, path) = (std::fs::read_to_string(&file)?, file.display().to_string());
        let _routers = routers(lab, &text)?;
        if file.ends_with(PRODUCTION) {
            permit(true)?;
        }
        let (text, before) = (text.replace("203.0.113.10", &own), warning_events(lab)?);
        // The last example's pools stay active until the stack replaces them, and would refuse this one's Services.
        let without_services = Vec::from_iter(text.split("\n---\n").filter(|it| !it.contains("\nkind: Service\n")));
        let copy = &copy.display().to_string();
        for text in [without_services.join("\n---\n"), text.clone()] {
            site::write(copy.as_ref(), text)?;
            lab.kubectl(&["apply", "--server-side", "-f", copy])?;
            platform.wait_settled(DEFAULT_TIMEOUT).with_context(|| path.clone())?;
        }
        std::thread::sleep(WARNING_DELAY);
        until(&format!("the Services of {path} to pass their probes"), DEFAULT_TIMEOUT, || {
            let services = lab.get_json(&["services", "-n", "default"])?;
            let all =
                Vec::from_iter(services["items"].as_array().into_iter().flatten().map(|it| condition(it, REACHABLE)));
            ensure!(all.iter().all(|(status, reason, _)| status != "False" && reason != "NotProbed"), "{all:?}");
            Ok(())
        })?;
        platform.ensure_not_degraded().with_context(|| path.clone())?;
        let new: Vec<_> = warning_events(lab)?.into_iter().filter(|event| !before.contains(event)).collect();
        ensure!(new.is_empty(), "{path} causes the warnings {new:#?}");
        turn_approval_off(&platform)?;
        lab.kubectl(&["delete", "-f", copy])?;
        lab.log(format_args!("Ready: {path}"));
    }
    lab.kubectl(&[&["delete", "deployment"], &SELECTED[..]].concat())?;
    permit(false)?;
    cluster::remove(lab, || uninstall(lab))
}

const PRODUCTION: &str = "production.yaml";

/// Deleting a stack with `requireApproval` leaves its speakers running, and turning that off needs an approval itself.
fn turn_approval_off(platform: &Platform<'_>) -> Result<()> {
    let mut spec = platform.stack()?["spec"].take();
    if spec["profile"] != "Production" {
        return Ok(());
    }
    spec["requireApproval"] = json!(false);
    platform.replace_spec(&spec)?;
    let (_, message) = platform.wait_stalled("ApprovalRequired", DEFAULT_TIMEOUT)?;
    let id = spec::approval_id(&message);
    spec["approved"] = json!(id.with_context(|| format!("the message names no ID: {message}"))?);
    platform.replace_spec_and_wait(&spec).map(drop)
}

/// Longer than the operator's debounce of a condition and its delay of an event together.
const WARNING_DELAY: std::time::Duration = std::time::Duration::from_secs(5);

/// The name and text of each Warning event from the operator.
fn warning_events(lab: &Lab) -> Result<Vec<String>> {
    let events =
        lab.get_json(&["events", "-A", "--field-selector=type=Warning,reportingComponent=lbstack-operator"])?;
    let describe = |event: &Value| format!("{} {}: {}", event["metadata"]["name"], event["reason"], event["message"]);
    Ok(events["items"].as_array().into_iter().flatten().map(describe).collect())
}

/// The routers that an example peers with, configured by `examples/routers/frr.conf`.
fn routers<'lab>(lab: &'lab Lab, example: &str) -> Result<Vec<Router<'lab, Frr>>> {
    let read = if example.contains("bfdProfile") { router::example_with_bfd } else { router::example };
    let mut configuration = read("routers/frr.conf")?;
    if example.contains("passwordSecret") {
        configuration = configuration.replace("! neighbor lbstack password", "neighbor lbstack password");
    }
    // The lab's own gateway runs no BGP, so router 2 takes its place for such an example.
    let by_gateway = example.contains("defaultGateway");
    let gateway = if by_gateway { "192.168.33.2" } else { "192.168.33.1" };
    for node in lab.all_nodes() {
        node.netns()?.run("ip", &["route", "replace", "default", "via", gateway])?;
    }
    let is_peer = |number: &u8| example.contains(&format!("peerAddress: 192.168.33.{number}\n"));
    let peers = [2, 4].into_iter().filter(is_peer).chain(by_gateway.then_some(2));
    peers.map(|number| Router::start(lab, number, &configuration)).collect()
}
