//! The hold time of a peer without timers, at routers without BFD.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::faults::firewall::Firewall;
use e2e::faults::{Fault, status};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router};
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, expect, frr, no_reset_since, peer, resets};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("routers_drop_a_silent_node_after_9_s_unless_they_require_more @current-routers", default_hold_time),
    (
        "long::bird_keeps_its_routes_through_a_pause_and_regains_them_after_a_power_cut @current-routers",
        pause_and_power_cut,
    ),
];

/// The hold time, and a margin for a busy machine.
const DROPPED_WITHIN: Duration = Duration::from_secs(20);

fn bird(options: &str) -> String {
    let mut configuration = format!(
        r#"router id from "eth0";
        protocol device {{}}
        protocol kernel {{ merge paths on; ipv4 {{ export where source = RTS_BGP; }}; }}
        template bgp nodes {{ local as 64501; passive on; error wait time 1, 10; {options} ipv4 {{ import all; export none; }}; }}"#
    );
    for (name, address) in NODES.iter().zip(NODE_ADDRESSES) {
        configuration += &format!("\nprotocol bgp node_{name} from nodes {{ neighbor {address} as 64500; }}");
    }
    configuration
}

fn default_hold_time(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let plain_frr = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let plain_bird = Router::<Bird>::start(lab, 3, &bird(""))?;
    let strict_frr = Router::<Frr>::start(lab, 4, &frr(NODE_ADDRESSES, "bgp minimum-holdtime 30"))?;
    let strict_bird = Router::<Bird>::start(lab, 5, &bird("min hold time 30;"))?;
    let routers = [("frr", 2, 9), ("bird", 3, 9), ("strict-frr", 4, 90), ("strict-bird", 5, 90)];
    let peers = routers.map(|(name, number, _)| peer(name, number, json!({"holdTime": null})));
    cluster.configure(json!({"bgpPeers": peers}))?;
    let address = cluster.expose("web")?;
    let plain_route =
        |nodes| plain_frr.wait_route(&address, nodes).and_then(|()| plain_bird.wait_route(&address, nodes));
    let strict_route = || strict_frr.wait_route(&address, NODES).and_then(|()| strict_bird.wait_route(&address, NODES));
    plain_route(NODES)?;
    strict_route()?;
    expect(&plain_frr.daemon.neighbor(NODE_ADDRESSES[0])?, &[("/bgpTimerHoldTimeMsecs", json!(9_000))])?;
    expect(&strict_frr.daemon.neighbor(NODE_ADDRESSES[0])?, &[("/bgpTimerHoldTimeMsecs", json!(90_000))])?;

    let before = (resets(&plain_frr.daemon)?, resets(&strict_frr.daemon)?);
    cluster.platform.roll_out_speakers()?;
    for (name, _, seconds) in routers {
        let session = cluster.wait_session(("c", name), "state", &["Established"])?;
        expect(&session, &[("/holdTimeSeconds", json!(seconds))])?;
    }
    no_reset_since(&plain_frr.daemon, before.0)?;

    // The kernel of a frozen speaker keeps the connection open, as a router sees it after a power cut.
    let frozen = Fault::SpeakerFrozen.inject(&cluster.platform, "c")?;
    let since = Instant::now();
    plain_route(&["a", "b"])?;
    let took = since.elapsed();
    lab.log(format_args!("FRR and BIRD dropped the node after {took:.1?}"));
    ensure!(took < DROPPED_WITHIN, "the routers kept the silent node for {took:?}");
    strict_route()?;
    drop(frozen);
    plain_route(NODES)?;
    no_reset_since(&strict_frr.daemon, before.1)
}

fn pause_and_power_cut(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    // BIRD's default wait after an error.
    let configuration = bird(r#"password "secret";"#).replace("error wait time 1, 10;", "");
    let router = Router::<Bird>::start(lab, 2, &configuration)?;
    cluster.configure(json!({"bgpPeers": [peer("router", 2, json!({"holdTime": null, "password": "secret"}))]}))?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, NODES)?;
    let all_sessions = |field, words: &[&str]| {
        NODES.iter().try_for_each(|node| cluster.wait_session((node, "router"), field, words).map(drop))
    };

    let (since, unknown) = (Timestamp::now(), status::unknown("the router forwards while its sessions count as down"));
    router.daemon.process().signal(Signal::SIGSTOP)?;
    all_sessions("lastError", &["the connection stays open"])?;
    all_sessions("state", &["Idle"])?;
    // This outlasts the send hold time of the negotiated hold time, and TCP's user timeout.
    sleep(Duration::from_secs(20));
    router.daemon.process().signal(Signal::SIGCONT)?;
    all_sessions("state", &["Established"])?;
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.is_empty(), "the pause changed the route: {changes:?}");

    // A router without power sends no FIN, and the speakers must leave it without a reset either.
    let silence = |node: &&str| Firewall::drop_segments(&lab.node(node)?.netns()?, 179);
    let cut = NODES.iter().map(silence).collect::<Result<Vec<_>>>()?;
    drop(router);
    let router = Router::<Bird>::start(lab, 2, &configuration)?;
    all_sessions("lastError", &["its TCP does not answer"])?;
    drop(cut);
    let back = Instant::now();
    router.wait_route(&address, NODES)?;
    drop(unknown);
    let took = back.elapsed();
    lab.log(format_args!("BIRD had its routes {took:.1?} after its return"));
    ensure!(took < Duration::from_secs(15), "the guarantees allow 15 s, and the routes took {took:?}");
    Ok(())
}
