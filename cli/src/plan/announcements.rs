//! The addresses that Services keep but that are no longer announced.
//!
//! The plan follows what a commit can change: advertisements, selectors and peers. It assumes that the nodes are healthy
//! and that the Services have endpoints.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::LazyLock;

use crds::configuration::Content;
use crds::ip_address_pool::Advertise;
use crds::speaker::Protocol;
use crds::stack::SpeakersSpec;
use operator_core::address::ServiceKey;
pub(super) use operator_core::reach::Node;
use operator_core::reach::{Announcers, Comparison, Holders, Reach, SpeakerNodes, Way};
use operator_core::simulation::{Decision, Outcome};
use operator_core::stack::children::daemonset;
use resolved::Labels;
use serde::Serialize;

use super::services::is_served;

/// The speakers under one configuration.
pub(super) struct Speakers<'a> {
    pub(super) are_running: bool,
    /// The nodes that they run on; `None` if the nodes are unknown.
    pub(super) nodes: Option<Vec<&'a Node>>,
}

impl<'a> Speakers<'a> {
    pub(super) fn before_and_after(decisions: [&Decision; 2], nodes: &'a [Node]) -> [Self; 2] {
        let selected = decisions.map(|decision| Node::with_speaker(nodes, &speaker_settings(decision)));
        // A selected node that has no report beside the others runs no speaker, usually because of a taint.
        let has_reports = nodes.iter().any(|node| node.interfaces.is_some());
        let idle = selected[0].iter().copied().filter(|node| has_reports && node.interfaces.is_none());
        let idle = Vec::from_iter(idle.map(|node| &node.name));
        selected.map(|mut selected| {
            selected.retain(|node| !idle.contains(&&node.name));
            Self { are_running: true, nodes: (!nodes.is_empty()).then_some(selected) }
        })
    }
}

pub(super) fn speaker_settings(decision: &Decision) -> SpeakersSpec {
    decision.evaluation.spec.as_ref().map(daemonset::settings).unwrap_or_default()
}

#[derive(Debug, Serialize)]
pub(super) struct Withdrawal {
    pub(super) address: IpAddr,
    pub(super) services: Vec<String>,
    /// The ways by which it is no longer announced: `layer 2`, `peer NAME`. If layer 2 remains elsewhere, both lists
    /// have `layer 2 on subnet CIDR` or `layer 2 on interface NAME` instead.
    pub(super) from: Vec<String>,
    /// The ways by which it is announced afterwards.
    pub(super) remaining: Vec<String>,
    pub(super) reason: String,
}

pub(super) fn compare(
    (before, old): (&Decision, &Speakers<'_>),
    (after, new): (&Decision, &Speakers<'_>),
) -> Vec<Withdrawal> {
    let (reach_before, reach_after) = (Reach::new(content_of(before)), Reach::new(content_of(after)));
    let nodes_before = SpeakerNodes::new(&reach_before, old.nodes.as_deref());
    let nodes_after = SpeakerNodes::new(&reach_after, new.nodes.as_deref());
    let comparison = Comparison::new(&nodes_before, &nodes_after);
    let (held, mut withdrawn) = ([holders(before, old), holders(after, new)], BTreeMap::new());
    // A node's own address works without an announcement.
    let is_of_node = |address| before.node_addresses.contains(address) || after.node_addresses.contains(address);
    for (key, outcome) in &after.services {
        for address in outcome.addresses.iter().filter(|address| !is_of_node(address)) {
            let holders = held.each_ref().map(|it| it.get(address).map_or(&[][..], Vec::as_slice));
            let reason = || reason(*address, (key, outcome), (&reach_after, &comparison.new), new);
            if let Some(withdrawal) = withdrawal(&comparison, &reach_after, *address, holders, reason) {
                withdrawn.entry(*address).or_insert(withdrawal).services.push(key.to_string());
            }
        }
    }
    withdrawn.into_values().collect()
}

/// What an address loses. `reason` explains the loss of a whole way.
fn withdrawal(
    comparison: &Comparison<'_>,
    after: &Reach<'_>,
    address: IpAddr,
    holders: [&Holders<'_>; 2],
    reason: impl FnOnce() -> String,
) -> Option<Withdrawal> {
    let (had, has) =
        (comparison.old.announcement(address, holders[0]), comparison.new.announcement(address, holders[1]));
    let losses = comparison.losses(address, holders);
    // The list of sessions shows a removed peer. Its addresses are listed only if no peer gets them any more, or if its
    // router stays under another name and loses them.
    let is_replaced = |way: &&Way<'_>| {
        let mut lost_peers = losses.iter().flat_map(|loss| &loss.paths).filter_map(|path| path.peer);
        matches!(way, Way::Peer(name) if after.peer(name).is_none())
            && has.ways.iter().any(|way| *way != Way::Layer2)
            && !lost_peers.any(|peer| Way::Peer(peer.name()) == **way && after.successors(peer).next().is_some())
    };
    let mut from = Vec::from_iter(had.ways.difference(&has.ways).filter(|way| !is_replaced(way)).map(Way::to_string));
    let subnets =
        Vec::from_iter(losses.iter().filter(|it| it.protocol == Protocol::Layer2 && !it.remaining.is_empty()));
    let on = |place: &String| format!("{} on {place}", Way::Layer2);
    from.extend(subnets.iter().map(|loss| on(&loss.place)));
    let (remaining, reason) = match subnets.first() {
        None if from.is_empty() => return None,
        None => (has.ways.iter().map(Way::to_string).collect(), reason()),
        Some(loss) => {
            let peers = has.ways.iter().filter(|way| **way != Way::Layer2).map(Way::to_string);
            (loss.remaining.iter().map(on).chain(peers).collect(), comparison.cause(address, holders, loss))
        }
    };
    Some(Withdrawal { address, services: Vec::new(), from, remaining, reason })
}

/// The content of the configuration; empty if there is none.
pub(super) fn content_of(decision: &Decision) -> &Content {
    static NONE: LazyLock<Content> = LazyLock::new(Content::default);
    decision.configuration.as_ref().map_or(&*NONE, |configuration| &configuration.content)
}

/// The Services for which the speakers announce each address.
fn holders<'a>(decision: &'a Decision, speakers: &Speakers<'_>) -> BTreeMap<IpAddr, Vec<(&'a ServiceKey, Labels)>> {
    let mut holders: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (key, outcome) in decision.services.iter().filter(|(_, outcome)| speakers.are_running && is_served(outcome)) {
        for address in &outcome.addresses {
            holders.entry(*address).or_default().push((key, Labels::from_iter(outcome.labels.clone())));
        }
    }
    holders
}

fn reason(
    address: IpAddr,
    (key, outcome): (&ServiceKey, &Outcome),
    (reach, announcers): (&Reach<'_>, &Announcers<'_>),
    speakers: &Speakers<'_>,
) -> String {
    let holder = [(key, Labels::from_iter(outcome.labels.clone()))];
    match reach.pool(address) {
        _ if !speakers.are_running => "the stack is deleted".to_owned(),
        None => "it is in no pool".to_owned(),
        Some(_) if !is_served(outcome) => "lbstack no longer serves the Service's class".to_owned(),
        Some(pool) if pool.spec.advertise == Some(Advertise::None) => format!("pool {} has advertise: None", pool.name),
        Some(pool) if announcers.announcement(address, &holder).advertisements.is_empty() => {
            format!("no advertisement selects pool {} and this Service", pool.name)
        }
        Some(pool) => format!("no advertisement of pool {} has a matching node, interface or peer", pool.name),
    }
}
