//! The other nodes on one network, and the part that each plays in the relay there.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Host;
use super::lists::List;
use super::self_test::{Fault, NetworkId, Partner};
use crate::bgp::Family;
use crate::cluster::{Cluster, faces};
use crate::mac::Mac;
use crate::node_rules::{Content, DataPath, Link};
use crate::nodes::{Death, Rank};
use crate::view::{NodeName, NodeRole, OwnPods, View};

/// A link in one family.
pub(super) struct Network<'a> {
    pub(super) link: &'a Link,
    pub(super) family: Family,
    /// Whether this node's own copies are lost here.
    is_blocked: bool,
    /// Whether this node was away a moment ago, and may not have heard of every neighbor yet.
    is_in_hold_down: bool,
    neighbors: BTreeMap<&'a NodeName, Neighbor>,
    /// The neighbors with another role than [`Role::Ring`]; usually none.
    outside_ring: Vec<&'a NodeName>,
}

struct Neighbor {
    address: IpAddr,
    /// Unknown for an interface in `speakers.excludeInterfaces`.
    mac: Option<Mac>,
    contact: Contact,
    role: Role,
}

/// Whether a neighbor's speaker can be reached on this network.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Contact {
    Alive,
    /// This node hears no neighbor at all, so only the self-test can tell.
    Lost,
    None,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It passes on the segments that it does not know.
    Ring,
    /// It serves its own connections, but would reset or lose those of the nodes behind it.
    LastHop,
    /// Its connections would hang.
    Away,
}

impl<'a> Network<'a> {
    pub(super) fn new(view: &'a View, host: Host<'_>, link: &'a Link, family: Family) -> Self {
        let fault = host.faults.get(&(link.index, family)).copied();
        let mut neighbors = neighbors(view, link, family);

        // A node that hears one neighbor is not isolated, so the lost ones are probably dead. If this node was the
        // one that was away, it has merely not heard them yet.
        let hears_any = neighbors.values().any(|neighbor| neighbor.contact == Contact::Alive);
        let mut outside_ring = Vec::new();
        for (node, neighbor) in &mut neighbors {
            if hears_any && neighbor.contact == Contact::Lost {
                neighbor.contact = if host.is_in_hold_down { Contact::Alive } else { Contact::None };
            }
            neighbor.role = role(view, host, fault, node, neighbor);
            if neighbor.role != Role::Ring {
                outside_ring.push(*node);
            }
        }
        let is_blocked = fault == Some(Fault::Blocked);
        Self { link, family, is_blocked, is_in_hold_down: host.is_in_hold_down, neighbors, outside_ring }
    }

    pub(super) fn id(&self) -> NetworkId {
        (self.link.index, self.family)
    }

    /// The number of nodes that pass segments on, including this one.
    fn ring_size(&self) -> usize {
        self.neighbors.len() - self.outside_ring.len() + 1
    }

    /// Whether the neighbor with this address is outside the ring.
    pub(super) fn leaves_out(&self, address: IpAddr) -> bool {
        self.outside_ring.iter().any(|node| self.neighbors[node].address == address)
    }

    /// The hops that take a segment once around the ring. The ring of another node may include a neighbor that this
    /// node leaves out or has not heard of, because speakers see a node come and go at different times.
    pub(super) fn round_trip(&self) -> usize {
        let may_miss_neighbor = self.is_in_hold_down || (!self.outside_ring.is_empty() && self.ring_size() > 2);
        self.ring_size() + usize::from(may_miss_neighbor)
    }

    /// The next neighbor by name, so that each node is the partner of one other.
    pub(super) fn partner(&self, own: &NodeName) -> Option<Partner> {
        let ring = self.neighbors.iter().filter(|(node, _)| **node > own).chain(&self.neighbors);
        let mut reachable = ring.map(|(_, neighbor)| neighbor).filter(|neighbor| neighbor.contact != Contact::None);
        reachable.find_map(|neighbor| {
            Some(Partner { address: neighbor.address, mac: neighbor.mac?, is_lost: neighbor.contact == Contact::Lost })
        })
    }

    /// Where the unknown segments of an address go.
    pub(super) fn hops(&self, view: &View, list: &List, address: IpAddr) -> impl Iterator<Item = Content> + use<> {
        let mut listed = list.after(&view.node).filter_map(|node| self.neighbors.get(node));
        let next = listed.find(|neighbor| neighbor.role == Role::Ring).map(|neighbor| neighbor.address);

        let last =
            self.last_hop(view, list, address).map(|neighbor| neighbor.address).filter(|last| Some(*last) != next);

        let index = self.link.index;
        let hops = match (next, last) {
            _ if self.is_blocked => [None, None],
            (Some(next), Some(last)) => [Some(Content::RelayedTo(index, next)), Some(Content::LastHop(index, last))],
            (Some(only), None) | (None, Some(only)) => [Some(Content::RelayedTo(index, only)), None],
            (None, None) => [None, None],
        };
        hops.into_iter().flatten()
    }

    /// The neighbor that gets the segments that no node of the ring knows.
    fn last_hop(&self, view: &View, list: &List, address: IpAddr) -> Option<&Neighbor> {
        let pod_node = view.services.holding(address).and_then(|holding| holding.node_with_all_pods());
        let with_all_pods = pod_node.filter(|node| list.contains(node)).and_then(|node| self.neighbors.get(node));

        // The node with all pods comes first, even while it is away. Their clients have nowhere else to go, so a reset
        // would only end connections that resume when the node returns.
        if with_all_pods.is_some_and(|neighbor| neighbor.role != Role::Ring) {
            return with_all_pods;
        }

        for node in &self.outside_ring {
            if list.contains(node) && self.neighbors[node].role == Role::LastHop {
                return self.neighbors.get(node);
            }
        }

        // Speakers see a node go and return at different times, so an earlier hop may have skipped the node with all
        // pods. A small ring has a hop to spare for it.
        let has_spare_hop = self.ring_size() <= usize::from(super::MAX_HOPS);
        if has_spare_hop { with_all_pods } else { None }
    }

    /// Whether a path of the address leads clients to some node on this network.
    pub(super) fn carries(&self, cluster: &Cluster<'_>, address: IpAddr) -> bool {
        let (Some(holding), Ok(pool)) = (cluster.view.services.holding(address), cluster.pools.announcing(address))
        else {
            return false;
        };
        let paths = cluster.paths(&holding, pool, holding.services());

        let answering = paths.layer2.iter().flat_map(|(_, subnets)| &subnets.interfaces);
        if answering.flat_map(|interface| interface.subnets).any(|subnet| self.link.is_on_link(subnet.addr())) {
            return true;
        }

        // The traffic of a router that is on no link probably arrives where a default route leaves.
        let own = cluster.view.node_state(&cluster.view.node).record;
        let mut peers = paths.bgp.iter().flat_map(|(_, routers)| &routers.peers);
        peers.any(|peer| {
            let is_on_link =
                own.iter().flat_map(|record| &record.interfaces).any(|interface| faces(interface, &peer.config));
            if is_on_link { faces(&self.link.interface, &peer.config) } else { !self.link.default_routes.is_empty() }
        })
    }
}

/// The other nodes with an address on the link. Each is [`Role::Away`] so far.
fn neighbors<'a>(view: &'a View, link: &Link, family: Family) -> BTreeMap<&'a NodeName, Neighbor> {
    let mut neighbors = BTreeMap::<_, Neighbor>::new();
    for (&address, bound) in &view.node_addresses {
        let is_other_node = bound.node != view.node && bound.role != NodeRole::Gateway;
        if !is_other_node || Family::of(address) != family || !link.is_on_link(address) {
            continue;
        }

        // A record omits the interfaces of `speakers.excludeInterfaces`, which may still carry routed traffic.
        let state = view.node_state(&bound.node);
        let interface = state.record.iter().flat_map(|record| &record.interfaces).find(|it| it.name == bound.interface);
        let is_lost = state.rank == Rank::Dead(Death::Lost);
        let contact = match interface {
            Some(interface) if !interface.carrier => Contact::None,
            _ if state.is_alive() => Contact::Alive,
            Some(_) if is_lost => Contact::Lost,
            _ => Contact::None,
        };

        // The address that gossip uses is never a floating one.
        let is_gossip_address = interface.iter().flat_map(|it| &it.subnets).any(|subnet| subnet.addr() == address);
        let is_better = neighbors.get(&bound.node).is_none_or(|known| match (known.contact, contact) {
            (Contact::None, Contact::Alive | Contact::Lost) => true,
            (Contact::Alive | Contact::Lost, Contact::None) => false,
            _ => is_gossip_address,
        });
        if is_better {
            let mac = interface.map(|interface| interface.mac);
            neighbors.insert(&bound.node, Neighbor { address, mac, contact, role: Role::Away });
        }
    }
    neighbors
}

fn role(view: &View, host: Host<'_>, fault: Option<Fault>, node: &NodeName, neighbor: &Neighbor) -> Role {
    let has_speaker = match neighbor.contact {
        Contact::Alive => true,
        Contact::Lost => fault != Some(Fault::Isolated),
        Contact::None => false,
    };
    // A node ends connections by deleting their conntrack entries, which has no effect on IPVS.
    let can_end_connections = host.data_path == DataPath::Nat;

    // The kernel goes on forwarding without the speaker. A drained node ends its connections when its speaker stops.
    if !has_speaker {
        let state = view.node_state(node);
        let forwards = state.is_down() && host.running.contains(node);
        return if forwards && (can_end_connections || !state.is_draining()) { Role::LastHop } else { Role::Away };
    }

    // The fault of a taken-out node may spare a family, an interface or open connections. It ends those that hang.
    if view.taken_out.get(node).is_some_and(|own_pods| *own_pods != OwnPods::Answering) {
        return if can_end_connections { Role::LastHop } else { Role::Away };
    }

    let mut without_relay = view.without_relay.get(node).into_iter().flatten();
    if without_relay.any(|subnet| subnet.contains(&neighbor.address)) { Role::LastHop } else { Role::Ring }
}
