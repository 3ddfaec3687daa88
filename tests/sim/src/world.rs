//! Joins the models with lbstack, and advances their time.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::{RngExt as _, SeedableRng as _};
use speaker_core::node_rules::Chain;
use speaker_core::reachability::Segment;
use speaker_core::speaker::Input;

use crate::Random;
use crate::layout::{Layout, Protections};
use crate::lbstack::defect;
use crate::lbstack::gossip::GossipClock;
use crate::lbstack::operator::{Operators, install};
use crate::lbstack::speaker::{Process, Surroundings};
use crate::lbstack::watches::Watches;
use crate::model::api::{Api, Key, NodeObject, Reach};
use crate::model::arp::{CLIENT_MAC, Frame, Neighbors};
use crate::model::clients::Clients;
use crate::model::controllers::ControllerManager;
use crate::model::forwarding::{Decision, Packet, TTL_OFFSET};
use crate::model::node::{self, Node, NodeId};
use crate::model::pod::{Endpoint, Workload};
use crate::model::router::Router;
use crate::model::{Cluster, TICK};
use crate::network::{Message, Network};

/// A machine whose timeout stays in the past would otherwise hang the simulation.
const MAX_EVENTS_PER_TICK: u32 = 100_000;

pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) controllers: ControllerManager,
    pub(crate) clients: Clients,
    pub(crate) network: Network,

    pub(crate) operators: Operators,
    pub(crate) gossip_clock: GossipClock,
    /// From the oldest to the newest.
    speakers: Vec<Process>,
    watches: Watches,
}

#[derive(Clone, Copy)]
enum Event {
    Arrival,
    Timeout(usize),
    GossipTimeout(usize),
}

impl World {
    /// A cluster whose nodes have all just been turned on.
    pub(crate) fn new(layout: &Layout, protections: Protections, seed: u64) -> Self {
        // Some decisions subtract from the time, which must not pass the start of this machine's clock.
        let now = Instant::now() + Duration::from_hours(24);
        let services = install::services(layout);
        let numbers = 0..services.len();
        let api = Api {
            conditions: numbers.clone().map(|_| Default::default()).collect(),
            written: numbers.map(Key::Slice).collect(),
            stack: Rc::new(layout.stack(protections)),
            ..Api::default()
        };
        let mut cluster = Cluster {
            layout: layout.clone(),
            neighbors: Neighbors::new(std::iter::empty(), now),
            services,
            nodes: Vec::new(),
            pods: BTreeMap::new(),
            api,
            router: Router::new(layout.has_bfd),
            now,
            epoch: now,
            step_began: now,
            seed,
            path_version: 1,
            is_traced: false,
            starts: Vec::new(),
            defect: None,
        };
        let operators = Operators::install(&mut cluster);
        let on_link = cluster.services.iter().filter(|service| !service.is_routed).map(|service| service.socket.ip());
        cluster.neighbors = Neighbors::new(on_link, now);

        let mut world = Self {
            cluster,
            controllers: ControllerManager::new(),
            clients: Clients::default(),
            network: Network::new(Random::seed_from_u64(seed), layout.is_lossy, now),
            operators,
            gossip_clock: GossipClock::new(now),
            speakers: Vec::new(),
            watches: Watches::default(),
        };
        for place in 0..layout.size.nodes {
            world.add_node(place < layout.size.servers);
        }
        let server = |node| Endpoint {
            pod: 0,
            node,
            address: node::address(node).into(),
            is_serving: true,
            is_terminating: false,
        };
        world.cluster.write_slice(Workload::ApiServer, (0..layout.size.servers.into()).map(server).collect());
        world
    }

    pub(crate) fn add_node(&mut self, is_server: bool) -> NodeId {
        let cluster = &mut self.cluster;
        let id = cluster.nodes.len();
        cluster.nodes.push(Node { is_server, booted_at: Some(cluster.now), ..Node::default() });
        cluster
            .api
            .nodes
            .insert(id, NodeObject { is_cordoned: false, heartbeat: cluster.now, unreachable_since: None });
        cluster.starts.push((cluster.now, id));
        cluster.api.note_node_write(id);
        cluster.api.speakers.insert(id, Arc::default());
        cluster.api.written.push(Key::Speaker(id));
        id
    }

    /// Whether the API server answers on the segment, and a controller manager and an operator lead.
    pub(crate) fn has_control_plane(&self) -> bool {
        self.has_controller_manager() && self.operators.leader(self.cluster.now).is_some()
    }

    /// The same without the operator.
    pub(crate) fn has_controller_manager(&self) -> bool {
        self.controllers.leads_since.is_some() && self.cluster.api_on_segment() == Reach::Answers
    }

    /// Whether the API server answers a node again, and the watches of its speaker have yet to reconnect.
    pub(crate) fn has_reconnecting_speaker(&self) -> bool {
        let cluster = &self.cluster;
        self.speakers.iter().any(|speaker| cluster.api.answers(speaker.node) && speaker.awaits_watches(cluster.now))
    }

    /// Ends the hang of a node's processes.
    pub(crate) fn resume(&mut self, node: NodeId, gap: Duration) {
        self.cluster.nodes[node].is_hung = false;
        self.each_speaker(|speaker| speaker.node == node, |speaker, around| speaker.handle_stall(gap, around));
    }

    /// Lets one [`TICK`] pass. Returns whether packets may take other ways than before.
    pub(crate) fn tick(&mut self) -> bool {
        self.remove_ended_speakers();
        self.run_events(self.cluster.now + TICK);

        self.cluster.tick();
        self.controllers.tick(&mut self.cluster);
        self.watches.read_writes(&mut self.cluster);
        self.operators.tick(&mut self.cluster, &self.watches);
        defect::change_objects(&mut self.cluster);
        self.watches.read_writes(&mut self.cluster);

        self.start_speakers();
        self.each_speaker(|_| true, Process::tick);

        self.resolve_addresses();
        self.clients.tick(&mut self.cluster)
    }

    fn run_events(&mut self, until: Instant) {
        for _ in 0..MAX_EVENTS_PER_TICK {
            let Some((time, event)) = self.next_event().filter(|(time, _)| *time <= until) else {
                self.cluster.now = until;
                return;
            };

            self.cluster.now = self.cluster.now.max(time);
            match event {
                Event::Arrival => self.network.receive().into_iter().for_each(|message| self.deliver(message)),
                Event::Timeout(position) => self.with_speaker(position, Process::handle_timeout),
                Event::GossipTimeout(position) => self.with_speaker(position, Process::handle_gossip_timeout),
            }
        }
        panic!("a speaker spins");
    }

    fn next_event(&self) -> Option<(Instant, Event)> {
        let mut next = self.network.next_arrival().map(|time| (time, Event::Arrival));
        let mut consider = |time: Instant, event| {
            if next.is_none_or(|(earliest, _)| time < earliest) {
                next = Some((time, event));
            }
        };
        for (position, speaker) in self.speakers.iter().enumerate() {
            if self.cluster.nodes[speaker.node].is_hung {
                continue;
            }
            consider(speaker.wake_at, Event::Timeout(position));
            if let Some(time) = speaker.gossip_timeout(&self.gossip_clock) {
                consider(time, Event::GossipTimeout(position));
            }
        }
        next
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Gossip { from, to, mut bytes } => {
                self.each_speaker(
                    |speaker| speaker.node == to,
                    |speaker, around| speaker.handle_datagram(from, &mut bytes, around),
                );
            }
            Message::Arp(bytes) => self.deliver_frame(&bytes),
            Message::SelfTest { from, to, bytes } => self.deliver_self_test(from, to, bytes),
            Message::WatchEvents(pod) => self.each_speaker(|speaker| speaker.pod == pod, Process::handle_watch_events),
            Message::Answer(pod, input) => {
                let Some(position) = self.speakers.iter().position(|speaker| speaker.pod == pod) else { return };
                if self.cluster.nodes[self.speakers[position].node].is_hung {
                    self.network.deliver_at(self.cluster.now + TICK, Message::Answer(pod, input));
                } else {
                    self.with_speaker(position, |speaker, around| speaker.handle_input(*input, around));
                }
            }
        }
    }

    fn deliver_frame(&mut self, bytes: &[u8]) {
        let Some(frame) = Frame::decode(bytes) else { return };
        if frame.is_for(CLIENT_MAC) && self.cluster.neighbors.handle_frame(frame, self.cluster.now) {
            self.cluster.path_version += 1;
        }

        for id in 0..self.cluster.nodes.len() {
            let node = &self.cluster.nodes[id];
            if !node.is_connected() || !frame.is_for(node::mac(id)) {
                continue;
            }
            if node.has_other_announcer && !frame.is_reply {
                self.network.send(Message::Arp(frame.reply(node::mac(id)).encode()), self.cluster.now);
            }
            self.each_speaker(|speaker| speaker.node == id, |speaker, around| speaker.handle_frame(bytes, around));
        }
    }

    /// The speakers get the packet before a rule passes it on or drops it.
    fn deliver_self_test(&mut self, from: NodeId, to: NodeId, mut bytes: Vec<u8>) {
        if !self.cluster.are_connected(from, to) {
            return;
        }
        self.each_speaker(
            |speaker| speaker.node == to,
            |speaker, around| speaker.handle_input(Input::SelfTest(bytes.clone(), node::mac(from)), around),
        );

        let Some(Segment { source, destination, .. }) = Segment::decode(&bytes) else { return };
        let mut packet = Packet { source, destination, is_syn: false, is_udp: false, ttl: bytes[TTL_OFFSET] };
        if let Some(Decision::PassTo(neighbor)) = self.cluster.nodes[to].run_hook(&Chain::PreroutingRaw, &mut packet)
            && let Some(next) = node::with_address(neighbor)
        {
            bytes[TTL_OFFSET] = packet.ttl;
            self.network.send(Message::SelfTest { from: to, to: next, bytes }, self.cluster.now);
        }
    }

    fn resolve_addresses(&mut self) {
        let cluster = &mut self.cluster;
        if cluster.neighbors.expire(cluster.now) {
            cluster.path_version += 1;
        }
        while let Some(request) = cluster.neighbors.poll_request(cluster.now) {
            self.network.send(Message::Arp(request.encode()), cluster.now);
        }
    }

    fn start_speakers(&mut self) {
        let earlier = self.speakers.len();
        for pod in self.cluster.pods_of(Workload::Speaker).filter(|pod| pod.running().is_some()) {
            if self.speakers.iter().all(|speaker| speaker.pod != pod.id) {
                let predecessor = self.speakers.iter().rfind(|speaker| speaker.node == pod.node);
                self.speakers.push(Process::start(pod, predecessor, &self.cluster, self.network.random.random()));
            }
        }
        self.cluster.starts.extend(self.speakers[earlier..].iter().map(|speaker| (self.cluster.now, speaker.node)));
    }

    /// The kernel removes a speaker's tables with its process.
    fn remove_ended_speakers(&mut self) {
        self.speakers.retain(|speaker| {
            let runs = self.cluster.pods.get(&speaker.pod).is_some_and(|pod| pod.running().is_some());
            if !runs {
                self.cluster.change_node(speaker.node).tables.remove(&speaker.pod);
            }
            runs
        });
    }

    fn each_speaker(
        &mut self,
        is_selected: impl Fn(&Process) -> bool,
        mut act: impl FnMut(&mut Process, &mut Surroundings<'_>),
    ) {
        for position in 0..self.speakers.len() {
            let speaker = &self.speakers[position];
            if is_selected(speaker) && !self.cluster.nodes[speaker.node].is_hung {
                self.with_speaker(position, &mut act);
            }
        }
    }

    fn with_speaker(&mut self, position: usize, act: impl FnOnce(&mut Process, &mut Surroundings<'_>)) {
        let (older, [speaker, ..]) = self.speakers.split_at_mut(position) else { return };
        let mut around = Surroundings {
            cluster: &mut self.cluster,
            network: &mut self.network,
            clients: &mut self.clients,
            watches: &mut self.watches,
            gossip_clock: &mut self.gossip_clock,
            predecessor: older.iter_mut().rfind(|old| old.node == speaker.node),
        };
        act(speaker, &mut around);
    }
}
