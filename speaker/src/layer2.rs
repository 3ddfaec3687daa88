//! The IO side of layer 2. It has three parts, each on a different thread, so that none can delay the others:
//!
//! - `announcer` passes on the results of each election. It runs in the event loop.
//! - `driver` runs one ARP/NDP responder per interface and applies the announcer's plan.
//! - `membership` exchanges heartbeats and gossip with the other speakers, and reports which of them are alive.

pub(crate) mod announcer;
pub(crate) mod driver;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use runtime::health::{Health, Part};
use runtime::memory;
use speaker_core::membership::MembershipState;
use speaker_core::speaker::Inheritance;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time;
use tokio_util::sync::CancellationToken;

use crate::args::Args;
use crate::host::links::Links;
use crate::med_counter::SharedCounter;
use crate::membership::thread::MembershipThread;
use crate::membership::{self, MembershipMetrics};
use announcer::{Announcer, AnnouncerMetrics, Decision, Passes};
use driver::{Driver, Layer2Metrics, StartError};

/// The event loop and the responder thread each reset a watchdog every second. After this long without a reset, the
/// liveness probe fails and the container is restarted.
pub(crate) const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(20);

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
pub(crate) struct Setup {
    pub(crate) responders: Responders,
    pub(crate) links: watch::Receiver<Links>,
    pub(crate) med_counter: SharedCounter,
    /// Set with the first election that lets this node answer.
    pub(crate) watches_ready: Part,
    pub(crate) metrics: AnnouncerMetrics,
    pub(crate) membership_metrics: Arc<MembershipMetrics>,
}

/// The handle of layer 2.
pub(crate) struct Layer2 {
    pub(crate) announcer: Announcer,
    pub(crate) events: driver::Events,
    pub(crate) membership: MembershipThread,
    pub(crate) members: watch::Receiver<MembershipState>,
    pub(crate) inherited: watch::Receiver<Inheritance>,
    pub(crate) handed_over: watch::Receiver<bool>,
    pub(crate) decisions: watch::Receiver<Arc<Decision>>,
    pub(crate) passes: Passes,
    /// True once a leaving node has released all its addresses.
    pub(crate) released: watch::Receiver<bool>,
}

/// Starts membership, and connects the announcer to it and to the responders.
pub(crate) fn start(tasks: &mut JoinSet<()>, args: &Args, setup: Setup) -> anyhow::Result<Layer2> {
    let Responders(driver, events) = setup.responders;
    let outputs = announcer::Outputs::new(args.node(), setup.watches_ready, setup.metrics);
    let channels = membership::Channels {
        input: outputs.membership_config.subscribe(),
        links: setup.links,
        beats: outputs.beats.subscribe(),
        state: watch::Sender::default(),
        inherited: watch::Sender::default(),
        handed_over: watch::Sender::default(),
        answered: outputs.answered.subscribe(),
        history: outputs.history.subscribe(),
        med_counter: setup.med_counter,
        stop: CancellationToken::new(),
        superseded: CancellationToken::new(),
    };

    tasks.spawn(trim_memory(outputs.passes.subscribe()));
    Ok(Layer2 {
        events,
        members: channels.state.subscribe(),
        inherited: channels.inherited.subscribe(),
        handed_over: channels.handed_over.subscribe(),
        membership: MembershipThread::start(tasks, args, channels, setup.membership_metrics)?,
        decisions: outputs.decisions.subscribe(),
        passes: outputs.passes.subscribe(),
        released: outputs.gone.subscribe(),
        announcer: Announcer::new(driver, outputs),
    })
}

/// Returns freed memory to the system after passes. A pass over 10,000 Services needs megabytes for a moment.
async fn trim_memory(mut passes: Passes) {
    while passes.changed().await.is_ok() {
        time::sleep(memory::TRIM_DELAY).await;
        memory::trim();
    }
}
