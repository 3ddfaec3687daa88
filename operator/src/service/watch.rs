//! The watches of the Service controller, merged into one stream.
//!
//! One unreadable object never fails a list, because the views accept whatever the API server accepts.

use crate::context::Context;
use crate::watch::{Changes, Stores, config, events};
use crds::SpeakerStatus;
use crds::names::object;
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::runtime::watcher::Event;
use operator_core::address::input::view::{NamespaceView, ServiceView};
use operator_core::cluster::Node;
use std::collections::BTreeSet;
use std::future::ready;

pub(crate) enum WatchEvent {
    Service(Box<Event<ServiceView>>),
    Namespace(Box<Event<NamespaceView>>),
    Nodes(Changes<Node>),
    Speakers(Changes<SpeakerStatus>),
    /// The nodes with a serving speaker pod.
    Serving(BTreeSet<String>),
    /// The `resourceVersion` of the ledger's ConfigMap, or `None` if it may be gone.
    Ledger(Option<String>),
}

pub(crate) fn all(context: &Context, stores: &Stores) -> BoxStream<'static, WatchEvent> {
    let client = &context.client;
    let only_ledger = config().fields(&format!("metadata.name={}", object::LEDGER));
    select_all([
        events(Api::namespaced(client.clone(), &context.namespace), only_ledger, "ConfigMap")
            .filter_map(|event| ready(of_ledger(event)))
            .boxed(),
        events(Api::all(client.clone()), config(), "Service").map(Box::new).map(WatchEvent::Service).boxed(),
        events(Api::all(client.clone()), config(), "Namespace").map(Box::new).map(WatchEvent::Namespace).boxed(),
        stores.nodes.changes().map(WatchEvent::Nodes).boxed(),
        stores.speakers.changes().map(WatchEvent::Speakers).boxed(),
        stores.slices.snapshots().map(|slices| WatchEvent::Serving(crate::speakers::serving(&slices))).boxed(),
    ])
    .boxed()
}

fn of_ledger(event: Event<ConfigMap>) -> Option<WatchEvent> {
    match event {
        Event::Apply(ledger) => Some(WatchEvent::Ledger(ledger.metadata.resource_version)),
        // A new list does not report what was deleted since the last one.
        Event::Delete(_) | Event::InitDone => Some(WatchEvent::Ledger(None)),
        Event::Init | Event::InitApply(_) => None,
    }
}
