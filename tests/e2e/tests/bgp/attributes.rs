//! Which routes a router gets, and with which attributes.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::workload;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, expect, frr, no_reset_since, on, peer};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::every_advertisement_field_appears_in_the_frr_tables @shared", advertisements)];

/// A prefix that the external router sends to the speakers.
const FOREIGN: &str = "203.0.113.0/24";

fn advertisements(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let sends = format!("no bgp network import-check\naddress-family ipv4 unicast\nnetwork {FOREIGN}");
    let external = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, &sends).replace("64500", "4200000001"))?;
    let internal = Router::<Frr>::start(lab, 3, &frr(NODE_ADDRESSES, "").replace("64501", "64500"))?;
    let neighbors = [NODE_ADDRESSES, &["192.168.33.5"]].concat();
    let strict = Router::<Frr>::start(lab, 4, &frr(&neighbors, "bgp ebgp-requires-policy"))?;
    cluster.configure(spec())?;
    let [ipv4, ipv6] = cluster.expose_dual_stack("web")?;
    let local = cluster.create("local", json!({"externalTrafficPolicy": "Local"}))?;
    lab.apply(&workload::endpoints(SERVED, "local", &["a", "a", "a", "b"]).to_string())?;

    external_attributes(&external, [&ipv4, &ipv6])?;
    weights_follow_endpoints(&external, &local)?;
    internal_attributes(&internal, &ipv4)?;
    late_policy_gets_the_routes(&cluster, &strict, &ipv4)?;
    strict.wait_route(&local, &[])?;
    strict.wait_route("192.168.32.0/24", &[])?;
    shares_traffic_with_another_speaker(lab, &strict, &ipv4)?;

    let sent = external.daemon.show("bgp ipv4 unicast neighbors 192.168.33.21 advertised-routes")?;
    ensure!(sent["advertisedRoutes"][FOREIGN].is_object(), "the router did not send {FOREIGN}: {sent}");
    ensure!(internal.daemon.paths(FOREIGN)?.is_empty(), "a speaker passed on a route that it received");
    let installed = lab.node("a")?.netns()?.run("ip", &["route", "show", "table", "all", FOREIGN])?;
    ensure!(installed.is_empty(), "a speaker installed {installed}");
    Ok(())
}

fn spec() -> Value {
    let external = json!({
        "localASN": 4_200_000_001_u32, "dualStackAddressFamily": true, "holdTime": "30s", "keepaliveTime": "1s",
    });
    let internal =
        json!({"peerASN": null, "dynamicASN": "internal", "routerID": "10.0.0.1", "nodeSelectors": on(&["a"])});
    json!({
        "communities": [{"name": "blue", "value": "64500:1"}],
        "bgpPeers": [
            peer("external", 2, external),
            peer("internal", 3, internal),
            peer("strict", 4, json!({"peerASN": null, "dynamicASN": "external"})),
        ],
        "bgpAdvertisements": [
            {
                "name": "hosts", "peers": ["external", "internal"], "communities": ["blue", "64500:2", "large:64500:3:4"],
                "localPref": 200, "med": 50, "asPathPrepend": 2, "weightByEndpoints": true,
            },
            {"name": "aggregates", "peers": ["external"], "aggregationLength": 24, "aggregationLengthV6": 112},
            {
                "name": "selected", "peers": ["strict"], "nodeSelectors": on(&["a", "b"]),
                "serviceSelectors": [{"matchLabels": {"name": "web"}}],
            },
        ],
    })
}

fn external_attributes(router: &Router<'_, Frr>, addresses: [&str; 2]) -> Result<()> {
    let attributes = [
        ("/aspath/string", json!("4200000001 4200000001 4200000001")),
        ("/community/string", json!("64500:1 64500:2")),
        ("/largeCommunity/string", json!("64500:3:4")),
        ("/metric", json!(50)),
    ];
    for address in addresses {
        router.wait_route(address, NODES)?;
        router.daemon.paths(address)?.iter().try_for_each(|path| expect(path, &attributes))?;
    }
    for aggregate in ["192.168.32.0/24", "fd00:32::/112"] {
        router.wait_route(aggregate, NODES)?;
        let plain = [("/aspath/string", json!("4200000001")), ("/community", Value::Null), ("/metric", Value::Null)];
        router.daemon.paths(aggregate)?.iter().try_for_each(|path| expect(path, &plain))?;
    }
    for node in NODE_ADDRESSES {
        expect(
            &router.daemon.neighbor(node)?,
            &[("/remoteRouterId", json!(node)), ("/bgpTimerHoldTimeMsecs", json!(30_000))],
        )?;
    }
    // At the default of a third of the hold time, ten keepalives would take longer than this waits.
    until("ten keepalives", TIMEOUT, || {
        let messages = router.daemon.neighbor(NODE_ADDRESSES[0])?["messageStats"].take();
        ensure!(messages["keepalivesRecv"].as_u64() >= Some(10), "{messages}");
        Ok(())
    })
}

/// The host route of a `Local` Service comes only from nodes with endpoints, so the aggregate draws none of its
/// traffic.
fn weights_follow_endpoints(router: &Router<'_, Frr>, address: &str) -> Result<()> {
    router.wait_route(address, &["a", "b"])?;
    let mut hops = router.next_hops(address)?;
    hops.sort_by_key(|hop| hop.address);
    ensure!(hops[0].weight == 3 * hops[1].weight, "three endpoints and one have the weights {hops:?}");
    Ok(())
}

fn internal_attributes(router: &Router<'_, Frr>, address: &str) -> Result<()> {
    router.wait_route(address, &["a"])?;
    let paths = router.daemon.paths(address)?;
    let attributes = [("/locPrf", json!(200)), ("/aspath/length", json!(0)), ("/peer/routerId", json!("10.0.0.1"))];
    expect(paths.first().context("no path")?, &attributes)
}

/// Without a policy, FRR discards every route. Once it has one, it asks for a route refresh.
fn late_policy_gets_the_routes(cluster: &Cluster<'_>, router: &Router<'_, Frr>, address: &str) -> Result<()> {
    until("the status to count the prefix", TIMEOUT, || {
        expect(&cluster.session("a", "strict")?, &[("/state", json!("Established")), ("/prefixesSent", json!(1))])
    })?;
    ensure!(router.daemon.paths(address)?.is_empty(), "FRR accepted a route without a policy");
    router.daemon.configure(
        "route-map ALL permit 10\nrouter bgp 64501\naddress-family ipv4 unicast\nneighbor nodes route-map ALL in\n",
    )?;
    router.wait_route(address, &["a", "b"])?;
    no_reset_since(&router.daemon, 0)
}

/// During a migration, the old load balancer announces the same address from the same AS.
fn shares_traffic_with_another_speaker(lab: &Lab, router: &Router<'_, Frr>, address: &str) -> Result<()> {
    let configuration = format!(
        "router id 192.168.33.5;
        protocol device {{}}
        protocol static {{ ipv4; route {address}/32 blackhole; }}
        protocol bgp {{ local as 64500; neighbor 192.168.33.4 as 64501; connect delay time 1; ipv4 {{ import none; export all; }}; }}"
    );
    let _other = Router::<Bird>::start(lab, 5, &configuration)?;
    router.wait_route(address, &["192.168.33.5", "a", "b"])
}
