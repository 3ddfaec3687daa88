//! Stores the ledger, which lists the present or last holder of each address, in the ConfigMap `lbstack-ledger`.
//!
//! The ledger is read once, with a quorum read, before the first allocation. One task writes its latest state, at most
//! once a second. The stack's CRD owns the ConfigMap, so it outlives every stack and is deleted with lbstack.
//!
//! A crash loses at most the releases of the last second.

use crate::context::Context;
use crate::wake::Wake;
use api_client::error::chain;
use crds::names::{field_manager, label, object};
use crds::schema;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Patch, PatchParams};
use kube::{Api, Resource as _};
use operator_core::address::{Allocator, Ledger};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

/// The shortest time between two writes, and the pause after a failed one.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// How long new holders are collected for one write. Only a restore from a backup needs them.
const HOLDERS_BATCH: Duration = Duration::from_secs(10);

type Data = BTreeMap<String, String>;

/// Passes the latest state of the ledger to the task that writes it.
pub(crate) struct LedgerWriter {
    newest: watch::Sender<Option<Data>>,
    writing: JoinHandle<()>,
    /// The change counters of the retained and of the held addresses.
    seen: (u64, u64),
    saved: u64,
    save_at: Wake,
    not_before: Instant,
}

/// Ignores the lines' numbers, which a new leader assigns again.
fn digest(data: &Data) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (key, lines) in data {
        lines.lines().for_each(|line| (key, line.trim_end_matches(char::is_numeric)).hash(&mut hasher));
    }
    hasher.finish()
}

impl LedgerWriter {
    pub(crate) fn start(context: Context) -> Self {
        let (newest, changed) = watch::channel(None);
        let writing = tokio::spawn(write_all(context, changed));
        Self {
            newest,
            writing,
            seen: (0, 0),
            saved: digest(&Data::new()),
            save_at: Wake::default(),
            not_before: Instant::now(),
        }
    }

    /// Notes what the ConfigMap holds, so that a new leader does not write it again.
    pub(crate) fn handle_stored(&mut self, ledger: &Ledger) {
        self.saved = digest(&ledger.write());
    }

    /// When to call [`Self::save`], or `None` if there are no unsaved changes.
    pub(crate) const fn wake_at(&self) -> Option<Instant> {
        self.save_at.0
    }

    /// Schedules a write for each change, and queues it once it is due.
    pub(crate) fn save(&mut self, allocator: &Allocator, now: Instant) {
        let (retained, held) = std::mem::replace(&mut self.seen, (allocator.ledger().changes(), allocator.changes()));
        self.save_at.at((retained != self.seen.0).then_some(self.not_before));
        self.save_at.at((held != self.seen.1).then(|| now + HOLDERS_BATCH));
        if self.save_at.take_due(now) {
            self.not_before = now + WRITE_INTERVAL;
            self.queue(allocator.ledger_data());
        }
    }

    fn queue(&mut self, data: Data) {
        if std::mem::replace(&mut self.saved, digest(&data)) != self.saved {
            self.newest.send_replace(Some(data));
        }
    }

    /// Queues the remaining changes and waits for the write.
    pub(crate) async fn finish(mut self, allocator: &Allocator) {
        self.queue(allocator.ledger_data());
        drop(self.newest);
        if let Err(panic) = self.writing.await {
            tracing::error!(%panic, "the ledger writer panicked");
        }
    }
}

/// Reads the ledger, and retries until that succeeds.
pub(crate) async fn read(context: Context) -> Ledger {
    let api: Api<ConfigMap> = Api::namespaced(context.client.clone(), &context.namespace);
    loop {
        match api.get_opt(object::LEDGER).await {
            Ok(found) => {
                let (ledger, unread) = Ledger::read(&found.and_then(|found| found.data).unwrap_or_default());
                for line in unread {
                    tracing::warn!(line, "ignoring an invalid line of ConfigMap {}", object::LEDGER);
                }
                return ledger;
            }
            Err(error) => {
                tracing::warn!(error = chain(&error), "cannot read ConfigMap {}; retrying", object::LEDGER);
                sleep(WRITE_INTERVAL).await;
            }
        }
    }
}

async fn write_all(context: Context, mut changed: watch::Receiver<Option<Data>>) {
    let pause = |duration| context.shutdown.run_until_cancelled(sleep(duration));
    let mut owner = None;
    // The loop ends after the last state of a dropped `LedgerWriter`.
    while changed.changed().await.is_ok() {
        loop {
            let Some(data) = changed.borrow_and_update().clone() else { break };
            let begun = Instant::now();
            // The CRD may have been recreated. With the old UID, the garbage collector would delete the ledger.
            owner = find_owner(&context).await.or(owner);
            let written = match &owner {
                Some(owner) => write(&context, data, owner).await,
                None => Err(format!("cannot read its owner, CRD {}", schema::stack_crd_name())),
            };
            let Err(failure) = written else {
                pause(WRITE_INTERVAL.saturating_sub(begun.elapsed())).await;
                break;
            };
            tracing::warn!(failure, "cannot write ConfigMap {}; retrying", object::LEDGER);
            if context.shutdown.is_cancelled() {
                return;
            }
            pause(WRITE_INTERVAL).await;
        }
    }
}

async fn write(context: &Context, data: Data, owner: &OwnerReference) -> Result<(), String> {
    let params = PatchParams::apply(field_manager::OPERATOR).force();
    let written = patch(context, &params, &Patch::Apply(object_of(&data, owner))).await?;
    // Server-side apply keeps keys that another field manager added, so they are removed explicitly.
    let others = written.data.into_iter().flatten().filter(|(key, _)| !data.contains_key(key));
    let gone: Map<String, Value> = others.map(|(key, _)| (key, Value::Null)).collect();
    if !gone.is_empty() {
        let params = PatchParams { field_manager: params.field_manager, ..PatchParams::default() };
        patch(context, &params, &Patch::Merge(json!({"data": gone}))).await?;
    }
    Ok(())
}

async fn patch(context: &Context, params: &PatchParams, patch: &Patch<Value>) -> Result<ConfigMap, String> {
    let api: Api<ConfigMap> = Api::namespaced(context.client.clone(), &context.namespace);
    // The ledger records earlier changes, so it may still be written during shutdown.
    let sent = context.fence.report(api.patch(object::LEDGER, params, patch)).await;
    sent.map_err(|error| error.to_string())?.map_err(|error| chain(&error))
}

fn object_of(data: &Data, owner: &OwnerReference) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": object::LEDGER,
            "labels": {(label::MANAGED_BY): label::MANAGED_BY_OPERATOR},
            "ownerReferences": [owner],
        },
        "data": data,
    })
}

/// Returns a reference to the stack's CRD, or `None` if the CRD cannot be read.
async fn find_owner(context: &Context) -> Option<OwnerReference> {
    let api: Api<CustomResourceDefinition> = Api::all(context.client.clone());
    api.get_metadata(&schema::stack_crd_name()).await.ok()?.owner_ref(&())
}

#[cfg(test)]
mod tests;
