//! `rollout: Guarded`: holds back a configuration that selects an announced address, but leaves it without a node, an
//! interface or a peer.
//!
//! Each protocol counts on its own, because clients behind a router get nothing from ARP. Removing a peer or an
//! advertisement is deliberate, so only a path that the change breaks or adds is a reason to hold it back.

use super::accept::without_holders;
use super::{Evaluation, approval};
use crate::address::{Holdings, ServiceKey};
use crate::reach::{Announcers, Node, Reach, Way};
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crate::text::{listed, listed_with};
use crds::condition::{self, ConditionType, Reason};
use crds::configuration::Content;
use crds::speaker::Protocol;
use crds::stack::Rollout;
use resolved::Family;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Keeps the `active` configuration if the evaluated one would withdraw an address by mistake.
///
/// `nodes` are those that could run a speaker. Only those that run one now have `interfaces`.
pub fn apply(evaluation: &mut Evaluation, stack: &Stack, active: &Content, holdings: &Holdings, nodes: &[Node]) {
    let Some(wanted) = evaluation.content.as_ref().filter(|wanted| wanted.rollout == Rollout::Guarded) else { return };
    let before = Vec::from_iter(nodes.iter().filter(|node| node.interfaces.is_some()));
    let after = match &evaluation.spec {
        Some(spec) => Node::with_speaker(nodes, &spec.speakers.clone().unwrap_or_default()),
        None => before.clone(),
    };
    if wanted == active && after.iter().filter(|node| node.interfaces.is_some()).count() == before.len() {
        return;
    }
    // A failover or a restart of the Service's pods must not let a change through that is being held back.
    let validity = condition::get(&stack.status.conditions, ConditionType::ConfigurationValid);
    let is_held = validity.is_some_and(|it| it.reason == Reason::WouldWithdraw.as_str());
    let unannounced = BTreeSet::from_iter(holdings.unannounced.iter().filter(|_| !is_held).map(|it| it.address));
    let announced = holdings.by_address.iter().filter(|(address, _)| !unannounced.contains(address));
    let found = withdrawals((active, &before), (wanted, &after), announced, holdings);
    if found.is_empty() {
        return;
    }
    // One value of `spec.approved` must satisfy both guards.
    let own_id = || approval::id([active, wanted].map(without_holders), &[]);
    let id = evaluation.approval.as_ref().map_or_else(own_id, |approval| approval.id.clone());
    if evaluation.spec.as_ref().and_then(|spec| spec.approved.as_deref()).map(str::trim) != Some(&id) {
        let why = format!(
            "holds back a change that {}. Correct that, or set spec.approved to {id}",
            listed_with(&found, ". It ")
        );
        let error = ValidationError::new(stack.title(), "spec.rollout", Reason::WouldWithdraw, why);
        // The rest of the commit may add the missing path.
        evaluation.hold(active, error.with_value("Guarded").between_objects());
    }
}

/// One phrase for each cause, with the addresses that it withdraws.
fn withdrawals<'h>(
    (active, before): (&Content, &[&Node]),
    (wanted, after): (&Content, &[&Node]),
    announced: impl Iterator<Item = (&'h IpAddr, &'h Vec<ServiceKey>)>,
    holdings: &Holdings,
) -> Vec<String> {
    let (old_reach, new_reach) = (Reach::new(active), Reach::new(wanted));
    let (mut old, mut new) = (Announcers::new(&old_reach, Some(before)), Announcers::new(&new_reach, Some(after)));
    let mut found = BTreeMap::<String, Vec<String>>::new();
    for (&address, services) in announced {
        let labels = Vec::from_iter(services.iter().map(|key| holdings.labels.get(key).cloned().unwrap_or_default()));
        let holders = Vec::from_iter(services.iter().zip(labels.iter().cloned()));
        let (had, has) = (old.ways(address, &holders), new.ways(address, &holders));
        let uses = |ways: &BTreeSet<Way<'_>>, protocol| ways.iter().any(|way| way.protocol() == protocol);
        for protocol in [Protocol::Layer2, Protocol::Bgp].into_iter().filter(|it| uses(&had, *it) && !uses(&has, *it)) {
            let known = old.obstacles(address, &holders, protocol);
            let mut causes = &new.obstacles(address, &holders, protocol) - &known;
            let family = Family::of(address);
            let keeps_peer = had.iter().any(|way| matches!(way, Way::Peer(name) if new_reach.peer(name).is_some()));
            let selecting =
                new_reach.advertisements(address, &labels).into_iter().filter(|it| it.protocol() == protocol);
            let peerless = selecting.filter(|it| keeps_peer && new_reach.paths(it, family).next().is_none());
            causes.extend(peerless.map(|it| format!("{it} has no peer that gets {family} routes")));
            if let Some((cause, service)) = causes.pop_first().zip(services.first()) {
                found.entry(cause).or_default().push(format!("{address} of {service}"));
            }
        }
    }
    found.into_iter().map(|(cause, addresses)| format!("would withdraw {}: {cause}", listed(&addresses))).collect()
}

#[cfg(test)]
mod tests;
