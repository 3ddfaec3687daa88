//! The task that deletes outdated conntrack entries.
//!
//! Each deletion reads the whole table, so one runs at a time. Several could take every blocking thread, and the next
//! rules would wait.

use speaker_core::node_rules::StaleFlows;
use tokio::sync::mpsc;
use tokio::task;

use super::conntrack;

pub(super) async fn run(mut requests: mpsc::UnboundedReceiver<StaleFlows>) {
    while let Some(mut stale) = requests.recv().await {
        while let Ok(more) = requests.try_recv() {
            stale.merge(more);
        }
        if let Ok(Err(error)) = task::spawn_blocking(move || conntrack::delete_flows(&stale)).await {
            tracing::warn!(%error, "cannot delete outdated conntrack entries; load the module nf_conntrack_netlink");
        }
    }
}
