//! What the guard means for a change. The plan always shows the effect that the change has once it is approved.

use operator_core::simulation::{Decision, Simulation};
use operator_core::stack::configuration::guard::{self, Hold};

use super::announcements::{content_of, speaker_settings};
use super::report::{Approval, Impact, Plan, Source};

/// Adds the approval to a finished plan.
pub(super) fn add(plan: &mut Plan, simulation: &Simulation, [before, after]: [&Decision; 2]) {
    match simulation.hold() {
        Some(Hold { id, is_approved: approved, removals, outcomes, .. }) => {
            plan.approval = Some(Approval { id, approved, reasons: [removals, outcomes].concat() });
            // A change that is held back stalls the stack, so it is never safe.
            plan.result = if approved { plan.result } else { Impact::Disruptive };
        }
        None if matches!(plan.services_from, Source::Cluster(_)) => {}
        None => add_possible_hold(plan, before, after),
    }
}

/// Without a cluster, the plan may not see the Service or the node for which the guard holds a change back. Nor does it
/// know whether the old version is active.
fn add_possible_hold(plan: &mut Plan, before: &Decision, after: &Decision) {
    let active = before.configuration.as_ref().map(|active| &active.content);
    let Some((active, id)) = active.and_then(|active| Some((active, guard::id(&after.evaluation, active)?))) else {
        return;
    };
    let given = after.evaluation.approved();
    if after.evaluation.content.as_ref().is_some_and(|wanted| after.evaluation.approves(active, wanted)) {
        return;
    }

    let placements = [before, after].map(|decision| (&speaker_settings(decision)).into());
    if guard::may_hold(active, content_of(after), placements) {
        plan.notes.push(format!(
            "If this change takes a path from an address in use, or announces a hidden Service, the operator holds it \
             back. If you mean that, add `approved: {id}` to the stack."
        ));
    }
    if given.iter().any(|id| !before.evaluation.approved().contains(id)) {
        plan.result = plan.result.max(Impact::Unknown);
        plan.notes.push(
            "The new value of spec.approved may release a change from an earlier commit. For a certain answer, plan with \
             a cluster, or from the commit before that change."
                .to_owned(),
        );
    }
}
