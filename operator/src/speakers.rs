//! Keeps one `Speaker` object per Node. The Node owns it, so it is deleted with the Node.
//!
//! The speaker on that node writes the status; `not_ready` is the one exception. Creation is retried until the stack
//! controller has installed the CRD. A deleted Speaker is recreated.

use crate::context::Context;
use crate::watch::SharedWatches;
use anyhow::Context as _;
use crds::names::{field_manager, label};
use crds::{Speaker, SpeakerSpec};
use futures::StreamExt as _;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Patch, PatchParams};
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

pub(crate) mod not_ready;

/// The pause after a failed creation.
const RETRY: Duration = Duration::from_millis(500);
/// How often the Speakers are compared with the Nodes, to find deleted ones.
const RESYNC: Duration = Duration::from_secs(30);

/// Runs until shutdown. API errors are retried.
pub(crate) async fn run(context: Context, shared: SharedWatches) -> anyhow::Result<()> {
    let mut events = shared.nodes.subscribe().boxed();
    let mut known: BTreeMap<String, String> = BTreeMap::new();
    let mut next = Instant::now() + RESYNC;
    loop {
        tokio::select! {
            () = context.shutdown.cancelled() => return Ok(()),
            event = events.next() => match event.context("the Node watch ended")? {
                Event::Apply(node) | Event::InitApply(node) => {
                    let uid = node.uid().unwrap_or_default();
                    if known.insert(node.name_any(), uid.clone()) != Some(uid) {
                        next = Instant::now();
                    }
                }
                Event::Delete(node) => _ = known.remove(&node.name_any()),
                Event::Init => known.clear(),
                Event::InitDone => next = Instant::now(),
            },
            () = sleep_until(next) => {
                next = Instant::now() + match ensure(&context, &known).await {
                    Ok(()) => RESYNC,
                    Err(error) => {
                        tracing::debug!(error = format!("{error:#}"), "cannot create Speakers yet; retrying");
                        RETRY
                    }
                };
            }
        }
    }
}

/// Creates the missing Speakers. `nodes` maps names to UIDs. It lists first, so a complete set causes no write.
async fn ensure(context: &Context, nodes: &BTreeMap<String, String>) -> anyhow::Result<()> {
    let api: Api<Speaker> = Api::namespaced(context.client.clone(), &context.namespace);
    let present = api.list_metadata(&kube::api::ListParams::default()).await.context("listing Speakers")?;
    let owned: BTreeMap<String, Option<String>> =
        present.iter().map(|s| (s.name_any(), s.owner_references().first().map(|owner| owner.uid.clone()))).collect();
    for (node, uid) in nodes {
        if owned.get(node).is_some_and(|owner| owner.as_ref() == Some(uid)) {
            continue;
        }
        let params = PatchParams::apply(field_manager::OPERATOR).force();
        let patch = Patch::Apply(wanted(node, uid));
        let sent = context.fence.send(api.patch(node, &params, &patch)).await;
        let action = || format!("creating Speaker {node}");
        sent.with_context(action)?.with_context(action)?;
    }
    Ok(())
}

fn wanted(node: &str, uid: &str) -> Speaker {
    let owner = OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Node".to_owned(),
        name: node.to_owned(),
        uid: uid.to_owned(),
        ..OwnerReference::default()
    };
    let mut speaker = Speaker::new(node, SpeakerSpec { node_name: Some(node.to_owned()) });
    speaker.labels_mut().insert(label::MANAGED_BY.to_owned(), label::MANAGED_BY_OPERATOR.to_owned());
    speaker.owner_references_mut().push(owner);
    speaker
}

/// The names of the nodes with a serving speaker pod, for each EndpointSlice of the headless Service.
#[derive(Debug, Default)]
pub(crate) struct Serving(BTreeMap<String, BTreeSet<String>>);

impl Serving {
    pub(crate) fn set_slice(&mut self, slice: &EndpointSlice) {
        let serving = slice.endpoints.iter().filter(|endpoint| {
            let conditions = endpoint.conditions.as_ref();
            conditions.is_none_or(|conditions| conditions.serving.or(conditions.ready).unwrap_or(true))
        });
        let nodes = serving.filter_map(|endpoint| endpoint.node_name.clone()).collect();
        self.0.insert(slice.name_any(), nodes);
    }

    pub(crate) fn remove_slice(&mut self, name: &str) {
        self.0.remove(name);
    }

    pub(crate) fn has(&self, node: &str) -> bool {
        self.0.values().any(|nodes| nodes.contains(node))
    }
}
