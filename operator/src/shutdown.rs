//! Stops the controllers and decides whether the Lease may be released.
//!
//! No new change starts once shutdown begins. If a change in flight gets no response in time, the replica
//! leaves the Lease to expire, because the change may yet take effect. These timeouts, the release of the Lease and
//! the export of the last traces add up to less than two seconds.

use crate::context::Context;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

/// The wait for the responses to changes in flight.
const CHANGES_TIMEOUT: Duration = Duration::from_millis(900);
/// The wait, after that, for the controllers to stop and for the events and the ledger to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(400);
/// The limit for both waits together.
const TOTAL_TIMEOUT: Duration = Duration::from_millis(1_100);
/// The final wait for any request still in flight, which is usually an event.
const FINAL_TIMEOUT: Duration = Duration::from_millis(100);

/// Stops the controllers. Returns true if none of their writes can still take effect, so another replica may lead.
pub(crate) async fn stop_controllers(context: &Context, mut controllers: JoinSet<anyhow::Result<()>>) -> bool {
    let deadline = Instant::now() + TOTAL_TIMEOUT;
    context.fence.close();
    context.shutdown.cancel();
    // A change that misses this timeout may still finish before the final check.
    let _ = timeout(CHANGES_TIMEOUT, context.fence.changes_ended()).await;
    // The controllers can no longer change anything. Events that miss this timeout are lost.
    let flush = async {
        while controllers.join_next().await.is_some() {}
        context.recorder.flush().await;
    };
    let _ = timeout_at(deadline.min(Instant::now() + FLUSH_TIMEOUT), flush).await;
    context.fence.shut();
    controllers.abort_all();
    let have_ended = timeout(FINAL_TIMEOUT, context.fence.all_ended()).await.is_ok();
    if !have_ended {
        tracing::warn!("a write is still in flight; keeping the lease and leaving it to expire");
    }
    have_ended
}

#[cfg(test)]
mod tests;
