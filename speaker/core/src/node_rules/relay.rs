//! Keeps open TCP connections when their traffic moves to another node.
//!
//! Only the node that translated a connection knows its pod. A node therefore passes a segment that it does not know to
//! the next node of the address's [list](Lists), before the service proxy sees it. The node with the conntrack entry
//! handles the segment as ever, and replies to the client directly.
//!
//! - The list is a ring by name. A node that lists too many others costs a hop, but makes no segment skip a node.
//! - A node outside the list points into the ring, so it has its rule before it attracts any traffic.
//! - The TTL counts the hops, and each hop sends one copy. Both hold whatever the other nodes believe.
//! - A node whose [`self_test`] fails passes nothing on, so its clients get resets and do not hang.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;

use super::{Action, Chain, Content, DataPath, Link, Match, Rule, Set, Table};
use crate::bgp::Family;
use crate::incremental::{Groups, Tracker, assign, assign_all};
use crate::mac::Mac;
use crate::reachability::HOP_LIMIT;
use crate::view::{Liveness, NodeName, NodeRole, OwnPods, Port, View};

mod lists;
pub mod self_test;

use lists::Entries;
pub(super) use lists::is_relayed;
pub use lists::{Lists, SavedList};
use self_test::{Faults, NetworkId, Partner, Plan};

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
    tracker: Tracker<(Vec<Link>, Faults)>,
    lists: Entries,
    sets: Groups<Set>,
}

/// What the relay needs to know about this node.
#[derive(Debug, Clone, Copy)]
pub struct Host<'a> {
    /// The interfaces that can answer, without those of pods and overlays.
    pub links: &'a [Link],
    /// How the service proxy works.
    pub data_path: DataPath,
    /// The result of the self-test.
    pub faults: &'a Faults,
}

/// The result of [`Relay::rules`].
#[derive(Debug, Default)]
pub struct RelayRules {
    /// The table of each family; empty if it has nothing to relay. nftables offers `dup` only in a table of one family,
    /// and a kernel without it then refuses no other rule.
    pub tables: [Table; 2],
    /// The tests for which the tables have rules.
    pub self_test: Plan,
}

/// A link in one family, with its [`neighbors`].
struct Network<'a> {
    link: &'a Link,
    family: Family,
    neighbors: BTreeMap<&'a NodeName, Neighbor>,
}

#[derive(Clone, Copy)]
struct Neighbor {
    address: IpAddr,
    /// Unknown for an interface in `speakers.excludeInterfaces`.
    mac: Option<Mac>,
    is_lost: bool,
}

impl Network<'_> {
    fn id(&self) -> NetworkId {
        (self.link.index, self.family)
    }

    /// The next neighbor by name, so that each node is the partner of one other.
    fn partner(&self, own: &NodeName) -> Option<Partner> {
        let mut ring = self.neighbors.iter().filter(|(node, _)| **node > own).chain(&self.neighbors);
        ring.find_map(|(_, &Neighbor { address, mac, is_lost })| Some(Partner { address, mac: mac?, is_lost }))
    }
}

impl Relay {
    /// Evaluates the addresses that have changed since the last call, and returns all rules.
    pub fn rules(&mut self, view: &View, lists: &Lists, Host { links, data_path, faults }: Host<'_>) -> RelayRules {
        let of_link =
            |link| Family::ALL.map(|family| Network { link, family, neighbors: neighbors(view, link, family) });
        let networks = Vec::from_iter(links.iter().flat_map(of_link));
        let changes = self.tracker.changes(view, (links.to_vec(), faults.clone()));
        let changes = changes.and(self.lists.follow(&lists.entries));
        let sets = changes.addresses.into_iter().map(|address| {
            let working =
                networks.iter().filter(|it| it.family == Family::of(address) && !faults.contains_key(&it.id()));
            let sets = working.filter_map(|it| {
                let list = lists.entries.get(&address)?;
                // A node without a relay would reset the connections of all nodes behind it.
                let relaying = list.after(&view.node).filter(|node| !view.without_relay.contains(*node));
                let next = relaying.chain(list.after(&view.node)).find_map(|node| it.neighbors.get(node))?;
                Some(Content::RelayedTo(it.link.index, next.address).set_for(address))
            });
            (address, Vec::from_iter(sets))
        });
        if changes.is_full {
            assign_all(&mut self.sets, sets);
        } else {
            sets.for_each(|(address, sets)| assign(&mut self.sets, address, &sets));
        }
        let mut rules = RelayRules {
            tables: Family::ALL.map(|family| table(&self.sets, &networks, family, data_path)),
            self_test: Plan::default(),
        };
        // A firewall may let only some pools pass.
        let ranges = view.configuration.pools.iter().flat_map(|pool| &pool.ranges);
        let samples =
            BTreeSet::from_iter(ranges.filter_map(|it| Some(*lists.entries.iter_from(&it.first()).next()?.0)));
        networks.iter().for_each(|network| rules.add_self_test(network, &view.node, &samples));
        rules
    }
}

impl RelayRules {
    fn add_self_test(&mut self, network: &Network<'_>, own: &NodeName, samples: &BTreeSet<IpAddr>) {
        let (&Network { link, family, .. }, [ipv4, ipv6]) = (network, &mut self.tables);
        let table = if family == Family::V4 { ipv4 } else { ipv6 };
        let addresses = Vec::from_iter(samples.iter().copied().filter(|it| Family::of(*it) == family));
        if addresses.is_empty() {
            return;
        }
        let subnets = link.interface.subnets.iter().filter(|it| Family::of(it.addr()) == family);
        self.self_test.subnets.extend(subnets.map(|subnet| (link.index, *subnet)));
        let Some(partner) = network.partner(own) else { return };
        self.self_test.tests.insert(network.id(), (partner, addresses));
        let port = self_test::PORT;
        let any =
            [Match::Port(Port::Tcp(port)), Match::SourcePort(port), Match::ArrivedOn(link.interface.name.clone())];
        // The copy has a lower hop limit, so the partner does not copy it again.
        let stray =
            [Match::Source(self_test::stray_source(family).into()), Match::HopLimitIn(family, HOP_LIMIT..=HOP_LIMIT)];
        table.append(
            Chain::PreroutingRaw,
            Rule::new([any.as_slice(), &stray].concat(), Action::PassTo(partner.address)),
        );
        table.append(Chain::PreroutingRaw, Rule::new(any, Action::Drop));
    }
}

fn table(sets: &Groups<Set>, networks: &[Network<'_>], family: Family, path: DataPath) -> Table {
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
    // Conntrack does not know a connection whose replies bypass the node. The relay therefore comes after everything that
    // can serve one, which DNAT cannot.
    let chain = if path == DataPath::Ipvs { Chain::AfterIpvs } else { Chain::BeforeProxy };
    unknown.into_iter().for_each(|matches| table.append(chain.clone(), Rule::new(matches, Action::Relay)));
    table
}

/// A segment stays on the network where it arrived, so it passes each node's reverse path filter and firewall zones.
fn relay_on(table: &mut Table, &Network { link, family, ref neighbors }: &Network<'_>) {
    // If the list has all nodes, a segment that none knows ends where it arrived, as it would without the relay.
    let hops = u8::try_from(neighbors.len() + 1).unwrap_or(MAX_HOPS).min(MAX_HOPS);
    for next in neighbors.values().map(|it| it.address) {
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

/// The other nodes on a link that are alive, or lost while the self-test can check them. A node that may forward nothing
/// is left out, because its connections would hang.
fn neighbors<'a>(view: &'a View, link: &Link, family: Family) -> BTreeMap<&'a NodeName, Neighbor> {
    let forwards = |node: &NodeName| view.taken_out.get(node).is_none_or(|it| *it == OwnPods::Answering);
    let mut neighbors = BTreeMap::new();
    for (&address, bound) in view.node_addresses.iter().filter(|(_, it)| it.node != view.node && forwards(&it.node)) {
        let state = view.node_state(&bound.node);
        let is_lost = view.members.get(&bound.node).is_some_and(|it| it.liveness == Liveness::Lost);
        let Some(record) = state.record.filter(|_| state.is_alive() || is_lost) else { continue };
        if bound.role == NodeRole::Gateway || Family::of(address) != family || !link.is_on_link(address) {
            continue;
        }
        // A record omits the interfaces of `speakers.excludeInterfaces`, which may still carry routed traffic.
        let interface = record.interfaces.iter().find(|it| it.name == bound.interface);
        if interface.map_or(is_lost, |it| !it.carrier) {
            continue;
        }
        // The address that gossip uses is never a floating one.
        if !neighbors.contains_key(&bound.node)
            || interface.iter().flat_map(|it| &it.subnets).any(|it| it.addr() == address)
        {
            neighbors.insert(&bound.node, Neighbor { address, mac: interface.map(|it| it.mac), is_lost });
        }
    }
    // A node that hears one neighbor is not isolated, so the lost ones are probably dead.
    let hears_any = neighbors.values().any(|it| !it.is_lost);
    neighbors.retain(|_, it| !(hears_any && it.is_lost));
    neighbors
}

#[cfg(test)]
mod tests;
