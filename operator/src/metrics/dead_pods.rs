//! Metrics of `fastFailover.pods`. Every replica counts its own work.

use super::add;
use operator_core::dead_pods::Skip;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

pub(crate) struct Metrics {
    pub(crate) marked: Counter,
    pub(crate) false_alarms: Counter,
    pub(crate) errors: Counter,
    skipped: Family<[(&'static str, &'static str); 1], Counter>,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        Self {
            marked: add(registry, "fast_failover_pods_marked", "Pods of dead nodes that were marked not ready"),
            false_alarms: add(registry, "fast_failover_false_alarms", "Marked pods that a live kubelet restored"),
            errors: add(registry, "fast_failover_errors", "Failed requests for pods of dead nodes"),
            skipped: add(registry, "fast_failover_skipped", "Reported deaths for which a rule prevented marking"),
        }
    }

    pub(crate) fn count_skip(&self, reason: Skip) {
        self.skipped.get_or_create(&[("reason", reason.as_str())]).inc();
    }
}
