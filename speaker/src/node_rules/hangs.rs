//! The task that lists and ends the connections whose pod is out of reach.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use futures::{StreamExt as _, stream};
use speaker_core::node_rules::hangs::ROUND;
use speaker_core::speaker::Input;
use speaker_core::speaker::resets::{Answer, Request};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use super::{conntrack, tcp};

/// The most sockets for the SYNs to pods.
const PARALLEL: usize = 256;

pub(super) async fn run(mut requests: mpsc::UnboundedReceiver<Request>, answers: mpsc::Sender<Input>) {
    while let Some(request) = requests.recv().await {
        let answer = carry_out(request).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot reset the connections to dead pods; load the module nf_conntrack_netlink");
            Answer::Refused
        });
        let _exiting = answers.send(Input::Resets(answer)).await;
    }
}

async fn carry_out(request: Request) -> io::Result<Answer> {
    match request {
        Request::List(filter) => {
            let listed = spawn_blocking(move || conntrack::open_connections(|open| filter.passes(open))).await??;
            Ok(Answer::Listed(listed))
        }
        Request::EndAndAsk { hung, pods } => {
            if let Some(first) = hung.first() {
                tracing::info!(connections = hung.len(), example = %first.pod, "resetting connections that hang");
                spawn_blocking(move || conntrack::delete_connections(&hung).map(|()| tcp::tickle(&hung))).await??;
            }

            let silent: Vec<_> = stream::iter(pods).map(if_silent).buffer_unordered(PARALLEL).collect().await;
            Ok(Answer::Silent(silent.into_iter().flatten().collect()))
        }
    }
}

/// A pod that refuses the connection is alive, and may still serve its open ones. A blackhole route, such as
/// Calico has for a node's unused addresses, gives `InvalidInput`.
async fn if_silent(pod: SocketAddr) -> Option<SocketAddr> {
    let error = runtime::tcp::connect(pod, ROUND).await.err()?.kind();
    matches!(
        error,
        ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable | ErrorKind::InvalidInput
    )
    .then_some(pod)
}
