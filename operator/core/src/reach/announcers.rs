//! Applies [`resolved::paths`] to a configuration, and to the Nodes and Services of a cluster.
//!
//! It assumes that the nodes are healthy and that the Services have endpoints on all of them. `working` then removes the
//! paths that the cluster reports as broken.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;

use crds::names::label;
use crds::speaker::{MemberInterface, Protocol};
use crds::stack::SpeakersSpec;
use ipnet::IpNet;
use regex::RegexSet;
use resolved::paths::{self, Obstacle, PathFinder, Paths};
use resolved::{ConfiguredPeer, InterfaceSelector, Labels, Pool, any_matches, reaches, select_interfaces};
use serde_json::{Value, json};

use super::{Advertisement, Path, Peer, Reach, Way};
use crate::address::ServiceKey;
use crate::cluster::{self, Progress, placement};

mod exposures;
mod losses;
mod obstacles;
mod working;

pub use losses::{Comparison, Loss};
use working::Fault;
pub(crate) use working::{PathReports, Stake};

/// The Services that hold an address, with their labels.
pub type Holders<'k> = [(&'k ServiceKey, Labels)];

/// A Node, with what its speaker reports.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The addresses in its status.
    pub addresses: Vec<IpAddr>,
    /// `None` unless its speaker has reported them.
    pub interfaces: Option<Vec<MemberInterface>>,
    /// The taints that a speaker must tolerate.
    pub taints: Vec<cluster::Taint>,
    /// Whether it is in service.
    pub state: NodeState,
    /// The sessions that its speaker reports, by the name of the active peer.
    pub sessions: BTreeMap<String, Progress>,
}

/// Whether a node is in service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeState {
    /// It is Ready.
    #[default]
    Serving,
    /// It is Ready, and drained or being deleted.
    Leaving,
    /// It is NotReady, or its speaker was declared dead.
    Down,
}

impl Node {
    /// `pod` is the spec of the present speakers. A taint that it does not tolerate is left out, because a running
    /// speaker outlasts such a taint, and the change did not cause it.
    #[must_use]
    pub fn new(node: &cluster::Node, interfaces: Option<Vec<MemberInterface>>, pod: &Value) -> Self {
        let state = match (node.is_ready, node.is_leaving) {
            (false, _) => NodeState::Down,
            (true, true) => NodeState::Leaving,
            (true, false) => NodeState::Serving,
        };
        let taints = node.taints.iter().filter(|taint| placement::is_tolerated(taint, pod)).cloned().collect();
        let (name, labels, addresses) = (node.name.clone(), node.labels.clone(), node.addresses().collect());
        Self { name, labels, addresses, interfaces, taints, state, ..Self::default() }
    }

    /// The nodes on which the speakers' DaemonSet puts a pod.
    #[must_use]
    pub fn with_speaker<'n>(nodes: &'n [Self], speakers: &SpeakersSpec) -> Vec<&'n Self> {
        let pod = placement::apply(speakers, json!({}));
        let takes_speaker = |node: &&Self| {
            let mut labels = node.labels.clone();
            // Every kubelet sets this label, but a Node in a file may lack it.
            labels.entry(placement::OS_LABEL.to_owned()).or_insert_with(|| "linux".to_owned());
            let (name, taints) = (node.name.clone(), node.taints.clone());
            placement::takes_speaker(&cluster::Node { name, labels, taints, ..cluster::Node::default() }, &pod)
        };
        nodes.iter().filter(takes_speaker).collect()
    }
}

/// The nodes that run a speaker under one configuration, parsed for [`Announcers`].
#[derive(Debug)]
pub struct SpeakerNodes<'r> {
    reach: &'r Reach<'r>,
    /// If the nodes are unknown, a single speaker stands for them, and no node selector applies.
    are_known: bool,
    speakers: Vec<Speaker<'r>>,
    peers: Vec<ConfiguredPeer>,
}

#[derive(Debug, Default)]
struct Speaker<'r> {
    name: &'r str,
    addresses: &'r [IpAddr],
    state: NodeState,
    sessions: BTreeMap<String, Progress>,
    labels: Labels,
    /// The exclude label keeps the node from announcing.
    is_excluded: bool,
    /// The interfaces that `excludeInterfaces` leaves, with their subnets; `None` if they are unknown.
    interfaces: Option<Vec<(&'r MemberInterface, Vec<IpNet>)>>,
    /// A Speaker in a file may give only the names. Any of its interfaces may then have the default route.
    has_only_names: bool,
}

impl<'r> SpeakerNodes<'r> {
    /// `nodes` are those that run a speaker. If they are unknown, every selector and interface is taken to match one.
    #[must_use]
    pub fn new(reach: &'r Reach<'r>, nodes: Option<&[&'r Node]>) -> Self {
        let settings = &reach.content.speakers;
        // The operator has validated the patterns.
        let excluded = RegexSet::new(&settings.exclude_interfaces).unwrap_or_default();
        let speaker = |node: &&'r Node| Speaker {
            name: &node.name,
            addresses: &node.addresses,
            state: node.state,
            sessions: node.sessions.clone(),
            labels: node.labels.clone().into_iter().collect(),
            is_excluded: !settings.ignore_exclude_label && node.labels.contains_key(label::EXCLUDE_FROM_LOAD_BALANCERS),
            interfaces: node.interfaces.as_deref().map(|reported| interfaces(reported, &excluded)),
            has_only_names: node.interfaces.iter().flatten().all(|it| it.subnets.is_empty() && !it.default_route),
        };
        let speakers = nodes.map_or_else(|| vec![Speaker::default()], |nodes| nodes.iter().map(speaker).collect());
        let mut peers = Vec::from_iter(reach.peers.iter().map(|peer| peer.resolved.clone()));
        peers.iter_mut().filter(|_| nodes.is_none()).for_each(|peer| peer.node_selectors.clear());
        Self { reach, are_known: nodes.is_some(), speakers, peers }
    }

    fn rule<V: ?Sized>(&self, of: &'r Advertisement<'r>, via: &'r V) -> paths::Advertisement<'r, V> {
        let nodes = if self.are_known { &of.nodes[..] } else { &[] };
        paths::Advertisement { pools: &of.pools, services: &of.services, nodes, via }
    }
}

fn interfaces<'r>(reported: &'r [MemberInterface], excluded: &RegexSet) -> Vec<(&'r MemberInterface, Vec<IpNet>)> {
    let subnets = |it: &MemberInterface| it.subnets.iter().filter_map(|text| text.parse().ok()).collect();
    reported.iter().filter(|it| !excluded.is_match(&it.name)).map(|it| (it, subnets(it))).collect()
}

impl Speaker<'_> {
    fn node(&self) -> paths::Node<'_> {
        let interfaces = self.interfaces.iter().flatten().map(|(it, subnets)| paths::Interface {
            name: &it.name,
            subnets,
            // A link that is down still shows where the subnet is.
            carrier: true,
            default_route: it.default_route || self.has_only_names,
        });
        paths::Node { labels: &self.labels, is_excluded: self.is_excluded, interfaces: interfaces.collect() }
    }

    fn interface_names(&self) -> impl Iterator<Item = &str> {
        self.interfaces.iter().flatten().map(|(it, _)| it.name.as_str())
    }

    fn has_interface(&self, name: &str) -> bool {
        self.interface_names().any(|it| it == name)
    }
}

/// The speakers of a cluster under one configuration.
#[derive(Debug)]
pub struct Announcers<'r> {
    nodes: &'r SpeakerNodes<'r>,
    finder: PathFinder<'r>,
    /// The advertisements at the positions by which `finder` knows them.
    layer2: Vec<&'r Advertisement<'r>>,
    bgp: Vec<&'r Advertisement<'r>>,
    api_server: Option<ServiceKey>,
    /// Many addresses share their paths.
    by_class: RefCell<BTreeMap<usize, Rc<Announcement<'r>>>>,
}

/// How the speakers announce an address.
#[derive(Debug)]
pub struct Announcement<'r> {
    /// The advertisements that select the address, whichever nodes they select.
    pub advertisements: Vec<&'r Advertisement<'r>>,
    /// The ways by which at least one node announces it.
    pub ways: BTreeSet<Way<'r>>,
    outlets: Vec<Outlet<'r>>,
    /// The outlets that the configuration has, but that do not work.
    broken: Vec<(Outlet<'r>, Fault)>,
    paths: Rc<Paths<'r>>,
}

impl Announcement<'_> {
    /// The nodes that may announce the address, unless they are down.
    #[must_use]
    pub fn live_nodes(&self) -> BTreeSet<&str> {
        let speakers = self.outlets.iter().map(|outlet| outlet.speaker);
        speakers.filter(|speaker| speaker.state != NodeState::Down).map(|speaker| speaker.name).collect()
    }
}

/// An interface or a session on which one node may announce an address.
#[derive(Clone, Debug)]
struct Outlet<'r> {
    speaker: &'r Speaker<'r>,
    via: Via<'r>,
    /// The paths that use it.
    paths: Vec<Path<'r, 'r>>,
}

#[derive(Clone, Copy, Debug)]
enum Via<'r> {
    Interface(paths::Interface<'r>),
    /// The node's interfaces or their subnets are unknown, so the node may be on any segment.
    UnknownInterface,
    Peer(&'r Peer<'r>),
}

impl<'r> Announcers<'r> {
    /// Prepares the look-up of any number of addresses.
    #[must_use]
    pub fn new(nodes: &'r SpeakerNodes<'r>) -> Self {
        let [layer2, bgp] = [Protocol::Layer2, Protocol::Bgp].map(|it| Vec::from_iter(nodes.reach.of_protocol(it)));
        let finder = PathFinder::new(
            layer2.iter().map(|it| nodes.rule(it, it.interfaces())).collect(),
            bgp.iter().map(|it| nodes.rule(it, it.listed_peers())).collect(),
            &nodes.peers,
            nodes.speakers.iter().map(Speaker::node).collect(),
        );
        let api_server = nodes.reach.content.api_server.as_ref().map(|it| ServiceKey::of_api_server(&it.namespace));
        Self { nodes, finder, layer2, bgp, api_server, by_class: RefCell::default() }
    }

    /// How the speakers announce an address, which these Services hold.
    pub fn announcement(&self, address: IpAddr, holders: &Holders<'_>) -> Rc<Announcement<'r>> {
        let Reach { index, pools, .. } = self.nodes.reach;
        let no_pool = Pool { name: "".into(), ranges: Vec::new(), advertise: false, node_ranges: Vec::new() };
        let pool = index.position(address).map_or(&no_pool, |at| &pools[at]);
        // Control-plane nodes have the exclude label, so it does not apply to the API server's address.
        let is_api_server = holders.iter().all(|(key, _)| self.api_server.as_ref() == Some(*key));
        let paths = self.finder.paths(address, pool, holders.iter().map(|it| &it.1), is_api_server);
        Rc::clone(self.by_class.borrow_mut().entry(paths.class).or_insert_with(|| {
            let layer2 = paths.layer2.advertisements.iter().map(|at| self.layer2[*at]);
            let advertisements = layer2.chain(paths.bgp.advertisements.iter().map(|at| self.bgp[*at])).collect();
            let outlets = self.outlets(&paths);
            let ways = outlets.iter().map(|outlet| outlet.via.way()).collect();
            Rc::new(Announcement { advertisements, ways, outlets, broken: Vec::new(), paths })
        }))
    }

    fn outlets(&self, paths: &Paths<'r>) -> Vec<Outlet<'r>> {
        let SpeakerNodes { reach, speakers, .. } = self.nodes;
        let needs_fallback = paths.layer2.iter().all(|(_, subnets)| subnets.is_fallback);
        let mut outlets = Vec::new();
        for (speaker, subnets) in speakers.iter().zip(&paths.layer2.nodes) {
            let outlet = |via| self.outlet(speaker, via, &paths.layer2.advertisements);
            match subnets {
                Err(Obstacle::NoInterface) if speaker.interfaces.is_none() => {
                    outlets.push(outlet(Via::UnknownInterface))
                }
                Err(Obstacle::OffSubnet) if speaker.has_only_names => outlets.push(outlet(Via::UnknownInterface)),
                Ok(it) if it.is_fallback && speaker.has_only_names => outlets.push(outlet(Via::UnknownInterface)),
                Ok(it) if !it.is_fallback || needs_fallback => {
                    outlets.extend(it.interfaces.iter().copied().map(Via::Interface).map(outlet));
                }
                Ok(_) | Err(_) => {}
            }
        }
        for (node, routers) in paths.bgp.iter() {
            let peers = routers.peers.iter().filter_map(|it| reach.peer(&it.config.name));
            outlets.extend(peers.map(|peer| self.outlet(&speakers[node], Via::Peer(peer), &routers.advertisements)));
        }
        outlets
    }

    /// Finds those of the `covering` advertisements that use an outlet.
    fn outlet(&self, speaker: &'r Speaker<'r>, via: Via<'r>, covering: &[usize]) -> Outlet<'r> {
        let uses = |it: &&Advertisement<'_>| match via {
            _ if self.nodes.are_known && !any_matches(&it.nodes, &speaker.labels) => false,
            Via::Interface(interface) => admits(it.interfaces(), interface.name),
            Via::UnknownInterface => true,
            Via::Peer(peer) => reaches(it.listed_peers(), peer.name()),
        };
        let peer = via.peer();
        let all = if peer.is_some() { &self.bgp } else { &self.layer2 };
        let paths = covering.iter().map(|at| all[*at]).filter(uses).map(|advertisement| Path { advertisement, peer });
        Outlet { speaker, via, paths: paths.collect() }
    }
}

impl<'r> Via<'r> {
    fn way(self) -> Way<'r> {
        self.peer().map_or(Way::Layer2, |peer| Way::Peer(peer.name()))
    }

    fn peer(self) -> Option<&'r Peer<'r>> {
        if let Self::Peer(peer) = self { Some(peer) } else { None }
    }
}

fn admits(selector: &InterfaceSelector, interface: &str) -> bool {
    !select_interfaces(&[selector], [&interface], |name| name).1.is_empty()
}
