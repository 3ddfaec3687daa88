//! The state that most tests start from: lbstack is installed, and the usual stack is Ready.

use anyhow::Result;

use super::{Platform, STACK, spec};
use crate::lab::Lab;

/// Installs the usual stack unless the lab has a stack, and waits until the lab has settled.
///
/// # Errors
/// It does not become Ready.
pub fn installed(lab: &Lab) -> Result<Platform<'_>> {
    lab.timing_install(|| {
        let platform = Platform::new(lab)?;
        if platform.stack().is_err() {
            let speakers = if spec::preempts() { "" } else { "  speakers: {preempt: false}\n" };
            platform.install(&format!("{STACK}{speakers}"))?;
        }
        lab.settle()?;
        Ok(platform)
    })
}
