//! Keeps open TCP connections when their traffic moves to another node.
//!
//! Only the node that translated a connection knows its pod. A node therefore passes a segment that it does not know to
//! the next node of the address's [list](Lists), before the service proxy sees it. The node with the conntrack entry
//! handles the segment as ever, and replies to the client directly.
//!
//! - The list is a ring by name. A node that lists too many others costs a hop, but makes no segment skip a node.
//! - A node outside the list points into the ring, so it has its rule before it attracts any traffic.
//! - The TTL counts the hops, and each hop sends one copy. Both hold whatever the other nodes believe.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use super::{Action, Chain, Content, Link, Match, Rule, Set, Table};
use crate::bgp::Family;
use crate::incremental::{Groups, Tracker, assign, assign_all};
use crate::view::{NodeName, NodeRole, OwnPods, View};

mod lists;

use lists::Entries;
pub use lists::{Lists, SavedList};

/// The most hops that a segment takes between nodes.
const MAX_HOPS: u8 = 8;
/// The TTL of a segment after its last hop. Hosts start at 64, 128 or 255, so no client's packet arrives near it.
const LAST_HOP: u8 = 175;
/// The same for a segment that conntrack found invalid. It may be outside the window of a working connection, so it is
/// dropped after its last hop, where another would cause a reset.
const LAST_INVALID_HOP: u8 = 200;
/// The TTLs of such a segment after its last hop, even if it has come back through a router.
const SPENT: RangeInclusive<u8> = LAST_HOP + MAX_HOPS + 1..=LAST_INVALID_HOP;
/// The TTLs of a segment that has hops left, and [`SPENT`].
const UNDER_WAY: RangeInclusive<u8> = LAST_HOP + 1..=LAST_INVALID_HOP + MAX_HOPS;
/// The TTLs of every relayed segment. One that a node without rules sends back through a router must not start again.
const RELAYED: RangeInclusive<u8> = 160..=*UNDER_WAY.end();

/// Keeps this node's relay rules up to date.
#[derive(Debug, Default)]
pub struct Relay {
    tracker: Tracker<Vec<Link>>,
    lists: Entries,
    sets: Groups<Set>,
}

/// A link in one family, with its [`neighbors`].
struct Network<'a> {
    link: &'a Link,
    family: Family,
    neighbors: BTreeMap<&'a NodeName, IpAddr>,
}

impl Relay {
    /// The table of each family; empty if it has nothing to relay. nftables offers `dup` only in a table of one family,
    /// and a kernel without it then refuses no other rule.
    pub fn tables(&mut self, view: &View, lists: &Lists, links: &[Link]) -> [Table; 2] {
        let of_link =
            |link| Family::ALL.map(|family| Network { link, family, neighbors: neighbors(view, link, family) });
        let networks = Vec::from_iter(links.iter().flat_map(of_link));
        let changes = self.tracker.changes(view, links.to_vec()).and(self.lists.follow(&lists.entries));
        let sets = changes.addresses.into_iter().map(|address| {
            let relayed = networks.iter().filter(|it| it.family == Family::of(address)).filter_map(|it| {
                let next = lists.entries.get(&address)?.after(&view.node).find_map(|node| it.neighbors.get(node))?;
                Some(Content::RelayedTo(it.link.index, *next))
            });
            let is_unserved = view.services.holding(address).is_some_and(|it| !it.is_served_on(&view.node));
            let contents = relayed.chain(is_unserved.then_some(Content::Unserved));
            (address, Vec::from_iter(contents.map(|it| it.set_for(address))))
        });
        if changes.is_full {
            assign_all(&mut self.sets, sets);
        } else {
            sets.for_each(|(address, sets)| assign(&mut self.sets, address, &sets));
        }
        Family::ALL.map(|family| table(&self.sets, &networks, family))
    }
}

fn table(sets: &Groups<Set>, networks: &[Network<'_>], family: Family) -> Table {
    let mut table = Table { sets: sets.clone(), ..Table::default() };
    table.sets.retain(|set, _| set.family == family);
    networks.iter().filter(|it| it.family == family).for_each(|network| relay_on(&mut table, network));
    if table.chains.is_empty() {
        return Table::default();
    }
    // An unknown segment is invalid if it closes, or if this node remembers an earlier connection from the same port.
    let unknown = [
        [Match::New, Match::TcpWithoutSyn],
        [Match::Invalid, Match::TcpWithoutSyn],
        [Match::Invalid, Match::TooBig(family)],
    ];
    unknown.into_iter().for_each(|matches| table.append(Chain::Prerouting, Rule::new(matches, Action::Relay)));
    // After the last hop, a pod resets the connection. Where the service proxy has none, the client would hang instead.
    let unserved = Match::DestinationIn(table.set(Content::Unserved, family));
    let matches = [Match::HopLimitIn(family, RELAYED), Match::New, unserved, Match::Tcp];
    table.append(Chain::Relay, Rule::new(matches, Action::Reset));
    table
}

/// A segment stays on the network where it arrived, so it passes each node's reverse path filter and firewall zones.
fn relay_on(table: &mut Table, &Network { link, family, ref neighbors }: &Network<'_>) {
    // If the list has all nodes, a segment that none knows ends where it arrived, as it would without the relay.
    let hops = u8::try_from(neighbors.len() + 1).unwrap_or(MAX_HOPS).min(MAX_HOPS);
    for &next in neighbors.values() {
        let set = Set { content: Content::RelayedTo(link.index, next), family };
        if !table.sets.contains_key(&set) {
            continue;
        }
        let so_far_valid = Match::HopLimitIn(family, LAST_HOP + 1..=LAST_HOP + MAX_HOPS);
        for (conditions, action) in [
            (vec![Match::HopLimitNotIn(family, RELAYED)], Action::SetHopLimit(family, LAST_HOP + hops)),
            (vec![so_far_valid, Match::Invalid], Action::SetHopLimit(family, LAST_INVALID_HOP + hops)),
            (vec![Match::HopLimitIn(family, SPENT)], Action::Drop),
            (vec![Match::HopLimitIn(family, UNDER_WAY)], Action::PassTo(next)),
        ] {
            let matches =
                [vec![Match::ArrivedOn(link.interface.name.clone()), Match::DestinationIn(set)], conditions].concat();
            table.append(Chain::Relay, Rule::new(matches, action));
        }
        // A VRF device clears the copy's mark "untracked", so the service proxy would translate it on its way out.
        if link.vrf.is_some() {
            let matches = [Match::DestinationIn(set), Match::HopLimitIn(family, RELAYED)];
            table.append(Chain::OutputRaw, Rule::new(matches, Action::Untrack));
        }
    }
}

/// The other nodes that are alive on a link, each with its address there. A node that may forward nothing is left
/// out, because its connections would hang.
fn neighbors<'a>(view: &'a View, link: &Link, family: Family) -> BTreeMap<&'a NodeName, IpAddr> {
    let forwards = |node: &NodeName| view.taken_out.get(node).is_none_or(|it| *it == OwnPods::Answering);
    let others = view.live_nodes().filter(|(node, _)| *node.name != view.node && forwards(node.name));
    let others = others.map(|(node, record)| (node.name, record));
    let (others, mut neighbors) = (BTreeMap::from_iter(others), BTreeMap::new());
    for (&address, bound) in &view.node_addresses {
        let Some(record) = others.get(&bound.node) else { continue };
        if bound.role == NodeRole::Gateway || Family::of(address) != family || !link.is_on_link(address) {
            continue;
        }
        // A record omits the interfaces of `speakers.excludeInterfaces`, which may still carry routed traffic.
        let interface = record.interfaces.iter().find(|it| it.name == bound.interface);
        if interface.is_some_and(|it| !it.carrier) {
            continue;
        }
        // The address that gossip uses is never a floating one.
        if !neighbors.contains_key(&bound.node)
            || interface.iter().flat_map(|it| &it.subnets).any(|it| it.addr() == address)
        {
            neighbors.insert(&bound.node, address);
        }
    }
    neighbors
}

#[cfg(test)]
mod tests;
