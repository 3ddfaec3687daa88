//! `fastFailover.paths`: stores the nodes that are taken out in the configuration's ConfigMap, where speakers read them.
//! The decisions are in `operator_core::paths`.
//!
//! This controller reads the reports itself and patches only its own key. So neither a burst of Services nor a stack
//! that is held, invalid or suspended delays it.

use crate::context::{Context, Links};
use crate::events::reference;
use crate::wake::Wake;
use crate::watch::Stores;
use api_client::error::chain;
use crds::announcement::AnnouncementReason;
use crds::configuration::TakenOut;
use crds::names::field_manager;
use crds::names::object::{CONFIGURATION, TAKEN_OUT_KEY};
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams};
use kube::runtime::events::EventType;
use operator_core::address::status::forwarding;
use operator_core::paths::Paths;
use runtime::deadline::sleep_until;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause after a failed write.
const RETRY: Duration = Duration::from_millis(500);

/// Runs until shutdown. API errors are retried.
pub(crate) async fn run(context: Context, links: Arc<Links>, stores: Stores) -> anyhow::Result<()> {
    let mut config_maps = stores.config_maps.snapshots();
    let (mut reports, mut slices) = (stores.speakers.snapshots(), stores.slices.snapshots());
    let mut configuration = links.configuration.subscribe();
    let (mut stored, mut speakers, mut serving, mut paths, mut wake) = (None, None, None, None, Wake::default());
    loop {
        let wake_at = wake.0.take();
        tokio::select! {
            () = context.shutdown.cancelled() => return Ok(()),
            Some(all) = config_maps.next() => {
                stored = all.get(CONFIGURATION).map(|it| TakenOut::read(it["data"][TAKEN_OUT_KEY].as_str()));
            }
            Some(all) = reports.next() => speakers = Some(all),
            Some(all) = slices.next() => serving = Some(crate::speakers::serving(&all)),
            changed = configuration.changed() => changed?,
            () = sleep_until(wake_at) => {}
        }
        let is_on =
            configuration.borrow().as_ref().map(|it| it.content.fast_failover.paths && !it.content.skips_probes);
        let (Some(stored), Some(speakers), Some(serving), Some(is_on)) = (&mut stored, &speakers, &serving, is_on)
        else {
            continue;
        };
        let now = Instant::now().into_std();
        let paths = paths.get_or_insert_with(|| Paths::resume(stored, now));
        if is_on {
            let statuses = speakers.iter().map(|(node, status)| (node.as_str(), &**status));
            let live = forwarding::of_cluster(statuses, |node| serving.contains(node));
            paths.handle_nodes(&live, now).into_iter().for_each(|(node, message)| report(&context, &node, message));
        } else {
            *paths = Paths::default();
        }
        wake.at(paths.poll_timeout().map(Instant::from_std));
        if let Err(error) = store(&context, stored, paths.taken_out()).await {
            tracing::warn!(
                error = chain(error.as_ref()),
                "cannot write {TAKEN_OUT_KEY} in ConfigMap {CONFIGURATION}; retrying"
            );
            context.shutdown.run_until_cancelled(sleep(RETRY)).await;
            wake.at(Instant::now());
        }
    }
}

fn report(context: &Context, node: &str, message: String) {
    tracing::warn!(node, "{message}");
    let speaker = reference::<crds::Speaker>(&context.namespace, node, None);
    let reason = AnnouncementReason::NodeNotForwarding.as_str();
    context.recorder.publish(speaker, EventType::Warning, (reason, "TakeOut"), message);
}

/// A merge patch never creates the ConfigMap, and the stack controller's server-side apply keeps the key.
async fn store(context: &Context, stored: &mut TakenOut, wanted: TakenOut) -> anyhow::Result<()> {
    if *stored == wanted {
        return Ok(());
    }
    let api = Api::<ConfigMap>::namespaced(context.client.clone(), &context.namespace);
    let text = (wanted != TakenOut::default()).then(|| json!(wanted).to_string());
    let params =
        PatchParams { field_manager: Some(field_manager::OPERATOR_STATUS.to_owned()), ..PatchParams::default() };
    let patch = Patch::Merge(json!({"data": {TAKEN_OUT_KEY: text}}));
    context.fence.send(api.patch(CONFIGURATION, &params, &patch)).await??;
    for node in stored.nodes.difference(&wanted.nodes) {
        tracing::info!(node, "the node is no longer taken out");
    }
    *stored = wanted;
    Ok(())
}
