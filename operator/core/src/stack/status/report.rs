//! Builds the stack's status from the report of a reconciliation.
//!
//! The same report gives the same status, and a timestamp changes only with the state that it describes, so an
//! unchanged status is never written again.

use crate::address::Holdings;
use crate::stack::children::inventory::Inventory;
use crate::stack::key_names::KeyNames;
use crate::stack::status::degraded;
use crate::stack::status::kstatus::{Debouncer, KstatusUpdate, Ready, StackState};
use crate::stack::status::update::{ConditionUpdate, StepOutcome};
use crate::time::Now;
use crds::condition::{self, ConditionType, Reason, condition};
use crds::configuration::{AcceptedPool, Configuration, Content};
use crds::stack_status::{
    ActiveConfiguration, HistoryEntry, LoadBalancerStackStatus, PeerStatus, PoolStatus, Source, Step, Summary,
};
use crds::status::LIST_CAP;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use std::time::Instant;

/// How many configurations the history holds.
const HISTORY: usize = 5;
/// The maximum length of a condition's message, in bytes. The API allows 32 KiB.
const LONGEST_MESSAGE: usize = 8_192;

/// Everything that a reconciliation reports about a stack.
#[derive(Clone, Debug)]
pub struct Report<'a> {
    /// The stack's generation.
    pub generation: i64,
    /// Its `requestedAt` annotation.
    pub requested_at: Option<&'a str>,
    /// The overall state.
    pub stack_state: StackState,
    /// A known cause, such as a quota, keeps pods of speakers from starting, so a change may never end.
    pub has_obstacle: bool,
    /// The result of [`super::conditions::is_failing`].
    pub is_failing: bool,
    /// How the user's file names the stack's fields.
    pub keys: KeyNames,
    /// The result of [`degraded::summary`].
    pub warning_summary: String,
    /// The steps, in order. An empty list leaves the steps in the status unchanged.
    pub steps: Vec<StepOutcome>,
    /// The other conditions, in the order in which they appear in the status.
    pub condition_updates: Vec<(ConditionType, ConditionUpdate)>,
    /// The active configuration.
    pub configuration: Option<&'a Configuration>,
    /// The held addresses, or `None` while they are unknown.
    pub holdings: Option<&'a Holdings>,
    /// The numbers of ready and desired speakers, such as `2/3`.
    pub speakers: Option<String>,
    /// The nodes of the warning `NodeDown`.
    pub nodes_down: Vec<String>,
    /// Whether the install lacks the privilege for node rules.
    pub lacks_net_admin: bool,
    /// The active peers.
    pub peers: Vec<PeerStatus>,
    /// The numbers of established and desired sessions, such as `2/2`.
    pub sessions: Option<String>,
    /// The commit that the stack came from, or `None` without Flux.
    pub source: Option<Source>,
    /// The objects that were created for the stack.
    pub inventory: Inventory,
}

/// Returns the desired status, and when to evaluate again even without a watch event.
#[must_use]
pub fn status(
    before: &LoadBalancerStackStatus,
    report: &Report<'_>,
    debounce: &mut Debouncer,
    now: Now,
) -> (LoadBalancerStackStatus, Option<Instant>) {
    let kstatus = kstatus(before, report, debounce, now.instant);
    let mut status = before.clone();
    if matches!(report.stack_state, StackState::Good(_)) {
        status.last_ready_generation = Some(report.generation);
    }
    // While this field lags, kstatus ignores the conditions, and `helm --wait` would not say what it has waited for.
    if kstatus.is_observed || kstatus.ready.is_some() || report.has_obstacle {
        status.observed_generation = Some(report.generation);
    }
    status.conditions = conditions(before, report, &kstatus, now.wall);
    if !report.condition_updates.contains(&(ConditionType::Degraded, ConditionUpdate::Unchanged)) {
        status.lacks_net_admin = report.lacks_net_admin;
        status.nodes_down = report.nodes_down.iter().take(LIST_CAP).cloned().collect();
    }
    if let Some(token) = report.requested_at {
        status.last_handled_reconcile_at = Some(token.to_owned());
    }
    if let StackState::NotActive(_) = report.stack_state {
        return (status, kstatus.look_again);
    }
    if !report.steps.is_empty() {
        status.steps = report.steps.iter().map(|outcome| step(before, outcome, &report.keys, now.wall)).collect();
    }
    status.source.clone_from(&report.source);
    status.inventory = report.inventory.write();
    if let Some(configuration) = report.configuration {
        set_configuration(&mut status, configuration, report, now.wall);
    }
    (status, kstatus.look_again)
}

/// A failure in the present status counts only if it is that of the same change.
fn kstatus(
    before: &LoadBalancerStackStatus,
    report: &Report<'_>,
    debounce: &mut Debouncer,
    now: Instant,
) -> KstatusUpdate {
    let of_this_generation = |type_| {
        condition::get(&before.conditions, type_).filter(|found| found.observed_generation == Some(report.generation))
    };
    let number = report.configuration.map(|configuration| configuration.number);
    let was_stalled = of_this_generation(ConditionType::Stalled).is_some();
    let was_exceeded = before.configuration.as_ref().map(|shown| shown.number) == number
        && of_this_generation(ConditionType::Reconciling)
            .is_some_and(|found| found.reason == Reason::ProgressDeadlineExceeded.as_str());

    debounce.follow(report.generation, number);
    let mut update = debounce.show(&report.stack_state, ready(before), was_stalled, now);
    debounce.apply_deadline(&mut update, report.is_failing, was_exceeded, now);
    update
}

/// The status of the `Ready` condition.
#[must_use]
pub fn ready(status: &LoadBalancerStackStatus) -> Ready {
    match condition::get(&status.conditions, ConditionType::Ready).map(|c| c.status.as_str()) {
        Some("True") => Ready::True,
        Some("False") => Ready::False,
        Some(_) | None => Ready::Unknown,
    }
}

/// Whether the status gives the result for this generation. During a change, `Ready` may still be that of an older one.
#[must_use]
pub fn is_current(status: &LoadBalancerStackStatus, generation: Option<i64>) -> bool {
    let of_ready = condition::get(&status.conditions, ConditionType::Ready).and_then(|it| it.observed_generation);
    status.observed_generation == generation && (of_ready == generation || !is_reconciling(status))
}

/// Whether the `Reconciling` condition is set.
#[must_use]
pub fn is_reconciling(status: &LoadBalancerStackStatus) -> bool {
    condition::get(&status.conditions, ConditionType::Reconciling).is_some()
}

fn conditions(
    before: &LoadBalancerStackStatus,
    report: &Report<'_>,
    kstatus: &KstatusUpdate,
    wall: Timestamp,
) -> Vec<Condition> {
    let new = |type_, holds, reason: Reason, message: &str| Condition {
        observed_generation: Some(report.generation),
        ..condition(type_, holds, reason.as_str(), message)
    };
    let kept = |type_| condition::get(&before.conditions, type_).cloned();
    let ready = kstatus.ready.as_ref().map(|(state, cause)| {
        let ready = new(ConditionType::Ready, *state == Ready::True, cause.reason, &cause.message);
        if *state == Ready::Unknown { Condition { status: "Unknown".to_owned(), ..ready } } else { ready }
    });
    // `Ready` stays True during a change, which may never end. Its message must still show the warnings.
    let still_ready = kept(ConditionType::Ready).map(|ready| {
        if ready.status != "True" || !matches!(report.stack_state, StackState::Progressing(..)) {
            return ready;
        }
        Condition { message: degraded::with_summary(&ready.message, &report.warning_summary), ..ready }
    });
    let mut wanted = Vec::from_iter(ready.or(still_ready));
    let abnormal = [(ConditionType::Reconciling, &kstatus.reconciling), (ConditionType::Stalled, &kstatus.stalled)];
    for (type_, cause) in abnormal {
        wanted.extend(cause.as_ref().map(|cause| new(type_, true, cause.reason, &cause.message)));
    }
    wanted.extend(report.condition_updates.iter().filter_map(|(type_, update)| match update {
        ConditionUpdate::Is(holds, reason, message) => Some(new(*type_, *holds, *reason, message)),
        ConditionUpdate::Unchanged => kept(*type_),
        ConditionUpdate::Absent => None,
    }));
    let complete = |wanted: Condition| {
        let observed_generation = wanted.observed_generation.or(Some(report.generation));
        let message = cut(&report.keys.rename(&wanted.message));
        dated(&before.conditions, Condition { observed_generation, message, ..wanted }, wall)
    };
    wanted.into_iter().map(complete).collect()
}

/// Sets the transition time: that of the same condition in `before` if its status is unchanged, and otherwise `wall`.
pub(super) fn dated(before: &[Condition], wanted: Condition, wall: Timestamp) -> Condition {
    let same = before.iter().find(|it| it.type_ == wanted.type_ && it.status == wanted.status);
    Condition { last_transition_time: same.map_or(Time(wall), |it| it.last_transition_time.clone()), ..wanted }
}

fn cut(message: &str) -> String {
    crds::quote::message(message, LONGEST_MESSAGE)
}

fn step(before: &LoadBalancerStackStatus, outcome: &StepOutcome, keys: &KeyNames, wall: Timestamp) -> Step {
    let (name, status) = (outcome.name.as_str(), outcome.state.as_str());
    let since = before.steps.iter().find(|s| s.name == name && s.status == status);
    Step {
        name: name.to_owned(),
        status: status.to_owned(),
        message: Some(cut(&keys.rename(&outcome.message))).filter(|m| !m.is_empty()),
        last_transition_time: since.and_then(|s| s.last_transition_time.clone()).or(Some(Time(wall))),
    }
}

fn set_configuration(
    status: &mut LoadBalancerStackStatus,
    configuration: &Configuration,
    report: &Report<'_>,
    wall: Timestamp,
) {
    let content = &configuration.content;
    status.configuration =
        Some(ActiveConfiguration { number: configuration.number, digest: configuration.digest.clone() });
    status.summary = Some(Summary {
        pools: Some(content.pools.len().to_string()),
        speakers: report.speakers.clone().or_else(|| status.summary.as_ref()?.speakers.clone()),
        peers: report.sessions.clone(),
    });
    if let Some(holdings) = report.holdings {
        status.pools = content.pools.iter().take(LIST_CAP).map(|pool| pool_status(content, pool, holdings)).collect();
    }
    status.peers = report.peers.iter().take(LIST_CAP).cloned().collect();
    if status.history.first().is_none_or(|newest| newest.digest != configuration.digest) {
        let revision = status.source.as_ref().and_then(|source| source.revision.clone());
        let digest = configuration.digest.clone();
        status.history.insert(0, HistoryEntry { digest, first_reconciled: Some(Time(wall)), revision });
        status.history.truncate(HISTORY);
    }
}

fn pool_status(content: &Content, pool: &AcceptedPool, holdings: &Holdings) -> PoolStatus {
    let counters = holdings.pools.get(&pool.name).copied().unwrap_or_default();
    let some = |number: i64| Some(number).filter(|&number| number > 0);
    let is_metallbs = content.metallb_source("IPAddressPool", &pool.name).is_some();
    PoolStatus {
        name: pool.name.clone(),
        origin: Some(if is_metallbs { "MetalLB" } else { pool.origin.as_str() }.to_owned()),
        total_ipv4: Some(counters.total_v4),
        total_ipv6: Some(counters.total_v6),
        assigned_ipv4: Some(counters.assigned_v4),
        assigned_ipv6: Some(counters.assigned_v6),
        available_ipv4: Some(counters.available_v4),
        available_ipv6: Some(counters.available_v6),
        resting: some(counters.resting),
        reserved: some(counters.reserved),
        draining: some(counters.draining),
        blocked: some(counters.blocked),
        advertised_by: Some(advertised_by(content, &pool.name)),
    }
}

/// The names of a pool's advertisements, with the reason for each implicit one.
fn advertised_by(content: &Content, pool: &str) -> String {
    let covers = |pools: &[String]| pools.iter().any(|name| name == pool);
    let layer2 = content.l2_advertisements.iter().filter(|a| covers(&a.pools)).map(|a| (&a.name, &a.implicit));
    let bgp = content.bgp_advertisements.iter().filter(|a| covers(&a.pools)).map(|a| (&a.name, &a.implicit));
    let names: Vec<_> = layer2
        .chain(bgp)
        .map(|(name, implicit)| match implicit {
            Some(why) => format!("{name} ({why})"),
            None => name.clone(),
        })
        .collect();
    if names.is_empty() { "none: not announced".to_owned() } else { names.join(", ") }
}

#[cfg(test)]
mod tests;
