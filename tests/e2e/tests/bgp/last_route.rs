//! An address keeps a working route through drains, rolling updates and dead connections.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::faults::firewall::Firewall;
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT, example};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::served::probes::url;
use e2e::platform::workload;
use e2e::wait::until;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, expect, frr, merged, peer, web};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::drained_node_keeps_its_route_until_another_node_has_a_session @shared", drain_without_session),
    (
        "long::new_local_endpoint_waits_2_s_without_its_health_port_and_the_old_route_stays_meanwhile @shared",
        rolling_update,
    ),
    ("long::session_affinity_holds_with_a_hash_by_addresses_and_why_says_so @shared", affinity),
    ("long::routes_return_at_hold_time_0_after_a_power_cycle_and_after_silence @current-routers", hold_time_zero),
];

/// Longer than the 5 s after which a drain withdraws.
const DRAIN: Duration = Duration::from_secs(7);
/// The time that kube-proxy gets for a new endpoint if the speakers cannot ask it.
const PROGRAMMING_TIME: SignedDuration = SignedDuration::from_secs(2);

/// Creates the `Local` Service `local` with an endpoint on each of these nodes; returns its address.
fn local_service(cluster: &Cluster<'_>, nodes: &[&str]) -> Result<String> {
    cluster.lab.apply(&workload::endpoints(SERVED, "local", nodes).to_string())?;
    cluster.create("local", json!({"externalTrafficPolicy": "Local", "ports": [{"port": 80}]}))
}

fn drain_without_session(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(&NODE_ADDRESSES[..1], ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"optional": true, "connectTime": "1s"}))]}))?;
    let address = local_service(&cluster, &["a", "b"])?;
    router.wait_route(&address, &["a"])?;

    let since = Timestamp::now();
    lab.set_draining("a", true)?;
    let drained = || {
        let signalled = [("/0/community/string", json!("graceful-shutdown"))];
        until("the drain to start", TIMEOUT, || expect(&json!(router.daemon.paths(&address)?), &signalled))?;
        sleep(DRAIN);
        router.daemon.configure(&format!("router bgp 64501\nneighbor {} peer-group nodes", NODE_ADDRESSES[1]))?;
        until("the drained node to withdraw", TIMEOUT, || {
            let only_b = [("/0/peer/peerId", json!(NODE_ADDRESSES[1])), ("/1", json!(null))];
            expect(&json!(router.daemon.paths(&address)?), &only_b)
        })
    };
    let outcome = drained();
    lab.set_draining("a", false)?;
    outcome?;
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.iter().all(|(_, nodes)| !nodes.is_empty()), "the route was gone: {changes:?}");
    Ok(())
}

fn rolling_update(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({}))]}))?;
    let address = local_service(&cluster, &["a"])?;
    router.wait_route(&address, &["a"])?;
    // An endpoint counts as new only if the speaker has seen the Service without it.
    until("the speaker of node b to see the Service", TIMEOUT, || {
        let table = lab.client().curl(&format!("http://{}:7947/announcements", NODE_ADDRESSES[1]))?;
        ensure!(table.contains(&format!("{address}\tNoLocalEndpoints (BGP)")), "it shows {table}");
        Ok(())
    })?;

    let port = lab.get_json(&["service", "-n", SERVED, "local"])?["spec"]["healthCheckNodePort"].take();
    let _hidden = Firewall::close_port(&lab.node("b")?.netns()?, serde_json::from_value(port)?)?;
    let (mut slice, since) = (workload::endpoints(SERVED, "local", &["a", "b"]), Timestamp::now());
    slice["endpoints"][0]["conditions"] = json!({"ready": false, "serving": true, "terminating": true});
    lab.apply(&slice.to_string())?;
    router.wait_route(&address, &["b"])?;
    let changes = router.route_changes(&address, since)?;
    let (first, _) = changes.first().context("the route did not change")?;
    ensure!(first.duration_since(since) >= PROGRAMMING_TIME, "the endpoint came at {since}: {changes:?}");
    ensure!(changes.iter().all(|(_, nodes)| !nodes.is_empty()), "the route was gone: {changes:?}");
    Ok(())
}

fn affinity(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let client = router.add_client()?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({}))]}))?;
    let sticky = json!({"sessionAffinity": "ClientIP", "externalTrafficPolicy": "Local"});
    let address = cluster.create("sticky", merged(web(), sticky))?;
    let pods = || (0..20).map(|_| Ok(client.pod_behind(&url(address.parse()?))?.pod)).collect::<Result<BTreeSet<_>>>();
    router.wait_route(&address, NODES)?;
    until("a hash by ports to reach every pod", TIMEOUT, || (pods()?.len() == 3).then_some(()).context("it does not"))?;
    until("the note", TIMEOUT, || {
        cluster.platform.shows(&["why", &address], &["sessionAffinity: ClientIP holds only"])
    })?;
    router.netns().run("sysctl", &["net.ipv4.fib_multipath_hash_policy=0"])?;
    ensure!(pods()?.len() == 1, "the client still reaches several pods");
    Ok(())
}

fn hold_time_zero(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let start = || {
        let frr = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
        anyhow::Ok((frr, Router::<Bird>::start(lab, 3, &example("routers/bird.conf")?)?))
    };
    let routed = |(frr, bird): &(Router<'_, Frr>, Router<'_, Bird>), address: &str| {
        frr.wait_route(address, NODES).and_then(|()| bird.wait_route(address, NODES))
    };
    let silence = |node: &&str| Firewall::drop_segments(&lab.node(node)?.netns()?, 179);
    let routers = start()?;
    let settings = json!({"holdTime": "0s", "connectTime": "1s"});
    cluster.configure(json!({"bgpPeers": [peer("frr", 2, settings.clone()), peer("bird", 3, settings)]}))?;
    let address = cluster.expose("web")?;
    routed(&routers, &address)?;

    // A router without power sends no FIN, and no route changes afterwards.
    let unknown = status::unknown("no hold timer ends the sessions");
    let cut = NODES.iter().map(silence).collect::<Result<Vec<_>>>()?;
    drop(routers);
    let routers = start()?;
    drop(cut);
    routed(&routers, &address)?;
    drop(unknown);

    // The node gives up on connections that both routers still have, and that they would never end by themselves.
    ["frr", "bird"]
        .iter()
        .try_for_each(|peer| cluster.wait_session(("a", peer), "state", &["Established"]).map(drop))?;
    let (cut, since) = (silence(&"a")?, Timestamp::now());
    until("node a to notice", Duration::from_secs(60), || {
        ["frr", "bird"].iter().try_for_each(|peer| {
            let session = cluster.session("a", peer)?;
            ensure!(session["state"] != "Established", "the session is {session}");
            Ok(())
        })
    })?;
    let noticed = Timestamp::now().duration_since(since);
    ensure!(noticed > SignedDuration::from_secs(15), "something else ended the sessions after {noticed:#}");
    drop(cut);
    routed(&routers, &cluster.expose("later")?)
}
