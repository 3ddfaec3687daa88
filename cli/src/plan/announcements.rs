//! The addresses that Services keep but that are no longer announced.
//!
//! The plan follows what a commit can change: advertisements, selectors and peers. It assumes that the nodes are healthy
//! and that the Services have endpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::LazyLock;

use crds::configuration::Content;
use crds::ip_address_pool::Advertise;
use crds::names::label;
use crds::selector::any_matches;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use operator_core::simulation::{Decision, Outcome};
use operator_core::stack::children::api_server::service_key;
use serde::Serialize;

use super::services::is_served;
use crate::coverage::Coverage;
use crate::desired::Labels;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) labels: Labels,
    /// `None` unless its speaker has reported them.
    pub(super) interfaces: Option<Vec<String>>,
}

/// The nodes that run a speaker under one configuration.
pub(super) struct Speakers<'a> {
    pub(super) are_running: bool,
    /// `None` if the nodes are unknown.
    pub(super) nodes: Option<Vec<&'a Node>>,
}

impl<'a> Speakers<'a> {
    pub(super) fn new(decision: &Decision, nodes: &'a [Node], are_running: bool) -> Self {
        let spec = decision.evaluation.spec.as_ref().and_then(|spec| spec.speakers.clone()).unwrap_or_default();
        let runs_speaker = |node: &&Node| {
            let is_selected =
                spec.node_selector.iter().flatten().all(|(key, value)| node.labels.get(key) == Some(value));
            is_selected && (spec.control_plane != Some(false) || !node.labels.contains_key(label::CONTROL_PLANE))
        };
        let nodes = (!nodes.is_empty()).then(|| nodes.iter().filter(runs_speaker).collect());
        Self { are_running, nodes }
    }

    /// Whether some node may announce and matches all these lists of selectors and one of the interfaces.
    fn any(&self, ignores_exclude_label: bool, selectors: &[&[LabelSelector]], interfaces: &[String]) -> bool {
        let fits = |node: &&Node| {
            let has_interface =
                |own: &Vec<String>| interfaces.is_empty() || own.iter().any(|name| interfaces.contains(name));
            (ignores_exclude_label || !node.labels.contains_key(label::EXCLUDE_FROM_LOAD_BALANCERS))
                && selectors.iter().all(|selectors| any_matches(selectors, &node.labels))
                && node.interfaces.as_ref().is_none_or(has_interface)
        };
        self.are_running && self.nodes.as_ref().is_none_or(|nodes| nodes.iter().any(fits))
    }
}

/// A way by which the network learns of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Way<'a> {
    Layer2,
    Peer(&'a str),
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
    let (coverage_before, coverage_after) = (Coverage::new(content_of(before)), Coverage::new(content_of(after)));
    let (ways_before, ways_after) = (ways(before, &coverage_before, old), ways(after, &coverage_after, new));
    let peers: Vec<_> = coverage_after.content.bgp_peers.iter().map(|peer| Way::Peer(&peer.name)).collect();
    let (mut withdrawn, nothing) = (BTreeMap::new(), BTreeSet::new());
    // A node's own address works without an announcement.
    let is_of_node = |address| before.node_addresses.contains(address) || after.node_addresses.contains(address);
    for (key, outcome) in &after.services {
        for address in outcome.addresses.iter().filter(|address| !is_of_node(address)) {
            let remaining = ways_after.get(address).unwrap_or(&nothing);
            // The list of sessions shows a removed peer. Its addresses are listed only if no peer gets them any more.
            let is_replaced = |way: &Way<'_>| {
                *way != Way::Layer2 && !peers.contains(way) && remaining.iter().any(|way| *way != Way::Layer2)
            };
            let lost =
                ways_before.get(address).unwrap_or(&nothing).difference(remaining).filter(|way| !is_replaced(way));
            let from: Vec<_> = lost.map(name).collect();
            if !from.is_empty() {
                let (remaining, reason) =
                    (remaining.iter().map(name).collect(), reason(*address, outcome, &coverage_after, new));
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

fn name(way: &Way<'_>) -> String {
    match way {
        Way::Layer2 => "layer 2".to_owned(),
        Way::Peer(name) => format!("peer {name}"),
    }
}

/// How each held address is announced.
fn ways<'a>(
    decision: &Decision,
    coverage: &Coverage<'a>,
    speakers: &Speakers<'_>,
) -> BTreeMap<IpAddr, BTreeSet<Way<'a>>> {
    let content = coverage.content;
    let mut ways: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    // Whether any node fits depends only on the advertisement and the way, and there may be many nodes and Services.
    let mut fitting = BTreeMap::new();
    let api_server = content.api_server.as_ref().map(|settings| service_key(&settings.namespace));
    for (key, outcome) in decision.services.iter().filter(|(_, outcome)| is_served(outcome)) {
        let ignores_label = content.speakers.ignore_exclude_label || api_server.as_ref() == Some(key);
        for address in outcome.addresses.iter().copied() {
            let layer2 = coverage.layer2(address, &outcome.labels).into_iter();
            let layer2 = layer2.map(|found| {
                (&found.name, Way::Layer2, [&found.spec.node_selectors[..], &[]], &found.spec.interfaces[..])
            });
            let bgp = coverage.bgp(address, &outcome.labels).into_iter().flat_map(|found| {
                let peers = coverage.peers(found, address).into_iter();
                peers.map(move |peer| {
                    let selectors = [&found.spec.node_selectors[..], &peer.spec.node_selectors[..]];
                    (&found.name, Way::Peer(&peer.name), selectors, &[][..])
                })
            });
            for (advertisement, way, selectors, interfaces) in layer2.chain(bgp) {
                let fits = || speakers.any(ignores_label, &selectors, interfaces);
                if *fitting.entry((advertisement, way, ignores_label)).or_insert_with(fits) {
                    ways.entry(address).or_default().insert(way);
                }
            }
        }
    }
    ways
}

fn reason(address: IpAddr, outcome: &Outcome, coverage: &Coverage<'_>, speakers: &Speakers<'_>) -> String {
    let labels = &outcome.labels;
    match coverage.pool(address) {
        _ if !speakers.are_running => "there are no speakers without a stack".to_owned(),
        None => "it is in no pool".to_owned(),
        Some(_) if !is_served(outcome) => "lbstack no longer serves the Service's class".to_owned(),
        Some(pool) if pool.spec.advertise == Some(Advertise::None) => format!("pool {} has advertise: None", pool.name),
        Some(pool) if coverage.layer2(address, labels).is_empty() && coverage.bgp(address, labels).is_empty() => {
            format!("no advertisement selects pool {} and this Service", pool.name)
        }
        Some(pool) => format!("no advertisement of pool {} has a matching node, interface or peer", pool.name),
    }
}
