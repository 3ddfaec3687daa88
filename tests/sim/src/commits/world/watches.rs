//! The speakers' watches. Each object is decoded once for all speakers.

use std::collections::BTreeMap;
use std::time::Instant;

use crds::names::object;
use operator_core::memory::Store;
use operator_core::operator::Target;
use speaker::offline::{Kind, Object};

use super::network::Network;
use super::{REQUEST_TIME, trace};
use crate::commits::report;

#[derive(Default)]
pub(super) struct Watches {
    pub(super) read_version: u64,
    pub(super) deliver_at: Option<Instant>,
    latest: BTreeMap<Target, Event>,
}

struct Event {
    version: u64,
    object: Object,
    is_deleted: bool,
}

#[derive(Default)]
pub(super) struct Changes {
    pub(super) has_backend: bool,
    pub(super) concerns_speaker_pods: bool,
}

impl Watches {
    pub(super) fn read(&mut self, store: &Store, network: &Network) -> Changes {
        let mut changes = Changes::default();
        let since = std::mem::replace(&mut self.read_version, store.version());
        for (target, value, is_deleted) in store.changes_since(since) {
            let state = || if is_deleted { "is deleted".to_owned() } else { report::describe(value) };
            trace!(network, "{} {} {}", target.kind, target.name, state());

            let is_of_speakers = target.name == object::SPEAKERS_SERVICE;
            changes.concerns_speaker_pods |= target.kind == "DaemonSet" || (is_of_speakers && target.kind == "Service");
            let kind = match target.kind.as_str() {
                "ConfigMap" if target.name == object::CONFIGURATION => Kind::Configuration,
                "Node" => Kind::Node,
                "Speaker" => Kind::Speaker,
                "EndpointSlice" if is_of_speakers => Kind::SpeakerPods,
                "EndpointSlice" => Kind::Slice,
                "Service" => Kind::Service,
                _ => continue,
            };
            changes.has_backend |= matches!(kind, Kind::Slice | Kind::Service);

            // Only a list shows a Speaker's write that concerns no other speaker.
            let known = self.latest.get(target).map(|event| event.version);
            let version = match known {
                Some(version) if value["status"]["reportOnly"] == true && !is_deleted => version,
                Some(_) | None => self.read_version,
            };
            let object = Object::decode(kind, value).expect("a speaker can read each object");
            self.latest.insert(target.clone(), Event { version, object, is_deleted });
            self.deliver_at.get_or_insert(network.now + REQUEST_TIME);
        }
        changes
    }

    /// The latest event of each object, with whether that is a deletion.
    pub(super) fn events_since(&self, version: u64) -> impl Iterator<Item = (Object, bool)> {
        let events = self.latest.values().filter(move |event| event.version > version);
        events.map(|event| (event.object.clone(), event.is_deleted))
    }
}
