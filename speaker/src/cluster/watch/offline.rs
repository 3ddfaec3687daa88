//! Builds snapshots from objects that the caller supplies, in place of the watches.

use std::collections::BTreeMap;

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
pub(crate) struct Watches {
    cluster: Cluster,
    /// By namespace and name. A selector with a new label needs a relist.
    services: BTreeMap<[Option<String>; 2], ServiceObject>,
}

impl Watches {
    pub(crate) fn new(node: NodeName, stores_pods: bool) -> Self {
        let mut cluster = Cluster::new(node);
        cluster.stores_pods = stores_pods;
        ServiceObject::begin(&mut cluster);
        Self { cluster, services: BTreeMap::new() }
    }

    pub(crate) fn handle_event(&mut self, object: Object, is_deleted: bool, now: Instant) {
        match object.0 {
            Decoded::Speaker(SpeakerObject { metadata, status })
                if metadata.name.as_deref() == Some(self.cluster.node.as_str()) =>
            {
                self.store(OwnSpeaker { metadata, status }, is_deleted, now);
            }
            Decoded::Speaker(object) => self.store(object, is_deleted, now),
            Decoded::Configuration(object) => self.store(object, is_deleted, now),
            Decoded::Node(object) => self.store(object, is_deleted, now),
            Decoded::SpeakerPods(object) => self.store(object, is_deleted, now),
            Decoded::Slice(object) => self.store(object, is_deleted, now),
            Decoded::Service(object) => {
                let key = [object.metadata.namespace.clone(), object.metadata.name.clone()];
                if is_deleted {
                    self.services.remove(&key);
                } else {
                    self.services.insert(key, object.clone());
                }
                self.store(object, is_deleted, now);
            }
        }
    }

    pub(crate) fn finish_lists(&mut self, now: Instant) {
        if !self.cluster.progress.all_synced() {
            ServiceObject::finish(&mut self.cluster, now);
            for watch in Watch::ALL {
                self.cluster.progress.synced(watch);
            }
        }

        if self.cluster.take_relist_of_services() {
            ServiceObject::begin(&mut self.cluster);
            self.services.values().for_each(|service| service.clone().apply(&mut self.cluster, now));
            ServiceObject::finish(&mut self.cluster, now);
        }
    }

    pub(crate) fn handle_failure(&mut self, now: Instant) {
        self.cluster.progress.fails(Watch::Services, now);
        self.cluster.changed(now);
    }

    /// Returns `None` if nothing has changed.
    pub(crate) fn snapshot(&mut self) -> Option<Snapshot> {
        self.cluster.should_publish().then(|| self.cluster.snapshot())
    }

    fn store(&mut self, object: impl Watched, is_deleted: bool, now: Instant) {
        if is_deleted { object.delete(&mut self.cluster, now) } else { object.apply(&mut self.cluster, now) }
    }
}
