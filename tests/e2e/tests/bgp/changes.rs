//! Planned changes: commits, Services that come and go, rollouts and drains.

use anyhow::{Result, ensure};
use crds::names::annotation;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT, example, example_with_bfd};
use e2e::platform::plain::{create_numbered, plain};
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::platform::{NAMESPACE, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{
    Cluster, NODE_ADDRESSES, NODES, bfd_profile, expect, frr, merged, no_reset_since, only_rehashed_failed, peer,
    resets,
};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::other_services_other_peers_and_a_bad_commit_reset_no_session @shared", |lab| unrelated_changes(lab, 5)),
    ("long::churn_of_100_services_resets_no_session @shared", |lab| unrelated_changes(lab, 100)),
    ("rollout_loses_no_route_and_drain_warns_before_it_withdraws @cilium @current-routers @shared", rollout_and_drain),
];

/// Uses the kinds as objects; the other tests write them inline.
fn unrelated_changes(lab: &Lab, services: usize) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let steady = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, "neighbor nodes bfd"))?;
    let passing = Router::<Frr>::start(lab, 3, &frr(NODE_ADDRESSES, ""))?;
    let selector = json!([{"matchLabels": {"routed": "true"}}]);
    lab.apply(&workload::manifest(&[
        object("IPAddressPool", json!({"name": "objects", "addresses": ["192.168.32.0/24", "fd00:32::/112"]})),
        object("Community", json!({"name": "colors", "communities": [{"name": "red", "value": "64500:9"}]})),
        object("BFDProfile", bfd_profile()),
        object("BGPPeer", peer("steady", 2, json!({"bfdProfile": "bfd"}))),
        object("BGPAdvertisement", json!({"name": "red", "ipAddressPoolSelectors": selector, "communities": ["red"]})),
    ]))?;
    cluster.platform.replace_spec_and_wait(&json!({}))?;
    let address = cluster.expose("web")?;
    steady.wait_route(&address, NODES)?;
    expect(&json!(steady.daemon.paths(&address)?), &[("/0/community/string", json!("64500:9"))])?;
    cluster.wait_bfd(NODES, "steady")?;
    let (since, before) = (Timestamp::now(), resets(&steady.daemon)?);

    services_come_and_go(lab, &steady.daemon, services)?;

    lab.apply(&object("BGPPeer", peer("passing", 3, json!({}))).to_string())?;
    passing.wait_route(&address, NODES)?;
    cluster.platform.replace_spec(&json!({"bgpPeers": [peer("bad", 4, json!({"bfdProfile": "absent"}))]}))?;
    let message = cluster.platform.wait_condition(("Stalled", "True", ""), TIMEOUT)?;
    ensure!(message.contains("absent"), "the error does not name the value: {message}");
    cluster.platform.replace_spec_and_wait(&json!({}))?;
    no_reset_since(&passing.daemon, 0)?;

    lab.kubectl(&["delete", "bgppeer", "passing", "-n", NAMESPACE])?;
    cluster.platform.wait_stalled("WouldWithdraw", TIMEOUT)?;
    cluster.platform.approve_if_held()?;
    passing.wait_route(&address, &[])?;
    let cease = [("/lastNotificationReason", json!("Cease/Peer De-configured"))];
    expect(&passing.daemon.neighbor(NODE_ADDRESSES[0])?, &cease)?;

    let changes = steady.route_changes(&address, since)?;
    ensure!(changes.is_empty(), "the route changed: {changes:?}");
    no_reset_since(&steady.daemon, before)
}

/// An inline entry of a stack as an object of that kind, with the label `routed`.
fn object(kind: &str, entry: Value) -> Value {
    let metadata = json!({"name": entry["name"], "namespace": NAMESPACE, "labels": {"routed": "true"}});
    let spec = merged(entry, json!({"name": null}));
    json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
}

fn services_come_and_go(lab: &Lab, frr: &Frr, services: usize) -> Result<()> {
    let wait_prefixes = |count: usize| {
        until(&format!("{count} prefixes from each node"), TIMEOUT, || {
            let peers = frr.show("bgp ipv4 unicast summary")?["peers"].take();
            NODE_ADDRESSES.iter().try_for_each(|node| expect(&peers[*node], &[("/pfxRcd", json!(count))]))
        })
    };
    lab.apply(&workload::namespace("churn").to_string())?;
    let service = plain(json!({}), &[(annotation::ALWAYS_ANNOUNCE, "true")]);
    lab.block_on(create_numbered(lab.kube(), ("churn", &service), services, 8))?;
    wait_prefixes(services + 1)?;
    lab.remove_namespace("churn")?;
    wait_prefixes(1)
}

fn rollout_and_drain(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let mut frr = Router::<Frr>::start(lab, 2, &example_with_bfd("routers/frr.conf")?)?;
    let bird = Router::<Bird>::start(lab, 3, &example("routers/bird.conf")?)?;
    let graceful = Router::<Frr>::start(lab, 4, &example_with_bfd("routers/frr.conf")?)?;
    let client = frr.add_client()?;
    let peers = [
        peer("frr", 2, json!({"bfdProfile": "bfd"})),
        peer("bird", 3, json!({"bfdProfile": "bfd", "enableGracefulRestart": true})),
        peer("graceful", 4, json!({"bfdProfile": "bfd", "enableGracefulRestart": true})),
    ];
    cluster.configure(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]}))?;
    let address = cluster.expose("web")?;
    let routed_over = |address: &str, nodes: &[&str]| {
        frr.wait_route(address, nodes)?;
        bird.wait_route(address, nodes)?;
        graceful.wait_route(address, nodes)
    };
    routed_over(&address, NODES)?;
    ["frr", "bird", "graceful"].iter().try_for_each(|peer| cluster.wait_bfd(NODES, peer))?;
    let (since, before) = (Timestamp::now(), [resets(&frr.daemon)?, resets(&graceful.daemon)?]);

    cluster.platform.roll_out_speakers()?;
    // The new speakers must be able to use the sessions that they took over.
    routed_over(&cluster.expose("later")?, NODES)?;
    for changes in [
        frr.route_changes(&address, since)?,
        bird.route_changes(&address, since)?,
        graceful.route_changes(&address, since)?,
    ] {
        ensure!(changes.is_empty(), "the rollout changed the route: {changes:?}");
    }

    let url = format!("http://{address}/");
    until("a page", TIMEOUT, || client.pod_behind(&url))?;
    let (probe, since) = (client.probe(&url, HUNDRED_A_SECOND * 5)?, Timestamp::now());
    lab.set_draining("a", true)?;
    wait_path_of_a(&frr.daemon, &address, Some("graceful-shutdown"))?;
    routed_over(&address, &["b", "c"])?;
    wait_path_of_a(&frr.daemon, &address, None)?;
    only_rehashed_failed(&probe.stop()?, &frr.route_changes(&address, since)?)?;

    lab.set_draining("a", false)?;
    routed_over(&address, NODES)?;
    no_reset_since(&frr.daemon, before[0])?;
    no_reset_since(&graceful.daemon, before[1])
}

/// Waits until node `a`'s path has these communities; `None` waits until the path is gone.
fn wait_path_of_a(frr: &Frr, address: &str, communities: Option<&str>) -> Result<()> {
    until(&format!("the path of node a to be {communities:?}"), TIMEOUT, || {
        let paths = frr.paths(address)?;
        let path = paths.iter().find(|path| path["peer"]["peerId"] == NODE_ADDRESSES[0]);
        ensure!(path.map(|path| path["community"]["string"].as_str().unwrap_or_default()) == communities, "{path:?}");
        Ok(())
    })
}
