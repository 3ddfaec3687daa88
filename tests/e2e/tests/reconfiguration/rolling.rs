//! With `externalTrafficPolicy: Local`, the address follows the Service's pods from node to node.

use std::net::IpAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router};
use e2e::observers::probe::report::{Attempt, Failure};
use e2e::platform::rolling::{NAMESPACE, pod_on, with_pre_stop};
use e2e::platform::served::probes::{Probes, flush_conntrack, url};
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{NODE_ADDRESSES, frr, only_rehashed_failed, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    (
        "long::rollout_of_a_local_service_across_nodes_fails_no_new_connection @flannel @cilium @shared",
        no_new_connection_fails,
    ),
    ("long::paused_kube_proxy_on_the_new_node_fails_no_new_connection_on_either_protocol", paused_proxy),
    ("long::rollout_of_a_daemon_set_moves_the_address_twice @shared", daemon_set),
];

const ROLLOUTS: usize = 4;
/// Longer than an address counts as new. A takeover of a new address probes first, which can take as long as the old
/// pod's shutdown.
const SETTLED: Duration = Duration::from_secs(11);

fn serve(platform: &Platform<'_>, pods: Value) -> Result<IpAddr> {
    let address = platform.serve_locally(pods)?.parse()?;
    until("the first page", DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url(address)))?;
    sleep(SETTLED);
    Ok(address)
}

fn roll_out(lab: &Lab, workload: &str) -> Result<()> {
    lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, workload])?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, workload, "--timeout=60s"]).map(drop)
}

fn only_open_connections_failed(lab: &Lab, probe: Probes, address: IpAddr, moves: usize) -> Result<()> {
    let report = probe.stop()?;
    lab.log(format_args!("{moves} moves: {report}"));
    let attempts = report.iter().flat_map(|(_, report)| report.attempts());
    let takeovers = takeovers(lab, address);
    ensure!(takeovers.len() == moves, "{moves} moves were due, but nodes took over at {takeovers:?}");
    let is_cut_by_a_move = |attempt: &Attempt| {
        matches!(attempt.outcome, Err(Failure::Reset | Failure::Truncated))
            && takeovers.iter().any(|at| (attempt.at..attempt.end()).contains(at))
    };
    let failures: Vec<_> = attempts.filter(|attempt| attempt.outcome.is_err() && !is_cut_by_a_move(attempt)).collect();
    ensure!(failures.is_empty(), "connections failed that were not open during a move: {failures:?}");
    Ok(())
}

/// The times at which another node began to announce the address.
fn takeovers(lab: &Lab, address: IpAddr) -> Vec<Timestamp> {
    let captures = lab.observers().recorder().captures(Timestamp::MIN, Timestamp::now());
    let claims = captures.iter().filter_map(|capture| Some((capture.at, capture.parsed.claim()?)));
    let mut announcements = Vec::from_iter(claims.filter(|(_, claim)| claim.gratuitous && claim.address == address));
    announcements.dedup_by_key(|(_, claim)| claim.mac);
    announcements.into_iter().skip(1).map(|(at, _)| at).collect()
}

fn no_new_connection_fails(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let mut pod = with_pre_stop(workload::deployment(NAMESPACE, "web", 1), 5);
    pod["spec"]["strategy"] = json!({"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}});
    let address = serve(&platform, pod)?;
    let probe = Probes::start(&lab.client(), &[address])?;
    let mut moves = 0;
    for _ in 0..ROLLOUTS {
        let before = platform.wait_owner(&address.to_string(), DEFAULT_TIMEOUT)?;
        roll_out(lab, "deployment/web")?;
        platform.wait_old_pod_gone()?;
        if platform.wait_owner(&address.to_string(), DEFAULT_TIMEOUT)? != before {
            moves += 1;
            // The address returns within seconds, and the single client reuses its source ports.
            flush_conntrack(&*lab.node(&before)?, address)?;
        }
    }
    ensure!(moves > 0, "the pod never moved to another node");
    only_open_connections_failed(lab, probe, address, moves)
}

/// Both protocols announce the address. The router prefers the host route, so its client depends on BGP.
fn paused_proxy(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let behind_router = router.add_client()?;
    platform.patch_spec_and_wait(&json!({"bgpPeers": [peer("router", 2, json!({}))]}))?;
    let address = serve(&platform, pod_on("a"))?;
    router.wait_route(&address.to_string(), &["a"])?;

    let since = Timestamp::now();
    let layer2 = Probes::start(&lab.client(), &[address])?;
    let bgp = Probes::start(&behind_router, &[address])?;
    platform.roll_to_paused_proxy("b")?;
    only_open_connections_failed(lab, layer2, address, 1)?;

    let changes = router.route_changes(&address.to_string(), since)?;
    ensure!(changes.iter().all(|(_, nodes)| !nodes.is_empty()), "the router lost its route: {changes:?}");
    bgp.stop()?.iter().try_for_each(|(_, report)| only_rehashed_failed(report, &changes))
}

/// The controller picks the order of the nodes at random, and only some orders tempt an address to a third node.
fn daemon_set(lab: &Lab) -> Result<()> {
    let platform = crate::installed_unprotected(lab)?;
    let address = serve(&platform, with_pre_stop(workload::daemon_set(NAMESPACE, "web"), 2))?;
    let owner = platform.wait_owner(&address.to_string(), DEFAULT_TIMEOUT)?;
    let takeovers = || -> Result<f64> {
        let pages =
            lab.all_nodes().into_iter().map(|it| lab.client().curl(&format!("{}:7947/metrics", it.host().ipv4())));
        let metrics = pages.collect::<Result<String>>()?;
        let series = metrics.lines().filter(|line| line.starts_with("lbstack_speaker_takeovers_total"));
        Ok(series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
    };
    for rollout in 1..=10 {
        let before = takeovers()?;
        roll_out(lab, "daemonset/web")?;
        until(&format!("the address to return to {owner}"), DEFAULT_TIMEOUT, || {
            ensure!(platform.owner(&address.to_string())? == owner, "another node has it");
            Ok(())
        })?;
        let moves = takeovers()? - before;
        ensure!(moves == 2.0, "rollout {rollout} moved the address {moves} times");
    }
    Ok(())
}
