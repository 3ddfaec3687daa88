//! Leader election with a Lease (KEP-589), so that only one replica writes at a time.
//!
//! A replica takes the Lease only if its holder released it, or if the replica has seen it unchanged for its whole
//! duration. Every write goes through the [`Fence`], which closes before the Lease can expire. A leader that fails to
//! renew in time ends its term.
//!
//! A renewal is a single request, and a slow response counts like a fast one: an API server that is busy with thousands
//! of Services must not cost the operator its Lease. At shutdown, the operator does not wait for a pending renewal.
//! Each write of the Lease carries a `resourceVersion`, so a late one fails.
//!
//! A Lease that is older than our last claim means that the API server was restored from a backup. The caches may then
//! hold state that no longer exists, so the term ends too.

use crate::leader::election::{Election, Step};
use crate::log_limit::LogLimit;
use anyhow::{Context as _, bail, ensure};
use api_client::error::chain;
use crds::names::object::OPERATOR_LEASE;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use kube::Api;
use kube::api::PostParams;
use operator_core::operator::is_newer;
use runtime::hedge::hedged;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

mod election;
mod fence;
mod times;

pub(crate) use fence::{Fence, FenceError};
pub(crate) use times::LeaseTimes;
pub use times::{LEASE_SECONDS, RENEWALS_PER_LEASE};

/// The pause after a failed renewal.
const RETRY_PERIOD: Duration = Duration::from_millis(250);
/// How often a waiting replica reads the Lease. It is short so that a released Lease is taken quickly.
pub(crate) const POLL_PERIOD: Duration = Duration::from_millis(500);
/// How long a write may stay open after the fence last allowed it. It must end before the Lease expires.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a write may take while the Lease is being renewed. An admission webhook that fails open delays each write
/// by its timeout, which is 10 s by default.
pub(crate) const LONGEST_WRITE: Duration = Duration::from_secs(16);
/// How long releasing the Lease may take. Also bounds the wait for a claim that is in flight at shutdown.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(300);
/// Each attempt after the first reads the Lease again.
const RELEASE_ATTEMPTS: usize = 3;

/// One replica's side of the election.
pub(crate) struct Leader {
    api: Api<Lease>,
    identity: String,
    fence: Fence,
    election: Election,
    held: Option<Lease>,
    /// The `resourceVersion` of our last claim.
    claimed: Option<String>,
    /// The time of the last renewal before our latest claim.
    pub(crate) previous_renewal: Option<k8s_openapi::jiff::Timestamp>,
}

/// The result of an attempt to take or renew the Lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Leading,
    /// Another replica leads, or may lead.
    Waiting,
    /// The API server has gone back to a state before our last claim.
    Rewound,
}

impl Leader {
    /// `identity` must be unique for each process, including restarts of one pod.
    pub(crate) fn new(client: kube::Client, namespace: &str, identity: String, fence: Fence) -> Self {
        let election = Election::new(identity.clone(), fence.times.duration);
        Self {
            api: Api::namespaced(client, namespace),
            identity,
            fence,
            election,
            held: None,
            claimed: None,
            previous_renewal: None,
        }
    }

    /// Waits until this replica leads. Retries API errors, and fails only if `stop` is cancelled.
    pub(crate) async fn acquire(&mut self, stop: &CancellationToken) -> anyhow::Result<()> {
        let mut log_limit = LogLimit::default();
        loop {
            let attempted = self.attempt_until(stop).await;
            if stop.is_cancelled() && !matches!(attempted, Some(Ok(Role::Waiting))) {
                // The last attempt may have taken the Lease.
                self.release().await;
            }
            if stop.is_cancelled() {
                bail!("stopped while waiting to lead");
            }
            match attempted {
                Some(Ok(Role::Leading)) => return Ok(()),
                Some(Ok(Role::Waiting | Role::Rewound)) | None => {}
                Some(Err(error)) if log_limit.allows() => {
                    tracing::warn!(error = chain(error.as_ref()), "cannot read or claim the lease; retrying");
                }
                Some(Err(_)) => {}
            }
            tokio::select! {
                () = stop.cancelled() => bail!("stopped while waiting to lead"),
                () = sleep(POLL_PERIOD) => {}
            }
        }
    }

    /// Makes one attempt. Returns `None` if it is still pending shortly after `stop`, in which case it may yet succeed.
    async fn attempt_until(&mut self, stop: &CancellationToken) -> Option<anyhow::Result<Role>> {
        let mut attempt = pin!(self.attempt());
        tokio::select! {
            biased;
            attempted = &mut attempt => Some(attempted),
            () = stop.cancelled() => timeout(RELEASE_TIMEOUT, attempt).await.ok(),
        }
    }

    /// Renews the Lease until `stop` is cancelled.
    ///
    /// Fails if another replica leads or if no renewal has succeeded by the deadline.
    pub(crate) async fn keep(&mut self, stop: &CancellationToken) -> anyhow::Result<()> {
        let mut pause = self.until_renewal();
        loop {
            tokio::select! {
                () = stop.cancelled() => return Ok(()),
                () = sleep(pause) => {}
            }
            let renewed = tokio::select! {
                biased;
                () = stop.cancelled() => return Ok(()),
                renewed = self.renew() => renewed,
            };
            pause = match renewed {
                Ok(Role::Leading) => self.until_renewal(),
                Ok(Role::Waiting) => {
                    self.fence.drop_now();
                    bail!("another replica took the lease {OPERATOR_LEASE}");
                }
                Ok(Role::Rewound) => {
                    self.fence.drop_now();
                    bail!("the lease {OPERATOR_LEASE} is older than it was: the API server was restored from a backup");
                }
                Err(error) => {
                    tracing::warn!(error = chain(error.as_ref()), "cannot renew the lease; retrying");
                    RETRY_PERIOD
                }
            };
            if !self.fence.is_held() {
                bail!(
                    "the lease {OPERATOR_LEASE} could not be renewed for {} s",
                    self.fence.times.renew_deadline.as_secs()
                );
            }
        }
    }

    /// Releases the Lease so that the other replica leads immediately. No write may be in flight.
    pub(crate) async fn release(&mut self) {
        self.fence.drop_now();
        match timeout(RELEASE_TIMEOUT, self.clear_holder()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::info!(error = chain(&error), "cannot release the lease; leaving it to expire"),
            Err(_) => tracing::info!("releasing the lease timed out; leaving it to expire"),
        }
    }

    async fn clear_holder(&mut self) -> kube::Result<()> {
        for _ in 0..RELEASE_ATTEMPTS {
            let lease = match self.held.take() {
                Some(lease) => Some(lease),
                None => self.api.get_opt(OPERATOR_LEASE).await?.filter(|lease| self.is_ours(lease)),
            };
            let Some(mut lease) = lease else { return Ok(()) };
            let spec = lease.spec.get_or_insert_default();
            spec.holder_identity = Some(String::new());
            spec.lease_duration_seconds = Some(1);
            match self.api.replace(OPERATOR_LEASE, &PostParams::default(), &lease).await {
                Ok(_) => {
                    tracing::info!("released the lease");
                    return Ok(());
                }
                // Either an abandoned renewal of ours took effect, or another replica holds the Lease.
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn is_ours(&self, lease: &Lease) -> bool {
        lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_ref()) == Some(&self.identity)
    }

    /// Updates the version of the Lease that we know, and reads it only if that version is outdated.
    async fn renew(&mut self) -> anyhow::Result<Role> {
        let Some(mut lease) = self.held.clone() else { return self.attempt().await };
        let transitions = lease.spec.as_ref().and_then(|spec| spec.lease_transitions).unwrap_or_default();
        lease.spec = Some(self.claim(lease.spec.take(), transitions));
        let answer = timeout(self.write_timeout(), self.replace_hedged(&lease)).await;
        let (sent, written) = answer.context("renewing the lease timed out")?;
        match written {
            Ok(lease) => Ok(self.hold(lease, sent)),
            // The response to an earlier renewal was lost, another replica claimed the Lease, or it was deleted.
            Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => {
                self.held = None;
                self.attempt().await
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Writes the Lease, and returns the first answer with the time at which its request was sent.
    ///
    /// A late answer may be lost, or only delayed by an admission webhook. So a second request is sent in time, and the
    /// first one stays open. Both carry the same version, so at most one takes effect.
    async fn replace_hedged(&self, lease: &Lease) -> (Instant, kube::Result<Lease>) {
        let replace =
            || async { (Instant::now(), self.api.replace(OPERATOR_LEASE, &PostParams::default(), lease).await) };
        hedged(self.request_timeout(), 1, replace).await
    }

    /// A claim is worth waiting for until the fence closes or, if the Lease is not held yet, until a renewal is due.
    fn write_timeout(&self) -> Duration {
        if self.fence.is_held() { self.fence.left().max(WRITE_TIMEOUT) } else { self.fence.times.renew_window() }
    }

    /// The time until the next renewal. It counts from when the last one was sent, so a slow response shortens it.
    fn until_renewal(&self) -> Duration {
        self.fence.left().saturating_sub(self.fence.times.renew_window())
    }

    /// How long a Lease request may take while leaving time for another one before the fence closes.
    fn request_timeout(&self) -> Duration {
        self.fence.left().saturating_sub(WRITE_TIMEOUT).max(WRITE_TIMEOUT)
    }

    /// Reads the Lease, and claims it if the election allows that.
    async fn attempt(&mut self) -> anyhow::Result<Role> {
        let sent = Instant::now();
        let found = timeout(self.request_timeout(), self.api.get_opt(OPERATOR_LEASE))
            .await
            .context("reading the lease timed out")??;
        if found.as_ref().is_some_and(|lease| self.is_before_our_claim(lease)) {
            return Ok(Role::Rewound);
        }
        let when = (sent.into_std(), Instant::now().into_std());
        let step = self.election.step(found.as_ref().and_then(|lease| lease.spec.as_ref()), when);
        let Step::Take { transitions } = step else { return Ok(Role::Waiting) };
        let written = match found {
            None => {
                let lease = Lease {
                    metadata: ObjectMeta { name: Some(OPERATOR_LEASE.to_owned()), ..ObjectMeta::default() },
                    spec: Some(self.claim(None, transitions)),
                };
                timeout(self.write_timeout(), self.api.create(&PostParams::default(), &lease)).await
            }
            Some(mut lease) => {
                if !self.is_ours(&lease) {
                    self.previous_renewal = lease.spec.as_ref().and_then(|spec| Some(spec.renew_time.as_ref()?.0));
                }
                lease.spec = Some(self.claim(lease.spec.take(), transitions));
                timeout(self.write_timeout(), self.api.replace(OPERATOR_LEASE, &PostParams::default(), &lease)).await
            }
        };
        match written.context("writing the lease timed out")? {
            Ok(lease) => Ok(self.hold(lease, sent)),
            // Another replica wrote first.
            Err(kube::Error::Api(status)) if status.code == 409 => {
                ensure!(!self.fence.is_held(), "conflict while renewing");
                Ok(Role::Waiting)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Records that the claim sent at `sent` succeeded.
    fn hold(&mut self, lease: Lease, sent: Instant) -> Role {
        if self.is_before_our_claim(&lease) {
            return Role::Rewound;
        }
        self.claimed.clone_from(&lease.metadata.resource_version);
        self.held = Some(lease);
        self.fence.extend(sent);
        Role::Leading
    }

    fn is_before_our_claim(&self, lease: &Lease) -> bool {
        let versions = self.claimed.as_ref().zip(lease.metadata.resource_version.as_ref());
        versions.is_some_and(|(ours, found)| is_newer(ours, found) && !is_newer(found, ours))
    }

    fn claim(&self, former: Option<LeaseSpec>, transitions: i32) -> LeaseSpec {
        let now = MicroTime(k8s_openapi::jiff::Timestamp::now());
        let ours = former.as_ref().and_then(|spec| spec.holder_identity.as_deref()) == Some(&self.identity);
        let acquire_time = former.as_ref().filter(|_| ours).and_then(|spec| spec.acquire_time.clone());
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(self.fence.times.duration.as_secs()).ok(),
            acquire_time: acquire_time.or_else(|| Some(now.clone())),
            renew_time: Some(now),
            lease_transitions: Some(transitions),
            ..former.unwrap_or_default()
        }
    }
}

#[cfg(test)]
mod tests;
