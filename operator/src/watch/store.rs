//! One typed store each for the Nodes, the Speakers, the speakers' EndpointSlices and the configuration's ConfigMap.
//! Every replica keeps them, and all its controllers share them.
//!
//! A subscriber reads the latest state, so a slow controller delays no other and needs no queue: it only skips
//! intermediate versions. A subscriber never sees an incomplete list.

use super::{Slim, config, events};
use crds::names::{label, object};
use crds::{Speaker, SpeakerStatus};
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, future};
use k8s_openapi::api::core::v1 as core;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::ApiResource;
use kube::runtime::watcher::{Config, Event};
use kube::{Api, Client, ResourceExt as _};
use operator_core::cluster::{ByName, Node};
use operator_core::json::name;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// The stores. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Stores {
    pub(crate) nodes: Store<Node>,
    pub(crate) speakers: Store<SpeakerStatus>,
    /// The EndpointSlices of the speakers' headless Service.
    pub(crate) slices: Store<EndpointSlice>,
    /// Only the ConfigMap [`object::CONFIGURATION`].
    pub(crate) config_maps: Store<Value>,
}

impl Stores {
    /// Keeps the stores up to date. The watch of Speakers retries until their CRD exists.
    pub(crate) async fn run(self, client: Client, namespace: String) -> ! {
        let watch = |api: Api<Slim>, config: Config, kind| move || events(api.clone(), config.clone(), kind).boxed();
        let own = |kind| Api::namespaced_with(client.clone(), &namespace, &kind);
        let nodes = watch(Api::all_with(client.clone(), &ApiResource::erase::<core::Node>(&())), config(), "Node");
        let speakers = watch(own(ApiResource::erase::<Speaker>(&())), config(), "Speaker");
        let of_speakers = config().labels(&format!("{}={}", label::SERVICE_NAME, object::SPEAKERS_SERVICE));
        let slices = watch(own(ApiResource::erase::<EndpointSlice>(&())), of_speakers, "EndpointSlice");
        let by_name = config().fields(&format!("metadata.name={}", object::CONFIGURATION));
        let config_maps = watch(own(ApiResource::erase::<core::ConfigMap>(&())), by_name, "ConfigMap");
        tokio::select! {
            never = self.config_maps.reflect(config_maps, Value::clone) => never,
            never = self.nodes.reflect(nodes, Node::read) => never,
            never = self.speakers.reflect(speakers, speaker_status) => never,
            never = self.slices.reflect(slices, |slice| EndpointSlice::deserialize(slice).unwrap_or_default()) => never,
        }
    }

    /// Lists everything again. A new leader must not rely on watches that lag, or that predate a restore of etcd.
    pub(crate) fn relist(&self) {
        self.nodes.relist();
        self.speakers.relist();
        self.slices.relist();
        self.config_maps.relist();
    }
}

/// One unreadable Speaker, such as that of a newer release, must not stop a controller.
fn speaker_status(speaker: &Value) -> SpeakerStatus {
    let status = Option::deserialize(&speaker["status"]).unwrap_or_else(|error| {
        tracing::warn!(name = name(speaker), %error, "cannot decode the status of a Speaker; treating it as empty");
        None
    });
    status.unwrap_or_default()
}

/// The objects of one kind.
#[derive(Clone, Default)]
pub(crate) struct Store<T> {
    /// `None` until the first list is complete, and again after [`Stores::relist`].
    objects: watch::Sender<Option<ByName<T>>>,
    restart: Arc<Notify>,
}

/// The present value once there is one, and then the latest value after each change.
pub(super) fn values<T: Clone + Send + Sync + 'static>(sender: &watch::Sender<Option<T>>) -> BoxStream<'static, T> {
    let mut receiver = sender.subscribe();
    receiver.mark_changed();
    let states = stream::unfold(receiver, |mut receiver| async move {
        receiver.changed().await.ok()?;
        let state = receiver.borrow_and_update().clone();
        Some((state, receiver))
    });
    states.filter_map(future::ready).boxed()
}

impl<T: PartialEq + Send + Sync + 'static> Store<T> {
    /// All objects, once they are listed and after each change. An unchanged object keeps its `Arc`.
    pub(crate) fn snapshots(&self) -> BoxStream<'static, ByName<T>> {
        values(&self.objects)
    }

    fn relist(&self) {
        self.objects.send_replace(None);
        self.restart.notify_one();
    }

    async fn reflect(&self, watch: impl Fn() -> BoxStream<'static, Event<Slim>>, read: fn(&Value) -> T) -> ! {
        let (mut events, mut list) = (watch(), ByName::new());
        loop {
            tokio::select! {
                biased;
                () = self.restart.notified() => events = watch(),
                Some(event) = events.next() => self.apply(event, &mut list, read),
            }
        }
    }

    fn apply(&self, event: Event<Slim>, list: &mut ByName<T>, read: fn(&Value) -> T) {
        let read = |object: &Slim| Arc::new(read(&json!(object)));
        let edit = |edit: &dyn Fn(&mut ByName<T>) -> bool| {
            self.objects.send_if_modified(|objects| objects.as_mut().is_some_and(edit));
        };
        match event {
            Event::Init => list.clear(),
            Event::InitApply(object) => _ = list.insert(object.name_any(), read(&object)),
            Event::InitDone => _ = self.objects.send_replace(Some(std::mem::take(list))),
            Event::Apply(object) => {
                let new = read(&object);
                edit(&|all| all.insert(object.name_any(), new.clone()).as_ref() != Some(&new));
            }
            Event::Delete(object) => edit(&|all| all.remove(&object.name_any()).is_some()),
        }
    }
}

#[cfg(test)]
mod tests;
