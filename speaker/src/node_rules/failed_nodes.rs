//! The task that drives [`NodeFailures`]: it connects to the kubelets of the nodes whose speakers are down.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use runtime::deadline::sleep_until;
use socket2::SockRef;
use speaker_core::nodes::KUBELET_PORT;
use speaker_core::nodes::failures::{FailedNodes, NodeFailures};
use speaker_core::view::NodeName;
use tokio::net::TcpSocket;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::host::alarm::now;
use crate::layer2::announcer::Passes;

/// Runs for as long as the announcer does.
pub(super) async fn find(mut passes: Passes, failed: watch::Sender<FailedNodes>) {
    let (mut failures, mut checks) = (NodeFailures::default(), FuturesUnordered::new());
    loop {
        match passes.borrow_and_update().as_ref().filter(|pass| pass.view.configuration.settings.fast_failover.pods) {
            Some(pass) => failures.handle_view(&pass.view, &pass.snapshot.endpoints, now()),
            None => failures = NodeFailures::default(),
        }
        while let Some(check) = failures.poll_check(now()) {
            checks.push(
                async move { (matches!(timeout(check.timeout, connect(check.address)).await, Ok(Ok(()))), check) },
            );
        }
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

/// Answers the SYN-ACK with an RST in place of an ACK. A kubelet would log each connection without a TLS handshake.
async fn connect(node: IpAddr) -> io::Result<()> {
    let socket = if node.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    SockRef::from(&socket).set_tcp_quickack(false)?;
    SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
    socket.connect((node, KUBELET_PORT).into()).await.map(drop)
}
