//! Keeps the cache current: lists each resource once, then watches it.
//!
//! The first failure ends all watches and discards the cache, so the server never answers from data that may be old.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use crds::names::{GROUP, VERSION, label, object};
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher::{Config, Error, Event, watcher};
use kube::{Api, Client, Resource};
use runtime::backoff::after_errors;
use serde::de::DeserializeOwned;
use tokio::sync::watch::{Receiver, Sender, channel};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::cache::{Cache, Change};
use crate::cluster::connection::{Cluster, cause};
use crate::cluster::installation::Source as _;
use crate::cluster::leader::{Leadership, RENEWAL};
use crate::cluster::workloads::Pods;

/// The API server ends each watch request after this time, so the watcher notices a dead connection soon after.
const WATCH_SECONDS: u32 = 25;
/// A watch on a dead connection looks like a quiet cluster, and so does an API server that has lost etcd.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(4);
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(2);
/// The pause after a refusal. A role that allows `list` but not `watch` must not cause a list every two seconds.
const RETRY_FORBIDDEN: Duration = Duration::from_secs(30);
/// The platform's settings rarely change, and the account need not be allowed to watch them.
const PLATFORM_INTERVAL: Duration = Duration::from_secs(60);

/// The shortest pause between two readings of the pods. A watch of all pods would cost too much.
const PODS_INTERVAL: Duration = Duration::from_secs(15);
/// In a large cluster, the pause is this long for each pod and EndpointSlice, which limits the API server's load.
const PAUSE_PER_OBJECT: Duration = Duration::from_millis(10);

/// What is known about the cluster.
#[derive(Clone)]
pub(crate) enum Update {
    /// The first lists are incomplete.
    Loading,
    /// `version` increases with every change.
    Current {
        cache: Arc<Cache>,
        version: u64,
    },
    Failed(String),
}

/// Starts to follow the cluster, beginning with an empty cache.
pub(crate) fn start(cluster: Arc<Cluster>, namespace: &str) -> Receiver<Update> {
    let mut empty = Cache::new(&cluster.server, namespace);
    empty.cluster = Some(Arc::clone(&cluster));
    let (sender, receiver) = channel(Update::Loading);
    tokio::spawn(async move {
        let api = Api::namespaced(cluster.client.clone(), &empty.namespace);
        let (mut version, mut answered_at) = (0, None);
        loop {
            let attempt = async {
                // The API server may answer lists from its cache, so they prove nothing.
                check(&api, &mut answered_at).await?;
                tokio::select! {
                    ended = follow(&cluster, empty.clone(), &mut version, &sender) => ended,
                    ended = heartbeat(&api, &mut answered_at) => ended,
                }
            };
            let Err(error) = attempt.await;
            let age = answered_at.map(|at| format!("; its last answer was at {at:.0}")).unwrap_or_default();
            sender.send_replace(Update::Failed(format!("{}: {error}{age}", empty.server())));
            let is_forbidden = error.downcast_ref().and_then(status_code) == Some(403);
            sleep(if is_forbidden { RETRY_FORBIDDEN } else { RETRY }).await;
        }
    });
    receiver
}

async fn heartbeat(api: &Api<ConfigMap>, answered_at: &mut Option<Timestamp>) -> anyhow::Result<!> {
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        check(api, answered_at).await?;
    }
}

/// Reads one object, which the API server can only do with a quorum of etcd. The object need not exist.
async fn check(api: &Api<ConfigMap>, answered_at: &mut Option<Timestamp>) -> anyhow::Result<()> {
    let answer = timeout(HEARTBEAT_TIMEOUT, api.get_metadata_opt(object::CONFIGURATION)).await;
    let answer = answer.with_context(|| format!("no answer for {} s", HEARTBEAT_TIMEOUT.as_secs()))?;
    answer.map_err(|error| anyhow!(cause(&error)))?;
    *answered_at = Some(Timestamp::now());
    Ok(())
}

async fn follow(
    cluster: &Arc<Cluster>,
    mut cache: Cache,
    version: &mut u64,
    sender: &Sender<Update>,
) -> anyhow::Result<!> {
    let mut watches = watches(&cluster.client, &cache.namespace);
    watches.push(poll_platform(Arc::clone(cluster)));
    watches.push(poll_pods(Arc::clone(cluster), cache.namespace.clone()));
    watches.push(poll_leadership(Arc::clone(cluster), cache.namespace.clone()));
    for watch in &mut watches {
        while let Some(change) = watch.try_next().await? {
            let is_listed = change.completes_list();
            cache.apply(change);
            if is_listed {
                break;
            }
        }
    }
    *version += 1;
    sender.send_replace(Update::Current { cache: Arc::new(cache), version: *version });
    let mut changes = stream::select_all(watches);
    loop {
        let change = changes.try_next().await?.context("the watches have ended")?;
        *version += 1;
        sender.send_modify(|update| {
            if let Update::Current { cache, version: published } = update {
                Arc::make_mut(cache).apply(change);
                *published = *version;
            }
        });
    }
}

/// One watch for each thing that [`crate::cluster::installation::Installation`] reads. `examples/access/viewer.yaml` allows these.
fn watches(client: &Client, namespace: &str) -> Vec<BoxStream<'static, anyhow::Result<Change>>> {
    let all = || Config::default().timeout(WATCH_SECONDS);
    let named = |name: &str| all().fields(&format!("metadata.name={name}"));
    let of_speakers = all().labels(&format!("{}={}", label::SERVICE_NAME, object::SPEAKERS_SERVICE));
    let resources = [
        (GROUP, VERSION, "loadbalancerstacks", all()),
        (GROUP, VERSION, "ipaddresspools", all()),
        (GROUP, VERSION, "speakers", all()),
        ("discovery.k8s.io", "v1", "endpointslices", of_speakers),
        ("", "v1", "configmaps", named(object::CONFIGURATION)),
        ("", "v1", "configmaps", named(object::LEDGER)),
    ];
    let objects = resources.into_iter().map(|(group, version, plural, config)| {
        // Requests do not name the kind.
        let resource = ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, ""), plural);
        let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource);
        events(api, config).map_ok(move |event| Change::Object(plural, event)).boxed()
    });
    // A role from before the history existed cannot read it. The page then has an empty timeline.
    let history = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<ConfigMap>(&()));
    let history = events(history, named(object::HISTORY)).or_else(async |error| {
        if error.downcast_ref().and_then(status_code) == Some(403) { Ok(Event::InitDone) } else { Err(error) }
    });
    let others = [
        history.map_ok(|event| Change::Object("configmaps", event)).boxed(),
        events(Api::all(client.clone()), all()).map_ok(Change::Service).boxed(),
    ];
    objects.chain(others).collect()
}

/// Reads the platform at once, and again after each interval.
fn poll_platform(cluster: Arc<Cluster>) -> BoxStream<'static, anyhow::Result<Change>> {
    let readings = stream::try_unfold(Duration::ZERO, move |pause| {
        let cluster = Arc::clone(&cluster);
        async move {
            sleep(pause).await;
            let platform = spawn_blocking(move || cluster.platform()).await?;
            Ok(Some((Change::Platform(platform), PLATFORM_INTERVAL)))
        }
    });
    readings.boxed()
}

/// Yields the first reading and each change.
fn poll_pods(cluster: Arc<Cluster>, namespace: String) -> BoxStream<'static, anyhow::Result<Change>> {
    let read = move || Pods::read(&cluster, None, &namespace);
    let changes = stream::try_unfold((read, None, Duration::ZERO), async |(read, known, mut pause)| {
        loop {
            sleep(pause).await;
            let (pods, listed_objects) = spawn_blocking(read.clone()).await?;
            pause = PODS_INTERVAL.max(PAUSE_PER_OBJECT * listed_objects);
            let pods = Arc::new(pods);
            if known.as_ref() != Some(&pods) {
                return Ok(Some((Change::Pods(Arc::clone(&pods)), (read, Some(pods), pause))));
            }
        }
    });
    changes.boxed()
}

/// Yields the first reading and each change. A watch would redraw the page at every renewal, and show nothing at expiry.
fn poll_leadership(cluster: Arc<Cluster>, namespace: String) -> BoxStream<'static, anyhow::Result<Change>> {
    let read = move || cluster.leadership(&namespace);
    let changes = stream::try_unfold((read, None), async |(read, known)| {
        loop {
            let leadership = spawn_blocking(read.clone()).await?;
            if known.as_ref() != Some(&leadership) {
                return Ok(Some((Change::Leadership(leadership.clone()), (read, Some(leadership)))));
            }
            sleep(if matches!(leadership, Leadership::Unknown(_)) { RETRY_FORBIDDEN } else { RENEWAL }).await;
        }
    });
    changes.boxed()
}

/// A resource whose CRD is missing counts as empty, and is listed again until the operator has installed it.
fn events<K>(api: Api<K>, config: Config) -> BoxStream<'static, anyhow::Result<Event<K>>>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let events = after_errors(watcher(api, config), RETRY_FORBIDDEN).map(|event| match event {
        Ok(event) => Ok(event),
        Err(error @ Error::InitialListFailed(_)) if status_code(&error) == Some(404) => Ok(Event::InitDone),
        Err(error) => {
            let message = request_error(&error).map_or_else(|| error.to_string(), cause);
            Err(anyhow::Error::new(error).context(message))
        }
    });
    events.boxed()
}

fn request_error(error: &Error) -> Option<&kube::Error> {
    match error {
        Error::InitialListFailed(error) | Error::WatchStartFailed(error) | Error::WatchFailed(error) => Some(error),
        Error::WatchError(_) | Error::NoResourceVersion => None,
    }
}

fn status_code(error: &Error) -> Option<u16> {
    if let kube::Error::Api(status) = request_error(error)? { Some(status.code) } else { None }
}
