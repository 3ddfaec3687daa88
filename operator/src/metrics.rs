//! The operator's metrics. They use MetalLB's suffixes and labels where MetalLB has the same metric.

mod dead_pods;
mod problems;
mod service;
mod stack;

use operator_core::operator::Measurement;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use runtime::metrics::register as add;

/// All metrics of the operator.
pub struct Metrics {
    pub(crate) stack: stack::Metrics,
    pub(crate) leading: Gauge,
    /// Events that were lost because the queue was full or the API server rejected them.
    pub(crate) events_dropped: Counter,
    pub(crate) services: service::Metrics,
    pub(crate) dead_pods: dead_pods::Metrics,
    pub(crate) problems: problems::Metrics,
}

impl Metrics {
    /// Registers all metrics in `registry`, which adds the prefix `lbstack_`.
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        Self {
            stack: stack::Metrics::register(registry),
            leading: add(registry, "operator_leading", "1 while this replica leads"),
            events_dropped: add(registry, "operator_events_dropped", "Events that could not be written"),
            services: service::Metrics::register(registry),
            dead_pods: dead_pods::Metrics::register(registry),
            problems: problems::Metrics::register(registry),
        }
    }

    /// Resets the gauges that only a leader keeps current. Stale values would keep alerts firing.
    pub(crate) fn end_term(&self) {
        self.leading.set(0);
        self.stack.reset_gauges();
        self.problems.reset_gauges();
        self.services.reset_gauges();
    }
}

/// Updates the metrics that follow from a measurement of the core.
pub(crate) fn record(Metrics { stack, services, problems, events_dropped, .. }: &Metrics, measurement: Measurement) {
    match measurement {
        Measurement::Configuration(number) => {
            stack.config_loaded.set(number.is_some().into());
            stack.config_number.set(i64::try_from(number.unwrap_or(0)).unwrap_or(i64::MAX));
        }
        Measurement::Stale(is_stale) => _ = stack.config_stale.set(is_stale.into()),
        Measurement::Reconcile(began) => {
            stack.reconciles.inc();
            stack.reconcile_seconds.observe(began.elapsed().as_secs_f64());
        }
        Measurement::ReconcileError => _ = stack.reconcile_errors.inc(),
        Measurement::Stack(conditions, warnings, subjects) => {
            stack.set_conditions(&conditions);
            stack.set_warnings(&warnings);
            problems.of_stack.send_replace(subjects);
        }
        Measurement::Problems(subjects) => _ = problems.of_speakers_and_services.send_replace(subjects),
        Measurement::Pools(holdings) => services.pools(&holdings),
        Measurement::Waiting(counts) => services.waiting(counts),
        Measurement::Reachable(counts) => services.reachability(&counts),
        Measurement::Allocation(duration) => services.latency.observe(duration.as_secs_f64()),
        Measurement::Refusal(reason) => services.refused(&reason),
        Measurement::EventDropped => _ = events_dropped.inc(),
    }
}

#[cfg(test)]
mod tests;
