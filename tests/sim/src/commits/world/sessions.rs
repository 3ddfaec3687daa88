//! A speaker's BGP sessions with the routers. Bytes take no time.

use std::time::Instant;

use speaker_core::bgp::{
    ConnectFailure, LocalAddresses, Output, Peer, PeerConfig, Session, Shutdown, State, Target, continued,
};

use super::network::Network;
use crate::commits::shape::Subnet;
use crate::model::node::{self, NodeId};

const PORT: u16 = 179;

pub(super) struct Sessions {
    node: NodeId,
    /// In the order of the peers' names.
    all: Vec<Peering>,
}

struct Peering {
    session: Session,
    /// The router to which it has a connection.
    router: Option<usize>,
}

impl Sessions {
    pub(super) fn new(node: NodeId) -> Self {
        Self { node, all: Vec::new() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Session> {
        self.all.iter().map(|peering| &peering.session)
    }

    pub(super) fn are_established(&self) -> bool {
        self.iter().all(|session| session.state() == State::Established)
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.iter().filter_map(Session::poll_timeout).min()
    }

    /// Continues the session of each peer that stays, as the product's supervisor does.
    pub(super) fn configure(&mut self, peers: &[Peer], network: &mut Network) {
        let former = Vec::from_iter(self.iter().map(Session::config));
        let positions = continued(&former, &Vec::from_iter(peers.iter().map(|peer| &peer.config)));
        let mut former = Vec::from_iter(self.all.drain(..).map(Some));
        for (peer, position) in peers.iter().zip(positions) {
            let new = || Peering { session: Session::new(peer.clone(), self.node as u64, network.now), router: None };
            let mut peering = position.and_then(|position| former[position].take()).unwrap_or_else(new);
            peering.session.handle_peer(peer.clone(), network.now);
            self.all.push(peering);
        }

        for router in former.into_iter().flatten().filter_map(|removed| removed.router) {
            network.routers[router].close(self.node);
        }
        self.run(network);
    }

    pub(super) fn leave(&mut self, network: &mut Network) {
        self.all.iter_mut().for_each(|peering| peering.session.handle_shutdown(Shutdown::Leave));
        self.run(network);
    }

    /// Runs the timers that are due, and moves all bytes that can move.
    pub(super) fn run(&mut self, network: &mut Network) {
        for position in 0..self.all.len() {
            let Peering { session, router } = &mut self.all[position];
            if router.take_if(|router| !network.routers[*router].has_connection(self.node)).is_some() {
                session.handle_closed("connection reset", network.now);
            }
            if session.poll_timeout().is_some_and(|due| due <= network.now) {
                session.handle_timeout(network.now);
            }
            while self.advance(position, network) {}
        }
    }

    /// Returns false if the session has nothing to do.
    fn advance(&mut self, position: usize, network: &mut Network) -> bool {
        let Peering { session, router } = &mut self.all[position];
        match (session.poll_output(), *router) {
            (Some(Output::Connect), _) => self.connect(position, network),
            (Some(Output::Close(_) | Output::Abort), _) => {
                router.take().inspect(|router| network.routers[*router].close(self.node));
            }
            (None, Some(router)) if network.is_on(self.node, Subnet::Lan) && !session.pending().is_empty() => {
                let reply = network.routers[router].receive(self.node, session.pending());
                session.handle_sent(session.pending().len(), network.now);
                session.handle_received(&reply, network.now);
            }
            (None, _) => return false,
        }
        true
    }

    fn connect(&mut self, position: usize, network: &mut Network) {
        let found =
            find_router(self.all[position].session.config(), self.node, network).and_then(|router| {
                match self.all.iter().find(|other| other.router == Some(router)) {
                    Some(other) => Err(ConnectFailure::Duplicate { other: other.session.config().name.clone() }),
                    None => Ok(router),
                }
            });

        let peering = &mut self.all[position];
        match found {
            Ok(router) => {
                peering.router = Some(router);
                network.routers[router].accept(self.node, network.now);
                let address = node::address(self.node);
                let local = LocalAddresses { connection: address.into(), ipv4: Some(address), ipv6: None };
                peering.session.handle_connected(local, address, network.now);
            }
            Err(failure) => peering.session.handle_connect_failed(failure, network.now),
        }
    }
}

/// The routers know each node by its address on the LAN, and have neither a password nor TTL security.
fn find_router(config: &PeerConfig, node: NodeId, network: &Network) -> Result<usize, ConnectFailure> {
    if config.vrf.is_some() || config.source_address.is_some_and(|source| source != node::address(node)) {
        return Err(ConnectFailure::Local("this node has no such VRF or source address".to_owned()));
    }

    let mut routers = network.routers.iter();
    match routers.position(|router| router.is_running && config.target == Target::Address(router.address.into())) {
        Some(_) if !network.is_on(node, Subnet::Lan) => Err(ConnectFailure::Unreachable { on_link: false }),
        Some(_) if config.port != PORT => Err(ConnectFailure::Refused),
        Some(_) if config.ttl_security.is_some() => Err(ConnectFailure::TimedOut { on_link: true }),
        Some(router) => Ok(router),
        None => Err(ConnectFailure::Unreachable { on_link: true }),
    }
}
