//! The time that the caller passes in, and the deadlines that follow from it.

use k8s_openapi::jiff::Timestamp;
use std::ops::Add;
use std::time::{Duration, Instant};

/// The current time.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// The monotonic time, for deadlines.
    pub instant: Instant,
    /// The wall-clock time, for timestamps in a status.
    pub wall: Timestamp,
}

impl Add<Duration> for Now {
    type Output = Self;

    fn add(self, time: Duration) -> Self {
        Self { instant: self.instant + time, wall: self.wall + time }
    }
}

/// The time at which a controller must run again without an input, if any. It keeps the earliest of several requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wake(pub(crate) Option<Instant>);

impl Wake {
    /// Moves the deadline forward to `when`, unless it is already earlier.
    pub(crate) fn at(&mut self, when: impl Into<Option<Instant>>) {
        if let Some(when) = when.into() {
            self.0 = Some(self.0.map_or(when, |other| other.min(when)));
        }
    }

    /// Clears the deadline and returns true if it has passed.
    pub(crate) fn take_due(&mut self, now: Instant) -> bool {
        self.0.take_if(|at| *at <= now).is_some()
    }
}
