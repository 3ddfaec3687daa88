//! Registers the metrics of all parts. Where MetalLB has the same metric, its suffix and labels are used, with the
//! prefix `lbstack_` instead of `metallb_`.
//!
//! Each part defines its own counters. Series labelled by address or Service are encoded from the current state at each
//! scrape, so 10,000 Services cost no memory between scrapes and a withdrawn address leaves no series behind.

use std::fmt;
use std::sync::Arc;

use crds::speaker::Protocol;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use speaker_core::layer2::election::Outcome;
use tokio::sync::watch;

use crate::args::ServiceNames;
use crate::bgp;
use crate::bgp::advertiser::Reports;
use crate::cluster::metrics::WatchMetrics;
use crate::layer2::announcer::{AnnouncerMetrics, Decision};
use crate::layer2::driver::Layer2Metrics;
use crate::membership::MembershipMetrics;
use crate::status::reasons;
use crate::status::writer::StatusMetrics;

/// The metrics of each part.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    pub(crate) watch: WatchMetrics,
    pub(crate) status: StatusMetrics,
    pub(crate) announcer: AnnouncerMetrics,
    pub(crate) layer2: Arc<Layer2Metrics>,
    pub(crate) membership: Arc<MembershipMetrics>,
    pub(crate) bgp: bgp::Metrics,
}

impl Metrics {
    pub(crate) fn new(registry: &mut Registry, node: &str) -> Self {
        let watch = WatchMetrics::new(registry.sub_registry_with_prefix("k8s_client"));
        let speaker = registry.sub_registry_with_prefix("speaker");
        let (status, announcer) = (StatusMetrics::new(speaker), AnnouncerMetrics::new(speaker));
        let layer2 = Arc::new(Layer2Metrics::new(registry.sub_registry_with_prefix("layer2")));
        registry.register_collector(Box::new(Arc::clone(&layer2)));
        let membership = Arc::new(MembershipMetrics::new(registry.sub_registry_with_prefix("membership")));
        // Alerts tell sessions apart by their node, and not every scrape configuration adds that label.
        let bgp = bgp::Metrics::new(registry.sub_registry_with_label(("node".into(), node.to_owned().into())));
        Self { watch, status, announcer, layer2, membership, bgp }
    }
}

/// Registers the gauges of announced and withheld addresses.
pub(crate) fn register_announcements(
    registry: &mut Registry,
    layer2: watch::Receiver<Arc<Decision>>,
    bgp: Reports,
    names: ServiceNames,
) {
    registry.register_collector(Box::new(AnnouncementsCollector { layer2, bgp, names }));
}

#[derive(Debug)]
struct AnnouncementsCollector {
    layer2: watch::Receiver<Arc<Decision>>,
    bgp: Reports,
    names: ServiceNames,
}

impl Collector for AnnouncementsCollector {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let decision = Arc::clone(&self.layer2.borrow());
        let help = "1 for each address and protocol that this node announces; with TLS, for each of its Services";
        let mut announced = encoder.encode_descriptor("speaker_announced", help, None, MetricType::Gauge)?;
        let report = self.bgp.borrow().clone().unwrap_or_default();
        let layer2 =
            decision.announcements.addresses.iter().filter(|(_, it)| matches!(it.outcome, Outcome::Announce { .. }));
        let layer2 = layer2.map(|(address, entry)| (Protocol::Layer2, address, &entry.services));
        let bgp = report.announced().map(|route| (Protocol::Bgp, &route.address, &route.services));
        for (protocol, address, services) in layer2.chain(bgp) {
            let labels = [
                ("protocol", protocol.as_str().to_owned()),
                ("node", decision.node.to_string()),
                ("ip", address.to_string()),
            ];
            if self.names == ServiceNames::Hidden {
                ConstGauge::new(1_i64).encode(announced.encode_family(&labels)?)?;
                continue;
            }

            for service in services {
                let labels = [&[("service", service.to_string())][..], &labels].concat();
                ConstGauge::new(1_i64).encode(announced.encode_family(&labels)?)?;
            }
        }
        let help = "Addresses that this node does not announce, by reason";
        let mut withheld = encoder.encode_descriptor("speaker_withheld", help, None, MetricType::Gauge)?;
        for (reason, count) in decision.announcements.withheld_counts() {
            let labels = [("reason", reasons::of_withheld(reason).to_string())];
            ConstGauge::new(i64::try_from(count).unwrap_or(i64::MAX)).encode(withheld.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
