//! The first step of a reconcile: installs and upgrades our CRDs, unless another tool manages them.
//!
//! CRDs are large, so only their metadata is watched. A CRD is read in full when its `resourceVersion` changes.

use crate::stack::cache::{Cache, Watched};
use crate::stack::watch::resource_of;
use crate::stack::write::{WriteError, Writer};
use api_client::error::chain;
use kube::Api;
use kube::api::DynamicObject;
use operator_core::stack::children::custom_resources::{self, CrdAction};
use operator_core::stack::children::plan::StepName;
use operator_core::stack::object::{Child, Kind, Ownership};
use operator_core::stack::status::observed::{ApplyResults, Run};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The desired CRDs, and the last evaluation of each existing one by name.
#[derive(Debug, Default)]
pub(crate) struct Definitions {
    /// The ownership for which `wanted` was built.
    ownership: Option<Ownership>,
    wanted: Arc<Vec<Child>>,
    evaluated: BTreeMap<String, Evaluated>,
}

#[derive(Clone, Debug)]
struct Evaluated {
    version: Value,
    action: CrdAction,
    is_established: bool,
}

impl Definitions {
    /// Clears the evaluations, so that every CRD is read again.
    pub(crate) fn forget(&mut self) {
        self.evaluated.clear();
    }

    /// Decides the action for each CRD. Reads those that have changed.
    pub(crate) async fn plan(
        &mut self,
        client: &kube::Client,
        cache: &Cache,
        ownership: &Ownership,
    ) -> Result<Vec<CrdAction>, String> {
        if self.ownership.as_ref() != Some(ownership) {
            self.ownership = Some(ownership.clone());
            self.wanted = Arc::new(custom_resources::wanted(ownership));
            self.evaluated.clear();
        }
        let wanted = self.wanted.clone();
        let mut actions = Vec::with_capacity(wanted.len());
        for child in wanted.iter() {
            actions.push(self.evaluate(client, cache, child).await?);
        }
        Ok(actions)
    }

    async fn evaluate(&mut self, client: &kube::Client, cache: &Cache, child: &Child) -> Result<CrdAction, String> {
        let name = &child.id.name;
        let Some(seen) = cache.get(Watched::Definitions, "", name) else {
            self.evaluated.remove(name);
            return Ok(CrdAction::Apply);
        };
        let version = seen["metadata"]["resourceVersion"].clone();
        if let Some(known) = self.evaluated.get(name).filter(|known| known.version == version) {
            return Ok(known.action.clone());
        }
        let api: Api<DynamicObject> = Api::all_with(client.clone(), &resource_of(Kind::CustomResourceDefinition));
        let found = api.get_opt(name).await.map_err(|error| format!("reading {}: {}", child.id, chain(&error)))?;
        let found = found.map(|object| json!(object));
        let action = custom_resources::action_for(child, found.as_ref());
        if let Some(found) = found {
            self.remember(name, &found, action.clone());
        }
        Ok(action)
    }

    fn remember(&mut self, name: &str, found: &Value, action: CrdAction) {
        let evaluated = Evaluated {
            version: found["metadata"]["resourceVersion"].clone(),
            action,
            is_established: custom_resources::is_established(found),
        };
        self.evaluated.insert(name.to_owned(), evaluated);
    }

    /// Performs the actions of [`Self::plan`] and records the result in `applied`. Returns true if anything was written.
    pub(crate) async fn settle(&mut self, writer: &Writer, actions: &[CrdAction], applied: &mut ApplyResults) -> bool {
        let wanted = self.wanted.clone();
        let mut run = Run { objects: wanted.len(), ..Run::default() };
        let mut has_written = false;
        for (child, action) in wanted.iter().zip(actions) {
            match self.settle_one(writer, child, action).await {
                Ok(wrote) => has_written |= wrote,
                Err(error) => {
                    run.failure = Some(error.to_string());
                    break;
                }
            }
            let established = self.evaluated.get(&child.id.name).is_some_and(|evaluated| evaluated.is_established);
            if !established || *action == CrdAction::Leaving {
                applied.unestablished.push(child.id.name.clone());
            }
            if let CrdAction::Foreign { owner, current, .. } = action {
                applied.left.push((child.id.name.clone(), owner.clone(), *current));
            }
        }
        run.is_done = run.failure.is_none() && applied.unestablished.is_empty();
        applied.runs.insert(StepName::Definitions, run);
        has_written
    }

    async fn settle_one(&mut self, writer: &Writer, child: &Child, action: &CrdAction) -> Result<bool, WriteError> {
        let (written, action) = match action {
            CrdAction::Apply => (writer.apply(child).await?, CrdAction::Keep),
            CrdAction::Foreign { owner, current, give_up: true } => {
                tracing::info!(
                    definition = child.id.name,
                    owner = owner.as_deref(),
                    "another tool manages this CRD; releasing it"
                );
                let foreign_action = CrdAction::Foreign { owner: owner.clone(), current: *current, give_up: false };
                (writer.give_up(&child.id).await?, foreign_action)
            }
            CrdAction::Keep | CrdAction::Newer | CrdAction::Leaving | CrdAction::Foreign { give_up: false, .. } => {
                return Ok(false);
            }
        };
        self.remember(&child.id.name, &written, action);
        Ok(true)
    }
}
