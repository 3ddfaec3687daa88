//! The objects as lbstack's watches decode them. Each is decoded once for all speakers, and once for the operator.

use std::collections::BTreeMap;
use std::sync::Arc;

use operator_core::cluster::Node;
use operator_core::dead_pods;
use speaker::offline::{Kind, Object};

use crate::model::api::Key;
use crate::model::{Cluster, node};

#[derive(Default)]
pub(crate) struct Watches {
    /// Counts all writes.
    pub(super) version: u64,
    /// The latest write of each object.
    written: BTreeMap<Key, u64>,
    pub(super) operator_cache: dead_pods::Cluster,
    /// The latest write that speakers see.
    pub(super) speaker_version: u64,
    for_speakers: BTreeMap<Key, Event>,
}

struct Event {
    version: u64,
    object: Object,
    is_deleted: bool,
}

impl Watches {
    pub(crate) fn read_writes(&mut self, cluster: &mut Cluster) {
        for key in std::mem::take(&mut cluster.api.written) {
            self.version += 1;
            self.written.insert(key, self.version);
            if let Key::Speaker(id) = key
                && let Some(status) = cluster.api.speakers.get(&id)
            {
                self.operator_cache.speakers.insert(node::name(id).to_owned(), Arc::clone(status));
                if status.report_only {
                    continue;
                }
            }

            self.speaker_version = self.version;
            self.read(key, cluster);
        }
    }

    pub(super) fn written_since(&self, version: u64) -> impl Iterator<Item = Key> {
        // Most ticks have no write, and need no scan.
        let objects = if version < self.version { self.written.iter() } else { Default::default() };
        objects.filter(move |(_, written)| **written > version).map(|(key, _)| *key)
    }

    /// The latest event of each object, with whether that is a deletion.
    pub(super) fn events_since(&self, version: u64) -> impl Iterator<Item = (Object, bool)> {
        let events = self.for_speakers.values().filter(move |event| event.version > version);
        events.map(|event| (event.object.clone(), event.is_deleted))
    }

    fn read(&mut self, key: Key, cluster: &Cluster) {
        let cache = &mut self.operator_cache;
        let Some(object) = cluster.object(key) else {
            if let Key::Node(id) = key {
                cache.nodes.remove(node::name(id));
                cache.speakers.remove(node::name(id));
            }
            if let Some(event) = self.for_speakers.get_mut(&key) {
                event.version = self.version;
                event.is_deleted = true;
            }
            return;
        };

        let name =
            |number: usize| (cluster.services[number].namespace.to_owned(), cluster.services[number].name.clone());
        let kind = match key {
            Key::Configuration => Kind::Configuration,
            Key::Speaker(_) => Kind::Speaker,
            Key::SpeakerPods => Kind::SpeakerPods,
            Key::Node(id) => {
                cache.nodes.insert(node::name(id).to_owned(), Arc::new(Node::read(&object)));
                Kind::Node
            }
            Key::Slice(number) => {
                cache.slices.insert(name(number), dead_pods::Slice::read(&object));
                Kind::Slice
            }
            Key::Service(number) => {
                cache.services.insert(name(number), dead_pods::Service::read(&object));
                Kind::Service
            }
        };
        let object = Object::decode(kind, &object).expect("the model writes valid objects");
        self.for_speakers.insert(key, Event { version: self.version, object, is_deleted: false });
    }
}
