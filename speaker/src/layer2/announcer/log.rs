//! The announcer's log lines.
//!
//! A takeover or a stall can affect thousands of addresses at once, and logging each would take longer than answering
//! for them. So routine events are rate limited and the rest are counted. Conflicts are always logged.

use std::time::Duration;

use speaker_core::layer2::Output;
use speaker_core::layer2::announcer::Report;
use speaker_core::view::{Cause, InterfaceName};
use tokio::time::Instant;

/// The maximum number of routine lines per [`WINDOW`].
const MAX_LINES: usize = 20;
const WINDOW: Duration = Duration::from_secs(1);

pub(super) fn fitness(before: Option<Cause>, report: &Report) {
    if before == report.unfit {
        return;
    }

    match report.unfit {
        Some(cause) => tracing::info!(%cause, "this node is unfit to carry addresses"),
        None => tracing::info!("this node is fit again"),
    }
}

/// The rate-limited log of responder events.
#[derive(Debug)]
pub(super) struct EventLog {
    window_start: Instant,
    logged: usize,
    suppressed: usize,
}

impl EventLog {
    pub(super) fn new() -> Self {
        Self { window_start: Instant::now(), logged: 0, suppressed: 0 }
    }

    pub(super) fn event(&mut self, interface: &InterfaceName, event: &Output, now: Instant) {
        let (address, to, message) = match *event {
            Output::Yielded { address, to } => (address, Some(to), "yielded the address: another node announced it"),
            Output::TakenBack { address } => (address, None, "took the address back: no other node answers for it"),
            Output::Taken { address } => (address, None, "took the address: no host replied to our probes"),
            Output::Unused { address } => {
                (address, None, "the address may get its routes: no host replied to our probes")
            }
            Output::HandedOver { address, to } => (address, to, "handed the address over"),
            Output::InUse { address, mac } => {
                tracing::warn!(%interface, %address, %mac, "address conflict: a foreign host replied to our probe; not announcing");
                return;
            }
            Output::Conflict { address, mac, defended } => {
                tracing::warn!(%interface, %address, %mac, defended, "address conflict: a foreign host claims an address that this node announces");
                return;
            }
            Output::Send { .. }
            | Output::Join { .. }
            | Output::Leave { .. }
            | Output::Dropped(_)
            | Output::Heard { .. }
            | Output::Asked { .. }
            | Output::LeaveComplete => return,
        };
        if self.admits(now) {
            tracing::info!(%interface, %address, to = to.map(tracing::field::display), "{message}");
        }
    }

    /// Logs the number of suppressed lines if the window has ended. Call it periodically.
    pub(super) fn flush(&mut self, now: Instant) {
        if now.duration_since(self.window_start) < WINDOW {
            return;
        }
        (self.window_start, self.logged) = (now, 0);
        let addresses = std::mem::take(&mut self.suppressed);
        if addresses > 0 {
            tracing::info!(addresses, "log rate limit: more addresses were yielded, taken or handed over");
        }
    }

    fn admits(&mut self, now: Instant) -> bool {
        self.flush(now);
        let admitted = self.logged < MAX_LINES;
        if admitted {
            self.logged += 1;
        } else {
            self.suppressed += 1;
        }
        admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_logs_the_first_lines_and_counts_the_rest() {
        let (mut log, start) = (EventLog::new(), Instant::now());
        let written = (0..5_000).filter(|_| log.admits(start)).count();
        assert_eq!((written, log.suppressed), (MAX_LINES, 5_000 - MAX_LINES));
        log.flush(start + WINDOW / 2);
        assert_eq!(log.suppressed, 5_000 - MAX_LINES, "the burst may continue");
        log.flush(start + 2 * WINDOW);
        assert_eq!(log.suppressed, 0, "the count was logged");
        assert!(log.admits(start + 2 * WINDOW));
    }
}
