//! The steps of one reconcile: install the CRDs, read MetalLB's objects, configure, apply and report.
//!
//! Each step runs until it needs a response, and then again from its start.

use super::apply::Work;
use super::configure::{Attempt, Pass};
use super::metallb::Trials;
use super::report::Outcome;
use super::{Context, Controller};
use crate::address::Allocator;
use crate::operator::output::{Measurement, Output};
use crate::operator::watch::Watched;
use crate::operator::{Prediction, client};
use crate::stack::children::custom_resources::APPLY_STACK_CRD;
use crate::stack::children::plan::StepName;
use crate::stack::configuration::{Evaluation, StackPresence, missing};
use crate::stack::input::election::{StackRole, elect};
use crate::stack::input::manifests::Stack;
use crate::stack::object::{Kind, ObjectId, Ownership, is_ours};
use crate::stack::status::kstatus::Cause;
use crate::stack::status::observed::ApplyResults;
use crds::condition::Reason;
use pauses::Backoff;
use std::collections::BTreeSet;
use std::mem;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};
use tracing::Span;

const RETRY: Backoff = Backoff { first: Duration::from_millis(250), longest: Duration::from_secs(30) };

/// A reconcile that has begun.
pub(super) struct Reconcile {
    step: Step,
    progress: Progress,
    pub(super) began: Instant,
    pub(super) span: Span,
}

pub(super) enum Step {
    /// Installs and upgrades our CRDs.
    Define,
    /// Creates the missing CRDs of MetalLB, and reads its objects.
    ReadMetallb,
    /// Asks the API server about the specs of those objects.
    TryMetallb(Box<Trials>),
    /// Evaluates what users wrote, and applies the guard.
    Evaluate,
    /// Reads what the plan needs beside the cache, and plans the children.
    Plan(Box<Attempt>),
    /// Writes the children. There is no attempt while the stack is suspended.
    Apply(Box<Work>, Option<Box<Attempt>>),
    /// Decides the statuses.
    Report(Box<Outcome>),
    /// Writes them.
    WriteStatuses(Option<Box<Evaluation>>),
}

/// What the steps so far have found.
pub(super) struct Progress {
    pub(super) stack: Option<Stack>,
    /// There is no stack, but its part of the configuration stays.
    is_in_grace: bool,
    pub(super) ownership: Ownership,
    pub(super) applied: ApplyResults,
    pub(super) has_written: bool,
    /// A change waits for the first lists, for the holdings, or for the rest of its commit.
    pub(super) is_postponed: bool,
    /// Every kind is served and has been listed.
    has_seen_all: bool,
    pub(super) evaluation: Option<Evaluation>,
    /// The desired children, if the plan is complete.
    pub(super) planned: Option<BTreeSet<ObjectId>>,
}

impl Progress {
    pub(super) fn is_suspended(&self) -> bool {
        self.stack.as_ref().is_some_and(|stack| stack.is_suspended)
    }

    pub(super) fn presence(&self) -> StackPresence<'_> {
        match &self.stack {
            Some(stack) => StackPresence::Here(stack),
            None if self.is_in_grace => StackPresence::Grace,
            None => StackPresence::Gone,
        }
    }
}

impl Controller {
    /// Returns `None` once the deletion of the stack's CRD has begun. The garbage collector then deletes all children.
    pub(super) fn begin(&mut self, span: Span) -> Option<Reconcile> {
        let crd = self.context.cache.get(Watched::Definitions, "", &crds::schema::stack_crd_name());
        let Some(owner) = crd.and_then(client::owner) else {
            tracing::info!("the stack's CRD is deleted or being deleted; waiting for it; {APPLY_STACK_CRD}");
            self.pool_changes.end_evaluation();
            return None;
        };

        let stack = self.elect();
        let name = stack.as_ref().map(|stack| stack.name.clone());
        span.record("stack", name.as_deref());
        if stack.is_some() {
            self.gone_since = None;
            self.remembered.has_reported_deletion = false;
        }
        let progress = Progress {
            is_in_grace: stack.is_none() && self.outlives_stack(),
            stack,
            ownership: Ownership { namespace: self.context.setup.namespace.clone(), stack: name, owner },
            applied: ApplyResults::default(),
            has_written: false,
            is_postponed: false,
            has_seen_all: false,
            evaluation: None,
            planned: None,
        };
        Some(Reconcile { step: Step::Define, progress, began: self.context.now.instant, span })
    }

    pub(super) fn resume(&mut self, reconcile: &mut Reconcile, allocator: &Allocator) -> Poll<()> {
        let Reconcile { step, progress, .. } = reconcile;
        loop {
            *step = match step {
                Step::Define => {
                    ready!(self.define(progress));
                    self.follow_metallb(progress)
                }
                Step::ReadMetallb => ready!(self.read_metallb(progress)).unwrap_or_else(|it| fail(progress, it)),
                Step::TryMetallb(trials) => {
                    ready!(self.try_metallb(trials)).map_or_else(|it| fail(progress, it), |()| Step::Evaluate)
                }
                Step::Evaluate => self.configure(progress, allocator),
                Step::Plan(attempt) => ready!(self.plan(attempt, progress, allocator)),
                Step::Apply(work, attempt) => {
                    let wanted = attempt.as_ref().and_then(|attempt| attempt.wanted.as_ref());
                    ready!(self.carry_out(work, wanted, progress));
                    match attempt {
                        Some(attempt) => self.end_attempt(attempt, progress, allocator),
                        None => self.conclude(progress),
                    }
                }
                Step::Report(outcome) => {
                    let is_paused = self.published.as_ref().is_some_and(|published| published.is_paused);
                    ready!(self.reporter.report(&mut self.context, progress.stack.as_ref(), outcome, is_paused));
                    Step::WriteStatuses(outcome.evaluation.take().map(Box::new))
                }
                Step::WriteStatuses(evaluation) => {
                    ready!(self.reporter.write_statuses(&mut self.context));
                    self.context.client.outputs.extend(evaluation.take().map(Output::Evaluated));
                    return Poll::Ready(());
                }
            };
            self.context.client.end_step();
        }
    }

    /// Elects the active stack, and reports on each other stack why it is not active.
    fn elect(&mut self) -> Option<Stack> {
        let stacks = Vec::from_iter(self.context.cache.all(Watched::Stacks).cloned());
        let mut active = None;
        for (role, object) in elect(&stacks, &self.context.setup.namespace).into_iter().zip(&stacks) {
            match role {
                StackRole::Active => active = Some(Stack::read(object)),
                StackRole::Leaving => {}
                StackRole::NotActive(reason, message) => {
                    self.reporter.inactive_stack(&mut self.context, &Stack::read(object), Cause::new(reason, message));
                }
            }
        }
        active
    }

    /// Whether the part of a missing stack stays in the configuration.
    fn outlives_stack(&mut self) -> bool {
        let now = self.context.now.instant;
        let adoption_end = *self.gone_since.get_or_insert(now) + self.context.setup.adoption;
        if now < adoption_end && self.has_traces_of_stack() {
            self.context.wake.at(adoption_end);
            return true;
        }

        // The placeholder for a removed configuration still has its `onDeletion`.
        let Some(published) = &self.published else { return false };
        let content = &published.configuration.content;
        if !self.context.has_speakers() || !missing::outlives_stack(content) {
            return false;
        }
        if !mem::replace(&mut self.remembered.has_reported_deletion, true) {
            super::report::deleted_stack(&mut self.context, content);
        }
        true
    }

    /// Whether a deleted stack left objects for a successor to adopt. If not, there is nothing to wait for, and
    /// `--load-balancer-class` applies immediately.
    fn has_traces_of_stack(&self) -> bool {
        let cache = &self.context.cache;
        let mut objects = Kind::CONFIGURATION.into_iter().flat_map(|kind| cache.all(Watched::Objects(kind)));
        self.last_good.is_some() || self.context.has_speakers() || objects.any(is_ours)
    }

    fn define(&mut self, progress: &mut Progress) -> Poll<()> {
        match ready!(self.remembered.definitions.reconcile(&mut self.context, progress)) {
            Err(failure) => progress.applied.fail(StepName::Definitions, failure),
            Ok(()) if is_served(&progress.applied) => {
                for kind in Kind::CONFIGURATION {
                    self.watch(Watched::Objects(kind));
                    self.watch(Watched::Elsewhere(kind));
                }
            }
            Ok(()) => {}
        }
        Poll::Ready(())
    }

    pub(super) fn may_configure(&self, applied: &ApplyResults) -> bool {
        let cache = &self.context.cache;
        let is_listed = |kind| cache.is_synced(Watched::Objects(kind));
        is_served(applied) && cache.has_speaker_list && Kind::CONFIGURATION.into_iter().all(is_listed)
    }

    fn configure(&mut self, progress: &mut Progress, allocator: &Allocator) -> Step {
        progress.has_seen_all = self.may_configure(&progress.applied);
        if !progress.has_seen_all {
            // A commit may have arrived while no operator was leading.
            progress.is_postponed = self.context.now.instant < self.lists_due;
            self.context.wake.at(progress.is_postponed.then_some(self.lists_due));
            self.conclude(progress)
        } else if progress.is_suspended() {
            self.follow_api_servers(progress)
        } else {
            self.attempt(Pass::AsWritten, progress, allocator)
        }
    }

    /// Ends the writes of a reconcile, and prepares its report.
    pub(super) fn conclude(&mut self, progress: &mut Progress) -> Step {
        if !progress.is_postponed {
            self.pool_changes.end_evaluation();
        }
        // Of all statuses, a prediction needs only the hold that the guard reads back.
        if self.context.setup.prediction == Some(Prediction::Approved) {
            return Step::WriteStatuses(progress.evaluation.take().map(Box::new));
        }
        self.retry_later(&progress.applied);
        let own_and_stack = self.remembered.own_pod.as_ref().zip(progress.stack.as_ref());
        let outcome = Outcome {
            applied: mem::take(&mut progress.applied),
            evaluation: progress.evaluation.take(),
            planned: progress.planned.take(),
            active: self.active.clone(),
            has_written: progress.has_written,
            is_superseded: own_and_stack.is_some_and(|(own, stack)| own.is_superseded(&stack.object)),
            has_seen_all: progress.has_seen_all && self.holdings.is_some(),
            holdings: self.holdings.clone(),
            fast_failover: self.fast_failover.clone(),
        };
        self.reporter.begin(&mut self.context, progress.stack.as_ref(), &outcome);
        Step::Report(Box::new(outcome))
    }

    fn retry_later(&mut self, applied: &ApplyResults) {
        let Context { client, now, wake, .. } = &mut self.context;
        let failure = applied.runs.values().find_map(|run| run.failure.as_ref()).or(applied.prune_failure.as_ref());
        // An admission policy may change without any watch event.
        let is_refused = applied.errors.iter().any(|error| error.reason == Reason::ChildRefused);
        wake.at(is_refused.then(|| now.instant + RETRY.longest));
        match failure {
            None => self.failures = 0,
            Some(failure) => {
                client.measure(Measurement::ReconcileError);
                let wait = RETRY.nth(self.failures);
                self.failures += 1;
                tracing::info!(failure, wait_ms = wait.as_millis(), "reconcile failed; retrying");
                wake.at(now.instant + wait);
            }
        }
    }
}

/// Whether the steps so far have found all CRDs established.
fn is_served(applied: &ApplyResults) -> bool {
    !applied.runs.is_empty() && applied.runs.values().all(|run| run.is_done)
}

/// A failure with MetalLB's objects counts as one of the CRDs, so nothing is configured.
fn fail(progress: &mut Progress, failure: String) -> Step {
    progress.applied.fail(StepName::Definitions, failure);
    Step::Evaluate
}
