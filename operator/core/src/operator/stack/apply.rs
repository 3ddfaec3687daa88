//! Applies a plan to the cluster: first dry runs, then the writes step by step, then the deletions.
//!
//! Every child that must be written gets a dry run before the first real write. If the API server rejects one, or a
//! foreign object has its name, nothing is written. The owner is read again just before the first write, and nothing is
//! created if it is being deleted.

use super::reconcile::Progress;
use super::{Context, Controller, observe};
use crate::digest::digest_of;
use crate::operator::client::Client;
use crate::operator::request::{Failure, Request, Response, Verb};
use crate::operator::watch::Watched;
use crate::stack::children::custom_resources::giving_up;
use crate::stack::children::diff::{Change, Observed, content, diff, prune, settles};
use crate::stack::children::plan::{Plan, StepName};
use crate::stack::error::ValidationError;
use crate::stack::object::{Child, Kind, ObjectId, is_leaving, is_taken_over};
use crate::stack::status::observed::{ApplyResults, Run};
use crds::Configuration;
use crds::condition::Reason;
use crds::names::field_manager;
use crds::names::object::CONFIGURATION;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::{Poll, ready};

/// The children that differ from the desired object only because the API server normalizes them. They need no further
/// dry run. Holds the digests of the desired and the observed object.
#[derive(Debug, Default)]
pub(super) struct Settled(BTreeMap<ObjectId, (String, String)>);

impl Settled {
    fn knows(&self, child: &Child, present: Option<&Value>) -> bool {
        present.is_some_and(|present| {
            self.0.get(&child.id) == Some(&(child.digest().to_owned(), digest_of(&content(present))))
        })
    }

    fn record(&mut self, child: &Child, present: &Value) {
        self.0.insert(child.id.clone(), (child.digest().to_owned(), digest_of(&content(present))));
    }
}

/// What is left of applying a plan.
pub(super) struct Work {
    observed: Observed,
    steps: VecDeque<Todo>,
    /// The plan is complete, so all other children are deleted.
    is_whole: bool,
    pruned: VecDeque<ObjectId>,
    /// The children whose names are taken, or that the API server has rejected.
    errors: Vec<ValidationError>,
    /// The dry runs have passed, and the owner exists.
    may_write: bool,
}

/// The pending work of one step.
struct Todo {
    step: StepName,
    objects: usize,
    /// The children that differ, before their dry run.
    untried: VecDeque<Child>,
    children: VecDeque<Child>,
    /// The deletion of an object must finish first.
    awaits_deletion: bool,
}

impl Controller {
    /// Compares the plan with the cluster.
    pub(super) fn compare(&self, plan: &Plan, is_whole: bool) -> Work {
        let observed = observe::observed(&self.context.cache, &self.context.setup.namespace);
        let (mut steps, mut errors) = (VecDeque::new(), Vec::new());
        for (step, children) in &plan.steps {
            let (mut untried, mut awaits_deletion) = (VecDeque::new(), false);
            for change in diff(children, &observed) {
                match change {
                    Change::Apply(child) => untried.push_back(child),
                    Change::PutBack(child, _) if self.remembered.settled.knows(&child, observed.get(&child.id)) => {}
                    Change::PutBack(child, path) => {
                        tracing::info!(object = %child.id, path, "a field has drifted; restoring it");
                        untried.push_back(child);
                    }
                    Change::NameTaken(id, owner) => errors.push(name_taken(&id, owner.as_deref())),
                    Change::Leaving(_) => awaits_deletion = true,
                }
            }
            steps.push_back(Todo {
                step: *step,
                objects: children.len(),
                untried,
                children: VecDeque::new(),
                awaits_deletion,
            });
        }
        if !errors.is_empty() {
            steps.clear();
        }
        let pruned = if is_whole { prune(&plan.ids(), &observed).into() } else { VecDeque::new() };
        Work { observed, steps, is_whole, pruned, errors, may_write: false }
    }

    /// Does the work, and activates the `wanted` configuration as soon as it is stored.
    pub(super) fn carry_out(
        &mut self,
        work: &mut Work,
        wanted: Option<&Configuration>,
        progress: &mut Progress,
    ) -> Poll<()> {
        if !work.may_write {
            if !ready!(self.dry_run(work, &mut progress.applied)) || !ready!(self.check_owner(work, progress)) {
                return Poll::Ready(());
            }
            work.may_write = true;
        }
        while let Some(todo) = work.steps.front_mut() {
            let run = ready!(write_step(&mut self.context, todo));
            let is_done = run.is_done;
            progress.applied.runs.insert(todo.step, run);
            work.steps.pop_front();
            self.adopt_stored(wanted);
            if !is_done {
                // The Secret may exist even though its creation failed.
                self.remembered.secret_good_until = None;
                return Poll::Ready(());
            }
        }

        // Allocation stops before the speakers are removed. Otherwise a new Service would get an address that no
        // speaker announces.
        if let Some(former) = self.active.take_if(|_| work.is_whole && wanted.is_none()) {
            self.publish(Some(&former));
        }
        while let Some(id) = work.pruned.front() {
            match ready!(remove(&mut self.context.client, id, &work.observed[id])) {
                Ok(()) => self.remembered.secret_good_until = None,
                Err(failure) => progress.applied.prune_failure = Some(failure.to_string()),
            }
            self.context.client.end_step();
            work.pruned.pop_front();
        }
        Poll::Ready(())
    }

    /// Dry-runs the children, and drops those that the write would not change. Returns whether all have passed.
    fn dry_run(&mut self, work: &mut Work, applied: &mut ApplyResults) -> Poll<bool> {
        for todo in &mut work.steps {
            while let Some(child) = todo.untried.front() {
                let present = work.observed.get(&child.id);
                // The key is generated when the Secret is created, so there is nothing to dry-run.
                let is_new_key = child.id.is_membership_secret() && present.is_none();
                let request = request(child, Verb::DryRun(child.object.clone()));
                let response = if is_new_key { Ok(Value::Null) } else { ready!(self.context.client.ask_last(request)) };
                match (response, present) {
                    (Ok(result), Some(present)) if settles(present, &result) => {
                        self.remembered.settled.record(child, present)
                    }
                    (Ok(_), _) => todo.children.push_back(child.clone()),
                    (Err(failure), _) if failure.is_refusal() => work.errors.push(refused(&child.id, &failure)),
                    (Err(failure), _) => {
                        applied.fail(todo.step, failure.to_string());
                        return Poll::Ready(false);
                    }
                }
                todo.untried.pop_front();
            }
        }
        let is_clean = work.errors.is_empty();
        applied.errors.append(&mut work.errors);
        Poll::Ready(is_clean)
    }

    /// Returns whether the writes may begin. Those for a suspended stack are no change of its configuration.
    fn check_owner(&mut self, work: &Work, progress: &mut Progress) -> Poll<bool> {
        let first = work.steps.iter().find(|todo| !todo.children.is_empty());
        if first.is_none() && work.pruned.is_empty() {
            return Poll::Ready(true);
        }

        let owner = ready!(self.context.client.read_owner());
        let exists = owner.as_ref().is_ok_and(|owner| owner.as_ref() == Some(&progress.ownership.owner));
        match (owner, first) {
            (Ok(_), _) => progress.has_written |= exists && !progress.is_suspended(),
            (Err(failure), Some(todo)) => progress.applied.fail(todo.step, failure.to_string()),
            (Err(failure), None) => progress.applied.prune_failure = Some(failure.to_string()),
        }
        Poll::Ready(exists)
    }

    /// Activates the configuration in the ConfigMap if it is the `wanted` one.
    fn adopt_stored(&mut self, wanted: Option<&Configuration>) {
        let Some(wanted) = wanted.filter(|wanted| self.active() != Some(wanted)) else { return };
        let Some(stored) = self.context.stored(CONFIGURATION).intact() else { return };
        if wanted.digest == stored.digest && wanted.number == stored.number && self.active() != Some(&stored) {
            tracing::info!(number = stored.number, digest = stored.digest, "activated a configuration");
            self.stored_number = self.stored_number.max(stored.number);
            if let Some(former) = &self.active {
                self.history.record(&former.content, &stored.content);
            }
            self.active = Some(Arc::new(stored));
            self.publish(None);
        }
    }
}

fn name_taken(id: &ObjectId, owner: Option<&str>) -> ValidationError {
    let owner = owner.map(|owner| format!(", applied by {owner},")).unwrap_or_default();
    let why = format!(
        "an object with this name{owner} already exists in namespace {} and was not created by lbstack; delete or \
         rename it, or use another name in the stack",
        id.namespace
    );
    ValidationError::new(id, "metadata.name", Reason::NameTaken, why).with_value(&id.name).between_objects()
}

fn refused(id: &ObjectId, error: &Failure) -> ValidationError {
    let error = crds::quote::within(&error.to_string());
    let why = format!(
        "the API server rejected the generated object ({error}); correct the stack field that it comes from, or the \
         policy that forbids it"
    );
    ValidationError::new(id, "spec", Reason::ChildRefused, why)
}

/// The response for the membership Secret would hold the key.
fn request(child: &Child, verb: Verb) -> Request {
    Request { is_metadata_only: child.id.is_membership_secret(), ..Request::new(&child.id, verb) }
}

fn write_step(Context { cache, client, .. }: &mut Context, todo: &mut Todo) -> Poll<Run> {
    while let Some(child) = todo.children.front() {
        let watched = Watched::of(&child.id);
        let present = cache.get(watched, &child.id.namespace, &child.id.name);
        let response = ready!(client.ask_last(request(child, write_of(child, present))));
        tracing::info!(object = %child.id, is_new = present.is_none(), is_written = response.is_ok(), "applying a child");
        match response {
            Ok(written) => _ = cache.wrote(watched, written),
            Err(failure) => {
                return Poll::Ready(Run { objects: todo.objects, is_done: false, failure: Some(failure.to_string()) });
            }
        }
        todo.children.pop_front();
    }
    Poll::Ready(Run { objects: todo.objects, is_done: !todo.awaits_deletion, failure: None })
}

fn write_of(child: &Child, present: Option<&Value>) -> Verb {
    let mut object = child.object.clone();
    let mut require = |field: &str, present: &Value| object["metadata"][field] = present["metadata"][field].clone();
    match (child.id.kind, present) {
        (Kind::Secret, None) if child.id.is_membership_secret() => return Verb::CreateWithKey(object),
        // A writer with an outdated view must not overwrite a newer configuration.
        (Kind::ConfigMap, Some(present)) if !is_leaving(present) => require("resourceVersion", present),
        // The Secret may have been garbage-collected since it was read. Without the UID, the apply would recreate it
        // without a key.
        (Kind::Secret, Some(present)) => require("uid", present),
        _ => {}
    }
    Verb::Apply(object)
}

/// Deletes a child that is no longer wanted, unless it has another UID by now. A configuration object, which users may
/// edit, must also be unchanged. A child that a user has taken over is released instead.
fn remove(client: &mut Client, id: &ObjectId, seen: &Value) -> Poll<Result<(), Failure>> {
    let taken_over = is_taken_over(id.kind, seen);
    let text = |field: &str| seen["metadata"][field].as_str().map(str::to_owned);
    let delete =
        Verb::Delete { uid: text("uid"), version: text("resourceVersion").filter(|_| id.kind.is_configuration()) };
    let response = ready!(if taken_over { give_up(client, id) } else { client.ask(Request::new(id, delete)) });
    tracing::info!(object = %id, taken_over, "pruning a child");
    Poll::Ready(response.map(drop).or_else(|failure| if failure.has_code(404) { Ok(()) } else { Err(failure) }))
}

/// Removes our ownership marks from an object that someone else now manages.
pub(super) fn give_up(client: &mut Client, id: &ObjectId) -> Poll<Response> {
    let found = ready!(client.ask(Request::new(id, Verb::Get)))?;
    client.ask(Request::new(id, Verb::Merge(field_manager::OPERATOR, giving_up(&found))))
}
