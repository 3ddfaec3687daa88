//! `rollout: Guarded`: holds back a configuration under which an address loses a subnet or a router, or a peer has no node.
//!
//! The outcome decides, and a cause only improves the message. Each subnet and router counts on its own, because each may
//! have its own clients. The guard ignores what the speakers announce at the moment, because missing pods and sessions
//! will return. Only a withdrawal that the commit states outright passes (module `outright`).

use super::accept::without_holders;
use super::{Evaluation, approval};
use crate::address::input::request::serves_class;
use crate::address::{Holdings, ServiceKey};
use crate::reach::{Comparison, Node, NodeState, Peer, Reach, SpeakerNodes};
use crate::stack::children::daemonset;
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crate::text::{listed, listed_with};
use crds::condition::{self, ConditionType, Reason};
use crds::configuration::Content;
use crds::stack::Rollout;
use resolved::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

mod outright;

/// A change that the guard holds back unless it is approved.
#[derive(Debug)]
pub struct Hold {
    /// The value of `spec.approved` that lets the change through.
    pub id: String,
    /// The change has that value.
    pub is_approved: bool,
    /// What the change would do, as phrases that follow the subject "it".
    pub reasons: Vec<String>,
}

/// The cluster that a change meets.
#[derive(Clone, Copy, Debug)]
pub struct Surroundings<'a> {
    /// The addresses of the Services.
    pub holdings: &'a Holdings,
    /// The nodes with a speaker, before and after the change; `None` if the nodes are unknown.
    pub nodes: Option<[&'a [&'a Node]; 2]>,
    /// The guard already holds a change back. A drain or a reboot must not make it look like the replacement of a node.
    pub is_held: bool,
}

/// Keeps the `active` configuration if the evaluated one would withdraw an address by mistake.
///
/// `nodes` are those that could run a speaker. Only those that run one now have `interfaces`.
pub fn apply(evaluation: &mut Evaluation, stack: &Stack, active: &Content, holdings: &Holdings, nodes: &[Node]) {
    let before = Vec::from_iter(nodes.iter().filter(|node| node.interfaces.is_some()));
    let after = match &evaluation.spec {
        Some(spec) => Node::with_speaker(nodes, &daemonset::settings(spec)),
        None => before.clone(),
    };
    let keeps_speakers = after.iter().filter(|node| node.interfaces.is_some()).count() == before.len();
    if keeps_speakers && evaluation.content.as_ref() == Some(active) {
        return;
    }
    let validity = condition::get(&stack.status.conditions, ConditionType::ConfigurationValid);
    let is_held = validity.is_some_and(|it| it.reason == Reason::WouldWithdraw.as_str());
    let hold = check(evaluation, active, Surroundings { holdings, nodes: Some([&before, &after]), is_held });
    if let Some(Hold { id, is_approved: false, reasons }) = hold {
        let reasons = listed_with(&reasons, ". It ");
        let why = format!("holds back a change that {reasons}. Correct that, or set spec.approved to {id}");
        let error = ValidationError::new(stack.title(), "spec.rollout", Reason::WouldWithdraw, why);
        // The rest of the commit may add the missing path.
        evaluation.hold(active, error.with_value("Guarded").between_objects());
    }
}

/// The hold that replacing `active` by the evaluated configuration meets, if any.
#[must_use]
pub fn check(evaluation: &Evaluation, active: &Content, cluster: Surroundings<'_>) -> Option<Hold> {
    let wanted = evaluation.content.as_ref().filter(|wanted| wanted.rollout == Rollout::Guarded)?;
    let change = Change { old: Reach::new(active), new: Reach::new(wanted), cluster };
    // A node that is down will return, so its addresses count. Until then it cannot take those of other nodes.
    let mut reasons = change.withdrawals(|_| true, "");
    let mut nodes = cluster.nodes.into_iter().flatten().flatten();
    if reasons.is_empty() && nodes.any(|node| node.state == NodeState::Down) {
        reasons = change.withdrawals(|node| node.state != NodeState::Down, " while some nodes are down");
    }
    reasons.extend(change.abandoned_peers());
    if reasons.is_empty() {
        return None;
    }
    // One value of `spec.approved` must satisfy both guards.
    let id = evaluation
        .approval
        .as_ref()
        .map_or_else(|| own_id(evaluation, [active, wanted]), |approval| approval.id.clone());
    let is_approved = evaluation.spec.as_ref().and_then(|spec| spec.approved.as_deref()).map(str::trim) == Some(&id);
    Some(Hold { id, is_approved, reasons })
}

/// A configuration may not record the speakers' placement. If nothing else changes, the ID covers the new placement, or
/// one approval would let all later ones through.
fn own_id(evaluation: &Evaluation, change: [&Content; 2]) -> String {
    let [old, mut new] = change.map(without_holders);
    let losses = Vec::from_iter((old == new).then_some(approval::Loss::Placement));
    new.speaker_placement = evaluation.spec.as_ref().map(|spec| (&daemonset::settings(spec)).into());
    approval::id([old, new], &losses)
}

struct Change<'a> {
    old: Reach<'a>,
    new: Reach<'a>,
    cluster: Surroundings<'a>,
}

impl Change<'_> {
    /// One phrase for each cause, with the addresses that it withdraws from the nodes for which `counts` holds.
    fn withdrawals(&self, counts: impl Fn(&Node) -> bool, when: &str) -> Vec<String> {
        let Surroundings { holdings, nodes, is_held } = self.cluster;
        let [before, after] =
            [0, 1].map(|side| nodes.map(|it| Vec::from_iter(it[side].iter().copied().filter(|node| counts(node)))));
        let old = SpeakerNodes::new(&self.old, before.as_deref());
        let new = SpeakerNodes::new(&self.new, after.as_deref());
        let comparison = Comparison::new(&old, &new);
        let mut found = BTreeMap::<String, (BTreeMap<IpAddr, &ServiceKey>, BTreeSet<String>)>::new();
        for (&address, services) in &holdings.by_address {
            let [former, holders] = [&self.old, &self.new].map(|reach| self.served(reach, services));
            for loss in &*comparison.losses(address, [&former, &holders]) {
                // A node that is being replaced may take its own subnet or router with it, but not the last one. The kernel
                // answers for a node's own address, whichever interfaces the advertisements select.
                let needs_only_one = (loss.retires_nodes && !is_held) || holdings.node_addresses.contains(&address);
                if (loss.remaining.is_empty() || !needs_only_one)
                    && !loss.gains_own_subnet
                    && !outright::is_stated(&self.old, &self.new, address, loss)
                {
                    let cause = comparison.cause(address, [&former, &holders], loss);
                    let (addresses, places) = found.entry(cause).or_default();
                    addresses.extend(former.first().map(|(service, _)| (address, *service)));
                    places.insert(loss.place.clone());
                }
            }
        }
        let phrase = |(cause, (addresses, places)): (String, (BTreeMap<_, _>, BTreeSet<_>))| {
            let addresses =
                Vec::from_iter(addresses.iter().map(|(address, service)| format!("{address} of {service}")));
            format!("would withdraw {} from {}{when}: {cause}", listed(&addresses), listed(&Vec::from_iter(places)))
        };
        found.into_iter().map(phrase).collect()
    }

    /// The Services whose class a configuration serves, with their labels.
    fn served<'k>(&self, reach: &Reach<'_>, services: &'k [ServiceKey]) -> Vec<(&'k ServiceKey, Labels)> {
        let Holdings { classes, labels, .. } = self.cluster.holdings;
        let served = services.iter().filter(|key| serves_class(classes.get(key).map(String::as_str), reach.class()));
        served.map(|key| (key, labels.get(key).cloned().unwrap_or_default())).collect()
    }

    /// One phrase for each peer that loses its last node. A node that is down or being drained may be about to be
    /// replaced, so its peer is free to select the next one.
    fn abandoned_peers(&self) -> Vec<String> {
        let Some([before, after]) = self.cluster.nodes else { return Vec::new() };
        let serving = Vec::from_iter(before.iter().copied().filter(|it| it.state == NodeState::Serving));
        let (old, new) = (SpeakerNodes::new(&self.old, Some(&serving)), SpeakerNodes::new(&self.new, Some(after)));
        let abandoned = |peer: &Peer<'_>| {
            // Where each node has its own peer for one router, the peers of the other nodes do not continue this one.
            let (same, others): (Vec<_>, Vec<_>) =
                self.new.successors(peer).partition(|it| it.resolved.config.has_same_endpoints(&peer.resolved.config));
            let successors = if same.is_empty() { others } else { same };
            let causes: Option<Vec<_>> = successors.into_iter().map(|it| new.why_no_session(it)).collect();
            let cause = causes.filter(|_| !outright::deletes(&self.old, &self.new, peer))?.pop()?;
            Some(format!("would end all sessions with peer {}: {cause}", peer.name()))
        };
        self.old.peers().iter().filter(|peer| old.why_no_session(peer).is_none()).filter_map(abandoned).collect()
    }
}

#[cfg(test)]
mod tests;
