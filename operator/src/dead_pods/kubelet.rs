//! Asks whether nodes are alive, by opening TCP connections to their kubelets. The kubelets log nothing.

use futures::StreamExt as _;
use futures::future::{join, join_all};
use futures::stream::FuturesUnordered;
use operator_core::dead_pods::{Probe, ProbeResult};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How many connections are tried for each address. TCP itself would repeat a lost SYN only after a second.
const ATTEMPTS: u32 = 4;
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(40);
/// How long a node must stay silent. The last attempt has 80 ms for its round trip.
const SILENCE: Duration = Duration::from_millis(200);
/// How long a kubelet's process may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn probe(probe: &Probe) -> ProbeResult {
    let kernels = ask(probe, answers).await;
    if !kernels.target {
        return kernels;
    }
    kernels.refined_by(ask(probe, responds).await)
}

async fn ask<'a, Answer: Future<Output = bool>>(
    probe: &'a Probe,
    check: impl Fn(&'a [SocketAddr]) -> Answer,
) -> ProbeResult {
    let controls = join_all(probe.controls.iter().map(|addresses| check(addresses)));
    let (target, controls) = join(check(&probe.target), controls).await;
    ProbeResult { target, controls: controls.into_iter().filter(|answered| *answered).count() }
}

/// Whether the kubelet's process responds at one of these addresses.
async fn responds(addresses: &[SocketAddr]) -> bool {
    let attempts = addresses.iter().map(|address| runtime::handshake::responds(*address, RESPONSE_TIMEOUT));
    attempts.collect::<FuturesUnordered<_>>().any(|response| std::future::ready(response.unwrap_or(false))).await
}

/// Whether the node's kernel answers at one of these addresses.
async fn answers(addresses: &[SocketAddr]) -> bool {
    let attempts = (0..ATTEMPTS).flat_map(|number| addresses.iter().map(move |address| attempt(*address, number)));
    timeout(SILENCE, attempts.collect::<FuturesUnordered<_>>().any(std::future::ready)).await.unwrap_or(false)
}

/// Other errors, such as "no route to host", do not come from the node.
async fn attempt(address: SocketAddr, number: u32) -> bool {
    sleep(ATTEMPT_INTERVAL * number).await;
    match runtime::tcp::connect(address, SILENCE).await {
        Ok(()) => true,
        Err(error) => matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn open_and_closed_ports_both_answer() {
        let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
        // A socket that is bound but does not listen keeps the port, and the kernel resets connections to it.
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        assert!(attempt(open.local_addr().unwrap(), 0).await);
        assert!(attempt(closed.local_addr().unwrap(), 0).await);
        assert!(!answers(&[]).await);
    }
}
