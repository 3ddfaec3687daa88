//! What stays active when the stack or the stored configuration disappears. Neither approves anything.

use super::{Evaluation, active, approval};
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crds::condition::Reason;
use crds::configuration::Content;
use crds::names::object::{CONFIGURATION, CONFIGURATION_COPY};
use crds::stack::OnDeletion;

/// Whether the configuration and the speakers of a deleted stack stay. An emptied values file or a `helm upgrade`
/// without `-f` deletes the stack too, so only a stack that has asked for it takes them along.
#[must_use]
pub fn outlives_stack(active: &Content) -> bool {
    active.on_deletion == OnDeletion::Keep || active.require_approval
}

/// Explains why the speakers of a deleted stack keep running, and how to remove them.
#[must_use]
pub fn after_deletion() -> String {
    format!(
        "the stack is gone, so its last configuration stays active and the speakers keep announcing. Restore the stack; \
         with Helm, pass your values file to helm upgrade again. To stop the announcements, uninstall the release, or \
         run: kubectl delete crd {}",
        crds::schema::stack_crd_name()
    )
}

/// Holds the evaluated configuration back while the speakers use one that the operator has lost, unless it is that very
/// configuration or is approved. The guard has nothing to compare it with.
pub fn hold_after_loss(evaluation: &mut Evaluation, stack: Option<&Stack>) {
    let Some(wanted) = &evaluation.content else { return };
    let last = stack.and_then(|stack| stack.status.history.first());
    let id = approval::id(&Content::default(), wanted);
    if last.is_some_and(|last| last.digest == active::digest(wanted))
        || evaluation.approves(&Content::default(), wanted)
    {
        return;
    }

    let revision = last.and_then(|last| last.revision.as_ref()).map(|it| format!(" ({it})")).unwrap_or_default();
    let why = format!(
        "the ConfigMaps {CONFIGURATION} and {CONFIGURATION_COPY} are lost, so the guard cannot evaluate this configuration, \
         and the speakers keep theirs. Revert to the stack that was last accepted{revision}, or set \
         spec.approved to {id}"
    );
    let object = stack.map(Stack::title).unwrap_or_default();
    evaluation.hold(None, ValidationError::new(object, "spec", Reason::ConfigurationLost, why));
}
