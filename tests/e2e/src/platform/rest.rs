//! Waits until lbstack is idle, according to the audit log.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{GENEROUS, NAMESPACE, Platform};
use crate::wait::until;

impl Platform<'_> {
    /// Waits until lbstack's service accounts have written nothing but Leases for the duration `quiet`.
    ///
    /// # Errors
    /// They are still writing after [`GENEROUS`]. The error includes the last write.
    pub fn rest(&self, quiet: Duration) -> Result<()> {
        self.rest_within(quiet, GENEROUS)
    }

    /// Like [`Platform::rest`], with another timeout.
    ///
    /// # Errors
    /// They are still writing after `bound`. The error includes the last write.
    pub fn rest_within(&self, quiet: Duration, bound: Duration) -> Result<()> {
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
