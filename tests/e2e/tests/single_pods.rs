//! A layer-2 address stays with the only pod of its Service, and `status` says what that pod's node can cost.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::cluster::cilium::COMPILE_TIMEOUT;
use e2e::cluster::node::Node;
use e2e::faults::Fault;
use e2e::faults::firewall::Firewall;
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::observers::connections::{Connections, State, TOLERATED_ABSENCE};
use e2e::observers::probe::Probe;
use e2e::observers::probe::udp::Ports;
use e2e::platform::rolling::with_pre_stop;
use e2e::platform::served::probes::url;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, STACK, TOLERATED_OUTAGE, workload};
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

pub(crate) const SUITE: Suite = Suite {
    name: "single_pods",
    areas: &[("layer2", TESTS)],
    lab: || LabOptions { tool_sets: &["udp-echo"], ..LabOptions::default().with_default_timing() },
};

const TESTS: &[(&str, Test)] = &[
    ("long::production_keeps_every_flow @cilium @cilium-dsr", |lab| keeps_flows(lab, "Production")),
    ("long::recommended_keeps_every_flow", |lab| keeps_flows(lab, "Recommended")),
    ("long::address_follows_a_new_pod_unless_that_breaks_a_flow", follows_new_pod),
    ("long::end_of_preemption_moves_no_address_to_its_pod", end_of_preemption),
    ("long::crash_of_a_speaker_is_an_ordinary_failover_while_the_kubelets_port_is_closed", closed_kubelet_port),
];

const APPS: &str = "apps";
const KUBELET_PORT: u16 = 10_250;
const SERVICES: usize = 12;
const CONNECTIONS_PER_SERVICE: usize = 6;
const INTERVAL: Duration = Duration::from_millis(200);
/// An address that moves has done so by then.
const WATCH: Duration = Duration::from_secs(4);
/// The condition `Announced` stays true for this long after the last report of an address.
const ANNOUNCE_GRACE: Duration = Duration::from_secs(10);

fn keeps_flows(lab: &Lab, profile: &str) -> Result<()> {
    let platform = start(lab, profile, &[("on-a", "a"), ("on-b", "b")])?;
    let mut addresses = Vec::new();
    for (number, app) in ["on-a", "on-b"].into_iter().cycle().take(SERVICES).enumerate() {
        addresses.push(expose(
            &platform,
            &format!("web-{number}"),
            workload::with_udp_port(workload::service(APPS, app)),
        )?);
    }
    let cost = "down until the node is back if node a dies: its only pod is there";
    lab.log(platform.shows(&["status", "--all"], &[cost])?);
    lab.log(
        platform
            .shows(&["why", "node/a"], &["apps/web-0", "down until the node is back, because its only pod is there"])?,
    );
    lab.log(platform.shows(&["why", "apps/web-0"], &["`replicas: 2`", "topologySpreadConstraints"])?);

    let lost = ensure_flows_survive(lab, &addresses, "node c is drained", || {
        lab.kubectl(&["drain", "c", "--ignore-daemonsets"])?;
        sleep(WATCH);
        lab.kubectl(&["uncordon", "c"]).map(drop)
    })?;
    ensure!(lost == 0, "the drain has cost {lost} datagrams");

    ensure_flows_survive(lab, &addresses, "node a is cordoned", || {
        lab.kubectl(&["cordon", "a"])?;
        sleep(WATCH);
        lab.kubectl(&["uncordon", "a"]).map(drop)
    })?;
    ensure_flows_survive(lab, &addresses, "node a is away for 10 s", || {
        let fault = Fault::Unplugged.inject(&platform, "a")?;
        sleep(TOLERATED_ABSENCE);
        fault.end_at_once();
        Ok(())
    })?;

    let lost = ensure_flows_survive(lab, &addresses, "node c loses power", || lab.node("c")?.power_off())?;
    ensure!(lost == 0, "the power cut has cost {lost} datagrams");
    Ok(())
}

/// Holds TCP connections and a UDP flow to each address. Returns how many datagrams were lost.
fn ensure_flows_survive(
    lab: &Lab,
    addresses: &[IpAddr],
    what: &str,
    event: impl FnOnce() -> Result<()>,
) -> Result<usize> {
    let client = lab.client();
    let flows = addresses.iter().map(|address| Probe::start_udp(client.netns(), *address, Ports::Same, INTERVAL));
    let flows: Vec<Probe> = flows.collect::<Result<_>>()?;
    let mut held = Connections::open(client.netns(), addresses, CONNECTIONS_PER_SERVICE)?;

    event()?;
    sleep(WATCH);

    let counts = held.check();
    let mut lost = 0;
    for (flow, address) in flows.into_iter().zip(addresses) {
        let report = flow.stop()?;
        let answers = report.attempts().iter().flat_map(|attempt| &attempt.outcome);
        let sources = BTreeSet::from_iter(answers.map(|answer| &answer.message));
        ensure!(sources.len() == 1, "{what}: the flow to {address} came from {sources:?}");
        ensure!(report.attempts().last().is_some_and(|last| last.outcome.is_ok()), "{what}: {address}: {report}");
        lost += report.failed();
    }
    lab.log(format_args!("{what}: {counts}; every UDP flow kept its source, and {lost} datagrams were lost"));
    counts.ensure_all(State::Working).context(what.to_owned())?;
    Ok(lost)
}

fn follows_new_pod(lab: &Lab) -> Result<()> {
    let platform = start(lab, "Production", &[("web", "a")])?;
    let tcp = expose(&platform, "tcp", workload::service(APPS, "web"))?;
    let udp = expose(&platform, "udp", workload::with_udp_port(workload::service(APPS, "web")))?;
    let step = |what: &str, owners: [&str; 2], event: &dyn Fn() -> Result<()>| {
        let probe = lab.client().probe(&url(tcp), INTERVAL / 4)?;
        event()?;
        sleep(WATCH);
        until(what, DEFAULT_TIMEOUT, || {
            let found = [platform.owner(&tcp.to_string())?, platform.owner(&udp.to_string())?];
            ensure!(found == owners, "the owners are {found:?}");
            Ok(())
        })?;
        probe.stop().inspect(|report| lab.log(format_args!("{what}: {report}")))
    };

    let rolling = step("a rolling update", ["b", "a"], &|| deploy(lab, "web", "b", "RollingUpdate"))?;
    ensure!(rolling.failed() == 0, "{rolling}");
    platform
        .shows(&["why", "apps/udp"], &["if node a dies: its traffic enters there", "externalTrafficPolicy: Local"])?;

    step("the strategy Recreate", ["c", "c"], &|| {
        let strategy = json!({"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}}}).to_string();
        lab.kubectl(&["patch", "deployment", "-n", APPS, "web", "--patch", &strategy])?;
        deploy(lab, "web", "c", "Recreate")
    })?;

    // The kubelet answers, so the other nodes must not wait for this speaker.
    let probe = lab.client().probe(&url(tcp), INTERVAL / 4)?;
    let speaker = lab.pod_processes(NAMESPACE, &platform.speaker_pod("c")?, "lbstack")?;
    speaker.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
    sleep(WATCH);
    let owner = platform.owner(&tcp.to_string());
    speaker.iter().try_for_each(|process| process.signal(Signal::SIGCONT))?;
    platform.wait_other_owner(&tcp.to_string(), &owner?)?;
    let report = probe.stop()?;
    lab.log(format_args!("a stalled speaker, and the address's return: {report}"));
    ensure!(report.failed() == 0 && platform.owner(&tcp.to_string())? == "c", "{report}");
    Ok(())
}

/// The addresses were allocated under preemption, so most of them are not with their pod.
fn end_of_preemption(lab: &Lab) -> Result<()> {
    let platform = start(lab, "Recommended", &[("web", "a")])?;
    platform.patch_spec_and_wait(&json!({"speakers": {"preempt": true}}))?;
    let names = ["one", "two", "three", "four"];
    let addresses = names.iter().map(|name| expose(&platform, name, workload::service(APPS, "web")));
    let addresses: Vec<IpAddr> = addresses.collect::<Result<_>>()?;
    let before = platform.owners(&addresses)?;
    ensure!(before.iter().any(|owner| owner != "a"), "every address is with the pod already");

    platform.patch_spec_and_wait(&json!({"speakers": {"preempt": null}}))?;
    sleep(ANNOUNCE_GRACE + WATCH);
    let after = platform.owners(&addresses)?;
    ensure!(after == before, "{before:?} became {after:?}");
    names.into_iter().try_for_each(|name| platform.wait_reason((APPS, name), ANNOUNCED, "Announced").map(drop))
}

/// With a firewall that admits only gossip, a silent kubelet says nothing about its node, so no address may wait for it.
fn closed_kubelet_port(lab: &Lab) -> Result<()> {
    let close = |node: &Arc<Node>| Firewall::close_port(&node.netns()?, KUBELET_PORT);
    let _firewalls: Vec<Firewall> = lab.all_nodes().iter().map(close).collect::<Result<_>>()?;
    let platform = start(lab, "Recommended", &[("web", "a")])?;
    let address = expose(&platform, "web", workload::service(APPS, "web"))?;
    ensure!(platform.owner(&address.to_string())? == "a", "the address is not with its pod");

    // The kubelet would restart the speaker before the other nodes have to act.
    let (node, speaker) = (lab.node("a")?, lab.pod_processes(NAMESPACE, &platform.speaker_pod("a")?, "lbstack")?);
    lab.signal_on(&node, "kubelet", Signal::SIGSTOP)?;
    let killed = Instant::now();
    speaker.iter().try_for_each(|process| process.signal(Signal::SIGKILL))?;
    let successor = platform.wait_other_owner(&address.to_string(), "a");
    let silence = killed.elapsed();
    lab.signal_on(&node, "kubelet", Signal::SIGCONT)?;

    lab.log(format_args!("node {} answered ARP within {silence:.1?}", successor?));
    ensure!(silence < TOLERATED_OUTAGE, "no node answered ARP for {silence:.1?}");
    lab.client().flush_neighbors()?;
    lab.client().pod_behind(&url(address))?;
    platform.wait_speakers()
}

/// Installs the profile, and runs each application on its node.
fn start<'lab>(lab: &'lab Lab, profile: &str, apps: &[(&str, &str)]) -> Result<Platform<'lab>> {
    lab.apply(&workload::namespace(APPS).to_string())?;
    apps.iter().try_for_each(|(app, node)| deploy(lab, app, node, "RollingUpdate"))?;

    let mut stack: Value = serde_yaml::from_str(STACK)?;
    stack["spec"]["profile"] = json!(profile);
    let platform = crate::production::installed(lab, stack)?;
    platform.wait_node_rules(profile == "Production")?;
    lab.settle().map(|()| platform)
}

fn deploy(lab: &Lab, app: &str, node: &str, strategy: &str) -> Result<()> {
    let mut pods = workload::with_udp_server(lab, with_pre_stop(workload::deployment(APPS, app, 1), 3));
    pods["spec"]["strategy"] = json!({"type": strategy});
    pods["spec"]["template"]["spec"]["nodeSelector"] = json!({"kubernetes.io/hostname": node});
    lab.apply(&pods.to_string())?;
    let timeout = format!("--timeout={}s", COMPILE_TIMEOUT.as_secs());
    lab.kubectl(&["rollout", "status", "-n", APPS, &format!("deployment/{app}"), &timeout]).map(drop)
}

fn expose(platform: &Platform<'_>, name: &str, mut service: Value) -> Result<IpAddr> {
    service["metadata"]["name"] = json!(name);
    platform.lab.apply(&service.to_string())?;
    platform.wait_reason((APPS, name), ANNOUNCED, "Announced")?;
    let address = platform.wait_address(APPS, name, DEFAULT_TIMEOUT)?.parse()?;
    until("a page", DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url(address))).map(|_| address)
}
