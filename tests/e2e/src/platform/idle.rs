//! Waits until lbstack is idle, according to the audit log.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use crate::wait::until;

impl Platform<'_> {
    /// Waits until lbstack's service accounts have written nothing but Leases for the duration `quiet`.
    ///
    /// # Errors
    /// They are still writing after [`DEFAULT_TIMEOUT`]. The error includes the last write.
    pub fn wait_idle(&self, quiet: Duration) -> Result<()> {
        self.wait_idle_within(quiet, DEFAULT_TIMEOUT)
    }

    /// Like [`Platform::wait_idle`], with another timeout.
    ///
    /// # Errors
    /// They are still writing after `bound`. The error includes the last write.
    pub fn wait_idle_within(&self, quiet: Duration, bound: Duration) -> Result<()> {
        let audit = self.lab.observers().audit();
        let ours = |user: &str| user.starts_with(&format!("system:serviceaccount:{NAMESPACE}:"));
        let (mut mark, mut since) = (audit.mark()?, Instant::now());
        until("lbstack to be idle", bound, || {
            let next = audit.mark()?;
            let writes = audit.writes_since(mark, ours)?;
            let last = writes.into_iter().rfind(|entry| !entry.is_lease());
            if last.is_some() {
                (mark, since) = (next, Instant::now());
            }
            ensure!(since.elapsed() >= quiet, "the last write was {last:?}");
            Ok(())
        })
    }
}
