//! Reads the speakers' pods, and their own and their DaemonSet's events, while a speaker is missing.
//!
//! They are polled instead of watched, so a healthy cluster costs neither requests nor memory.

use crate::context::Context;
use crate::wake::Wake;
use crate::watch::Slim;
use api_client::error::chain;
use crds::names::label;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::Api;
use kube::api::{ApiResource, ListParams};
use operator_core::stack::status::obstacles::{PROBE_FAILED, explain};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The time between two reads. The first read waits too, because most pods have started by then.
const PERIOD: Duration = Duration::from_secs(4);
/// The longest time that a read may hold up the reconcile.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of the last read, and the time of the next one.
#[derive(Default)]
pub(crate) struct Obstacles {
    found: Vec<String>,
    due: Option<Instant>,
}

impl Obstacles {
    /// Returns the reasons why the pods of `daemonset` do not start on the `wanted` nodes.
    pub(crate) async fn poll(
        &mut self,
        context: &Context,
        daemonset: &Value,
        wanted: &[String],
        wake: &mut Wake,
    ) -> Vec<String> {
        if *self.due.get_or_insert_with(|| Instant::now() + PERIOD) <= Instant::now() {
            match timeout(READ_TIMEOUT, read(context, daemonset, wanted)).await {
                Ok(Ok(found)) => self.found = found,
                Ok(Err(error)) => tracing::info!(error = chain(&error), "cannot read the speakers' pods or events"),
                Err(_) => tracing::info!("reading the speakers' pods and events timed out"),
            }
            self.due = Some(Instant::now() + PERIOD);
        }
        wake.at(self.due);
        self.found.clone()
    }
}

async fn read(context: &Context, daemonset: &Value, wanted: &[String]) -> kube::Result<Vec<String>> {
    let list = async |resource: ApiResource, params: ListParams| -> kube::Result<Vec<Value>> {
        let api: Api<Slim> = Api::namespaced_with(context.client.clone(), &context.namespace, &resource);
        Ok(api.list(&params.match_any()).await?.iter().map(|object| json!(object)).collect())
    };
    let uid = daemonset["metadata"]["uid"].as_str().unwrap_or_default();
    let speakers = ListParams::default().labels(&format!("{}={}", label::COMPONENT, label::COMPONENT_SPEAKER));
    let failed = ListParams::default().fields(&format!("involvedObject.uid={uid},reason=FailedCreate"));
    let probed = ListParams::default().fields(&format!("reason={PROBE_FAILED}"));
    let pods = list(ApiResource::erase::<Pod>(&()), speakers).await?;
    let mut events = list(ApiResource::erase::<Event>(&()), failed).await?;
    events.extend(list(ApiResource::erase::<Event>(&()), probed).await?);
    Ok(explain(&context.namespace, wanted, &pods, &events))
}
