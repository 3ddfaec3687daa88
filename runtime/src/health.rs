//! Readiness and liveness of the process, for the probe socket and the HTTP endpoints.
//!
//! The process is ready once every named part has been set, such as a watch that has synced. It then stays ready. It is
//! live while no watchdog has expired. An API server outage therefore changes neither.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{sync::watch, time::Instant};

/// Readiness and liveness of this process.
#[derive(Debug, Clone)]
pub struct Health {
    /// The startup steps that must finish before traffic or a rollout may rely on this process.
    pub readiness: Readiness,
    /// The loops that must keep running.
    pub liveness: Liveness,
}

impl Health {
    /// Creates the health state with this readiness and no watchdogs.
    #[must_use]
    pub fn new(readiness: Readiness) -> Self {
        Self { readiness, liveness: Liveness::default() }
    }
}

/// The parts that are not set yet, each with what it waits for, if it has said so.
type Missing = BTreeMap<&'static str, Option<String>>;

/// The named parts that are still missing before this process is ready.
#[derive(Debug, Clone)]
pub struct Readiness {
    missing: Arc<watch::Sender<Missing>>,
}

impl Readiness {
    /// Creates a readiness that waits for all of `parts`, and one handle per part in the same order.
    #[must_use]
    pub fn of<const N: usize>(parts: [&'static str; N]) -> (Self, [Part; N]) {
        let missing = Arc::new(watch::Sender::new(Missing::from(parts.map(|name| (name, None)))));
        let handles = parts.map(|name| Part { name, missing: Arc::clone(&missing) });
        (Self { missing }, handles)
    }

    /// The parts not yet set, by name; empty when ready.
    #[must_use]
    pub fn missing(&self) -> Vec<&'static str> {
        self.missing.borrow().keys().copied().collect()
    }

    /// What the process waits for: the explanations of the missing parts, or their names if none has one.
    #[must_use]
    pub fn awaited(&self) -> Vec<String> {
        let explained: Vec<_> = self.missing.borrow().values().flatten().cloned().collect();
        if explained.is_empty() { self.missing().into_iter().map(str::to_owned).collect() } else { explained }
    }

    /// Whether every part has been set.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.missing.borrow().is_empty()
    }

    /// Returns once every part has been set.
    pub async fn ready(&self) {
        // The sender lives in self, so the channel cannot close while this waits.
        let _ = self.missing.subscribe().wait_for(Missing::is_empty).await;
    }
}

/// One named part of readiness.
#[derive(Debug, Clone)]
pub struct Part {
    name: &'static str,
    missing: Arc<watch::Sender<Missing>>,
}

impl Part {
    /// Marks this part as done. Idempotent.
    pub fn set(&self) {
        self.missing.send_if_modified(|missing| missing.remove(self.name).is_some());
    }

    /// Gives the readiness probe the words that follow "waiting for". It has no effect once the part is set.
    pub fn explain(&self, awaited: Option<String>) {
        self.missing.send_if_modified(|missing| missing.get_mut(self.name).map(|known| *known = awaited).is_some());
    }
}

/// The watchdogs of the process.
#[derive(Debug, Clone, Default)]
pub struct Liveness {
    watchdogs: Arc<Mutex<Vec<Watchdog>>>,
}

impl Liveness {
    /// Adds a watchdog that must be reset at least once per `limit`, starting now.
    #[must_use]
    pub fn watchdog(&self, name: &'static str, limit: Duration) -> Watchdog {
        let watchdog = Watchdog { name, limit, start: Instant::now(), last_ms: Arc::new(AtomicU64::new(0)) };
        self.watchdogs.lock().unwrap_or_else(PoisonError::into_inner).push(watchdog.clone());
        watchdog
    }

    /// The names of the expired watchdogs; empty when the process is live.
    #[must_use]
    pub fn expired(&self) -> Vec<&'static str> {
        let watchdogs = self.watchdogs.lock().unwrap_or_else(PoisonError::into_inner);
        watchdogs
            .iter()
            .filter(|watchdog| watchdog.since_reset() > watchdog.limit)
            .map(|watchdog| watchdog.name)
            .collect()
    }
}

/// Detects that a loop has stopped making progress.
#[derive(Debug, Clone)]
pub struct Watchdog {
    name: &'static str,
    limit: Duration,
    start: Instant,
    last_ms: Arc<AtomicU64>,
}

impl Watchdog {
    /// Records that the loop has completed an iteration.
    pub fn reset(&self) {
        // A process does not run for the 584 million years that would overflow.
        self.last_ms.store(self.start.elapsed().as_millis() as u64, Ordering::Relaxed);
    }

    fn since_reset(&self) -> Duration {
        self.start.elapsed().saturating_sub(Duration::from_millis(self.last_ms.load(Ordering::Relaxed)))
    }
}

#[cfg(test)]
mod tests;
