//! Starts and stops the membership thread.

use std::sync::Arc;
use std::thread::JoinHandle;

use anyhow::Context;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{Channels, Driver, MembershipMetrics, MembershipState, wildcard_address};
use crate::args::Args;
use crate::handover::shutdown::Ending;

/// The handle of the membership thread.
pub(crate) struct MembershipThread {
    /// `None` if gossip is disabled.
    thread: Option<JoinHandle<()>>,
    stop: CancellationToken,
    superseded: CancellationToken,
}

impl MembershipThread {
    /// Starts the thread, if a gossip port and the host's address are set.
    pub(crate) fn start(
        tasks: &mut JoinSet<()>,
        args: &Args,
        channels: Channels,
        metrics: Arc<MembershipMetrics>,
    ) -> anyhow::Result<Self> {
        let (stop, superseded) = (channels.stop.clone(), channels.superseded.clone());
        let (port @ 1.., Some(host)) = (args.gossip_port, args.host_ip) else {
            // This task keeps the state channel open. The announcer treats a closed channel as a crashed thread.
            tasks.spawn(async move {
                let reason = "spec.speakers.ports.gossip is 0 or HOST_IP is not set";
                channels.state.send_replace(MembershipState::Disabled(reason.into()));
                channels.med_counter.stop_learning();
                channels.state.closed().await;
            });
            return Ok(Self { thread: None, stop, superseded });
        };
        let driver = Driver {
            node: args.node(),
            listen: wildcard_address(),
            host,
            port,
            namespace: args.namespace.clone(),
            keys: args.membership_keys.clone(),
            metrics,
            channels,
        };
        let thread = driver.start().context("cannot start the membership thread")?;
        Ok(Self { thread: Some(thread), stop, superseded })
    }

    /// Stops the thread. It announces a graceful leave unless another speaker of this node has taken over.
    pub(crate) fn stop(self, ending: Ending) {
        if ending == Ending::Superseded {
            self.superseded.cancel();
        }
        self.stop.cancel();
        // A graceful leave is one datagram, so the thread ends at once.
        if self.thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the membership thread panicked");
        }
    }
}
