//! Detects bursts of address writes. During a burst, events and conditions wait so that addresses are written first.
//!
//! A burst is [`THRESHOLD`] writes within [`WINDOW`]. It ends when the rate drops, or after [`MAX_DURATION`].

use std::collections::VecDeque;
use std::time::Duration;
use std::time::Instant;

const THRESHOLD: usize = 16;
/// Also the interval at which postponed work checks whether the burst is over.
pub(crate) const WINDOW: Duration = Duration::from_secs(2);
/// The longest delay for postponed work. A small machine writes a thousand Services in this time.
const MAX_DURATION: Duration = Duration::from_secs(60);

/// The times of the most recent address writes.
#[derive(Debug, Default)]
pub(crate) struct Burst {
    writes: VecDeque<Instant>,
    began: Option<Instant>,
}

impl Burst {
    /// Records the write of an address.
    pub(crate) fn note(&mut self, now: Instant) {
        if !self.is_dense(now) {
            self.began = None;
        }
        self.writes.push_back(now);
        if self.writes.len() > THRESHOLD {
            self.writes.pop_front();
        }
        if self.is_dense(now) {
            self.began.get_or_insert(now);
        }
    }

    /// Whether other work must wait at `now`.
    pub(crate) fn is_on(&self, now: Instant) -> bool {
        self.is_dense(now) && self.began.is_some_and(|began| now.duration_since(began) < MAX_DURATION)
    }

    fn is_dense(&self, now: Instant) -> bool {
        self.writes.len() == THRESHOLD && self.writes.front().is_some_and(|first| now.duration_since(*first) <= WINDOW)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records `count` writes at intervals of `spacing`, and returns the time of the last one.
    fn after(count: u32, spacing: Duration) -> (Burst, Instant) {
        let (mut burst, mut now) = (Burst::default(), crate::testing::epoch());
        for _ in 0..count {
            now += spacing;
            burst.note(now);
        }
        (burst, now)
    }

    #[test]
    fn few_writes_or_slow_ones_are_no_burst() {
        let (burst, now) = after(15, Duration::from_millis(1));
        assert!(!burst.is_on(now));
        let (burst, now) = after(1_000, Duration::from_millis(200));
        assert!(!burst.is_on(now));
    }

    #[test]
    fn a_burst_ends_when_the_rate_drops() {
        let (burst, now) = after(100, Duration::from_millis(3));
        assert!(burst.is_on(now));
        assert!(!burst.is_on(now + WINDOW));
    }

    #[test]
    fn an_endless_burst_stops_delaying_other_work() {
        let (burst, now) = after(5_990, Duration::from_millis(10));
        assert!(burst.is_on(now));
        let (burst, now) = after(6_100, Duration::from_millis(10));
        assert!(!burst.is_on(now));
    }

    #[test]
    fn a_new_burst_delays_other_work_again() {
        let (mut burst, mut now) = after(6_100, Duration::from_millis(10));
        now += WINDOW * 2;
        for _ in 0..THRESHOLD {
            burst.note(now);
        }
        assert!(burst.is_on(now));
    }
}
