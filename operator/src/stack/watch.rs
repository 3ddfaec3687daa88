//! The watches of the stack controller. Each has its own task, and all send to one channel.
//!
//! Our own kinds are watched only once their CRDs are established. A failed list never looks like an empty one.

use crate::context::Context;
use crate::stack::cache::{WatchEvent, Watched};
use crate::watch::{self, Slim, Stores};
use crds::LoadBalancerStack;
use crds::names::label;
use crds::names::object::{API_SERVER, BGP_PASSWORDS};
use futures::stream::BoxStream;
use futures::{StreamExt as _, future};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::Api;
use kube::api::{ApiResource, GroupVersionKind};
use kube::core::PartialObjectMeta;
use kube::runtime::watcher::{self, Event};
use operator_core::stack::children::api_server::KUBERNETES;
use operator_core::stack::input::password;
use operator_core::stack::object::Kind;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The capacity of the channel. When it is full, the watches wait and the API server buffers for them.
const QUEUE: usize = 256;

/// The collections that are watched from the start. They must be listed before the first reconcile.
pub(crate) const FROM_START: [Watched; 11] = [
    Watched::Stacks,
    Watched::Definitions,
    Watched::Objects(Kind::ConfigMap),
    Watched::Objects(Kind::Service),
    Watched::Objects(Kind::EndpointSlice),
    Watched::Objects(Kind::DaemonSet),
    Watched::Nodes,
    Watched::Slices,
    Watched::ApiServers,
    Watched::PasswordSources,
    Watched::Passwords,
];

pub(crate) struct Watches {
    client: kube::Client,
    namespace: String,
    stores: Stores,
    sender: mpsc::Sender<WatchEvent>,
    started: BTreeSet<Watched>,
    tasks: JoinSet<()>,
}

impl Watches {
    /// Starts the watches of the kinds that exist in every cluster that runs the operator.
    pub(crate) fn start(context: &Context, stores: Stores) -> (Self, mpsc::Receiver<WatchEvent>) {
        let (client, namespace) = (context.client.clone(), context.namespace.clone());
        let (sender, receiver) = mpsc::channel(QUEUE);
        let mut watches = Self { client, namespace, stores, sender, started: BTreeSet::new(), tasks: JoinSet::new() };
        for watched in FROM_START {
            watches.add(watched);
        }
        (watches, receiver)
    }

    /// Starts the watches of our own kinds. Their CRDs must be established.
    pub(crate) fn add_own_kinds(&mut self) {
        for kind in Kind::CONFIGURATION {
            self.add(Watched::Objects(kind));
            self.add(Watched::Elsewhere(kind));
        }
        self.add(Watched::Speakers);
    }

    /// Waits for a watch to end, which is a bug. The controller must not continue with a cache that is no longer
    /// updated.
    pub(crate) async fn ended(&mut self) -> anyhow::Error {
        match self.tasks.join_next().await {
            Some(Err(panic)) => anyhow::Error::new(panic).context("a watch of the stack controller ended"),
            Some(Ok(())) | None => anyhow::anyhow!("a watch of the stack controller ended"),
        }
    }

    fn add(&mut self, watched: Watched) {
        if !self.started.insert(watched) {
            return;
        }
        let everywhere = |resource| Api::<Slim>::all_with(self.client.clone(), &resource);
        let within =
            |namespace: &str, resource| Api::<Slim>::namespaced_with(self.client.clone(), namespace, &resource);
        let own = |kind| within(&self.namespace, resource_of(kind));
        let all = watch::config();
        let only = |fields: String| watch::config().fields(&fields);
        let of_service = |name: &str| watch::config().labels(&format!("{}={name}", label::SERVICE_NAME));
        let events = match watched {
            Watched::Nodes => self.stores.nodes.snapshots().map(WatchEvent::Nodes).boxed(),
            Watched::Slices => {
                let as_json =
                    self.stores.slices.snapshots().map(|all| all.values().map(|slice| json!(**slice)).collect());
                as_json.map(move |slices| WatchEvent::Listed(watched, slices)).boxed()
            }
            Watched::Definitions => {
                let api = Api::<Slim<PartialObjectMeta<CustomResourceDefinition>>>::all(self.client.clone());
                events(api, all, watched)
            }
            Watched::Stacks => events(everywhere(stacks()), all, watched),
            Watched::Speakers => self.stores.speakers.changes().map(WatchEvent::Speakers).boxed(),
            Watched::ApiServers => {
                events(within("default", resource_of(Kind::EndpointSlice)), of_service(KUBERNETES), watched)
            }
            Watched::Objects(kind @ Kind::EndpointSlice) => events(own(kind), of_service(API_SERVER), watched),
            Watched::Objects(kind) => events(own(kind), all, watched),
            Watched::Elsewhere(kind) => {
                events(everywhere(resource_of(kind)), only(format!("metadata.namespace!={}", self.namespace)), watched)
            }
            // No other Secret of the namespace reaches the operator's memory.
            Watched::PasswordSources => {
                events(own(Kind::Secret), only(format!("type={}", password::SECRET_TYPE)), watched)
            }
            Watched::Passwords => events(own(Kind::Secret), only(format!("metadata.name={BGP_PASSWORDS}")), watched),
        };
        self.tasks.spawn(forward(events, self.sender.clone()));
    }
}

/// The API resource of a kind of child.
pub(crate) fn resource_of(kind: Kind) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(kind.group(), kind.version(), kind.as_str()))
}

/// The API resource of stacks.
pub(crate) fn stacks() -> ApiResource {
    ApiResource::erase::<LoadBalancerStack>(&())
}

/// Watches a collection. A list is one event, and only when it is complete.
fn events<K>(api: Api<K>, config: watcher::Config, watched: Watched) -> BoxStream<'static, WatchEvent>
where
    K: kube::Resource + Clone + serde::de::DeserializeOwned + serde::Serialize + std::fmt::Debug + Send + 'static,
{
    let mut listed = Vec::<Value>::new();
    let mut convert = move |event: Event<K>| {
        match event {
            Event::Init => listed.clear(),
            Event::InitApply(object) => listed.push(json!(object)),
            Event::InitDone => return Some(WatchEvent::Listed(watched, std::mem::take(&mut listed))),
            Event::Apply(object) => return Some(WatchEvent::Applied(watched, Box::new(json!(object)))),
            Event::Delete(object) => return Some(WatchEvent::Deleted(watched, Box::new(json!(object)))),
        }
        None
    };
    let resource = api.resource_url().rsplit('/').next().unwrap_or_default().to_owned();
    watch::events(api, config, resource).filter_map(move |event| future::ready(convert(event))).boxed()
}

async fn forward(mut events: BoxStream<'static, WatchEvent>, sender: mpsc::Sender<WatchEvent>) {
    while let Some(event) = events.next().await
        && sender.send(event).await.is_ok()
    {}
}
