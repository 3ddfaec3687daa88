//! The takeover counters.

use std::collections::BTreeMap;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use runtime::metrics::register;
use speaker_core::layer2::announcer::TakeoverCause;

/// Counts the addresses that this node has taken over, by cause.
#[derive(Debug, Clone)]
pub(crate) struct Takeovers(Family<[(&'static str, &'static str); 1], Counter>);

impl Takeovers {
    /// Registers the counters. The registry already has the prefix `speaker`.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let takeovers = Self(register(registry, "takeovers", "Addresses that this node has taken over, by cause"));
        takeovers.add(&TakeoverCause::ALL.map(|cause| (cause, 0)).into());
        takeovers
    }

    pub(super) fn add(&self, counts: &BTreeMap<TakeoverCause, u64>) {
        for (cause, addresses) in counts {
            self.0.get_or_create(&[("cause", cause.as_str())]).inc_by(*addresses);
        }
    }
}
