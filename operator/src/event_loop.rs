//! Runs the core's `Operator` for one term: passes it the watch events and the responses, and carries out its outputs.

use crate::context::{Context, FastFailover};
use crate::statuses::StatusWriter;
use crate::watch::{Stores, Watches, snapshots};
use crate::{metrics, requests};
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _};
use k8s_openapi::jiff::Timestamp;
use operator_core::Operator;
use operator_core::operator::{Input, Output, Setup, Stage};
use operator_core::time::Now;
use runtime::{deadline, memory};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// The most watch events that are applied before one decision. Within a batch, the oldest Service is served first.
const BATCH: usize = 512;

struct EventLoop {
    context: Context,
    operator: Operator,
    watches: Watches,
    snapshots: BoxStream<'static, Input>,
    statuses: StatusWriter,
    /// The requests in flight.
    requests: JoinSet<Input>,
}

/// Runs until shutdown. Fails only if a watch ends or a task panics.
pub(crate) async fn run(
    context: Context,
    setup: Setup,
    stores: Stores,
    fast_failover: FastFailover,
) -> anyhow::Result<()> {
    let (watches, mut events) = Watches::start(&context);
    let snapshots = snapshots(&stores, &fast_failover);
    let (shutdown, statuses) = (context.shutdown.clone(), StatusWriter::new(context.clone()));
    let mut this = EventLoop {
        context,
        operator: Operator::new(setup, now()),
        watches,
        snapshots,
        statuses,
        requests: JoinSet::new(),
    };
    let (mut inputs, mut trim_at) = (Vec::new(), None);
    loop {
        this.advance(inputs.drain(..));
        tokio::select! {
            () = shutdown.cancelled() => break,
            error = this.watches.ended() => return Err(error),
            Some(snapshot) = this.snapshots.next() => inputs.push(snapshot),
            Some(response) = this.requests.join_next() => inputs.push(response?),
            _ = events.recv_many(&mut inputs, BATCH) => {
                trim_at.get_or_insert_with(|| Instant::now() + memory::TRIM_DELAY);
            }
            () = sleep_until(this.operator.poll_timeout().into()) => {}
            () = deadline::sleep_until(trim_at) => {
                trim_at = None;
                memory::trim();
            }
        }
    }

    // Each request has its own timeout.
    this.advance([Input::Shutdown]);
    while let Some(response) = this.requests.join_next().await {
        this.advance([response?]);
    }
    Ok(())
}

impl EventLoop {
    fn advance(&mut self, inputs: impl IntoIterator<Item = Input>) {
        let arrived = now();
        for input in inputs.into_iter().chain([Input::RoomForEvents(self.context.recorder.room())]) {
            self.operator.handle_input(input, arrived);
        }
        loop {
            let began = now();
            let stage = self.operator.advance(began);
            let ended = Instant::now().into_std();
            while let Some(output) = self.operator.poll_output() {
                self.carry_out(output);
            }
            let Some(stage) = stage else { return };
            self.operator.handle_cost(stage, ended - began.instant, ended);

            // A report may take a node out, which must not wait for the other stages that are due.
            if !matches!(stage, Stage::Paths | Stage::Allocate)
                && let Some(snapshot) = self.snapshots.next().now_or_never().flatten()
            {
                self.operator.handle_input(snapshot, now());
            }
        }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Request(caller, request, span) => {
                _ = self.requests.spawn(requests::send(self.context.clone(), caller, request, span));
            }
            Output::WriteStatus(write) => _ = self.requests.spawn(self.statuses.send(write)),
            Output::Watch(watched) => self.watches.add(watched),
            Output::Unwatch(watched) => self.watches.remove(watched),
            Output::Event(event) => self.context.recorder.publish(*event),
            Output::Measurement(measurement) => metrics::record(&self.context.metrics, *measurement),
            Output::Evaluated(_) => {}
        }
    }
}

fn now() -> Now {
    Now { instant: Instant::now().into_std(), wall: Timestamp::now() }
}

#[cfg(test)]
mod tests;
