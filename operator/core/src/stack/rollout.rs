//! A staged rollout: decides which nodes may reset their sessions for new settings.
//!
//! An established session keeps its settings until its node's turn, and its speaker reports that it waits. One node goes
//! first. Each further wave starts when all earlier sessions work, and is at most as large as they are together, so N
//! nodes take about log₂ N waves. All edited peers share these waves, because each node may have a peer of its own. The
//! turns are stored beside the configuration, where the next operator finds them.

use crate::address::{AddressRange, Holdings};
use crate::cluster::Progress;
use crate::reach::{Peer, Reach};
use crds::configuration::{Configuration, Turns};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How long the sessions of a wave must work before the next one starts. A router needs a moment to install their
/// routes, and may end a session just after it has accepted it.
const SOAK: Duration = Duration::from_secs(1);

/// What a rollout needs to know of a node.
#[derive(Clone, Debug)]
pub struct Participant {
    /// The node's name.
    pub node: String,
    /// Its speaker is ready. Otherwise its report may be stale.
    pub is_live: bool,
    /// The stack's status counts its sessions, and would therefore show their failure.
    pub is_counted: bool,
    /// The number of the configuration that it reports.
    pub configuration: u64,
    /// Its sessions, by peer.
    pub sessions: BTreeMap<String, Progress>,
}

impl Participant {
    fn peers(&self, progress: Progress) -> impl Iterator<Item = &String> {
        self.sessions.iter().filter(move |(_, it)| **it == progress).map(|(peer, _)| peer)
    }

    fn has(&self, progress: Progress) -> bool {
        self.peers(progress).next().is_some()
    }

    /// Whether a session in its turn has yet to show that the settings work. A failure outlasts a restart of the speaker,
    /// but not the node's death.
    const fn blocks(&self, session: Progress) -> bool {
        match session {
            Progress::Failing => self.is_live || self.is_counted,
            Progress::Waiting => self.is_live,
            Progress::Working => false,
        }
    }
}

/// Gives out the turns. It only measures time, so a new operator can start with the default.
#[derive(Debug, Default)]
pub struct Stager {
    /// When the next wave starts, if the sessions keep working.
    wave_at: Option<Instant>,
}

impl Stager {
    /// The turns that replace the `stored` ones while this configuration is active.
    pub fn turns(
        &mut self,
        stored: Turns,
        active: &Configuration,
        (nodes, holdings): (&[Participant], &Holdings),
        now: Instant,
    ) -> Turns {
        let (wave_at, number) = (self.wave_at.take(), active.number);
        if nodes.iter().any(|node| node.is_live && node.configuration != number) {
            return stored;
        }
        let mut turns = Turns::default();
        turns.configuration = number;
        if !nodes.iter().any(|node| node.configuration == number && node.has(Progress::Waiting)) {
            return turns;
        }
        turns.nodes = if stored.configuration == number { stored.nodes } else { failed(&stored, nodes) };
        let live = Vec::from_iter(nodes.iter().filter(|node| node.is_live));
        let size = wave_size(&turns, nodes, &live);
        if size == 0 || !live.iter().any(|node| node.has(Progress::Waiting)) {
            return turns;
        }
        let start = wave_at.unwrap_or(now + SOAK);
        if !turns.nodes.is_empty() && now < start {
            self.wave_at = Some(start);
            return turns;
        }
        for node in next_wave(&live, size, holdings, &Routers::of(active)) {
            for peer in node.peers(Progress::Waiting) {
                turns.nodes.entry(peer.clone()).or_default().insert(node.node.clone());
            }
        }
        turns
    }

    /// When to call [`Stager::turns`] again even without a new report.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.wave_at
    }
}

/// The turns of an older configuration whose sessions still fail. They stay, also under a peer's new name. Otherwise each
/// further commit would cost another node its routes.
fn failed(stored: &Turns, nodes: &[Participant]) -> BTreeMap<String, BTreeSet<String>> {
    let mut kept = BTreeMap::<_, BTreeSet<_>>::new();
    for node in nodes.iter().filter(|node| node.blocks(Progress::Failing)) {
        let given = Vec::from_iter(stored.nodes.iter().filter(|it| it.1.contains(&node.node)).map(|it| it.0));
        let lost_peer = given.iter().any(|peer| !node.sessions.contains_key(*peer));
        for peer in node.peers(Progress::Failing) {
            let is_edited = nodes.iter().any(|other| other.sessions.get(peer) == Some(&Progress::Waiting));
            if given.contains(&peer) || (lost_peer && (is_edited || node.sessions.len() == 1)) {
                kept.entry(peer.clone()).or_default().insert(node.node.clone());
            }
        }
    }
    kept
}

/// How many nodes the next wave may have: as many as have passed their turn, and none while one has yet to.
fn wave_size(turns: &Turns, nodes: &[Participant], live: &[&Participant]) -> usize {
    let (mut passed, mut has_failure) = (BTreeSet::new(), false);
    for node in nodes {
        for (_, &session) in node.sessions.iter().filter(|it| turns.allows(turns.configuration, it.0, &node.node)) {
            if node.blocks(session) {
                return 0;
            }
            passed.extend((session == Progress::Working).then_some(&node.node));
            has_failure |= session == Progress::Failing;
        }
    }
    // A node died with its session down, and the settings may be the cause. The last connected node does not try them.
    // A drained node is no substitute for it, because it is about to be shut down.
    let serving = live.iter().filter(|node| node.is_counted);
    let connected = serving.filter(|node| node.has(Progress::Waiting) || node.has(Progress::Working)).count();
    passed.len().max(usize::from(!has_failure || connected > 1))
}

/// Names the router of each peer after the first peer that has it.
struct Routers<'a>(BTreeMap<&'a String, &'a String>);

impl<'a> Routers<'a> {
    fn of(active: &'a Configuration) -> Self {
        let reach = Reach::new(&active.content);
        let router = |peer: &Peer<'a>| {
            let first = reach.peers().iter().find(|it| it.resolved.config.has_same_router(&peer.resolved.config))?;
            Some((&peer.accepted.name, &first.accepted.name))
        };
        Self(reach.peers().iter().filter_map(router).collect())
    }

    /// The routers of those sessions of a node that have come this far.
    fn at(&self, node: &'a Participant, progress: Progress) -> BTreeSet<&'a String> {
        node.peers(progress).map(|peer| self.0.get(peer).copied().unwrap_or(peer)).collect()
    }
}

/// An address as one router knows it, or as any router does.
type Route<'a> = (Option<&'a String>, IpAddr);

/// The routes that the node's established sessions carry.
fn routes<'a>(node: &'a Participant, holdings: &Holdings, routers: &Routers<'a>) -> Vec<Route<'a>> {
    let connected = &routers.at(node, Progress::Waiting) | &routers.at(node, Progress::Working);
    let mut routers = Vec::from_iter(connected.into_iter().map(Some));
    routers.extend((!routers.is_empty()).then_some(None));
    let held = |range: &AddressRange| holdings.by_address.range(range.first()..=range.last()).map(|it| *it.0);
    let addresses = holdings.routed.get(&node.node).into_iter().flatten().flat_map(held);
    addresses.flat_map(|address| routers.iter().map(move |router| (*router, address))).collect()
}

/// Picks waiting nodes so that each address keeps a route. A node with the only route to some address goes last.
fn next_wave<'a>(
    live: &[&'a Participant],
    size: usize,
    holdings: &Holdings,
    routers: &Routers<'a>,
) -> Vec<&'a Participant> {
    let mut senders = BTreeMap::<Route<'_>, usize>::new();
    live.iter()
        .flat_map(|node| routes(node, holdings, routers))
        .for_each(|route| *senders.entry(route).or_default() += 1);
    let mut candidates = Vec::from_iter(live.iter().copied().filter(|node| node.has(Progress::Waiting)));
    candidates.sort_by_cached_key(|node| {
        let own = routes(node, holdings, routers);
        // A session without routes proves less than one with routes.
        (!node.is_counted, own.iter().any(|route| route.0.is_none() && senders[route] == 1), own.is_empty(), &node.node)
    });
    // No order of the nodes helps a route with a single sender.
    senders.retain(|_, count| *count > 1);
    // One router's settings prove nothing about another's, so each router also starts with one node.
    let mut places = BTreeMap::<&String, usize>::new();
    live.iter().flat_map(|node| routers.at(node, Progress::Working)).for_each(|it| *places.entry(it).or_default() += 1);
    let can_be_spared = |node: &&'a Participant| {
        let own = routes(node, holdings, routers);
        let has_last_route = own.iter().any(|route| senders.get(route) == Some(&1));
        let edited = routers.at(node, Progress::Waiting);
        if has_last_route || edited.iter().any(|router| places.get(router) == Some(&0)) {
            return false;
        }
        own.into_iter().for_each(|route| _ = senders.entry(route).and_modify(|count| *count -= 1));
        edited.into_iter().for_each(|router| *places.entry(router).or_insert(1) -= 1);
        true
    };
    candidates.into_iter().filter(can_be_spared).take(size).collect()
}

#[cfg(test)]
mod tests;
