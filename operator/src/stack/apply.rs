//! Applies a plan to the cluster: first dry runs, then the writes step by step, then the deletions.
//!
//! Every child that must be written gets a dry run before the first real write. If the API server rejects one, or a
//! foreign object has its name, nothing is written. The owner is read again just before the first write, and nothing is
//! created if it is being deleted.

use crate::stack::cache::{Cache, Watched};
use crate::stack::watch::resource_of;
use crate::stack::write::{WriteError, Writer};
use api_client::error::chain;
use crds::condition::Reason;
use kube::api::DynamicObject;
use kube::{Api, ResourceExt as _};
use operator_core::digest::digest_of;
use operator_core::stack::children::diff::{Change, Observed, content, diff, settles};
use operator_core::stack::children::plan::{Plan, StepName};
use operator_core::stack::error::ValidationError;
use operator_core::stack::object::{Child, Kind, ObjectId, Owner, is_leaving, is_taken_over};
use operator_core::stack::status::observed::{ApplyResults, Run};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The children that differ from the desired object only because the API server normalizes them. They need no further
/// dry run. Holds the digests of the desired and the observed object.
#[derive(Debug, Default)]
pub(crate) struct Settled(BTreeMap<ObjectId, (String, String)>);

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

/// The pending work of one step.
pub(crate) struct Todo {
    pub(crate) step: StepName,
    pub(crate) objects: usize,
    pub(crate) children: Vec<Child>,
    /// Objects whose deletion must finish first.
    pub(crate) leaving: Vec<ObjectId>,
}

/// Compares the plan with the cluster and dry-runs the writes. On an error, records it in `applied` and returns `None`.
pub(crate) async fn prepare(
    writer: &Writer,
    plan: &Plan,
    observed: &Observed,
    settled: &mut Settled,
    applied: &mut ApplyResults,
) -> Option<Vec<Todo>> {
    let mut todo = Vec::new();
    let mut errors = Vec::new();
    for (step, children) in &plan.steps {
        let mut here = Todo { step: *step, objects: children.len(), children: Vec::new(), leaving: Vec::new() };
        for change in diff(children, observed) {
            match change {
                Change::Apply(child) => here.children.push(child),
                Change::PutBack(child, _) if settled.knows(&child, observed.get(&child.id)) => {}
                Change::PutBack(child, path) => {
                    tracing::info!(object = %child.id, path, "a field has drifted; restoring it");
                    here.children.push(child);
                }
                Change::NameTaken(id, owner) => errors.push(name_taken(&id, owner.as_deref())),
                Change::Leaving(id) => here.leaving.push(id),
            }
        }
        todo.push(here);
    }
    if errors.is_empty() {
        for here in &mut todo {
            if let Err(error) = try_step(writer, here, observed, settled, &mut errors).await {
                applied.fail(here.step, error.to_string());
                return None;
            }
        }
    }
    let is_clean = errors.is_empty();
    applied.errors.extend(errors);
    is_clean.then_some(todo)
}

/// Dry-runs the children of a step, and drops those that the write would not change.
async fn try_step(
    writer: &Writer,
    here: &mut Todo,
    observed: &Observed,
    settled: &mut Settled,
    errors: &mut Vec<ValidationError>,
) -> Result<(), WriteError> {
    let mut confirmed = Vec::new();
    for child in std::mem::take(&mut here.children) {
        let present = observed.get(&child.id);
        // The key is generated when the Secret is created, so there is nothing to dry-run.
        if child.id.is_membership_secret() && present.is_none() {
            confirmed.push(child);
            continue;
        }
        match (writer.dry_run(&child).await, present) {
            (Ok(result), Some(present)) if settles(present, &result) => settled.record(&child, present),
            (Ok(_), _) => confirmed.push(child),
            (Err(error), _) if error.is_refusal() => errors.push(refused(&child.id, &error)),
            (Err(error), _) => return Err(error),
        }
    }
    here.children = confirmed;
    Ok(())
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

fn refused(id: &ObjectId, error: &WriteError) -> ValidationError {
    let error = crds::quote::within(&error.to_string());
    let why = format!(
        "the API server rejected the generated object ({error}); correct the stack field that it comes from, or the \
         policy that forbids it"
    );
    ValidationError::new(id, "spec", Reason::ChildRefused, why)
}

/// Reads the owning CRD from the API server, and returns whether it exists and is not being deleted.
pub(crate) async fn owner_exists(client: &kube::Client, Owner { name, uid }: &Owner) -> Result<bool, String> {
    let api: Api<DynamicObject> = Api::all_with(client.clone(), &resource_of(Kind::CustomResourceDefinition));
    let found = api.get_metadata_opt(name).await;
    let found = found.map_err(|error| format!("reading CustomResourceDefinition {name}: {}", chain(&error)))?;
    Ok(found.is_some_and(|found| found.uid().as_ref() == Some(uid) && found.metadata.deletion_timestamp.is_none()))
}

/// Writes the children of a step. Returns true if the step is complete.
pub(crate) async fn write_step(writer: &Writer, cache: &mut Cache, todo: &Todo, applied: &mut ApplyResults) -> bool {
    let mut run = Run { objects: todo.objects, is_done: true, failure: None };
    for child in &todo.children {
        match write_one(writer, cache, child).await {
            Ok(written) => _ = cache.wrote(Watched::of(&child.id), written),
            Err(error) => {
                run = Run { is_done: false, failure: Some(error.to_string()), ..run };
                break;
            }
        }
    }
    run.is_done &= todo.leaving.is_empty();
    let is_done = run.is_done;
    applied.runs.insert(todo.step, run);
    is_done
}

async fn write_one(writer: &Writer, cache: &Cache, child: &Child) -> Result<Value, WriteError> {
    let (namespace, name) = (&child.id.namespace, &child.id.name);
    let present = cache.get(Watched::of(&child.id), namespace, name);
    tracing::info!(object = %child.id, is_new = present.is_none(), "applying a child");
    match (child.id.kind, present) {
        (Kind::Secret, None) if child.id.is_membership_secret() => writer.create_secret(child).await,
        // A writer with an outdated view must not overwrite a newer configuration.
        (Kind::ConfigMap, Some(present)) if !is_leaving(present) => {
            writer.apply(&bound_by("resourceVersion", child, present)).await
        }
        // The Secret may have been garbage-collected since it was read. Without the UID, the apply would recreate it
        // without a key.
        (Kind::Secret, Some(present)) => writer.apply(&bound_by("uid", child, present)).await,
        _ => writer.apply(child).await,
    }
}

/// Copies a metadata field of the observed object into the child, which makes it a precondition of the apply.
fn bound_by(field: &str, child: &Child, present: &Value) -> Child {
    let mut bound = child.clone();
    bound.object["metadata"][field] = present["metadata"][field].clone();
    bound
}

/// Deletes the children that are no longer wanted. A child that a user has taken over is released instead.
/// Returns true if any was deleted or released.
pub(crate) async fn remove(
    writer: &Writer,
    todo: &[ObjectId],
    observed: &Observed,
    applied: &mut ApplyResults,
) -> bool {
    let mut removed = false;
    for (id, object) in todo.iter().filter_map(|id| Some((id, observed.get(id)?))) {
        let taken_over = is_taken_over(id.kind, object);
        tracing::info!(object = %id, taken_over, "pruning a child");
        match if taken_over { writer.give_up(id).await.map(drop) } else { writer.delete(id, object).await } {
            Ok(()) => removed = true,
            Err(error) => applied.prune_failure = Some(error.to_string()),
        }
    }
    removed
}

/// Reads the metadata of a Secret. The membership Secret is not watched, so its key never reaches the cache.
pub(crate) async fn secret(client: &kube::Client, id: &ObjectId) -> Result<Option<Value>, String> {
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), &id.namespace, &resource_of(Kind::Secret));
    let found = api.get_metadata_opt(&id.name).await.map_err(|error| format!("reading {id}: {}", chain(&error)))?;
    Ok(found.map(|found| json!({"metadata": found.metadata})))
}
