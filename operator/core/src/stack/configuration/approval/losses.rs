//! Names what a change of the configuration can take away, without knowing the Services or the Nodes.
//!
//! This module compares addresses and settings. [`crate::reach::compare`] decides about announcements and sessions.

use crate::address::{AddressRange, offered_ranges};
use crate::reach::compare::{keeps_interfaces_and_nodes, keeps_sessions, keeps_speakers, lost_family, lost_ways};
use crate::reach::{Peer, Reach, Way};
use crate::text::listed;
use crds::configuration::{AcceptedPool, ApiServerSettings, Content};
use crds::stack::OnRemoval;
use resolved::Family;
use std::collections::BTreeSet;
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
    /// Fewer nodes may run a speaker.
    Placement,
    /// A peer is removed, selects other nodes, or gets settings that its router may refuse.
    Peer(String),
    /// The sessions with this peer no longer carry this address family.
    Family(String, Family),
    /// The API server loses this address.
    ApiServerAddress(IpAddr),
    /// The API server's address loses this extra port.
    ApiServerPort(u16),
    /// `nodeRules` is turned off beside `apiServer`. The cluster may not start without the rules.
    NodeRules,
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
            Self::Placement => f.write_str("lets fewer nodes run a speaker"),
            Self::Peer(peer) => write!(f, "ends sessions with peer {peer}"),
            Self::Family(peer, family) => write!(f, "stops sending {family} routes to peer {peer}"),
            Self::ApiServerAddress(address) => write!(f, "takes {address} from the API server"),
            Self::ApiServerPort(port) => write!(f, "closes port {port} of the API server's address"),
            Self::NodeRules => f.write_str("turns nodeRules off, which the cluster may need to reach its API server"),
            Self::Guard => f.write_str("turns requireApproval off"),
        }
    }
}

/// The losses of replacing `old` by `new`.
pub(in crate::stack::configuration) fn between(old: &Content, new: &Content) -> Vec<Loss> {
    let (before, after) = (Reach::new(old), Reach::new(new));
    let of_peers: Vec<_> = before.peers().iter().map(|peer| (peer.name(), of_peer(peer, &after))).collect();
    // The loss of a peer is named once, and not again for each pool.
    let staying: Vec<_> = of_peers.iter().filter(|(_, loss)| loss.is_none()).map(|(name, _)| *name).collect();
    let mut losses = of_api_server(old, new);
    losses.extend(pool_changes(old, new).iter().flat_map(|change| change.losses(&staying)));
    losses.extend(of_peers.into_iter().filter_map(|(_, loss)| loss));
    // A configuration of 0.3.0 has no placement. An upgrade must not be held back for recording it.
    let placements = old.speaker_placement.as_ref().zip(new.speaker_placement.as_ref());
    let settings = [
        (urgency(new.on_removal) > urgency(old.on_removal), Loss::SoonerRelease(new.on_removal)),
        (new.load_balancer_class != old.load_balancer_class, Loss::Class),
        (!keeps_interfaces_and_nodes(&old.speakers, &new.speakers), Loss::Speakers),
        (placements.is_some_and(|(old, new)| !keeps_speakers(old, new)), Loss::Placement),
        (drops_rules_of_api_server(old, new), Loss::NodeRules),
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

/// Whether the node rules end that may forward the API server's address while the cluster starts.
pub(in crate::stack::configuration) const fn drops_rules_of_api_server(old: &Content, new: &Content) -> bool {
    old.api_server.is_some() && old.node_rules && !new.node_rules
}

/// Orders the policies by how soon a Service loses a removed address.
const fn urgency(policy: OnRemoval) -> u8 {
    match policy {
        OnRemoval::Drain => 0,
        OnRemoval::Renumber => 1,
        OnRemoval::Release => 2,
    }
}

/// A lost family counts even if no pool offers it, because the addresses of a removed pool may still be draining.
fn of_peer(old: &Peer<'_>, after: &Reach<'_>) -> Option<Loss> {
    let name = old.name().to_owned();
    match after.peer(&name).filter(|new| keeps_sessions(old, new)) {
        Some(new) => lost_family(old, new).map(|family| Loss::Family(name, family)),
        None => Some(Loss::Peer(name)),
    }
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
    /// The ways that some of the other addresses can lose.
    lost_ways: BTreeSet<Way<'a>>,
}

/// The change of each pool of `old`.
#[must_use]
pub fn pool_changes<'a>(old: &'a Content, new: &'a Content) -> Vec<PoolChange<'a>> {
    let offered: Vec<_> = new.pools.iter().map(|pool| (pool, AddressRange::union(&offered_ranges(pool)))).collect();
    let all_offered = AddressRange::union(&Vec::from_iter(offered.iter().flat_map(|(_, ranges)| ranges).copied()));
    let (old_reach, new_reach) = (Reach::new(old), Reach::new(new));
    // No Service follows an address into or out of the API server's pool, whose losses `of_api_server` finds.
    let is_api_server = |pool: &AcceptedPool| pool.name == ApiServerSettings::POOL;
    let change = |pool: &'a AcceptedPool| {
        let before = AddressRange::union(&offered_ranges(pool));
        let kept =
            Vec::from_iter(before.iter().flat_map(|range| AddressRange::overlapping(&all_offered, range)).copied());
        let removed = if is_api_server(pool) { Vec::new() } else { AddressRange::difference(&before, &kept) };
        let mut change = PoolChange { pool, successors: Vec::new(), removed, lost_ways: BTreeSet::new() };
        for (now, ranges) in offered.iter().filter(|(now, _)| is_api_server(now) == is_api_server(pool)) {
            let shared = ranges.iter().filter(|range| !AddressRange::overlapping(&before, range).is_empty());
            let families: BTreeSet<_> = shared.map(AddressRange::family).collect();
            change.successors.extend((!families.is_empty()).then_some(*now));
            for family in families {
                change.lost_ways.extend(lost_ways((&old_reach, &pool.name), (&new_reach, &now.name), family));
            }
        }
        change
    };
    old.pools.iter().map(change).collect()
}

impl PoolChange<'_> {
    /// The removed addresses, and what a successor lacks: node addresses, or an announcement on layer 2 or to one of
    /// `peers`.
    #[must_use]
    pub fn losses(&self, peers: &[&str]) -> Vec<Loss> {
        let pool = || self.pool.name.clone();
        let allows = |pool: &AcceptedPool| pool.spec.allow_node_addresses == Some(true);
        let mut losses = Vec::new();
        if !self.removed.is_empty() {
            losses.push(Loss::Addresses { pool: pool(), ranges: self.removed.clone() });
        }
        if allows(self.pool) && !self.successors.iter().copied().all(allows) {
            losses.push(Loss::NodeAddresses(pool()));
        }
        let lost = self.lost_ways.iter().filter_map(|way| match *way {
            Way::Layer2 => Some(None),
            Way::Peer(name) => peers.contains(&name).then(|| Some(name.to_owned())),
        });
        losses.extend(lost.map(|peer| Loss::Announcement { pool: pool(), peer }));
        losses
    }
}
