//! Nodes that shut down and boot: no router may send traffic to a node that cannot forward.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::faults::firewall::Firewall;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT, example, example_with_bfd};
use e2e::platform::served::{HUNDRED_A_SECOND, NAMESPACE as SERVED};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, bfd_profile, expect, frr, only_rehashed_failed, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::stopped_speaker_sends_cease_despite_graceful_restart @current-routers", stopped_speaker),
    ("long::rebooting_node_has_no_path_from_its_shutdown_until_kube_proxy_runs @current-routers", reboot),
    ("long::speaker_announces_in_a_cluster_without_kube_proxy", without_kube_proxy),
];

const KUBE_PROXY_HEALTH_PORT: u16 = 10256;
/// Longer than a speaker needs to give up on kube-proxy, which takes five checks.
const KUBE_PROXY_DELAY: Duration = Duration::from_secs(8);

/// How often FRR has received Cease/Administrative Shutdown from a neighbor. Only its log keeps that.
fn ceases(frr: &Frr, neighbor: &str) -> Result<usize> {
    let received = format!("received from neighbor {neighbor}");
    Ok(frr.log()?.lines().filter(|line| line.contains(&received) && line.contains(" 6/2 ")).count())
}

fn stopped_speaker(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"enableGracefulRestart": true}))]}))?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, NODES)?;

    let before = ceases(&router.daemon, NODE_ADDRESSES[1])?;
    cluster.stop_speaker("b")?;
    until("a Cease, then a new session", TIMEOUT, || {
        ensure!(ceases(&router.daemon, NODE_ADDRESSES[1])? > before, "FRR has logged no Cease");
        expect(&router.daemon.neighbor(NODE_ADDRESSES[1])?, &[("/connectionsEstablished", json!(2))])
    })?;
    router.wait_route(&address, NODES)
}

/// Every peer has graceful restart, which would keep the path for longer than [`TIMEOUT`].
fn reboot(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let (frr_file, bird_file) = (example("routers/frr.conf")?, example("routers/bird.conf")?);
    let mut frrs =
        [Router::<Frr>::start(lab, 2, &frr_file)?, Router::start(lab, 3, &example_with_bfd("routers/frr.conf")?)?];
    let birds = [Router::<Bird>::start(lab, 4, &bird_file)?, Router::start(lab, 5, &bird_file)?];
    let client = frrs[0].add_client()?;
    let graceful =
        |name, router, bfd: Option<&str>| peer(name, router, json!({"enableGracefulRestart": true, "bfdProfile": bfd}));
    let peers = [
        graceful("frr", 2, None),
        graceful("frr-bfd", 3, Some("bfd")),
        graceful("bird", 4, None),
        graceful("bird-bfd", 5, Some("bfd")),
    ];
    cluster.configure(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]}))?;
    // The pod is not on the node that reboots, so every failure is the route's.
    let mut pods = workload::deployment(SERVED, "on-a", 1);
    pods["spec"]["template"]["spec"]["nodeName"] = json!("a");
    lab.apply(&pods.to_string())?;
    let address = cluster.create("on-a", workload::service(SERVED, "on-a")["spec"].take())?;
    let routed_over = |nodes| {
        frrs.iter().try_for_each(|router| router.wait_route(&address, nodes))?;
        birds.iter().try_for_each(|router| router.wait_route(&address, nodes))
    };
    routed_over(NODES)?;
    let (node, url) = (lab.node("c")?, format!("http://{address}/"));
    // The router spreads the probe over all nodes, so each kube-proxy must know the new pod.
    for name in NODES {
        let on_node = Client::new(lab.node(name)?.netns()?);
        until(&format!("a page on node {name}"), TIMEOUT, || on_node.pod_behind(&url))?;
    }
    until("a page", TIMEOUT, || client.pod_behind(&url))?;

    for scheduling in ["cordon", "uncordon"] {
        lab.kubectl(&[scheduling, "c"])?;
        ["frr-bfd", "bird-bfd"].iter().try_for_each(|peer| cluster.wait_bfd(NODES, peer))?;
        let (probe, since) = (client.probe(&url, HUNDRED_A_SECOND * 5)?, Timestamp::now());
        let before = ceases(&frrs[0].daemon, NODE_ADDRESSES[2])?;
        cluster.stop_speaker("c")?;
        node.power_off()?;
        routed_over(&["a", "b"])?;
        ensure!(ceases(&frrs[0].daemon, NODE_ADDRESSES[2])? > before, "FRR has logged no Cease");

        let (kube_proxy, booted) = (node.delay_kube_proxy()?, Timestamp::now());
        node.power_on()?;
        until("the session of the booted node", TIMEOUT, || {
            expect(&frrs[0].daemon.neighbor(NODE_ADDRESSES[2])?, &[("/bgpState", json!("Established"))])
        })?;
        sleep(KUBE_PROXY_DELAY);
        for changes in [frrs[0].route_changes(&address, booted)?, birds[0].route_changes(&address, booted)?] {
            ensure!(changes.is_empty(), "the route changed before kube-proxy ran: {changes:?}");
        }
        drop(kube_proxy);
        routed_over(NODES)?;
        lab.wait_node("c", true, DEFAULT_TIMEOUT)?;
        cluster.platform.wait_settled(TIMEOUT)?;
        only_rehashed_failed(&probe.stop()?, &frrs[0].route_changes(&address, since)?)?;
    }
    Ok(())
}

/// A closed health port on every node simulates a kube-proxy replacement, which still forwards traffic.
fn without_kube_proxy(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({}))]}))?;
    let wait_health = |health: &str| {
        NODES.iter().try_for_each(|node| {
            until(&format!("kube-proxy to be {health} on {node}"), TIMEOUT, || {
                let speaker = lab.get_json(&["speaker", "-n", NAMESPACE, node])?;
                expect(&speaker["status"]["member"], &[("/kubeProxy", json!(health))])
            })
        })
    };
    let close = |node: &&str| Firewall::refuse_connections(&lab.node(node)?.netns()?, KUBE_PROXY_HEALTH_PORT);
    let closed = NODES.iter().map(close).collect::<Result<Vec<_>>>()?;
    wait_health("Unknown")?;

    cluster.stop_speaker("a")?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, NODES)?;
    let paths = router.daemon.paths(&address)?;
    ensure!(paths.iter().all(|path| path["community"].is_null()), "a node signals a drain: {paths:?}");
    drop(closed);
    wait_health("Healthy")
}
