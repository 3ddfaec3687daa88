//! Sets `Ready=Unknown` on a `Speaker` whose pod is not serving, because a dead speaker cannot update its own status.
//!
//! The check runs once after the EndpointSlices have been stable for [`DEBOUNCE`], so a restart causes no write. A
//! speaker that is in fact alive sets `Ready` again, and that value stays. The condition does not affect which node
//! announces an address.

use crate::context::Context;
use crate::watch::Stores;
use anyhow::Context as _;
use api_client::error::chain;
use crds::condition::{self, ConditionType, Reason};
use crds::names::field_manager;
use crds::{Speaker, SpeakerStatus};
use futures::StreamExt as _;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Resource as _, ResourceExt as _};
use runtime::deadline::sleep_until;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const DEBOUNCE: Duration = Duration::from_secs(10);

/// Runs until shutdown. API errors are retried.
pub(crate) async fn run(context: Context, stores: Stores) -> anyhow::Result<()> {
    let mut slices = stores.slices.snapshots();
    let mut serving = BTreeSet::new();
    let mut check_at = None;
    loop {
        tokio::select! {
            () = context.shutdown.cancelled() => return Ok(()),
            Some(slices) = slices.next() => {
                serving = super::serving(&slices);
                check_at = Some(Instant::now() + DEBOUNCE);
            }
            () = sleep_until(check_at) => {
                let result = mark_speakers(&context, &serving).await;
                if let Err(error) = &result {
                    tracing::debug!(error = chain(error.as_ref()), "cannot mark Speakers as not ready; retrying");
                }
                check_at = result.is_err().then(|| Instant::now() + DEBOUNCE);
            }
        }
    }
}

async fn mark_speakers(context: &Context, serving: &BTreeSet<String>) -> anyhow::Result<()> {
    let api: Api<Speaker> = Api::namespaced(context.client.clone(), &context.namespace);
    let speakers = api.list(&ListParams::default()).await.context("listing Speakers")?;
    for speaker in speakers.items.iter().filter(|speaker| !serving.contains(&speaker.name_any())) {
        let unknown = speaker.status.as_ref().and_then(|status| ready_unknown(status, Timestamp::now()));
        let (Some(unknown), node) = (unknown, speaker.name_any()) else { continue };
        let patch = json!({
            "apiVersion": Speaker::api_version(&()),
            "kind": Speaker::kind(&()),
            "metadata": {"name": node},
            "status": {"conditions": [unknown]},
        });
        let params = PatchParams::apply(field_manager::OPERATOR_STATUS).force();
        let sent = context.fence.send(api.patch_status(&node, &params, &Patch::Apply(&patch))).await;
        let action = || format!("writing the status of Speaker {node}");
        sent.with_context(action)?.with_context(action)?;
        tracing::info!(node, "speaker pod is not ready; marked its Speaker status as stale");
    }
    Ok(())
}

/// Returns the condition that replaces `Ready=True`, or `None` if the status does not claim to be ready.
fn ready_unknown(status: &SpeakerStatus, now: Timestamp) -> Option<Condition> {
    let ready = condition::get(&status.conditions, ConditionType::Ready).filter(|ready| ready.status == "True")?;
    let message = "The speaker pod is not ready; this status is its last report";
    let unknown = condition::condition(ConditionType::Ready, false, Reason::SpeakersNotReady.as_str(), message);
    Some(Condition {
        status: "Unknown".to_owned(),
        observed_generation: ready.observed_generation,
        last_transition_time: Time(now),
        ..unknown
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_true_ready_condition_is_replaced() {
        let now = Timestamp::now();
        let ready = |status: &str| SpeakerStatus {
            conditions: vec![Condition {
                status: status.to_owned(),
                ..condition::condition(ConditionType::Ready, true, "Succeeded", "Acting on configuration 3")
            }],
            ..SpeakerStatus::default()
        };
        let unknown = ready_unknown(&ready("True"), now).unwrap();
        assert_eq!((unknown.status.as_str(), unknown.last_transition_time.0), ("Unknown", now));
        for status in [ready("Unknown"), ready("False"), SpeakerStatus::default()] {
            assert_eq!(ready_unknown(&status, now), None);
        }
    }
}
