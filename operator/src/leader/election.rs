//! Decides when a Lease may be taken. Has no IO and takes the time as an argument.
//!
//! Another replica's Lease is taken only after we have seen it unchanged for its whole duration. The wall clocks of
//! other machines are never trusted.

use k8s_openapi::api::coordination::v1::LeaseSpec;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use std::time::{Duration, Instant};

/// The next action on the Lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Another replica leads, or may still lead.
    Wait,
    /// Claim or renew the Lease.
    Take {
        /// The new `leaseTransitions`.
        transitions: i32,
    },
}

/// The fields of a Lease that change with every claim or renewal, and how long that claim is respected.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Record {
    holder: String,
    renewed: Option<MicroTime>,
    transitions: i32,
    respected: Duration,
}

/// Remembers the last observed Lease and when it changed.
pub(crate) struct Election {
    identity: String,
    duration: Duration,
    observed: Option<(Record, Instant)>,
}

impl Election {
    /// `duration` is how long another replica's Lease is respected after its last observed change.
    pub(crate) fn new(identity: String, duration: Duration) -> Self {
        Self { identity, duration, observed: None }
    }

    /// Evaluates the Lease, or its absence, as returned by a request with these send and response times.
    ///
    /// A change may be as recent as the response. An unchanged Lease proves only that it was unchanged at the send
    /// time.
    pub(crate) fn step(&mut self, lease: Option<&LeaseSpec>, (sent, answered): (Instant, Instant)) -> Step {
        let Some(lease) = lease else { return self.step_without_lease(sent) };
        let record = Record {
            holder: lease.holder_identity.clone().unwrap_or_default(),
            renewed: lease.renew_time.clone(),
            transitions: lease.lease_transitions.unwrap_or_default(),
            respected: self.respected(lease),
        };
        if record.holder == self.identity {
            return Step::Take { transitions: record.transitions };
        }
        let transitions = record.transitions.saturating_add(1);
        if record.holder.is_empty() {
            return Step::Take { transitions };
        }
        let since = match &self.observed {
            Some((known, since)) if *known == record => *since,
            Some(_) | None => {
                self.observed = Some((record, answered));
                answered
            }
        };
        if sent.saturating_duration_since(since) >= self.respected(lease) {
            Step::Take { transitions }
        } else {
            Step::Wait
        }
    }

    /// If the Lease was deleted, its last holder keeps writing until it notices, so the Lease is still respected.
    fn step_without_lease(&self, now: Instant) -> Step {
        match &self.observed {
            Some((record, since)) if now.saturating_duration_since(*since) < record.respected => Step::Wait,
            Some(_) | None => Step::Take { transitions: 0 },
        }
    }

    /// The longer of the holder's lease duration and our own.
    fn respected(&self, lease: &LeaseSpec) -> Duration {
        let written = lease.lease_duration_seconds.and_then(|s| u64::try_from(s).ok()).map(Duration::from_secs);
        written.unwrap_or_default().max(self.duration)
    }
}

#[cfg(test)]
mod tests;
