//! Open connections survive when their traffic moves to another node. Every step uses IPv4 and IPv6.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::network::router::{Frr, Router};
use e2e::observers::connections::{Connections, Counts, HANG_TIMEOUT, State};
use e2e::observers::transfer::ensure_whole_during;
use e2e::platform::rolling::with_pre_stop;
use e2e::platform::served::{NAMESPACE as SERVED, Served};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::node_rules::cluster::{FRR, create_service, patch_service, prepare};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::layer2_moves_keep_connections_and_a_drain_counts_them @flannel", layer2),
    ("long::local_service_keeps_connections_unless_it_opts_out", local),
    ("long::bgp_rehashes_keep_the_connections_of_live_nodes", bgp),
    ("long::stale_conntrack_entry_on_the_new_node_breaks_no_connection @shared", reused_ports),
    ("long::speaker_that_stops_relays_until_the_others_go_around_it @shared", stopped_relay),
];

/// With this many connections to each address, a router almost certainly uses each of its paths.
const PER_ADDRESS: usize = 30;
const SLOW_REQUEST: Duration = Duration::from_secs(20);
/// The DaemonSet behind the `Local` Service on layer 2.
const EVERYWHERE: &str = "everywhere";

/// Something that happens to a node, or to its pod of [`EVERYWHERE`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Drain(&'static str),
    EndDrain(&'static str),
    Exclude(&'static str),
    Include(&'static str),
    PodUnready(&'static str),
    PodReady(&'static str),
    Boot(&'static str),
    SpeakerRollout,
}

/// An event, and the nodes that attract the traffic afterwards.
type Step = (Event, &'static [&'static str]);

/// The election ranks the nodes `c`, `b`, `a`.
const LAYER2: &[Step] = &[
    (Event::Drain("c"), &["b"]),
    (Event::SpeakerRollout, &["b"]),
    (Event::Exclude("b"), &["a"]),
    (Event::Include("b"), &["b"]),
    (Event::EndDrain("c"), &["c"]),
];
const LOCAL: &[Step] =
    &[(Event::PodUnready("c"), &["b"]), (Event::PodUnready("b"), &["a"]), (Event::PodReady("c"), &["c"])];
const BGP_JOIN: &[Step] = &[(Event::Include("c"), &["a", "b", "c"])];
const BGP: &[Step] = &[
    (Event::Drain("a"), &["b", "c"]),
    (Event::Exclude("b"), &["c"]),
    (Event::EndDrain("a"), &["a", "c"]),
    (Event::Include("b"), &["a", "b", "c"]),
];

impl Event {
    fn cause(self, platform: &Platform<'_>) -> Result<()> {
        let lab = platform.lab;
        let label = |node: &str, change: &str| {
            lab.kubectl(&["label", "node", node, &format!("{EXCLUDE_FROM_LOAD_BALANCERS}{change}")]).map(drop)
        };
        match self {
            Self::Drain(node) => lab.set_draining(node, true),
            Self::EndDrain(node) => lab.set_draining(node, false),
            Self::Exclude(node) => label(node, "="),
            Self::Include(node) => label(node, "-"),
            Self::PodUnready(node) => post_to_pod(platform, node, "/readyz/disable"),
            Self::PodReady(node) => post_to_pod(platform, node, "/readyz/enable"),
            Self::Boot(node) => lab.node(node)?.power_on(),
            Self::SpeakerRollout => platform.roll_out_speakers(),
        }
    }
}

fn post_to_pod(platform: &Platform<'_>, node: &str, path: &str) -> Result<()> {
    let pod = platform.lab.get_json(&["pod", "-n", SERVED, &platform.pod_on((SERVED, EVERYWHERE), node)?])?;
    let url = format!("http://{}:9898{path}", pod["status"]["podIP"].as_str().context("the pod has no address")?);
    let arguments = ["--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "5", "-X", "POST", &url];
    platform.lab.node(node)?.netns()?.run("curl", &arguments).map(drop)
}

/// A client of one Service.
pub(super) struct Traffic<'p> {
    platform: &'p Platform<'p>,
    client: Netns,
    pub(super) addresses: Vec<IpAddr>,
    announced: Announced<'p>,
}

enum Announced<'p> {
    Layer2(Served<'p>),
    Bgp(&'p Router<'p, Frr>),
}

impl<'p> Traffic<'p> {
    /// Node `c` owns the addresses, and runs none of the pods.
    pub(super) fn on_layer2(platform: &'p Platform<'p>) -> Result<Self> {
        platform.turn_on_preemption()?;
        let served = Served::dual_stack(platform)?;
        let (client, addresses) = (platform.lab.client().netns().clone(), served.addresses().to_vec());
        Ok(Self { platform, client, addresses, announced: Announced::Layer2(served) })
    }

    pub(super) fn open(&self) -> Result<Connections> {
        Connections::open(&self.client, &self.addresses, PER_ADDRESS)
    }

    fn wait_nodes(&self, nodes: &[&str]) -> Result<()> {
        match &self.announced {
            Announced::Layer2(served) => served.wait_owner_is(nodes[0], DEFAULT_TIMEOUT),
            Announced::Bgp(router) => {
                self.addresses.iter().try_for_each(|it| router.wait_route(&it.to_string(), nodes))
            }
        }
    }

    pub(super) fn take(&self, (event, nodes): Step) -> Result<()> {
        event.cause(self.platform)?;
        self.wait_nodes(nodes)
    }

    pub(super) fn expect(&self, what: &str, counts: Counts, state: State) -> Result<()> {
        self.platform.lab.log(format_args!("{what}: {counts}"));
        counts.ensure_all(state).context(what.to_owned())
    }

    /// Adds connections to `held` before each step, and checks all of them after it. Transfers run during each step.
    fn hold_through(&self, steps: &[Step], held: &mut Vec<Connections>) -> Result<()> {
        steps.iter().try_for_each(|step| {
            let event = format!("{:?}", step.0);
            held.push(self.open().with_context(|| format!("before {event}"))?);
            ensure_whole_during(&self.client, &self.addresses, || self.take(*step)).context(event.clone())?;
            self.expect_working(&event, held)
        })
    }

    fn expect_working(&self, event: &str, held: &mut [Connections]) -> Result<()> {
        let mut batches = held.iter_mut().enumerate();
        batches
            .try_for_each(|(number, it)| self.expect(&format!("{event}, batch {number}"), it.check(), State::Working))
    }
}

fn layer2(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let (traffic, mut held) = (Traffic::on_layer2(&platform)?, Vec::new());
    counted_drain(&traffic)?;
    traffic.hold_through(LAYER2, &mut held)?;

    // Only the first batch was opened through node c.
    let mut through_c = held.remove(0);
    lab.node("c")?.power_off()?;
    traffic.wait_nodes(&["b"])?;
    traffic.expect("power cut, the dead node's connections", through_c.check(), State::Reset)?;
    traffic.expect_working("power cut", &mut held)?;
    traffic.hold_through(&[(Event::Boot("c"), &["c"])], &mut held)
}

/// The first segment of the idle connections after the move is their FIN, which conntrack regards as invalid.
fn counted_drain(traffic: &Traffic<'_>) -> Result<()> {
    let (platform, mut used, idle) = (traffic.platform, traffic.open()?, traffic.open()?);
    let batch = used.iter().count();
    traffic.take((Event::Drain("c"), &["b"]))?;
    platform.wait_open_connections("c", Some(2 * batch))?;
    platform.shows(&["status"], &[&format!("{} open connections", 2 * batch)])?;
    drop(idle);
    platform.wait_open_connections("c", Some(batch))?;
    ensure!(wait_drained(platform.lab, "c", 1).is_err(), "`kubectl wait` ends although connections are open");
    traffic.expect("counted drain", used.check(), State::Working)?;
    drop(used);
    wait_drained(platform.lab, "c", 30)?;
    traffic.take((Event::EndDrain("c"), &["c"]))?;
    platform.wait_open_connections("c", None)
}

/// A node remembers a closed connection for two minutes, and a busy client uses its port again sooner.
fn reused_ports(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    traffic.client.set(&[("net.ipv4.ip_local_port_range", "40000 40039"), ("net.ipv4.tcp_max_tw_buckets", "0")])?;
    drop(traffic.open()?);
    traffic.take((Event::Drain("c"), &["b"]))?;
    let mut held = traffic.open()?;
    traffic.take((Event::EndDrain("c"), &["c"]))?;
    traffic.expect("return", held.check(), State::Working)
}

/// The segments of node `c`'s connections arrive at `a`, and pass through `b`.
fn stopped_relay(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    let mut held = traffic.open()?;
    traffic.take((Event::Drain("c"), &["b"]))?;
    traffic.take((Event::Drain("b"), &["a"]))?;
    lab.signal_on(&*lab.node("b")?, "lbstack", nix::sys::signal::Signal::SIGTERM)?;
    let stopped = Instant::now();
    while stopped.elapsed() < Duration::from_secs(2) {
        held.check().ensure_all(State::Working)?;
    }
    Ok(())
}

/// The command of docs/recipes/keep-connections.md.
fn wait_drained(lab: &Lab, node: &str, seconds: u32) -> Result<()> {
    let (speaker, timeout) = (format!("speaker/{node}"), format!("--timeout={seconds}s"));
    lab.kubectl(&["-n", NAMESPACE, "wait", &speaker, "--for=jsonpath={.status.openConnections}=0", &timeout]).map(drop)
}

fn local(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    serve_locally(&traffic, &single_pod("c"))?;
    slow_requests_in_rolling_update(&traffic)?;
    serve_locally(&traffic, &workload::daemon_set(SERVED, EVERYWHERE))?;
    traffic.hold_through(LOCAL, &mut Vec::new())?;

    // This control also proves that the client's segments follow a move.
    platform.keep_connections((SERVED, "web"), false)?;
    until("the annotation to remove the tables", DEFAULT_TIMEOUT, || platform.ensure_no_relaying())?;
    let mut held = traffic.open()?;
    traffic.take((Event::Drain("c"), &["a"]))?;
    traffic.expect("drain with the annotation", held.check(), State::Reset)
}

/// A Deployment whose pod outlasts a slow request when it terminates.
fn single_pod(node: &str) -> Value {
    let mut deployment = with_pre_stop(workload::deployment(SERVED, "single", 1), SLOW_REQUEST.as_secs() + 8);
    deployment["spec"]["template"]["spec"]["nodeName"] = json!(node);
    deployment
}

/// Applies a workload, waits for its pods, and returns its name.
fn deploy<'w>(lab: &Lab, pods: &'w Value) -> Result<&'w str> {
    let (kind, name) = pods["kind"].as_str().zip(pods["metadata"]["name"].as_str()).context("a workload")?;
    lab.apply(&pods.to_string())?;
    lab.kubectl(&["rollout", "status", "-n", SERVED, &format!("{kind}/{name}"), "--timeout=60s"]).map(|_| name)
}

/// Makes `web` a `Local` Service of this workload, and waits until the pod on node `c` gets all connections.
fn serve_locally(traffic: &Traffic<'_>, pods: &Value) -> Result<()> {
    let lab = traffic.platform.lab;
    let app = deploy(lab, pods)?;
    let patch = json!({"spec": {"externalTrafficPolicy": "Local", "selector": {"app": app}}}).to_string();
    lab.kubectl(&["patch", "service", "-n", SERVED, "web", "--type=merge", "--patch", &patch])?;
    let pod = traffic.platform.pod_on((SERVED, app), "c")?;
    until(&format!("pod {pod} to get all connections"), DEFAULT_TIMEOUT, || {
        traffic.wait_nodes(&["c"])?;
        ensure!(traffic.open()?.iter().all(|connection| connection.pod == pod), "other pods get some");
        Ok(())
    })
}

fn slow_requests_in_rolling_update(traffic: &Traffic<'_>) -> Result<()> {
    let (lab, pod) = (traffic.platform.lab, traffic.platform.pod_on((SERVED, "single"), "c")?);
    let (mut held, began) = (traffic.open()?, Instant::now());
    held.request(&format!("/delay/{}", SLOW_REQUEST.as_secs()));
    deploy(lab, &single_pod("a"))?;
    traffic.wait_nodes(&["a"])?;
    let old = lab.get_json(&["pod", "-n", SERVED, &pod])?;
    ensure!(!old["metadata"]["deletionTimestamp"].is_null(), "pod {pod} is not terminating");
    ensure!(began.elapsed() < SLOW_REQUEST, "the addresses moved only after the requests had ended");
    traffic.expect("rolling update, slow request", held.wait_responses(SLOW_REQUEST + HANG_TIMEOUT), State::Working)?;
    ensure!(began.elapsed() >= SLOW_REQUEST, "the requests took only {:?}", began.elapsed());
    // A short response arrives even if its acknowledgment resets the connection.
    traffic.expect("rolling update, next request", held.check(), State::Working)
}

/// The stack has neither layer 2 nor `fastFailover`, so only `nodeRules` makes the speakers notice a death.
fn bgp(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, &format!("{FRR}neighbor nodes timers 3 9\n"))?;
    let client = router.add_client()?.netns().clone();
    platform.replace_spec_and_wait(&json!({
        "nodeRules": true,
        "pools": [{"name": "routed", "addresses": ["192.168.32.10/32", "fd00:32::10/128"]}],
        "bgpAdvertisements": [{"name": "routed"}],
        "bgpPeers": [{
            "name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2",
            "dualStackAddressFamily": true,
        }],
    }))?;
    platform.wait_node_rules(true)?;
    // Node c is in no list when it joins.
    Event::Exclude("c").cause(&platform)?;
    lab.apply(&workload::namespace(SERVED).to_string())?;
    deploy(lab, &workload::daemon_set(SERVED, "web"))?;
    let addresses = create_service(&platform, "routed", 9898)?;
    let traffic = Traffic { platform: &platform, client, addresses, announced: Announced::Bgp(&router) };
    traffic.wait_nodes(&["a", "b"])?;
    until("both service proxies to know the Service", DEFAULT_TIMEOUT, || traffic.open())?;
    traffic.hold_through(&[BGP_JOIN, BGP].concat(), &mut Vec::new())?;

    lab.log("the Service becomes Local");
    patch_service(&platform, &json!({"externalTrafficPolicy": "Local"}))?;
    traffic.hold_through(BGP, &mut Vec::new())?;

    // With `Local`, a connection passes through the node of its pod.
    let mut held = traffic.open()?;
    traffic.take((Event::Drain("a"), &["b", "c"]))?;
    platform.wait_open_connections("a", Some(held.counts(|it| it.node == "a").working))?;
    traffic.take((Event::EndDrain("a"), &["a", "b", "c"]))?;
    lab.node("c")?.power_off()?;
    traffic.wait_nodes(&["a", "b"])?;
    lab.log(format_args!("power cut: {}", held.check()));
    traffic.expect("power cut, the live nodes' connections", held.counts(|it| it.node != "c"), State::Working)?;
    traffic.expect("power cut, the dead node's connections", held.counts(|it| it.node == "c"), State::Reset)
}
