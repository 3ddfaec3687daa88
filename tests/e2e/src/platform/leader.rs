//! Finds the operator's leader, and stops it gracefully or abruptly.
//!
//! A stopped leader's pod is deleted too. Otherwise the kubelet would restart its container with a growing backoff, and
//! the cluster would have only one operator for minutes.

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use crate::observers::audit::{Entry, Mark};
use crate::wait::until;

/// The operator's service account.
const ACCOUNT: &str = "system:serviceaccount:lbstack-system:lbstack-operator";

/// The holder of the operator's Lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// Its pod.
    pub pod: String,
    /// Its identity in the Lease: the pod's name and an incarnation.
    pub identity: String,
}

/// A leader that a test has stopped.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The stopped leader.
    pub leader: Leader,
    /// The time just before the signal was sent.
    pub at: Timestamp,
    /// The position in the audit log just before the signal.
    pub mark: Mark,
}

impl Platform<'_> {
    /// Returns the holder of the Lease, which may be dead.
    ///
    /// # Errors
    /// The Lease has no holder.
    pub fn leader(&self) -> Result<Leader> {
        let lease = self.lab.get_json(&["lease", "-n", NAMESPACE, "lbstack-operator"])?;
        let identity = lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned();
        // An underscore, which no pod name contains, separates the name from the incarnation.
        let pod = identity.split('_').next().filter(|pod| !pod.is_empty()).map(str::to_owned);
        Ok(Leader { pod: pod.context("the Lease has no holder")?, identity })
    }

    /// Waits until the holder of the Lease is a pod that exists.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_leader(&self) -> Result<Leader> {
        until("a leader", DEFAULT_TIMEOUT, || {
            let leader = self.leader()?;
            self.lab.get_json(&["pod", "-n", NAMESPACE, &leader.pod])?;
            Ok(leader)
        })
    }

    /// Waits until the Lease has a different holder.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_successor(&self, of: &Leader) -> Result<Leader> {
        until("another leader", DEFAULT_TIMEOUT, || {
            let now = self.leader()?;
            ensure!(now.identity != of.identity, "still {}", of.identity);
            Ok(now)
        })
    }

    /// Sends a signal to the leader and deletes its pod. For SIGTERM it only deletes the pod: the kubelet sends that
    /// signal, and a second one would make the process exit immediately.
    ///
    /// # Errors
    /// The Lease has no holder, or its holder is dead.
    pub fn end_leader(&self, signal: Signal) -> Result<Ended> {
        let leader = self.leader()?;
        let processes = self.lab.pod_processes(NAMESPACE, &leader.pod, "lbstack")?;
        let mark = self.lab.observers().audit().mark()?;
        let at = Timestamp::now();
        let force: &[&str] = if signal == Signal::SIGTERM { &[] } else { &["--grace-period=0", "--force"] };
        if signal != Signal::SIGTERM {
            processes.iter().try_for_each(|process| process.signal(signal))?;
        }
        let delete = ["delete", "pod", "-n", NAMESPACE, &leader.pod, "--wait=false"];
        self.lab.kubectl(&[&delete, force].concat())?;
        Ok(Ended { leader, at, mark })
    }

    /// Waits until both operator replicas are available.
    ///
    /// # Errors
    /// The rollout does not finish within a minute.
    pub fn wait_operators(&self) -> Result<()> {
        let deployment = ["rollout", "status", "-n", NAMESPACE, "deployment/lbstack-operator", "--timeout=60s"];
        self.lab.kubectl(&deployment).map(drop)
    }

    /// Returns the operator's successful writes since a mark: statuses, events and stored state.
    ///
    /// # Errors
    /// The audit log cannot be read.
    pub fn operator_writes(&self, since: Mark) -> Result<Vec<Entry>> {
        let written = self.lab.observers().audit().writes_since(since, |user| user == ACCOUNT)?;
        Ok(written.into_iter().filter(|entry| entry.resource != "leases" && entry.code < 300).collect())
    }

    /// Returns the operator's successful writes to Service statuses in a namespace since a mark, in order.
    ///
    /// # Errors
    /// The audit log cannot be read.
    pub fn status_writes(&self, since: Mark, namespace: &str) -> Result<Vec<Entry>> {
        let written = self.lab.observers().audit().writes_since(since, |user| user == ACCOUNT)?;
        let within = format!("{namespace}/");
        let of_services = |entry: &Entry| {
            entry.resource == "services/status" && entry.object.starts_with(&within) && entry.code < 300
        };
        Ok(written.into_iter().filter(of_services).collect())
    }
}
