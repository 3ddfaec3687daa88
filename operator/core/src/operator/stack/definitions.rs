//! The first step of a reconcile: installs and upgrades our CRDs, unless another tool manages them.
//!
//! CRDs are large, so only their metadata is watched. A CRD is read in full when its `resourceVersion` changes.

use super::reconcile::Progress;
use super::{Context, apply};
use crate::operator::client::Client;
use crate::operator::request::{Failure, Request, Verb};
use crate::operator::watch::Watched;
use crate::stack::children::custom_resources::{self, CrdAction};
use crate::stack::children::plan::StepName;
use crate::stack::object::{Child, Owner};
use crate::stack::status::observed::Run;
use serde_json::Value;
use std::task::{Poll, ready};

/// The desired CRDs, and what is known about each.
#[derive(Default)]
pub(super) struct Definitions {
    /// The owner for which they were built.
    owner: Option<Owner>,
    all: Vec<Definition>,
}

struct Definition {
    wanted: Child,
    /// The `resourceVersion` for which `action` was decided; `None` if the watch shows no such CRD.
    version: Option<Value>,
    action: CrdAction,
    is_established: bool,
    /// This reconcile has written it.
    is_written: bool,
}

impl Definitions {
    /// Records the result in `progress`.
    pub(super) fn reconcile(&mut self, context: &mut Context, progress: &mut Progress) -> Poll<Result<(), String>> {
        if context.setup.prediction.is_some() {
            progress.applied.runs.insert(StepName::Definitions, Run { is_done: true, ..Run::default() });
            return Poll::Ready(Ok(()));
        }
        let ownership = &progress.ownership;
        if self.owner.as_ref() != Some(&ownership.owner) {
            self.owner = Some(ownership.owner.clone());
            self.all = custom_resources::wanted(ownership).into_iter().map(Definition::missing).collect();
        }
        let result = ready!(self.settle(context));
        let mut run = Run { objects: self.all.len(), ..Run::default() };
        for definition in &mut self.all {
            progress.has_written |= std::mem::take(&mut definition.is_written);
        }
        if !result.map_err(|failure| failure.to_string())? {
            return Poll::Ready(Ok(()));
        }

        let applied = &mut progress.applied;
        for Definition { wanted, action, is_established, .. } in &self.all {
            if !is_established || *action == CrdAction::Leaving {
                applied.unestablished.push(wanted.id.name.clone());
            }
            if let CrdAction::Foreign { owner, current, .. } = action {
                applied.left.push((wanted.id.name.clone(), owner.clone(), *current));
            }
        }
        run.is_done = applied.unestablished.is_empty();
        applied.runs.insert(StepName::Definitions, run);
        Poll::Ready(Ok(()))
    }

    /// Reads the CRDs that have changed, and writes those that differ. Returns false if their owner is gone.
    fn settle(&mut self, context: &mut Context) -> Poll<Result<bool, Failure>> {
        for definition in self.all.iter_mut().filter(|definition| !definition.is_written) {
            ready!(definition.read(context))?;
        }
        let must_apply = self.all.iter().any(|definition| definition.action == CrdAction::Apply);
        if must_apply && ready!(context.client.read_owner())? != self.owner {
            return Poll::Ready(Ok(false));
        }
        for definition in &mut self.all {
            ready!(definition.write(&mut context.client))?;
        }
        Poll::Ready(Ok(true))
    }
}

impl Definition {
    fn missing(wanted: Child) -> Self {
        Self { wanted, version: None, action: CrdAction::Apply, is_established: false, is_written: false }
    }

    fn read(&mut self, Context { cache, client, .. }: &mut Context) -> Poll<Result<(), Failure>> {
        let seen = cache.get(Watched::Definitions, "", &self.wanted.id.name);
        match seen.map(|seen| &seen["metadata"]["resourceVersion"]) {
            None => self.remember(&Value::Null, CrdAction::Apply),
            Some(version) if self.version.as_ref() == Some(version) => {}
            Some(_) => {
                let found = ready!(client.ask(Request::new(&self.wanted.id, Verb::Get)))?;
                self.remember(
                    &found,
                    custom_resources::action_for(&self.wanted, Some(&found).filter(|it| !it.is_null())),
                );
            }
        }
        Poll::Ready(Ok(()))
    }

    fn write(&mut self, client: &mut Client) -> Poll<Result<(), Failure>> {
        let Child { id, object } = &self.wanted;
        let (written, action) = match self.action.clone() {
            CrdAction::Apply => (ready!(client.ask(Request::new(id, Verb::Apply(object.clone()))))?, CrdAction::Keep),
            CrdAction::Foreign { owner, current, give_up: true } => {
                let written = ready!(apply::give_up(client, id))?;
                tracing::info!(definition = id.name, owner, "another tool manages this CRD; releasing it");
                (written, CrdAction::Foreign { owner, current, give_up: false })
            }
            CrdAction::Keep | CrdAction::Newer | CrdAction::Leaving | CrdAction::Foreign { give_up: false, .. } => {
                return Poll::Ready(Ok(()));
            }
        };
        self.remember(&written, action);
        self.is_written = true;
        Poll::Ready(Ok(()))
    }

    fn remember(&mut self, found: &Value, action: CrdAction) {
        self.version = found["metadata"].get("resourceVersion").cloned();
        self.action = action;
        self.is_established = custom_resources::is_established(found);
    }
}
