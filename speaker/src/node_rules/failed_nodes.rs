//! The task that drives [`NodeFailures`]: it connects to the kubelets of the nodes whose speakers are down.

use std::collections::BTreeSet;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use runtime::deadline::sleep_until;
use runtime::tcp::connect;
use speaker_core::nodes::KUBELET_PORT;
use speaker_core::nodes::failures::{FailedNodes, NodeFailures};
use speaker_core::view::NodeName;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::host::alarm::now;
use crate::layer2::announcer::Passes;

/// Runs for as long as the announcer does.
pub(super) async fn find(
    mut passes: Passes,
    failed: watch::Sender<FailedNodes>,
    running: watch::Sender<BTreeSet<NodeName>>,
) {
    let (mut failures, mut checks) = (NodeFailures::default(), FuturesUnordered::new());
    loop {
        if let Some(pass) = passes.borrow_and_update().as_ref() {
            failures.handle_view(&pass.view, &pass.snapshot.endpoints, now());
        }
        while let Some(check) = failures.poll_check(now()) {
            checks.push(
                async move { (connect((check.address, KUBELET_PORT).into(), check.timeout).await.is_ok(), check) },
            );
        }
        super::publish(&running, failures.running());
        let nodes = failures.nodes();
        if *failed.borrow() != nodes {
            let names = Vec::from_iter(nodes.keys().map(NodeName::as_str)).join(",");
            tracing::info!(nodes = names, "the list of failed nodes has changed");
            failed.send_replace(nodes);
        }
        tokio::select! {
            changed = passes.changed() => if changed.is_err() { return },
            Some((is_connected, check)) = checks.next() => failures.handle_check(&check, is_connected, now()),
            () = sleep_until(failures.poll_timeout().map(Instant::from_std)) => {}
        }
    }
}
