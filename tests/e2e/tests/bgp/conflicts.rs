//! A pool in the nodes' subnet with addresses that another host uses. A route would take that host's routed clients.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::Plug;
use e2e::network::router::{Frr, Router, TIMEOUT};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::service::ANNOUNCED;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, merged, peer, web};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("address_of_a_foreign_host_gets_no_route_with_bgp_alone @shared", |lab| {
        beside_host(lab, json!([{"name": "all"}]))
    }),
    ("long::address_of_a_foreign_host_gets_no_route_with_both_protocols @shared", |lab| beside_host(lab, Value::Null)),
];

/// The first address of the pool, and the next.
const PICKED: &str = "192.168.33.241";
const REPLACEMENT: &str = "192.168.33.242";
const REQUESTED: &str = "192.168.33.244";

/// Without BGP advertisements, the pool gets implicit ones for both protocols.
fn beside_host(lab: &Lab, advertisements: Value) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({
        "pools": [{"name": "lan", "addresses": [format!("{PICKED}-{REQUESTED}")]}],
        "bgpPeers": [peer("router", 2, json!({}))],
        "bgpAdvertisements": advertisements,
    }))?;
    lab.observers().declare(|declared| declared.changes.extend([format!("{SERVED}/picks")]));

    let host = lab.add_client("foreign", 1)?;
    let outcome = leave_host_alone(&cluster, &router, &host);
    host.remove()?;
    outcome
}

fn leave_host_alone(cluster: &Cluster<'_>, router: &Router<'_, Frr>, host: &Plug) -> Result<()> {
    let change = |verb, address| host.netns().run("ip", &["address", verb, &format!("{address}/32"), "dev", "eth0"]);
    change("add", PICKED)?;
    change("add", REQUESTED)?;
    let since = Timestamp::now();

    cluster.expose("picks")?;
    router.wait_route(REPLACEMENT, NODES)?;

    cluster.create("requests", merged(web(), json!({"loadBalancerIP": REQUESTED})))?;
    let (status, message) = cluster.platform.wait_reason((SERVED, "requests"), ANNOUNCED, "AddressInUse")?;
    ensure!(status == "False" && message.contains(&host.host().mac()), "{status}: {message}");
    e2e::wait::until("the stack to name the conflict", TIMEOUT, || {
        let message = cluster.platform.wait_condition(("Degraded", "True", "TrafficAtRisk"), TIMEOUT)?;
        ensure!(message.contains(&format!("AddressInUse for {REQUESTED}")), "{message}");
        Ok(())
    })?;

    for address in [PICKED, REQUESTED] {
        let changes = router.route_changes(address, since)?;
        ensure!(changes.is_empty(), "the router got a route to {address}: {changes:?}");
    }
    change("delete", REQUESTED)?;
    router.wait_route(REQUESTED, NODES)
}
