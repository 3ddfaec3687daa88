//! The watches of the operator and the speaker.
//!
//! A watch starts with a streaming list, which is one request to the server's cache and needs memory for one object. If
//! that fails, the watch lists in pages from then on. Kubernetes 1.33 and old versions of etcd have no streaming lists.

use std::fmt::Debug;
use std::time::Duration;

use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, future};
use kube::runtime::watcher::{Config, Error, Event, InitialListStrategy, watcher};
use kube::{Api, Resource};
use runtime::backoff::after_errors;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::Timeouts;

/// The API server ends each watch request after this time, and the watcher resumes it.
const WATCH_SECONDS: u32 = 80;
const _: () = assert!((WATCH_SECONDS as u64) < Timeouts::IN_CLUSTER.read.as_secs());
/// The longest silence in a streaming list. A list whose final bookmark never comes looks like an idle watch, and would
/// block its reader for the whole request. The server itself waits up to 3 s for its cache.
const STALL: Duration = Duration::from_secs(5);
/// Objects per page. A page is decoded whole, so this bounds the peak memory even if every object has the maximum size.
const PAGE_SIZE: u32 = 50;

/// The events and errors of a watch. The stream never ends.
pub type Events<K> = BoxStream<'static, Result<Event<K>, Error>>;

/// The settings of a watch of all objects.
#[must_use]
pub fn config() -> Config {
    Config::default().timeout(WATCH_SECONDS).page_size(PAGE_SIZE).streaming_lists()
}

/// Watches a kind, and pauses for up to `max_backoff` after each error.
///
/// A broken connection is not reported, because the watch resumes where it was. A failure to resume is reported.
pub fn events<K>(api: Api<K>, config: Config, max_backoff: Duration) -> Events<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let is_streaming = config.initial_list_strategy == InitialListStrategy::StreamingList;
    let paged =
        watcher(api.clone(), Config { initial_list_strategy: InitialListStrategy::ListWatch, ..config.clone() });
    let streamed = stream::unfold((watcher(api, config).boxed(), List::Requested), |(mut events, list)| async move {
        let event = if list == List::Done { events.next().await } else { timeout(STALL, events.next()).await.ok()? }?;
        let list = list.after(&event)?;
        Some((event, (events, list)))
    });
    let events = stream::iter(is_streaming.then_some(streamed)).flatten().chain(paged);
    let is_broken = |event: &Result<_, _>| matches!(event, Err(Error::WatchFailed(kube::Error::ReadEvents(_))));
    after_errors(events, max_backoff).filter(move |event| future::ready(!is_broken(event))).boxed()
}

/// The progress of a streaming list.
#[derive(Clone, Copy, PartialEq, Eq)]
enum List {
    Requested,
    Started,
    Done,
}

impl List {
    /// `None` if the server refuses streaming lists, or this one cannot complete.
    fn after<K>(self, event: &Result<Event<K>, Error>) -> Option<Self> {
        match event {
            Ok(Event::Init) | Err(_) if self == Self::Started => None,
            Ok(Event::Init | Event::InitApply(_)) => Some(Self::Started),
            Ok(Event::InitDone | Event::Apply(_) | Event::Delete(_)) => Some(Self::Done),
            Err(Error::WatchStartFailed(kube::Error::Api(status))) if [400, 422, 500].contains(&status.code) => None,
            Err(Error::WatchError(status)) if status.code == 410 => Some(Self::Requested),
            Err(_) => Some(self),
        }
    }
}

#[cfg(test)]
mod tests;
