//! `bench large`: what each kind of change costs in a cluster of 30 nodes, or of other sizes, with 1,000 Services.
//!
//! One lab serves all sizes, because the cluster only grows. Counts come from the API server's metrics and need no idle
//! machine; times do. A series is called `PROTOCOL_NODES_NAME`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crds::speaker::Protocol;
use e2e::lab::Lab;
use e2e::large::{self, Cluster, MAX_NODES, ROUTER, Traffic};
use e2e::network::Host;
use e2e::network::router::{self, Bird, Router};
use e2e::system::sandbox;
use e2e::system::tools::repository;
use e2e::wait::DEFAULT_TIMEOUT;

use crate::report::{Report, millis};

mod deaths;
mod options;
pub(crate) mod table;

pub(crate) use options::{Options, USAGE};

/// The Services of a burst.
const BURST: usize = 200;

/// A speaker holds the results of its first probes back for less than this.
const PROBES_REPORTED: Duration = Duration::from_secs(12);

/// One measurement. Each call of `measure` takes one sample, and leaves the cluster at rest.
pub(crate) struct Part {
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    measure: fn(&mut Bench<'_, '_>, usize) -> Result<()>,
}

/// Deaths come last, because the survivors report them for a while.
pub(crate) const PARTS: &[Part] = &[
    Part { name: "service", what: "one new Service", measure: service },
    Part { name: "burst", what: "200 new Services", measure: burst },
    Part { name: "config", what: "a configuration change", measure: configuration },
    Part { name: "rollout", what: "one step of a rollout of the speakers", measure: rollout },
    Part { name: "restart", what: "a restart of the API server", measure: restart },
    Part { name: "deaths", what: "one node dies, and then a quarter of them", measure: deaths::one_and_a_quarter },
];

struct Bench<'a, 'lab> {
    cluster: &'a mut Cluster<'lab>,
    /// The speakers' peer, in BGP.
    router: Option<&'a Bird>,
    nodes: usize,
    report: &'a mut Report,
}

impl Bench<'_, '_> {
    fn sample(&mut self, name: &str, value: f64) {
        self.report.sample(table::series(self.cluster.protocol(), self.nodes, name), value);
    }

    fn sample_cost(&mut self, name: &str, cost: &Traffic) {
        self.cluster.lab.log(format_args!("{name}: writes {:?}, events {:?}", cost.writes, cost.events));
        self.sample(&format!("{name}_writes"), cost.all_writes());
        self.sample(&format!("{name}_speaker_writes"), cost.speaker_writes());
        self.sample(&format!("{name}_events"), cost.all_events());
        self.sample(&format!("{name}_events_per_node"), cost.all_events() / self.nodes as f64);
    }
}

pub(crate) fn run(options: &Options) -> Result<()> {
    in_lab(|lab| measure(lab, options))
}

/// Runs a measurement in a lab without kubelets, and writes a dump if it fails.
pub(crate) fn in_lab(measure: impl FnOnce(&Lab) -> Result<()>) -> Result<()> {
    let lab = Lab::start(sandbox::enter(router::TOOLS)?, &large::lab_options())?;
    let mark = lab.observers().begin()?;
    // The lab would ask every node for every address, over and over.
    let measured = lab.observers().without_solicitations(|| measure(&lab));
    if measured.is_err() {
        let directory = repository().join("target/lab/bench");
        lab.dump(&directory, mark).context("writing the dump")?;
        eprintln!("bench: the logs are in {}", directory.display());
    }
    measured
}

fn measure(lab: &Lab, options: &Options) -> Result<()> {
    let versions = crate::versions(lab)?;
    let mut cluster = Cluster::install(lab)?;
    let mut has_services = false;
    for &protocol in &options.protocols {
        cluster.switch_to(protocol)?;
        let router = (protocol == Protocol::Bgp).then(|| start_router(lab)).transpose()?;
        for &nodes in &options.nodes {
            cluster.grow_to(nodes)?;
            if !std::mem::replace(&mut has_services, true) {
                crate::many::store_services(&cluster, 0..options.services)?;
            }
            cluster.settle_for(PROBES_REPORTED)?;
            let router = router.as_ref().map(|router| &router.daemon);
            for part in &options.parts {
                lab.log(format_args!("— {}, {nodes} nodes: {}", protocol.as_str(), part.what));
                let mut report = Report::begin(format!("large.{}.{nodes}.{}", protocol.as_str(), part.name));
                let mut bench = Bench { cluster: &mut cluster, router, nodes, report: &mut report };
                (0..options.rounds).try_for_each(|round| (part.measure)(&mut bench, round)).context(part.what)?;
                report.save(&versions)?;
            }
        }
    }
    Ok(())
}

/// BIRD sends BFD packets to absent nodes too. While they wait for ARP, they would fill the socket that all sessions share.
fn start_router(lab: &Lab) -> Result<Router<'_, Bird>> {
    let router = Router::start(lab, ROUTER, &bird())?;
    for host in (1..=MAX_NODES).map(|number| Host::client("", number)) {
        let (address, mac) = (host.ipv4().to_string(), host.mac());
        router.netns().run("ip", &["neighbor", "replace", &address, "lladdr", &mac, "dev", "eth0"])?;
    }
    Ok(router)
}

/// A router that accepts every possible node. Its routes stay in its own table.
fn bird() -> String {
    let template = r#"router id from "eth0";
protocol device {}
protocol bfd { interface "*" { interval 100 ms; }; }
template bgp speaker { local as 64501; passive on; bfd on; error wait time 1, 2; ipv4 { import all; export none; }; }
"#;
    let peer = |number| {
        let address = Host::client("", number).ipv4();
        format!("protocol bgp node{number} from speaker {{ neighbor {address} as 64500; }}\n")
    };
    template.to_owned() + &(1..=MAX_NODES).map(peer).collect::<String>()
}

/// These few Services stay, because deleting each would take as long again.
fn service(bench: &mut Bench<'_, '_>, round: usize) -> Result<()> {
    let group = format!("one-{}-{}-{round}", bench.cluster.protocol().as_str(), bench.nodes);
    let (cost, took) = bench.cluster.cost_of(|cluster| {
        let took = cluster.create_services(&group, 1)?;
        cluster.wait_recorded(&group).map(|()| took)
    })?;
    bench.sample_cost("service", &cost);
    bench.sample("service_s", took.as_secs_f64());
    Ok(())
}

fn burst(bench: &mut Bench<'_, '_>, _round: usize) -> Result<()> {
    let cluster = &*bench.cluster;
    let (before, began) = (cluster.traffic()?, Instant::now());
    let (used, took) = crate::idle::cpu_times(cluster, || cluster.create_services("burst", BURST))?;
    let writes = cluster.traffic()?.since(&before).speaker_writes();
    let rate = writes / began.elapsed().as_secs_f64();
    cluster.delete_services("burst")?;
    cluster.settle()?;
    cluster.lab.log(format_args!("burst: {took:.1?}, {writes} writes by speakers"));
    bench.sample("burst_cpu_ms", millis(used.iter().sum()) / (used.len() * BURST) as f64);
    bench.sample("burst_s", took.as_secs_f64());
    bench.sample("burst_speaker_writes_per_second", rate);
    Ok(())
}

fn configuration(bench: &mut Bench<'_, '_>, _round: usize) -> Result<()> {
    let (cost, took) = bench.cluster.cost_of(|cluster| {
        let began = Instant::now();
        cluster.configure()?;
        cluster.wait_ready()?;
        Ok(began.elapsed())
    })?;
    bench.sample_cost("config", &cost);
    bench.sample("config_s", took.as_secs_f64());
    Ok(())
}

/// A rollout replaces one speaker after the other, so it costs this once for each node.
fn rollout(bench: &mut Bench<'_, '_>, round: usize) -> Result<()> {
    let position = round * 7 % bench.nodes;
    let (cost, ()) = bench.cluster.cost_of(|cluster| cluster.replace_speaker(position))?;
    bench.sample_cost("rollout", &cost);
    bench.sample("rollout_lists", cost.lists);
    Ok(())
}

/// The counters start at zero with the new process, and include Kubernetes' own clients.
fn restart(bench: &mut Bench<'_, '_>, _round: usize) -> Result<()> {
    let cluster = &*bench.cluster;
    let server = cluster.lab.control_plane().api_server();
    server.stop()?;
    let began = Instant::now();
    server.start_again(cluster.lab.site())?;
    // The number of each speaker's watches, by resource.
    let wanted = [("services", 1), ("endpointslices", 2), ("nodes", 1), ("speakers", 2)];
    loop {
        let open = cluster.traffic()?.watches;
        if wanted.iter().all(|(resource, each)| open.get(*resource) >= Some(&((each * bench.nodes) as f64))) {
            break;
        }
        ensure!(began.elapsed() < DEFAULT_TIMEOUT, "the speakers do not watch again; the open watches are {open:?}");
        // Reading the metrics is expensive.
        thread::sleep(Duration::from_secs(1));
    }
    let took = began.elapsed();
    cluster.settle()?;
    let cost = cluster.traffic()?;
    bench.sample_cost("restart", &cost);
    bench.sample("restart_lists", cost.lists);
    bench.sample("restart_s", took.as_secs_f64());
    Ok(())
}
