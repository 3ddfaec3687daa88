//! Lets tests read the metrics that have a reason label.

use super::Metrics;

impl Metrics {
    pub(crate) fn refusals_of(&self, reason: &str) -> u64 {
        self.refusals.get_or_create(&[("reason", reason.to_owned())]).get()
    }

    pub(crate) fn waiting_for(&self, reason: &str) -> i64 {
        self.waiting.get_or_create(&[("reason", reason.to_owned())]).get()
    }
}
