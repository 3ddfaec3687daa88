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
//! - A node that passes nothing on may still have connections. It is left out of the ring, and gets the last hop.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use super::{Action, Chain, Content, DataPath, Link, Match, PortSet, PortsByAddress, Rule, Set, Table};
use crate::bgp::Family;
use crate::cluster::Cluster;
use crate::incremental::{Groups, Tracker, assign, assign_all};
use crate::reachability::HOP_LIMIT;
use crate::view::{NodeName, View};

mod lists;
mod network;
mod ports;
pub mod self_test;

pub(crate) use lists::CAPACITY;
use lists::Entries;
pub use lists::{Lists, SavedList};
use network::Network;
use self_test::{Faults, Plan};

/// The most hops that a segment gets when it arrives. A missed last hop adds one.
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
pub(super) const RELAYED: RangeInclusive<u8> = 160..=*UNDER_WAY.end();

/// Keeps this node's relay rules up to date.
#[derive(Debug, Default)]
pub struct Relay {
    tracker: Tracker<(Vec<Link>, Faults, BTreeSet<NodeName>, bool)>,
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
    /// See [`crate::nodes::lives::Outages::running`].
    pub running: &'a BTreeSet<NodeName>,
    /// Whether this node waits after a return from a failure of its own.
    pub is_in_hold_down: bool,
    /// False while the Services come from the state file. The relay then takes every port.
    pub knows_ports: bool,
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

impl Relay {
    /// Evaluates the addresses that have changed since the last call, and returns all rules.
    pub fn rules(&mut self, view: &View, lists: &Lists, host: Host<'_>) -> RelayRules {
        let Host { links, data_path, faults, running, is_in_hold_down, knows_ports } = host;
        let of_link = |link| Family::ALL.map(|family| Network::new(view, host, link, family));
        let networks = Vec::from_iter(links.iter().flat_map(of_link));

        let changes = self.tracker.changes(view, (links.to_vec(), faults.clone(), running.clone(), is_in_hold_down));
        let changes = changes.and(self.lists.follow(&lists.entries));
        let sets = changes.addresses.into_iter().map(|address| {
            let mut sets = Vec::new();
            if let Some(list) = lists.entries.get(&address) {
                for network in networks.iter().filter(|network| network.family == Family::of(address)) {
                    sets.extend(network.hops(view, list, address).map(|content| content.set_for(address)));
                }
            }
            (address, sets)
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
        if knows_ports {
            for (table, family) in rules.tables.iter_mut().zip(Family::ALL) {
                skip_other_ports(table, family, lists.ports.of_family(family));
            }
        }

        // A firewall may let only some pools pass.
        let ranges = view.configuration.pools.iter().flat_map(|pool| &pool.ranges);
        let samples =
            BTreeSet::from_iter(ranges.filter_map(|it| Some(*lists.entries.iter_from(&it.first()).next()?.0)));
        let cluster = Cluster::new(view);
        networks.iter().for_each(|network| rules.add_self_test(network, &cluster, &samples));
        rules
    }
}

impl RelayRules {
    fn add_self_test(&mut self, network: &Network<'_>, cluster: &Cluster<'_>, samples: &BTreeSet<IpAddr>) {
        let (&Network { link, family, .. }, [ipv4, ipv6]) = (network, &mut self.tables);
        let table = if family == Family::V4 { ipv4 } else { ipv6 };
        let mut addresses = Vec::from_iter(samples.iter().copied().filter(|it| Family::of(*it) == family));
        if addresses.is_empty() {
            return;
        }
        let subnets = link.interface.subnets.iter().filter(|it| Family::of(it.addr()) == family);
        self.self_test.subnets.extend(subnets.map(|subnet| (link.index, *subnet)));

        // A node without a partner still responds to the tests of nodes that it has declared dead. In a rollout, only
        // the newer table gets the segments, and the older speaker keeps its last result.
        let any = [Match::Tcp, Match::ArrivedOn(link.interface.name.clone())];
        table.append(Chain::PreroutingRaw, Rule::new(any.clone(), Action::Report));
        let Some(partner) = network.partner(&cluster.view.node) else { return };

        // A filter on a network without clients is no fault, but only a test takes a lost partner out of the ring.
        // The rules below also serve the tests of other nodes.
        addresses.retain(|address| partner.is_lost || network.carries(cluster, *address));
        if !addresses.is_empty() {
            self.self_test.tests.insert(network.id(), (partner, addresses));
        }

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

/// Only the node at which a segment arrives checks its port, because a node that has just booted knows no former port.
fn skip_other_ports(table: &mut Table, family: Family, ports: &PortsByAddress) {
    let Some(rules) = table.chains.get_mut(&Chain::Relay) else { return };
    let set = PortSet::Relayed(family);
    let matches = [Match::TcpWithoutSyn, Match::HopLimitNotIn(family, RELAYED), Match::PortNotIn(set)];
    rules.insert(0, Rule::new(matches, Action::Accept));
    table.port_sets.insert(set, ports.clone());
}

/// A segment stays on the network where it arrived, so it passes each node's reverse path filter and firewall zones.
fn relay_on(table: &mut Table, network: &Network<'_>) {
    let &Network { link, family, .. } = network;
    // If the list has all nodes, a segment that none knows ends where it arrived, as it would without the relay. A
    // spare hop takes it one node further.
    let hops = u8::try_from(network.round_trip()).unwrap_or(MAX_HOPS).min(MAX_HOPS);
    let so_far_valid = Match::HopLimitIn(family, LAST_HOP + 1..=LAST_HOP + MAX_HOPS);
    // Speakers update their rules at different times. If the node that should have made the last hop had its target in
    // the ring, this node makes that hop, although the segment has none left.
    let last_hop_to = |last| {
        let lowest = if network.leaves_out(last) { LAST_HOP } else { LAST_HOP + 1 };
        Match::HopLimitIn(family, lowest..=LAST_HOP + 1)
    };

    for set in Vec::from_iter(table.sets.keys().copied()) {
        let rules = match set.content {
            Content::LastHop(index, last) if index == link.index => vec![
                // A segment that this node finds invalid goes on to the rules below, which keep it from causing a reset.
                (vec![last_hop_to(last), Match::New], Action::PassTo(last)),
                (vec![Match::HopLimitIn(family, LAST_INVALID_HOP + 1..=LAST_INVALID_HOP + 1)], Action::PassTo(last)),
            ],
            Content::RelayedTo(index, next) if index == link.index => vec![
                (vec![Match::HopLimitNotIn(family, RELAYED)], Action::SetHopLimit(family, LAST_HOP + hops)),
                (vec![so_far_valid.clone(), Match::Invalid], Action::SetHopLimit(family, LAST_INVALID_HOP + hops)),
                (vec![Match::HopLimitIn(family, SPENT)], Action::Drop),
                (vec![Match::HopLimitIn(family, UNDER_WAY)], Action::PassTo(next)),
            ],
            Content::LastHop(..)
            | Content::RelayedTo(..)
            | Content::Held
            | Content::Silent
            | Content::Aggregates(_)
            | Content::ViaGateway(_)
            | Content::LeftToProxy => continue,
        };
        for (conditions, action) in rules {
            let matches =
                [vec![Match::ArrivedOn(link.interface.name.clone()), Match::DestinationIn(set)], conditions].concat();
            table.append(Chain::Relay, Rule::new(matches, action));
        }

        // A VRF device clears the copy's mark "untracked", so the service proxy would translate it on its way out.
        if link.vrf.is_some() {
            table.append(Chain::OutputRaw(family), Rule::new([Match::DestinationIn(set)], Action::Untrack));
        }
    }
}

#[cfg(test)]
mod tests;
