//! The announcer's counters.

use std::collections::BTreeMap;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use runtime::metrics::register;
use speaker_core::layer2::announcer::TakeoverCause;

/// The input whose change has started a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trigger {
    Cluster,
    Membership,
    Links,
    /// This node's settings, its API server, or its leave.
    Host,
    /// A timer, a health check, or an event of a responder.
    Timer,
}

impl Trigger {
    const ALL: [Self; 5] = [Self::Cluster, Self::Membership, Self::Links, Self::Host, Self::Timer];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Membership => "membership",
            Self::Links => "links",
            Self::Host => "host",
            Self::Timer => "timer",
        }
    }
}

type Counters = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Debug, Clone)]
pub(crate) struct AnnouncerMetrics {
    takeovers: Counters,
    passes: Counters,
}

impl AnnouncerMetrics {
    /// Registers the counters. The registry already has the prefix `speaker`.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let metrics = Self {
            takeovers: register(registry, "takeovers", "Addresses that this node has taken over, by cause"),
            passes: register(registry, "passes", "Times that this speaker has evaluated a change, by trigger"),
        };
        metrics.add_takeovers(&TakeoverCause::ALL.map(|cause| (cause, 0)).into());
        Trigger::ALL.into_iter().for_each(|trigger| _ = metrics.passes(trigger));
        metrics
    }

    pub(super) fn add_takeovers(&self, counts: &BTreeMap<TakeoverCause, u64>) {
        for (cause, addresses) in counts {
            self.takeovers.get_or_create(&[("cause", cause.as_str())]).inc_by(*addresses);
        }
    }

    pub(super) fn passes(&self, trigger: Trigger) -> Counter {
        self.passes.get_or_create(&[("trigger", trigger.as_str())]).clone()
    }

    #[cfg(test)]
    pub(crate) fn all_passes(&self) -> u64 {
        Trigger::ALL.into_iter().map(|trigger| self.passes(trigger).get()).sum()
    }
}
