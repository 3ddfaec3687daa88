//! Saves the last snapshot to disk, for a speaker that restarts while the API server is unreachable.
//!
//! The file is replaced atomically. It is valid for [`MAX_AGE`] and only on the same node, and it contains no secrets.
//! An unreadable file is treated as absent.
//!
//! A restarted speaker does not answer for a Service that is newer than its file, although the other speakers believe
//! that it does. Changes are therefore written within [`SHORTEST_PAUSE`], unless that would use more than 1% of a core.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Write};
use std::iter;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

use api_client::error::chain;
use pauses::Throttle;
use serde::{Deserialize, Serialize};
use speaker_core::view::Established;
use speaker_core::view::{
    Backends, EndpointConditions, Endpoints, Labels, Node, NodeName, Probing, Selection, Service, ServiceName,
    Services, TrafficPolicy,
};
use tokio::sync::watch;
use tokio::task;
use tokio::time::{self, Instant};

use crate::cluster::observe;
use crate::cluster::snapshot::{
    Accepted, DrainSignals, Identity, NodeFacts, PublishedSpeaker, Snapshot, SpeakerEndpoint,
};

/// The minimum time between two writes.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// After a write, the task pauses for `factor` times its duration.
const THROTTLE: Throttle = Throttle { factor: 100, longest: Duration::from_secs(10) };
/// An unchanged snapshot is written again at this interval, so that it does not expire while it is still correct.
const REFRESH: Duration = Duration::from_secs(60 * 60);
/// After this long without a watch failure, the snapshot counts as current.
const STABLE_AFTER: Duration = Duration::from_secs(120);
/// The maximum age of the file, in wall-clock time because the monotonic clock does not survive a reboot.
const MAX_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// The version of the file format. Files of other versions are ignored.
const FORMAT: u32 = 1;
const FILE: &str = "view.json";

/// Why the snapshot could not be saved.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    #[error("cannot write {path} (set by --state-dir)", path = path.display())]
    Write { path: PathBuf, source: io::Error },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Saved<S> {
    form: u32,
    node: String,
    /// Seconds since 1970.
    written_at: u64,
    configuration: Option<String>,
    services: S,
    nodes: BTreeMap<String, SavedNode>,
    speakers: BTreeMap<String, SavedSpeaker>,
    endpoints: Vec<SavedEndpoint>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedService {
    namespace: String,
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    class: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    labels: BTreeMap<String, String>,
    addresses: Vec<IpAddr>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    local: bool,
    /// Only for a `Local` Service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    held_since: Option<u32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ranks: Vec<(IpAddr, u32)>,
    nodes: Vec<String>,
    /// It has usable endpoints outside the cluster, and none within.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    elsewhere: bool,
    /// It has endpoints, none of them usable.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    unready: bool,
    /// The nodes whose endpoints are all unusable.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unready_nodes: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    in_use: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    tentative: Vec<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    accepted_selection: Option<Selection>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    always_announce: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_source_ranges: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    skips_relay: bool,
    /// Its ready endpoints on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ready_here: Option<u32>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedNode {
    labels: BTreeMap<String, String>,
    network_unavailable: bool,
    drain: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    cordoned: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    taints: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kubelet_port: Option<u16>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedSpeaker {
    member: Option<crds::speaker::MemberRecord>,
    configuration: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    node_addresses: Vec<crds::speaker::NodeAddress>,
    #[serde(default, skip_serializing_if = "Established::is_empty")]
    established: Established,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedEndpoint {
    node: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    address: Option<IpAddr>,
    pod: Option<String>,
    ready: bool,
    leaving: bool,
}

/// Saves each changed snapshot. Writes run on a blocking thread: a disk can stall for seconds, and if the announcer
/// stalled with it, the other speakers would declare this node dead.
pub(crate) async fn run(directory: PathBuf, node: NodeName, mut snapshots: watch::Receiver<Option<Arc<Snapshot>>>) {
    let mut failing = false;
    let mut written: Option<Content> = None;
    // A watch that fails intermittently produces snapshots with the same content. They must not delay the refresh.
    let mut refresh_at = Instant::now() + REFRESH;
    loop {
        let changed = time::timeout_at(refresh_at, snapshots.changed()).await;
        if matches!(changed, Ok(Err(_))) {
            return;
        }
        let snapshot = snapshots.borrow_and_update().clone().filter(|snapshot| !snapshot.restored);
        let is_due = |snapshot: &Arc<Snapshot>| match changed {
            Ok(_) => written.as_ref().is_none_or(|written| !written.is_of(snapshot)),
            // Nothing has changed for a long time. Refresh the file only if the watches work.
            Err(_) => {
                snapshot.failures.is_none_or(|failures| Instant::from_std(failures.last).elapsed() > STABLE_AFTER)
            }
        };
        if changed.is_err() {
            refresh_at = Instant::now() + REFRESH;
        }
        let Some(snapshot) = snapshot else { continue };
        if is_due(&snapshot) {
            let started = Instant::now();
            let content = Content::of(&snapshot);
            let (directory, node) = (directory.clone(), node.clone());
            let writing = task::spawn_blocking(move || write(&directory, &node, &snapshot));
            let Ok(result) = writing.await else { return };
            let pause = THROTTLE.after(started.elapsed()).max(SHORTEST_PAUSE);
            if let Err(error) = &result
                && !failing
            {
                tracing::warn!(
                    error = chain(error),
                    "cannot cache the cluster state; a restart will need the API server"
                );
            }
            failing = result.is_err();
            if !failing {
                written = Some(content);
                refresh_at = Instant::now() + REFRESH;
            }
            time::sleep(pause).await;
        } else if changed.is_ok() {
            // The next comparison then covers only the next change.
            written = Some(Content::of(&snapshot));
        }
    }
}

/// Identifies a snapshot's content. While the API server is unreachable, each failure produces a snapshot
/// with the same content. Saving it would make stale data look fresh.
struct Content {
    configuration: Weak<Accepted>,
    services: Services,
    nodes: Weak<BTreeMap<NodeName, Arc<NodeFacts>>>,
    speakers: Weak<BTreeMap<NodeName, Arc<PublishedSpeaker>>>,
    endpoints: Weak<[SpeakerEndpoint]>,
}

impl Content {
    fn of(snapshot: &Snapshot) -> Self {
        Self {
            configuration: snapshot.configuration.as_ref().map(Arc::downgrade).unwrap_or_default(),
            services: snapshot.services.clone(),
            nodes: Arc::downgrade(&snapshot.nodes),
            speakers: Arc::downgrade(&snapshot.speakers),
            endpoints: Arc::downgrade(&snapshot.endpoints),
        }
    }

    fn is_of(&self, snapshot: &Snapshot) -> bool {
        let other = Self::of(snapshot);
        let has_affinity =
            snapshot.configuration.as_ref().is_some_and(|active| active.facts.settings.returns_to_preferred);
        let part = |service| announced_part(service, has_affinity);
        self.configuration.ptr_eq(&other.configuration)
            && other.services.changed_since(&self.services).all(|[old, new]| old.map(part) == new.map(part))
            && self.nodes.ptr_eq(&other.nodes)
            && self.speakers.ptr_eq(&other.speakers)
            && self.endpoints.ptr_eq(&other.endpoints)
    }
}

/// The part of a Service that a restored speaker's announcements depend on. Any node forwards to the pods of a `Cluster`
/// Service, so their nodes count only if the election prefers them. Each change causes a write of the whole file.
fn announced_part(service: &Service, has_affinity: bool) -> (SavedService, &Labels) {
    let mut saved = saved_service(service, "", &[]);
    if !saved.local {
        saved.ready_here = None;
    }
    if !has_affinity {
        saved.unready_nodes.clear();
    }
    if !saved.local && !has_affinity {
        saved.elsewhere |= !saved.nodes.is_empty();
        saved.nodes.clear();
    }
    (saved, &service.labels)
}

pub(crate) fn write(directory: &Path, node: &NodeName, snapshot: &Snapshot) -> Result<(), StateError> {
    let path = directory.join(FILE);
    let temporary = directory.join("view.json.new");
    let written = File::create(&temporary).and_then(|file| {
        let mut file = BufWriter::new(file);
        serde_json::to_writer(&mut file, &saved(node, snapshot))?;
        file.flush()?;
        fs::rename(&temporary, &path)
    });
    written.map_err(|source| StateError::Write { path, source })
}

/// Reads the saved snapshot, if it belongs to this node and has not expired.
pub(crate) fn read(directory: &Path, node: &NodeName, now: SystemTime) -> Option<Snapshot> {
    let path = directory.join(FILE);
    let file = File::open(&path).ok()?;
    let saved: Saved<Vec<SavedService>> = match serde_json::from_reader(BufReader::new(file)) {
        Ok(saved) => saved,
        Err(error) => {
            tracing::warn!(%error, path = %path.display(), "ignoring an unreadable cluster state cache");
            return None;
        }
    };
    let age = seconds(now).checked_sub(saved.written_at);
    let fresh = age.is_some_and(|age| age <= MAX_AGE.as_secs());
    (saved.form == FORMAT && saved.node == node.as_str() && fresh).then(|| restored(saved))
}

/// Serializes Services one by one. A copy of 10,000 Services would be the largest allocation in the process.
struct SavedServices<'a> {
    services: &'a Services,
    /// The served class. Each release reads a Service of that class as one of ours.
    class: &'a str,
    label_keys: &'a [String],
}

impl Serialize for SavedServices<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.services.iter().map(|it| saved_service(it, self.class, self.label_keys)))
    }
}

fn saved<'a>(node: &NodeName, snapshot: &'a Snapshot) -> Saved<SavedServices<'a>> {
    let label_keys = snapshot.configuration.as_ref().map_or(&[][..], |accepted| &accepted.label_keys);
    let class = observe::served_class(snapshot.configuration.as_deref());
    Saved {
        form: FORMAT,
        node: node.to_string(),
        written_at: seconds(SystemTime::now()),
        configuration: snapshot.configuration.as_ref().map(|accepted| accepted.document.to_string()),
        services: SavedServices { services: &snapshot.services, class, label_keys },
        nodes: snapshot.nodes.iter().map(|(name, facts)| (name.to_string(), saved_node(facts))).collect(),
        speakers: snapshot.speakers.iter().map(|(name, speaker)| (name.to_string(), saved_speaker(speaker))).collect(),
        endpoints: snapshot.endpoints.iter().map(saved_endpoint).collect(),
    }
}

fn saved_service(service: &Service, class: &str, label_keys: &[String]) -> SavedService {
    let labels = label_keys.iter().filter_map(|key| Some((key.clone(), service.labels.get(key)?.to_owned())));
    // Both families are merged. They rarely differ, and a restored speaker probes before it takes any address.
    let endpoints: Endpoints = iter::once(&service.endpoints).chain(service.endpoints_v6.as_ref()).collect();
    SavedService {
        namespace: service.name.namespace().to_owned(),
        name: service.name.name().to_owned(),
        class: (!class.is_empty()).then(|| class.to_owned()),
        labels: labels.collect(),
        addresses: service.addresses.to_vec(),
        local: service.traffic_policy == TrafficPolicy::Local,
        held_since: (service.traffic_policy == TrafficPolicy::Local).then_some(service.held_since),
        ranks: service.ranks.to_vec(),
        nodes: endpoints.nodes().iter().map(ToString::to_string).collect(),
        elsewhere: endpoints.nodes().is_empty() && endpoints.any_usable(),
        unready: !endpoints.is_empty() && !endpoints.any_usable(),
        unready_nodes: endpoints.unready_nodes().iter().map(ToString::to_string).collect(),
        in_use: service.in_use,
        tentative: service.tentative.to_vec(),
        accepted_selection: service.accepted_selection,
        always_announce: service.needs_no_endpoints(),
        has_source_ranges: service.has_source_ranges,
        skips_relay: service.skips_relay,
        ready_here: Some(service.endpoints.ready_here()).filter(|count| *count > 0),
    }
}

fn saved_node(facts: &NodeFacts) -> SavedNode {
    SavedNode {
        labels: facts.labels.clone(),
        network_unavailable: facts.node.network_unavailable,
        drain: facts.drain_signals.drain,
        cordoned: facts.drain_signals.cordoned,
        taints: facts.drain_signals.taints.clone(),
        kubelet_port: facts.node.kubelet_port,
    }
}

fn saved_speaker(speaker: &PublishedSpeaker) -> SavedSpeaker {
    let configuration = speaker.record.as_ref().map(|record| record.configuration);
    SavedSpeaker {
        member: speaker.written.clone(),
        configuration,
        node_addresses: speaker.node_addresses.clone(),
        established: speaker.established.clone(),
    }
}

fn saved_endpoint(endpoint: &SpeakerEndpoint) -> SavedEndpoint {
    SavedEndpoint {
        node: endpoint.node.to_string(),
        address: endpoint.address,
        pod: endpoint.pod.as_deref().map(str::to_owned),
        ready: endpoint.ready,
        leaving: endpoint.leaving,
    }
}

fn restored(saved: Saved<Vec<SavedService>>) -> Snapshot {
    let configuration = saved.configuration.and_then(|document| observe::configuration(&document).ok());
    let class = observe::served_class(configuration.as_ref());
    let ours = saved.services.into_iter().filter(|it| observe::is_ours(it.class.as_deref(), class));
    let services = ours.map(restored_service).collect();
    let nodes = saved.nodes.into_iter().map(|(name, node)| (NodeName::from(name), Arc::new(restored_node(node))));
    let speakers = saved.speakers.into_iter().map(|(name, speaker)| {
        let record = speaker.member.as_ref().map(|member| Arc::new(observe::record(member, speaker.configuration)));
        let published = PublishedSpeaker {
            identity: Identity::default(),
            record,
            written: speaker.member,
            node_addresses: speaker.node_addresses,
            established: speaker.established,
            without_password: Vec::new(),
            without_relay: Vec::new(),
            awaits_turn: false,
        };
        (NodeName::from(name), Arc::new(published))
    });
    let endpoints = saved.endpoints.into_iter().map(|endpoint| SpeakerEndpoint {
        node: NodeName::from(endpoint.node),
        address: endpoint.address,
        pod: endpoint.pod.map(Into::into),
        ready: endpoint.ready,
        leaving: endpoint.leaving,
    });
    Snapshot {
        configuration: configuration.map(Arc::new),
        configuration_error: None,
        turns: Arc::default(),
        taken_out: Arc::default(),
        services,
        nodes: Arc::new(nodes.collect()),
        speakers: Arc::new(speakers.collect()),
        endpoints: endpoints.collect(),
        failures: None,
        seen: Instant::now(),
        restored: true,
    }
}

fn restored_service(saved: SavedService) -> Service {
    let usable = EndpointConditions::default();
    let unready = EndpointConditions { ready: Some(false), serving: None };
    let nodes = saved.nodes.into_iter().map(|node| (Some(NodeName::from(node)), usable));
    let unready_nodes = saved.unready_nodes.into_iter().map(|node| (Some(NodeName::from(node)), unready));
    let extra = [saved.elsewhere.then_some((None, usable)), saved.unready.then_some((None, unready))];
    Service {
        name: ServiceName::new(&saved.namespace, &saved.name),
        labels: saved.labels.into_iter().collect(),
        addresses: saved.addresses.into(),
        traffic_policy: if saved.local { TrafficPolicy::Local } else { TrafficPolicy::Cluster },
        endpoints: Endpoints::new(nodes.chain(unready_nodes).chain(extra.into_iter().flatten()))
            .with_ready_here(saved.ready_here.unwrap_or_default()),
        endpoints_v6: None,
        allocation: 0,
        held_since: saved.held_since.unwrap_or_default(),
        ranks: saved.ranks.into(),
        in_use: saved.in_use,
        tentative: saved.tentative.into(),
        accepted_selection: saved.accepted_selection,
        always_announce: saved.always_announce,
        has_source_ranges: saved.has_source_ranges,
        skips_relay: saved.skips_relay,
        ports: [].into(),
        // Only a new endpoint needs the port, and that comes with a newer Service from the API server.
        health_check_port: None,
        // Without the API server, no result could be reported.
        probing: Probing::default(),
        // Saved pods may have ended, and a rule would then be worse than kube-proxy's own.
        backends: Backends::default(),
    }
}

fn restored_node(saved: SavedNode) -> NodeFacts {
    let labels: Labels = saved.labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    let node = Node {
        labels,
        network_unavailable: saved.network_unavailable,
        // A speaker that reads the file after a shutdown runs in the next boot.
        is_shutting_down: false,
        kubelet_port: saved.kubelet_port,
    };
    let drain_signals = DrainSignals { drain: saved.drain, cordoned: saved.cordoned, taints: saved.taints };
    NodeFacts { node, labels: saved.labels, drain_signals }
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests;
