//! Publishes the problems of the speakers and the Services as a metric.

use crate::metrics::Metrics;
use crate::service::announcements::AnnouncementTracker;
use crate::service::record::Records;
use crate::wake::Wake;
use operator_core::address::Allocator;
use operator_core::address::input::request::is_ours;
use operator_core::problems::Subject;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long changes are batched. Each update scans all Services, and Prometheus scrapes less often than this.
const BATCH_DELAY: Duration = Duration::from_secs(5);

pub(super) struct ProblemPublisher {
    metrics: Arc<Metrics>,
    /// The `loadBalancerClass` of the active configuration.
    pub(super) class: String,
    pub(super) publish_at: Wake,
}

impl ProblemPublisher {
    pub(super) fn new(metrics: Arc<Metrics>) -> Self {
        Self { metrics, class: String::new(), publish_at: Wake::default() }
    }

    pub(super) fn schedule(&mut self) {
        self.publish_at.at(Instant::now() + BATCH_DELAY);
    }

    pub(super) fn publish(&self, allocator: &Allocator, tracker: &AnnouncementTracker, records: &Records) {
        let AnnouncementTracker { statuses, current, .. } = tracker;
        let speakers = statuses.iter().flat_map(|(node, status)| Subject::of_speaker(node, status, current.liveness()));
        let ours = records.iter().filter(|(key, _)| allocator.facts(key).is_some_and(|it| is_ours(it, &self.class)));
        let services = ours.filter_map(|(key, record)| Subject::of_service(key, &record.observed, current));
        self.metrics.problems.of_speakers_and_services.send_replace(speakers.chain(services).collect());
    }
}
