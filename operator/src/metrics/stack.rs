//! Metrics of the stack controller. `config_loaded_bool` and `config_stale_bool` are named after MetalLB's.

use super::add;
use crds::announcement::{AnnouncementReason, Severity};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use operator_core::address::status::warnings::Warning;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use std::collections::BTreeSet;

pub(crate) struct Metrics {
    pub(crate) reconciles: Counter,
    pub(crate) reconcile_errors: Counter,
    pub(crate) reconcile_seconds: Histogram,
    /// Writes to the API server, including statuses.
    pub(crate) updates: Counter,
    pub(crate) update_errors: Counter,
    pub(crate) config_loaded: Gauge,
    pub(crate) config_stale: Gauge,
    pub(crate) config_number: Gauge,
    conditions: Family<[(&'static str, String); 1], Gauge>,
    /// By reason and fix. The fix depends only on the reason; as a label, it reaches the text of an alert.
    warnings: Family<[(&'static str, &'static str); 2], Gauge>,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let reconcile_seconds = Histogram::new(exponential_buckets(0.001, 4.0, 8));
        registry.register("stack_reconcile_seconds", "Duration of a reconcile of the stack", reconcile_seconds.clone());
        let stale = "1 while the desired configuration is rejected and an older one stays active";
        Self {
            reconciles: add(registry, "stack_reconciles", "Reconciles of the stack"),
            reconcile_errors: add(registry, "stack_reconcile_errors", "Reconciles of the stack that failed"),
            reconcile_seconds,
            updates: add(registry, "stack_updates", "Writes of the stack controller"),
            update_errors: add(registry, "stack_update_errors", "Failed writes of the stack controller"),
            config_loaded: add(registry, "k8s_client_config_loaded_bool", "1 while a configuration is active"),
            config_stale: add(registry, "k8s_client_config_stale_bool", stale),
            config_number: add(registry, "config_number", "Number of the active configuration"),
            conditions: add(registry, "stack_condition", "1 while a condition of the stack is True"),
            warnings: add(registry, "stack_warning", "1 while this reason makes the stack Degraded"),
        }
    }

    pub(super) fn reset_gauges(&self) {
        for gauge in [&self.config_loaded, &self.config_stale, &self.config_number] {
            gauge.set(0);
        }
        self.conditions.clear();
        self.warnings.clear();
    }

    /// Sets the reasons of `Degraded`. Every reason has a series. Those of a newer release share the reason `Unknown`.
    pub(crate) fn set_warnings(&self, warnings: &[Warning]) {
        let present: BTreeSet<_> = warnings.iter().map(|warning| AnnouncementReason::parse(&warning.reason)).collect();
        let known = AnnouncementReason::ALL.iter().copied().filter(|reason| reason.severity() > Severity::Info);
        for reason in known.map(Some).chain([None]) {
            let name = reason.map_or("Unknown", AnnouncementReason::as_str);
            let fix = reason.and_then(AnnouncementReason::fix).unwrap_or("run `lbstack status`");
            self.warnings.get_or_create(&[("reason", name), ("fix", fix)]).set(i64::from(present.contains(&reason)));
        }
    }

    /// Replaces the reported conditions with those of the active stack. A condition that is absent has no series.
    pub(crate) fn set_conditions(&self, conditions: &[Condition]) {
        self.conditions.clear();
        for condition in conditions {
            let gauge = self.conditions.get_or_create(&[("condition", condition.type_.clone())]);
            gauge.set(i64::from(condition.status == "True"));
        }
    }
}
