//! Applies the events of each watched kind to the [`Cluster`].

use std::sync::Arc;

use crds::configuration::{TakenOut, Turns};
use crds::names::{label, object};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use speaker_core::view::{NodeName, ServiceName};
use tokio::time::Instant;

use super::cluster::Cluster;
use super::progress::Watch;
use super::services::Slice;
use crate::cluster::object::{
    ConfigMapObject, NodeObject, OwnSpeaker, ServiceObject, SliceObject, SpeakerObject, SpeakerPods,
};
use crate::cluster::observe;
use crate::cluster::snapshot::DrainSignals;

/// A kind of object that the speaker watches.
pub(super) trait Watched: ResourceExt {
    const WATCH: Watch;
    /// A list begins.
    fn begin(cluster: &mut Cluster);
    /// The object was listed, created or updated.
    fn apply(self, cluster: &mut Cluster, now: Instant);
    /// The object was deleted.
    fn delete(self, cluster: &mut Cluster, now: Instant);
    /// A list is complete.
    fn finish(cluster: &mut Cluster, now: Instant);
}

impl Watched for ServiceObject {
    const WATCH: Watch = Watch::Services;

    fn begin(cluster: &mut Cluster) {
        cluster.services.begin_services();
    }

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        let name = name(&self);
        let facts = observe::service(name.clone(), &self, &cluster.label_keys);
        let changed = cluster.services.put_service(&name, facts);
        cluster.services_changed(changed, now);
    }

    fn delete(self, cluster: &mut Cluster, now: Instant) {
        let changed = cluster.services.put_service(&name(&self), None);
        cluster.services_changed(changed, now);
    }

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = cluster.services.finish_services();
        cluster.services_changed(changed, now);
        cluster.handle_services_listed(now);
    }
}

impl Watched for SliceObject {
    const WATCH: Watch = Watch::EndpointSlices;

    fn begin(cluster: &mut Cluster) {
        cluster.services.begin_slices();
    }

    fn apply(mut self, cluster: &mut Cluster, now: Instant) {
        let Some(service) = service_of(&self) else { return };
        if !crds::endpoints::slice_counts(self.ports.len(), self.labels().contains_key(label::HEADLESS)) {
            self.endpoints = None;
        }

        let endpoints = observe::slice(&self, |node| cluster.services.intern(node));
        let endpoints = endpoints.with_ready_here(observe::ready_on(&self, &cluster.node));
        let pods = cluster.stores_pods.then(|| observe::pods(&self, |node| cluster.services.intern(node)));
        let slice = Slice { endpoints, pods: pods.map(Arc::new) };
        let changed = cluster.services.put_slice(&service, &self.name_any(), slice);
        cluster.services_changed(changed, now);
    }

    fn delete(self, cluster: &mut Cluster, now: Instant) {
        let Some(service) = service_of(&self) else { return };
        let changed = cluster.services.remove_slice(&service, &self.name_any());
        cluster.services_changed(changed, now);
    }

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = cluster.services.finish_slices();
        cluster.services_changed(changed, now);
    }
}

impl Watched for SpeakerPods {
    const WATCH: Watch = Watch::SpeakerPods;

    fn begin(cluster: &mut Cluster) {
        cluster.speaker_slices.begin();
    }

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        let endpoints = observe::speaker_endpoints(&self.endpoints, |node| cluster.services.intern(node));
        let changed = cluster.speaker_slices.put(self.name_any(), endpoints);
        cluster.endpoints_changed(changed, now);
    }

    fn delete(self, cluster: &mut Cluster, now: Instant) {
        let changed = cluster.speaker_slices.remove(&self.name_any());
        cluster.endpoints_changed(changed, now);
    }

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = !cluster.speaker_slices.finish().is_empty();
        cluster.endpoints_changed(changed, now);
    }
}

impl Watched for NodeObject {
    const WATCH: Watch = Watch::Nodes;

    fn begin(cluster: &mut Cluster) {
        cluster.nodes.begin();
    }

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        let name = cluster.services.intern(&self.name_any());
        let mut facts = observe::node(&self);
        if name != cluster.node {
            // Each node evaluates its own drain signals. Those of other nodes would only trigger needless snapshots.
            facts.drain_signals = DrainSignals::default();
        }
        cluster.network_graces.remove(&name);
        if let Some(grace) = observe::network_grace(&self, Timestamp::now()) {
            facts.node.network_unavailable = false;
            cluster.network_graces.insert(name.clone(), now + grace);
        }
        let changed = cluster.nodes.put(name, facts.into());
        cluster.nodes_changed(changed, now);
    }

    fn delete(self, cluster: &mut Cluster, now: Instant) {
        // Frees the Speakers of Nodes that were deleted earlier. This Node may return with the same Speaker.
        cluster.speakers.retain(|node| cluster.nodes.get(node).is_some());
        let changed = cluster.nodes.remove(&NodeName::from(self.name_any()));
        cluster.nodes_changed(changed, now);
    }

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = !cluster.nodes.finish().is_empty();
        cluster.nodes_changed(changed, now);
    }
}

impl Watched for OwnSpeaker {
    const WATCH: Watch = Watch::OwnSpeaker;

    fn begin(cluster: &mut Cluster) {
        cluster.own_speaker.begin();
    }

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        let mut speaker = observe::speaker(SpeakerObject { metadata: self.metadata, status: self.status });
        cluster.for_writer.send_replace(Some(speaker.clone().into()));
        // With the version, each status write would cause a snapshot and an election.
        speaker.identity.version = None;
        let changed = cluster.own_speaker.put(cluster.node.clone(), speaker.into());
        cluster.speakers_changed(changed, now);
    }

    fn delete(self, cluster: &mut Cluster, now: Instant) {
        cluster.for_writer.send_replace(None);
        let changed = cluster.own_speaker.remove(&cluster.node);
        cluster.speakers_changed(changed, now);
    }

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = !cluster.own_speaker.finish().is_empty();
        if changed {
            cluster.for_writer.send_replace(None);
        }
        cluster.speakers_changed(changed, now);
    }
}

impl Watched for SpeakerObject {
    const WATCH: Watch = Watch::Speakers;

    fn begin(cluster: &mut Cluster) {
        cluster.speakers.begin();
    }

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        let name = cluster.services.intern(&self.name_any());
        let mut speaker = observe::speaker(self);
        // A change to the parts of the status that are not kept needs no snapshot.
        speaker.identity.version = None;
        let changed = cluster.speakers.put(name, speaker.into());
        cluster.speakers_changed(changed, now);
    }

    // The object has usually only left the watch's selector.
    fn delete(self, _: &mut Cluster, _: Instant) {}

    fn finish(cluster: &mut Cluster, now: Instant) {
        let changed = !cluster.speakers.finish().is_empty();
        cluster.speakers_changed(changed, now);
    }
}

impl Watched for ConfigMapObject {
    const WATCH: Watch = Watch::Configuration;

    fn begin(_: &mut Cluster) {}

    fn apply(self, cluster: &mut Cluster, now: Instant) {
        cluster.handle_configuration(self.data.get(object::CONFIGURATION_KEY).map(String::as_str), now);
        cluster.handle_taken_out(&TakenOut::read(self.data.get(object::TAKEN_OUT_KEY).map(String::as_str)), now);
        cluster.handle_turns(Turns::read(self.data.get(object::TURNS_KEY).map(String::as_str)), now);
    }

    // A deleted ConfigMap is no request to withdraw everything, so the configuration stays active.
    fn delete(self, _: &mut Cluster, _: Instant) {
        tracing::warn!("ConfigMap {} was deleted; the last configuration stays active", object::CONFIGURATION);
    }

    fn finish(_: &mut Cluster, _: Instant) {}
}

fn name(object: &impl ResourceExt) -> ServiceName {
    let metadata = object.meta();
    ServiceName::new(metadata.namespace.as_deref().unwrap_or_default(), metadata.name.as_deref().unwrap_or_default())
}

/// The Service that a slice belongs to, if it has the label.
fn service_of(slice: &SliceObject) -> Option<ServiceName> {
    let service = slice.metadata.labels.as_ref()?.get(label::SERVICE_NAME)?;
    Some(ServiceName::new(slice.metadata.namespace.as_deref()?, service))
}
