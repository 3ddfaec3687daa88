//! `fastFailover.routes`, with BGP only and routers that have no BFD.

use anyhow::{Context, Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::faults::firewall::Firewall;
use e2e::faults::{Fault, GOSSIP_PORT, status};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, Router, TIMEOUT};
use e2e::platform::DEFAULT_TIMEOUT;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODES, frr, no_reset_since, peer, resets};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("survivors_outbid_a_frozen_speaker_until_it_resumes", frozen_speaker),
    ("long::med_survives_a_rollout_and_an_isolated_node_keeps_its_path", rollout_and_isolation),
    ("long::frr_and_bird_route_over_exactly_the_live_nodes_of_five", five_nodes),
];

const FIVE: &[&str] = &["a", "b", "c", "d", "e"];
/// The MED before the first death, with the advertisement's `med` of 50.
const FIRST_MED: u64 = 4_000_000_050;
const STEP: u64 = 10_000;

fn start_frr(lab: &Lab) -> Result<Router<'_, Frr>> {
    Router::start(lab, 2, &frr(&[], "bgp listen range 192.168.33.0/24 peer-group nodes"))
}

/// A stack with the routers of these numbers.
fn spec(routers: &[u8], is_on: bool) -> Value {
    let peer = |number: &u8| peer(&format!("router{number}"), *number, json!({"connectTime": "1s"}));
    json!({
        "bgpPeers": routers.iter().map(peer).collect::<Vec<_>>(),
        "bgpAdvertisements": [{"name": "all", "med": 50}],
        "fastFailover": {"routes": is_on},
    })
}

/// The MED of each path in FRR's BGP table, ascending. This includes the paths that FRR does not use.
fn meds(router: &Router<'_, Frr>, address: &str) -> Result<Vec<u64>> {
    let paths = router.daemon.paths(address)?;
    let meds = paths.iter().map(|path| path["metric"].as_u64().with_context(|| format!("no MED in {path}")));
    let mut meds = meds.collect::<Result<Vec<_>>>()?;
    meds.sort_unstable();
    Ok(meds)
}

/// Waits until all of these nodes send the same MED and FRR routes over them; returns that MED.
fn wait_agreed(router: &Router<'_, Frr>, address: &str, nodes: &[&str]) -> Result<u64> {
    let med = until("all nodes to send the same MED", TIMEOUT, || {
        let meds = meds(router, address)?;
        ensure!(meds.len() == nodes.len() && meds.first() == meds.last(), "they send {meds:?}");
        Ok(meds[0])
    })?;
    router.wait_route(address, nodes)?;
    Ok(med)
}

/// Freezes the speaker of node `c` until FRR avoids it. Its kernel keeps the session open, as a router sees it after a
/// power cut.
fn freeze_and_resume(cluster: &Cluster<'_>, router: &Router<'_, Frr>, address: &str) -> Result<()> {
    let frozen = Fault::SpeakerFrozen.inject(&cluster.platform, "c")?;
    router.wait_route(address, &["a", "b"])?;
    let meds = meds(router, address)?;
    ensure!(meds.len() == NODES.len(), "the path was withdrawn instead of outbid: {meds:?}");
    drop(frozen);
    Ok(())
}

fn frozen_speaker(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = start_frr(lab)?;
    cluster.configure(spec(&[2], true))?;
    let address = cluster.expose("web")?;
    let (before, resets) = (wait_agreed(&router, &address, NODES)?, resets(&router.daemon)?);
    ensure!(FIRST_MED.checked_sub(before).is_some_and(|steps| steps % STEP == 0), "the MED is {before}");

    freeze_and_resume(&cluster, &router, &address)?;
    let after = wait_agreed(&router, &address, NODES)?;
    ensure!(after < before, "the MED went from {before} to {after}");

    cluster.configure(spec(&[2], false))?;
    until("the configured MED and a closed gossip port", TIMEOUT, || {
        let meds = meds(&router, &address)?;
        let sockets = lab.node("a")?.netns()?.run("ss", &["--listening", "--numeric", "--udp"])?;
        ensure!(meds == [50; 3] && !sockets.contains(&format!(":{GOSSIP_PORT} ")), "MEDs {meds:?}; {sockets}");
        Ok(())
    })?;
    no_reset_since(&router.daemon, resets)
}

fn rollout_and_isolation(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = start_frr(lab)?;
    cluster.configure(spec(&[2], true))?;
    let address = cluster.expose("web")?;
    wait_agreed(&router, &address, NODES)?;
    freeze_and_resume(&cluster, &router, &address)?;
    let (before, resets) = (wait_agreed(&router, &address, NODES)?, resets(&router.daemon)?);

    cluster.platform.roll_out_speakers()?;
    let rolled_out = wait_agreed(&router, &address, NODES)?;
    ensure!(rolled_out <= before, "the rollout raised the MED from {before} to {rolled_out}");

    // A node that still received its death notice would step down and be outbid, so both directions are cut.
    let isolated = Firewall::isolate_udp_port(&lab.node("c")?.netns()?, GOSSIP_PORT)?;
    until("the speakers to notice", TIMEOUT, || {
        let meds = meds(&router, &address)?;
        ensure!(meds.len() == NODES.len() && meds.iter().all(|med| *med < rolled_out), "they send {meds:?}");
        Ok(())
    })?;
    drop(isolated);
    wait_agreed(&router, &address, NODES)?;
    no_reset_since(&router.daemon, resets)
}

fn five_nodes(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let added = FIVE[3..].iter().try_for_each(|name| lab.add_node(&NodeOptions::worker(name)).map(drop));
    let outcome = added.and_then(|()| two_deaths_and_returns(&cluster));
    FIVE[3..].iter().try_for_each(|name| lab.remove_node(name))?;
    outcome
}

fn start_bird(lab: &Lab) -> Result<Router<'_, Bird>> {
    let mut configuration = r#"router id from "eth0";
        protocol device {}
        protocol kernel { merge paths on; ipv4 { export where source = RTS_BGP; }; }
        template bgp nodes { local as 64501; passive on; error wait time 1, 10; ipv4 { import all; export none; }; }"#
        .to_owned();
    for node in lab.all_nodes() {
        let (name, address) = (node.name(), node.host().ipv4());
        configuration += &format!("\nprotocol bgp node_{name} from nodes {{ neighbor {address} as 64500; }}");
    }
    Router::start(lab, 3, &configuration)
}

fn two_deaths_and_returns(cluster: &Cluster<'_>) -> Result<()> {
    let lab = cluster.lab;
    let (frr, bird) = (start_frr(lab)?, start_bird(lab)?);
    cluster.platform.wait_speakers()?;
    cluster.configure(spec(&[2, 3], true))?;
    let address = cluster.expose("web")?;
    let routed_over = |nodes| frr.wait_route(&address, nodes).and_then(|()| bird.wait_route(&address, nodes));
    let before = wait_agreed(&frr, &address, FIVE)?;
    routed_over(FIVE)?;

    lab.node("e")?.power_off()?;
    routed_over(&FIVE[..4])?;
    let unknown = status::unknown("the API server is down");
    lab.control_plane().api_server().stop()?;
    lab.node("d")?.power_off()?;
    routed_over(&FIVE[..3])?;
    let (meds, at_bird) = (meds(&frr, &address)?, bird.daemon.run("show route all")?);
    let has_all_paths = meds.len() == FIVE.len() && at_bird.matches("BGP.med").count() == FIVE.len();
    ensure!(has_all_paths, "the hold time removed a path: {meds:?}\n{at_bird}");
    lab.control_plane().api_server().start_again(lab.site())?;
    drop(unknown);

    FIVE[3..].iter().try_for_each(|name| lab.node(name)?.power_on())?;
    FIVE[3..].iter().try_for_each(|name| lab.wait_node(name, true, DEFAULT_TIMEOUT))?;
    let after = wait_agreed(&frr, &address, FIVE)?;
    ensure!(after <= before - 2 * STEP, "the MED went from {before} to {after}");
    routed_over(FIVE)
}
