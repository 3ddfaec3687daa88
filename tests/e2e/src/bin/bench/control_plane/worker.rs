//! A worker owns the address, and a server dies that runs one of three pods and serves the worker's kube-proxy.
//!
//! kube-proxy misses the marked endpoint until it gives up its connection. No leader is moved to that server first,
//! because an election is short beside that wait.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::cluster::control_plane::on_nodes::ROUTED_ADDRESS;
use e2e::cluster::node::{Node, NodeOptions};
use e2e::lab::Lab;
use e2e::network::API_PORT;
use e2e::network::client::Client;
use e2e::platform::served::{HUNDRED_A_SECOND, NAMESPACE, Served};
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;
use nix::sys::signal::Signal;

use crate::report::Report;

const WORKER: &str = "d";
/// The server that loses its power.
const VICTIM: &str = "c";
/// The server to which kube-proxy reconnects.
const SURVIVOR: &str = "a";
/// By default, client-go sends a ping after 30 s of silence, and waits 15 s for the answer.
const EARLY_PINGS: &[&str] = &["HTTP2_READ_IDLE_TIMEOUT_SECONDS=2", "HTTP2_PING_TIMEOUT_SECONDS=2"];
/// How long the client connects before the cut.
const BEFORE: Duration = Duration::from_secs(3);
/// The outage has ended when nearly all connections of such a period succeed. Until then, a third of them fail.
const QUIET: Duration = Duration::from_secs(2);

pub(super) fn with_defaults(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    prepare(platform, &[])?;
    (0..rounds).try_for_each(|_| power_cut(platform).map(|failed| report.sample("worker_failed", failed as f64)))
}

pub(super) fn with_early_pings(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    prepare(platform, EARLY_PINGS)?;
    (0..rounds).try_for_each(|_| power_cut(platform).map(|failed| report.sample("worker_pings_failed", failed as f64)))
}

/// Adds the worker as the only node that announces, unless an earlier part has.
fn prepare(platform: &Platform<'_>, variables: &[&str]) -> Result<()> {
    let lab = platform.lab;
    if lab.node(WORKER).is_err() {
        platform.prepare_for_power_cuts()?;
        // The pods start first, so that each server gets one.
        Served::shared(platform)?;
        lab.add_node(&NodeOptions::worker(WORKER))?;
        platform.wait_node_rules(true)?;
        lab.settle()?;
        for server in lab.api_server_nodes() {
            lab.kubectl(&["label", "node", server.name(), &format!("{EXCLUDE_FROM_LOAD_BALANCERS}=")])?;
        }
    }
    lab.node(WORKER)?.set_kube_proxy_client(&format!("https://{ROUTED_ADDRESS}:{API_PORT}"), variables)
}

/// Returns the connections that failed, of 100 a second.
fn power_cut(platform: &Platform<'_>) -> Result<usize> {
    let (lab, served) = (platform.lab, Served::shared(platform)?);
    let (worker, victim) = (lab.node(WORKER)?, lab.node(VICTIM)?);
    let pod = platform.pod_on((NAMESPACE, "web"), VICTIM)?;
    balance_to(&worker, &victim)?;
    restart_kube_proxy(lab, &worker)?;
    platform.wait_marking_possible()?;
    platform.wait_pod_ready(NAMESPACE, &pod, true)?;
    served.wait_owner_is(WORKER, DEFAULT_TIMEOUT)?;
    let probe = served.probe()?;
    sleep(BEFORE);
    balance_to(&worker, &*lab.node(SURVIVOR)?)?;
    victim.power_off()?;
    platform.wait_pod_ready(NAMESPACE, &pod, false)?;
    until("the worker to stop using the dead pod", DEFAULT_TIMEOUT, || {
        let (began, before) = (Instant::now(), probe.answered());
        sleep(QUIET);
        let share = (probe.answered() - before) as f64 / began.elapsed().div_duration_f64(HUNDRED_A_SECOND);
        ensure!(share > 0.97, "{:.0} % of the connections succeed", share * 100.0);
        Ok(())
    })?;
    let failed = probe.stop()?.failed();
    ensure!(served.owner()? == WORKER, "the address has left the worker");
    lab.log(format_args!("the power cut of {VICTIM}: {failed} connections through the worker failed"));
    lab.repair().map(|()| failed)
}

/// Stands in for a worker's local load balancer: new connections go to `server`, and open ones stay where they are.
fn balance_to(worker: &Node, server: &Node) -> Result<()> {
    let commands = [
        "add table ip balancer",
        "add chain ip balancer output { type nat hook output priority -100; }",
        "flush chain ip balancer output",
        &format!("add rule ip balancer output ip daddr {ROUTED_ADDRESS} dnat to {}", server.host().ipv4()),
    ];
    worker.netns()?.run("nft", &[&commands.join("; ")]).map(drop)
}

/// Waits for the first sync of the new process, because its health port answers before it has a connection.
fn restart_kube_proxy(lab: &Lab, worker: &Node) -> Result<()> {
    lab.signal_on(worker, "kube-proxy", Signal::SIGKILL)?;
    until("the first sync of the worker's kube-proxy", DEFAULT_TIMEOUT, || {
        let metrics = Client::new(worker.netns()?).curl("http://127.0.0.1:10249/metrics")?;
        let mut syncs =
            metrics.lines().filter(|it| it.starts_with("kubeproxy_sync_proxy_rules_duration_seconds_count"));
        ensure!(syncs.any(|line| !line.ends_with(" 0")), "its metrics count none");
        Ok(())
    })
}
