//! The state that the watches have collected, and the parts of it that changed since the last snapshot.
//!
//! A configuration becomes active only when the Service labels that its selectors use are known. Otherwise no Service
//! would match for a moment, and its address would be withdrawn.

use std::collections::BTreeMap;
use std::sync::Arc;

use crds::configuration::{TakenOut, Turns};
use crds::names::object;
use speaker_core::view::{NodeName, OwnPods};
use tokio::sync::watch;
use tokio::time::Instant;

use super::listed::Listed;
use super::progress::Progress;
use super::services::Services;
use crate::cluster::observe;
use crate::cluster::snapshot::{Accepted, NodeFacts, PublishedSpeaker, Snapshot, SpeakerEndpoint};

/// The mutable state from which snapshots are built.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) node: NodeName,
    pub(super) progress: Progress,
    pub(super) services: Services,
    pub(super) stores_pods: bool,
    pub(super) speaker_slices: Listed<String, Vec<SpeakerEndpoint>>,
    pub(super) nodes: Listed<NodeName, Arc<NodeFacts>>,
    pub(super) own_speaker: Listed<NodeName, Arc<PublishedSpeaker>>,
    /// See [`crate::cluster::snapshot::OwnSpeakers`].
    pub(super) for_writer: watch::Sender<Option<Arc<PublishedSpeaker>>>,
    /// The other nodes' `Speaker`s. Their watch shows no deletions, so each counts for as long as its Node exists.
    pub(super) speakers: Listed<NodeName, Arc<PublishedSpeaker>>,
    /// Nodes whose `NetworkUnavailable` is still ignored, and until when.
    pub(super) network_graces: BTreeMap<NodeName, Instant>,
    /// The keys of the Service labels that are stored, sorted.
    pub(super) label_keys: Vec<String>,
    configuration: Option<Arc<Accepted>>,
    configuration_error: Option<Arc<str>>,
    turns: Arc<Turns>,
    taken_out: Arc<BTreeMap<NodeName, OwnPods>>,
    /// A configuration that waits for a relist of Services.
    pending: Option<Arc<Accepted>>,
    relist_services: bool,
    published: Published,
    changed_at: Option<Instant>,
}

/// The parts of the last snapshot; `None` where something has changed since.
#[derive(Debug, Default)]
struct Published {
    nodes: Option<Arc<BTreeMap<NodeName, Arc<NodeFacts>>>>,
    speakers: Option<Arc<BTreeMap<NodeName, Arc<PublishedSpeaker>>>>,
    endpoints: Option<Arc<[SpeakerEndpoint]>>,
}

impl Cluster {
    pub(super) fn new(node: NodeName) -> Self {
        Self {
            node,
            progress: Progress::default(),
            services: Services::default(),
            stores_pods: false,
            speaker_slices: Listed::default(),
            nodes: Listed::default(),
            own_speaker: Listed::default(),
            for_writer: watch::Sender::default(),
            speakers: Listed::default(),
            network_graces: BTreeMap::new(),
            label_keys: Vec::new(),
            configuration: None,
            configuration_error: None,
            turns: Arc::default(),
            taken_out: Arc::default(),
            pending: None,
            relist_services: false,
            published: Published::default(),
            changed_at: None,
        }
    }

    pub(super) fn services_changed(&mut self, changed: bool, now: Instant) {
        if changed {
            self.changed(now);
        }
    }

    pub(super) fn endpoints_changed(&mut self, changed: bool, now: Instant) {
        if changed {
            self.published.endpoints = None;
            self.changed(now);
        }
    }

    pub(super) fn nodes_changed(&mut self, changed: bool, now: Instant) {
        if changed {
            (self.published.nodes, self.published.speakers) = (None, None);
            self.changed(now);
        }
    }

    pub(super) fn speakers_changed(&mut self, changed: bool, now: Instant) {
        if changed {
            self.published.speakers = None;
            self.changed(now);
        }
    }

    /// Marks the nodes whose network has been unavailable for too long.
    pub(super) fn end_network_graces(&mut self, now: Instant) {
        let over: Vec<_> = self.network_graces.extract_if(.., |_, until| *until <= now).collect();
        for (name, _) in over {
            if let Some(facts) = self.nodes.get_mut(&name) {
                Arc::make_mut(facts).node.network_unavailable = true;
                self.nodes_changed(true, now);
            }
        }
    }

    /// Notes that a new snapshot is needed.
    pub(super) fn changed(&mut self, now: Instant) {
        self.changed_at.get_or_insert(now);
    }

    /// Handles the ConfigMap's document. If it cannot be parsed, the last good configuration stays active.
    pub(super) fn handle_configuration(&mut self, document: Option<&str>, now: Instant) {
        let known = self.pending.as_ref().or(self.configuration.as_ref());
        if document.is_some_and(|document| known.is_some_and(|known| *known.document == *document)) {
            // The document may have been invalid in between.
            if self.configuration_error.take().is_some() {
                self.changed(now);
            }
            return;
        }
        let read = document.ok_or_else(|| format!("it has no key {}", object::CONFIGURATION_KEY));
        match read.and_then(|document| observe::configuration(document).map_err(|error| error.to_string())) {
            Ok(accepted) => self.accept(Arc::new(accepted), now),
            Err(error) => {
                tracing::error!(error, "ConfigMap {} cannot be read; keeping the last good one", object::CONFIGURATION);
                self.configuration_error = Some(error.into());
                self.changed(now);
            }
        }
    }

    pub(super) fn handle_turns(&mut self, turns: Turns, now: Instant) {
        if *self.turns != turns {
            self.turns = Arc::new(turns);
            self.changed(now);
        }
    }

    pub(super) fn handle_taken_out(&mut self, stored: &TakenOut, now: Instant) {
        let own_pods = |node| stored.own_pods.get(node).copied().unwrap_or_default();
        let nodes =
            BTreeMap::from_iter(stored.nodes.iter().map(|node| (NodeName::from(node.as_str()), own_pods(node))));
        if *self.taken_out != nodes {
            self.taken_out = Arc::new(nodes);
            self.changed(now);
        }
    }

    fn accept(&mut self, accepted: Arc<Accepted>, now: Instant) {
        let missing: Vec<_> =
            accepted.label_keys.iter().filter(|key| self.label_keys.binary_search(key).is_err()).cloned().collect();
        if missing.is_empty() && self.pending.is_none() {
            self.activate(accepted, now);
        } else {
            self.relist_services |= !missing.is_empty();
            self.label_keys.extend(missing);
            self.label_keys.sort();
            self.pending = Some(accepted);
        }
    }

    /// Handles the end of a Service list. The Services now have the labels that were needed when the list began.
    pub(super) fn handle_services_listed(&mut self, now: Instant) {
        if !self.relist_services
            && let Some(pending) = self.pending.take()
        {
            self.activate(pending, now);
        }
    }

    fn activate(&mut self, accepted: Arc<Accepted>, now: Instant) {
        tracing::info!(number = accepted.facts.number, "configuration is active");
        self.services.serve_class(&accepted.load_balancer_class);
        self.configuration = Some(accepted);
        self.configuration_error = None;
        self.changed(now);
    }

    /// Returns true once if Services must be listed again, because a selector uses a label that was not stored.
    pub(super) fn take_relist_of_services(&mut self) -> bool {
        std::mem::take(&mut self.relist_services)
    }

    /// Whether the state has changed and is complete.
    pub(super) fn should_publish(&self) -> bool {
        let first_configuration_waits = self.configuration.is_none() && self.pending.is_some();
        self.changed_at.is_some() && self.progress.all_synced() && !first_configuration_waits
    }

    /// Builds a snapshot, which shares its unchanged parts with the previous one.
    pub(super) fn snapshot(&mut self) -> Snapshot {
        let published = &mut self.published;
        Snapshot {
            configuration: self.configuration.clone(),
            configuration_error: self.configuration_error.clone(),
            turns: Arc::clone(&self.turns),
            taken_out: Arc::clone(&self.taken_out),
            services: self.services.snapshot(),
            nodes: Arc::clone(published.nodes.get_or_insert_with(|| collect(self.nodes.iter()))),
            speakers: Arc::clone(published.speakers.get_or_insert_with(|| {
                let others = self.speakers.iter().filter(|(node, _)| self.nodes.get(node).is_some());
                collect(others.chain(self.own_speaker.iter()))
            })),
            endpoints: Arc::clone(published.endpoints.get_or_insert_with(|| {
                let mut all: Vec<_> = self.speaker_slices.iter().flat_map(|(_, slice)| slice.iter().cloned()).collect();
                all.sort();
                all.dedup();
                all.into()
            })),
            failures: self.progress.failures(),
            seen: self.changed_at.take().unwrap_or_else(Instant::now),
            restored: false,
        }
    }
}

fn collect<'a, V: Clone + 'a>(entries: impl Iterator<Item = (&'a NodeName, &'a V)>) -> Arc<BTreeMap<NodeName, V>> {
    Arc::new(entries.map(|(name, value)| (name.clone(), value.clone())).collect())
}

#[cfg(test)]
mod tests;
