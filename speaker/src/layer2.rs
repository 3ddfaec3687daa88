//! The IO side of layer 2. It has three parts, each on a different thread, so that none can delay the others:
//!
//! - `announcer` computes which addresses this node answers for. It runs on the main thread.
//! - `driver` runs one ARP/NDP responder per interface and applies the announcer's plan.
//! - `membership` exchanges heartbeats and gossip with the other speakers, and reports which of them are alive.

pub(crate) mod announcer;
pub(crate) mod driver;

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;
use runtime::health::{Health, Part};
use runtime::memory;
use speaker_core::view::NodeName;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{self, Instant};
use tokio_util::sync::CancellationToken;

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::fitness::Assessments;
use crate::handover::shutdown::Ending;
use crate::host;
use crate::med_counter::SharedCounter;
use crate::membership::{self, MembershipMetrics, MembershipState};
use announcer::{Announcer, Decision, Takeovers};
use driver::{Driver, Layer2Metrics, StartError};

/// The announcer and the responder thread each reset a watchdog every second. After this long without a reset, the
/// liveness probe fails and the container is restarted.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(20);

/// The responder thread. It answers for nothing until [`start`] connects it to the announcer.
pub(crate) struct Responders(Driver, driver::Reports);

impl Responders {
    /// Starts the thread. Fails without the `NET_RAW` capability.
    pub(crate) fn start(args: &Args, metrics: Arc<Layer2Metrics>, health: &Health) -> Result<Self, StartError> {
        // The jitter seed differs between nodes and is the same after a restart.
        let mut seed = DefaultHasher::new();
        args.node_name.hash(&mut seed);
        let watchdog = health.liveness.watchdog("answering", WATCHDOG_TIMEOUT);
        let (driver, reports) = Driver::start(seed.finish(), metrics, watchdog)?;
        Ok(Self(driver, reports))
    }
}

/// The connections of layer 2 to the rest of the speaker.
pub(crate) struct Setup<'a> {
    pub(crate) responders: Responders,
    pub(crate) host: &'a host::Watches,
    pub(crate) assessments: Assessments,
    /// True once this node leaves.
    pub(crate) leaving: watch::Receiver<bool>,
    pub(crate) med_counter: SharedCounter,
    pub(crate) api_server: watch::Receiver<LocalServer>,
    pub(crate) api_servers_not_ready: watch::Sender<BTreeSet<NodeName>>,
    pub(crate) health: &'a Health,
    /// Set once the announcer has a snapshot.
    pub(crate) watches_ready: Part,
    /// Set once the responders have applied the first plan.
    pub(crate) responders_ready: Part,
    pub(crate) takeovers: Takeovers,
    pub(crate) membership_metrics: Arc<MembershipMetrics>,
}

/// The handle of layer 2.
pub(crate) struct Layer2 {
    /// The caller runs the announcer. Dropping it stops all responders.
    pub(crate) announcer: Announcer,
    pub(crate) membership: MembershipThread,
    pub(crate) decisions: watch::Receiver<Arc<Decision>>,
    /// True once a leaving node has released all its addresses.
    pub(crate) released: watch::Receiver<bool>,
}

/// Starts membership, and connects the announcer to it and to the responders.
pub(crate) fn start(tasks: &mut JoinSet<()>, args: &Args, setup: Setup<'_>) -> anyhow::Result<Layer2> {
    let Responders(driver, driver::Reports { events, first_plan_applied }) = setup.responders;
    let (input_tx, input) = watch::channel(None);
    let (beats_tx, beats) = watch::channel(Instant::now());
    let (state_tx, state) = watch::channel(MembershipState::default());
    let (inherited_tx, inherited) = watch::channel([].into());
    let (answered_tx, answered) = watch::channel([].into());
    let (stop, superseded) = (CancellationToken::new(), CancellationToken::new());
    let channels = membership::Channels {
        input,
        beats,
        state: state_tx,
        inherited: inherited_tx,
        answered,
        med_counter: setup.med_counter,
        stop,
        superseded,
    };
    let membership = MembershipThread::start(tasks, args, channels, setup.membership_metrics)?;

    let (decisions_tx, decisions) = watch::channel(Arc::new(Decision::nothing(args.node())));
    let (released_tx, released) = watch::channel(false);
    let inputs = announcer::Inputs {
        assessments: setup.assessments,
        links: setup.host.links.clone(),
        api_server: setup.api_server,
        host: setup.host.settings.clone(),
        membership: state,
        leaving: setup.leaving,
        events,
        inherited,
    };
    let outputs = announcer::Outputs {
        decisions: decisions_tx,
        gone: released_tx,
        watches: setup.watches_ready,
        readiness: setup.health.readiness.clone(),
        watchdog: setup.health.liveness.watchdog("deciding", WATCHDOG_TIMEOUT),
        beats: beats_tx,
        takeovers: setup.takeovers,
        membership_config: input_tx,
        answered: answered_tx,
        api_servers_not_ready: setup.api_servers_not_ready,
    };
    let announcer = Announcer::new(args.node(), driver, inputs, outputs);

    let responders_ready = setup.responders_ready;
    tasks.spawn(async move {
        if first_plan_applied.await.is_ok() {
            responders_ready.set();
        }
    });
    tasks.spawn(trim_memory(decisions.clone()));
    Ok(Layer2 { announcer, membership, decisions, released })
}

/// Returns freed memory to the system after decisions. Each decision is built while the previous one still exists, and
/// with 10,000 Services each takes a megabyte.
async fn trim_memory(mut decisions: watch::Receiver<Arc<Decision>>) {
    while decisions.changed().await.is_ok() {
        time::sleep(memory::TRIM_DELAY).await;
        memory::trim();
    }
}

/// The handle of the membership thread.
pub(crate) struct MembershipThread {
    /// `None` if gossip is disabled.
    thread: Option<JoinHandle<()>>,
    stop: CancellationToken,
    superseded: CancellationToken,
}

impl MembershipThread {
    /// Starts the thread, if a gossip port and the host's address are set.
    fn start(
        tasks: &mut JoinSet<()>,
        args: &Args,
        channels: membership::Channels,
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
        let driver = membership::Driver {
            node: args.node(),
            listen: membership::wildcard_address(),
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
