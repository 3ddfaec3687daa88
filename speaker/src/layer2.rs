//! The IO side of layer 2. It has three parts, each on a different thread, so that none can delay the others:
//!
//! - `announcer` computes which addresses this node answers for. It runs on the main thread.
//! - `driver` runs one ARP/NDP responder per interface and applies the announcer's plan.
//! - `membership` exchanges heartbeats and gossip with the other speakers, and reports which of them are alive.

pub(crate) mod announcer;
pub(crate) mod driver;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use runtime::health::{Health, Part};
use runtime::memory;
use speaker_core::nodes::Members;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{self, Instant};
use tokio_util::sync::CancellationToken;

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::fitness::Assessments;
use crate::host;
use crate::med_counter::SharedCounter;
use crate::membership::thread::MembershipThread;
use crate::membership::{self, MembershipMetrics};
use announcer::{Announcer, AnnouncerMetrics, Decision, Passes};
use driver::{Driver, Layer2Metrics, StartError};

/// The announcer and the responder thread each reset a watchdog every second. After this long without a reset, the
/// liveness probe fails and the container is restarted.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(20);

/// The responder thread. It answers for nothing until [`start`] connects it to the announcer.
pub(crate) struct Responders(Driver, driver::Events);

impl Responders {
    /// Starts the thread, which sets `ready` once the first plan is applied. Fails without the `NET_RAW` capability.
    pub(crate) fn start(
        args: &Args,
        metrics: Arc<Layer2Metrics>,
        health: &Health,
        ready: Part,
    ) -> Result<Self, StartError> {
        // The jitter seed differs between nodes and is the same after a restart.
        let mut seed = DefaultHasher::new();
        args.node_name.hash(&mut seed);
        let watchdog = health.liveness.watchdog("answering", WATCHDOG_TIMEOUT);
        let (driver, events) = Driver::start(seed.finish(), metrics, watchdog, ready)?;
        Ok(Self(driver, events))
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
    pub(crate) members: watch::Sender<Option<Arc<Members>>>,
    pub(crate) health: &'a Health,
    /// Set once the announcer has a snapshot.
    pub(crate) watches_ready: Part,
    pub(crate) metrics: AnnouncerMetrics,
    pub(crate) membership_metrics: Arc<MembershipMetrics>,
}

/// The handle of layer 2.
pub(crate) struct Layer2 {
    /// The caller runs the announcer. Dropping it stops all responders.
    pub(crate) announcer: Announcer,
    pub(crate) membership: MembershipThread,
    pub(crate) decisions: watch::Receiver<Arc<Decision>>,
    pub(crate) passes: Passes,
    /// True once a leaving node has released all its addresses.
    pub(crate) released: watch::Receiver<bool>,
}

/// Starts membership, and connects the announcer to it and to the responders.
pub(crate) fn start(tasks: &mut JoinSet<()>, args: &Args, setup: Setup<'_>) -> anyhow::Result<Layer2> {
    let Responders(driver, events) = setup.responders;
    let outputs = announcer::Outputs {
        decisions: watch::Sender::new(Arc::new(Decision::nothing(args.node()))),
        gone: watch::Sender::new(false),
        watches: setup.watches_ready,
        readiness: setup.health.readiness.clone(),
        watchdog: setup.health.liveness.watchdog("deciding", WATCHDOG_TIMEOUT),
        beats: watch::Sender::new(Instant::now()),
        metrics: setup.metrics,
        passes: watch::Sender::default(),
        membership_config: watch::Sender::default(),
        answered: watch::Sender::default(),
        members: setup.members,
    };
    let channels = membership::Channels {
        input: outputs.membership_config.subscribe(),
        links: setup.host.links.clone(),
        beats: outputs.beats.subscribe(),
        state: watch::Sender::default(),
        inherited: watch::Sender::default(),
        answered: outputs.answered.subscribe(),
        med_counter: setup.med_counter,
        stop: CancellationToken::new(),
        superseded: CancellationToken::new(),
    };
    let inputs = announcer::Inputs {
        assessments: setup.assessments,
        links: setup.host.links.clone(),
        api_server: setup.api_server,
        host: setup.host.settings.clone(),
        membership: channels.state.subscribe(),
        leaving: setup.leaving,
        events,
        inherited: channels.inherited.subscribe(),
    };
    let (decisions, passes, released) =
        (outputs.decisions.subscribe(), outputs.passes.subscribe(), outputs.gone.subscribe());
    let membership = MembershipThread::start(tasks, args, channels, setup.membership_metrics)?;
    let announcer = Announcer::new(args.node(), driver, inputs, outputs);
    tasks.spawn(trim_memory(passes.clone()));
    Ok(Layer2 { announcer, membership, decisions, passes, released })
}

/// Returns freed memory to the system after passes. A pass over 10,000 Services needs megabytes for a moment.
async fn trim_memory(mut passes: Passes) {
    while passes.changed().await.is_ok() {
        time::sleep(memory::TRIM_DELAY).await;
        memory::trim();
    }
}
