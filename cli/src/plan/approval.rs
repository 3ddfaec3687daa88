//! What `requireApproval` means for a change. The plan always shows the effect that the change has once it is approved.

use operator_core::simulation::Decision;
use serde::Serialize;

use super::report::{Impact, Plan, Source};

/// The approval that a change needs.
#[derive(Debug, Serialize)]
pub(super) struct Approval {
    /// The value for `spec.approved`.
    pub(super) id: String,
    /// The new version has that value.
    pub(super) approved: bool,
    /// What the change can take away.
    pub(super) reasons: Vec<String>,
}

impl Approval {
    /// A clause of the plan's summary.
    pub(super) fn clause(&self) -> String {
        match self.approved {
            true => format!("the change is approved as {}", self.id),
            false => format!("the operator holds the change back until the stack has `approved: {}`", self.id),
        }
    }
}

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
