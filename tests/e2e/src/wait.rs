//! Polls a condition until it holds or a timeout expires.

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

/// The default timeout. A wait that needs more says why.
///
/// Only the benchmarks are built for release. They wait for Kubernetes' default timers and for thousands of objects.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(if cfg!(debug_assertions) { 60 } else { 300 });

/// The polling interval.
pub const POLL: Duration = Duration::from_millis(50);

/// The longest pause of [`until`]. A benchmark may time a wait, so its pause never grows.
const MAX_PAUSE: Duration = if cfg!(debug_assertions) { Duration::from_millis(300) } else { POLL };

/// Calls `check` until it succeeds, and returns its value. An error from `check` explains why the
/// condition does not hold yet. The pause is a tenth of the wait so far, and at least [`POLL`], because many checks
/// start a process.
///
/// # Errors
/// `bound` expires. The error includes `what`, the timeout and the last error from `check`.
pub fn until<T>(what: &str, bound: Duration, mut check: impl FnMut() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    loop {
        match check() {
            Ok(value) => return Ok(value),
            Err(error) if started.elapsed() >= bound => {
                return Err(error)
                    .with_context(|| format!("timed out after {} s waiting for {what}", bound.as_secs_f64()));
            }
            Err(_) => std::thread::sleep((started.elapsed() / 10).clamp(POLL, MAX_PAUSE)),
        }
    }
}
