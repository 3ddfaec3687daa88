//! Sends status patches through the fence, up to [`MAX_IN_FLIGHT`] at a time.
//!
//! Each patch carries the `resourceVersion` on which it was decided. After a conflict the Service is read again, so
//! that the controller can decide again. The controller starts at most one write per Service.

use crate::context::Context;
use crate::leader::{FenceError, WRITE_TIMEOUT};
use crate::service::burst::Burst;
use crate::service::record::{Record, Write};
use crate::service::status::Change;
use api_client::error::chain;
use crds::names::field_manager::OPERATOR_STATUS;
use kube::Api;
use kube::api::{Patch, PatchParams};
use operator_core::address::ServiceKey;
use operator_core::address::input::view::ServiceView;
use pauses::Backoff;
use runtime::telemetry::TRACED;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tracing::{Instrument as _, Span, info_span};

/// Enough concurrent writes to hide the round trip, and few enough to leave the API server room for other clients.
pub(super) const MAX_IN_FLIGHT: usize = 32;
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), longest: Duration::from_secs(30) };

/// The result of a write.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The write succeeded. Holds the updated Service.
    Written(Box<ServiceView>),
    /// The Service changed first. Holds its current version.
    Conflict(Box<ServiceView>),
    Gone,
    /// The write failed or its result is unknown. The backoff has already passed.
    Failed,
}

#[derive(Debug, thiserror::Error)]
enum WriteError {
    #[error(transparent)]
    Fence(#[from] FenceError),
    #[error("{}", chain(.0))]
    Api(kube::Error),
}

/// A change to the status of a Service, decided on its `resourceVersion`.
struct Request {
    key: ServiceKey,
    change: Change,
    version: String,
}

/// The writes in flight.
pub(super) struct StatusWriter {
    context: Context,
    permits: Arc<Semaphore>,
    tasks: JoinSet<(ServiceKey, Outcome)>,
    pub(super) burst: Burst,
}

impl StatusWriter {
    pub(super) fn new(context: Context) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        Self { context, permits, tasks: JoinSet::new(), burst: Burst::default() }
    }

    /// Counts the writes that have started and not yet been collected, including those that wait.
    pub(super) fn pending(&self) -> usize {
        self.tasks.len()
    }

    pub(super) fn start(&mut self, key: &ServiceKey, record: &mut Record, write: Write) {
        let request = Request { key: key.clone(), change: write.change.clone(), version: record.version.clone() };
        record.in_flight = Some(write);
        let parent = record.requested.as_ref().map_or_else(|| allocate_span(key), |(_, span)| span.clone());
        let span = info_span!(target: TRACED, parent: &parent, "write", service = %key);
        let task = write_status(self.context.clone(), self.permits.clone(), request, record.failures);
        self.tasks.spawn(task.instrument(span));
    }

    /// Waits for the next write to end. Returns `None` if there is none.
    pub(super) async fn next(&mut self) -> Option<(ServiceKey, Outcome)> {
        loop {
            match self.tasks.join_next().await? {
                Ok(result) => return Some(result),
                Err(panic) => tracing::error!(%panic, "a status write panicked"),
            }
        }
    }

    /// Accounts for a successful write.
    pub(super) fn succeeded(&mut self, record: &mut Record, write: Option<&Write>) {
        if write.is_some_and(|write| write.change.addresses.is_some()) {
            self.burst.note(Instant::now());
        }
        record.failures = 0;
        record.yielded = None;
        if let Some((since, _span)) = record.requested.take() {
            self.context.metrics.services.latency.observe(since.elapsed().as_secs_f64());
        }
    }
}

/// Starts the trace of one allocation, from the watch event to the write.
pub(super) fn allocate_span(key: &ServiceKey) -> Span {
    info_span!(target: TRACED, parent: None, "allocate", service = %key)
}

/// Sends `request`. After a failure, waits out a backoff that grows with the number of earlier `failures`.
async fn write_status(
    context: Context,
    permits: Arc<Semaphore>,
    request: Request,
    failures: u32,
) -> (ServiceKey, Outcome) {
    let permit = permits.acquire().await;
    // Thousands of writes can wait for a permit. The box keeps the patch and the HTTP exchange out of their tasks.
    let result = Box::pin(send(&context, &request)).await;
    drop(permit);
    let key = request.key;
    let error = match result {
        Ok(outcome) => return (key, outcome),
        // The next leader decides again.
        Err(WriteError::Fence(FenceError::NotLeading)) if context.shutdown.is_cancelled() => {
            return (key, Outcome::Failed);
        }
        Err(error) => error,
    };
    context.metrics.services.update_errors.inc();
    tracing::warn!(service = %key, %error, "cannot write the Service's status; retrying");
    // After HTTP 429 the fence delays all writes together.
    if !matches!(&error, WriteError::Api(kube::Error::Api(status)) if status.code == 429) {
        context.shutdown.run_until_cancelled(sleep(BACKOFF.nth(failures))).await;
    }
    (key, Outcome::Failed)
}

async fn send(context: &Context, Request { key, change, version }: &Request) -> Result<Outcome, WriteError> {
    let api: Api<ServiceView> = Api::namespaced(context.client.clone(), key.namespace());
    let params = PatchParams { field_manager: Some(OPERATOR_STATUS.to_owned()), ..PatchParams::default() };
    let patch = Patch::Strategic(change.patch(key, version));
    match context.fence.send(api.patch_status(key.name(), &params, &patch)).await? {
        Ok(view) => {
            context.metrics.services.updates.inc();
            Ok(Outcome::Written(Box::new(view)))
        }
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Outcome::Gone),
        Err(kube::Error::Api(status)) if status.code == 409 => {
            context.metrics.services.conflicts.inc();
            let read = timeout(WRITE_TIMEOUT, api.get_opt(key.name())).await;
            let current = read.map_err(|_| FenceError::TimedOut)?.map_err(WriteError::Api)?;
            Ok(current.map_or(Outcome::Gone, |view| Outcome::Conflict(Box::new(view))))
        }
        Err(error) => Err(WriteError::Api(error)),
    }
}
