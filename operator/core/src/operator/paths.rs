//! `fastFailover.paths`: stores the nodes that are taken out in the configuration's ConfigMap, where speakers read them.
//! [`crate::paths`] decides which nodes those are.
//!
//! This controller reads the reports without a delay, and patches only its own key. It waits for at most one stage of
//! a burst of Services, and not at all for a stack that is held, invalid or suspended.

use super::client::Client;
use super::output::EventType;
use super::request::{Caller, Request, Target, Verb};
use super::service::Reports;
use super::stack::Published;
use crate::address::status::forwarding;
use crate::paths::Paths;
use crate::stack::object::Kind;
use crate::time::Wake;
use crds::announcement::AnnouncementReason;
use crds::configuration::TakenOut;
use crds::names::field_manager;
use crds::names::object::{CONFIGURATION, TAKEN_OUT_KEY};
use serde_json::{Value, json};
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The pause after a failed write.
const RETRY: Duration = Duration::from_millis(500);

pub(super) struct Controller {
    pub(super) client: Client,
    namespace: String,
    /// `None` until the stored nodes are known.
    paths: Option<Paths>,
    /// `None` while there is no ConfigMap.
    stored: Option<TakenOut>,
    /// A newer value of `stored` from the watch, which must not overtake the response to a write.
    watched: Option<Option<TakenOut>>,
    writing: Option<TakenOut>,
    wake: Wake,
    not_before: Instant,
}

impl Controller {
    pub(super) fn new(namespace: &str, now: Instant) -> Self {
        Self {
            client: Client::new(Caller::Paths),
            namespace: namespace.to_owned(),
            paths: None,
            stored: None,
            watched: None,
            writing: None,
            wake: Wake::default(),
            not_before: now,
        }
    }

    /// Takes the configuration's ConfigMap from the watch, or null if it is gone.
    pub(super) fn handle_stored(&mut self, config_map: &Value, now: Instant) {
        let taken_out = TakenOut::read(config_map["data"][TAKEN_OUT_KEY].as_str());
        self.watched = Some((!config_map.is_null()).then_some(taken_out));
        self.schedule(now);
    }

    pub(super) fn schedule(&mut self, now: Instant) {
        self.wake.at(now);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        if self.client.is_waiting() { None } else { Some(self.wake.0?.max(self.not_before)) }
    }

    /// Returns whether there was anything to do.
    pub(super) fn advance(
        &mut self,
        published: Option<&Published>,
        reports: Option<Reports<'_>>,
        now: Instant,
    ) -> bool {
        if self.client.is_waiting() {
            return false;
        }
        if self.writing.is_none() {
            if now < self.not_before || !self.wake.take_due(now) {
                return false;
            }
            self.writing = published.zip(reports).and_then(|(published, reports)| self.decide(published, reports, now));
        }
        _ = self.store(now);
        true
    }

    /// Returns the nodes to take out, unless they are stored already.
    fn decide(&mut self, published: &Published, reports: Reports<'_>, now: Instant) -> Option<TakenOut> {
        if let Some(watched) = self.watched.take() {
            self.stored = watched;
        }
        let stored = self.stored.as_ref()?;
        let paths = self.paths.get_or_insert_with(|| Paths::resume(stored, now));
        let content = &published.configuration.content;
        if content.fast_failover.paths && !content.skips_probes {
            let statuses = reports.statuses.iter().map(|(node, status)| (node.as_str(), &**status));
            let live = forwarding::of_cluster(statuses, |node| reports.serving.contains(node));
            for (node, message) in paths.handle_nodes(&live, now) {
                tracing::warn!(node, "{message}");
                let speaker = Target::typed::<crds::Speaker>(&self.namespace, &node).reference(None);
                let reason = AnnouncementReason::NodeNotForwarding.as_str();
                self.client.publish(speaker, EventType::Warning, (reason, "TakeOut"), message);
            }
        } else {
            *paths = Paths::default();
        }
        self.wake.at(paths.poll_timeout());
        Some(paths.taken_out()).filter(|wanted| wanted != stored)
    }

    /// A merge patch never creates the ConfigMap, and the stack controller's server-side apply keeps the key.
    fn store(&mut self, now: Instant) -> Poll<()> {
        let Some(wanted) = &self.writing else { return Poll::Ready(()) };
        let text = (*wanted != TakenOut::default()).then(|| json!(wanted).to_string());
        let patch = Verb::Merge(field_manager::OPERATOR_STATUS, json!({"data": {TAKEN_OUT_KEY: text}}));
        let target = Target::child(Kind::ConfigMap, &self.namespace, CONFIGURATION);
        match ready!(self.client.ask_last(Request::new(target, patch).metadata_only())) {
            Ok(_) => {
                for node in self.stored.iter().flat_map(|stored| stored.nodes.difference(&wanted.nodes)) {
                    tracing::info!(node, "the node is no longer taken out");
                }
                self.stored = self.writing.take();
            }
            Err(failure) => {
                tracing::warn!(%failure, "cannot write {TAKEN_OUT_KEY} in ConfigMap {CONFIGURATION}; retrying");
                self.writing = None;
                self.not_before = now + RETRY;
                self.schedule(now);
            }
        }
        Poll::Ready(())
    }
}
