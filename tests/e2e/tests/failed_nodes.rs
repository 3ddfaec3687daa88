//! Any node of a small cluster fails, and takes one pod of each Service with it.
//!
//! Every row checks an address that the node owned, one that it did not own and a routed one, in both families, with TCP
//! and UDP.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::cluster::control_plane::on_nodes::api_url;
use e2e::faults::firewall::Firewall;
use e2e::faults::forwarding::ForwardingFault;
use e2e::faults::{Fault, GOSSIP_PORT, status};
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::network::router::TOOLS;
use e2e::wait::{DEFAULT_TIMEOUT, until};

use Event::{Cable, Forwarding, PodNetwork, Power, PowerOfProxysServer};
use clients::{Clients, Held};
use cluster::{Cluster, SURVIVOR};

mod clients;
mod cluster;

pub(crate) const SUITES: [Suite; 3] = [
    Suite { name: "failed_nodes", areas: &[("two_nodes @timed", TWO_NODES)], lab: || shape(2, 1) },
    Suite { name: "failed_nodes", areas: &[("one_server @timed", ONE_SERVER)], lab: || shape(3, 1) },
    Suite { name: "failed_nodes", areas: &[("three_servers", THREE_SERVERS)], lab: || shape(3, 3) },
];

// Node `a` is always a server. Each row has the event, its node, and the seconds within which all clients are served
// again. Those allow for labs that share the machine; the benchmarks measure the real times.
const TWO_NODES: &[(&str, Test)] = &[
    ("server_loses_its_cable", |lab| check(lab, Cable, "a", 10)),
    ("long::server_stops_forwarding", |lab| check(lab, Forwarding, "a", 120)),
];
const ONE_SERVER: &[(&str, Test)] = &[
    ("long::server_loses_power @flannel", |lab| check(lab, Power, "a", 10)),
    ("long::worker_stops_forwarding @flannel", |lab| check(lab, Forwarding, "c", 45)),
    ("long::worker_loses_its_pod_network_and_keeps_serving_its_own_pod", |lab| check(lab, PodNetwork, "c", 120)),
    ("long::closed_gossip_port_avoids_no_pod", closed_gossip_port),
];
const THREE_SERVERS: &[(&str, Test)] =
    &[("long::api_server_of_another_nodes_kube_proxy_loses_power", |lab| check(lab, PowerOfProxysServer, "a", 10))];

/// For how long the clients must be served without a failure.
const WATCH: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    Power,
    /// The pod is marked, but the kube-proxy of [`SURVIVOR`] cannot learn that.
    PowerOfProxysServer,
    Cable,
    Forwarding,
    PodNetwork,
}

type Repair<'a> = Box<dyn FnOnce() -> Result<()> + 'a>;

/// A lab with default timers, whose first nodes run the control plane. Without servers, that runs outside the nodes.
pub(crate) fn shape(nodes: u8, servers: usize) -> LabOptions {
    let mut options = LabOptions { tool_sets: TOOLS, ..LabOptions::control_plane_only() };
    options.nodes.splice(servers.., LabOptions::with_nodes(nodes).nodes.into_iter().skip(servers));
    options
}

fn check(lab: &Lab, event: Event, victim: &str, seconds: u64) -> Result<()> {
    let cluster = Cluster::start(lab, victim)?;
    if event == PowerOfProxysServer {
        lab.restart_kube_proxy(SURVIVOR, &api_url(lab.node(victim)?.host()))?;
    }
    let own_pod = (event == PodNetwork).then(|| cluster.probe_single_replica()).transpose()?;
    cluster.ensure_rules(false)?;
    let (mut held, clients) = (Held::open(&cluster)?, Clients::start(&cluster)?);
    let unknown = status::unknown("the control plane is down, or no probe has found the fault yet");
    let injected = Instant::now();
    let repair = inject(&cluster, event, victim)?;
    // Probes need so long to find a fault that TCP's backoff would delay an earlier request by more than the limit.
    let is_death = matches!(event, Power | PowerOfProxysServer | Cable);
    is_death.then(|| held.request());
    until("the other nodes to take over", Duration::from_secs(seconds), || cluster.ensure_taken_over())?;
    clients.ensure_served_during(|| {
        (!is_death).then(|| held.request());
        held.ensure_no_hang(victim, if is_death { injected } else { Instant::now() })?;
        if event == PowerOfProxysServer {
            cluster.wait_marked()?;
        }
        sleep(WATCH);
        cluster.ensure_no_unanswered_flows()
    })?;
    if let Some(report) = own_pod.map(|probe| probe.stop()).transpose()? {
        lab.log(format_args!("the Service with its only pod on node {victim}: {report}"));
        ensure!(report.failed() == 0, "{report}");
    }
    repair()?;
    // A pod that has lost power is avoided for a minute longer, which a test of the core covers.
    if !matches!(event, Power | PowerOfProxysServer) {
        until("the rules to go", DEFAULT_TIMEOUT, || cluster.ensure_rules(false))?;
    }
    drop(unknown);
    Ok(())
}

fn inject<'a>(cluster: &'a Cluster<'a>, event: Event, victim: &'a str) -> Result<Repair<'a>> {
    let lab = cluster.platform.lab;
    lab.log(format_args!("node {victim} fails"));
    match event {
        Power | PowerOfProxysServer => {
            lab.node(victim)?.power_off()?;
            Ok(Box::new(|| lab.repair()))
        }
        Cable => {
            let fault = Fault::Unplugged.inject(&cluster.platform, victim)?;
            Ok(Box::new(|| {
                drop(fault);
                lab.settle()
            }))
        }
        Forwarding => {
            ForwardingFault::Firewall.inject(lab, victim)?;
            Ok(Box::new(|| ForwardingFault::Firewall.repair(lab, victim)))
        }
        PodNetwork => {
            cluster.cut_pod_network()?;
            Ok(Box::new(|| cluster.repair_pod_network()))
        }
    }
}

fn closed_gossip_port(lab: &Lab) -> Result<()> {
    let cluster = Cluster::start(lab, "c")?;
    let _closed = Firewall::isolate_udp_port(&lab.node("c")?.netns()?, GOSSIP_PORT)?;
    until("node c to be declared dead", DEFAULT_TIMEOUT, || {
        ensure!(cluster.platform.dead_nodes(SURVIVOR)? == ["c"], "node {SURVIVOR} reports no death");
        Ok(())
    })?;
    Clients::start(&cluster)?
        .ensure_served_during(|| (0..10).try_for_each(|_| cluster.ensure_rules(false).map(|()| sleep(WATCH / 10))))?;
    cluster.ensure_exemption_is_explained()
}
