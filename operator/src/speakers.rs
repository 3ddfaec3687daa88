//! Keeps one `Speaker` object per Node. The Node owns it, so it is deleted with the Node.
//!
//! The speaker on that node writes the status; `not_ready` is the one exception. Creation is retried until the stack
//! controller has installed the CRD. A deleted Speaker is recreated.

use crate::context::Context;
use crate::watch::Stores;
use anyhow::Context as _;
use api_client::error::chain;
use crds::names::{field_manager, label};
use crds::{Speaker, SpeakerSpec};
use futures::StreamExt as _;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use operator_core::cluster::ByName;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

pub(crate) mod not_ready;

/// The pause after a failed creation.
const RETRY: Duration = Duration::from_millis(500);
/// How often the Speakers are compared with the Nodes, to find deleted ones.
const RESYNC: Duration = Duration::from_secs(30);

/// Runs until shutdown. API errors are retried.
pub(crate) async fn run(context: Context, stores: Stores) -> anyhow::Result<()> {
    let mut nodes = stores.nodes.snapshots();
    let mut known: BTreeMap<String, String> = BTreeMap::new();
    let mut next = Instant::now() + RESYNC;
    loop {
        tokio::select! {
            () = context.shutdown.cancelled() => return Ok(()),
            Some(nodes) = nodes.next() => {
                let uids = nodes.into_iter().map(|(name, node)| (name, node.uid.clone())).collect();
                if std::mem::replace(&mut known, uids) != known {
                    next = Instant::now();
                }
            }
            () = sleep_until(next) => {
                next = Instant::now() + match ensure(&context, &known).await {
                    Ok(()) => RESYNC,
                    Err(error) => {
                        tracing::debug!(error = chain(error.as_ref()), "cannot create Speakers yet; retrying");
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

/// The nodes with a serving speaker pod, according to the EndpointSlices of the headless Service.
pub(crate) fn serving(slices: &ByName<EndpointSlice>) -> BTreeSet<String> {
    let serving = slices.values().flat_map(|slice| &slice.endpoints).filter(|endpoint| {
        let conditions = endpoint.conditions.as_ref();
        conditions.is_none_or(|conditions| conditions.serving.or(conditions.ready).unwrap_or(true))
    });
    serving.filter_map(|endpoint| endpoint.node_name.clone()).collect()
}
