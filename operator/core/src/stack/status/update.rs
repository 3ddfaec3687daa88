//! The new value of a step or of a condition.

use crate::stack::children::plan::StepName;
use crds::condition::Reason;

crds::string_enum! {
    /// The state of a step.
    StepState {
        /// An earlier step is not done.
        Pending = "Pending",
        /// The step is in progress.
        Progressing = "Progressing",
        /// The step is done.
        Succeeded = "Succeeded",
        /// The step failed.
        Failed = "Failed",
    }
}

/// The outcome of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepOutcome {
    /// The step.
    pub name: StepName,
    /// Its state.
    pub state: StepState,
    /// What it did, or what it is waiting for.
    pub message: String,
}

/// The new value of a condition other than the kstatus ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConditionUpdate {
    /// Keep the current value, because the new one is unknown.
    Unchanged,
    /// Set the status, reason and message.
    Is(bool, Reason, String),
    /// Remove the condition.
    Absent,
}
