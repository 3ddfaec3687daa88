//! Records every status that a node's speaker writes. Polling would miss a status that lasts only a second.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};

use anyhow::{Context, Result, ensure};
use crds::{Speaker, SpeakerStatus};
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE};
use futures::StreamExt as _;
use kube::Api;
use kube::runtime::watcher::{Config, Event, watcher};
use tokio::task::JoinHandle;

/// A watch that ends when this is dropped.
pub(super) struct Watched {
    statuses: Arc<Mutex<Vec<SpeakerStatus>>>,
    task: JoinHandle<()>,
}

impl Watched {
    /// Starts the watch and returns once the current status is known.
    pub(super) fn start(lab: &Lab, node: &str) -> Result<Self> {
        let api: Api<Speaker> = Api::namespaced(lab.kube(), NAMESPACE);
        let of_node = Config::default().fields(&format!("metadata.name={node}"));
        let statuses = Arc::new(Mutex::new(Vec::new()));
        let (listed, first_list) = mpsc::channel();
        let task = lab.runtime().spawn({
            let statuses = Arc::clone(&statuses);
            async move {
                let mut events = watcher(api, of_node).boxed();
                while let Some(event) = events.next().await {
                    match event {
                        Ok(Event::Apply(speaker) | Event::InitApply(speaker)) => {
                            lock(&statuses).extend(speaker.status);
                        }
                        // Only the first list has a receiver.
                        Ok(Event::InitDone) => _ = listed.send(()),
                        Ok(Event::Init | Event::Delete(_)) | Err(_) => {}
                    }
                }
            }
        });
        let watched = Self { statuses, task };
        first_list
            .recv_timeout(DEFAULT_TIMEOUT)
            .with_context(|| format!("the Speaker of {node} could not be watched"))?;
        Ok(watched)
    }

    /// Forgets all but the last status.
    pub(super) fn forget(&self) {
        let mut statuses = lock(&self.statuses);
        let former = statuses.len().saturating_sub(1);
        statuses.drain(..former);
    }

    /// Checks that a recorded status counts an address as withheld for this reason.
    pub(super) fn has_counted(&self, reason: &str) -> Result<()> {
        let statuses = lock(&self.statuses);
        let mut counts = statuses.iter().flat_map(|status| &status.withheld_reasons);
        ensure!(counts.any(|one| one.reason == reason && one.count > 0), "its last status is {:?}", statuses.last());
        Ok(())
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(statuses: &Mutex<Vec<SpeakerStatus>>) -> MutexGuard<'_, Vec<SpeakerStatus>> {
    statuses.lock().unwrap_or_else(PoisonError::into_inner)
}
