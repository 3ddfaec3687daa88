//! Metrics of ARP and NDP frames.
//!
//! Per-address counters are kept in a map and encoded at each scrape, so a withdrawn address leaves no series behind.
//! Counters that every received frame may touch are looked up once, at startup.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use runtime::metrics::register;
use speaker_core::layer2::{DropReason, FrameKind};

/// Counts the frames that the responders send and drop.
#[derive(Debug)]
pub(crate) struct Layer2Metrics {
    by_address: Mutex<BTreeMap<IpAddr, Frames>>,
    drops: BTreeMap<DropReason, Counter>,
    send_errors: Counter,
    events_dropped: Counter,
    takeovers: Histogram,
}

/// The frame counts of one address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Frames {
    requests: u64,
    responses: u64,
    gratuitous: u64,
}

impl Layer2Metrics {
    /// Registers the metrics. `registry` must have the prefix `layer2`.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let drops: Family<[(&'static str, &'static str); 1], Counter> =
            register(registry, "dropped", "Received frames that were ignored, by reason");
        let send_errors = register(registry, "send_errors", "Frames that could not be sent");
        let help = "Handover and conflict events dropped because the queue was full";
        let events_dropped = register(registry, "events_dropped", help);
        let takeovers = Histogram::new([0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0]);
        let help = "Time from a watch event to the first gratuitous announcement";
        registry.register_with_unit("takeover", help, Unit::Seconds, takeovers.clone());
        let counter = |reason: DropReason| (reason, drops.get_or_create(&[("reason", reason.as_str())]).clone());
        let drops = DropReason::ALL.into_iter().map(counter).collect();
        Self { by_address: Mutex::default(), drops, send_errors, events_dropped, takeovers }
    }

    /// Counts an attempt to send a frame.
    pub(crate) fn sent(&self, address: IpAddr, kind: FrameKind, succeeded: bool) {
        if !succeeded {
            self.send_errors.inc();
        }
        let mut by_address = self.by_address();
        let frames = by_address.entry(address).or_default();
        match kind {
            // Each reply stands for one request for an announced address.
            FrameKind::Reply => {
                frames.requests += 1;
                frames.responses += u64::from(succeeded);
            }
            FrameKind::Gratuitous | FrameKind::Defence => frames.gratuitous += u64::from(succeeded),
            FrameKind::Probe => {}
        }
    }

    /// Removes the series of withdrawn addresses.
    pub(crate) fn forget<'a>(&self, addresses: impl Iterator<Item = &'a IpAddr>) {
        let mut by_address = self.by_address();
        for address in addresses {
            by_address.remove(address);
        }
    }

    pub(crate) fn dropped(&self, reason: DropReason) {
        if let Some(counter) = self.drops.get(&reason) {
            counter.inc();
        }
    }

    /// Counts an event that did not fit into the channel.
    pub(crate) fn event_dropped(&self) {
        self.events_dropped.inc();
    }

    /// Records how long a takeover took to send its first frame.
    pub(crate) fn took_over(&self, took: Duration) {
        self.takeovers.observe(took.as_secs_f64());
    }

    fn by_address(&self) -> MutexGuard<'_, BTreeMap<IpAddr, Frames>> {
        self.by_address.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Name, help and value of a family that counts frames.
type FrameFamily = (&'static str, &'static str, fn(&Frames) -> u64);

/// Encodes the per-address counters.
impl Collector for Layer2Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let by_address = self.by_address().clone();
        let families: [FrameFamily; 3] = [
            ("layer2_requests_received", "ARP requests and neighbor solicitations received", |frames| frames.requests),
            ("layer2_responses_sent", "ARP replies and neighbor advertisements sent", |frames| frames.responses),
            ("layer2_gratuitous_sent", "Gratuitous announcements sent", |frames| frames.gratuitous),
        ];
        for (name, help, value) in families {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            for (address, frames) in &by_address {
                let labels = [("ip", address.to_string())];
                ConstCounter::new(value(frames)).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }
}
