//! Builds snapshots from objects that the caller supplies, in place of the watches.

use serde::Deserialize;
use serde_json::Value;
use speaker_core::view::NodeName;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::progress::Watch;
use super::watched::Watched;
use crate::cluster::object::{
    ConfigMapObject, NodeObject, OwnSpeaker, ServiceObject, SliceObject, SpeakerObject, SpeakerPods,
};
use crate::cluster::snapshot::Snapshot;

/// A kind of object that speakers watch.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    /// The ConfigMap with the configuration.
    Configuration,
    /// A Node.
    Node,
    /// A Speaker.
    Speaker,
    /// The EndpointSlice of the speakers.
    SpeakerPods,
    /// Any other EndpointSlice.
    Slice,
    /// A Service.
    Service,
}

/// A decoded object.
#[derive(Debug, Clone)]
pub struct Object(Decoded);

#[derive(Debug, Clone)]
enum Decoded {
    Configuration(ConfigMapObject),
    Node(NodeObject),
    Speaker(SpeakerObject),
    SpeakerPods(SpeakerPods),
    Slice(SliceObject),
    Service(ServiceObject),
}

impl Object {
    /// Decodes an object as a watch does.
    pub fn decode(kind: Kind, object: &Value) -> serde_json::Result<Self> {
        Ok(Self(match kind {
            Kind::Configuration => Decoded::Configuration(Deserialize::deserialize(object)?),
            Kind::Node => Decoded::Node(Deserialize::deserialize(object)?),
            Kind::Speaker => Decoded::Speaker(Deserialize::deserialize(object)?),
            Kind::SpeakerPods => Decoded::SpeakerPods(Deserialize::deserialize(object)?),
            Kind::Slice => Decoded::Slice(Deserialize::deserialize(object)?),
            Kind::Service => Decoded::Service(Deserialize::deserialize(object)?),
        }))
    }
}

/// The events before the first snapshot count as the lists.
pub(crate) struct Watches(Cluster);

impl Watches {
    pub(crate) fn new(node: NodeName, stores_pods: bool) -> Self {
        let mut cluster = Cluster::new(node);
        cluster.stores_pods = stores_pods;
        ServiceObject::begin(&mut cluster);
        Self(cluster)
    }

    pub(crate) fn handle_event(&mut self, object: Object, is_deleted: bool, now: Instant) {
        match object.0 {
            Decoded::Speaker(SpeakerObject { metadata, status })
                if metadata.name.as_deref() == Some(self.0.node.as_str()) =>
            {
                self.store(OwnSpeaker { metadata, status }, is_deleted, now);
            }
            Decoded::Speaker(object) => self.store(object, is_deleted, now),
            Decoded::Configuration(object) => self.store(object, is_deleted, now),
            Decoded::Node(object) => self.store(object, is_deleted, now),
            Decoded::SpeakerPods(object) => self.store(object, is_deleted, now),
            Decoded::Slice(object) => self.store(object, is_deleted, now),
            Decoded::Service(object) => self.store(object, is_deleted, now),
        }
    }

    pub(crate) fn finish_lists(&mut self, now: Instant) {
        if !self.0.progress.all_synced() {
            ServiceObject::finish(&mut self.0, now);
            for watch in Watch::ALL {
                self.0.progress.synced(watch);
            }
        }
    }

    pub(crate) fn handle_failure(&mut self, now: Instant) {
        self.0.progress.fails(Watch::Services, now);
        self.0.changed(now);
    }

    /// Returns `None` if nothing has changed.
    pub(crate) fn snapshot(&mut self) -> Option<Snapshot> {
        self.0.should_publish().then(|| self.0.snapshot())
    }

    fn store(&mut self, object: impl Watched, is_deleted: bool, now: Instant) {
        if is_deleted { object.delete(&mut self.0, now) } else { object.apply(&mut self.0, now) }
    }
}
