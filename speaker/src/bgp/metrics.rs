//! BGP and BFD metrics, written from the sessions' reports at each scrape. A removed peer leaves no series behind.
//!
//! The names are MetalLB's. Most of its counters lack the suffix `_total`, which OpenMetrics requires of a counter, so
//! they have the type `unknown` here.

use std::fmt;

use crds::speaker::SessionState;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType::{self, Counter, Gauge, Unknown};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use speaker_core::bfd::State;

use super::report::{Report, Reports};
use crate::bfd;

/// Name, type, help and value of a metric.
type Definition<T> = (&'static str, MetricType, &'static str, fn(&T) -> u64);

const BGP: [Definition<Report>; 12] = [
    ("bgp_session_up", Gauge, "1 while established", |it| {
        (it.session.status.state == SessionState::Established).into()
    }),
    ("bgp_announced_prefixes_total", Gauge, "Prefixes sent", |it| it.session.status.prefixes_sent.unsigned_abs()),
    ("bgp_pending_prefixes_total", Gauge, "Prefixes that the peer should have", |it| it.prefixes_wanted as u64),
    ("bgp_updates", Counter, "UPDATE messages sent", |it| it.counters.updates_sent),
    ("bgp_updates_total_received", Unknown, "UPDATE messages received", |it| it.counters.updates_received),
    ("bgp_opens_sent", Unknown, "OPEN messages sent", |it| it.counters.opens_sent),
    ("bgp_opens_received", Unknown, "OPEN messages received", |it| it.counters.opens_received),
    ("bgp_keepalives_sent", Unknown, "KEEPALIVE messages sent", |it| it.counters.keepalives_sent),
    ("bgp_keepalives_received", Unknown, "KEEPALIVE messages received", |it| it.counters.keepalives_received),
    ("bgp_notifications_sent", Unknown, "NOTIFICATION messages sent", |it| it.counters.notifications_sent),
    ("bgp_total_sent", Unknown, "Messages sent", |it| it.counters.total_sent()),
    ("bgp_total_received", Unknown, "Messages received", |it| it.counters.total_received),
];

const BFD: [Definition<bfd::Status>; 5] = [
    ("bfd_session_up", Gauge, "1 while up", |it| (it.state == State::Up).into()),
    ("bfd_control_packet_input", Unknown, "Control packets received", |it| it.counters.received),
    ("bfd_control_packet_output", Unknown, "Control packets sent", |it| it.counters.sent),
    ("bfd_session_up_events", Unknown, "Changes to Up", |it| it.counters.ups),
    ("bfd_session_down_events", Unknown, "Changes from Up", |it| it.counters.downs),
];

/// The metrics of all sessions.
#[derive(Debug, Clone)]
pub(crate) struct Metrics(pub(super) Reports);

impl Metrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let metrics = Self(Reports::default());
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let reports: Vec<_> = self.0.borrow().values().map(|report| (labels(report), report.clone())).collect();
        let bfd = |(labels, report): &(Labels, Report)| Some((labels.clone(), report.bfd.as_ref()?.borrow().clone()));
        encode(&mut encoder, &BGP, &reports)?;
        encode(&mut encoder, &BFD, &Vec::from_iter(reports.iter().filter_map(bfd)))
    }
}

type Labels = [(&'static str, String); 3];

fn labels(report: &Report) -> Labels {
    let peer = report.address.map(|address| address.to_string()).unwrap_or_default();
    [("peer", peer), ("vrf", report.vrf.clone().unwrap_or_default()), ("name", report.session.status.peer.clone())]
}

fn encode<T>(encoder: &mut DescriptorEncoder, definitions: &[Definition<T>], series: &[(Labels, T)]) -> fmt::Result {
    for (name, kind, help, value) in definitions.iter().filter(|_| !series.is_empty()) {
        let mut family = encoder.encode_descriptor(name, help, None, *kind)?;
        for (labels, source) in series {
            let (sample, value) = (family.encode_family(labels)?, value(source));
            if matches!(kind, Counter) {
                ConstCounter::new(value).encode(sample)?;
            } else {
                ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)).encode(sample)?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod testing;
