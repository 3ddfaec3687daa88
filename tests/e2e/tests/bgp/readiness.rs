//! Setups in which every session is up and traffic is still lost: the conditions, the metric and the commands report
//! it.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router, TIMEOUT};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::{NAMESPACE, condition};
use e2e::wait::until;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, bfd_profile, frr, items, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::routed_pool_in_the_nodes_subnet_is_a_warning_until_layer_2_announces_it @shared", pool_in_the_nodes_subnet),
    ("long::address_whose_family_the_router_lacks_is_not_announced @shared", missing_family),
    ("long::router_without_a_common_family_is_named_once @shared", no_common_family),
    ("long::bfd_that_never_comes_up_makes_the_stack_degraded @shared", bfd_never_up),
    ("long::why_connect_finds_a_router_that_discards_routes @shared", discarded_routes),
];

const WEB: (&str, &str) = (SERVED, "web");
const ANNOUNCED: &str = "lbstack.dev/Announced";
const ENABLE_IPV6: &str = "router bgp 64501\naddress-family ipv6 unicast\nneighbor nodes activate";

fn pool_in_the_nodes_subnet(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let _router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let pools = json!([{"name": "lan", "addresses": ["192.168.33.241-192.168.33.244"]}]);
    let mut spec = json!({"pools": pools, "bgpPeers": [peer("router", 2, json!({}))]});
    cluster.configure(spec.clone())?;
    let address = cluster.expose("web")?;

    let fixes = ["add an L2Advertisement", "a pool outside the nodes' subnet"];
    let (status, message) = cluster.platform.wait_reason(WEB, ANNOUNCED, "OnLinkWithoutLayer2")?;
    ensure!(status == "True", "{message}");
    contains(&message, &fixes)?;
    until("the pool's warning", TIMEOUT, || {
        let (_, _, message) = condition(&lab.get_json(&["ipaddresspool", "-n", NAMESPACE, "lan"])?, "Degraded");
        contains(&message, &[&address, fixes[0], fixes[1]])
    })?;
    is_reported_everywhere(&cluster, "OnLinkWithoutLayer2", fixes[0])?;

    spec["l2Advertisements"] = json!([{"name": "lan"}]);
    cluster.configure(spec)?;
    wait_not_degraded(&cluster)?;
    cluster.platform.wait_reason(WEB, ANNOUNCED, "Announced")?;
    wait_why_connect(lab, &lab.client(), &["web is announced\n", "✔ Connect"])
}

fn missing_family(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &without_ipv6(NODE_ADDRESSES))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"dualStackAddressFamily": true}))]}))?;
    let [ipv4, ipv6] = cluster.expose_dual_stack("web")?;
    router.wait_route(&ipv4, NODES)?;

    let message = cluster.platform.wait_condition(("Ready", "False", "NotAnnounced"), TIMEOUT)?;
    contains(&message, &[&ipv6, "FamilyNotSent", "neighbor NAME activate"])?;
    ensure!(!message.contains(&ipv4), "{message}");
    let (status, message) = cluster.platform.wait_reason(WEB, ANNOUNCED, "FamilyNotSent")?;
    ensure!(status == "False" && message.contains(&format!("announcing {ipv4}")), "{status}: {message}");
    is_reported_everywhere(&cluster, "FamilyNotSent", "neighbor NAME activate")?;
    router.wait_route(&ipv6, &[])?;
    let of_ipv4 = e2e::system::command::output(lab.command("lbstack").args(["why", &ipv4]))?;
    ensure!(of_ipv4.contains("is announced\n"), "{of_ipv4}");

    router.daemon.configure(ENABLE_IPV6)?;
    router.wait_route(&ipv6, NODES)?;
    cluster.platform.wait_condition(("Ready", "True", ""), TIMEOUT)?;
    wait_not_degraded(&cluster)
}

fn no_common_family(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &without_ipv6(&["fd00:33::21", "fd00:33::22", "fd00:33::23"]))?;
    cluster.submit(json!({"bgpPeers": [peer("router", 2, json!({"peerAddress": "fd00:33::2"}))]}))?;
    until("one error for all nodes", TIMEOUT, || {
        let table = lab.kubectl(&["get", "lbs", "-n", NAMESPACE])?;
        contains(&table, &["peer router on nodes a, b, c: the router has not enabled IPv6 unicast for this neighbor"])
    })?;
    router.daemon.configure(ENABLE_IPV6)?;
    cluster.platform.wait_settled(TIMEOUT).map(drop)
}

fn bfd_never_up(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let peers = [peer("router", 2, json!({"bfdProfile": "bfd"}))];
    cluster.configure(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]}))?;
    cluster.expose("web")?;

    is_reported_everywhere(&cluster, "BFDDown", "enable BFD for this neighbor")?;
    let ready = cluster.platform.wait_condition(("Ready", "True", ""), TIMEOUT)?;
    contains(&ready, &["Degraded: BFDDown"])?;

    router.daemon.configure("router bgp 64501\nneighbor nodes bfd")?;
    cluster.wait_bfd(NODES, "router")?;
    wait_not_degraded(&cluster)
}

fn discarded_routes(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, "bgp ebgp-requires-policy"))?;
    let client = router.add_client()?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({}))]}))?;
    let address = cluster.expose("web")?;
    let failed = ["is announced, but this machine cannot connect", "✗ Connect", "inbound policy"];
    wait_why_connect(lab, &client, &failed)?;

    router.daemon.configure("router bgp 64501\nno bgp ebgp-requires-policy")?;
    router.daemon.run("clear bgp * soft in")?;
    router.wait_route(&address, NODES)?;
    wait_why_connect(lab, &client, &["web is announced\n", &format!("✔ Connect        {address}:80")])
}

/// FRR with its default of IPv4 unicast only.
fn without_ipv6(neighbors: &[&str]) -> String {
    frr(neighbors, "").replace("neighbor nodes activate", "")
}

/// Checks the stack's condition, `status`, `why`, and the metric of the alert.
fn is_reported_everywhere(cluster: &Cluster<'_>, reason: &str, fix: &str) -> Result<()> {
    let lab = cluster.lab;
    until(&format!("the warning {reason} from all nodes"), TIMEOUT, || {
        let (_, _, message) = cluster.platform.condition("Degraded")?;
        contains(&message, &[reason, "on nodes a, b, c", fix])
    })?;
    for arguments in [&["status"][..], &["why", "web", "-n", SERVED]] {
        let text = e2e::system::command::output(lab.command("lbstack").args(arguments))?;
        lab.log(format_args!("lbstack {}\n{text}", arguments.join(" ")));
        contains(&text, &[reason, fix])?;
    }
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator"])?;
    let path = |pod| format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}:8080/proxy/metrics");
    let names = items(&pods["items"]).filter_map(|pod| pod["metadata"]["name"].as_str());
    let metrics: String = names.map(|pod| lab.kubectl(&["get", "--raw", &path(pod)])).collect::<Result<_>>()?;
    let firing = metrics.lines().filter(|line| line.starts_with("lbstack_stack_warning{") && line.ends_with(" 1"));
    contains(&firing.collect::<String>(), &[&format!("reason=\"{reason}\""), fix])
}

fn wait_not_degraded(cluster: &Cluster<'_>) -> Result<()> {
    cluster.platform.wait_condition(("Degraded", "", ""), TIMEOUT).map(drop)
}

/// Waits until the output of `why --connect`, run on the client, contains these parts.
fn wait_why_connect(lab: &Lab, client: &Client, parts: &[&str]) -> Result<()> {
    let text = until(&format!("{parts:?} from `why --connect`"), TIMEOUT, || {
        let mut command = lab.command("lbstack");
        client.netns().enter(command.args(["why", "web", "-n", SERVED, "--connect"]));
        let text = e2e::system::command::output(&mut command)?;
        contains(&text, parts).map(|()| text)
    })?;
    lab.log(text);
    Ok(())
}

fn contains(text: &str, parts: &[&str]) -> Result<()> {
    let missing: Vec<_> = parts.iter().filter(|part| !text.contains(**part)).collect();
    ensure!(missing.is_empty(), "{missing:?} missing in:\n{text}");
    Ok(())
}
