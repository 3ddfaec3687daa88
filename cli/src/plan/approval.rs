//! What `requireApproval` and `rollout: Guarded` mean for a change. The plan always shows the effect that the change has
//! once it is approved.

use crds::stack::Rollout;
use operator_core::address::Holdings;
use operator_core::simulation::{Decision, Simulation};
use operator_core::stack::configuration::guard::{self, Hold, Surroundings};

use super::announcements::{Node, Speakers, content_of};
use super::report::{Approval, Impact, Plan, Source};
use super::services::is_served;

/// Adds the approval to a finished plan.
pub(super) fn add(plan: &mut Plan, before: &Decision, after: &Decision, has_stack: bool) {
    let given = |decision: &Decision| decision.evaluation.spec.as_ref().and_then(|spec| spec.approved.clone());
    let is_guarded = content_of(before).require_approval || content_of(before).rollout == Rollout::Guarded;
    let is_new = given(after).is_some() && given(after) != given(before);
    match &after.evaluation.approval {
        Some(needed) if has_stack => {
            let reasons = needed.losses.iter().map(ToString::to_string).collect();
            require(plan, Hold { id: needed.id.clone(), is_approved: needed.is_given(), reasons });
        }
        Some(_) => plan.notes.push(
            "The stack has requireApproval, so the operator keeps its configuration and speakers after the deletion. To \
             remove them, first turn requireApproval off in an approved commit."
                .to_owned(),
        ),
        // Only the cluster knows whether the old version is active, or is itself held back.
        None if plan.approval.is_none() && is_guarded && is_new && !matches!(plan.services_from, Source::Cluster(_)) => {
            plan.result = plan.result.max(Impact::Unknown);
            plan.notes.push(
                "The new value of spec.approved may release a change from an earlier commit. For a certain answer, plan \
                 with a cluster, or from the commit before that change."
                    .to_owned(),
            );
        }
        None => {}
    }
}

/// Adds the guard's hold. If the cluster still holds the old version back, the change meets its `live` state instead.
pub(super) fn add_hold(
    plan: &mut Plan,
    simulation: &Simulation,
    [live, before, after]: [&Decision; 3],
    nodes: &[Node],
) {
    let is_held = hold(simulation, [live, before], nodes).is_some_and(|hold| !hold.is_approved);
    if let Some(hold) = hold(simulation, [if is_held { live } else { before }, after], nodes) {
        require(plan, hold);
    }
}

/// The guard holds back only the configuration, so it meets the Services as the commit leaves them.
fn hold(simulation: &Simulation, [before, after]: [&Decision; 2], nodes: &[Node]) -> Option<Hold> {
    let mut holdings = Holdings { node_addresses: before.node_addresses.clone(), ..Holdings::default() };
    for (key, former) in before.services.iter().filter(|(_, outcome)| is_served(outcome)) {
        let Some(facts) = simulation.service(key) else { continue };
        holdings.describe(facts);
        for address in former.addresses.iter().filter(|it| facts.status.addresses.contains(it)) {
            holdings.by_address.entry(*address).or_default().push(key.clone());
        }
    }
    let [old, new] = Speakers::before_and_after([before, after], nodes).map(|it| it.nodes);
    let nodes = old.as_deref().zip(new.as_deref()).map(Into::into);
    let cluster = Surroundings { holdings: &holdings, nodes, is_held: false };
    guard::check(&after.evaluation, content_of(before), cluster)
}

/// A change that is held back stalls the stack, so it is never safe. Both guards give it the same ID.
fn require(plan: &mut Plan, Hold { id, is_approved: approved, reasons }: Hold) {
    plan.approval.get_or_insert(Approval { id, approved, reasons: Vec::new() }).reasons.extend(reasons);
    plan.result = if approved { plan.result } else { Impact::Disruptive };
}
