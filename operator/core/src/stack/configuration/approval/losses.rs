//! Finds what a change of the configuration can take away, without knowing the Services or the Nodes.
//!
//! The comparison errs on the side of a loss: an edited selector counts as a narrower one.

use crate::address::{AddressRange, offered_ranges};
use crate::stack::configuration::accept::reaches;
use crate::text::listed;
use crds::BGPPeerSpec;
use crds::configuration::{AcceptedPool, ApiServerSettings, Content};
use crds::ip_address_pool::Advertise;
use crds::stack::OnRemoval;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use std::fmt;
use std::net::IpAddr;

/// One thing that a change can take away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// No pool offers these addresses any more.
    Addresses {
        /// The pool that offered them.
        pool: String,
        /// The addresses.
        ranges: Vec<AddressRange>,
    },
    /// The pool with this name allowed node addresses, and the pools that now have its addresses do not.
    NodeAddresses(String),
    /// `onRemoval` releases removed addresses sooner.
    SoonerRelease(OnRemoval),
    /// Other Services are served.
    Class,
    /// Some addresses of a pool may no longer be announced as before.
    Announcement {
        /// The pool's name before the change.
        pool: String,
        /// The BGP peer, or `None` for layer 2.
        peer: Option<String>,
    },
    /// Fewer nodes or interfaces may announce any address.
    Speakers,
    /// A peer is removed, names another router or selects other nodes.
    Peer(String),
    /// The API server loses this address.
    ApiServerAddress(IpAddr),
    /// The API server's address loses this extra port.
    ApiServerPort(u16),
    /// `requireApproval` is turned off.
    Guard,
}

impl fmt::Display for Loss {
    /// Writes a phrase that follows the subject "it".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Addresses { pool, ranges } => {
                let ranges: Vec<_> = ranges.iter().map(ToString::to_string).collect();
                write!(f, "removes {} from pool {pool}", listed(&ranges))
            }
            Self::NodeAddresses(pool) => write!(f, "turns allowNodeAddresses off for the addresses of pool {pool}"),
            Self::SoonerRelease(policy) => write!(f, "sets onRemoval to {policy:?}"),
            Self::Class => f.write_str("changes loadBalancerClass"),
            Self::Announcement { pool, peer: None } => write!(f, "can stop announcing pool {pool} on layer 2"),
            Self::Announcement { pool, peer: Some(peer) } => {
                write!(f, "can stop announcing pool {pool} to peer {peer}")
            }
            Self::Speakers => f.write_str("lets fewer nodes or interfaces announce"),
            Self::Peer(peer) => write!(f, "ends sessions with peer {peer}"),
            Self::ApiServerAddress(address) => write!(f, "takes {address} from the API server"),
            Self::ApiServerPort(port) => write!(f, "closes port {port} of the API server's address"),
            Self::Guard => f.write_str("turns requireApproval off"),
        }
    }
}

/// The losses of replacing `old` by `new`.
pub(super) fn between(old: &Content, new: &Content) -> Vec<Loss> {
    // A removed peer is a loss of its own.
    let peers = new.bgp_peers.iter().map(|peer| peer.name.as_str());
    let staying: Vec<_> = peers.filter(|name| old.bgp_peers.iter().any(|peer| peer.name == *name)).collect();
    let mut losses = of_api_server(old, new);
    losses.extend(pool_changes(old, new).iter().flat_map(|change| change.losses(&staying)));
    for peer in &old.bgp_peers {
        let stays = new.bgp_peers.iter().any(|now| now.name == peer.name && keeps_sessions(&peer.spec, &now.spec));
        losses.extend((!stays).then(|| Loss::Peer(peer.name.clone())));
    }
    let (speakers, now) = (&old.speakers, &new.speakers);
    let has_fewer_speakers = (speakers.ignore_exclude_label && !now.ignore_exclude_label)
        || now.exclude_interfaces.iter().any(|pattern| !speakers.exclude_interfaces.contains(pattern));
    let settings = [
        (urgency(new.on_removal) > urgency(old.on_removal), Loss::SoonerRelease(new.on_removal)),
        (new.load_balancer_class != old.load_balancer_class, Loss::Class),
        (has_fewer_speakers, Loss::Speakers),
        (!new.require_approval, Loss::Guard),
    ];
    losses.extend(settings.into_iter().filter_map(|(applies, loss)| applies.then_some(loss)));
    losses
}

/// The addresses and ports at which clients reach the API server with `old`, but not with `new`.
#[must_use]
pub fn of_api_server(old: &Content, new: &Content) -> Vec<Loss> {
    let Some(old) = &old.api_server else { return Vec::new() };
    let new = new.api_server.as_ref();
    let addresses = old.addresses.iter().filter(|it| new.is_none_or(|new| !new.addresses.contains(it)));
    let ports = old.extra_ports.iter().filter(|it| new.is_some_and(|new| !new.extra_ports.contains(it)));
    addresses.copied().map(Loss::ApiServerAddress).chain(ports.copied().map(Loss::ApiServerPort)).collect()
}

/// Orders the policies by how soon a Service loses a removed address.
const fn urgency(policy: OnRemoval) -> u8 {
    match policy {
        OnRemoval::Drain => 0,
        OnRemoval::Renumber => 1,
        OnRemoval::Release => 2,
    }
}

/// Whether the same nodes, or more, still peer with the same router.
fn keeps_sessions(old: &BGPPeerSpec, new: &BGPPeerSpec) -> bool {
    (&old.peer_address, &old.interface, old.default_gateway, &old.vrf)
        == (&new.peer_address, &new.interface, new.default_gateway, &new.vrf)
        && includes(&new.node_selectors, &old.node_selectors)
}

/// What becomes of the addresses of one pool. A renamed or split pool keeps its Services, so pools are matched by
/// address.
#[derive(Debug)]
pub struct PoolChange<'a> {
    /// The pool before the change.
    pub pool: &'a AcceptedPool,
    /// The pools that offer some of its addresses afterwards.
    pub successors: Vec<&'a AcceptedPool>,
    /// Its addresses that no pool offers afterwards.
    removed: Vec<AddressRange>,
    old: &'a Content,
    new: &'a Content,
}

/// The change of each pool of `old`.
#[must_use]
pub fn pool_changes<'a>(old: &'a Content, new: &'a Content) -> Vec<PoolChange<'a>> {
    let offered: Vec<_> = new.pools.iter().map(|pool| (pool, offered_ranges(pool))).collect();
    let all_offered: Vec<_> = offered.iter().flat_map(|(_, ranges)| ranges).copied().collect();
    let change = |pool| {
        let before = offered_ranges(pool);
        let overlaps = |ranges: &[AddressRange]| ranges.iter().any(|a| before.iter().any(|b| a.overlaps(b)));
        // No Service follows an address into or out of the API server's pool, whose losses `of_api_server` finds.
        let is_api_server = |pool: &AcceptedPool| pool.name == ApiServerSettings::POOL;
        let successors =
            offered.iter().filter(|(now, ranges)| is_api_server(now) == is_api_server(pool) && overlaps(ranges));
        let removed = if is_api_server(pool) { Vec::new() } else { AddressRange::difference(&before, &all_offered) };
        PoolChange { pool, successors: successors.map(|(pool, _)| *pool).collect(), removed, old, new }
    };
    old.pools.iter().map(change).collect()
}

impl PoolChange<'_> {
    /// The removed addresses, and what a successor lacks: node addresses, or an announcement on layer 2 or to one of
    /// `peers`.
    #[must_use]
    pub fn losses(&self, peers: &[&str]) -> Vec<Loss> {
        let is_lost = |peer: &Option<&str>| {
            let before = scopes(self.old, self.pool, *peer);
            self.successors.iter().any(|successor| {
                let after = scopes(self.new, successor, *peer);
                before.iter().any(|scope| !after.iter().any(|now| now.includes(scope)))
            })
        };
        let pool = || self.pool.name.clone();
        let allows = |pool: &AcceptedPool| pool.spec.allow_node_addresses == Some(true);
        let mut losses = Vec::new();
        if !self.removed.is_empty() {
            losses.push(Loss::Addresses { pool: pool(), ranges: self.removed.clone() });
        }
        if allows(self.pool) && !self.successors.iter().copied().all(allows) {
            losses.push(Loss::NodeAddresses(pool()));
        }
        let lost = std::iter::once(None).chain(peers.iter().copied().map(Some)).filter(is_lost);
        losses.extend(lost.map(|peer| Loss::Announcement { pool: pool(), peer: peer.map(str::to_owned) }));
        losses
    }
}

/// The limits of one advertisement. An empty list is no limit.
struct Scope<'a> {
    nodes: &'a [LabelSelector],
    services: &'a [LabelSelector],
    interfaces: &'a [String],
}

impl Scope<'_> {
    fn includes(&self, other: &Self) -> bool {
        includes(self.nodes, other.nodes)
            && includes(self.services, other.services)
            && includes(self.interfaces, other.interfaces)
    }
}

/// The scopes of the advertisements that announce a pool to a peer, or on layer 2.
fn scopes<'a>(content: &'a Content, pool: &AcceptedPool, peer: Option<&str>) -> Vec<Scope<'a>> {
    let selects = |pools: &[String]| pool.spec.advertise != Some(Advertise::None) && pools.contains(&pool.name);
    match peer {
        None => (content.l2_advertisements.iter())
            .filter(|adv| selects(&adv.pools))
            .map(|adv| &adv.spec)
            .map(|spec| Scope {
                nodes: &spec.node_selectors,
                services: &spec.service_selectors,
                interfaces: &spec.interfaces,
            })
            .collect(),
        Some(peer) => (content.bgp_advertisements.iter())
            .filter(|adv| selects(&adv.pools) && reaches(&adv.spec, peer))
            .map(|adv| Scope {
                nodes: &adv.spec.node_selectors,
                services: &adv.spec.service_selectors,
                interfaces: &[],
            })
            .collect(),
    }
}

/// Whether a list of alternatives selects all that another does. An empty list selects everything.
#[must_use]
pub fn includes<T: PartialEq>(wider: &[T], narrower: &[T]) -> bool {
    wider.is_empty() || (!narrower.is_empty() && narrower.iter().all(|item| wider.contains(item)))
}
