//! Derives the stack's steps, conditions and overall state from the apply results and the observed cluster state.
//!
//! `Ready=True` means that the CRDs are served, the configuration is accepted, the speaker of every counted Node is ready
//! and uses that configuration, every required BGP session is established with its settings, and every address that can be
//! announced is announced. Other problems make the stack `Degraded`.

use crate::address::status::holdings::is_full;
use crate::address::{Holdings, PoolCounters};
use crate::cluster::MIN_SPEAKERS_FOR_MAJORITY;
use crate::stack::children::plan::StepName;
use crate::stack::error::Scope;
use crate::stack::status::fleet::Fleet;
use crate::stack::status::kstatus::{Cause, StackState};
use crate::stack::status::observed::{ApplyResults, ObservedState};
use crate::stack::status::sessions::Sessions;
use crate::stack::status::update::{ConditionUpdate, StepOutcome, StepState};
use crate::stack::status::{degraded, draining};
use crate::text::{listed, listed_with, named};
use crds::announcement::{AnnouncementReason, Severity};
use crds::condition::{ConditionType, Reason};
use crds::configuration::{ApiServerSettings, Content};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use crds::stack::ReadyPolicy;
use std::collections::BTreeSet;

const AWAITS_OPERATOR: &str = "waiting for the operator of this Helm revision, which rolls out the speakers; if this \
                               stays, check the pods of Deployment lbstack-operator";

/// The outcome of each step, in order.
#[must_use]
pub fn steps(applied: &ApplyResults, observed: &ObservedState<'_>) -> Vec<StepOutcome> {
    let mut reached = true;
    let outcome = |name: StepName| {
        let (state, message) =
            if reached { step(name, applied, observed) } else { (StepState::Pending, String::new()) };
        reached &= state == StepState::Succeeded;
        StepOutcome { name, state, message }
    };
    StepName::ALL.iter().copied().map(outcome).collect()
}

fn step(name: StepName, applied: &ApplyResults, observed: &ObservedState<'_>) -> (StepState, String) {
    let run = applied.runs.get(&name).cloned().unwrap_or_default();
    if let Some(failure) = run.failure {
        return (StepState::Failed, failure);
    }
    let done = |message: String| (StepState::Succeeded, message);
    let waiting = |message: String| (StepState::Progressing, message);
    match name {
        StepName::Definitions if !applied.unestablished.is_empty() => {
            waiting(format!("waiting until the API server serves {}", listed(&applied.unestablished)))
        }
        StepName::Convergence => match peers_problem(observed.sessions)
            .or_else(|| staging(observed.sessions))
            .or_else(|| unconverged(observed, observed.awaits_new))
        {
            Some(cause) => waiting(cause.message),
            None => done(
                "the speakers use this configuration, and every address that can be announced is announced".to_owned(),
            ),
        },
        StepName::Membership if !run.is_done => waiting("creating the key of the speakers' heartbeats".to_owned()),
        StepName::Definitions | StepName::Objects | StepName::Configuration | StepName::Speakers if !run.is_done => {
            waiting("being applied".to_owned())
        }
        StepName::Definitions => done(format!("{} served", counted(run.objects, "kind"))),
        StepName::Membership => done("the key exists".to_owned()),
        StepName::Objects => done(counted(run.objects, "object")),
        StepName::Configuration => {
            done(format!("configuration {} is active", observed.configuration.map_or(0, |c| c.number)))
        }
        StepName::Speakers => match speakers_problem(observed) {
            Some(cause) => waiting(cause.message),
            None if observed.fleet.awaits_operator => waiting(AWAITS_OPERATOR.to_owned()),
            // A restart of the speakers without a change of the stack is harmless, and is not reported.
            None if !observed.fleet.is_rolled_out && observed.is_working => {
                waiting(explained("rolling out the speakers' new version".to_owned(), observed.fleet))
            }
            None => done(format!("{} speakers are ready", observed.speakers_summary())),
        },
    }
}

/// Why the speakers are not ready, if they are not.
fn speakers_problem(observed: &ObservedState<'_>) -> Option<Cause> {
    let fleet = observed.fleet;
    if fleet.is_ready() {
        return None;
    }
    let message = if fleet.wanted.is_empty() {
        "no Ready Node can run a speaker; see spec.speakers.nodeSelector, tolerations and controlPlane".to_owned()
    } else {
        format!("{} speakers are ready; missing on {}", observed.speakers_summary(), listed(&fleet.missing))
    };
    Some(Cause::new(Reason::SpeakersNotReady, explained(message, fleet)))
}

/// Appends what keeps speakers from starting or from being scheduled.
fn explained(mut message: String, fleet: &Fleet) -> String {
    if !fleet.obstacles.is_empty() {
        message += &format!("; {}", listed_with(&fleet.obstacles, "; "));
    }
    if !fleet.tainted.is_empty() {
        let nodes = listed(&fleet.tainted);
        message += &format!("; taints that spec.speakers.tolerations lacks keep speakers off {nodes}");
    }
    message
}

/// The nodes whose reports were computed from another configuration. Sessions and announcements reach the stack by
/// separate watches, so each comes with its own numbers.
fn behind(observed: &ObservedState<'_>) -> Vec<String> {
    let number = observed.configuration.map_or(0, |c| c.number);
    let of_sessions = observed.fleet.wanted.iter().filter(|node| observed.acting.get(*node) != Some(&number));
    let reported = observed.holdings.into_iter().flat_map(|holdings| &holdings.configurations);
    let of_announcements = reported.filter(|(_, reported)| **reported != number).map(|(node, _)| node);
    BTreeSet::from_iter(of_sessions.chain(of_announcements)).into_iter().cloned().collect()
}

/// The sessions that a staged rollout has not reached yet. They work, so they are no failure.
fn staging(sessions: &Sessions) -> Option<Cause> {
    Some(Cause::new(Reason::Progressing, format!("{} until their turn", sessions.waiting(false)?)))
}

/// Whether the speakers report that the active configuration does not work, or not yet. A late report shows nothing.
fn is_in_doubt(observed: &ObservedState<'_>) -> bool {
    peers_problem(observed.sessions).or_else(|| staging(observed.sessions)).is_some()
        || (behind(observed).is_empty() && unconverged(observed, false).is_some())
}

/// Why the announcements have not converged, if they have not.
///
/// `with_new` includes newly allocated addresses. A change is complete only when those are announced, but a cluster
/// that creates Services continuously always has one that is not announced yet.
fn unconverged(observed: &ObservedState<'_>, with_new: bool) -> Option<Cause> {
    let (number, behind) = (observed.configuration.map_or(0, |c| c.number), behind(observed));
    if !behind.is_empty() {
        let message = format!("waiting until the speakers on {} use configuration {number}", listed(&behind));
        return Some(Cause::new(Reason::NotAnnounced, message));
    }
    let content = observed.configuration.map(|configuration| &configuration.content);
    if observed.fleet.is_excluded && content.is_some_and(heeds_exclude_label) {
        return Some(Cause::new(Reason::NotAnnounced, all_nodes_excluded()));
    }
    let Some(holdings) = observed.holdings else {
        let message = "waiting until the addresses that Services hold are known";
        return Some(Cause::new(Reason::NotAnnounced, message));
    };
    if let Some(message) = content.and_then(|it| observed.api_servers.problem(it.api_server.as_ref()?, holdings)) {
        return Some(Cause::new(Reason::NotAnnounced, message));
    }
    let failed = || holdings.unannounced.iter().filter(|u| u.severity == Severity::Error && (with_new || !u.is_new));
    let unannounced: Vec<_> = failed().map(|u| format!("{} of {} ({})", u.address, u.service, u.reason)).collect();
    if !unannounced.is_empty() {
        let reasons: BTreeSet<_> = failed().filter_map(|u| AnnouncementReason::parse(&u.reason)).collect();
        let fixes = reasons.into_iter().filter_map(|reason| Some(format!(". Fix for {reason}: {}", reason.fix()?)));
        let message = format!("no speaker announces {}{}", listed(&unannounced), fixes.collect::<String>());
        return Some(Cause::new(Reason::NotAnnounced, message));
    }
    exhausted(observed.policy, holdings)
}

/// The label does not apply to the API server's address, so it is harmless in a stack that has nothing else.
fn heeds_exclude_label(content: &Content) -> bool {
    let is_api_server_only = matches!(&content.pools[..], [pool] if pool.name == ApiServerSettings::POOL);
    !content.speakers.ignore_exclude_label && !is_api_server_only
}

/// This happens in a kubeadm cluster that has only control-plane nodes, for example.
fn all_nodes_excluded() -> String {
    format!(
        "no Node may announce: every Node with a speaker has the label {EXCLUDE_FROM_LOAD_BALANCERS}; remove it from one, or set \
         spec.speakers.ignoreExcludeLabel: true"
    )
}

fn exhausted(policy: ReadyPolicy, holdings: &Holdings) -> Option<Cause> {
    let full = holdings.user_pools().filter(|(_, counters)| policy == ReadyPolicy::Strict && is_exhausted(counters));
    let full: Vec<_> = full.map(|(name, _)| name.clone()).collect();
    let message = format!("pools without a free address: {}", listed(&full));
    (!full.is_empty()).then(|| Cause::new(Reason::PoolExhausted, message))
}

/// Whether a pool has no address left in some family.
fn is_exhausted(pool: &PoolCounters) -> bool {
    is_full(pool.assigned_v4, pool.total_v4, pool.available_v4)
        || is_full(pool.assigned_v6, pool.total_v6, pool.available_v6)
}

/// The first failure among speakers, BGP sessions and announcements.
fn broken(observed: &ObservedState<'_>) -> Option<Cause> {
    speakers_problem(observed).or_else(|| peers_problem(observed.sessions)).or_else(|| unconverged(observed, false))
}

/// Whether something keeps a change from working. Speakers that are still starting or have not reported yet do not
/// count, because a correct change may take minutes on a large cluster.
#[must_use]
pub fn is_failing(applied: &ApplyResults, observed: &ObservedState<'_>) -> bool {
    let has_failed_write = applied.prune_failure.is_some() || applied.runs.values().any(|run| run.failure.is_some());
    if has_failed_write || observed.fleet.wanted.is_empty() || !observed.fleet.obstacles.is_empty() {
        return true;
    }

    let have_reported = observed.fleet.is_ready() && observed.holdings.is_some() && behind(observed).is_empty();
    have_reported && broken(observed).is_some()
}

/// The state of the active stack.
#[must_use]
pub fn stack_state(applied: &ApplyResults, observed: &ObservedState<'_>, steps: &[StepOutcome]) -> StackState {
    if let Some(invalid) = StackState::of_errors(&applied.errors) {
        return invalid;
    }
    if let Some(failure) = applied.runs.values().find_map(|run| run.failure.as_ref()) {
        return StackState::Failed(Cause::new(Reason::ApplyFailed, failure.clone()));
    }
    if let Some(failure) = &applied.prune_failure {
        return StackState::Failed(Cause::new(Reason::PruneFailed, failure.clone()));
    }
    if let Some(invalid) = StackState::of_errors(observed.metallb_errors) {
        return invalid;
    }
    let Some(next) = steps.iter().find(|step| step.state != StepState::Succeeded) else {
        let (number, pools) = observed.configuration.map_or((0, 0), |c| (c.number, c.content.pools.len()));
        let (pools, speakers) = (counted(pools, "pool"), observed.speakers_summary());
        let sessions = observed.sessions.summary().map(|ratio| format!(", {ratio} BGP sessions")).unwrap_or_default();
        let note = applied.warnings.first().map(|warning| format!("; warning: {warning}")).unwrap_or_default();
        let warnings = degraded::summary(observed);
        return StackState::Good(format!(
            "Configuration {number} is active: {pools}, {speakers} speakers ready{sessions}{note}{warnings}"
        ));
    };
    let broken = broken(observed);
    if observed.is_working {
        let message = format!("Applying step {} ({}): {}", next.name.position(), next.name, next.message);
        let is_unproved = observed.is_unproved && observed.fleet.is_ready() && is_in_doubt(observed);
        return if is_unproved {
            StackState::Unproved(message, broken)
        } else {
            StackState::Progressing(message, broken)
        };
    }
    StackState::Broken(
        broken.unwrap_or_else(|| Cause::new(Reason::Progressing, format!("{}: {}", next.name, next.message))),
    )
}

/// The state of a suspended stack, which depends only on whether the active configuration works.
#[must_use]
pub fn suspended_stack_state(observed: &ObservedState<'_>) -> StackState {
    let number = observed.configuration.map_or(0, |c| c.number);
    match broken(observed) {
        Some(cause) => StackState::Broken(cause),
        None => StackState::Good(format!(
            "Configuration {number} is active, and later changes are not evaluated: {} speakers ready",
            observed.speakers_summary()
        )),
    }
}

/// The conditions other than the kstatus ones, in the order in which they appear in the status.
#[must_use]
pub fn condition_updates(
    applied: &ApplyResults,
    observed: &ObservedState<'_>,
) -> Vec<(ConditionType, ConditionUpdate)> {
    let speakers_ready = || explained(format!("{} speakers are ready", observed.speakers_summary()), observed.fleet);
    let announced = || "every address that can be announced is announced".to_owned();
    vec![
        (ConditionType::CRDsEstablished, crds_established(applied)),
        (ConditionType::CRDsCurrent, crds_current(applied)),
        (ConditionType::ConfigurationValid, configuration_valid(applied, observed)),
        (ConditionType::ObjectsValid, objects_valid(observed)),
        (ConditionType::SpeakersReady, from_problem(speakers_problem(observed), speakers_ready)),
        (ConditionType::PeersEstablished, peers_established(observed.sessions)),
        (ConditionType::Announced, from_problem(unconverged(observed, observed.awaits_new), announced)),
        (ConditionType::Draining, draining_condition(observed)),
        (ConditionType::MembershipPartial, membership_partial(observed)),
        (ConditionType::Degraded, degraded::of_stack(observed)),
    ]
}

fn from_problem(problem: Option<Cause>, good: impl FnOnce() -> String) -> ConditionUpdate {
    match problem {
        Some(cause) => ConditionUpdate::Is(false, cause.reason, cause.message),
        None => ConditionUpdate::Is(true, Reason::Succeeded, good()),
    }
}

fn crds_established(applied: &ApplyResults) -> ConditionUpdate {
    match applied.runs.get(&StepName::Definitions) {
        None => ConditionUpdate::Unchanged,
        Some(run) if run.failure.is_some() => ConditionUpdate::Unchanged,
        Some(_) if !applied.unestablished.is_empty() => {
            let message = format!("not served yet: {}", listed(&applied.unestablished));
            ConditionUpdate::Is(false, Reason::CRDsNotEstablished, message)
        }
        Some(run) => ConditionUpdate::Is(true, Reason::Succeeded, format!("{} served", counted(run.objects, "kind"))),
    }
}

fn crds_current(applied: &ApplyResults) -> ConditionUpdate {
    let old: Vec<_> = applied
        .left
        .iter()
        .filter(|(_, _, is_current)| !is_current)
        .map(|(name, owner, _)| match owner {
            Some(owner) => format!("{name} (owned by {owner})"),
            None => name.clone(),
        })
        .collect();
    match (applied.left.is_empty(), old.is_empty()) {
        (true, _) => ConditionUpdate::Absent,
        (false, true) => ConditionUpdate::Is(true, Reason::Succeeded, "CRDs that others own are new enough".to_owned()),
        (false, false) => {
            let number = crds::schema::CRD_NUMBER;
            let message =
                format!("older than schema {number}, which this operator needs: {}; update them", listed(&old));
            ConditionUpdate::Is(false, Reason::CRDsOutdated, message)
        }
    }
}

fn configuration_valid(applied: &ApplyResults, observed: &ObservedState<'_>) -> ConditionUpdate {
    match (StackState::of_errors(&applied.errors), observed.configuration) {
        (Some(StackState::Invalid(cause, Scope::WithinOneObject | Scope::BetweenObjects)), active) => {
            let stays = active.map(|c| format!("; configuration {} stays active", c.number)).unwrap_or_default();
            ConditionUpdate::Is(false, cause.reason, format!("{}{stays}", cause.message))
        }
        (_, Some(configuration)) => {
            ConditionUpdate::Is(true, Reason::Succeeded, format!("configuration {} is active", configuration.number))
        }
        (_, None) => ConditionUpdate::Unchanged,
    }
}

/// Flux checks either all objects that it has applied or a list, so the stack must show the errors of the others too.
fn objects_valid(observed: &ObservedState<'_>) -> ConditionUpdate {
    match StackState::of_errors(observed.object_errors) {
        Some(StackState::Invalid(cause, _)) => ConditionUpdate::Is(false, cause.reason, cause.message),
        Some(_) | None => ConditionUpdate::Absent,
    }
}

fn peers_problem(sessions: &Sessions) -> Option<Cause> {
    let (ratio, down) = (sessions.summary()?, sessions.down(false));
    if sessions.select_no_node() {
        let message = format!(
            "the nodeSelectors of {} match no Node; correct them, or label a node",
            named("peer", &sessions.unused())
        );
        return Some(Cause::new(Reason::PeersNotEstablished, message));
    }
    let waiting =
        sessions.waiting(false).map(|waiting| format!("; {waiting} until the new ones work")).unwrap_or_default();
    let message = format!("{ratio} BGP sessions are established; {}{waiting}", listed_with(&down, "; "));
    (!down.is_empty()).then(|| Cause::new(Reason::PeersNotEstablished, message))
}

fn peers_established(sessions: &Sessions) -> ConditionUpdate {
    let Some(ratio) = sessions.summary() else {
        return ConditionUpdate::Is(true, Reason::NoPeers, "no BGP peers are configured".to_owned());
    };
    from_problem(peers_problem(sessions), || {
        let mut parts = vec![format!("{ratio} BGP sessions are established")];
        let (optional, unused) = (sessions.down(true), sessions.unused());
        if !optional.is_empty() {
            parts.push(format!("optional and down: {}", listed_with(&optional, "; ")));
        }
        parts.extend([false, true].into_iter().filter_map(|optional| sessions.waiting(optional)));
        if !unused.is_empty() {
            parts.push(format!("peers whose nodeSelectors match no ready Node: {}", listed(&unused)));
        }
        parts.join("; ")
    })
}

/// `MembershipPartial` does not affect `Ready`: the load balancer works, but a failover waits for the API server.
fn membership_partial(observed: &ObservedState<'_>) -> ConditionUpdate {
    let partly_connected: Vec<_> =
        observed.fleet.wanted.iter().filter(|node| observed.partly_connected.contains(*node)).cloned().collect();
    // With BGP alone, speakers gossip only for fast failover, for node rules and for the API server's address.
    let has_no_gossip = |content: &Content| {
        content.l2_advertisements.is_empty()
            && !content.bgp_peers.is_empty()
            && !(content.fast_failover.pods || content.fast_failover.routes || content.node_rules)
            && content.api_server.is_none()
    };
    if partly_connected.is_empty()
        || observed.configuration.is_some_and(|configuration| has_no_gossip(&configuration.content))
    {
        return ConditionUpdate::Absent;
    }
    let message = format!(
        "the speakers on {} cannot reach all other speakers, so a dead node may be detected late: UDP port {} \
         (spec.speakers.ports.gossip) has to be open between the nodes; kubectl describe speaker shows which speakers are unreachable, and why",
        listed(&partly_connected),
        observed.gossip_port
    );
    ConditionUpdate::Is(true, Reason::SpeakersUnreachable, message)
}

/// `Draining` stays unchanged while the held addresses are unknown.
fn draining_condition(observed: &ObservedState<'_>) -> ConditionUpdate {
    let (Some(configuration), Some(holdings)) = (observed.configuration, observed.holdings) else {
        return ConditionUpdate::Unchanged;
    };
    match draining::of_stack(&configuration.content, holdings) {
        Some(message) => ConditionUpdate::Is(true, Reason::HoldersRemain, message),
        None => ConditionUpdate::Absent,
    }
}

/// `1 pool`, `2 pools`.
fn counted(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// The condition `FastFailoverUnavailable`, from the one about `marking`. The node rule needs no majority, so where it
/// works, a small cluster has nothing to fix. Nor has one with `Production`, which asks only for what the cluster can have.
#[must_use]
pub fn fast_failover(marking: &ConditionUpdate, observed: &ObservedState<'_>, is_production: bool) -> ConditionUpdate {
    let mut notes = observed.holdings.iter().flat_map(|holdings| &holdings.warnings);
    let avoids_pods =
        observed.has_node_rules && notes.all(|it| it.reason != AnnouncementReason::PodsNotAvoided.as_str());
    let lacks_majority = matches!(marking, ConditionUpdate::Is(_, Reason::TooFewSpeakers, _));
    let is_small =
        lacks_majority || observed.fleet.wanted.len() + observed.fleet.down.len() < MIN_SPEAKERS_FOR_MAJORITY;
    if (lacks_majority && avoids_pods) || (is_production && is_small) {
        ConditionUpdate::Absent
    } else {
        marking.clone()
    }
}

#[cfg(test)]
mod tests;
