//! The BGP chapters: a commit adds two routers, a client behind them gets pages, a mistaken commit fails, and the
//! routers drop a dead node.

use anyhow::{Context, Result, ensure};
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router, example_with_bfd};
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::json;

use crate::SHOP;
use crate::narrator::Narrator;

const NODES: &[&str] = &["a", "b", "c"];

/// The lines that the commit appends to the stack.
const ADDITION: &str = "    - name: routed
      addresses: [192.168.32.10-192.168.32.99]
  bfdProfiles:
    - {name: fast, receiveInterval: 300, transmitInterval: 300, detectMultiplier: 3}
  bgpPeers:
    - {name: router2, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2, bfdProfile: fast}
    - {name: router4, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.4, bfdProfile: fast}
  bgpAdvertisements:
    - {name: routed, ipAddressPools: [routed]}
  l2Advertisements:
    - {name: production, ipAddressPools: [production]}
";

pub(crate) fn chapters(platform: &Platform<'_>, narrator: &mut Narrator<'_>) -> Result<()> {
    let (lab, configuration) = (platform.lab, example_with_bfd("routers/frr.conf")?);
    narrator.title("The node is back. A second commit adds two FRR routers and a pool that they route");
    let mut routers = [Router::<Frr>::start(lab, 2, &configuration)?, Router::start(lab, 4, &configuration)?];
    lab.repair()?;
    platform.change_stack("Peer with two routers", &format!("{}{ADDITION}", crate::stack()))?;
    narrator.run("git show --format='%h %s' HEAD")?;
    let mut service = workload::service(SHOP, "web");
    service["metadata"] =
        json!({"name": "routed", "namespace": SHOP, "annotations": {"lbstack.dev/address-pool": "routed"}});
    lab.apply(&service.to_string())?;
    let address = platform.wait_address(SHOP, "routed", DEFAULT_TIMEOUT)?;
    routers.iter().try_for_each(|router| router.wait_route(&address, NODES))?;
    until("the stack to count the node that is back", DEFAULT_TIMEOUT, || {
        let summary = platform.wait_settled(DEFAULT_TIMEOUT)?["status"]["summary"].take();
        ensure!(summary["peers"] == "6/6", "the stack's summary is {summary}");
        Ok(())
    })?;
    narrator.run(&format!("kubectl get lbs -n {NAMESPACE}"))?;
    narrator.run(&format!("kubectl get svc -n {SHOP} routed"))?;

    narrator.title("Both routers have a route over every node");
    show_routes(narrator, &routers, &address)?;

    narrator.title("A client behind a router gets pages");
    let (client, url) = (routers[0].add_client()?, format!("http://{address}/"));
    until("twenty pages in a row", DEFAULT_TIMEOUT, || (0..20).try_for_each(|_| client.curl(&url).map(drop)))?;
    narrator.pages(&client, &url)?;
    mistake(platform, narrator, &routers, (&client, &address))?;
    power_cut(platform, narrator, &routers, &address)
}

fn mistake(
    platform: &Platform<'_>,
    narrator: &mut Narrator<'_>,
    routers: &[Router<'_, Frr>],
    (client, address): (&Client, &str),
) -> Result<()> {
    narrator.title("From now on, Flux updates the shop only when the load balancer is Ready");
    let patch = json!({"spec": {"dependsOn": [{"name": KUSTOMIZATION}]}});
    narrator.run(&format!("kubectl patch kustomization {SHOP} -n flux-system --type=merge -p '{patch}'"))?;

    narrator.title("A commit has the wrong AS number: only one node tries it, and the shop waits");
    let (gitops, since) = (platform.gitops()?, Timestamp::now());
    let wrong = crate::stack() + &ADDITION.replace("64501", "64511");
    let commit = platform.commit_stack("Mistype the routers' AS number", &wrong)?;
    narrator.run("git show --unified=0 --format='%h %s' HEAD")?;
    platform.wait_condition(("Ready", "False", "PeersNotEstablished"), DEFAULT_TIMEOUT)?;
    narrator.expect(&format!("kubectl get lbs -n {NAMESPACE}"), &["peerASN is 64511", "keep the old settings"])?;
    let waits = format!("dependency 'flux-system/{KUSTOMIZATION}' is not ready");
    gitops.flux().wait_message(SHOP, &waits, DEFAULT_TIMEOUT)?;
    narrator.expect("kubectl get kustomization -n flux-system", &[&waits])?;
    let ready = condition(&gitops.flux().get("Kustomization", KUSTOMIZATION)?.data, "Ready");
    ensure!(ready.0 != "True", "expected Flux to wait for the stack, but it reports {ready:?}");

    narrator.title("The client is still served, and a revert heals the stack and lets the shop continue");
    show_routes(narrator, routers, address)?;
    narrator.pages(client, &format!("http://{address}/"))?;
    let revert = gitops.git().revert(&commit)?;
    gitops.wait_for(&revert, KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    gitops.flux().wait_ready(SHOP, &revert, DEFAULT_TIMEOUT)?;
    narrator.run("git log --max-count=1 --format='%h %s'")?;
    narrator.run("kubectl get kustomization -n flux-system")?;
    routers.iter().try_for_each(|router| {
        router.wait_route(address, NODES)?;
        let changes = router.route_changes(address, since)?;
        ensure!(changes.iter().all(|(_, nodes)| !nodes.is_empty()), "the router lost its route: {changes:?}");
        Ok(())
    })
}

fn show_routes(narrator: &Narrator<'_>, routers: &[Router<'_, Frr>], address: &str) -> Result<()> {
    routers.iter().try_for_each(|router| {
        narrator.run(&format!("ip -netns {} route show {address}", router.host().name)).map(drop)
    })
}

fn power_cut(
    platform: &Platform<'_>,
    narrator: &mut Narrator<'_>,
    routers: &[Router<'_, Frr>],
    address: &str,
) -> Result<()> {
    narrator.title("Node c loses power: the other nodes outbid its route, and BFD ends its sessions");
    let node = platform.lab.node("c")?;
    let neighbor = node.host().ipv4().to_string();
    until("BFD to be up", DEFAULT_TIMEOUT, || {
        routers.iter().try_for_each(|router| {
            let (name, bfd) = (&router.host().name, router.daemon.neighbor(&neighbor)?["peerBfdInfo"].take());
            ensure!(!bfd.is_null(), "{name} has no BFD configured for {neighbor}");
            ensure!(bfd["status"] == "Up", "{name} reports the BFD session with {neighbor} as {}", bfd["status"]);
            Ok(())
        })
    })?;
    platform.wait_marking_possible()?;
    let since = Timestamp::now();
    node.power_off()?;
    routers.iter().try_for_each(|router| router.wait_route(address, &["a", "b"]))?;
    let changes = routers[0].route_changes(address, since)?;
    let (removed, _) = changes.iter().find(|(_, nodes)| nodes == &["a", "b"]).context("the change was not recorded")?;
    narrator.figure("bgp_failover_ms", removed.duration_since(since).unsigned_abs());
    until("BFD to end the session", DEFAULT_TIMEOUT, || {
        let state = routers[0].daemon.neighbor(&neighbor)?["bgpState"].take();
        ensure!(state != "Established", "the BGP session with {neighbor} is still established");
        Ok(())
    })?;
    narrator.figure("bfd_failover_ms", Timestamp::now().duration_since(since).unsigned_abs());
    narrator.print(&format!(
        "The router stopped using the path after {:.0} ms, and BFD (300 ms x 3) had ended the session after {:.0} ms.",
        narrator.value("bgp_failover_ms"),
        narrator.value("bfd_failover_ms")
    ));
    show_routes(narrator, routers, address)?;
    narrator.run(&format!("vtysh -N router2 -c 'show bgp neighbors {neighbor}' | grep 'BFD Down'")).map(drop)
}
