//! What the conditions, `status`, `why`, the page and the metrics say in the minute after a fault.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, workload};
use e2e::system::command;
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::layer2::membership::SOON;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::power_cut_shows_everywhere_before_kubernetes_notices_it @timed", power_cut),
    ("long::service_without_endpoints_is_not_announced_on_a_shared_address @shared", shared_address),
    ("long::page_reports_an_api_server_that_has_lost_etcd", lost_etcd),
];

/// The only pod of two Services is on the node that dies, and `fastFailover` is off.
fn power_cut(lab: &Lab) -> Result<()> {
    const SHOP: &str = "power-cut";
    let platform = crate::installed(lab)?;
    let leader = lab.get_json(&["pod", "-n", SYSTEM, &platform.wait_leader()?.pod])?;
    let node = if leader["spec"]["nodeName"] == "c" { "b" } else { "c" };
    let (mut pods, mut local) = (workload::deployment(SHOP, "web", 1), workload::service(SHOP, "web"));
    pods["spec"]["template"]["spec"]["nodeName"] = json!(node);
    local["metadata"]["name"] = json!("local");
    local["spec"]["externalTrafficPolicy"] = json!("Local");
    lab.apply(&workload::manifest(&[workload::namespace(SHOP), pods, local, workload::service(SHOP, "web")]))?;
    let are_served = || ["local", "web"].iter().try_for_each(|name| wait_served(&platform, SHOP, name));
    are_served()?;

    lab.node(node)?.power_off()?;
    let cut = Timestamp::now();
    until("everything to show the death", SOON, || {
        keep_ready(lab, node)?;
        for (name, cause) in [("local", "declared it dead"), ("web", "EndpointsDown")] {
            let (status, reason, message) = platform.service_condition(SHOP, name, ANNOUNCED)?;
            let message = format!("{reason}: {message}");
            ensure!(status == "False" && message.contains(cause), "{name} says {status}: {message}");
        }
        is_degraded_by(&platform, node)
    })?;
    lab.log(format_args!("the conditions showed the death after {:#}", Timestamp::now() - cut));
    let dead = format!("{node}: the other speakers have declared it dead");
    platform.shows(&["status"], &[" Dead ", "2 waiting", "NodeDown"])?;
    for name in ["local", "web"] {
        platform.shows(&["why", &format!("{SHOP}/{name}")], &["is not announced", &dead, "on the dead node"])?;
    }
    until("another node to announce the address that waited for its pod", DEFAULT_TIMEOUT, || {
        keep_ready(lab, node)?;
        platform.shows(&["why", &format!("{SHOP}/web")], &["is not announced", "EndpointsDown", "on the dead node"])
    })?;

    lab.wait_node(node, false, DEFAULT_TIMEOUT)?;
    platform.wait_speaker(node, "Unknown")?;
    is_degraded_by(&platform, node).context("after Kubernetes has noticed")?;
    platform.shows(&["status"], &[" Dead ", "2/3 speakers ready"])?;
    lab.repair()?;
    are_served()?;
    platform.wait_not_degraded()?;
    Ok(())
}

/// Renews a dead node's Lease. The lab's nodes are `NotReady` after 8 s, and those of a real cluster after 50 s.
fn keep_ready(lab: &Lab, node: &str) -> Result<()> {
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": node, "namespace": "kube-node-lease"},
        "spec": {"renewTime": format!("{:.6}", Timestamp::now())},
    });
    lab.apply(&lease.to_string()).map(drop)
}

fn is_degraded_by(platform: &Platform<'_>, node: &str) -> Result<()> {
    let (ready, (_, _, message)) = (platform.condition("Ready")?, platform.condition("Degraded")?);
    ensure!(
        ready.0 == "True" && message.contains(&format!("NodeDown on node {node}")),
        "{ready:?}; Degraded: {message}"
    );
    let fix = crds::announcement::AnnouncementReason::NodeDown.fix().unwrap_or_default();
    let series = format!("lbstack_stack_warning{{reason=\"NodeDown\",fix=\"{fix}\"}}");
    ensure!(platform.operator_metric(&series)? > 0.0, "{series} is 0");
    Ok(())
}

fn shared_address(lab: &Lab) -> Result<()> {
    const SHOP: &str = "shared-address";
    let platform = crate::installed(lab)?;
    let sharing = |name: &str, port: u16| -> Value {
        let mut service = workload::service(SHOP, name);
        service["metadata"]["annotations"] = json!({"lbstack.dev/allow-shared-ip": SHOP});
        service["spec"]["ports"][0]["port"] = json!(port);
        service
    };
    let pods = workload::deployment(SHOP, "web", 1);
    lab.apply(&workload::manifest(&[workload::namespace(SHOP), pods, sharing("web", 80), sharing("idle", 81)]))?;
    wait_served(&platform, SHOP, "web")?;
    ensure!(platform.addresses(SHOP, "idle")? == platform.addresses(SHOP, "web")?, "the address is not shared");
    until("the Service without pods to say so", DEFAULT_TIMEOUT, || {
        let (status, reason, message) = platform.service_condition(SHOP, "idle", ANNOUNCED)?;
        ensure!(
            status == "False" && reason == "NoEndpoints" && message.starts_with("announcing"),
            "{status}: {message}"
        );
        Ok(())
    })?;
    platform.shows(&["why", &format!("{SHOP}/idle")], &["is not announced", "only other Services"])?;
    let mut idle = sharing("idle", 81);
    idle["spec"]["selector"] = json!({"app": "web"});
    lab.apply(&idle.to_string())?;
    platform.wait_reason((SHOP, "idle"), ANNOUNCED, "Announced")?;
    Ok(())
}

fn lost_etcd(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let _ui = lab.spawn("ui", lab.command("lbstack").arg("ui").current_dir(&lab.site().directory))?;
    let wait_answer = |bound, parts: &[&str]| {
        until(&format!("the page to get {parts:?}"), bound, || {
            let arguments = ["--silent", "--include", "--noproxy", "*", "http://127.0.0.1:7480/api/status"];
            let answer = command::output(lab.command("curl").args(arguments))?;
            ensure!(parts.iter().all(|part| answer.contains(part)), "it gets {answer}");
            Ok(())
        })
    };
    wait_answer(DEFAULT_TIMEOUT, &["200 OK"])?;
    lab.control_plane().without_etcd(|| wait_answer(SOON, &["503", "no answer for", "its last answer was at"]))?;
    wait_answer(DEFAULT_TIMEOUT, &["200 OK"])?;
    platform.wait_operators()?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

fn wait_served(platform: &Platform<'_>, namespace: &str, name: &str) -> Result<()> {
    let url = format!("http://{}/", platform.wait_address(namespace, name, DEFAULT_TIMEOUT)?);
    until(&format!("a page from {name}"), DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url))?;
    platform.wait_reason((namespace, name), ANNOUNCED, "Announced").map(drop)
}
