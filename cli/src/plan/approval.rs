//! What `requireApproval` means for a change. The plan always shows the effect that the change has once it is approved.

use operator_core::simulation::Decision;

use super::report::{Approval, Impact, Plan, Source};

/// Adds the approval to a finished plan. A change that is held back stalls the stack, so it is never safe.
pub(super) fn add(plan: &mut Plan, before: &Decision, after: &Decision, has_stack: bool) {
    let given = |decision: &Decision| decision.evaluation.spec.as_ref().and_then(|spec| spec.approved.clone());
    let is_guarded = before.configuration.as_ref().is_some_and(|active| active.content.require_approval);
    let is_new = given(after).is_some() && given(after) != given(before);
    match &after.evaluation.approval {
        Some(needed) if has_stack => {
            let reasons = needed.losses.iter().map(ToString::to_string).collect();
            plan.approval = Some(Approval { id: needed.id.clone(), approved: needed.is_given(), reasons });
            plan.result = if needed.is_given() { plan.result } else { Impact::Disruptive };
        }
        Some(_) => plan.notes.push(
            "The stack has requireApproval, so the operator keeps its configuration and speakers after the deletion. To \
             remove them, first turn requireApproval off in an approved commit."
                .to_owned(),
        ),
        // Only the cluster knows whether the old version is active, or is itself held back.
        None if is_guarded && is_new && !matches!(plan.services_from, Source::Cluster(_)) => {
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
