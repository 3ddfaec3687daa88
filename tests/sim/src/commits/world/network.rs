//! The segments, the routers and the clients.

use std::collections::{BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use speaker_core::Mac;

use super::kubernetes::Backend;
use crate::commits::shape::{Client, NODE_ASN, Shape, Subnet, router_address, router_asn};
use crate::commits::step::Device;
use crate::lbstack::gossip::{AFTER_SILENCE, GossipClock};
use crate::model::arp::{CLIENT_ADDRESS, CLIENT_MAC, Frame};
use crate::model::node::{self, NodeId};
use crate::model::router::Router;

pub(super) const LATENCY: Duration = Duration::from_micros(300);

pub(super) struct Network {
    pub(super) shape: Shape,
    pub(super) now: Instant,
    pub(super) epoch: Instant,
    pub(super) is_traced: bool,

    pub(super) routers: Vec<Router>,
    pub(super) backends: Vec<Backend>,
    pub(super) gossip_clock: GossipClock,
    down: BTreeSet<Device>,
    under_way: VecDeque<(Instant, Packet)>,
    /// The nodes that have answered the clients' last ARP requests.
    answers: Vec<(Ipv4Addr, NodeId)>,
}

pub(super) enum Packet {
    Arp(Subnet, Vec<u8>),
    Gossip { from: SocketAddr, to: NodeId, bytes: Vec<u8> },
}

/// One client's way to one address of a Service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::commits) struct Connection {
    pub(in crate::commits) service: String,
    pub(in crate::commits) client: Client,
    pub(in crate::commits) address: Ipv4Addr,
}

/// What the clients and the routers see at one time.
#[derive(Debug, Clone, Default)]
pub(in crate::commits) struct Experience {
    /// The connections that reach a pod, through whichever node they enter.
    pub(in crate::commits) working: BTreeSet<Connection>,
    /// The connections whose routes a router's filter discards.
    pub(in crate::commits) filtered: BTreeSet<Connection>,
    /// The routers that have a session.
    pub(in crate::commits) with_session: BTreeSet<usize>,
    /// The routers that have some working address from one session only.
    pub(in crate::commits) with_only_session: BTreeSet<usize>,
    /// Speakers run, all of their sessions are established, and no device is down.
    pub(in crate::commits) is_sound: bool,
}

pub(super) fn mac(node: NodeId, subnet: Subnet) -> Mac {
    let Mac(mut bytes) = node::mac(node);
    bytes[3] = subnet as u8;
    Mac(bytes)
}

impl Network {
    pub(super) fn new(shape: &Shape, now: Instant, is_traced: bool) -> Self {
        let router = |number| {
            let mut router = Router::new(false);
            (router.address, router.asn) = (router_address(number), router_asn(number));
            (router.neighbor_asn, router.has_filter) = (Some(NODE_ASN), shape.has_filter);
            router
        };
        Self {
            shape: shape.clone(),
            now,
            epoch: now,
            is_traced,
            routers: (0..shape.routers).map(router).collect(),
            backends: Vec::new(),
            gossip_clock: GossipClock::new(now),
            down: BTreeSet::new(),
            under_way: VecDeque::new(),
            answers: Vec::new(),
        }
    }

    pub(super) fn switch(&mut self, device: Device, is_up: bool) {
        if is_up {
            self.down.remove(&device);
        } else {
            self.down.insert(device);
        }
        match device {
            Device::Router(router) if is_up => self.routers[router].is_running = true,
            Device::Router(router) => self.routers[router].stop(),
            Device::Interface(..) => self.gossip_clock.run_for(AFTER_SILENCE, self.now),
        }
    }

    pub(super) fn is_on(&self, node: NodeId, subnet: Subnet) -> bool {
        node < self.shape.nodes
            && self.shape.subnets_of(node).contains(&subnet)
            && !self.down.contains(&Device::Interface(node, subnet))
    }

    /// The node with this address, and their subnet, if the sender reaches it.
    pub(super) fn reach(&self, from: NodeId, to: std::net::IpAddr) -> Option<(NodeId, Subnet)> {
        let std::net::IpAddr::V4(address) = to else { return None };
        let subnet = Subnet::of(address)?;
        let node = node::with_address(Subnet::Lan.host(address.octets()[3]).into())?;
        (self.is_on(from, subnet) && self.is_on(node, subnet)).then_some((node, subnet))
    }

    pub(super) fn send(&mut self, packet: Packet) {
        self.under_way.push_back((self.now + LATENCY, packet));
    }

    pub(super) fn next_arrival(&self) -> Option<Instant> {
        self.under_way.front().map(|(time, _)| *time)
    }

    pub(super) fn receive(&mut self) -> Option<Packet> {
        self.under_way.pop_front_if(|(time, _)| *time <= self.now).map(|(_, packet)| packet)
    }

    /// Each client on a subnet asks for the Services' addresses in it.
    pub(super) fn ask_for_addresses(&mut self) {
        self.answers.clear();
        let addresses = BTreeSet::from_iter(self.backends.iter().flat_map(|backend| backend.addresses.clone()));
        for address in addresses {
            if let Some(subnet) = Subnet::of(address) {
                let request = Frame::request(CLIENT_MAC, subnet.host(CLIENT_ADDRESS.octets()[3]), address);
                self.send(Packet::Arp(subnet, request.encode()));
            }
        }
    }

    /// Gives a frame to the client on this subnet.
    pub(super) fn hear(&mut self, subnet: Subnet, frame: &[u8]) {
        if let Some(frame) = Frame::decode(frame)
            && frame.destination == CLIENT_MAC
            && Subnet::of(frame.sender) == Some(subnet)
        {
            self.answers.push((frame.sender, node::with_mac(frame.sender_mac)));
        }
    }

    pub(super) fn experience(&self, are_speakers_sound: bool) -> Experience {
        let mut seen = Experience { is_sound: are_speakers_sound && self.down.is_empty(), ..Experience::default() };
        for (number, router) in self.routers.iter().enumerate() {
            seen.with_session.extend((0..self.shape.nodes).any(|node| router.has_connection(node)).then_some(number));
        }

        for backend in &self.backends {
            let works = |nodes: &[NodeId]| !nodes.is_empty() && nodes.iter().all(|node| backend.answers_through(*node));
            for &address in &backend.addresses {
                let connection = |client| Connection { service: backend.name.clone(), client, address };
                let answers = self.answers.iter().filter(|(answered, _)| *answered == address);
                if let Some(subnet) = Subnet::of(address)
                    && works(&Vec::from_iter(answers.map(|(_, node)| *node)))
                {
                    seen.working.insert(connection(Client::On(subnet)));
                }

                for (number, router) in self.routers.iter().enumerate() {
                    if works(&router.best_paths(address.into())) {
                        seen.working.insert(connection(Client::Behind(number)));
                        let senders = (0..self.shape.nodes).filter(|node| router.has_route(*node, address.into()));
                        let is_only = senders.filter(|node| backend.answers_through(*node)).count() == 1;
                        seen.with_only_session.extend(is_only.then_some(number));
                    } else if router.filters(address.into()) {
                        seen.filtered.insert(connection(Client::Behind(number)));
                    }
                }
            }
        }
        seen
    }
}
