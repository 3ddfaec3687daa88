//! Derives the kstatus conditions `Ready`, `Reconciling` and `Stalled` from the stack's state, and debounces them.
//!
//! An error within one object makes the stack `Stalled` at once. An error between objects is `Reconciling` for 2 s
//! first, because Flux applies a commit one object at a time. A failure of the load balancer must last 5 s before
//! `Ready` becomes False, and only a configuration that has been Ready stays so meanwhile.
//! `Reconciling` and `Stalled` are never set together. A change that has failed for 30 s stays `Reconciling`, with a
//! reason on which Flux ends its health check.

use crate::stack::error::{Scope, ValidationError};
use crds::condition::Reason;
use std::time::{Duration, Instant};

/// How long a failure of the load balancer must last before `Ready` becomes False.
pub const FAILURE_DEBOUNCE: Duration = Duration::from_secs(5);
/// How long an error between objects must last before the stack is `Stalled`.
pub const CROSS_OBJECT_DEBOUNCE: Duration = Duration::from_secs(2);
/// How long a change may fail before it counts as failed. New BGP sessions need some seconds, and Flux applies no other
/// commit until its health check has a result.
pub const PROGRESS_DEADLINE: Duration = Duration::from_secs(30);

/// The reason and message of a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// The reason.
    pub reason: Reason,
    /// The problem and its fix, or the work in progress.
    pub message: String,
}

impl Cause {
    /// Creates a cause.
    #[must_use]
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }
}

/// The result of reconciling a stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StackState {
    /// Another stack is active, or this one is in the wrong namespace.
    NotActive(Cause),
    /// The configuration is frozen.
    Suspended(Cause),
    /// The user must fix a validation error.
    Invalid(Cause, Scope),
    /// A read or write failed and will be retried.
    Failed(Cause),
    /// A change is in progress. The cause describes what is broken meanwhile, if anything.
    Progressing(String, Option<Cause>),
    /// Like `Progressing`, but the speakers report that a new configuration does not work yet. `Ready` of the previous
    /// configuration ends at once.
    Unproved(String, Option<Cause>),
    /// All objects match the plan, but the load balancer does not work.
    Broken(Cause),
    /// All steps succeeded.
    Good(String),
}

impl StackState {
    /// The state of a stack with these errors, if there are any. An error within one object is reported first, because
    /// it is not debounced.
    #[must_use]
    pub fn of_errors(errors: &[ValidationError]) -> Option<Self> {
        let first = errors.iter().min_by_key(|error| error.scope)?;
        let message = match errors.len() {
            1 => first.to_string(),
            more => format!("{first} (and {} more)", more - 1),
        };
        Some(Self::Invalid(Cause::new(first.reason, message), first.scope))
    }
}

/// The status of the `Ready` condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ready {
    /// Unknown, or absent.
    Unknown,
    /// True.
    True,
    /// False.
    False,
}

/// The new values of the kstatus conditions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KstatusUpdate {
    /// `Ready`. `None` leaves it unchanged, including its `observedGeneration`.
    pub ready: Option<(Ready, Cause)>,
    /// `Reconciling`, if it is set.
    pub reconciling: Option<Cause>,
    /// `Stalled`, if it is set.
    pub stalled: Option<Cause>,
    /// The operator has finished with this generation, so `observedGeneration` advances.
    pub is_observed: bool,
    /// When to evaluate again even without a watch event.
    pub look_again: Option<Instant>,
}

/// Records when the current failure or error began.
#[derive(Clone, Debug, Default)]
pub struct Debouncer {
    failing_since: Option<Instant>,
    conflicting_since: Option<Instant>,
    /// The stack's generation and the number of the active configuration.
    change: (i64, Option<u64>),
    change_failing_since: Option<Instant>,
}

impl Debouncer {
    /// Gives a new change its full time, so that it does not inherit the failure of the previous one.
    pub fn follow(&mut self, generation: i64, configuration: Option<u64>) {
        if self.change.0 != generation {
            self.conflicting_since = None;
        }
        if self.change != (generation, configuration) {
            self.change_failing_since = None;
        }
        self.change = (generation, configuration);
    }

    /// Changes the reason of `Reconciling` once the change has failed for [`PROGRESS_DEADLINE`]. `was_exceeded` comes
    /// from the current status, so it survives a restart.
    pub fn apply_deadline(&mut self, update: &mut KstatusUpdate, is_failing: bool, was_exceeded: bool, now: Instant) {
        self.change_failing_since = is_failing.then(|| self.change_failing_since.unwrap_or(now));
        let Some(reconciling) = &mut update.reconciling else { return };
        if !is_failing {
            return;
        }

        match remaining(self.change_failing_since, PROGRESS_DEADLINE, now) {
            Some(until) if !was_exceeded => update.look_again = Some(update.look_again.unwrap_or(until).min(until)),
            Some(_) | None => {
                reconciling.reason = Reason::ProgressDeadlineExceeded;
                update.is_observed = true;
            }
        }
    }

    /// Computes the conditions. `before` and `was_stalled` come from the current status, so they survive a restart; the
    /// timers do not need to.
    pub fn show(&mut self, stack_state: &StackState, before: Ready, was_stalled: bool, now: Instant) -> KstatusUpdate {
        self.remember(stack_state, now);
        match stack_state {
            StackState::Good(message) => {
                settled(Some((Ready::True, Cause::new(Reason::ReconciliationSucceeded, message.clone()))))
            }
            StackState::Suspended(cause) => settled(match before {
                Ready::Unknown => Some((Ready::Unknown, cause.clone())),
                Ready::True | Ready::False => None,
            }),
            StackState::NotActive(cause) | StackState::Invalid(cause, Scope::WithinOneObject) => stalled(cause),
            StackState::Invalid(cause, Scope::BetweenObjects) => {
                match remaining(self.conflicting_since, CROSS_OBJECT_DEBOUNCE, now) {
                    Some(until) if !was_stalled => {
                        let message = format!("Waiting for the rest of the commit: {}", cause.message);
                        working(before, Cause::new(Reason::Progressing, message), Some(until))
                    }
                    Some(_) | None => stalled(cause),
                }
            }
            StackState::Failed(cause) => {
                let retry = Cause::new(Reason::ProgressingWithRetry, cause.message.clone());
                self.debounce_failure(working(before, retry, None), cause, now)
            }
            StackState::Progressing(message, broken) => {
                let update = working(before, Cause::new(Reason::Progressing, message.clone()), None);
                match broken {
                    // During the first installation nothing has been ready yet, so nothing counts as broken.
                    Some(cause) if before != Ready::Unknown => self.debounce_failure(update, cause, now),
                    Some(_) | None => update,
                }
            }
            StackState::Unproved(message, broken) => {
                let update = working(Ready::Unknown, Cause::new(Reason::Progressing, message.clone()), None);
                match broken {
                    Some(cause) => self.debounce_failure(update, cause, now),
                    None => update,
                }
            }
            StackState::Broken(cause) => match before {
                // Without any Ready, kstatus would call the stack healthy.
                Ready::Unknown => working(before, Cause::new(Reason::Progressing, cause.message.clone()), None),
                Ready::True | Ready::False => self.debounce_failure(settled(None), cause, now),
            },
        }
    }

    fn remember(&mut self, stack_state: &StackState, now: Instant) {
        let is_failing = matches!(
            stack_state,
            StackState::Failed(_)
                | StackState::Broken(_)
                | StackState::Progressing(_, Some(_))
                | StackState::Unproved(_, Some(_))
        );
        let is_conflicting = matches!(stack_state, StackState::Invalid(_, Scope::BetweenObjects));
        self.failing_since = is_failing.then(|| self.failing_since.unwrap_or(now));
        self.conflicting_since = is_conflicting.then(|| self.conflicting_since.unwrap_or(now));
    }

    /// Sets `Ready` to False if the failure has lasted long enough, and otherwise schedules another evaluation.
    fn debounce_failure(&self, mut update: KstatusUpdate, cause: &Cause, now: Instant) -> KstatusUpdate {
        match remaining(self.failing_since, FAILURE_DEBOUNCE, now) {
            Some(until) => update.look_again = Some(until),
            None => update.ready = Some((Ready::False, cause.clone())),
        }
        update
    }
}

/// The end of the debounce that began at `since`, or `None` if it is over.
fn remaining(since: Option<Instant>, long_enough: Duration, now: Instant) -> Option<Instant> {
    since.map(|since| since + long_enough).filter(|until| *until > now)
}

fn settled(ready: Option<(Ready, Cause)>) -> KstatusUpdate {
    KstatusUpdate { ready, reconciling: None, stalled: None, is_observed: true, look_again: None }
}

fn stalled(cause: &Cause) -> KstatusUpdate {
    KstatusUpdate { stalled: Some(cause.clone()), ..settled(Some((Ready::False, cause.clone()))) }
}

/// While work is in progress, `Ready` stays True if it was, and is Unknown otherwise.
fn working(before: Ready, cause: Cause, look_again: Option<Instant>) -> KstatusUpdate {
    let ready = match before {
        Ready::True => None,
        Ready::Unknown | Ready::False => Some((Ready::Unknown, Cause::new(Reason::Progressing, cause.message.clone()))),
    };
    KstatusUpdate { ready, reconciling: Some(cause), stalled: None, is_observed: false, look_again }
}

#[cfg(test)]
mod tests;
