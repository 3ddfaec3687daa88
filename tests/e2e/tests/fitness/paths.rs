//! `fastFailover.paths` takes out a node that does not forward, and no other.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use e2e::faults::forwarding::ForwardingFault;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::platform::paths::{NODE, OTHERS, Paths, REASON, ROUTED_POOL};
use e2e::platform::served::NAMESPACE;
use e2e::platform::service::REACHABLE;
use e2e::platform::{Platform, workload};
use e2e::wait::{DEFAULT_TIMEOUT, until};
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::bgp::cluster::NODES;

pub(super) const TESTS: &[(&str, Test)] = &[
    ("long::node_that_does_not_forward_is_taken_out_is_named_and_returns", taken_out),
    ("long::faults_of_pods_or_of_all_nodes_and_rolling_updates_move_nothing", nothing_moves),
];

/// Twice the target that the benchmark checks, because labs share the machine and run an unoptimized image.
const BOUND: Duration = Duration::from_secs(30);
/// For how long a node must answer before its first return.
const PAUSE: Duration = Duration::from_secs(20);
/// Longer than a speaker needs to compare two nodes after a probe has failed.
const COMPARISON: Duration = Duration::from_secs(8);
/// Matches in a pod what its node has forwarded, and so spares the kubelet's readiness probes.
const FORWARDED: &str = "ip ttl != 64";

fn taken_out(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let paths = Paths::start(&platform)?;
    for fault in ForwardingFault::ALL {
        check_fault(&platform, &paths, fault).with_context(|| format!("with {fault:?}"))?;
    }
    Ok(())
}

fn check_fault(platform: &Platform<'_>, paths: &Paths<'_>, fault: ForwardingFault) -> Result<()> {
    let (lab, recovery) = (platform.lab, paths.fail(fault)?);
    ensure!(recovery.layer2.max(recovery.bgp) < BOUND, "{recovery:?}");
    let (owner, since) = (paths.served.wait_owner()?, Timestamp::now());
    wait_named(platform)?;
    if fault == ForwardingFault::Firewall {
        stays_out(platform, paths)?;
    }
    paths.ensure_nothing_moved(&owner, since)?;

    let repaired = Instant::now();
    fault.repair(lab, NODE)?;
    paths.wait_returned()?;
    lab.log(format_args!("node {NODE} has returned {:.1?} after the repair", repaired.elapsed()));
    ensure!(repaired.elapsed() >= PAUSE, "the node has returned before the end of its pause");
    paths.wait_reachable()?;
    // Otherwise the next pause would be twice as long.
    paths.reset()
}

fn wait_named(platform: &Platform<'_>) -> Result<()> {
    let words = [&format!("{REASON} on node {NODE}"), "taken out by fastFailover.paths"];
    for command in [&["status"][..], &["why", "served/web"]] {
        platform.lab.log(until("the command to name the node", DEFAULT_TIMEOUT, || platform.shows(command, &words))?);
    }
    until("the event", DEFAULT_TIMEOUT, || {
        let events = platform.taken_out_events()?;
        ensure!(events.contains(&format!("node {NODE} is taken out")), "the events say {events:?}");
        Ok(())
    })
}

/// Replaces all speakers and the operator's leader, and adds a `Local` Service with a pod on the node that is out.
fn stays_out(platform: &Platform<'_>, paths: &Paths<'_>) -> Result<()> {
    platform.wait_successor(&platform.end_leader(Signal::SIGTERM)?.leader)?;
    platform.roll_out_speakers()?;
    let (replaced, since) = (Instant::now(), Timestamp::now());
    start_local_pods(platform.lab)?;
    let address = expose_local_pods(platform, ROUTED_POOL)?;
    paths.router.wait_route(&address, OTHERS)?;
    until("a page of the Local Service", DEFAULT_TIMEOUT, || paths.behind_router.curl(&format!("http://{address}/")))?;
    // A node whose fault was forgotten would return in this time.
    sleep((PAUSE + Duration::from_secs(3)).saturating_sub(replaced.elapsed()));
    let changes = paths.router.route_changes(&address, since)?;
    ensure!(changes.iter().flat_map(|(_, nodes)| nodes).all(|node| node != NODE), "the routes were {changes:?}");
    Ok(())
}

fn start_local_pods(lab: &Lab) -> Result<()> {
    lab.apply(&workload::daemon_set(NAMESPACE, "local").to_string())?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "daemonset/local", "--timeout=60s"]).map(drop)
}

fn expose_local_pods(platform: &Platform<'_>, pool: &str) -> Result<String> {
    let mut service = workload::service(NAMESPACE, "local");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": pool});
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    platform.lab.apply(&service.to_string())?;
    platform.wait_address(NAMESPACE, "local", DEFAULT_TIMEOUT)
}

/// Only `web` ever answers a probe. The answers of another Service would clear every node, whatever happens to `web`.
fn nothing_moves(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let (paths, since) = (Paths::start(&platform)?, Timestamp::now());
    platform.ensure_no_blame_during(|| {
        start_local_pods(lab)?;
        let client_only = format!("{FORWARDED} ip saddr != {} drop", lab.client_host().ipv4());
        pods(lab, "local")?.iter().try_for_each(|pod| filter(pod, "input", &client_only))?;
        let filtered = expose_local_pods(&platform, "lan")?;
        for _ in 0..2 {
            lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, "deployment/web"])?;
            lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
        }
        all_nodes_fail(&platform)?;
        pinned_pod_fails(&platform)?;
        let (status, reason, message) = platform.service_condition(NAMESPACE, "local", REACHABLE)?;
        ensure!(
            status == "Unknown" && reason == "NeverAnswered",
            "the filtered Service has {status} {reason}: {message}"
        );
        lab.client().curl(&format!("http://{filtered}/")).map(drop)
    })?;
    paths.ensure_nothing_moved(NODE, since)
}

/// The firewalls spare the operator, which could otherwise take no node out.
fn all_nodes_fail(platform: &Platform<'_>) -> Result<()> {
    let nodes = NODES.iter().map(|name| platform.lab.node(name)?.netns()).collect::<Result<Vec<_>>>()?;
    nodes.iter().try_for_each(|node| filter(node, "forward", "drop"))?;
    wait_web(platform, "False", "")?;
    sleep(COMPARISON);
    nodes.iter().try_for_each(|node| node.run("nft", &["delete table inet test"]).map(drop))?;
    wait_web(platform, "True", "")
}

/// Turns session affinity on, and breaks the pod to which the owner then sends all probes.
fn pinned_pod_fails(platform: &Platform<'_>) -> Result<()> {
    let (lab, owner) = (platform.lab, platform.lab.node(NODE)?);
    lab.kubectl(&[
        "patch",
        "service",
        "-n",
        NAMESPACE,
        "web",
        "--patch",
        r#"{"spec":{"sessionAffinity":"ClientIP"}}"#,
    ])?;
    // Node a probes the owner, whose kube-proxy has a set of pinned clients for each pod.
    let prober = lab.node("a")?.host().ipv4().to_string();
    let pods = pods(lab, "web")?;
    let pinned = until("the owner to pin its prober", DEFAULT_TIMEOUT, || {
        let sets = owner.netns()?.run("nft", &["list table ip kube-proxy"])?;
        for pod in &pods {
            let status = lab.get_json(&["pod", "-n", NAMESPACE, pod.name()])?["status"].take();
            let endpoint = format!("{}/9898", status["podIP"].as_str().context("the pod has no address")?);
            if sets
                .split("set affinity-")
                .skip(1)
                .filter_map(|rest| rest.split('}').next())
                .any(|set| set.contains(&endpoint) && set.contains(&prober))
            {
                return Ok(pod);
            }
        }
        bail!("its sets are {sets}")
    })?;
    filter(pinned, "input", &format!("{FORWARDED} drop"))?;
    wait_web(platform, "False", "session affinity")?;
    sleep(COMPARISON);
    Ok(())
}

fn wait_web(platform: &Platform<'_>, expected: &str, words: &str) -> Result<()> {
    until(&format!("Reachable={expected}"), DEFAULT_TIMEOUT, || {
        let (status, _, message) = platform.service_condition(NAMESPACE, "web", REACHABLE)?;
        ensure!(status == expected && message.contains(words), "it is {status}: {message}");
        platform.lab.log(message);
        Ok(())
    })
}

fn pods(lab: &Lab, app: &str) -> Result<Vec<Netns>> {
    Ok(crate::node_rules::cluster::pods(lab)?.into_iter().filter(|pod| pod.name().starts_with(app)).collect())
}

/// Adds a rule for the packets to the workload's port.
fn filter(netns: &Netns, hook: &str, rule: &str) -> Result<()> {
    let chain = format!("type filter hook {hook} priority 0; tcp dport 9898 {rule};");
    netns.run("nft", &[&format!("table inet test {{ chain rules {{ {chain} }}; }}")]).map(drop)
}
