//! Real faults fire the shipped alerts and show on the dashboard, with each documented way to scrape.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::network::router::{Frr, Router};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::service::REACHABLE;
use e2e::platform::{NAMESPACE, spec, workload};
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::prometheus::Prometheus;
use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, bfd_profile, frr, items, merged, peer, web};
use crate::install::release::shipped;

const TESTS: &[(&str, Test)] = &[("long::faults_fire_alerts_by_name_and_a_rollout_fires_none", faults)];

/// It has its own options, so that the other tests of `install` need no Prometheus.
pub(crate) const SUITE: Suite = Suite {
    name: "install",
    areas: &[("monitoring", TESTS)],
    lab: || LabOptions { tool_sets: &["prometheus", "routers"], ..LabOptions::default().with_default_timing() },
};

/// Longer than the 100 s after which the alert about a pool fires.
const TIMEOUT: Duration = Duration::from_secs(120);
const NAMES: &[&str] = &["alertname", "node", "service", "pool", "condition", "reason"];
/// The IPv4 addresses of the pool `tiny`. With only one, a full pool would be no problem.
const TINY: [&str; 2] = ["192.168.33.244", "192.168.33.245"];

fn faults(lab: &Lab) -> Result<()> {
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, "neighbor nodes bfd"))?;
    let cluster = Cluster { lab, platform: crate::installed(lab)? };
    let (victim, survivor) = choose_nodes(lab)?;
    serve(&cluster, survivor)?;
    let servers = [Prometheus::with_pod_monitors(lab)?, Prometheus::without_pod_monitors(lab)?];
    wait(&servers, "a healthy cluster", ensure_healthy)?;
    cluster.platform.roll_out_speakers()?;
    wait(&servers, "a healthy cluster after the rollout", ensure_healthy)?;

    cluster
        .create("port", merged(web(), json!({"ports": [{"port": 80, "targetPort": 81}], "loadBalancerIP": TINY[1]})))?;
    cluster.create("ingress", local("unready"))?;
    let mut late = workload::service(SERVED, "late");
    late["spec"]["loadBalancerIP"] = json!(TINY[1]);
    lab.apply(&late.to_string())?;
    let neighbor = NODES.iter().zip(NODE_ADDRESSES).find(|(node, _)| **node == survivor).context("no address")?.1;
    router.daemon.configure(&format!("router bgp 64501\nneighbor {neighbor} shutdown"))?;
    lab.node(victim)?.power_off()?;
    let expected = [
        format!("LbstackDegraded {victim} NodeDown"),
        format!("LbstackSessionDown {survivor}"),
        "LbstackServiceUnreachable served/port Refused".to_owned(),
        "LbstackServiceWaiting served/ingress".to_owned(),
        "LbstackServiceWaiting served/late".to_owned(),
        "LbstackPoolNearlyFull tiny".to_owned(),
    ];
    let starts = |server: &Prometheus<'_>| values(&server.query("ALERTS_FOR_STATE", NAMES)?, &expected);
    let before = wait(&servers, "pending alerts", starts)?;

    let ended = cluster.platform.end_leader(Signal::SIGTERM)?;
    cluster.platform.wait_successor(&ended.leader)?;
    wait(&servers, "firing alerts", |it| values(&it.query("ALERTS{alertstate='firing'}", NAMES)?, &expected))?;
    for (server, before) in servers.iter().zip(before) {
        ensure!(starts(server)? == before, "{expected:?} began at {before:?}, and again at {:?}", starts(server)?);
        let fired = ever_fired(server)?;
        lab.log(&fired);
        ensure!(!fired.contains("served/good") && !fired.contains("served/zero"), "{fired}");
        check_dashboard(server, victim, survivor)?;
    }
    Ok(())
}

/// A node without an operator, whose death therefore causes no second change of leader, and another node.
fn choose_nodes(lab: &Lab) -> Result<(&'static str, &'static str)> {
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator"])?;
    let has_operator = |node: &&str| items(&pods["items"]).any(|pod| pod["spec"]["nodeName"] == *node);
    let find = |wanted| NODES.iter().copied().find(|node| has_operator(node) == wanted);
    find(false).zip(find(true)).context("every node has an operator, or none")
}

/// Serves a working Service and one that is scaled to zero, with layer 2 and BGP. All pods run on `node`.
fn serve(cluster: &Cluster<'_>, node: &str) -> Result<()> {
    let [working, zero, mut unready] = [("web", 1), ("zero", 0), ("unready", 1)].map(|(name, replicas)| {
        let mut deployment = workload::deployment(SERVED, name, replicas);
        deployment["spec"]["template"]["spec"]["nodeName"] = json!(node);
        deployment
    });
    unready["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 8080}});
    cluster.lab.apply(&workload::manifest(&[workload::namespace(SERVED), working, zero, unready]))?;
    cluster.configure(json!({
        "pools": [
            spec::usual_pool(),
            {"name": "tiny", "addresses": [TINY.join("-"), "fd00:32::/112"], "autoAssign": false},
        ],
        "l2Advertisements": [{"name": "all"}],
        "bfdProfiles": [bfd_profile()],
        "bgpPeers": [peer("router", 2, json!({"bfdProfile": "bfd"}))],
    }))?;
    cluster.create("zero", merged(local("zero"), json!({"loadBalancerIP": TINY[0]})))?;
    cluster.expose("good")?;
    cluster.platform.wait_reason((SERVED, "good"), REACHABLE, "Answered").map(drop)
}

fn local(app: &str) -> Value {
    merged(web(), json!({"selector": {"app": app}, "externalTrafficPolicy": "Local"}))
}

fn wait<T>(servers: &[Prometheus<'_>], what: &str, check: impl Fn(&Prometheus<'_>) -> Result<T>) -> Result<Vec<T>> {
    // Each query starts a process, so the usual rate of polls would load the machine.
    let poll = |server| check(server).inspect_err(|_| sleep(Duration::from_secs(1)));
    servers.iter().map(|server| until(what, TIMEOUT, || poll(server))).collect()
}

fn ensure_healthy(server: &Prometheus<'_>) -> Result<()> {
    let scraped = server.query("lbstack_bgp_session_up == 1", &["node"])?;
    ensure!(scraped.len() == NODES.len(), "only {scraped:?} have a session");
    ensure!(!server.query("lbstack_operator_leading == 1", &[])?.is_empty(), "no leader is scraped");
    let (active, fired) = (server.query("ALERTS or lbstack_problem", NAMES)?, ever_fired(server)?);
    ensure!(active.is_empty() && fired.is_empty(), "active: {active:?}; fired: {fired}");
    Ok(())
}

fn ever_fired(server: &Prometheus<'_>) -> Result<String> {
    Ok(Vec::from_iter(server.query("max_over_time(ALERTS{alertstate='firing'}[1h])", NAMES)?.into_keys()).join(", "))
}

/// For each prefix, the value of the series whose key has it.
fn values(series: &BTreeMap<String, String>, prefixes: &[String]) -> Result<Vec<String>> {
    let find = |prefix: &String| series.iter().find(|(key, _)| key.starts_with(prefix)).map(|(_, value)| value.clone());
    prefixes.iter().map(|prefix| find(prefix).with_context(|| format!("no {prefix} in {series:?}"))).collect()
}

fn check_dashboard(server: &Prometheus<'_>, victim: &str, survivor: &str) -> Result<()> {
    let dashboard: Value = serde_json::from_str(&shipped("kustomize/monitoring/dashboard/dashboard.json")?)?;
    let mut first_row = BTreeMap::new();
    for panel in items(&dashboard["panels"]) {
        for target in items(&panel["targets"]) {
            let query = target["expr"].as_str().context("no query")?.replace("$__rate_interval", "5m");
            let series = server.query(&query, &["kind", "object", "reason"])?;
            ensure!(!series.is_empty(), "{query} of the panel {} returns no data", panel["title"]);
            first_row.extend(series.into_iter().filter(|_| panel["gridPos"]["y"] == 0));
        }
    }
    let expected = [
        format!("Node {victim}"),
        format!("Session {survivor}/router"),
        "Pool tiny".to_owned(),
        "Stack PeersEstablished".to_owned(),
        "UnreachableService served/port".to_owned(),
        "WaitingService served/ingress NoEndpoints".to_owned(),
        "WaitingService served/late".to_owned(),
    ];
    values(&first_row, &expected).map(drop)
}
