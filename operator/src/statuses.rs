//! Sends the status patches of Services through the fence, up to [`MAX_IN_FLIGHT`] at a time.
//!
//! Each patch carries the `resourceVersion` on which it was decided. After a conflict the Service is read again, so
//! that the controller can decide again. The controller starts at most one write per Service.

use crate::context::Context;
use crate::leader::{FenceError, WRITE_TIMEOUT};
use api_client::error::chain;
use crds::names::field_manager::OPERATOR_STATUS;
use kube::Api;
use kube::api::{Patch, PatchParams};
use operator_core::address::input::view::ServiceView;
use operator_core::operator::{Input, MAX_IN_FLIGHT, StatusWrite, WriteResult};
use pauses::Backoff;
use runtime::telemetry::TRACED;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tracing::{Instrument as _, info_span};

const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), longest: Duration::from_secs(30) };

#[derive(Debug, thiserror::Error)]
enum WriteError {
    #[error(transparent)]
    Fence(#[from] FenceError),
    #[error("{}", chain(.0))]
    Api(kube::Error),
}

/// Cheap to clone, because thousands of writes can wait for a permit.
#[derive(Clone)]
pub(crate) struct StatusWriter(Arc<(Context, Semaphore)>);

impl StatusWriter {
    pub(crate) fn new(context: Context) -> Self {
        Self(Arc::new((context, Semaphore::new(MAX_IN_FLIGHT))))
    }

    pub(crate) fn send(&self, write: Box<StatusWrite>) -> impl Future<Output = Input> + use<> {
        let span = info_span!(target: TRACED, parent: &write.span, "write", service = %write.key);
        let Self(shared) = self.clone();
        async move { Input::StatusWritten(write.key.clone(), write_status(&shared.0, &shared.1, &write).await) }
            .instrument(span)
    }
}

/// After a failure, waits out a backoff that grows with the number of earlier failures.
async fn write_status(context: &Context, permits: &Semaphore, write: &StatusWrite) -> WriteResult {
    let permit = permits.acquire().await;
    // The box keeps the patch and the HTTP exchange out of the tasks that wait.
    let result = Box::pin(send(context, write)).await;
    drop(permit);
    let error = match result {
        Ok(outcome) => return outcome,
        // The next leader decides again.
        Err(WriteError::Fence(FenceError::NotLeading)) if context.shutdown.is_cancelled() => {
            return WriteResult::Failed;
        }
        Err(error) => error,
    };
    context.metrics.services.update_errors.inc();
    tracing::warn!(service = %write.key, %error, "cannot write the Service's status; retrying");
    // After HTTP 429 the fence delays all writes together.
    if !matches!(&error, WriteError::Api(kube::Error::Api(status)) if status.code == 429) {
        context.shutdown.run_until_cancelled(sleep(BACKOFF.nth(write.failures))).await;
    }
    WriteResult::Failed
}

async fn send(
    context: &Context,
    StatusWrite { key, change, version, .. }: &StatusWrite,
) -> Result<WriteResult, WriteError> {
    let api: Api<ServiceView> = Api::namespaced(context.client.clone(), key.namespace());
    let params = PatchParams { field_manager: Some(OPERATOR_STATUS.to_owned()), ..PatchParams::default() };
    let patch = Patch::Strategic(change.patch(key, version));
    match context.fence.send(api.patch_status(key.name(), &params, &patch)).await? {
        Ok(view) => {
            context.metrics.services.updates.inc();
            Ok(WriteResult::Written((&view).into()))
        }
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(WriteResult::Gone),
        Err(kube::Error::Api(status)) if status.code == 409 => {
            context.metrics.services.conflicts.inc();
            let read = timeout(WRITE_TIMEOUT, api.get_opt(key.name())).await;
            let current = read.map_err(|_| FenceError::TimedOut)?.map_err(WriteError::Api)?;
            Ok(current.map_or(WriteResult::Gone, |view| WriteResult::Conflict((&view).into())))
        }
        Err(error) => Err(WriteError::Api(error)),
    }
}

#[cfg(test)]
mod tests;
