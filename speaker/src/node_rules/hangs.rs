//! The task that drives [`Hangs`]: it ends the connections whose pod is out of reach.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use pauses::Throttle;
use runtime::deadline::sleep_until;
use speaker_core::node_rules::hangs::{Hangs, ROUND, Suspects};
use speaker_core::node_rules::relay::Lists;
use speaker_core::nodes::failures::FailedNodes;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{self, Instant};

use super::{conntrack, tcp};
use crate::host::alarm::now;
use crate::layer2::announcer::Passes;

/// Each round reads all of the node's connections, and idle ones may lead to a taken-out node for days.
const THROTTLE: Throttle = Throttle { factor: 49, longest: Duration::from_secs(5) };
/// The most sockets for the SYNs to pods.
const PARALLEL: usize = 256;
/// The wait after the kernel has refused a request.
const RETRY: Duration = Duration::from_secs(60);

/// Runs for as long as the announcer does.
pub(super) async fn end(mut passes: Passes, mut failed: watch::Receiver<FailedNodes>, lists: watch::Receiver<Lists>) {
    let mut hangs = Hangs::default();
    loop {
        let pass = passes.borrow_and_update().clone();
        if let Some(pass) = pass {
            hangs.handle_view(&pass.view, &failed.borrow_and_update(), now());
        }

        let is_relay_on = !lists.borrow().is_empty();
        if is_relay_on && let Some(suspects) = hangs.poll_round() {
            let lists = lists.borrow().clone();
            if let Err(error) = round(&mut hangs, suspects, lists).await {
                tracing::warn!(%error, "cannot reset the connections to dead pods; load the module nf_conntrack_netlink");
                time::sleep(RETRY).await;
            }
            continue;
        }

        tokio::select! {
            changed = passes.changed() => if changed.is_err() { return },
            Ok(()) = failed.changed() => {}
            () = sleep_until(hangs.poll_timeout().map(Instant::from_std)) => {}
        }
    }
}

async fn round(hangs: &mut Hangs, suspects: Suspects, lists: Lists) -> io::Result<()> {
    let started = Instant::now();
    let listing =
        move || conntrack::open_connections(|open| lists.contains(open.service.ip()) && suspects.contains(open));
    let listed = spawn_blocking(listing).await??;
    let pause = THROTTLE.after(started.elapsed());

    let hung = hangs.hung(&listed);
    if let Some(first) = hung.first() {
        tracing::info!(connections = hung.len(), example = %first.pod, "resetting connections that hang");
        spawn_blocking(move || conntrack::delete_connections(&hung).map(|()| tcp::tickle(&hung))).await??;
    }

    let pods = hangs.pods_to_ask(&listed);
    let silent: Vec<_> = stream::iter(pods).map(if_silent).buffer_unordered(PARALLEL).collect().await;
    let silent = BTreeSet::from_iter(silent.into_iter().flatten());
    hangs.handle_round(&listed, &silent);
    time::sleep_until(started + if hangs.is_urgent() { ROUND } else { ROUND.max(pause) }).await;
    Ok(())
}

/// A pod that refuses the connection is alive, and may still serve its open ones.
async fn if_silent(pod: SocketAddr) -> Option<SocketAddr> {
    let error = runtime::tcp::connect(pod, ROUND).await.err()?.kind();
    matches!(error, ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable).then_some(pod)
}
