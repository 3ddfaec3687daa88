//! Keeps the history in the ConfigMap `lbstack-history`, and logs each change of it. The decisions are in
//! `operator_core::history`.
//!
//! The ConfigMap has no label of the operator's, so that no release prunes it. It is deleted with the stack's CRD.

use crate::context::{Context, Links};
use crate::log_limit::LogLimit;
use crate::owner;
use crate::wake::Wake;
use anyhow::Context as _;
use api_client::error::chain;
use crds::names::field_manager;
use crds::names::object::{HISTORY, HISTORY_KEY};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::{Patch, PatchParams};
use operator_core::history::{Change, History, Kind, Recorder};
use runtime::deadline::sleep_until;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The least time between two writes, and so the most that a killed leader loses of a small history.
const WRITE_INTERVAL: Duration = Duration::from_secs(3);
/// A larger history is written less often, so that etcd gets at most this many bytes a second.
const BYTES_PER_SECOND: u64 = 20_000;

/// Runs until shutdown. `unwatched_since` is the last renewal of the Lease by the previous leader.
pub(crate) async fn run(context: Context, links: Arc<Links>, unwatched_since: Option<Timestamp>) -> anyhow::Result<()> {
    let api = Api::namespaced(context.client.clone(), &context.namespace);
    let Some(stored) = context.shutdown.run_until_cancelled(load(&api)).await else { return Ok(()) };
    let mut history = History::read(&stored);
    // Reading removes the excerpts that an earlier release has stored, and a quiet cluster has no other cause to write.
    let is_outdated = history.write() != stored;
    let (mut observations, mut commits) = (links.observation.subscribe(), links.commit.subscribe());
    observations.mark_changed();
    commits.mark_changed();

    let is_first = history == History::default();
    if is_first {
        history = History::begin(now());
    }
    let mut recorder = Recorder::new(unwatched_since.filter(|_| !is_first));
    let (mut write_at, mut not_before, mut log_limit) = (Wake::default(), Instant::now(), LogLimit::default());
    write_at.at(is_outdated.then_some(not_before));
    loop {
        let changes = tokio::select! {
            () = context.shutdown.cancelled() => break,
            changed = observations.changed() => {
                changed?;
                let Some(seen) = observations.borrow_and_update().clone() else { continue };
                recorder.observe(&mut history, &seen, now())
            }
            changed = commits.changed() => {
                changed?;
                let Some(commit) = commits.borrow_and_update().clone() else { continue };
                Recorder::observe_commit(&mut history, &commit, now())
            }
            () = sleep_until(write_at.0) => {
                let text = history.write();
                not_before = Instant::now() + WRITE_INTERVAL.max(Duration::from_secs(text.len() as u64 / BYTES_PER_SECOND));
                write_at = Wake::default();
                if let Err(error) = store(&context, &api, text).await {
                    write_at.at(not_before);
                    if log_limit.allows() {
                        tracing::warn!(error = chain(error.as_ref()), "cannot write ConfigMap {HISTORY}; retrying");
                    }
                }
                continue;
            }
        };
        write_at.at((!changes.is_empty()).then_some(not_before));
        changes.iter().for_each(log);
    }

    if write_at.0.is_some()
        && let Err(error) = store(&context, &api, history.write()).await
    {
        tracing::info!(error = chain(error.as_ref()), "the last entries of ConfigMap {HISTORY} are lost");
    }
    Ok(())
}

fn now() -> Timestamp {
    Timestamp::from_second(Timestamp::now().as_second()).unwrap_or_default()
}

async fn load(api: &Api<ConfigMap>) -> String {
    loop {
        match api.get_opt(HISTORY).await {
            Ok(found) => {
                let text = found.and_then(|config_map| config_map.data?.remove(HISTORY_KEY));
                return text.unwrap_or_default();
            }
            Err(error) => tracing::debug!(error = chain(&error), "cannot read ConfigMap {HISTORY}; retrying"),
        }
        sleep(WRITE_INTERVAL).await;
    }
}

/// Does nothing while lbstack is being uninstalled.
async fn store(context: &Context, api: &Api<ConfigMap>, text: String) -> anyhow::Result<()> {
    let Some(owner) = owner::stack_crd(&context.client).await? else { return Ok(()) };
    let metadata = json!({"name": HISTORY, "ownerReferences": [owner]});
    let patch = Patch::Apply(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {HISTORY_KEY: text}}),
    );
    let params = PatchParams::apply(field_manager::OPERATOR).force();
    context.fence.report(api.patch_metadata(HISTORY, &params, &patch)).await?.context("the request failed")?;
    Ok(())
}

fn log(change: &Change) {
    let (Change::Started(entry) | Change::Ended(entry) | Change::Removed(entry) | Change::Revised(entry)) = change;
    let (subject, reason, details) = (&entry.subject, &entry.reason, &entry.message);
    match (change, entry.kind, &entry.nodes[..]) {
        (_, Kind::Move, [from, to]) => {
            tracing::info!(addresses = entry.addresses, from, to, reason, details, "addresses moved to another node");
        }
        (Change::Removed(_), ..) => tracing::info!(subject, "a failing Service or a dead node was removed"),
        (Change::Ended(_), Kind::Outage, _) => tracing::info!(service = subject, "the outage has ended"),
        (_, Kind::Outage, _) => tracing::warn!(service = subject, reason, details, "an outage has begun"),
        (Change::Ended(_), Kind::NodeDown, _) => tracing::info!(node = subject, "the node is back"),
        (_, Kind::NodeDown, _) => tracing::warn!(node = subject, reason, details, "the node or its speaker is down"),
        (Change::Started(_), Kind::AtRisk, _) => {
            tracing::info!(node = subject, reason, details, "connections are at risk")
        }
        // The stack controller and the speakers log the others.
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::leader::Fence;
    use crate::stub;
    use operator_core::history::Entry;
    use tokio::sync::mpsc;

    #[tokio::test(start_paused = true)]
    async fn stored_excerpt_is_overwritten_although_nothing_happens() {
        let message = "ConfigMap peers, key values.yaml: is not readable as YAML: 4 | password: hunter2";
        let stored = format!("{}\n", json!(Entry::new(Timestamp::UNIX_EPOCH, Kind::Held, "main", "", message)));
        let (sender, mut written) = mpsc::unbounded_channel();
        let client = stub::client(move |method, _, body| {
            if method == "PATCH" {
                sender.send(body["data"][HISTORY_KEY].as_str().unwrap().to_owned()).unwrap();
            }
            Some((200, json!({"metadata": {"name": "any", "uid": "1"}, "data": {HISTORY_KEY: stored}})))
        });
        tokio::spawn(run(stub::context(client, Fence::held_for_tests()), Arc::default(), None));

        let text = tokio::time::timeout(WRITE_INTERVAL, written.recv()).await.unwrap().unwrap();
        assert!(text.contains("is not readable as YAML") && !text.contains("hunter2"), "{text}");
        assert_eq!(History::read(&text).entries().len(), 1);
    }
}
