//! Ends the BGP sessions when the process is told to stop and no successor is ready.
//!
//! Every session ends with a Cease, even with graceful restart. A node that shuts down and a container that restarts send
//! the same SIGTERM, and a router that kept the routes would send traffic to a dead node for longer than after a power cut.

use std::time::Duration;

use speaker_core::bgp::routes::DRAIN_WAIT;
use tokio::sync::watch;
use tokio::time;

use super::report::Reports;
use crate::bgp::supervisor::Stop;
use crate::cluster::snapshot::{Snapshot, Snapshots};

/// How long after SIGTERM the EndpointSlice may take to show that the pod is being deleted. If it does not, the node may
/// be shutting down, and the Cease must go out while the network is up.
const DELETION_WAIT: Duration = Duration::from_millis(250);

/// The task that ends the sessions.
pub(crate) struct Shutdown {
    /// This pod's name.
    pub(crate) pod: String,
    pub(crate) snapshots: Snapshots,
    pub(crate) reports: Reports,
    /// True once the process stops without a successor.
    pub(crate) leaving: watch::Receiver<bool>,
    /// Stops the driver, without waiting for layer 2 to release its addresses.
    pub(crate) stop: watch::Sender<Option<Stop>>,
}

impl Shutdown {
    /// Waits until the process leaves, and stops the driver. A deleted pod drains first, because its node keeps forwarding.
    pub(crate) async fn run(mut self) {
        if self.leaving.wait_for(|leaving| *leaving).await.is_err() {
            return;
        }
        let announces = self.reports.borrow().as_ref().is_some_and(|report| report.announced().next().is_some());
        if announces && self.is_deleted().await {
            tracing::info!("the pod is terminating; draining its BGP routes");
            time::sleep(DRAIN_WAIT).await;
        }
        self.stop.send_replace(Some(Stop::Leave));
    }

    async fn is_deleted(&mut self) -> bool {
        let terminates = |snapshot: &Snapshot| {
            snapshot.endpoints.iter().any(|endpoint| endpoint.leaving && endpoint.pod.as_deref() == Some(&self.pod))
        };
        let deleted = self.snapshots.wait_for(|snapshot| snapshot.as_deref().is_some_and(terminates));
        time::timeout(DELETION_WAIT, deleted).await.is_ok_and(|seen| seen.is_ok())
    }
}
