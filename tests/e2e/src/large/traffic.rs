//! Counts requests and watch events with the API server's own metrics.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::Cluster;
use crate::observers::api_metrics::ApiMetrics;
use crate::wait::{DEFAULT_TIMEOUT, until};

/// A change is over after this long without a write. No write of lbstack follows its cause by more than 2 s, unless
/// others come in between.
const QUIET: Duration = Duration::from_millis(2_200);

/// The API server's counters, or their increase. Leases are left out, because they are renewed regardless of changes.
#[derive(Debug, Clone, Default)]
pub struct Traffic {
    /// The writes to what only lbstack writes, by resource.
    pub writes: BTreeMap<String, f64>,
    /// The watch events sent to all clients, by resource. Bookmarks count too.
    pub events: BTreeMap<String, f64>,
    /// The list requests of all clients. Each page is one.
    pub lists: f64,
    /// The watches that are open, by resource.
    pub watches: BTreeMap<String, f64>,
}

impl Traffic {
    /// All writes of lbstack.
    #[must_use]
    pub fn all_writes(&self) -> f64 {
        self.writes.values().fold(0.0, |sum, count| sum + count)
    }

    /// The writes of the speakers.
    #[must_use]
    pub fn speaker_writes(&self) -> f64 {
        self.writes.get("speakers/status").copied().unwrap_or_default()
    }

    /// All watch events.
    #[must_use]
    pub fn all_events(&self) -> f64 {
        self.events.values().sum()
    }

    /// The increase since an `earlier` reading.
    #[must_use]
    pub fn since(mut self, earlier: &Self) -> Self {
        for (now, then) in [(&mut self.writes, &earlier.writes), (&mut self.events, &earlier.events)] {
            now.retain(|resource, count| {
                *count -= then.get(resource).copied().unwrap_or_default();
                *count > 0.0
            });
        }
        Self { lists: self.lists - earlier.lists, ..self }
    }

    fn of(metrics: &ApiMetrics) -> Self {
        let mut traffic = Self::default();
        for sample in metrics.samples() {
            let (label, value) = (|key| sample.label(key), sample.value);
            // Before Kubernetes 1.34, watch events have a kind instead of a resource.
            let resource = [label("resource"), label("kind"), label("subresource")];
            let resource = Vec::from_iter(resource.into_iter().filter(|part| !part.is_empty())).join("/");
            let add = |counts: &mut BTreeMap<String, f64>| *counts.entry(resource.clone()).or_default() += value;
            match (sample.name, label("verb")) {
                _ if label("group") == "coordination.k8s.io" || !label("dry_run").is_empty() => {}
                ("apiserver_watch_events_total", _) => add(&mut traffic.events),
                _ if sample.counts_watches() => add(&mut traffic.watches),
                ("apiserver_request_total", "LIST") => traffic.lists += value,
                ("apiserver_request_total", "POST" | "PUT" | "PATCH" | "APPLY" | "DELETE")
                    if is_written_by_lbstack(label("group"), &resource) =>
                {
                    add(&mut traffic.writes);
                }
                _ => {}
            }
        }
        traffic
    }
}

/// The metrics name no client. Only users write a stack, and the controller manager uses the older API for events.
fn is_written_by_lbstack(group: &str, resource: &str) -> bool {
    (["lbstack.dev", "events.k8s.io"].contains(&group) && resource != "loadbalancerstacks")
        || ["services/status", "configmaps", "secrets", "daemonsets"].contains(&resource)
}

impl Cluster<'_> {
    /// Reads the counters.
    ///
    /// # Errors
    /// The API server does not answer.
    pub fn traffic(&self) -> Result<Traffic> {
        Ok(Traffic::of(&ApiMetrics::read(self.lab)?))
    }

    /// Waits until nobody has written for 2.2 s. It follows the audit log, which costs the API server nothing.
    ///
    /// # Errors
    /// The writes do not end.
    pub fn settle(&self) -> Result<()> {
        self.settle_for(QUIET)
    }

    /// Waits until nobody has written for the time `quiet`.
    ///
    /// # Errors
    /// The writes do not end.
    pub fn settle_for(&self, quiet: Duration) -> Result<()> {
        let audit = self.lab.observers().audit();
        let (mut mark, mut written_at, mut last) = (audit.mark()?, Instant::now(), String::new());
        until("the writes to end", DEFAULT_TIMEOUT, || {
            let end = audit.mark()?;
            let entries = audit.between(std::mem::replace(&mut mark, end), end)?;
            if let Some(write) = entries.iter().rfind(|entry| entry.is_write() && !entry.is_lease()) {
                (written_at, last) = (Instant::now(), write.to_string());
            }
            ensure!(written_at.elapsed() >= quiet, "the last was {last}");
            Ok(())
        })
    }

    /// Makes a change in a cluster at rest, and returns the traffic until it is at rest again.
    ///
    /// # Errors
    /// The change fails, or the writes do not end.
    pub fn cost_of<T>(&mut self, change: impl FnOnce(&mut Self) -> Result<T>) -> Result<(Traffic, T)> {
        let before = self.traffic()?;
        let result = change(self)?;
        self.settle()?;
        Ok((self.traffic()?.since(&before), result))
    }
}
