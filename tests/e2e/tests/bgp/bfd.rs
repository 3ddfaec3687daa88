//! BFD against the settings that routers really have.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, bfd_profile, expect, frr, merged, on, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::status_names_why_bfd_is_down_and_the_named_fix_brings_it_up @shared", diagnosis),
    ("long::strict_mode_starts_bfd_before_bgp @shared", strict_mode),
    ("long::removing_bfd_resets_bgp_unless_the_router_shuts_it_down_first @shared", removal),
];

/// BIRD's iBGP is multihop unless it has `direct`, and its multihop BFD has the system's TTL.
const INTERNAL_BIRD: &str = "router id 192.168.33.3;
    protocol device {}
    protocol bfd { multihop { interval 300 ms; multiplier 10; }; }
    protocol bgp a {
      local 192.168.33.3 as 64500; neighbor 192.168.33.21 as 64500; passive on; bfd on; error wait time 1, 2;
      ipv4 { import all; export none; };
    }";

fn diagnosis(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let guarded = |hops| frr(NODE_ADDRESSES, &format!("neighbor nodes ttl-security hops {hops}\nneighbor nodes bfd"));
    let _guarded = Router::<Frr>::start(lab, 2, &guarded(1))?;
    let _bird = Router::<Bird>::start(lab, 3, INTERNAL_BIRD)?;
    let _internal = Router::<Frr>::start(lab, 4, &guarded(2).replace("64501", "64500"))?;
    let silent = Router::<Frr>::start(lab, 5, &frr(NODE_ADDRESSES, ""))?;
    // No node has sessions of both modes at first, so each must open the other mode's port for the diagnosis alone.
    let cases = [
        (("a", "guarded"), 2, json!({"ttlSecurity": 1}), Some(true)),
        (("a", "bird"), 3, json!({"peerASN": 64500, "bfdProfile": "bird"}), Some(true)),
        (("b", "internal"), 4, json!({"peerASN": 64500, "ttlSecurity": 2}), Some(false)),
        (("c", "silent"), 5, json!({}), None),
    ];
    // FRR 10.3 refuses BGP while BFD is down, so the stack need not become Ready.
    let submit = |sets_mode: bool, minimum_ttl: Option<u8>| {
        let peers = cases.iter().map(|((node, name), router, settings, multihop)| {
            let mode = multihop.filter(|_| sets_mode);
            let shared = json!({"bfdProfile": "bfd", "nodeSelectors": on(&[node]), "bfdMultiHop": mode});
            merged(peer(name, *router, shared), settings.clone())
        });
        let profiles = [bfd_profile(), merged(bfd_profile(), json!({"name": "bird", "minimumTtl": minimum_ttl}))];
        cluster.submit(json!({"bgpPeers": peers.collect::<Vec<_>>(), "bfdProfiles": profiles}))
    };

    submit(false, None)?;
    for (session, _, _, multihop) in &cases {
        let words = multihop.map_or("no packet arrives".to_owned(), |mode| format!("set bfdMultiHop: {mode}"));
        let status = cluster.wait_session(*session, "lastError", &["BFD is not up", &words])?;
        lab.log(format_args!("{session:?}: {}", status["lastError"]));
    }
    submit(true, None)?;
    cluster.wait_session(("a", "bird"), "lastError", &["TTL 64", "set minimumTtl: 64"])?;
    submit(true, Some(64))?;
    silent.daemon.configure("router bgp 64501\nneighbor nodes bfd")?;
    cases.iter().try_for_each(|((node, peer), ..)| {
        let healthy = [("/state", json!("Established")), ("/bfd", json!("Up")), ("/lastError", Value::Null)];
        until(&format!("BFD with {peer}"), TIMEOUT, || expect(&cluster.session(node, peer)?, &healthy))
    })
}

/// FRR 8.4 lacks strict mode, so the test does what that mode does: the neighbors are shut down until BFD is up. Node
/// `a` has the setting, and node `b` must notice by itself that the router waits.
fn strict_mode(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let lines = "neighbor nodes shutdown
        bfd
        peer 192.168.33.21\ndetect-multiplier 10\nexit
        peer 192.168.33.22\ndetect-multiplier 10";
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, lines))?;
    let peers = [("a", Some(true)), ("b", None)].map(|(node, strict)| {
        peer(node, 2, json!({"bfdProfile": "bfd", "bfdStrictMode": strict, "nodeSelectors": on(&[node])}))
    });
    cluster.submit(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]}))?;
    cluster.wait_session(("b", "b"), "lastError", &["strict mode", "bfdStrictMode: true"])?;
    until("BFD to be up at the router", TIMEOUT, || {
        expect(&router.daemon.show("bfd peers")?, &[("/0/status", json!("up")), ("/1/status", json!("up"))])
    })?;
    router.daemon.configure("router bgp 64501\nno neighbor nodes shutdown")?;
    router.wait_route(&cluster.expose("web")?, &["a", "b"])?;
    expect(&router.daemon.show("bfd peers counters")?, &[("/0/session-down", json!(0)), ("/1/session-down", json!(0))])
}

/// Checks both halves of what `plan` says about removing `bfdProfile`.
fn removal(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let lines = "neighbor nodes bfd profile nodes\nbfd\nprofile nodes\ndetect-multiplier 10";
    let start = |number| Router::<Frr>::start(lab, number, &frr(NODE_ADDRESSES, lines));
    let (unprepared, prepared) = (start(2)?, start(3)?);
    let spec = |profile: Option<&str>| {
        let peers =
            [("unprepared", 2), ("prepared", 3)].map(|(name, at)| peer(name, at, json!({"bfdProfile": profile})));
        json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]})
    };
    cluster.configure(spec(Some("bfd")))?;
    let address = cluster.expose("web")?;
    prepared.wait_route(&address, NODES)?;
    ["unprepared", "prepared"].iter().try_for_each(|peer| cluster.wait_bfd(NODES, peer))?;
    let drops =
        || Ok::<_, anyhow::Error>(unprepared.daemon.neighbor(NODE_ADDRESSES[0])?["connectionsDropped"].as_u64());
    let (since, before) = (Timestamp::now(), drops()?);

    prepared.daemon.configure("bfd\nprofile nodes\nshutdown")?;
    cluster.wait_session(("a", "prepared"), "lastError", &["BFD is not up"])?;
    cluster.submit(spec(None))?;
    until("the unprepared router to reset BGP", TIMEOUT, || {
        ensure!(drops()? > before, "it has not");
        Ok(())
    })?;
    // FRR 10.3 refuses BGP until this line is gone.
    [&prepared, &unprepared]
        .iter()
        .try_for_each(|it| it.daemon.configure("router bgp 64501\nno neighbor nodes bfd"))?;
    unprepared.wait_route(&address, NODES)?;
    prepared.wait_route(&cluster.expose("later")?, NODES)?;
    let changes = prepared.route_changes(&address, since)?;
    ensure!(changes.is_empty(), "the route of the prepared router changed: {changes:?}");
    Ok(())
}
