//! Keeps a [`Cluster`] up to date. Each object is reduced to its facts as it arrives.

use crate::context::Context;
use crate::watch::{Slim, Stores, config, events};
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use k8s_openapi::api::{core::v1 as core, discovery::v1 as discovery};
use kube::api::ApiResource;
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt as _};
use operator_core::dead_pods::{Cluster, Key, Service, Slice};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The number of watched kinds.
const KINDS: usize = 4;

/// The cluster, and the kinds of which it holds a complete list.
#[derive(Default)]
pub(super) struct Cache {
    cluster: Cluster,
    listed: BTreeSet<&'static str>,
}

impl Cache {
    /// The cluster, once every kind has been listed. A partial list could hide a Service that needs a pod.
    pub(super) fn cluster(&self) -> Option<&Cluster> {
        (self.listed.len() == KINDS).then_some(&self.cluster)
    }
}

/// A change to apply to the cache.
pub(super) type Change = Box<dyn FnOnce(&mut Cache) + Send>;

pub(super) fn changes(context: &Context, stores: &Stores) -> BoxStream<'static, Change> {
    let client = || context.client.clone();
    let services = Api::all_with(client(), &ApiResource::erase::<core::Service>(&()));
    let slices = Api::all_with(client(), &ApiResource::erase::<discovery::EndpointSlice>(&()));
    let watches: [_; KINDS] = [
        stores.nodes.snapshots().map(|all| listed("Node", all, |cluster| &mut cluster.nodes)).boxed(),
        stores.speakers.snapshots().map(|all| listed("Speaker", all, |cluster| &mut cluster.speakers)).boxed(),
        watch_kind(services, "Service", Service::read, |cluster| &mut cluster.services),
        watch_kind(slices, "EndpointSlice", Slice::read, |cluster| &mut cluster.slices),
    ];
    select_all(watches).boxed()
}

/// Replaces one map of the cluster with a complete list.
fn listed<M: Send + 'static>(kind: &'static str, list: M, map: fn(&mut Cluster) -> &mut M) -> Change {
    Box::new(move |cache| {
        *map(&mut cache.cluster) = list;
        cache.listed.insert(kind);
    })
}

/// Watches one kind for one map of the cluster. A list replaces the map only when it is complete.
fn watch_kind<T: Send + 'static>(
    api: Api<Slim>,
    kind: &'static str,
    read: fn(&Value) -> T,
    map: fn(&mut Cluster) -> &mut BTreeMap<Key, T>,
) -> BoxStream<'static, Change> {
    let key = |object: &Slim| (object.namespace().unwrap_or_default(), object.name_any());
    let mut list = BTreeMap::new();
    let mut change = move |event: Event<Slim>| -> Option<Change> {
        match event {
            Event::Init => list.clear(),
            Event::InitApply(object) => _ = list.insert(key(&object), read(&json!(object))),
            Event::InitDone => return Some(listed(kind, std::mem::take(&mut list), map)),
            Event::Apply(object) => {
                let (key, facts) = (key(&object), read(&json!(object)));
                return Some(Box::new(move |cache| _ = map(&mut cache.cluster).insert(key, facts)));
            }
            Event::Delete(object) => {
                let key = key(&object);
                return Some(Box::new(move |cache| _ = map(&mut cache.cluster).remove(&key)));
            }
        }
        None
    };
    events(api, config(), kind).filter_map(move |event| std::future::ready(change(event))).boxed()
}
