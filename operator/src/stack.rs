//! The stack controller: reconciles the LoadBalancerStack and the configuration objects.
//!
//! One task owns all of its state. It reconciles after a relevant watch event, at the stack's interval, and at
//! deadlines that an earlier reconcile set. The decisions are in `operator_core::stack`.

mod apply;
mod cache;
mod controller;
mod definitions;
mod observe;
mod obstacles;
mod own_pod;
mod report;
mod source;
mod watch;
mod write;

use crate::context::{Context, Links};
use crate::stack::controller::Controller;
use crate::stack::watch::Watches;
use crate::watch::SharedWatches;
use anyhow::Context as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use tracing::Instrument as _;

/// The delay after a watch event, so that a burst of changes causes one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(20);

/// Runs until shutdown. Fails only if a watch ends.
pub(crate) async fn run(context: Context, links: Arc<Links>, shared: SharedWatches) -> anyhow::Result<()> {
    let (watches, mut events) = Watches::start(context.client.clone(), context.namespace.clone(), shared);
    let mut holdings = links.holdings.subscribe();
    let mut fast_failover = links.fast_failover.subscribe();
    let shutdown = context.shutdown.clone();
    let durations = context.metrics.stack.reconcile_seconds.clone();
    let mut controller = Controller::new(context, links, watches);
    let mut schedule = Schedule::new(controller.interval());
    // The span of the next reconcile. It starts with the first event that triggers it.
    let mut span = None;
    loop {
        tokio::select! {
            // Events come before the timer, so that a reconcile starts from the latest state.
            biased;
            () = shutdown.cancelled() => return Ok(()),
            error = controller.watches.ended() => return Err(error),
            event = events.recv() => {
                if controller.cache.update(event.context("the watches of the stack controller ended")?) {
                    span.get_or_insert_with(reconcile_span);
                    schedule.debounce();
                }
                continue;
            }
            changed = holdings.changed() => {
                changed?;
                span.get_or_insert_with(reconcile_span);
                schedule.debounce();
                continue;
            }
            changed = fast_failover.changed() => {
                changed?;
                schedule.debounce();
                continue;
            }
            () = sleep_until(schedule.next) => {}
        }
        if !controller.is_synced() {
            schedule.idle(None, controller.interval());
            continue;
        }
        if schedule.take_interval() {
            controller.forget();
        }
        let started = Instant::now();
        let wake = controller.reconcile().instrument(span.take().unwrap_or_else(reconcile_span)).await;
        durations.observe(started.elapsed().as_secs_f64());
        schedule.idle(wake.0, controller.interval());
    }
}

/// Starts the trace of one reconcile. The field `stack` is set once the active stack is known.
fn reconcile_span() -> tracing::Span {
    tracing::info_span!(target: runtime::telemetry::TRACED, parent: None, "reconcile", stack = tracing::field::Empty)
}

/// The times of the next reconcile and of the next full resync.
struct Schedule {
    next: Instant,
    interval_ends: Instant,
}

impl Schedule {
    fn new(interval: Duration) -> Self {
        let now = Instant::now();
        Self { next: now, interval_ends: now + jittered(interval) }
    }

    /// Schedules a reconcile within [`DEBOUNCE`].
    fn debounce(&mut self) {
        self.next = self.next.min(Instant::now() + DEBOUNCE);
    }

    /// Schedules the next reconcile for `wake` or for the end of the interval, whichever is earlier.
    fn idle(&mut self, wake: Option<Instant>, interval: Duration) {
        // A shorter interval takes effect immediately.
        self.interval_ends = self.interval_ends.min(Instant::now() + jittered(interval));
        self.next = wake.map_or(self.interval_ends, |wake| wake.min(self.interval_ends));
    }

    /// Returns true once when the interval has passed.
    fn take_interval(&mut self) -> bool {
        let now = Instant::now();
        let has_passed = self.interval_ends <= now;
        if has_passed {
            // The next call of `idle` sets the real value.
            self.interval_ends = now + Duration::from_secs(86_400 * 365);
        }
        has_passed
    }
}

/// Adds up to 10%, so that many clusters do not resync at the same time.
fn jittered(interval: Duration) -> Duration {
    interval.mul_f64(1.0 + rand::random::<f64>() / 10.0)
}

#[cfg(test)]
mod tests;
