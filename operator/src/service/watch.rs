//! The watches of the Service controller, merged into one stream.
//!
//! One unreadable object never fails a list, because the views accept whatever the API server accepts.

use crate::context::Context;
use crate::watch::{Changes, Stores, config, events};
use crds::SpeakerStatus;
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use kube::Api;
use kube::runtime::watcher::Event;
use operator_core::address::input::view::{NamespaceView, ServiceView};
use operator_core::cluster::Node;
use std::collections::BTreeSet;

pub(crate) enum WatchEvent {
    Service(Box<Event<ServiceView>>),
    Namespace(Box<Event<NamespaceView>>),
    Nodes(Changes<Node>),
    Speakers(Changes<SpeakerStatus>),
    /// The nodes with a serving speaker pod.
    Serving(BTreeSet<String>),
}

pub(crate) fn all(context: &Context, stores: &Stores) -> BoxStream<'static, WatchEvent> {
    let client = &context.client;
    select_all([
        events(Api::all(client.clone()), config(), "Service").map(Box::new).map(WatchEvent::Service).boxed(),
        events(Api::all(client.clone()), config(), "Namespace").map(Box::new).map(WatchEvent::Namespace).boxed(),
        stores.nodes.changes().map(WatchEvent::Nodes).boxed(),
        stores.speakers.changes().map(WatchEvent::Speakers).boxed(),
        stores.slices.snapshots().map(|slices| WatchEvent::Serving(crate::speakers::serving(&slices))).boxed(),
    ])
    .boxed()
}
