//! Metrics of the membership protocol.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use runtime::metrics::register;
use speaker_core::membership::{Liveness, MembershipSnapshot};

type Label = [(&'static str, &'static str); 1];

/// Histogram buckets around the heartbeat interval (100 ms) and the three intervals after which a node is suspected.
const GAPS: [f64; 8] = [0.08, 0.1, 0.12, 0.15, 0.2, 0.25, 0.3, 0.4];

/// Counts datagrams and membership events.
#[derive(Debug)]
pub(crate) struct MembershipMetrics {
    sent: Counter,
    sent_bytes: Counter,
    send_errors: Counter,
    drops: Family<Label, Counter>,
    events: Family<Label, Counter>,
    sleeps: Counter,
    holding: Gauge,
    members: Family<Label, Gauge>,
    gaps: Histogram,
}

impl MembershipMetrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let holding = "1 while this node is in hold-down after a return, and takes no addresses";
        let metrics = Self {
            sent: register(registry, "datagrams_sent", "Datagrams sent to other speakers"),
            sent_bytes: register(registry, "octets_sent", "Bytes sent to other speakers"),
            send_errors: register(registry, "send_errors", "Datagrams that could not be sent"),
            drops: register(registry, "drops", "Received datagrams and messages that were dropped, by reason"),
            events: register(registry, "events", "State changes of this speaker and of other members, by event"),
            sleeps: register(registry, "sleeps", "Stalls of this process longer than 300 ms"),
            holding: register(registry, "holding_bool", holding),
            members: register(registry, "members", "Other speakers, by liveness"),
            gaps: Histogram::new(GAPS),
        };
        let gaps = "Time between two heartbeats of a monitored speaker";
        registry.register_with_unit("heartbeat_gap", gaps, Unit::Seconds, metrics.gaps.clone());
        metrics.set_snapshot(&MembershipSnapshot::default());
        metrics
    }

    /// Updates the gauges from the current membership state.
    pub(crate) fn set_snapshot(&self, snapshot: &MembershipSnapshot) {
        self.holding.set(snapshot.is_in_hold_down().into());
        let (mut alive, mut unreachable, mut lost, mut dead) = (0, 0, 0, snapshot.gone.len());
        for member in snapshot.members.values() {
            match member.liveness {
                Liveness::Alive { .. } => alive += 1,
                Liveness::Unreachable => unreachable += 1,
                Liveness::Lost => lost += 1,
                Liveness::Dead => dead += 1,
            }
        }
        for (liveness, count) in [("Alive", alive), ("Unheard", unreachable), ("Lost", lost), ("Dead", dead)] {
            let count = i64::try_from(count).unwrap_or(i64::MAX);
            self.members.get_or_create(&[("liveness", liveness)]).set(count);
        }
    }

    /// Records the gap between two heartbeats of a monitored member.
    pub(crate) fn heard_after(&self, silence: Duration) {
        self.gaps.observe(silence.as_secs_f64());
    }

    pub(crate) fn sent(&self, done: bool, bytes: usize) {
        if done {
            self.sent.inc();
            self.sent_bytes.inc_by(bytes as u64);
        } else {
            self.send_errors.inc();
        }
    }

    pub(crate) fn dropped(&self, reason: &'static str) {
        self.drops.get_or_create(&[("reason", reason)]).inc();
    }

    pub(crate) fn count_event(&self, event: &'static str) {
        self.events.get_or_create(&[("event", event)]).inc();
    }

    pub(crate) fn count_stall(&self) {
        self.sleeps.inc();
    }
}
