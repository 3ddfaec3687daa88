//! Nodes, speakers, links and routers that fail.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::faults::firewall::Firewall;
use e2e::faults::{Fault, status};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT, example, example_with_bfd};
use e2e::platform::{DEFAULT_TIMEOUT, dead_pods, served};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, bfd_profile, expect, frr, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    (
        "long::bfd_removes_the_path_of_a_node_without_power_and_its_pod_is_marked @cilium-dsr @current-routers",
        power_cut,
    ),
    ("long::graceful_restart_keeps_the_route_of_a_speaker_that_crashes @current-routers", crash),
    ("long::routes_return_after_a_silent_peer_and_after_a_cold_start", silent_peer_and_cold_start),
    ("long::layer2_membership_never_withdraws_a_route", beside_layer2),
    ("long::node_that_was_cut_off_stays_the_last_resort_for_as_long_again", cut_off),
];

/// Graceful restart is on, and must not keep the path of a node that BFD has lost.
fn power_cut(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let frr = Router::<Frr>::start(lab, 2, &example_with_bfd("routers/frr.conf")?)?;
    let bird = Router::<Bird>::start(lab, 3, &example("routers/bird.conf")?)?;
    let settings = json!({"bfdProfile": "bfd", "enableGracefulRestart": true, "holdTime": "180s"});
    let peers = [peer("frr", 2, settings.clone()), peer("bird", 3, settings)];
    cluster.platform.permit_marking(true)?;
    cluster.configure(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()], "fastFailover": {"pods": true}}))?;
    let address = cluster.expose("web")?;
    let routed_over = |nodes| frr.wait_route(&address, nodes).and_then(|()| bird.wait_route(&address, nodes));
    routed_over(NODES)?;
    ["frr", "bird"].iter().try_for_each(|peer| cluster.wait_bfd(NODES, peer))?;
    lab.kubectl(&["rollout", "status", "-n", served::NAMESPACE, "deployment/web", "--timeout=60s"])?;
    cluster.platform.wait_marking_possible()?;
    let pod = cluster.platform.pod_on((served::NAMESPACE, "web"), "c")?;

    let node = lab.node("c")?;
    node.power_off()?;
    // `fastFailover.pods` needs no layer 2.
    let reason = cluster.platform.wait_pod_ready(served::NAMESPACE, &pod, false)?;
    ensure!(reason == dead_pods::REASON, "{pod} is not ready for the reason {reason:?}");
    routed_over(&["a", "b"])?;
    expect(&frr.daemon.neighbor(NODE_ADDRESSES[2])?, &[("/lastNotificationReason", json!("Cease/BFD Down"))])?;
    let at_bird = bird.daemon.run("show protocols all node3")?;
    ensure!(at_bird.contains("BFD session down"), "BFD did not end BIRD's session: {at_bird}");
    // The sessions of a node that is NotReady do not count.
    lab.wait_node("c", false, DEFAULT_TIMEOUT)?;
    until("the stack to be Ready without the node", TIMEOUT, || {
        expect(&cluster.platform.wait_settled(TIMEOUT)?["status"], &[("/summary/peers", json!("4/4"))])
    })?;

    node.power_on()?;
    routed_over(NODES)?;
    lab.wait_node("c", true, DEFAULT_TIMEOUT)?;
    cluster.platform.wait_marking_possible()
}

fn crash(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"enableGracefulRestart": true}))]}))?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, NODES)?;
    let since = Timestamp::now();

    cluster.speaker_process("a")?.signal(Signal::SIGKILL)?;
    let restarted = [
        ("/connectionsEstablished", json!(2)),
        ("/messageStats/notificationsRecv", json!(0)),
        ("/gracefulRestartInfo/rBit", json!(true)),
        ("/gracefulRestartInfo/ipv4Unicast/fBit", json!(true)),
        ("/gracefulRestartInfo/endOfRibRecv/ipv4Unicast", json!(true)),
    ];
    until("a graceful restart", TIMEOUT, || expect(&router.daemon.neighbor(NODE_ADDRESSES[0])?, &restarted))?;
    router.wait_route(&cluster.expose("later")?, NODES)?;
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.iter().all(|(_, nodes)| nodes == NODES), "the route lost a node: {changes:?}");
    Ok(())
}

fn silent_peer_and_cold_start(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"holdTime": "6s", "connectTime": "1s"}))]}))?;
    let addresses = [cluster.expose("one")?, cluster.expose("two")?, cluster.expose("three")?];
    let all_routed =
        |router: &Router<'_, Frr>| addresses.iter().try_for_each(|address| router.wait_route(address, NODES));
    all_routed(&router)?;

    // A pair of firewalls fails over: the old connection goes silent, and the new firewall knows nothing of it.
    let silence = Firewall::drop_segments(&lab.node("a")?.netns()?, 179)?;
    drop(router);
    cluster.wait_session(("a", "router"), "lastError", &["hold time"])?;
    drop(silence);
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    all_routed(&router)?;

    // A speaker starts first, then the router, then the API server.
    let speaker = cluster.speaker_process("b")?;
    let unknown = status::unknown("the API server is down");
    lab.control_plane().api_server().stop()?;
    drop(router);
    speaker.signal(Signal::SIGKILL)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    all_routed(&router)?;
    lab.control_plane().api_server().start_again(lab.site())?;
    drop(unknown);
    router.wait_route(&cluster.expose("later")?, NODES)?;
    all_routed(&router)
}

/// Longer than the hold-down of 10 s that a returning node serves in layer 2.
const HOLD_DOWN: Duration = Duration::from_secs(15);

/// Announces one address with layer 2, and with BGP and BFD.
fn both_protocols(lab: &Lab) -> Result<(Cluster<'_>, Router<'_, Frr>, String)> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &example_with_bfd("routers/frr.conf")?)?;
    cluster.configure(json!({
        "bgpPeers": [peer("router", 2, json!({"bfdProfile": "bfd"}))],
        "bfdProfiles": [bfd_profile()],
        "l2Advertisements": [{"name": "all"}],
        // Only the hold-down then keeps an address from a node that returns.
        "speakers": {"preempt": true},
    }))?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, NODES)?;
    cluster.wait_bfd(NODES, "router")?;
    Ok((cluster, router, address))
}

/// The node's kube-proxy may wait that long for TCP's next retransmission.
fn cut_off(lab: &Lab) -> Result<()> {
    const OUTAGE: Duration = Duration::from_secs(20);
    let (cluster, router, address) = both_protocols(lab)?;
    let owner = cluster.platform.wait_owner(&address, TIMEOUT)?;
    let unplugged = Fault::Unplugged.inject(&cluster.platform, &owner)?;
    sleep(OUTAGE);
    let since = Timestamp::now();
    unplugged.end_at_once();
    sleep(OUTAGE);
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.iter().all(|(_, nodes)| !nodes.contains(&owner)), "the path over {owner} is back: {changes:?}");
    ensure!(cluster.platform.wait_owner(&address, TIMEOUT)? != owner, "{owner} has taken the address back");
    router.wait_route(&address, NODES)
}

fn beside_layer2(lab: &Lab) -> Result<()> {
    let (cluster, router, address) = both_protocols(lab)?;
    let (owner, since) = (cluster.platform.wait_owner(&address, TIMEOUT)?, Timestamp::now());
    let lost_heartbeats = Fault::GossipDropped.inject(&cluster.platform, &owner)?;
    cluster.platform.wait_other_owner(&address, &owner)?;
    drop(lost_heartbeats);
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.is_empty(), "lost heartbeats changed the route: {changes:?}");

    let unplugged = Fault::Unplugged.inject(&cluster.platform, "c")?;
    router.wait_route(&address, &["a", "b"])?;
    drop(unplugged);
    router.wait_route(&address, NODES)?;
    sleep(HOLD_DOWN);
    let changes = router.route_changes(&address, since)?;
    let mut routes: Vec<_> = changes.iter().map(|(_, nodes)| nodes.join(" ")).collect();
    routes.dedup();
    ensure!(routes == ["a b", "a b c"], "the path must go once and return once: {changes:?}");
    Ok(())
}
