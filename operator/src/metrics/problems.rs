//! The metric `lbstack_problem`, which names what fails. A healthy cluster has no series.
//!
//! The name is in the label `object`, because scrape configurations often overwrite `node`, `service` and `namespace`.

use operator_core::problems::{Subject, limited};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use std::fmt;
use tokio::sync::watch;

/// Each controller replaces its whole list, so a scrape never sees a part of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) of_stack: watch::Sender<Vec<Subject>>,
    pub(crate) of_speakers_and_services: watch::Sender<Vec<Subject>>,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }

    pub(super) fn reset_gauges(&self) {
        self.of_stack.send_replace(Vec::new());
        self.of_speakers_and_services.send_replace(Vec::new());
    }
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let series = limited(self.of_stack.borrow().iter().chain(&*self.of_speakers_and_services.borrow()));
        let help = "1 for each problem of the stack, a pool, a node, a session or a Service";
        let mut family = encoder.encode_descriptor("problem", help, None, MetricType::Gauge)?;
        for (Subject { kind, reason, object }, count) in series {
            let labels = [("kind", kind), ("object", object.as_str()), ("reason", reason.as_str())];
            ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}
