//! The process of one speaker: passes the outputs of the core to the models, and their answers back.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crds::SpeakerStatus;
use rand::RngExt as _;
use speaker::offline::OfflineSpeaker;
use speaker_core::incremental::AddressSet;
use speaker_core::layer2::announcer;
use speaker_core::node_rules::DataPath;
use speaker_core::node_rules::relay::Lists;
use speaker_core::nodes::NodeHistory;
use speaker_core::speaker::{Input, Output, Setup, rules};
use speaker_core::view::{Boot, Interface, Port};

use super::checks::RepeatedChecks;
use super::defect;
use super::gossip::{Gossip, GossipClock};
use super::layer2::Responding;
use super::session::Peering;
use super::shutdown::Shutdown;
use super::watches::Watches;
use crate::model::api::{Key, Watch};
use crate::model::clients::Clients;
use crate::model::node::{self, NodeId};
use crate::model::pod::{Pod, PodId};
use crate::model::{Cluster, trace};
use crate::network::{Message, Network};

const INTERFACE: &str = "eth0";

/// A watch gives up its connection and then a new one in this time, and tries again at the second interval.
const FIRST_WATCH_FAILURE: Duration = Duration::from_secs(8);
const WATCH_RETRY: Duration = Duration::from_secs(4);

/// Everything that a speaker can reach.
pub(crate) struct Surroundings<'a> {
    pub(crate) cluster: &'a mut Cluster,
    pub(crate) network: &'a mut Network,
    pub(crate) clients: &'a mut Clients,
    pub(crate) watches: &'a mut Watches,
    pub(crate) gossip_clock: &'a mut GossipClock,
    /// The older speaker of the same node, in a rollout.
    pub(crate) predecessor: Option<&'a mut Process>,
}

pub(crate) struct Process {
    pub(crate) pod: PodId,
    pub(crate) node: NodeId,
    /// The next timeout of any part but gossip.
    pub(crate) wake_at: Instant,
    pub(super) speaker: OfflineSpeaker,
    pub(super) gossip: Gossip,
    pub(super) responding: Option<Responding>,
    pub(super) peering: Option<Peering>,
    pub(super) checks: RepeatedChecks,
    pub(super) shutdown: Option<Shutdown>,

    /// The state that a successor takes over.
    pub(super) owned: AddressSet,
    pub(super) history: NodeHistory,
    pub(super) lists: Lists,
    pub(super) is_superseded: bool,

    is_ready: bool,
    watch: Watch,
    seen_version: u64,
    next_watch_failure: Instant,
    stored_status: Arc<SpeakerStatus>,
}

impl Process {
    pub(crate) fn start(pod: &Pod, predecessor: Option<&Self>, cluster: &Cluster, seed: u64) -> Self {
        let now = cluster.now;
        let address = node::address(pod.node);
        let inherited_lists = predecessor.and_then(|old| old.lists.save(now)).map(|saved| Lists::restore(saved, now));
        let node_rules = rules::Setup { host_address: Some(address.into()), inherited_lists };
        let setup = Setup {
            node: node::name(pod.node).into(),
            boot: Boot(cluster.nodes[pod.node].booted_at.map_or(0, |at| (at - cluster.epoch).as_millis() as u64)),
            has_predecessor: predecessor.is_some_and(|old| old.is_ready),
            node_rules: cluster.api.configuration.content.node_rules.then_some(node_rules),
            seed: seed as u16,
        };
        let interface = Interface {
            name: INTERFACE.into(),
            mac: node::mac(pod.node),
            subnets: Vec::from_iter(format!("{address}/24").parse()),
            carrier: true,
            default_route: true,
        };

        let data_path = if cluster.layout.has_cilium() { DataPath::Ebpf } else { DataPath::Nat };
        trace!(cluster, "{}: a speaker starts", setup.node);
        Self {
            pod: pod.id,
            node: pod.node,
            wake_at: now,
            speaker: OfflineSpeaker::new(setup, std::slice::from_ref(&interface), data_path, now),
            gossip: Gossip::default(),
            responding: Some(Responding::new(&interface, seed)),
            peering: None,
            checks: RepeatedChecks::new(now),
            shutdown: None,
            owned: AddressSet::default(),
            history: NodeHistory::default(),
            lists: Lists::default(),
            is_superseded: false,
            is_ready: false,
            watch: Watch::default(),
            seen_version: 0,
            next_watch_failure: now,
            stored_status: Arc::default(),
        }
    }

    /// Follows the node and the API server.
    pub(crate) fn tick(&mut self, around: &mut Surroundings<'_>) {
        let now = around.cluster.now;
        self.speaker.handle_carrier(!around.cluster.nodes[self.node].is_unplugged, now);
        self.follow_watches(around);
        self.repeat_checks(around.cluster);
        self.check_session(around.cluster);
        self.shut_down(around);
        self.settle(around);
        self.write_status(around);

        if !self.is_ready && self.speaker.is_ready() {
            self.is_ready = true;
            self.speaker.handle_input(Input::Ready, now);
            if let Some(container) = around.cluster.pods.get_mut(&self.pod).and_then(|pod| pod.container.as_mut()) {
                container.passes_probe = true;
            }
        }
    }

    pub(crate) fn handle_input(&mut self, input: Input, around: &mut Surroundings<'_>) {
        self.speaker.handle_input(input, around.cluster.now);
        self.settle(around);
    }

    pub(crate) fn handle_watch_events(&mut self, around: &mut Surroundings<'_>) {
        self.speaker.handle_objects(around.watches.events_since(self.seen_version), around.cluster.now);
        self.seen_version = around.watches.speaker_version;
        self.settle(around);
    }

    pub(crate) fn handle_timeout(&mut self, around: &mut Surroundings<'_>) {
        let now = around.cluster.now;
        self.speaker.handle_timeout(now);
        self.handle_responder_timeout(around);
        self.handle_session_timeout(around.cluster);
        self.settle(around);
    }

    /// Carries out outputs until none is left.
    pub(super) fn settle(&mut self, around: &mut Surroundings<'_>) {
        loop {
            while let Some(mut output) = self.speaker.poll_output(around.cluster.now) {
                defect::change_output(&mut output, self.node, around.cluster);
                self.carry_out(output, around);
            }
            let Some(peers) = self.speaker.poll_peers() else { break };
            let peer = peers.first().cloned().and_then(|peer| defect::change_peer(peer, self.node, around.cluster));
            self.configure_session(peer, around);
        }

        let timeouts = [
            self.responding.as_ref().and_then(Responding::poll_timeout),
            self.peering.as_ref().and_then(Peering::poll_timeout),
        ];
        self.wake_at = timeouts.into_iter().flatten().fold(self.speaker.poll_timeout(), Instant::min);
    }

    pub(super) fn answer_after(&self, delay: Duration, input: Input, around: &mut Surroundings<'_>) {
        around.network.deliver_at(around.cluster.now + delay, Message::Answer(self.pod, Box::new(input)));
    }

    fn carry_out(&mut self, output: Output, around: &mut Surroundings<'_>) {
        match output {
            Output::Health(request) => self.ask_health(request, around),
            Output::Kubelet(check) => self.ask_kubelet(check, around),
            Output::Probe(request) => self.send_probe(request, around),
            Output::Resets(request) => self.run_reset_round(request, around),
            Output::Rules(update) => self.write_rules(*update, around),
            Output::SelfTest(hop, segment) => {
                let message =
                    Message::SelfTest { from: self.node, to: node::with_mac(hop.mac), bytes: segment.encode() };
                around.network.send(message, around.cluster.now);
            }
            Output::Membership(input) => self.configure_gossip(&input, around),
            Output::Layer2(announcer::Output::Plan(plan, _)) => self.apply_plan(plan, around),
            Output::Layer2(announcer::Output::Owned(addresses)) => self.owned = addresses,
            Output::Layer2(announcer::Output::Left) => self.handle_released(around.cluster.now),
            Output::FailedNodes(failed) => trace!(around.cluster, "{}: failed nodes {failed:?}", node::name(self.node)),
            Output::Tick(history) => self.history = history,
            Output::Routes(_) | Output::Layer2(_) | Output::Deferral(_) => {}
        }
    }

    fn write_rules(&mut self, update: rules::Update, around: &mut Surroundings<'_>) {
        let [ipv4, _] = update.relay.tables;
        let tables = [update.rules.inet, ipv4];
        if around.cluster.nodes[self.node].tables.get(&self.pod) != Some(&tables) {
            around.cluster.change_node(self.node).tables.insert(self.pod, tables);
        }
        around.cluster.nodes[self.node].conntrack.retain(|_, flow| {
            !(flow.is_udp
                && update.stale_flows.contains(flow.service.ip(), Port::Udp(flow.service.port()), flow.pod, true))
        });
        self.lists = update.lists;
        self.answer_after(Duration::from_millis(5), Input::RulesApplied(update.relay.self_test), around);
    }

    /// Whether the watches have yet to reconnect after an outage.
    pub(crate) fn awaits_watches(&self, now: Instant) -> bool {
        !self.watch.is_connected(now)
    }

    fn follow_watches(&mut self, around: &mut Surroundings<'_>) {
        let now = around.cluster.now;
        let delivers = self.watch.delivers(around.cluster.api.reach[self.node], WATCH_RETRY, now);
        if delivers && self.seen_version < around.watches.speaker_version {
            let delay = Duration::from_micros(around.network.random.random_range(2_000..30_000));
            around.network.deliver_at(now + delay, Message::WatchEvents(self.pod));
        }

        if self.watch.lost_at.is_some_and(|lost| lost + FIRST_WATCH_FAILURE <= now) && self.next_watch_failure <= now {
            self.next_watch_failure = now + WATCH_RETRY;
            self.speaker.handle_watch_failure(now);
        }
    }

    fn write_status(&mut self, around: &mut Surroundings<'_>) {
        let cluster = &mut *around.cluster;
        if self.is_superseded || !cluster.api.answers(self.node) {
            return;
        }
        let Some(stored) = cluster.api.speakers.get_mut(&self.node) else { return };
        if !Arc::ptr_eq(stored, &self.stored_status) {
            self.speaker.handle_foreign_status(cluster.now);
            self.stored_status = Arc::clone(stored);
        }

        let Some(status) = self.speaker.poll_status(stored, cluster.now) else { return };
        self.stored_status = Arc::new(status);
        *stored = Arc::clone(&self.stored_status);
        trace!(cluster, "{}: {}", node::name(self.node), describe(&self.stored_status));
        cluster.api.written.push(Key::Speaker(self.node));
        around.watches.read_writes(cluster);
    }
}

fn describe(status: &SpeakerStatus) -> String {
    let mut parts = vec!["status".to_owned()];
    parts.extend(status.announcing.iter().map(|entry| format!("answers {}", entry.address)));
    parts.extend(status.bgp.iter().map(|bgp| format!("{} routes", bgp.announcing_count)));
    parts.extend(status.member.iter().filter(|record| record.draining).map(|_| "draining".to_owned()));
    parts.extend(status.dead_nodes.iter().chain(&status.lost_nodes).map(|node| format!("{node} is down")));
    parts.extend(status.failed_nodes.iter().map(|node| format!("{node} has failed")));
    parts.extend(status.warnings.iter().map(|warning| warning.reason.clone()));
    for probe in &status.probes {
        let blame =
            if probe.accuses_node() { format!(" (blamed, own pods {:?})", probe.own_pods) } else { String::new() };
        parts.push(format!("{} through {}{blame}", probe.reason, probe.node));
    }
    parts.join(", ")
}
