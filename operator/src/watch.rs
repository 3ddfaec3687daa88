//! Settings and helpers for all watches.
//!
//! Lists are consistent reads, so a new leader sees everything that its predecessor wrote.

mod inputs;
mod slim;
mod store;

pub(crate) use api_client::watch::config;
pub(crate) use inputs::{Watches, snapshots};
pub(crate) use slim::Slim;
pub(crate) use store::Stores;
use store::values;

use api_client::error::chain;
use futures::{Stream, StreamExt as _};
use kube::runtime::watcher::{self, Event};
use kube::{Api, Resource};
use serde::de::DeserializeOwned;
use std::fmt::{Debug, Display};
use std::time::Duration;

/// The longest pause between retries. It is short so that the operator notices quickly when the API server is back.
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// Watches a kind forever. Errors are retried, and each outage logs one warning.
pub(crate) fn events<K>(
    api: Api<K>,
    config: watcher::Config,
    kind: impl Display + Send,
) -> impl Stream<Item = Event<K>> + Send
where
    K: Resource + Clone + Debug + Send + DeserializeOwned + 'static,
{
    let mut has_warned = false;
    api_client::watch::events(api, config, MAX_BACKOFF).filter_map(move |event| {
        match &event {
            // A list that fails starts with this event too.
            Ok(Event::Init) => {}
            Ok(_) => has_warned = false,
            Err(error) if has_warned || is_not_served(error) => {
                tracing::debug!(%kind, error = chain(error), "watch failed; retrying")
            }
            Err(error) => {
                has_warned = true;
                tracing::warn!(%kind, error = chain(error), "watch failed; retrying");
            }
        }
        std::future::ready(event.ok())
    })
}

/// Whether the kind is not served yet: the stack controller has not installed its CRD, or the server is filling its cache.
fn is_not_served(error: &watcher::Error) -> bool {
    use watcher::Error::{InitialListFailed, WatchStartFailed};
    matches!(
        error,
        InitialListFailed(kube::Error::Api(status)) | WatchStartFailed(kube::Error::Api(status)) if [404, 429].contains(&status.code)
    )
}
