//! The addresses that Services keep but that are no longer announced.
//!
//! The plan follows what a commit can change: advertisements, selectors and peers. It assumes that the nodes are healthy
//! and that the Services have endpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::LazyLock;

use crds::configuration::Content;
use crds::ip_address_pool::Advertise;
use crds::stack::SpeakersSpec;
pub(super) use operator_core::reach::Node;
use operator_core::reach::{Announcers, Reach, Way};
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
    pub(super) fn new(decision: &Decision, nodes: &'a [Node], are_running: bool) -> Self {
        Self { are_running, nodes: (!nodes.is_empty()).then(|| Node::with_speaker(nodes, &speaker_settings(decision))) }
    }
}

pub(super) fn speaker_settings(decision: &Decision) -> SpeakersSpec {
    decision.evaluation.spec.as_ref().map(daemonset::settings).unwrap_or_default()
}

#[derive(Debug, Serialize)]
pub(super) struct Withdrawal {
    pub(super) address: IpAddr,
    pub(super) services: Vec<String>,
    /// The ways by which it is no longer announced: `layer 2`, `peer NAME`.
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
    let (ways_before, ways_after) = (ways(before, &reach_before, old), ways(after, &reach_after, new));
    let (mut withdrawn, nothing) = (BTreeMap::new(), BTreeSet::new());
    // A node's own address works without an announcement.
    let is_of_node = |address| before.node_addresses.contains(address) || after.node_addresses.contains(address);
    for (key, outcome) in &after.services {
        for address in outcome.addresses.iter().filter(|address| !is_of_node(address)) {
            let remaining = ways_after.get(address).unwrap_or(&nothing);
            // The list of sessions shows a removed peer. Its addresses are listed only if no peer gets them any more.
            let is_replaced = |way: &Way<'_>| {
                matches!(way, Way::Peer(name) if reach_after.peer(name).is_none())
                    && remaining.iter().any(|way| *way != Way::Layer2)
            };
            let lost =
                ways_before.get(address).unwrap_or(&nothing).difference(remaining).filter(|way| !is_replaced(way));
            let from: Vec<_> = lost.map(Way::to_string).collect();
            if !from.is_empty() {
                let (remaining, reason) =
                    (remaining.iter().map(Way::to_string).collect(), reason(*address, outcome, &reach_after, new));
                let withdrawal = Withdrawal { address: *address, services: Vec::new(), from, remaining, reason };
                withdrawn.entry(*address).or_insert(withdrawal).services.push(key.to_string());
            }
        }
    }
    withdrawn.into_values().collect()
}

/// The content of the configuration; empty if there is none.
pub(super) fn content_of(decision: &Decision) -> &Content {
    static NONE: LazyLock<Content> = LazyLock::new(Content::default);
    decision.configuration.as_ref().map_or(&*NONE, |configuration| &configuration.content)
}

/// How each held address is announced.
fn ways<'a>(decision: &Decision, reach: &Reach<'a>, speakers: &Speakers<'_>) -> BTreeMap<IpAddr, BTreeSet<Way<'a>>> {
    let mut holders: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (key, outcome) in decision.services.iter().filter(|(_, outcome)| speakers.are_running && is_served(outcome)) {
        for address in &outcome.addresses {
            holders.entry(*address).or_default().push((key, Labels::from_iter(outcome.labels.clone())));
        }
    }
    let mut announcers = Announcers::new(reach, speakers.nodes.as_deref());
    holders.into_iter().map(|(address, holders)| (address, announcers.ways(address, &holders))).collect()
}

fn reason(address: IpAddr, outcome: &Outcome, reach: &Reach<'_>, speakers: &Speakers<'_>) -> String {
    match reach.pool(address) {
        _ if !speakers.are_running => "there are no speakers without a stack".to_owned(),
        None => "it is in no pool".to_owned(),
        Some(_) if !is_served(outcome) => "lbstack no longer serves the Service's class".to_owned(),
        Some(pool) if pool.spec.advertise == Some(Advertise::None) => format!("pool {} has advertise: None", pool.name),
        Some(pool) if reach.advertisements(address, &[Labels::from_iter(outcome.labels.clone())]).is_empty() => {
            format!("no advertisement selects pool {} and this Service", pool.name)
        }
        Some(pool) => format!("no advertisement of pool {} has a matching node, interface or peer", pool.name),
    }
}
