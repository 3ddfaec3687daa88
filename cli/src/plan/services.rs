//! Computes how the addresses of each Service change.

use std::collections::BTreeSet;
use std::net::IpAddr;

use gitops::yaml::Place;
use operator_core::address::status::allocation::{Assignment, Grant, Kept, Retiring};
use operator_core::address::{Allocation, ServiceKey};
use operator_core::simulation::{Decision, Outcome};
use serde::Serialize;

use crate::output::list;

/// In the order of the report: the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Lose,
    Move,
    Drain,
    Wait,
    Gain,
    Keep,
}

impl Action {
    pub(super) fn is_disruptive(self) -> bool {
        matches!(self, Self::Lose | Self::Move)
    }
}

#[derive(Debug, Serialize)]
pub(super) struct ServiceChange {
    pub(super) action: Action,
    pub(super) service: String,
    pub(super) before: Vec<IpAddr>,
    pub(super) after: Vec<IpAddr>,
    /// Old addresses that stay beside the new ones for `drainFor`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) retiring: Vec<IpAddr>,
    pub(super) detail: String,
    /// The values or the Gateway that make a Service which has no manifest.
    #[serde(rename = "inferredFrom", skip_serializing_if = "Option::is_none")]
    pub(super) inferred_from: Option<Place>,
}

/// One entry for each Service that lbstack serves before or after.
pub(super) fn compare(before: &Decision, after: &Decision) -> Vec<ServiceChange> {
    let drain_for = after.configuration.as_ref().map(|active| active.content.drain_for().as_secs()).unwrap_or_default();
    let keys: BTreeSet<_> = before.services.keys().chain(after.services.keys()).collect();
    let change = |key| change(key, before.services.get(key), after.services.get(key), drain_for);
    let mut changes: Vec<_> = keys.into_iter().filter_map(change).collect();
    changes.sort_by_key(|change| change.action);
    changes
}

/// The Services that do not get what they ask for.
pub(super) fn waiting(decision: &Decision) -> impl Iterator<Item = &ServiceKey> {
    decision.services.iter().filter(|(_, outcome)| outcome.allocation.waits_for().is_some()).map(|(key, _)| key)
}

/// Whether lbstack is responsible for the addresses in the Service's status.
pub(super) fn is_served(outcome: &Outcome) -> bool {
    grant(outcome).is_some()
        || matches!(&outcome.allocation, Allocation::Waiting(waiting) if waiting.kept != Kept::Untouched)
}

fn change(key: &ServiceKey, old: Option<&Outcome>, new: Option<&Outcome>, drain_for: u64) -> Option<ServiceChange> {
    let is_ours = |outcome: &Outcome| is_served(outcome) || outcome.allocation.waits_for().is_some();
    if !old.is_some_and(is_ours) && !new.is_some_and(is_ours) {
        return None;
    }
    let (before, after) = (old.map(held).unwrap_or_default(), new.map(held).unwrap_or_default());
    let retiring: Vec<_> = new.map(retiring).unwrap_or_default().iter().map(|old| old.held.address).collect();
    let (loses, gains) = (before.iter().any(|old| !after.contains(old)), after.iter().any(|new| !before.contains(new)));
    let is_draining = |outcome: Option<&Outcome>| outcome.and_then(grant).is_some_and(|grant| grant.draining);
    let action = match (loses, gains) {
        (true, true) => Action::Move,
        (true, false) => Action::Lose,
        (false, true) => Action::Gain,
        (false, false) if new.is_some_and(|new| new.allocation.waits_for().is_some()) => Action::Wait,
        (false, false) if is_draining(new) && !is_draining(old) => Action::Drain,
        (false, false) => Action::Keep,
    };
    // A Service that had no address and is gone is of no interest.
    if new.is_none() && before.is_empty() {
        return None;
    }
    let mut detail = new.map_or_else(|| "the Service is deleted or is no longer a LoadBalancer".to_owned(), describe);
    if !retiring.is_empty() {
        detail += &format!("; {} stays for {}", list(&retiring), duration(drain_for));
    }
    Some(ServiceChange { action, service: key.to_string(), before, after, retiring, detail, inferred_from: None })
}

fn describe(outcome: &Outcome) -> String {
    if let Allocation::Waiting(waiting) = &outcome.allocation {
        return format!("{}: {}", waiting.refusal.reason, waiting.refusal.message);
    }
    let Some(grant) = grant(outcome) else { return "lbstack no longer serves this Service".to_owned() };
    if grant.draining {
        let subject = if grant.held.len() > 1 { "at least one is " } else { "" };
        return format!("{subject}in no pool any more; stays until the Service releases it");
    }
    let pools: BTreeSet<_> = grant.held.iter().filter_map(|held| held.pool.as_deref()).collect();
    format!("pool {}", list(pools))
}

fn duration(seconds: u64) -> String {
    if seconds.is_multiple_of(60) { format!("{}m", seconds / 60) } else { format!("{seconds}s") }
}

fn grant(outcome: &Outcome) -> Option<&Grant> {
    match &outcome.allocation {
        Allocation::Keep(grant) | Allocation::Assign(Assignment { grant, .. }) => Some(grant),
        Allocation::LeaveAlone | Allocation::Disown | Allocation::Release(_) | Allocation::Waiting(_) => None,
    }
}

fn retiring(outcome: &Outcome) -> &[Retiring] {
    if let Allocation::Waiting(waiting) = &outcome.allocation {
        &waiting.retiring
    } else {
        grant(outcome).map_or(&[], |grant| &grant.retiring)
    }
}

/// The addresses in the status, without those that are about to go.
fn held(outcome: &Outcome) -> Vec<IpAddr> {
    let stays = |address: &IpAddr| retiring(outcome).iter().all(|old| old.held.address != *address);
    outcome.addresses.iter().copied().filter(stays).collect()
}
