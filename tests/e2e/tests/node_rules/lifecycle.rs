//! The rules come and go with the speaker and the permission, and leave nothing behind.

use std::io::Write as _;
use std::net::IpAddr;
use std::process::{Child, Stdio};

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use e2e::wait::until;
use nix::sys::signal::Signal;

use crate::node_rules::cluster::{prepare, wait_degraded, with_rules};
use crate::node_rules::packets::Ping;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::rollout_loses_no_ping @shared", rollout),
    ("long::speaker_replaces_stale_copies_of_its_tables", stale_copies),
    ("long::node_is_as_before_after_a_kill_and_after_switching_off @cilium", nothing_left),
    ("long::missing_permission_degrades_the_stack_and_stops_no_announcement", missing_permission),
];

/// An old nft saves a table without the flag that would end it together with the process that loads it.
fn stale_copies(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let (node, pod) = (lab.node("a")?, platform.speaker_pod("a")?);
    node.power_off()?;
    node.boot_without_joining(&e2e::cluster::image::Images::default())?;
    let saved = format!(
        "table inet {pod} {{ chain stale {{}}; }}; table netdev lbstack-speaker-stale {{}}; table inet firewall {{}}; \
         table ip {pod} {{ chain stale {{}}; }}; table ip6 lbstack-speaker-stale {{}}"
    );
    node.netns()?.run("nft", &[&saved])?;
    node.join()?;
    until("the speaker to replace the copies, and only those", DEFAULT_TIMEOUT, || {
        let rules = node.netns()?.run("nft", &["list", "ruleset"])?;
        ensure!(rules.contains(&pod) && !rules.contains("stale") && rules.contains("inet firewall"), "{rules}");
        Ok(())
    })?;
    lab.settle()
}

fn rollout(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    ensure_lossless_rollout(&platform, lab.client().netns(), Served::dual_stack(&platform)?.addresses())
}

pub(crate) fn ensure_lossless_rollout(platform: &Platform<'_>, client: &Netns, addresses: &[IpAddr]) -> Result<()> {
    let pings = addresses.iter().map(|address| Ping::start(client, *address)).collect::<Result<Vec<_>>>()?;
    pings.iter().try_for_each(|ping| ping.wait(true))?;
    platform.roll_out_speakers()?;
    platform.wait_node_rules(true)?;
    for (ping, address) in pings.into_iter().zip(addresses) {
        let (lost, gap) = ping.stop()?;
        ensure!(lost == 0, "ping of {address} lost {lost} requests, for up to {gap:?}");
    }
    Ok(())
}

/// The node's tables, routes and routing rules. kube-proxy rewrites the content of its own tables at any time.
fn state(node: &Netns) -> Result<String> {
    let mut state = node.run("nft", &["list", "tables"])?;
    for family in ["-4", "-6"] {
        state += &node.run("ip", &[family, "route", "show", "table", "all"])?;
        state += &node.run("ip", &[family, "rule"])?;
    }
    Ok(state)
}

/// Starts a process that owns a table until its input is closed.
fn own_table(node: &Netns, name: &str) -> Result<Child> {
    let mut owner = node.command("nft").arg("--interactive").stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
    writeln!(owner.stdin.as_mut().context("nft has no input")?, "create table inet {name} {{ flags owner; }}")?;
    until("nft to create the table", DEFAULT_TIMEOUT, || node.run("nft", &["list", "table", "inet", name]))?;
    Ok(owner)
}

fn nothing_left(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let served = Served::dual_stack(&platform)?;
    platform.restore()?;
    platform.wait_node_rules(false)?;
    let node = lab.node("a")?.netns()?;
    let before = state(&node)?;
    let ensure_as_before = || {
        let now = state(&node)?;
        ensure!(now == before, "the node had\n{before}\nand has\n{now}");
        Ok(())
    };
    platform.replace_spec_and_wait(&with_rules())?;
    platform.wait_node_rules(true)?;
    ensure!(ensure_as_before().is_err(), "the switch changes nothing");

    let pod = platform.speaker_pod("a")?;
    let speakers = lab.pod_processes(NAMESPACE, &pod, "lbstack")?;
    // A stopped kubelet cannot restart the speaker before the check.
    lab.signal_on_nodes("kubelet", Signal::SIGSTOP)?;
    let killed = speakers.iter().try_for_each(|speaker| speaker.signal(Signal::SIGKILL));
    let cleaned = killed.and_then(|()| until("the kernel to delete the table", DEFAULT_TIMEOUT, ensure_as_before));
    // While another process owns a table of the same name, the kernel refuses the rules of the restarted speaker.
    let blocked = own_table(&node, &pod);
    lab.signal_on_nodes("kubelet", Signal::SIGCONT)?;
    let mut owner = cleaned.and(blocked)?;
    wait_degraded(&platform, &["NodeRulesNotApplied on node a", "the kernel refuses"])?;
    served.answers()?;
    drop(owner.stdin.take());
    owner.wait()?;
    wait_degraded(&platform, &[])?;
    platform.wait_node_rules(true)?;

    platform.restore()?;
    platform.wait_node_rules(false)?;
    ensure_as_before()
}

fn missing_permission(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let served = Served::dual_stack(&platform)?;
    platform.permit_node_rules(false)?;
    wait_degraded(&platform, &["NodeRulesNotApplied", "NET_ADMIN", "components/node-rules"])?;
    platform.wait_node_rules(false)?;
    let speakers = lab.get_json(&["daemonset", "-n", NAMESPACE, "lbstack-speaker"])?.to_string();
    ensure!(!speakers.contains("NET_ADMIN"), "the speakers keep the capability: {speakers}");
    served.answers()?;
    platform.permit_node_rules(true)?;
    wait_degraded(&platform, &[])?;
    platform.wait_node_rules(true)
}
