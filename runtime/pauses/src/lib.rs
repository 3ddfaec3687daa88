//! Computes the lengths of pauses. The caller keeps the state and the clock, so the cores can use this crate.

use std::time::Duration;

/// A pause that doubles each time, up to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The first pause.
    pub first: Duration,
    /// The limit.
    pub longest: Duration,
}

impl Backoff {
    /// The pause that follows a pause of length `last`.
    #[must_use]
    pub fn after(self, last: Duration) -> Duration {
        last.saturating_mul(2).min(self.longest)
    }

    /// The pause that follows this number of `earlier` pauses.
    #[must_use]
    pub fn nth(self, earlier: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier)).min(self.longest)
    }
}

/// A pause in proportion to the work before it, which limits a task's share of a processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Throttle {
    /// The pause is this many times as long as the work.
    pub factor: u32,
    /// The longest pause, however long the work took.
    pub longest: Duration,
}

impl Throttle {
    /// The pause after work that took `cost`.
    #[must_use]
    pub fn after(self, cost: Duration) -> Duration {
        cost.saturating_mul(self.factor).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_its_limit_without_overflow() {
        let backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(5) };
        assert_eq!([0, 1, 2, 3, u32::MAX].map(|earlier| backoff.nth(earlier).as_secs()), [1, 2, 4, 5, 5]);
        assert_eq!([1, 2, 4, u64::MAX].map(|last| backoff.after(Duration::from_secs(last)).as_secs()), [2, 4, 5, 5]);
    }

    #[test]
    fn throttle_grows_with_the_cost_up_to_its_limit_without_overflow() {
        let throttle = Throttle { factor: 9, longest: Duration::from_secs(20) };
        let pauses = [0, 2, 3, u64::MAX].map(|cost| throttle.after(Duration::from_secs(cost)).as_secs());
        assert_eq!(pauses, [0, 18, 20, 20]);
    }
}
