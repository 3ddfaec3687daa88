//! `bench bgp`: how fast routes reach and leave real routers, what planned changes cost, and a speaker's memory.
//!
//! Times come from the routers: the record of their kernel routes, or FRR's log.

mod scale;

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use crds::names::annotation;
use e2e::lab::LabOptions;
use e2e::network::router::{self, Bird, Daemon, Frr, Router, example_with_bfd};
use e2e::observers::probe::report::Failure;
use e2e::platform::plain::plain;
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::layer2::count;
use crate::options::{Area, Part};
use crate::report::Report;

pub(crate) const AREA: Area =
    Area { name: "bgp", parts: PARTS, lab: || LabOptions::default().with_default_timing(), tools: router::TOOLS };

/// The thousands of Services come last, because they stay until the lab ends.
const PARTS: &[Part] = &[
    Part { name: "endpoints", what: "an endpoint changes → the router's route changes", measure: endpoints },
    Part { name: "drains", what: "a node is drained while a client connects", measure: drains },
    Part { name: "power-cuts", what: "a node loses its power, with BFD at 50 ms x 3", measure: power_cuts },
    Part { name: "scale", what: "10,000 prefixes: to FRR beside BIRD, then to 16 peers", measure: scale::ten_thousand },
];

pub(crate) const NAMESPACE: &str = "routed";
pub(crate) const NODES: &[&str] = &["a", "b", "c"];
/// The node that is drained or loses its power. It has none of the workload's pods.
pub(crate) const VICTIM: &str = "c";
/// A pause between two steps, so that one sample does not include the end of the one before.
const PAUSE: Duration = Duration::from_millis(200);

/// Starts router 2 with an example configuration and peers with it, with BFD at this interval in milliseconds.
fn peer_with<'lab, D: Daemon>(platform: &Platform<'lab>, file: &str, interval: u32) -> Result<Router<'lab, D>> {
    let router = Router::start(platform.lab, 2, &example_with_bfd(file)?)?;
    platform.replace_spec_and_wait(&json!({
        "pools": [{"name": "routed", "addresses": ["192.168.32.0/24"]}],
        "bfdProfiles": [{"name": "bfd", "receiveInterval": interval, "transmitInterval": interval, "detectMultiplier": 3}],
        "bgpPeers": [{"name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2", "bfdProfile": "bfd"}],
        "bgpAdvertisements": [{"name": "all"}],
    }))?;
    Ok(router)
}

/// Applies a Service and what belongs to it; returns its address.
fn deploy(platform: &Platform<'_>, service: Value, companion: Value) -> Result<String> {
    let name = service["metadata"]["name"].as_str().context("a Service has a name")?.to_owned();
    platform.lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), service, companion]))?;
    platform.wait_address(NAMESPACE, &name, DEFAULT_TIMEOUT)
}

/// Applies a Service with one pod, on node `a`; returns its address.
pub(crate) fn deploy_web(platform: &Platform<'_>) -> Result<String> {
    let mut pods = workload::deployment(NAMESPACE, "web", 1);
    pods["spec"]["template"]["spec"]["nodeName"] = json!("a");
    deploy(platform, workload::service(NAMESPACE, "web"), pods)
}

/// FRR with a route to a Service that has a pod, and the Service's address.
fn served_through_frr<'lab>(platform: &Platform<'lab>, interval: u32) -> Result<(Router<'lab, Frr>, String)> {
    let router = peer_with(platform, "routers/frr.conf", interval)?;
    let address = deploy_web(platform)?;
    wait_all_paths(&router, &address, interval)?;
    Ok((router, address))
}

/// Waits for the path over every node, and for BFD to run at its final interval.
fn wait_all_paths(router: &Router<'_, Frr>, address: &str, interval: u32) -> Result<()> {
    router.wait_route(address, NODES)?;
    until("BFD to be up on every node", DEFAULT_TIMEOUT, || {
        let sessions = router.daemon.show("bfd peers")?;
        let is_up = |session: &&Value| session["status"] == "up" && session["remote-transmit-interval"] == interval;
        let up = sessions.as_array().into_iter().flatten().filter(is_up).count();
        (up == NODES.len()).then_some(()).with_context(|| format!("{sessions}"))
    })
}

/// Milliseconds from a moment until the router's kernel first routed over exactly these nodes.
pub(crate) fn time_to_route<D: Daemon>(
    router: &Router<'_, D>,
    address: &str,
    nodes: &[&str],
    since: Timestamp,
) -> Result<f64> {
    let at = until(&format!("a route over {nodes:?}"), DEFAULT_TIMEOUT, || {
        let changes = router.route_changes(address, since)?;
        changes.iter().find(|(_, now)| now == nodes).map(|(at, _)| *at).with_context(|| format!("{changes:?}"))
    })?;
    Ok(at.duration_since(since).as_secs_f64() * 1e3)
}

/// From the start of the request that writes an EndpointSlice until the UPDATE of the last node has changed the route.
/// The router is BIRD, because FRR collects changes for 50 ms before it installs them.
fn endpoints(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let router = peer_with::<Bird>(platform, "routers/bird.conf", 300)?;
    let mut service = plain(json!({}), &[]);
    service["metadata"] = json!({"name": "toggled", "namespace": NAMESPACE});
    let slice = |nodes: &[&str]| workload::endpoints(NAMESPACE, "toggled", nodes);
    let address = deploy(platform, service, slice(&["a"]))?;
    router.wait_route(&address, NODES)?;
    for _ in 0..rounds * 4 {
        for (endpoints, nodes) in [(&[][..], &[][..]), (&["a"][..], NODES)] {
            sleep(PAUSE);
            let since = Timestamp::now();
            platform.lab.apply(&slice(endpoints).to_string())?;
            report.sample("endpoint_to_route_ms", time_to_route(&router, &address, nodes, since)?);
        }
    }
    Ok(())
}

/// Counts every failure of a client that opens a connection every 10 ms, until a second after the path is withdrawn.
fn drains(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let (mut router, address) = served_through_frr(platform, 300)?;
    let (client, url) = (router.add_client()?, format!("http://{address}/"));
    until("twenty pages in a row", DEFAULT_TIMEOUT, || (0..20).try_for_each(|_| client.curl(&url).map(drop)))?;
    let annotate =
        |change: &str| platform.lab.kubectl(&["annotate", "node", VICTIM, &format!("{}{change}", annotation::DRAIN)]);
    for _ in 0..rounds {
        let probe = client.probe(&url, HUNDRED_A_SECOND)?;
        annotate("=true")?;
        until("the drained node's path to be withdrawn", DEFAULT_TIMEOUT, || {
            sleep(PAUSE);
            (router.daemon.paths(&address)?.len() < NODES.len()).then_some(()).context("it is still there")
        })?;
        sleep(Duration::from_secs(1));
        let seen = probe.stop()?;
        platform.lab.log(format_args!("drain: {} connections, failures: {:?}", seen.attempts().len(), seen.failures()));
        // A reset in place of the SYN-ACK counts as a refusal, so these connections were open.
        let reset = seen.attempts().iter().filter(|attempt| matches!(attempt.outcome, Err(Failure::Reset))).count();
        report.sample("bgp_drain_reset", count(reset));
        report.sample("bgp_drain_failed", count(seen.failed() - reset));
        annotate("-")?;
        router.wait_route(&address, NODES)?;
    }
    Ok(())
}

/// From just before the node's link is cut until the router's kernel no longer routes over it.
fn power_cuts(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let (router, address) = served_through_frr(platform, 50)?;
    let node = platform.lab.node(VICTIM)?;
    for _ in 0..rounds * 2 {
        sleep(PAUSE);
        // On a busy machine BFD may have dropped a path by itself, which would make the sample too short.
        router.wait_route(&address, NODES)?;
        let since = Timestamp::now();
        node.power_off()?;
        let took = time_to_route(&router, &address, &["a", "b"], since)?;
        platform.lab.log(format_args!("power cut: the path was gone after {took:.0} ms"));
        report.sample("bfd_failover_ms", took);
        node.power_on()?;
        wait_all_paths(&router, &address, 50)?;
    }
    Ok(())
}
