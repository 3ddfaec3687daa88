//! The time of day for allocation deadlines, from a clock that never jumps.
//!
//! The wall clock is read once and then advanced by the monotonic clock, so setting the system time neither extends nor
//! shortens a deadline. Timestamps in conditions use the real wall clock.

use crate::time::Now;
use k8s_openapi::jiff::Timestamp;
use std::time::{Duration, Instant};

/// The start of the term.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock(pub(super) Now);

impl Clock {
    pub(super) fn time_of(&self, instant: Instant) -> Timestamp {
        self.0.wall.checked_add(instant.duration_since(self.0.instant)).unwrap_or(Timestamp::MAX)
    }

    pub(super) fn instant_of(&self, time: Timestamp) -> Instant {
        self.0.instant + Duration::try_from(time.duration_since(self.0.wall)).unwrap_or_default()
    }
}
