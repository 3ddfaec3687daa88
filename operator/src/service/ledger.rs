//! Stores the ledger, which lists the present or last holder of each address, in the ConfigMap `lbstack-ledger`.
//!
//! The ledger is read with a quorum read before the first allocation. One task, in [`store`], then keeps the ConfigMap
//! equal to the allocator's latest state, and reports what others write there. The stack's CRD owns the ConfigMap, so it
//! outlives every stack and is deleted with lbstack.
//!
//! A crash loses at most the releases of the last second.

use self::store::Store;
use crate::context::Context;
use crate::wake::Wake;
use operator_core::address::{Allocator, Ledger};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

mod store;

/// The shortest time between two writes, and the pause after a failed request.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// How long new holders are collected for one write. Only a restore from a backup needs them.
const HOLDERS_BATCH: Duration = Duration::from_secs(10);

type Data = BTreeMap<String, String>;

/// The controller's side of the task that reads and writes the ConfigMap.
pub(crate) struct LedgerWriter {
    newest: watch::Sender<Option<Data>>,
    watched_version: watch::Sender<Option<String>>,
    read: mpsc::UnboundedReceiver<Ledger>,
    writing: JoinHandle<()>,
    /// The change counters of the retained and of the held addresses.
    seen: (u64, u64),
    save_at: Wake,
    not_before: Instant,
}

impl LedgerWriter {
    pub(crate) fn start(context: Context) -> Self {
        let (newest, wanted) = watch::channel(None);
        let (watched_version, versions) = watch::channel(None);
        let (entries, read) = mpsc::unbounded_channel();
        let writing = tokio::spawn(Store::new(context, entries).run(wanted, versions));
        let not_before = Instant::now();
        Self { newest, watched_version, read, writing, seen: (0, 0), save_at: Wake::default(), not_before }
    }

    /// Returns the stored ledger first, and then the entries that others add to the ConfigMap, as by restoring a backup.
    pub(crate) async fn next(&mut self) -> Option<Ledger> {
        self.read.recv().await
    }

    /// Schedules a write after the allocator has taken a result of [`Self::next`]. The task waits for it.
    pub(crate) fn handle_merged(&mut self) {
        self.save_at.at(self.not_before);
    }

    /// Takes the ConfigMap's `resourceVersion` from the watch. `None` means that it may be gone.
    pub(crate) fn handle_watched(&self, version: Option<String>) {
        self.watched_version.send_replace(version);
    }

    /// When to call [`Self::save`], or `None` if there are no unsaved changes.
    pub(crate) const fn wake_at(&self) -> Option<Instant> {
        self.save_at.0
    }

    /// Schedules a write for each change, and queues it once it is due.
    pub(crate) fn save(&mut self, allocator: &Allocator, now: Instant) {
        let (retained, held) = std::mem::replace(&mut self.seen, (allocator.ledger().changes(), allocator.changes()));
        self.save_at.at((retained != self.seen.0).then_some(self.not_before));
        self.save_at.at((held != self.seen.1).then(|| now + HOLDERS_BATCH));
        if self.save_at.take_due(now) {
            self.not_before = now + WRITE_INTERVAL;
            self.newest.send_replace(Some(allocator.ledger_data()));
        }
    }

    /// Queues the remaining changes and waits for the write.
    pub(crate) async fn finish(mut self, allocator: &mut Allocator) {
        while let Ok(backup) = self.read.try_recv() {
            allocator.merge(&backup);
        }
        self.newest.send_replace(Some(allocator.ledger_data()));
        drop(self.newest);
        if let Err(panic) = self.writing.await {
            tracing::error!(%panic, "the ledger writer panicked");
        }
    }
}

#[cfg(test)]
mod tests;
