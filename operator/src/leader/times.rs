//! The times of the Lease, which all follow from its duration.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The valid durations of the Lease. A shorter one leaves too little time for the last write to end. With a
/// longer one, a change of leader could outlast the two minutes that the alert rules look back.
pub const LEASE_SECONDS: RangeInclusive<u64> = 10..=60;
/// How often the leader renews its Lease within one duration.
pub const RENEWALS_PER_LEASE: u32 = 5;

#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaseTimes {
    /// How long a Lease is valid without a renewal.
    pub(super) duration: Duration,
    /// How long after the last renewal the leader may still start writes.
    pub(super) renew_deadline: Duration,
    pub(super) renew_period: Duration,
}

impl LeaseTimes {
    pub(crate) const DEFAULT_SECONDS: u64 = 10;

    pub(crate) fn from_seconds(seconds: u64) -> Self {
        let duration = Duration::from_secs(seconds);
        Self { duration, renew_deadline: duration * 7 / 10, renew_period: duration / RENEWALS_PER_LEASE }
    }

    /// The time from when a renewal is due until the fence closes.
    pub(super) fn renew_window(self) -> Duration {
        self.renew_deadline - self.renew_period
    }
}
