//! Metrics of the Service controller.

use super::add;
use crds::reachability::ReachableReason;
use operator_core::address::{Holdings, PoolCounters};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use std::collections::BTreeMap;

/// The name and value of a metric's only label.
type Label = [(&'static str, String); 1];

/// The name and help text of a gauge per pool, and the function that computes it.
type PoolGauge = (&'static str, &'static str, fn(&PoolCounters) -> i64);

/// Some of these gauges end in `_total` because MetalLB's do.
const POOL_GAUGES: [PoolGauge; 10] = [
    ("allocator_addresses_total", "Addresses that the pool offers", |c| c.total_v4.saturating_add(c.total_v6)),
    ("allocator_ipv4_addresses_total", "IPv4 addresses that the pool offers", |c| c.total_v4),
    ("allocator_ipv6_addresses_total", "IPv6 addresses that the pool offers", |c| c.total_v6),
    ("allocator_addresses_in_use_total", "Addresses that Services hold", |c| {
        c.assigned_v4.saturating_add(c.assigned_v6)
    }),
    ("allocator_ipv4_addresses_in_use_total", "IPv4 addresses that Services hold", |c| c.assigned_v4),
    ("allocator_ipv6_addresses_in_use_total", "IPv6 addresses that Services hold", |c| c.assigned_v6),
    ("allocator_addresses_draining", "Addresses in use that the pool no longer offers", |c| c.draining),
    ("allocator_addresses_resting", "Released addresses that are retained for their last holder", |c| c.resting),
    ("allocator_addresses_reserved", "Addresses that are reserved for one Service", |c| c.reserved),
    ("allocator_addresses_blocked", "Addresses that are in use outside lbstack", |c| c.blocked),
];

pub(crate) struct Metrics {
    /// One family for each of [`POOL_GAUGES`].
    pools: [Family<Label, Gauge>; POOL_GAUGES.len()],
    waiting: Family<Label, Gauge>,
    reachability: Family<[(&'static str, &'static str); 2], Gauge>,
    refusals: Family<Label, Counter>,
    pub(crate) updates: Counter,
    pub(crate) update_errors: Counter,
    pub(crate) conflicts: Counter,
    pub(crate) latency: Histogram,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        // From 1 ms to 16 s.
        let latency = Histogram::new(exponential_buckets(0.001, 2.0, 15));
        let help = "Time from the watch event of a Service to its status write";
        registry.register("allocation_duration_seconds", help, latency.clone());
        Self {
            pools: POOL_GAUGES.map(|(name, help, _)| add(registry, name, help)),
            waiting: add(registry, "allocator_services_waiting", "Services that are waiting for a requested address"),
            reachability: add(registry, "services_reachable", "Services by their condition `lbstack.dev/Reachable`"),
            refusals: add(registry, "allocator_refusals", "Events about refused address requests"),
            updates: add(registry, "k8s_client_updates", "Successful writes of Service statuses"),
            update_errors: add(registry, "k8s_client_update_errors", "Failed writes of Service statuses"),
            conflicts: add(registry, "k8s_client_update_conflicts", "Writes of Service statuses that hit a conflict"),
            latency,
        }
    }

    pub(super) fn reset_gauges(&self) {
        self.pools.iter().chain([&self.waiting]).for_each(Family::clear);
        self.reachability.clear();
    }

    pub(crate) fn refused(&self, reason: &str) {
        self.refusals.get_or_create(&[("reason", reason.to_owned())]).inc();
    }

    /// Sets the number of waiting Services for each reason.
    pub(crate) fn waiting(&self, counts: BTreeMap<&str, i64>) {
        self.waiting.clear();
        for (reason, count) in counts {
            self.waiting.get_or_create(&[("reason", reason.to_owned())]).set(count);
        }
    }

    pub(crate) fn reachability(&self, counts: &BTreeMap<ReachableReason, i64>) {
        for reason in ReachableReason::ALL {
            let count = counts.get(reason).copied().unwrap_or(0);
            self.reachability.get_or_create(&[("status", reason.status()), ("reason", reason.as_str())]).set(count);
        }
    }

    /// Sets the usage of each pool, and drops the series of deleted pools.
    pub(crate) fn pools(&self, holdings: &Holdings) {
        for (family, (_, _, value)) in self.pools.iter().zip(POOL_GAUGES) {
            family.clear();
            for (pool, counters) in holdings.user_pools() {
                family.get_or_create(&[("pool", pool.clone())]).set(value(counters));
            }
        }
    }
}
