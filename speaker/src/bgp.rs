//! The IO side of BGP: it runs one `speaker_core::bgp::Session` for each desired peer.
//!
//! The sessions have a thread of their own, so that a busy watch delays no keepalive. The speaker only connects and
//! never listens on port 179.

pub(crate) mod advertiser;
mod claims;
mod metrics;
mod other_speaker;
mod path;
pub(crate) mod report;
mod session;
mod supervisor;
#[cfg(test)]
mod tests;
mod transport;

use std::io;
use std::net::IpAddr;

use anyhow::Context;
pub(crate) use metrics::Metrics;
use report::SessionReport;
use runtime::health::Part;
use speaker_core::view::NodeName;
use supervisor::Supervisor;
pub(crate) use supervisor::{Desired, Stop};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::args::Args;
use crate::bfd;
use crate::cluster::snapshot::Snapshots;
use crate::handover::shutdown::Ending;
use advertiser::{Advertiser, PasswordGate, Shutdown};

/// The connections of BGP to the rest of the speaker.
pub(crate) struct Setup {
    pub(crate) passwords: PasswordGate,
    pub(crate) snapshots: Snapshots,
    /// True once this node leaves.
    pub(crate) leaving: watch::Receiver<bool>,
    /// Set once the routes are known.
    pub(crate) ready: Part,
    pub(crate) metrics: Metrics,
}

/// The handle of BGP.
pub(crate) struct Bgp {
    pub(crate) reports: advertiser::Reports,
    driver: Driver,
    /// Stops the driver once the node leaves.
    shutdown: JoinHandle<()>,
}

/// Starts the driver. The advertiser gives it its routes.
pub(crate) fn start(args: &Args, setup: Setup) -> anyhow::Result<(Bgp, Advertiser)> {
    let Setup { passwords, snapshots, leaving, ready, metrics } = setup;
    let outputs = advertiser::Outputs { desired: watch::Sender::default(), reports: watch::Sender::default(), ready };
    let driver = Driver::start(args.node(), &args.namespace, args.host_ip, metrics, outputs.desired.subscribe())
        .context("cannot start the BGP driver")?;

    let reports = outputs.reports.subscribe();
    let advertiser = Advertiser::new(args.node(), driver.sessions.clone(), outputs, passwords);
    let shutdown = Shutdown {
        pod: args.pod_name.clone(),
        snapshots,
        reports: reports.clone(),
        leaving,
        stop: driver.stop.clone(),
    };
    Ok((Bgp { reports, driver, shutdown: tokio::spawn(shutdown.run()) }, advertiser))
}

impl Bgp {
    /// Resolves when the BGP or BFD thread has panicked.
    pub(crate) async fn failed(&self) {
        self.driver.stop.closed().await;
        if self.driver.stop.borrow().is_some() {
            // The driver was stopped, and layer 2 may still be releasing its addresses.
            std::future::pending::<()>().await;
        }
    }

    /// Leaves the sessions to the next speaker of this node, or else drains and closes them.
    pub(crate) async fn stop(self, ending: Ending) -> anyhow::Result<()> {
        if ending == Ending::Superseded {
            self.driver.stop(Stop::Superseded).await;
        } else {
            self.shutdown.await?;
            self.driver.stop.closed().await;
        }
        Ok(())
    }
}

/// The running BGP and BFD threads.
#[derive(Debug)]
pub(crate) struct Driver {
    /// One status for each desired peer, sorted by name. The list is empty until the handover has been tried.
    sessions: watch::Receiver<Vec<SessionReport>>,
    stop: watch::Sender<Option<Stop>>,
}

impl Driver {
    /// Starts the threads, which touch nothing until `desired` is known. A handover stays within one `namespace`.
    fn start(
        node: NodeName,
        namespace: &str,
        host_ip: Option<IpAddr>,
        metrics: Metrics,
        desired: watch::Receiver<Desired>,
    ) -> io::Result<Self> {
        let (statuses, sessions) = watch::channel(Vec::new());
        let (stop, stop_receiver) = watch::channel(None);
        let (bfd, claims) = (bfd::Handle::start()?, claims::Claims::default());
        let shared = session::Shared { node, host_ip, bfd, reports: metrics.0, claims };
        let supervisor = Supervisor::new(namespace, shared, desired, stop_receiver, statuses);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::Builder::new().name("bgp".to_owned()).spawn(move || runtime.block_on(supervisor.run()))?;
        Ok(Self { sessions, stop })
    }

    /// Ends the sessions or leaves them to the next speaker, and waits until that is done.
    pub(crate) async fn stop(self, stop: Stop) {
        self.stop.send_replace(Some(stop));
        self.stop.closed().await;
    }
}
