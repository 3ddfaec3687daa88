//! Which nodes announce which addresses, on layer 2 or to which peers, as far as the configuration decides it.
//!
//! An advertisement gives the addresses of its pools one [`Path`] on layer 2, or one to each peer that it reaches.
//! [`resolved::paths`] decides which nodes use them, for the speakers and for `lbstack plan`, `why` and the guard.
//! The speaker adds endpoints and health at run time. A property test in its crate checks that it otherwise agrees.
//!
//! - [`Announcers`] applies that rule to the Nodes and Services of a cluster.
//! - [`Comparison`] finds the subnets and routers that a change takes away in that cluster.
//! - [`compare`] finds what a change can take away in any cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use crds::configuration::{Accepted, AcceptedPool, Content, Origin};
use crds::speaker::Protocol;
use crds::stack::{OnRemoval, Rollout};
use crds::{BGPPeerSpec, resolve};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use resolved::{
    ConfiguredPeer, Family, InterfaceSelector, Labels, Pool, PoolIndex, PoolName, Selector, Target, any_matches,
};

mod announcers;
pub mod compare;
mod ranges;

pub use announcers::{Announcement, Announcers, Comparison, Holders, Loss, Node, NodeState, SpeakerNodes};
pub(crate) use announcers::{PathReports, Stake};
pub(crate) use ranges::Ranges;

/// The start of the name of a pool's implicit advertisement. It is a stored format.
pub(crate) const IMPLICIT_PREFIX: &str = "implicit-";

/// The pools, advertisements and peers of a configuration. It leaves out what this release cannot resolve.
#[derive(Debug)]
pub struct Reach<'a> {
    content: &'a Content,
    /// In the order of `pools`.
    accepted_pools: Vec<&'a AcceptedPool>,
    /// In the same order. A pool can drain thousands of ranges, so they are parsed once.
    ranges: Vec<Ranges>,
    pools: Vec<Pool>,
    index: PoolIndex,
    advertisements: Vec<Advertisement<'a>>,
    peers: Vec<Peer<'a>>,
}

/// An advertisement of either protocol.
#[derive(Debug)]
pub struct Advertisement<'a> {
    /// Its name.
    pub name: &'a str,
    /// Where it is defined.
    pub origin: Origin,
    /// The reason why the operator added it, if no user wrote it.
    pub implicit: &'a Option<String>,
    pub(crate) pools: Vec<PoolName>,
    services: Vec<Selector>,
    nodes: Vec<Selector>,
    medium: Medium<'a>,
    written: Written<'a>,
}

/// The lists by which an advertisement leaves something out, as the user wrote them.
#[derive(Debug)]
struct Written<'a> {
    pools: &'a [String],
    pool_selectors: &'a [LabelSelector],
    services: &'a [LabelSelector],
    nodes: &'a [LabelSelector],
}

/// Where an advertisement sends its addresses. An empty list is no limit.
#[derive(Debug)]
enum Medium<'a> {
    Layer2 { interfaces: InterfaceSelector },
    Bgp { peers: &'a [String] },
}

/// A BGP peer.
#[derive(Debug)]
pub struct Peer<'a> {
    /// The peer as the user wrote it.
    pub accepted: &'a Accepted<BGPPeerSpec>,
    /// The peer as the speakers use it.
    pub resolved: ConfiguredPeer,
    /// Its sessions work only with older settings, which may include another AS number.
    may_have_other_asn: bool,
}

/// A way by which the network learns of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Way<'a> {
    /// ARP or NDP.
    Layer2,
    /// A route to the peer of this name.
    Peer(&'a str),
}

/// One advertisement on one way.
#[derive(Clone, Copy, Debug)]
pub struct Path<'r, 'a> {
    /// The advertisement.
    pub advertisement: &'r Advertisement<'a>,
    /// The peer that gets the route, or `None` on layer 2.
    pub peer: Option<&'r Peer<'a>>,
}

impl<'a> Reach<'a> {
    /// Resolves a configuration.
    #[must_use]
    pub fn new(content: &'a Content) -> Self {
        let (accepted_pools, pools): (Vec<_>, Vec<_>) =
            content.pools.iter().filter_map(|pool| Some((pool, resolve::pool(pool).ok()?))).unzip();
        let peer = |accepted| {
            Some(Peer { accepted, resolved: resolve::peer(accepted, content).ok()?, may_have_other_asn: false })
        };
        Self {
            content,
            ranges: accepted_pools.iter().copied().map(Ranges::of).collect(),
            accepted_pools,
            index: PoolIndex::new(&pools),
            pools,
            advertisements: advertisements(content),
            peers: content.bgp_peers.iter().filter_map(peer).collect(),
        }
    }

    /// Accounts for the sessions that still run with older settings, and connect to these addresses. Otherwise two commits
    /// could replace a router, one by its address and one by its AS number.
    pub(crate) fn with_waiting_routers(mut self, addresses: &BTreeMap<String, IpAddr>, wanted: &Reach<'_>) -> Self {
        for peer in &mut self.peers {
            let (Some(address), Some(next)) = (addresses.get(peer.name()), wanted.peer(peer.name())) else { continue };
            let config = &mut peer.resolved.config;
            match &mut config.target {
                Target::Address(own) if own == address => peer.may_have_other_asn = true,
                Target::Address(own) if next.resolved.config.peer_asn != config.peer_asn => *own = *address,
                Target::Address(_)
                | Target::LinkLocal { .. }
                | Target::Unnumbered { .. }
                | Target::DefaultGateway(_) => {}
            }
        }
        self
    }

    /// The pool from which an address is announced. That includes its draining ranges.
    #[must_use]
    pub fn pool(&self, address: IpAddr) -> Option<&'a AcceptedPool> {
        self.index.position(address).map(|position| self.accepted_pools[position])
    }

    /// All peers.
    #[must_use]
    pub fn peers(&self) -> &[Peer<'a>] {
        &self.peers
    }

    /// The peer of this name.
    #[must_use]
    pub fn peer(&self, name: &str) -> Option<&Peer<'a>> {
        self.peers.iter().find(|peer| peer.name() == name)
    }

    /// The peers that continue the sessions with a peer of another configuration: the one with its name, or else all that
    /// have its router.
    pub fn successors(&self, former: &Peer<'_>) -> impl Iterator<Item = &Peer<'a>> {
        let namesake = self.peer(former.name());
        let renamed = self.peers.iter().filter(|it| it.resolved.config.has_same_router(&former.resolved.config));
        namesake.into_iter().chain(renamed.filter(move |_| namesake.is_none()))
    }

    /// The stack's `loadBalancerClass`.
    pub(crate) fn class(&self) -> &'a str {
        &self.content.load_balancer_class
    }

    /// Whether an edit that resets sessions reaches one node first.
    pub(crate) fn is_staged(&self) -> bool {
        self.content.rollout != Rollout::Immediate
    }

    /// Whether the holder of an address loses it under this configuration.
    #[must_use]
    pub fn releases(&self, address: IpAddr) -> bool {
        self.content.on_removal == OnRemoval::Release && !self.offers(address)
    }

    /// A pool with an implicit advertisement to which this configuration may move the holder of an address.
    pub(crate) fn implicit_successor(&self, address: IpAddr) -> Option<&'a str> {
        if self.content.on_removal != OnRemoval::Renumber || self.offers(address) {
            return None;
        }
        let assigns = |pool: &AcceptedPool| {
            pool.spec.auto_assign != Some(false)
                && resolve::ranges(&pool.spec.addresses).any(|range| range.family() == Family::of(address))
        };
        let mut pools = self.accepted_pools.iter().filter(|pool| assigns(pool)).map(|pool| pool.name.as_str());
        pools.find(|pool| self.has_default_advertisement(pool))
    }

    /// Whether a pool is announced only because it has no advertisement.
    pub(crate) fn has_default_advertisement(&self, pool: &str) -> bool {
        self.advertisements_of(pool).any(Advertisement::is_default)
    }

    fn offers(&self, address: IpAddr) -> bool {
        self.index.position(address).is_some_and(|position| self.ranges[position].offers(address))
    }

    /// Whether the address is one of `spec.apiServer`.
    #[must_use]
    pub fn is_of_api_server(&self, address: IpAddr) -> bool {
        self.content.api_server.as_ref().is_some_and(|settings| settings.addresses.contains(&address))
    }

    pub(crate) fn of_protocol(&self, protocol: Protocol) -> impl Iterator<Item = &Advertisement<'a>> {
        self.advertisements.iter().filter(move |it| it.protocol() == protocol)
    }

    /// This configuration's version of an advertisement of another one.
    pub(crate) fn namesake(&self, other: &Advertisement<'_>) -> Option<&Advertisement<'a>> {
        self.of_protocol(other.protocol()).find(|it| it.name == other.name)
    }

    /// The paths that an advertisement gives to the addresses of one family.
    pub(crate) fn paths<'r>(
        &'r self,
        advertisement: &'r Advertisement<'a>,
        family: Family,
    ) -> impl Iterator<Item = Path<'r, 'a>> {
        let gets_route = move |peer: &&Peer<'a>| match advertisement.medium {
            Medium::Layer2 { .. } => false,
            Medium::Bgp { peers } => resolved::reaches(peers, peer.name()) && peer.resolved.config.offers(family),
        };
        let layer2 = (advertisement.protocol() == Protocol::Layer2).then_some(None);
        let peers = self.peers.iter().filter(gets_route).map(Some);
        layer2.into_iter().chain(peers).map(move |peer| Path { advertisement, peer })
    }

    /// The advertisements that select a pool, for whichever Services.
    fn advertisements_of(&self, pool: &str) -> impl Iterator<Item = &Advertisement<'a>> {
        let pool = self.pools.iter().find(|it| it.name.as_str() == pool && it.advertise);
        self.advertisements.iter().filter(move |it| pool.is_some_and(|pool| it.pools.contains(&pool.name)))
    }
}

fn advertisements(content: &Content) -> Vec<Advertisement<'_>> {
    let pools = |names: &[String]| names.iter().map(|name| PoolName::from(name.as_str())).collect();
    let selectors = |all: &[LabelSelector]| all.iter().map(|it| resolve::selector(it).ok()).collect::<Option<Vec<_>>>();
    let layer2 = content.l2_advertisements.iter().filter_map(|it| {
        let (services, nodes) = (selectors(&it.spec.service_selectors)?, selectors(&it.spec.node_selectors)?);
        let (name, origin, implicit) = (&it.name, it.origin, &it.implicit);
        let medium = Medium::Layer2 { interfaces: resolve::interfaces(&it.spec).ok()? };
        let written = Written {
            pools: &it.spec.ip_address_pools,
            pool_selectors: &it.spec.ip_address_pool_selectors,
            services: &it.spec.service_selectors,
            nodes: &it.spec.node_selectors,
        };
        Some(Advertisement { name, origin, implicit, pools: pools(&it.pools), services, nodes, medium, written })
    });
    let bgp = content.bgp_advertisements.iter().filter_map(|it| {
        let (services, nodes) = (selectors(&it.spec.service_selectors)?, selectors(&it.spec.node_selectors)?);
        let (name, origin, implicit) = (&it.name, it.origin, &it.implicit);
        let medium = Medium::Bgp { peers: &it.spec.peers };
        let written = Written {
            pools: &it.spec.ip_address_pools,
            pool_selectors: &it.spec.ip_address_pool_selectors,
            services: &it.spec.service_selectors,
            nodes: &it.spec.node_selectors,
        };
        Some(Advertisement { name, origin, implicit, pools: pools(&it.pools), services, nodes, medium, written })
    });
    layer2.chain(bgp).collect()
}

impl<'a> Advertisement<'a> {
    /// Whether it stands in for a missing advertisement. The copy of a user's advertisement for a draining pool does not.
    pub(crate) fn is_default(&self) -> bool {
        self.implicit.is_some() && self.name.starts_with(IMPLICIT_PREFIX)
    }

    /// Whether it limits the pools neither by name nor by a label.
    fn selects_all_pools(&self) -> bool {
        let Written { pools, pool_selectors, .. } = self.written;
        let is_empty = |selector| resolve::selector(selector).is_ok_and(|parsed| parsed.requirements.is_empty());
        (pools.is_empty() && pool_selectors.is_empty()) || pool_selectors.iter().any(is_empty)
    }

    pub(crate) fn has_pool(&self, name: &str) -> bool {
        self.pools.iter().any(|pool| pool.as_str() == name)
    }

    const fn interfaces(&self) -> &InterfaceSelector {
        match &self.medium {
            Medium::Layer2 { interfaces } => interfaces,
            Medium::Bgp { .. } => InterfaceSelector::ANY,
        }
    }

    /// Its `peers`.
    pub(crate) const fn listed_peers(&self) -> &'a [String] {
        match self.medium {
            Medium::Layer2 { .. } => &[],
            Medium::Bgp { peers } => peers,
        }
    }

    /// Its protocol.
    #[must_use]
    pub const fn protocol(&self) -> Protocol {
        match self.medium {
            Medium::Layer2 { .. } => Protocol::Layer2,
            Medium::Bgp { .. } => Protocol::Bgp,
        }
    }
}

impl<'a> Peer<'a> {
    /// Its name.
    #[must_use]
    pub fn name(&self) -> &'a str {
        &self.accepted.name
    }

    /// Whether the speaker of a node with these labels has a session with the peer.
    #[must_use]
    pub fn selects(&self, node: &Labels) -> bool {
        any_matches(&self.resolved.node_selectors, node)
    }
}

impl<'r, 'a> Path<'r, 'a> {
    pub(crate) fn way(self) -> Way<'a> {
        self.peer.map_or(Way::Layer2, |peer| Way::Peer(peer.name()))
    }

    /// A node announces on this path if it matches both lists: the advertisement's and the peer's.
    fn node_selectors(self) -> [&'r [Selector]; 2] {
        [&self.advertisement.nodes, self.peer.map_or(&[], |peer| &peer.resolved.node_selectors)]
    }

    /// The interfaces to which the path is limited.
    const fn interfaces(self) -> &'r InterfaceSelector {
        self.advertisement.interfaces()
    }
}

impl fmt::Display for Advertisement<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.medium {
            Medium::Layer2 { .. } => write!(f, "L2Advertisement {}", self.name),
            Medium::Bgp { .. } => write!(f, "BGPAdvertisement {}", self.name),
        }
    }
}

impl Way<'_> {
    /// Its protocol.
    #[must_use]
    pub const fn protocol(self) -> Protocol {
        match self {
            Self::Layer2 => Protocol::Layer2,
            Self::Peer(_) => Protocol::Bgp,
        }
    }
}

impl fmt::Display for Way<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Layer2 => f.write_str("layer 2"),
            Self::Peer(name) => write!(f, "peer {name}"),
        }
    }
}

/// The index of the entry in a pool's `addresses` that offers an address; `None` if the address is draining.
#[must_use]
pub fn entry(pool: &AcceptedPool, address: IpAddr) -> Option<usize> {
    let contains = |text: &String| resolve::range(text).is_ok_and(|range| range.contains(address));
    // A draining address may lie in an excluded part of an entry.
    pool.spec.addresses.iter().position(contains).filter(|_| !pool.draining.iter().any(contains))
}
