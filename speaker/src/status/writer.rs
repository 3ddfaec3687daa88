//! Writes the status of this node's `Speaker`, the only object that a speaker writes.
//!
//! An unchanged status is not written. The first change is written at once, and later ones are rate-limited by `pace`;
//! each write carries the latest state. The operator creates the object, and the writer waits until it exists.

use std::sync::Arc;
use std::time::Duration;

use crds::names::field_manager;
use crds::speaker::SpeakerStatus;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Resource};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;
use speaker_core::view::NodeName;
use tokio::sync::watch;
use tokio::time::{self, Instant};

use super::pace::{Pace, Urgency};
use super::{bgp, dead_nodes, set_preflight, status, warnings};
use crate::bgp::advertiser::{Report, Reports};
use crate::cluster::snapshot::{Identity, PublishedSpeaker};
use crate::host::preflight::Finding;
use crate::layer2::announcer::Decision;

/// The timeout of each request.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Wait after a failure, doubled up to [`LONGEST_WAIT`].
const SHORTEST_WAIT: Duration = Duration::from_millis(500);
/// Longest wait after a failure.
const LONGEST_WAIT: Duration = Duration::from_secs(8);

/// Counts status writes.
#[derive(Debug, Clone, Default)]
pub(crate) struct StatusMetrics {
    writes: Counter,
    errors: Counter,
}

impl StatusMetrics {
    /// Registers the metrics. `registry` must have the prefix `speaker`.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("status_writes", "Writes of this node's Speaker status", metrics.writes.clone());
        registry.register("status_write_errors", "Failed writes of this node's Speaker status", metrics.errors.clone());
        metrics
    }
}

/// The writer of one `Speaker`'s status.
pub(crate) struct Writer {
    api: Api<crds::Speaker>,
    metrics: StatusMetrics,
    gossip_port: u16,
    /// The last known state of the object in the API server.
    known: Option<Known>,
    pace: Pace,
}

#[derive(Debug)]
struct Known {
    identity: Identity,
    status: SpeakerStatus,
}

/// Why a status could not be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("the API server did not answer within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("the API request failed")]
    Refused(#[source] kube::Error),
}

impl Writer {
    pub(crate) fn new(api: Api<crds::Speaker>, metrics: StatusMetrics, gossip_port: u16) -> Self {
        Self { api, metrics, gossip_port, known: None, pace: Pace::default() }
    }

    /// Writes for as long as the process runs.
    pub(crate) async fn run(mut self, mut decisions: watch::Receiver<Arc<Decision>>, mut reports: Reports) {
        let mut wait = SHORTEST_WAIT;
        let mut failing = false;
        loop {
            let decision = Arc::clone(&decisions.borrow_and_update());
            let not_before = self.pace.not_before(self.urgency(&decision)).unwrap_or_else(Instant::now);
            tokio::select! {
                biased;
                () = time::sleep_until(not_before) => {}
                // A newer decision replaces this one, and may be more urgent.
                Ok(()) = decisions.changed() => continue,
            }
            let report = reports.borrow_and_update().clone();
            match self.write(&decision, report.as_deref()).await {
                Ok(()) => {
                    if failing {
                        tracing::info!("status writes succeed again");
                    }
                    (wait, failing) = (SHORTEST_WAIT, false);
                    tokio::select! {
                        Ok(()) = decisions.changed() => {}
                        Ok(()) = reports.changed() => {}
                        else => return std::future::pending().await,
                    }
                }
                Err(error) => {
                    self.metrics.errors.inc();
                    if !failing {
                        let error: &(dyn std::error::Error + 'static) = &error;
                        tracing::warn!(error, "cannot write the status; retrying");
                    }
                    failing = true;
                    self.known = None;
                    time::sleep(wait).await;
                    wait = (wait * 2).min(LONGEST_WAIT);
                }
            }
        }
    }

    /// How urgently a decision must be written. Nothing is urgent until the stored status is known.
    fn urgency(&self, decision: &Decision) -> Urgency {
        let Some(known) = &self.known else { return Urgency::Routine };
        let stored = known.status.member.as_ref();
        if decision.record.draining && !stored.is_some_and(|record| record.draining) {
            Urgency::Leave
        } else if stored == Some(&decision.record)
            && known.status.configuration == decision.configuration
            && known.status.dead_nodes == dead_nodes(decision)
        {
            Urgency::Routine
        } else {
            Urgency::Election
        }
    }

    /// Reports why this speaker cannot start. The rest of the status is kept, because another speaker of this node may
    /// be running well; that one then removes the condition again.
    ///
    /// # Errors
    /// When the request fails, or the operator has not created the object yet.
    pub(crate) async fn report_startup_failure(&self, node: &NodeName, finding: Finding) -> Result<(), WriteError> {
        let Known { identity, status: present } = self.read(node).await?;
        let mut wanted = present.clone();
        set_preflight(&mut wanted.conditions, &[finding], identity.generation, Timestamp::now());
        if wanted != present {
            self.apply(node, &wanted).await?;
        }
        Ok(())
    }

    async fn write(&mut self, decision: &Decision, report: Option<&Report>) -> Result<(), WriteError> {
        let Some(own) = decision.own.as_ref().filter(|_| decision.informed) else {
            return Ok(());
        };
        if !self.known.as_ref().is_some_and(|known| known.is_up_to_date(own)) {
            self.known = Some(self.read(&decision.node).await?);
        }
        let Some(known) = &self.known else { return Ok(()) };
        let mut wanted = status(decision, self.gossip_port, own.identity.generation, &known.status, Timestamp::now());
        bgp::add(&mut wanted, report, &known.status);
        wanted.warnings.extend(warnings::of_kube_proxy(&wanted));
        if wanted == known.status {
            return Ok(());
        }
        self.pace.wrote(difference(&known.status, &wanted), Instant::now());
        self.known = Some(self.apply(&decision.node, &wanted).await?);
        self.metrics.writes.inc();
        Ok(())
    }

    async fn read(&self, node: &NodeName) -> Result<Known, WriteError> {
        with_timeout(self.api.get(node.as_str())).await.map(Known::from)
    }

    async fn apply(&self, node: &NodeName, status: &SpeakerStatus) -> Result<Known, WriteError> {
        let patch = serde_json::json!({
            "apiVersion": crds::Speaker::api_version(&()),
            "kind": crds::Speaker::kind(&()),
            "metadata": { "name": node.as_str() },
            "status": status,
        });
        let params = PatchParams::apply(field_manager::SPEAKER).force();
        with_timeout(self.api.patch_status(node.as_str(), &params, &Patch::Apply(&patch))).await.map(Known::from)
    }
}

/// By how many addresses the counts of two statuses differ.
fn difference(old: &SpeakerStatus, new: &SpeakerStatus) -> u64 {
    let routed = |status: &SpeakerStatus| status.bgp.as_ref().map(|bgp| bgp.announcing_count);
    let counts = [
        (old.announcing_count, new.announcing_count),
        (old.withheld_count, new.withheld_count),
        (routed(old), routed(new)),
    ];
    counts.into_iter().map(|(old, new)| old.unwrap_or_default().abs_diff(new.unwrap_or_default())).sum()
}

impl Known {
    /// Whether the watch shows the same object, in this version or an older one.
    fn is_up_to_date(&self, own: &PublishedSpeaker) -> bool {
        let versions = own.identity.version.zip(self.identity.version);
        let is_known = versions.map_or(own.written == self.status.member, |(seen, known)| seen <= known);
        self.identity.uid == own.identity.uid && is_known
    }
}

impl From<crds::Speaker> for Known {
    fn from(speaker: crds::Speaker) -> Self {
        Self { identity: speaker.metadata.into(), status: speaker.status.unwrap_or_default() }
    }
}

async fn with_timeout<T>(call: impl Future<Output = kube::Result<T>>) -> Result<T, WriteError> {
    time::timeout(TIMEOUT, call).await.map_err(|_elapsed| WriteError::Timeout)?.map_err(WriteError::Refused)
}

#[cfg(test)]
mod tests;
