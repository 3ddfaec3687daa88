//! Describes the nodes and the Services, for the history and for the metric of problems.

use crate::address::input::request::is_ours;
use crate::address::input::view::ObservedStatus;
use crate::address::{Allocator, ServiceKey};
use crate::cluster::{ByName, Node};
use crate::history::Observation;
use crate::operator::service::announcements::AnnouncementTracker;
use crate::operator::service::record::Records;
use crate::problems::Subject;
use crate::time::Wake;
use crds::configuration::Content;
use pauses::Throttle;
use std::time::{Duration, Instant};

/// How long changes are batched for the history, which has whole seconds.
const OBSERVATION_DELAY: Duration = Duration::from_secs(1);
/// Each observation scans all Services, and gets at most a twentieth of the time.
const THROTTLE: Throttle = Throttle { factor: 19, longest: Duration::from_secs(5) };
/// How long changes are batched for the problems. Prometheus scrapes less often than this.
const PROBLEMS_DELAY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(in crate::operator) struct Observer {
    /// An observation that the history has yet to take.
    pub(in crate::operator) latest: Option<Observation>,
    /// The `loadBalancerClass` of the active configuration.
    class: String,
    /// An observation that has only the settings.
    settings: Observation,
    not_before: Option<Instant>,
    pub(super) observe_at: Wake,
    pub(super) diagnose_at: Wake,
}

impl Observer {
    pub(super) fn configure(&mut self, content: &Content) {
        self.class.clone_from(&content.load_balancer_class);
        self.settings.avoids_dead_pods = content.fast_failover.pods;
        self.settings.outbids_dead_routes = content.fast_failover.routes;
    }

    pub(super) fn schedule_observation(&mut self, now: Instant) {
        self.observe_at.at((now + OBSERVATION_DELAY).max(self.not_before.unwrap_or(now)));
    }

    pub(super) fn schedule_problems(&mut self, now: Instant) {
        self.diagnose_at.at(now + PROBLEMS_DELAY);
    }

    pub(super) fn handle_cost(&mut self, cost: Duration, now: Instant) {
        self.not_before = Some(now + THROTTLE.after(cost));
    }

    pub(super) fn observe(
        &mut self,
        allocator: &Allocator,
        tracker: &AnnouncementTracker,
        records: &Records,
        nodes: &ByName<Node>,
    ) {
        let mut seen = self.settings.clone();
        for (node, status) in &tracker.statuses {
            seen.add_node(node, status, nodes.get(node).is_none_or(|node| node.is_ready), &tracker.current);
        }
        for (key, status) in self.served(allocator, records) {
            seen.add_service(key, status, &tracker.current);
        }
        for facts in records.keys().filter_map(|key| allocator.facts(key)) {
            let has_our_address = facts.status.written_by_us() && !facts.status.addresses.is_empty();
            if facts.load_balancer && has_our_address && !is_ours(facts, &self.class) {
                seen.add_disowned(&facts.key);
            }
        }
        self.latest = Some(seen);
    }

    pub(super) fn problems(
        &self,
        allocator: &Allocator,
        tracker: &AnnouncementTracker,
        records: &Records,
    ) -> Vec<Subject> {
        let AnnouncementTracker { statuses, current, .. } = tracker;
        let speakers = statuses.iter().flat_map(|(node, status)| Subject::of_speaker(node, status, current.liveness()));
        let services =
            self.served(allocator, records).filter_map(|(key, status)| Subject::of_service(key, status, current));
        speakers.chain(services).collect()
    }

    /// The Services of our class.
    fn served<'a>(
        &self,
        allocator: &Allocator,
        records: &'a Records,
    ) -> impl Iterator<Item = (&'a ServiceKey, &'a ObservedStatus)> {
        let ours = records.iter().filter(|(key, _)| allocator.facts(key).is_some_and(|it| is_ours(it, &self.class)));
        ours.map(|(key, record)| (key, &record.observed))
    }
}
