//! The task that drives [`Hangs`]: it ends the connections whose pod is out of reach.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use pauses::Throttle;
use speaker_core::node_rules::hangs::{Hangs, ROUND, is_suspect};
use speaker_core::node_rules::relay::Lists;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{self, Instant};

use super::{conntrack, tcp};
use crate::host::alarm::now;
use crate::layer2::announcer::{Pass, Passes};

/// Each round reads all of the node's connections, and another node may be down for weeks. So the rounds are
/// slower while no pod is silent.
const THROTTLE: Throttle = Throttle { factor: 49, longest: Duration::from_secs(1) };
/// The most sockets for the SYNs to pods.
const PARALLEL: usize = 256;
/// The wait after the kernel has refused a request.
const RETRY: Duration = Duration::from_secs(60);

/// Runs for as long as the announcer does.
pub(super) async fn end(mut passes: Passes, lists: watch::Receiver<Lists>) {
    let mut hangs = Hangs::default();
    loop {
        let (pass, lists) = (passes.borrow_and_update().clone(), lists.borrow().clone());
        let Some(pass) = pass.filter(|it| !lists.is_empty() && hangs.handle_view(&it.view, now())) else {
            drop(lists);
            let Ok(()) = passes.changed().await else { return };
            continue;
        };
        if let Err(error) = round(&mut hangs, pass, lists).await {
            tracing::warn!(%error, "cannot reset the connections to dead pods; load the module nf_conntrack_netlink");
            time::sleep(RETRY).await;
        }
    }
}

async fn round(hangs: &mut Hangs, pass: Arc<Pass>, lists: Lists) -> io::Result<()> {
    let started = Instant::now();
    let listing = move || {
        let mut is_suspect = is_suspect(&pass.view);
        conntrack::open_connections(|it, progress| lists.contains(it.service.ip()) && is_suspect(it, progress))
    };
    let suspects = spawn_blocking(listing).await??;
    let (hung, pause) = (hangs.hung(&suspects), THROTTLE.after(started.elapsed()));
    if let Some(first) = hung.first() {
        tracing::info!(connections = hung.len(), example = %first.pod, "resetting the connections to unreachable pods");
        spawn_blocking(move || conntrack::delete_connections(&hung).map(|()| tcp::tickle(&hung))).await??;
    }
    let pods = BTreeSet::from_iter(suspects.iter().map(|(it, _)| it.pod));
    let silent: Vec<_> = stream::iter(pods).map(if_silent).buffer_unordered(PARALLEL).collect().await;
    let silent = BTreeSet::from_iter(silent.into_iter().flatten());
    hangs.handle_round(&suspects, &silent);
    time::sleep_until(started + if silent.is_empty() { ROUND.max(pause) } else { ROUND }).await;
    Ok(())
}

/// A pod that refuses the connection is alive, and may still serve its open ones.
async fn if_silent(pod: SocketAddr) -> Option<SocketAddr> {
    let error = runtime::tcp::connect(pod, ROUND).await.err()?.kind();
    matches!(error, ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable).then_some(pod)
}
