//! The watches of the Service controller, merged into one stream.
//!
//! One unreadable object never fails a list: the views accept whatever the API server accepts, and an object of another
//! kind is replaced with an empty one. The Speaker watch retries every second until its CRD exists.

use crate::context::Context;
use crate::watch::{SharedWatches, config, events, map_event, placeholder};
use crds::{Speaker, SpeakerSpec};
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::core::DeserializeGuard;
use kube::runtime::watcher::Event;
use operator_core::address::input::view::{NamespaceView, NodeView, ServiceView};

pub(crate) enum WatchEvent {
    Service(Event<ServiceView>),
    Namespace(Event<NamespaceView>),
    Node(Event<NodeView>),
    Speaker(Event<Speaker>),
    Slice(Event<EndpointSlice>),
}

pub(crate) fn all(context: &Context, shared: &SharedWatches) -> BoxStream<'static, WatchEvent> {
    let client = &context.client;
    let speakers = events(Api::namespaced(client.clone(), &context.namespace), config(), "Speaker");
    select_all([
        events(Api::all(client.clone()), config(), "Service").map(WatchEvent::Service).boxed(),
        events(Api::all(client.clone()), config(), "Namespace").map(WatchEvent::Namespace).boxed(),
        shared.nodes.subscribe_as().map(WatchEvent::Node).boxed(),
        speakers.map(|event| WatchEvent::Speaker(map_event(event, speaker_or_empty))).boxed(),
        shared.slices.subscribe_as().map(WatchEvent::Slice).boxed(),
    ])
    .boxed()
}

fn speaker_or_empty(guard: DeserializeGuard<Speaker>) -> Speaker {
    guard.0.unwrap_or_else(|invalid| {
        placeholder(Speaker::new("", SpeakerSpec::default()), invalid.metadata, &invalid.error)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::leader::Fence;
    use crate::stub;
    use crate::watch::MAX_BACKOFF;
    use kube::ResourceExt as _;
    use serde_json::json;

    #[tokio::test(start_paused = true)]
    async fn an_unreadable_speaker_is_listed_as_empty_beside_the_others() {
        let speaker = |name, health| {
            let status = json!({"member": {"rule": 1, "kubeProxy": health}});
            json!({"metadata": {"name": name}, "spec": {}, "status": status})
        };
        let items = [speaker("newer", "ValueOfANewerRelease"), speaker("usual", "Healthy")];
        let list = json!({"metadata": {"resourceVersion": "1"}, "items": items});
        let client = stub::client(move |_, path, _| path.contains("/speakers").then(|| (200, list.clone())));
        let context = stub::context(client, Fence::new());
        let listed = all(&context, &SharedWatches::new(&context).0).filter_map(|event| {
            let WatchEvent::Speaker(Event::InitApply(speaker)) = event else { return std::future::ready(None) };
            std::future::ready(Some((speaker.name_any(), speaker.status.is_some())))
        });
        let listed = tokio::time::timeout(MAX_BACKOFF * 10, listed.take(2).collect::<Vec<_>>()).await.unwrap();
        assert_eq!(listed, [("newer".to_owned(), false), ("usual".to_owned(), true)]);
    }
}
