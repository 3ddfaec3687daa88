//! `fastFailover.pods`: marks the pods of a dead node, and their endpoints, as not ready. The decisions are in
//! `operator_core::dead_pods`.
//!
//! This controller runs on every replica and does not use the fence, because the leader may have been on the dead
//! node. While the switch is off, it watches only the active configuration.

mod api;
mod checks;
mod controller;
mod kubelet;
mod watch;

use crate::context::{Context, FastFailover};
use crate::watch::{Slim, Stores, config, events};
use crds::names::object::CONFIGURATION;
use futures::{Stream, StreamExt as _, future};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::runtime::watcher::Event;
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::status::update::ConditionUpdate;
use serde_json::json;
use std::pin::pin;

/// Runs until it is dropped. Fails only if a watch ends.
pub(crate) async fn run(context: Context, stores: Stores, condition: FastFailover) -> anyhow::Error {
    let mut switch = pin!(switch(&context));
    while let Some(is_on) = switch.next().await {
        if is_on {
            tracing::info!("fastFailover.pods is on; watching for dead nodes");
            let mut while_on = pin!(switch.as_mut().filter(|is_on| future::ready(!is_on)));
            tokio::select! {
                error = controller::run(&context, &stores, &condition) => return error,
                _ = while_on.next() => tracing::info!("fastFailover.pods is off"),
            }
        }
        publish(&condition, ConditionUpdate::Absent);
    }
    anyhow::anyhow!("the watch of ConfigMap {CONFIGURATION} ended")
}

/// An unchanged condition wakes nobody.
fn publish(condition: &FastFailover, update: ConditionUpdate) {
    condition.send_if_modified(|current| current.replace(update.clone()) != Some(update));
}

/// The value of the switch in the active configuration, after each change of its ConfigMap.
fn switch(context: &Context) -> impl Stream<Item = bool> + use<> {
    let api = Api::<Slim<ConfigMap>>::namespaced(context.client.clone(), &context.namespace);
    let is_on = |config_map: Slim<ConfigMap>| match Stored::read(Some(&json!(config_map))) {
        Stored::Intact(configuration) => Some(configuration.content.fast_failover.pods),
        // The leader restores an edited ConfigMap.
        Stored::Absent | Stored::Damaged(_) => None,
    };
    let mut is_listed = false;
    events(api, config().fields(&format!("metadata.name={CONFIGURATION}")), "ConfigMap").filter_map(move |event| {
        let was_listed = std::mem::replace(&mut is_listed, matches!(event, Event::InitApply(_)));
        future::ready(match event {
            Event::Init => None,
            Event::InitApply(config_map) | Event::Apply(config_map) => is_on(config_map),
            Event::InitDone => (!was_listed).then_some(false),
            Event::Delete(_) => Some(false),
        })
    })
}
