//! The network's side: three nodes that announce what the [`Model`] says over the speakers' BGP sessions, and routers that
//! were set up for the installed stack and keep those settings.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crds::configuration::Turns;
use crds::speaker::MemberInterface;
use crds::stack::Rollout;
use ipnet::IpNet;
use operator_core::address::AddressRange;
use operator_core::cluster::Progress;
use operator_core::stack::rollout::Participant;
use speaker_core::bgp::{
    Attributes, Family, LocalAddresses, Peer, PeerAsn, PeerConfig, Session, Stage, State, Target, continued,
};
use speaker_core::testing::epoch;

use super::model::{Announced, Model, Served};

/// The names of the nodes. Elsewhere a node is its index in this list.
pub(super) const NODES: [&str; 3] = ["node0", "node1", "node2"];
/// An address of the first node, which an example gives to Services.
pub(super) const OWN_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 10));

/// Something that worked before a commit, and does not during or after it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Loss {
    /// No Service has the address.
    Released(IpAddr),
    /// No node answers for the address on the segment of this interface.
    Segment(IpAddr, String),
    /// This router gets no route to the address.
    Route(IpAddr, String),
    /// A router discards every route to the address.
    Filtered(IpAddr),
    /// The nodes that may announce the address have no local endpoints.
    Endpoints(IpAddr),
    /// This router has no session.
    Router(String),
    /// Sessions have failed on more than one node.
    Sessions,
}

pub(super) fn labels(node: usize) -> BTreeMap<String, String> {
    let rack = if node < 2 { "rack0" } else { "rack1" };
    let all = [("kubernetes.io/os", "linux"), ("kubernetes.io/hostname", NODES[node]), ("rack", rack)];
    let role = if node == 0 { (crds::names::label::CONTROL_PLANE, "") } else { ("example.com/leg", "dmz") };
    all.into_iter().chain([role]).map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

pub(super) fn interfaces(node: usize) -> Vec<MemberInterface> {
    let interface = |name: &str, subnets| MemberInterface {
        name: name.to_owned(),
        subnets,
        carrier: true,
        default_route: name == "eth0",
        ..MemberInterface::default()
    };
    let main = vec![format!("{}/24", source(node)), format!("192.0.2.1{node}/24"), format!("2001:db8:1::1{node}/64")];
    vec![interface("eth0", main), interface("eth1", vec![format!("198.51.100.10{node}/24")])]
}

/// The address from which the routers expect a node.
fn source(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(192, 168, 33, 10 + node as u8)
}

/// The decisions of all speakers under one configuration.
pub(super) struct Desired {
    number: u64,
    rollout: Rollout,
    /// The addresses in the statuses of the Services.
    held: BTreeSet<IpAddr>,
    pub(super) announced: Announced,
    /// What the speakers would announce if every node had endpoints.
    with_endpoints: Announced,
}

impl Desired {
    pub(super) fn new(model: &Model<'_>, rollout: Rollout, held: BTreeSet<IpAddr>, served: &[Served]) -> Self {
        let everywhere = Vec::from_iter(served.iter().map(|it| Served { is_local: false, ..it.clone() }));
        let (announced, with_endpoints) = (model.announce(served), model.announce(&everywhere));
        Self { number: model.configuration.number, rollout, held, announced, with_endpoints }
    }

    /// Whether the speakers do exactly the same under both configurations.
    pub(super) fn acts_like(&self, other: &Self) -> bool {
        (&self.held, &self.announced) == (&other.held, &other.announced)
    }

    /// The nodes that run a speaker.
    pub(super) fn nodes(&self) -> Vec<usize> {
        self.announced.peers.keys().copied().collect()
    }
}

/// A session of a node.
struct Link {
    node: usize,
    peer: Peer,
    session: Session,
}

impl Link {
    fn is_up(&self) -> bool {
        self.session.state() == State::Established
    }

    /// The routes to an address that the session sends.
    fn routes(&self, address: IpAddr) -> impl Iterator<Item = (&IpNet, &Arc<Attributes>)> {
        let sends = self.session.sends(Family::of(address));
        self.peer.routes.routes().filter(move |(prefix, _)| sends && prefix.contains(&address))
    }
}

/// The sessions between the nodes and the routers.
pub(super) struct Network<'a> {
    /// The state for which the routers were set up, and on which the clients rely.
    installed: &'a Desired,
    links: Vec<Link>,
}

impl<'a> Network<'a> {
    pub(super) fn new(installed: &'a Desired) -> Self {
        let mut network = Self { installed, links: Vec::new() };
        network.configure(installed, &Turns::default(), epoch());
        network.connect(epoch());
        network
    }

    /// An address that was never served could not be lost, and the test would prove nothing about it.
    pub(super) fn assert_serves_everything(&self) {
        assert!(self.links.iter().all(Link::is_up));
        assert_eq!(self.lost_addresses(self.installed), []);
        for address in self.installed.held.iter().filter(|address| **address != OWN_ADDRESS) {
            let announced = &self.installed.announced;
            let is_answered = announced.answers.iter().any(|it| it.0 == *address);
            assert!(is_answered || announced.senders(*address).next().is_some(), "{address}");
        }
    }

    /// Starts, updates and ends the sessions, as each speaker's supervisor does.
    pub(super) fn configure(&mut self, desired: &Desired, turns: &Turns, now: Instant) {
        let mut previous = std::mem::take(&mut self.links);
        for (&node, peers) in &desired.announced.peers {
            let own = Vec::from_iter(previous.extract_if(.., |link| link.node == node));
            let former = Vec::from_iter(own.iter().map(|link| &link.peer.config));
            let positions = continued(&former, &Vec::from_iter(peers.iter().map(|(config, _)| config)));
            let mut sessions = Vec::from_iter(own.into_iter().map(|link| Some(link.session)));
            for ((config, routes), position) in peers.iter().zip(positions) {
                let has_turn = turns.allows(desired.number, &config.name, NODES[node]);
                let must_wait = desired.rollout != Rollout::Immediate && !has_turn;
                let stage = Stage { configuration: desired.number, must_wait };
                let peer = Peer { config: config.clone(), routes: routes.clone(), stage };
                let running = position.and_then(|position| sessions[position].take());
                let mut session = running.unwrap_or_else(|| Session::new(peer.clone(), 1, now));
                session.handle_peer(peer.clone(), now);
                self.links.push(Link { node, peer, session });
            }
        }
    }

    /// Lets each session that is down try to connect.
    pub(super) fn connect(&mut self, now: Instant) {
        for index in 0..self.links.len() {
            let (node, config) = (self.links[index].node, self.links[index].session.config());
            let router =
                self.installed.announced.peers.values().flatten().find(|(known, _)| accepts(known, config, node));
            // A router takes one session from each node.
            let Some((known, _)) = router.filter(|_| !self.neighbours(&config.target).contains(&node)) else {
                continue;
            };
            let (session, now) = (&mut self.links[index].session, now + Duration::from_secs(30));
            let (ipv4, ipv6) = (source(node), format!("2001:db8:1::1{node}").parse().ok());
            session.handle_timeout(now);
            session.handle_connected(LocalAddresses { connection: ipv4.into(), ipv4: Some(ipv4), ipv6 }, ipv4, now);
            session.handle_received(&greeting(known), now);
        }
    }

    /// The nodes that have a session with a router.
    fn neighbours(&self, router: &Target) -> Vec<usize> {
        let links = self.links.iter().filter(|it| it.is_up() && it.session.config().target == *router);
        links.map(|it| it.node).collect()
    }

    /// A router's filter passes the prefix lengths of the installed routes, if they have their communities.
    fn passes_filter(&self, router: &Target, (prefix, attributes): (&IpNet, &Arc<Attributes>)) -> bool {
        let sessions = self.installed.announced.peers.values().flatten().filter(|(peer, _)| peer.target == *router);
        sessions.flat_map(|(_, table)| table.routes()).any(|(known, required)| {
            known.prefix_len() == prefix.prefix_len() && required.communities.is_subset(&attributes.communities)
        })
    }

    /// The addresses that clients on some segment or behind some router cannot reach now.
    pub(super) fn lost_addresses(&self, desired: &Desired) -> Vec<Loss> {
        let mut losses = Vec::from_iter(self.installed.held.difference(&desired.held).copied().map(Loss::Released));
        let unanswered = self.installed.announced.answers.difference(&desired.announced.answers);
        for answer @ (address, interface) in unanswered.filter(|it| desired.held.contains(&it.0)) {
            let lacks_pods = desired.with_endpoints.answers.contains(answer);
            losses.push(if lacks_pods {
                Loss::Endpoints(*address)
            } else {
                Loss::Segment(*address, interface.clone())
            });
        }
        for &address in self.installed.held.intersection(&desired.held) {
            let senders = self.installed.announced.senders(address);
            losses.extend(senders.filter_map(|(_, peer)| self.lost_route(desired, address, &peer.target)));
        }
        losses
    }

    fn lost_route(&self, desired: &Desired, address: IpAddr, router: &Target) -> Option<Loss> {
        let links = self.links.iter().filter(|link| link.session.config().target == *router);
        let sent = Vec::from_iter(links.flat_map(|link| link.routes(address)));
        let wants = |it: &Announced| it.senders(address).any(|(_, peer)| peer.target == *router);
        match sent[..] {
            [] if wants(&desired.with_endpoints) && !wants(&desired.announced) => Some(Loss::Endpoints(address)),
            [] => Some(Loss::Route(address, format!("{router:?}"))),
            _ => sent.iter().all(|route| !self.passes_filter(router, *route)).then_some(Loss::Filtered(address)),
        }
    }

    /// The nodes that have lost a router, and have a session that does not come up.
    pub(super) fn failed_nodes(&self) -> BTreeSet<usize> {
        let has_lost = |node: &usize| {
            self.installed
                .announced
                .peers
                .get(node)
                .into_iter()
                .flatten()
                .any(|it| !self.neighbours(&it.0.target).contains(node))
        };
        self.links.iter().filter(|link| !link.is_up()).map(|link| link.node).filter(has_lost).collect()
    }

    pub(super) fn lost_sessions(&self) -> Vec<Loss> {
        let routers = self.installed.announced.peers.values().flatten().map(|(config, _)| &config.target);
        let lost = routers.filter(|it| self.neighbours(it).is_empty()).map(|it| Loss::Router(format!("{it:?}")));
        lost.chain((self.failed_nodes().len() > 1).then_some(Loss::Sessions)).collect()
    }

    /// The addresses that each speaker reports as routed.
    pub(super) fn routed(&self, desired: &Desired) -> BTreeMap<String, Vec<AddressRange>> {
        let sends = |node, address| self.links.iter().any(|it| it.node == node && it.routes(address).next().is_some());
        let of = |node| desired.held.iter().filter(|it| sends(node, **it)).map(|it| AddressRange::from(*it)).collect();
        (0..NODES.len()).map(|node| (NODES[node].to_owned(), of(node))).collect()
    }

    /// The sessions that each speaker reports.
    pub(super) fn participants(&self, configuration: u64) -> Vec<Participant> {
        let progress = |link: &Link| match (link.session.awaits_turn(), link.is_up()) {
            (true, _) => Progress::Waiting,
            (false, true) => Progress::Working,
            (false, false) => Progress::Failing,
        };
        let participant = |node: usize| {
            let links = self.links.iter().filter(|link| link.node == node);
            let sessions = links.map(|link| (link.peer.config.name.clone(), progress(link))).collect();
            Participant { node: NODES[node].to_owned(), is_live: true, is_counted: true, configuration, sessions }
        };
        (0..NODES.len()).map(participant).collect()
    }
}

/// Whether a node with these settings reaches the router that was set up for `known`, and the router accepts it. The
/// session itself checks the router's AS number.
fn accepts(known: &PeerConfig, config: &PeerConfig, node: usize) -> bool {
    let [expected, actual] =
        [known, config].map(|it| (&it.target, it.port, &it.vrf, it.local_asn, &it.password, it.ttl_security));
    expected == actual && config.source_address.is_none_or(|address| address == source(node))
}

/// The OPEN and KEEPALIVE of the router that was set up for `known`.
fn greeting(known: &PeerConfig) -> Vec<u8> {
    let asn = match known.peer_asn {
        PeerAsn::Exactly(asn) => asn,
        PeerAsn::Internal => known.local_asn,
        PeerAsn::External => known.local_asn + 1,
    };
    let asn = asn.to_be_bytes();
    let families = [(Family::V4, 1), (Family::V6, 2)].into_iter().filter(|(family, _)| known.offers(*family));
    let multiprotocol = families.flat_map(|(_, afi)| [2, 6, 1, 4, 0, afi, 0, 1]);
    let capabilities = Vec::from_iter(multiprotocol.chain([2, 6, 65, 4]).chain(asn));
    let open = [&[4, asn[2], asn[3], 0, 90, 192, 0, 2, 1, capabilities.len() as u8][..], &capabilities].concat();
    let message = |kind, body: &[u8]| [&[0xff; 16][..], &[0, 19 + body.len() as u8, kind], body].concat();
    [message(1, &open), message(4, &[])].concat()
}
