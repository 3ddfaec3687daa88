//! The paths of an address: which nodes may announce it, and on which subnets or to which routers.
//!
//! [`PathFinder::paths`] is the only implementation of that rule. It reads the configuration and the nodes' labels and
//! interfaces. Speakers then add the endpoints and the nodes' health, and the operator compares two configurations.
//!
//! `crds` returns none of these types, so they are internal.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;

use ipnet::IpNet;

use crate::{
    ConfiguredPeer, Family, InterfaceSelector, Labels, Pool, PoolName, SelectedBy, Selector, any_matches, reaches,
    select_interfaces,
};

mod interfaces;

pub use interfaces::{Interface, Subnets, may_answer_off_subnet};

/// The fields of an advertisement that decide its paths. An empty list of selectors selects everything.
#[derive(Debug)]
pub struct Advertisement<'a, Via: ?Sized> {
    /// The pools that it covers.
    pub pools: &'a [PoolName],
    /// Its `serviceSelectors`.
    pub services: &'a [Selector],
    /// Its `nodeSelectors`.
    pub nodes: &'a [Selector],
    /// Its interfaces on layer 2, or the names of its BGP peers.
    pub via: &'a Via,
}

/// A node that runs a speaker.
#[derive(Debug)]
pub struct Node<'a> {
    /// Its labels.
    pub labels: &'a Labels,
    /// Whether it has the exclude label (KEP-1143), and the configuration obeys that label.
    pub is_excluded: bool,
    /// The interfaces that `speakers.excludeInterfaces` leaves.
    pub interfaces: Vec<Interface<'a>>,
}

/// The paths of an address.
#[derive(Debug)]
pub struct Paths<'a> {
    /// Addresses with the same class have the same paths, so a caller can reuse what it derives from them.
    pub class: usize,
    /// The smallest subnet with the address that any node has.
    pub subnet: Option<IpNet>,
    /// The paths with ARP or NDP.
    pub layer2: ByNode<Subnets<'a>>,
    /// The paths with BGP.
    pub bgp: ByNode<Routers<'a>>,
}

/// The paths of one protocol.
#[derive(Debug)]
pub struct ByNode<Via> {
    /// The positions of the advertisements that cover the address, whichever nodes they select.
    pub advertisements: Vec<usize>,
    /// One entry for each node, in the order given to [`PathFinder::new`].
    pub nodes: Vec<Result<Via, Obstacle>>,
}

impl<Via> ByNode<Via> {
    /// The nodes that have a path, by position.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &Via)> + Clone {
        self.nodes.iter().enumerate().filter_map(|(node, via)| Some((node, via.as_ref().ok()?)))
    }
}

/// The routers to which one node announces an address.
#[derive(Debug)]
pub struct Routers<'a> {
    /// The positions of the covering advertisements that select the node.
    pub advertisements: Vec<usize>,
    /// The peers that get the route; at least one.
    pub peers: Vec<&'a ConfiguredPeer>,
}

/// Why a node has no path with one protocol. If several apply, the first one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// No advertisement that covers the address selects the node.
    NotSelected,
    /// No peer of the node gets those advertisements and carries the address's family.
    NoPeer,
    /// See [`Node::is_excluded`].
    Excluded,
    /// No interface of the node fits the address.
    NoInterface,
    /// Another node has the address's subnet, alive or not, and this one has not. The clients are in that subnet, so they
    /// would never hear this node.
    OffSubnet,
}

/// Applies one configuration to one set of nodes.
#[derive(Debug)]
pub struct PathFinder<'a> {
    layer2: Advertisements<'a, InterfaceSelector>,
    bgp: Advertisements<'a, [String]>,
    peers: &'a [ConfiguredPeer],
    nodes: Vec<Node<'a>>,
    subnets: BTreeSet<IpNet>,
    /// Ten thousand addresses usually fall into a few classes, so selectors are matched once for each class.
    classes: RefCell<BTreeMap<Class, Rc<Paths<'a>>>>,
}

/// Everything about an address that its paths depend on.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Class {
    layer2: Vec<usize>,
    bgp: Vec<usize>,
    family: Family,
    /// Every other subnet with the address contains this one.
    smallest_subnet: Option<IpNet>,
    ignores_exclude_label: bool,
}

impl<'a> PathFinder<'a> {
    /// The results refer to advertisements and nodes by their positions in these lists.
    #[must_use]
    pub fn new(
        layer2: Vec<Advertisement<'a, InterfaceSelector>>,
        bgp: Vec<Advertisement<'a, [String]>>,
        peers: &'a [ConfiguredPeer],
        nodes: Vec<Node<'a>>,
    ) -> Self {
        let subnets = nodes.iter().flat_map(|node| &node.interfaces).flat_map(Interface::networks).collect();
        let (layer2, bgp) = (Advertisements::new(layer2), Advertisements::new(bgp));
        Self { layer2, bgp, peers, nodes, subnets, classes: RefCell::default() }
    }

    /// The paths of an address of `pool`. `services` are the labels of the Services that hold it.
    ///
    /// The API server's address `ignores_exclude_label`, because control-plane nodes have that label.
    pub fn paths<'s>(
        &self,
        address: IpAddr,
        pool: &Pool,
        services: impl Iterator<Item = &'s Labels> + Clone,
        ignores_exclude_label: bool,
    ) -> Rc<Paths<'a>> {
        let subnets = self.subnets.iter().copied().filter(|subnet| subnet.contains(&address));
        let class = Class {
            layer2: self.layer2.covering(pool, services.clone()),
            bgp: self.bgp.covering(pool, services),
            family: Family::of(address),
            smallest_subnet: subnets.max_by_key(IpNet::prefix_len),
            ignores_exclude_label,
        };
        let mut classes = self.classes.borrow_mut();
        let number = classes.len();
        Rc::clone(classes.entry(class).or_insert_with_key(|class| {
            let subnets = self.nodes.iter().map(|node| self.subnets(class, node, address));
            let routers = self.nodes.iter().map(|node| self.routers(class, node));
            Rc::new(Paths {
                class: number,
                subnet: class.smallest_subnet,
                layer2: ByNode { advertisements: class.layer2.clone(), nodes: subnets.collect() },
                bgp: ByNode { advertisements: class.bgp.clone(), nodes: routers.collect() },
            })
        }))
    }

    fn subnets(&self, class: &Class, node: &Node<'a>, address: IpAddr) -> Result<Subnets<'a>, Obstacle> {
        let advertisements = self.layer2.selecting(&class.layer2, node)?;
        class.admit(node)?;
        let selectors = Vec::from_iter(advertisements.iter().map(|at| self.layer2.list[*at].via));
        let subnets = Subnets::new(advertisements, &selectors, &node.interfaces, address);
        let subnets = subnets.ok_or(Obstacle::NoInterface)?;

        let has_subnet = node.interfaces.iter().any(|interface| interface.is_on_link(address));
        if class.smallest_subnet.is_none() || has_subnet || self.names_segment(&selectors, node, address) {
            Ok(subnets)
        } else {
            Err(Obstacle::OffSubnet)
        }
    }

    /// Whether the advertisements name an interface of a node that may be on the segment of an address, although it lacks
    /// that subnet. It has no address at all, like many VLAN interfaces, or shares another subnet with that segment.
    fn names_segment(&self, selectors: &[&InterfaceSelector], node: &Node<'a>, address: IpAddr) -> bool {
        let (by, selected) = select_interfaces(selectors, &node.interfaces, |interface| interface.name);
        let may_be_on_segment = |named: &&Interface<'_>| {
            let all = self.nodes.iter().flat_map(|other| &other.interfaces);
            let mut on_segment = all.filter(|interface| interface.is_on_link(address));
            named.networks().next().is_none() || on_segment.any(|interface| interface.shares_subnet(named))
        };
        by == SelectedBy::Name && selected.iter().any(may_be_on_segment)
    }

    fn routers(&self, class: &Class, node: &Node<'a>) -> Result<Routers<'a>, Obstacle> {
        let advertisements = self.bgp.selecting(&class.bgp, node)?;
        let gets_route = |peer: &&ConfiguredPeer| {
            peer.config.offers(class.family)
                && any_matches(&peer.node_selectors, node.labels)
                && advertisements.iter().any(|at| reaches(self.bgp.list[*at].via, &peer.config.name))
        };
        let peers = Vec::from_iter(self.peers.iter().filter(gets_route));
        if peers.is_empty() {
            return Err(Obstacle::NoPeer);
        }
        class.admit(node)?;
        Ok(Routers { advertisements, peers })
    }
}

impl Class {
    fn admit(&self, node: &Node<'_>) -> Result<(), Obstacle> {
        if node.is_excluded && !self.ignores_exclude_label { Err(Obstacle::Excluded) } else { Ok(()) }
    }
}

/// The advertisements of one protocol.
#[derive(Debug)]
struct Advertisements<'a, Via: ?Sized> {
    list: Vec<Advertisement<'a, Via>>,
    by_pool: BTreeMap<&'a PoolName, BTreeSet<usize>>,
}

impl<'a, Via: ?Sized> Advertisements<'a, Via> {
    fn new(list: Vec<Advertisement<'a, Via>>) -> Self {
        let mut by_pool = BTreeMap::<_, BTreeSet<_>>::new();
        for (position, advertisement) in list.iter().enumerate() {
            advertisement.pools.iter().for_each(|pool| _ = by_pool.entry(pool).or_default().insert(position));
        }
        Self { list, by_pool }
    }

    fn covering<'s>(&self, pool: &Pool, services: impl Iterator<Item = &'s Labels> + Clone) -> Vec<usize> {
        let of_pool = self.by_pool.get(&pool.name).filter(|_| pool.advertise).into_iter().flatten().copied();
        of_pool.filter(|at| services.clone().any(|labels| any_matches(self.list[*at].services, labels))).collect()
    }

    fn selecting(&self, covering: &[usize], node: &Node<'_>) -> Result<Vec<usize>, Obstacle> {
        let selecting = covering.iter().copied().filter(|at| any_matches(self.list[*at].nodes, node.labels));
        Some(Vec::from_iter(selecting)).filter(|it| !it.is_empty()).ok_or(Obstacle::NotSelected)
    }
}
