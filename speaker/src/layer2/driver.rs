//! The layer-2 driver, which moves frames between each network interface and its `Responder`.
//!
//! All responders run on a dedicated thread with its own runtime, so that a busy watch cannot delay a reply. Each
//! interface has one task that owns its responder. The announcer publishes the latest [`Plan`] and receives events. An
//! interface that fails is retried without affecting the others.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use runtime::health::{Part, Watchdog};
use runtime::threads::request_short_time_slice;
use speaker_core::layer2::Output;
use speaker_core::layer2::announcer::{self as policy, InterfacePlan};
use speaker_core::view::InterfaceName;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time;
use tokio_util::task::AbortOnDropHandle;

use crate::host::packet_socket::PacketSocketError;
use interface::Interface;
use socket::TimedSocket;

mod interface;
mod metrics;
mod socket;
mod takeover;

pub(crate) use metrics::Layer2Metrics;
pub(crate) use takeover::Takeover;

/// The capacity of the event queue. Events are rare: one per hand-over or conflict. If the queue is full, further
/// events are dropped and counted, which is safe because the announcer recomputes its whole state anyway.
const EVENTS: usize = 1024;

/// How often the thread resets its watchdog and checks for panicked tasks.
const TICK: Duration = Duration::from_secs(1);

/// The policy's plan, with its trace.
#[derive(Debug, Clone, Default)]
pub(crate) struct Plan {
    pub(crate) desired: policy::Plan,
    /// The takeover trace, if this plan adds addresses. The first announcement ends it.
    pub(crate) takeover: Option<Arc<Takeover>>,
}

impl std::ops::Deref for Plan {
    type Target = policy::Plan;

    fn deref(&self) -> &policy::Plan {
        &self.desired
    }
}

/// A handle to the driver thread. Dropping it immediately stops answering on every interface.
#[derive(Debug)]
pub(crate) struct Driver {
    plan: Option<watch::Sender<Arc<Plan>>>,
    thread: Option<JoinHandle<()>>,
}

/// Why the driver could not be started.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StartError {
    #[error(transparent)]
    Capability(#[from] PacketSocketError),
    #[error("cannot start the layer-2 responder thread")]
    Thread(#[source] io::Error),
}

/// Events for the announcer: every responder output except `Send`, `Join`, `Leave` and `Dropped`, which the driver
/// handles itself. The channel closes when the thread ends.
pub(crate) type Events = mpsc::Receiver<(InterfaceName, Output)>;

impl Driver {
    /// Starts the thread. The seed spreads the refreshes of different nodes over time. `applied` is set once every
    /// interface has applied the first plan.
    pub(crate) fn start(
        seed: u64,
        metrics: Arc<Layer2Metrics>,
        watchdog: Watchdog,
        applied: Part,
    ) -> Result<(Self, Events), StartError> {
        crate::host::packet_socket::check_capability()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(StartError::Thread)?;
        let (plan, plans) = watch::channel(Arc::new(Plan::default()));
        let (events_in, events) = mpsc::channel(EVENTS);
        let supervisor = Supervisor { plans, events: events_in, metrics, seed, watchdog, running: BTreeMap::new() };
        let thread = std::thread::Builder::new()
            .name("layer2".to_owned())
            .spawn(move || {
                // This only improves latency, so a failure is ignored.
                let _refused = request_short_time_slice();
                runtime.block_on(supervisor.run(applied));
            })
            .map_err(StartError::Thread)?;
        Ok((Self { plan: Some(plan), thread: Some(thread) }, events))
    }

    /// Replaces the plan.
    pub(crate) fn apply(&self, plan: Arc<Plan>) {
        if let Some(sender) = &self.plan {
            sender.send_replace(plan);
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // The thread ends when the plan channel closes.
        drop(self.plan.take());
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the layer-2 responder thread panicked");
        }
    }
}

/// Keeps one task running for each interface in the plan.
struct Supervisor {
    plans: watch::Receiver<Arc<Plan>>,
    events: mpsc::Sender<(InterfaceName, Output)>,
    metrics: Arc<Layer2Metrics>,
    seed: u64,
    watchdog: Watchdog,
    running: BTreeMap<InterfaceName, Running>,
}

struct Running {
    index: u32,
    task: AbortOnDropHandle<()>,
}

impl Supervisor {
    async fn run(mut self, applied: Part) {
        let mut first = Some(applied);
        let mut tick = time::interval(TICK);
        loop {
            tokio::select! {
                changed = self.plans.changed() => {
                    if changed.is_err() { return }
                    let plan = Arc::clone(&self.plans.borrow_and_update());
                    let started = self.reconcile(&plan);
                    if let Some(applied) = first.take() {
                        // This waits only for local work: each task reports as soon as it has applied the plan.
                        for one in started {
                            let _ended_early = one.await;
                        }
                        applied.set();
                    }
                }
                _ = tick.tick() => {
                    self.watchdog.reset();
                    self.restart_panicked();
                }
            }
        }
    }

    /// Restarts finished tasks. A task only finishes by panicking, and its interface must keep answering.
    fn restart_panicked(&mut self) {
        let before = self.running.len();
        self.running.retain(|name, running| {
            let panicked = running.task.is_finished();
            if panicked {
                tracing::error!(interface = %name, "interface task panicked; restarting it");
            }
            !panicked
        });
        if self.running.len() < before {
            let plan = Arc::clone(&self.plans.borrow());
            let _applied = self.reconcile(&plan);
        }
    }

    fn reconcile(&mut self, plan: &Plan) -> Vec<oneshot::Receiver<()>> {
        self.running.retain(|name, running| {
            let stays = plan.interfaces.get(name).is_some_and(|wanted| wanted.index == running.index);
            if !stays {
                tracing::info!(interface = %name, "interface is gone");
            }
            stays
        });
        let new = plan.interfaces.iter().filter(|(name, _)| !self.running.contains_key(*name));
        let (running, started): (Vec<_>, Vec<_>) = new.map(|(name, wanted)| self.start(name, wanted)).unzip();
        self.running.extend(running);
        started
    }

    fn start(&self, name: &InterfaceName, plan: &InterfacePlan) -> ((InterfaceName, Running), oneshot::Receiver<()>) {
        let (applied, started) = oneshot::channel();
        let interface =
            Interface::new(name.clone(), plan.mac, self.seed, self.events.clone(), Arc::clone(&self.metrics));
        let (label, index) = (name.clone(), plan.index);
        let open = move || TimedSocket::open(label.as_str(), index);
        let task = AbortOnDropHandle::new(tokio::spawn(interface.run(open, self.plans.clone(), applied)));
        ((name.clone(), Running { index, task }), started)
    }
}

#[cfg(test)]
mod tests;
