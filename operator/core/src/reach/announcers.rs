//! Applies the paths of a configuration to the Nodes and Services of a cluster.
//!
//! It assumes that the nodes are healthy and that the Services have endpoints on all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crds::configuration::Origin;
use crds::names::label;
use crds::speaker::{MemberInterface, Protocol};
use crds::stack::SpeakersSpec;
use ipnet::IpNet;
use regex::RegexSet;
use resolved::{Family, InterfaceSelector, Labels, SelectedBy, any_matches, select_interfaces};
use serde_json::{Value, json};

use super::{Path, Reach, Way};
use crate::address::ServiceKey;
use crate::cluster::{self, placement};

mod obstacles;

/// A Node, with what its speaker reports.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// `None` unless its speaker has reported them.
    pub interfaces: Option<Vec<MemberInterface>>,
    /// The taints that a speaker must tolerate.
    pub taints: Vec<cluster::Taint>,
    /// Whether it is in service.
    pub state: NodeState,
}

/// Whether a node is in service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeState {
    /// It is Ready.
    #[default]
    Serving,
    /// It is Ready, and cordoned, drained or being deleted.
    Leaving,
    /// It is NotReady, or its speaker was declared dead.
    Down,
}

impl Node {
    /// `pod` is the spec of the present speakers. A taint that it does not tolerate is left out, because a running
    /// speaker outlasts such a taint, and the change did not cause it.
    #[must_use]
    pub fn new(node: &cluster::Node, interfaces: Option<Vec<MemberInterface>>, pod: &Value) -> Self {
        let state = match (node.is_ready, node.is_counted()) {
            (false, _) => NodeState::Down,
            (true, false) => NodeState::Leaving,
            (true, true) => NodeState::Serving,
        };
        let taints = node.taints.iter().filter(|taint| placement::is_tolerated(taint, pod)).cloned().collect();
        Self { name: node.name.clone(), labels: node.labels.clone(), interfaces, taints, state }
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

/// The speakers of a cluster under one configuration.
#[derive(Debug)]
pub struct Announcers<'r, 'a> {
    reach: &'r Reach<'a>,
    /// `None` if the nodes are unknown.
    speakers: Option<Vec<Speaker<'r>>>,
    api_server: Option<ServiceKey>,
    /// The positions in `speakers` that each path selects, by advertisement and way. Many addresses share a path.
    selected: BTreeMap<(&'a str, Origin, Way<'a>), Vec<usize>>,
    /// Why each path selects no node, if it selects none. The search for the nearest label is too slow to repeat.
    unmatched: BTreeMap<(&'a str, Origin, Way<'a>), Option<String>>,
}

#[derive(Debug)]
struct Speaker<'r> {
    labels: Labels,
    /// The exclude label keeps the node from announcing.
    is_excluded: bool,
    /// The interfaces that `excludeInterfaces` leaves; `None` if they are unknown.
    interfaces: Option<Vec<Interface<'r>>>,
}

#[derive(Debug)]
struct Interface<'r> {
    name: &'r str,
    subnets: Vec<IpNet>,
    /// The interface may also answer for an address outside its subnets.
    has_default_route: bool,
}

impl<'r, 'a> Announcers<'r, 'a> {
    /// `nodes` are those that run a speaker. If they are unknown, every selector and interface is taken to match one.
    #[must_use]
    pub fn new(reach: &'r Reach<'a>, nodes: Option<&[&'r Node]>) -> Self {
        let settings = &reach.content.speakers;
        // The operator has validated the patterns.
        let excluded = RegexSet::new(&settings.exclude_interfaces).unwrap_or_default();
        let speaker = |node: &&'r Node| Speaker {
            labels: node.labels.clone().into_iter().collect(),
            is_excluded: !settings.ignore_exclude_label && node.labels.contains_key(label::EXCLUDE_FROM_LOAD_BALANCERS),
            interfaces: node.interfaces.as_deref().map(|reported| interfaces(reported, &excluded)),
        };
        Self {
            reach,
            speakers: nodes.map(|nodes| nodes.iter().map(speaker).collect()),
            api_server: reach
                .content
                .api_server
                .as_ref()
                .map(|settings| ServiceKey::of_api_server(&settings.namespace)),
            selected: BTreeMap::new(),
            unmatched: BTreeMap::new(),
        }
    }

    /// The ways by which at least one node announces an address, which these Services with these labels hold.
    pub fn ways(&mut self, address: IpAddr, holders: &[(&ServiceKey, Labels)]) -> BTreeSet<Way<'a>> {
        let reach = self.reach;
        let advertisements = reach.advertisements(address, &Vec::from_iter(holders.iter().map(|it| it.1.clone())));
        let paths = advertisements.into_iter().flat_map(|it| reach.paths(it, Family::of(address)));
        let Some(speakers) = &self.speakers else { return paths.map(Path::way).collect() };
        let ignores_label = self.ignores_exclude_label(holders);
        // The interfaces that each layer-2 path selects, by the position of the speaker.
        let (mut ways, mut layer2) = (BTreeSet::new(), BTreeMap::<usize, Vec<_>>::new());
        for path in paths {
            let selects = |at: &usize| path.node_selectors().iter().all(|it| any_matches(it, &speakers[*at].labels));
            let key = (path.advertisement.name, path.advertisement.origin, path.way());
            let selected = self.selected.entry(key).or_insert_with(|| (0..speakers.len()).filter(selects).collect());
            let mut admitted = selected.iter().copied().filter(|at| ignores_label || !speakers[*at].is_excluded);
            match path.way() {
                Way::Layer2 => admitted.for_each(|at| layer2.entry(at).or_default().push(path.interfaces())),
                way @ Way::Peer(_) => ways.extend(admitted.next().map(|_| way)),
            }
        }
        ways.extend(layer2.iter().any(|(at, named)| speakers[*at].can_answer(address, named)).then_some(Way::Layer2));
        ways
    }

    /// The protocols of [`Announcers::ways`].
    pub fn protocols(&mut self, address: IpAddr, holders: &[(&ServiceKey, Labels)]) -> BTreeSet<Protocol> {
        self.ways(address, holders).into_iter().map(Way::protocol).collect()
    }

    /// Control-plane nodes have the exclude label, so it does not apply to the API server's address.
    fn ignores_exclude_label(&self, holders: &[(&ServiceKey, Labels)]) -> bool {
        holders.iter().all(|(key, _)| self.api_server.as_ref() == Some(*key))
    }
}

impl Speaker<'_> {
    /// Whether the node has an interface that its paths select. If they set no limit, it must lead to the address.
    fn can_answer(&self, address: IpAddr, selectors: &[&InterfaceSelector]) -> bool {
        let Some(interfaces) = &self.interfaces else { return true };
        let (by, selected) = select_interfaces(selectors, interfaces, |it| it.name);
        let leads_there =
            |it: &Interface<'_>| it.has_default_route || it.subnets.iter().any(|subnet| subnet.contains(&address));
        selected.into_iter().any(|it| by != SelectedBy::Default || leads_there(it))
    }
}

fn interfaces<'r>(reported: &'r [MemberInterface], excluded: &RegexSet) -> Vec<Interface<'r>> {
    // A Speaker in a file may give only the names. Any of its interfaces may then have the default route.
    let has_only_names = reported.iter().all(|it| it.subnets.is_empty() && !it.default_route);
    let interface = |it: &'r MemberInterface| {
        let subnets = it.subnets.iter().filter_map(|text| text.parse::<IpNet>().ok());
        // A single address is not a segment, so nothing is on-link there.
        let subnets = subnets.filter(|subnet| subnet.prefix_len() < subnet.max_prefix_len()).collect();
        Interface { name: &it.name, subnets, has_default_route: it.default_route || has_only_names }
    };
    reported.iter().filter(|it| !excluded.is_match(&it.name)).map(interface).collect()
}
