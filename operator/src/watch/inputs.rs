//! The watches of one term. Each has its own task, so that decoding delays no decision, and all send to one channel.

use super::{Slim, Stores, config, events};
use crate::context::{Context, FastFailover};
use crate::requests::api;
use futures::stream::{BoxStream, select_all};
use futures::{Stream, StreamExt as _, future};
use kube::api::DynamicObject;
use kube::core::PartialObjectMeta;
use kube::runtime::watcher::{Config, Event};
use kube::{Api, ResourceExt as _};
use operator_core::address::input::view::{NamespaceView, ServiceView};
use operator_core::operator::{Input, ListEvent, WatchEvent, Watched};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};

/// The capacity of the channel. When it is full, the watches wait and the API server buffers for them.
const QUEUE: usize = 512;

pub(crate) struct Watches {
    context: Context,
    sender: mpsc::Sender<Input>,
    tasks: JoinSet<()>,
    /// The watches that the operator has asked for.
    requested: BTreeMap<Watched, AbortHandle>,
}

impl Watches {
    /// Starts the watches that every term needs. One unreadable object never fails a list, because the views accept
    /// whatever the API server accepts.
    pub(crate) fn start(context: &Context) -> (Self, mpsc::Receiver<Input>) {
        let (sender, receiver) = mpsc::channel(QUEUE);
        let mut watches = Self { context: context.clone(), sender, tasks: JoinSet::new(), requested: BTreeMap::new() };
        let services = events(Api::<ServiceView>::all(context.client.clone()), config(), "Service");
        watches.spawn(services.map(|event| Input::Service(convert(event, |view| (&view).into()))));
        let namespaces = events(Api::<NamespaceView>::all(context.client.clone()), config(), "Namespace");
        watches
            .spawn(namespaces.map(|event| Input::Namespace(convert(event, |it| (it.name_any(), it.labels().clone())))));
        (watches, receiver)
    }

    pub(crate) fn add(&mut self, watched: Watched) {
        let (target, selectors) = watched.selection(&self.context.namespace);
        let config = config().labels(&selectors.labels).fields(&selectors.fields);
        let client = &self.context.client;
        let events = if watched == Watched::Definitions {
            as_json(api::<Slim<PartialObjectMeta<DynamicObject>>>(client, &target), config, target.kind)
        } else {
            as_json(api::<Slim>(client, &target), config, target.kind)
        };
        let task = self.spawn(events.map(move |event| Input::Watched(watched, event)));
        self.requested.insert(watched, task);
    }

    pub(crate) fn remove(&mut self, watched: Watched) {
        self.requested.remove(&watched).inspect(|task| task.abort());
    }

    /// Waits for a watch to end, which is a bug. The operator must not continue with a cache that is no longer updated.
    pub(crate) async fn ended(&mut self) -> anyhow::Error {
        loop {
            match self.tasks.join_next().await {
                Some(Err(error)) if error.is_cancelled() => {}
                Some(Err(panic)) => return anyhow::Error::new(panic).context("a watch ended"),
                Some(Ok(())) | None => return anyhow::anyhow!("a watch ended"),
            }
        }
    }

    fn spawn(&mut self, inputs: impl Stream<Item = Input> + Send + 'static) -> AbortHandle {
        let (mut inputs, sender) = (inputs.boxed(), self.sender.clone());
        self.tasks.spawn(async move {
            while let Some(input) = inputs.next().await
                && sender.send(input).await.is_ok()
            {}
        })
    }
}

/// The latest state of the shared stores. It bypasses the channel, so a speaker's report never waits behind Services.
pub(crate) fn snapshots(stores: &Stores, fast_failover: &FastFailover) -> BoxStream<'static, Input> {
    let streams = [
        stores.nodes.snapshots().map(Input::Nodes).boxed(),
        stores.speakers.snapshots().map(Input::Speakers).boxed(),
        stores.slices.snapshots().map(Input::Slices).boxed(),
        super::values(fast_failover).map(Input::FastFailover).boxed(),
    ];
    select_all(streams).boxed()
}

fn convert<K, T>(event: Event<K>, read: impl FnOnce(K) -> T) -> ListEvent<T> {
    match event {
        Event::Init => ListEvent::Started,
        Event::InitApply(object) | Event::Apply(object) => ListEvent::Applied(read(object)),
        Event::Delete(object) => ListEvent::Deleted(read(object)),
        Event::InitDone => ListEvent::Listed,
    }
}

/// Watches a collection. A list is one event, and only when it is complete.
fn as_json<K>(api: Api<K>, config: Config, kind: String) -> BoxStream<'static, WatchEvent>
where
    K: kube::Resource + Clone + serde::de::DeserializeOwned + serde::Serialize + std::fmt::Debug + Send + 'static,
{
    let mut listed = Vec::<Value>::new();
    let mut convert = move |event: Event<K>| {
        match event {
            Event::Init => listed.clear(),
            Event::InitApply(object) => listed.push(json!(object)),
            Event::InitDone => return Some(WatchEvent::Listed(std::mem::take(&mut listed))),
            Event::Apply(object) => return Some(WatchEvent::Applied(Box::new(json!(object)))),
            Event::Delete(object) => return Some(WatchEvent::Deleted(Box::new(json!(object)))),
        }
        None
    };
    events(api, config, kind).filter_map(move |event| future::ready(convert(event))).boxed()
}

#[cfg(test)]
mod tests;
