//! The process of one speaker, on a healthy node and without node rules.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crds::SpeakerStatus;
use operator_core::memory::Store;
use operator_core::operator::Target;
use serde_json::{Value, json};
use speaker::offline::OfflineSpeaker;
use speaker_core::eligibility::Health;
use speaker_core::fitness::{AgentPorts, Check};
use speaker_core::layer2::announcer;
use speaker_core::membership::message::Incarnation;
use speaker_core::membership::{Membership, MembershipInput};
use speaker_core::node_rules::DataPath;
use speaker_core::nodes::lives::KubeletAnswer;
use speaker_core::reachability::{Kind, Segment};
use speaker_core::speaker::{Input, Output, Setup, health, probing};
use speaker_core::view::{Boot, Interface};

use super::network::{self, Network, Packet};
use super::sessions::Sessions;
use super::watches::Watches;
use crate::commits::git;
use crate::commits::shape::Subnet;
use crate::commits::step::Device;
use crate::layout::NAMESPACE;
use crate::lbstack::gossip::{self, AFTER_CHANGE, Gossip};
use crate::lbstack::layer2::Responding;
use crate::lbstack::shutdown::LEAVE_WAIT;
use crate::model::arp::Frame;
use crate::model::forwarding::{DEFAULT_TTL, TTL_OFFSET};
use crate::model::node::{self, NodeId};

pub(super) struct Process {
    pub(super) node: NodeId,
    pub(super) started_at: Instant,
    pub(super) is_ready: bool,
    /// After SIGTERM: when layer 2 has released its addresses, or gives up.
    ends_at: Option<Instant>,

    speaker: OfflineSpeaker,
    gossip: Gossip,
    /// In the order of [`Subnet::ALL`].
    responders: Vec<Responding>,
    sessions: Sessions,
    /// The answers to the speaker's own requests, each with its time.
    answers: Vec<(Instant, Input)>,
    /// The next timeout of any part but gossip.
    wake_at: Instant,

    seen_version: u64,
    own_object: Target,
    /// The version of the store at which `stored` was compared with the Speaker's status.
    compared_version: u64,
    stored: (Value, SpeakerStatus),
}

impl Process {
    pub(super) fn start(node: NodeId, network: &Network) -> Self {
        let now = network.now;
        let interfaces = Vec::from_iter(network.shape.subnets_of(node).iter().map(|&subnet| Interface {
            name: subnet.interface().into(),
            mac: network::mac(node, subnet),
            subnets: vec![subnet.address_of(node).into()],
            carrier: true,
            default_route: subnet == Subnet::Lan,
        }));
        let setup = Setup { node: node::name(node).into(), boot: Boot(1), seed: node as u16, ..Setup::default() };
        let mut speaker = OfflineSpeaker::new(setup, &interfaces, DataPath::Nat, now);
        for &subnet in network.shape.subnets_of(node) {
            speaker.handle_link(subnet as usize, network.is_on(node, subnet), now);
        }

        Self {
            node,
            started_at: now,
            is_ready: false,
            ends_at: None,
            speaker,
            gossip: Gossip::default(),
            responders: interfaces.iter().map(|interface| Responding::new(interface, node as u64)).collect(),
            sessions: Sessions::new(node),
            answers: Vec::new(),
            wake_at: now,
            seen_version: 0,
            own_object: Target::new(&git::own_api_version(), "Speaker", NAMESPACE, node::name(node)),
            compared_version: 0,
            stored: Default::default(),
        }
    }

    pub(super) fn is_sound(&self) -> bool {
        self.is_ready && self.sessions.are_established()
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.ends_at.is_some()
    }

    pub(super) fn poll_timeout(&self, network: &Network) -> Instant {
        let others =
            [self.gossip.poll_timeout(&network.gossip_clock), self.speaker.status_timeout(network.now), self.ends_at];
        others.into_iter().flatten().fold(self.wake_at, Instant::min)
    }

    /// Returns whether the pod has just passed its readiness probe for the first time.
    pub(super) fn becomes_ready(&mut self, network: &mut Network) -> bool {
        let is_new = !self.is_ready && self.speaker.is_ready();
        if is_new {
            self.is_ready = true;
            self.speaker.handle_input(Input::Ready, network.now);
            self.settle(network);
        }
        is_new
    }

    /// Takes SIGTERM.
    pub(super) fn leave(&mut self, network: &mut Network) {
        if !self.is_leaving() {
            self.ends_at = Some(network.now + LEAVE_WAIT);
            self.speaker.handle_input(Input::Leave, network.now);
            self.sessions.leave(network);
            self.settle(network);
        }
    }

    /// Returns whether the process has exited.
    pub(super) fn exits(&mut self, network: &mut Network) -> bool {
        let is_due = self.ends_at.is_some_and(|end| end <= network.now);
        if is_due {
            network.gossip_clock.run_for(AFTER_CHANGE, network.now);
            self.drive_gossip(network, Membership::handle_leave);
        }
        is_due
    }

    pub(super) fn handle_device(&mut self, device: Device, is_up: bool, network: &mut Network) {
        if let Device::Interface(node, subnet) = device
            && node == self.node
        {
            self.speaker.handle_link(subnet as usize, is_up, network.now);
        }
        self.sessions.run(network);
        self.speaker.handle_sessions(self.sessions.iter(), network.now);
        self.settle(network);
    }

    pub(super) fn handle_watches(&mut self, watches: &Watches, network: &mut Network) {
        let mut events = watches.events_since(self.seen_version).peekable();
        if network.is_on(self.node, Subnet::Lan) && events.peek().is_some() {
            self.speaker.handle_objects(events, network.now);
            self.seen_version = watches.read_version;
            self.settle(network);
        }
    }

    pub(super) fn handle_frame(&mut self, subnet: Subnet, bytes: &[u8], network: &mut Network) {
        let is_addressed = Frame::decode(bytes).is_some_and(|frame| frame.is_for(network::mac(self.node, subnet)));
        if is_addressed && network.is_on(self.node, subnet) {
            self.responders[subnet as usize].responder.handle_frame(bytes, network.now);
            self.settle(network);
        }
    }

    pub(super) fn handle_datagram(&mut self, from: SocketAddr, bytes: &mut [u8], network: &mut Network) {
        if self.drive_gossip(network, |machine, now| machine.handle_datagram(from, bytes, now)) {
            self.settle(network);
        }
    }

    pub(super) fn handle_timeouts(&mut self, network: &mut Network) {
        let now = network.now;
        let is_due = |timeout: Option<Instant>| timeout.is_some_and(|timeout| timeout <= now);
        let has_gossip = is_due(self.gossip.poll_timeout(&network.gossip_clock))
            && self.drive_gossip(network, Membership::handle_timeout);
        if now < self.wake_at && !has_gossip {
            return;
        }

        self.speaker.handle_timeout(now);
        for (_, answer) in self.answers.extract_if(.., |(time, _)| *time <= now) {
            self.speaker.handle_input(answer, now);
        }
        for responding in self.responders.iter_mut().filter(|responding| is_due(responding.poll_timeout())) {
            responding.responder.handle_timeout(now);
        }
        if is_due(self.sessions.poll_timeout()) {
            self.sessions.run(network);
            self.speaker.handle_sessions(self.sessions.iter(), now);
        }
        self.settle(network);
    }

    pub(super) fn write_status(&mut self, store: &mut Store, network: &Network) {
        if !network.is_on(self.node, Subnet::Lan) {
            return;
        }
        if self.compared_version != store.version() {
            let Some(object) = store.get(&self.own_object) else { return };
            self.compared_version = store.version();
            if object["status"] != self.stored.0 {
                let status = object["status"].clone();
                self.stored = (status.clone(), serde_json::from_value(status).unwrap_or_default());
                self.speaker.handle_foreign_status(network.now);
            }
        }

        if let Some(status) = self.speaker.poll_status(&self.stored.1, network.now) {
            self.stored = (json!(status), status);
            network.shape.defect.inspect(|defect| defect.change_status(&mut self.stored.0));
            store.edit(&self.own_object, |object| object["status"] = self.stored.0.clone());
        }
    }

    /// Carries out outputs until none is left.
    fn settle(&mut self, network: &mut Network) {
        let now = network.now;
        loop {
            self.send_frames(network);
            if let Some(output) = self.speaker.poll_output(now) {
                self.carry_out(output, network);
            } else if let Some(peers) = self.speaker.poll_peers().filter(|_| !self.is_leaving()) {
                self.sessions.configure(&peers, network);
                self.speaker.handle_sessions(self.sessions.iter(), now);
            } else {
                break;
            }
        }

        let timeouts = self.responders.iter().filter_map(Responding::poll_timeout).chain(self.sessions.poll_timeout());
        let answers = self.answers.iter().map(|(time, _)| *time);
        self.wake_at = timeouts.chain(answers).fold(self.speaker.poll_timeout(), Instant::min);
    }

    fn send_frames(&mut self, network: &mut Network) {
        for (responding, subnet) in self.responders.iter_mut().zip(Subnet::ALL) {
            while let Some(frame) = responding.poll_frame(&mut self.speaker, network.now) {
                if network.is_on(self.node, subnet) {
                    network.send(Packet::Arp(subnet, frame));
                }
            }
        }
    }

    fn carry_out(&mut self, output: Output, network: &mut Network) {
        let now = network.now;
        match output {
            Output::Health(request) => self.ask_health(request, now),
            Output::Kubelet(check) => {
                let (answer, delay) = match network.reach(self.node, check.address.ip()) {
                    None => (KubeletAnswer::None, check.timeout),
                    Some(_) if check.asks_process => (KubeletAnswer::Process, network::LATENCY),
                    Some(_) => (KubeletAnswer::Kernel, network::LATENCY),
                };
                self.answers.push((now + delay, Input::Kubelet(check, answer)));
            }
            Output::Probe(request) => self.send_probe(request, network),
            Output::Membership(input) => self.configure_gossip(&input, network),
            Output::Layer2(announcer::Output::Plan(plan, _)) => {
                self.responders.iter_mut().for_each(|responding| responding.apply(plan.clone(), now));
            }
            Output::Layer2(announcer::Output::Left) => self.ends_at = self.ends_at.map(|end| end.min(now)),
            Output::Rules(update) => {
                self.answers.push((now + Duration::from_millis(5), Input::RulesApplied(update.relay.self_test)));
            }
            Output::Layer2(_)
            | Output::Tick(_)
            | Output::Deferral(_)
            | Output::Routes(_)
            | Output::FailedNodes(_)
            | Output::SelfTest(..)
            | Output::Resets(_) => {}
        }
    }

    /// kube-proxy is always healthy, and programs an endpoint at once.
    fn ask_health(&mut self, request: health::Request, now: Instant) {
        match request {
            health::Request::ServicePorts(checks) => {
                let answer = |check| Input::Health(health::Answer::ServicePort(check, Health::Programmed));
                self.answers.extend(checks.into_iter().map(|check| (now + network::LATENCY, answer(check))));
            }
            health::Request::OwnNode { pods, .. } => {
                let agents = AgentPorts { is_closed: true, is_open_elsewhere: Some(false), has_interface: false };
                let answer = health::Answer::OwnNode { proxy: Check::Good, agents, all_pods_exist: pods.map(|_| true) };
                self.speaker.handle_input(Input::Health(answer), now);
            }
        }
    }

    fn send_probe(&mut self, request: probing::Request, network: &Network) {
        let probing::Request::Send(path, syn @ Segment { kind: Kind::Syn, .. }) = request else { return };
        let through = node::with_mac(path.mac);
        let subnet = if path.mac == network::mac(through, Subnet::Lan) { Subnet::Lan } else { Subnet::Dmz };
        if !network.is_on(self.node, subnet) || !network.is_on(through, subnet) {
            return;
        }

        let backend = network.backends.iter().find(|backend| {
            backend.addresses.iter().any(|address| syn.destination == SocketAddr::from((*address, backend.port)))
        });
        let hops = match backend {
            Some(backend) if backend.pods.contains(&through) => 1,
            Some(backend) if backend.answers_through(through) => 2,
            None if network.reach(self.node, syn.destination.ip()).is_some() => 0,
            Some(_) | None => return,
        };
        let reply = Segment { source: syn.destination, destination: syn.source, kind: Kind::SynAck, probe: syn.probe };
        let mut reply = reply.encode();
        reply[TTL_OFFSET] = DEFAULT_TTL - hops;
        self.answers.push((network.now + network::LATENCY, Input::Probe(probing::Answer::Packet(reply, path.mac))));
    }

    fn configure_gossip(&mut self, input: &MembershipInput, network: &mut Network) {
        if !input.is_needed {
            return;
        }

        network.gossip_clock.run_for(AFTER_CHANGE, network.now);
        if !self.gossip.has_started() {
            let age = network.now - network.epoch;
            let seed = 2 * (age.as_micros() as u64 * 8 + self.node as u64);
            let shown = network.gossip_clock.read(network.now);
            self.gossip.start(self.node, Incarnation::at_start(1 + age.as_secs(), None), seed, shown);
        }
        let counter = self.gossip.med_counter();
        self.drive_gossip(network, |machine, now| machine.handle_input(input, counter, now));
    }

    /// Returns whether the speaker has got an input.
    fn drive_gossip(&mut self, network: &mut Network, event: impl FnOnce(&mut Membership, Instant)) -> bool {
        let mut datagrams = Vec::new();
        let clock = (&mut network.gossip_clock, network.now);
        let has_input = self.gossip.drive(&mut self.speaker, clock, event, |to, bytes| datagrams.push((to, bytes)));

        for (to, bytes) in datagrams {
            if let Some((to, subnet)) = network.reach(self.node, to.ip()) {
                let from = (subnet.address_of(self.node).addr(), gossip::PORT).into();
                network.send(Packet::Gossip { from, to, bytes });
            }
        }
        has_input
    }
}
