//! Allows writes only while this replica holds the Lease, by the monotonic clock, and tracks the writes in flight.
//!
//! Every write except those of the Lease and of `dead_pods` goes through [`Fence::send`] or [`Fence::report`]. After each
//! [`WRITE_TIMEOUT`] without a response, the fence checks the Lease again, up to [`LONGEST_WRITE`]. An abandoned write
//! may still take effect, so it counts as in flight until the Lease that last allowed it has expired.
//!
//! After HTTP 429, all writes wait for the `Retry-After` period. At shutdown, the fence refuses new writes.

use crate::leader::{LONGEST_WRITE, LeaseTimes, WRITE_TIMEOUT};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

/// The guard for all writes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Fence {
    pub(crate) times: LeaseTimes,
    base: Instant,
    /// Writes are allowed until this many milliseconds after `base`. 0 means that this replica does not lead.
    until: Arc<AtomicU64>,
    traffic: Arc<watch::Sender<Traffic>>,
}

/// Why a write has no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FenceError {
    /// The request was not sent, because this replica does not lead or is shutting down.
    #[error("not written, because this replica is no longer the leader")]
    NotLeading,
    /// The request was sent and may have taken effect.
    #[error("the API server did not answer in time")]
    TimedOut,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestKind {
    /// Changes the cluster.
    Change,
    /// Records a change that was already made: an event or the ledger.
    Report,
}

/// The requests that the fence admits.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Gate {
    #[default]
    Open,
    /// Only reports.
    Closing,
    Shut,
}

/// The state of the gate and the requests in flight.
#[derive(Default)]
struct Traffic {
    gate: Gate,
    changing: usize,
    reporting: usize,
    /// Until when an abandoned request may still take effect.
    unanswered_until: Option<Instant>,
    /// The end of the latest `Retry-After` period.
    throttled_until: Option<Instant>,
}

impl Traffic {
    fn count(&mut self, kind: RequestKind) -> &mut usize {
        match kind {
            RequestKind::Change => &mut self.changing,
            RequestKind::Report => &mut self.reporting,
        }
    }

    fn lets_through(&self, kind: RequestKind) -> bool {
        match self.gate {
            Gate::Open => true,
            Gate::Closing => kind == RequestKind::Report,
            Gate::Shut => false,
        }
    }
}

impl Fence {
    /// Creates a fence that admits nothing until the Lease is acquired.
    pub(crate) fn with_times(times: LeaseTimes) -> Self {
        let traffic = Arc::new(watch::Sender::new(Traffic::default()));
        Self { times, base: Instant::now(), until: Arc::new(AtomicU64::new(0)), traffic }
    }

    /// Whether the Lease is ours. Writes must use [`Fence::send`] instead, so that shutdown waits for them.
    pub(crate) fn is_held(&self) -> bool {
        !self.left().is_zero()
    }

    /// How much longer writes are allowed without a renewal.
    pub(super) fn left(&self) -> Duration {
        let now = u64::try_from(self.base.elapsed().as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(self.until.load(Ordering::Acquire).saturating_sub(now))
    }

    /// Sends a write if the fence allows it, and waits for the response.
    pub(crate) async fn send<T>(&self, request: impl Future<Output = T>) -> Result<T, FenceError> {
        self.pass(RequestKind::Change, request).await
    }

    /// Like [`Fence::send`], for a record of an earlier change. Reports are allowed until the last step of shutdown.
    pub(crate) async fn report<T>(&self, request: impl Future<Output = T>) -> Result<T, FenceError> {
        self.pass(RequestKind::Report, request).await
    }

    async fn pass<T>(&self, kind: RequestKind, request: impl Future<Output = T>) -> Result<T, FenceError> {
        self.wait_while_throttled(kind).await;
        let mut in_flight = self.admit(kind).ok_or(FenceError::NotLeading)?;
        let (mut request, sent) = (pin!(request), in_flight.allowed);
        loop {
            if let Ok(answer) = timeout(WRITE_TIMEOUT, &mut request).await {
                in_flight.is_answered = true;
                return Ok(answer);
            }
            if !self.is_held() || sent.elapsed() >= LONGEST_WRITE {
                return Err(FenceError::TimedOut);
            }
            in_flight.allowed = Instant::now();
        }
    }

    /// Delays all writes by `pause`.
    pub(crate) fn throttle(&self, pause: Duration) {
        let until = Some(Instant::now() + pause);
        self.traffic.send_modify(|traffic| traffic.throttled_until = traffic.throttled_until.max(until));
    }

    /// Waits until the `Retry-After` period is over or the gate refuses this kind of request.
    async fn wait_while_throttled(&self, kind: RequestKind) {
        let mut traffic = self.traffic.subscribe();
        loop {
            let until = traffic.borrow().throttled_until.filter(|until| *until > Instant::now());
            let Some(until) = until else { return };
            if timeout_at(until, traffic.wait_for(|traffic| !traffic.lets_through(kind))).await.is_ok() {
                return;
            }
        }
    }

    fn admit(&self, kind: RequestKind) -> Option<InFlight> {
        let mut is_admitted = false;
        self.traffic.send_if_modified(|traffic| {
            is_admitted = self.is_held() && traffic.lets_through(kind);
            *traffic.count(kind) += usize::from(is_admitted);
            // Waiters care only about requests that end.
            false
        });
        is_admitted.then(|| InFlight { fence: self.clone(), kind, allowed: Instant::now(), is_answered: false })
    }

    /// Refuses further changes, but still admits reports.
    pub(crate) fn close(&self) {
        self.traffic.send_modify(|traffic| traffic.gate = Gate::Closing);
    }

    /// Refuses all further requests.
    pub(crate) fn shut(&self) {
        self.traffic.send_modify(|traffic| traffic.gate = Gate::Shut);
    }

    /// Waits until no change can still take effect.
    pub(crate) async fn changes_ended(&self) {
        self.ended(|traffic| traffic.changing == 0).await;
    }

    /// Waits until no change or report can still take effect.
    pub(crate) async fn all_ended(&self) {
        self.ended(|traffic| traffic.changing == 0 && traffic.reporting == 0).await;
    }

    async fn ended(&self, is_quiet: impl Fn(&Traffic) -> bool) {
        let mut traffic = self.traffic.subscribe();
        loop {
            // This cannot fail, because `self` holds the sender.
            let unanswered = traffic.wait_for(&is_quiet).await.ok().and_then(|traffic| traffic.unanswered_until);
            match unanswered.filter(|until| *until > Instant::now()) {
                Some(until) => sleep_until(until).await,
                None => return,
            }
        }
    }

    /// Records a renewal of the Lease. `sent` is the time of the request, not of the response.
    pub(super) fn extend(&self, sent: Instant) {
        let until = (sent + self.times.renew_deadline).saturating_duration_since(self.base).as_millis();
        self.until.store(u64::try_from(until).unwrap_or(u64::MAX), Ordering::Release);
    }

    pub(super) fn drop_now(&self) {
        self.until.store(0, Ordering::Release);
    }
}

/// Counts one request as in flight until it is dropped.
struct InFlight {
    fence: Fence,
    kind: RequestKind,
    /// When the fence last allowed it.
    allowed: Instant,
    is_answered: bool,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.fence.traffic.send_modify(|traffic| {
            *traffic.count(self.kind) -= 1;
            if !self.is_answered {
                traffic.unanswered_until = traffic.unanswered_until.max(Some(self.allowed + self.fence.times.duration));
            }
        });
    }
}

#[cfg(test)]
mod tests;
