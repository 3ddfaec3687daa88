//! Turns the cached objects into the inputs of the core.

use super::cache::Cache;
use crate::address::Holdings;
use crate::cluster::placement::{is_selected, takes_speaker};
use crate::cluster::{Node, Progress};
use crate::json;
use crate::operator::watch::Watched;
use crate::reach;
use crate::stack::children::api_server::ApiServers;
use crate::stack::children::daemonset::{self, OwnPod};
use crate::stack::children::diff::Observed;
use crate::stack::configuration::guard::Situation;
use crate::stack::input::manifests::Manifests;
use crate::stack::input::metallb::Snapshot;
use crate::stack::object::{Kind, ObjectId};
use crate::stack::rollout::Participant;
use crate::stack::status::sessions;
use crds::names::object;
use crds::stack::SpeakersSpec;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

impl Manifests for Cache {
    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        self.all(if kind == Kind::Secret { Watched::PasswordSources } else { Watched::Objects(kind) })
    }

    fn metallb(&self) -> Cow<'_, Snapshot> {
        Cow::Borrowed(&self.metallb)
    }
}

/// The existing objects that may be children: all configuration objects, and objects of other kinds with our names.
pub(crate) fn observed(cache: &Cache, namespace: &str) -> Observed {
    let mut observed = Observed::new();
    for kind in Kind::CONFIGURATION {
        for found in cache.all(Watched::Objects(kind)) {
            observed.insert(ObjectId::new(kind, namespace, json::name(found)), found.clone());
        }
    }
    let named = [
        (Kind::Secret, object::MEMBERSHIP_SECRET),
        (Kind::Secret, object::BGP_PASSWORDS),
        (Kind::ConfigMap, object::CONFIGURATION),
        (Kind::ConfigMap, object::CONFIGURATION_COPY),
        (Kind::Service, object::SPEAKERS_SERVICE),
        (Kind::Service, object::API_SERVER),
        (Kind::EndpointSlice, object::API_SERVER_SLICES[0]),
        (Kind::EndpointSlice, object::API_SERVER_SLICES[1]),
        (Kind::DaemonSet, object::SPEAKER),
    ];
    for (kind, name) in named {
        let id = ObjectId::new(kind, namespace, name);
        if let Some(found) = cache.get(Watched::of(&id), namespace, name) {
            observed.insert(id, found.clone());
        }
    }
    observed
}

/// The API servers and the Nodes that run them.
pub(crate) fn api_servers(cache: &Cache) -> ApiServers {
    let all = |watched| cache.all(watched).collect::<Vec<_>>();
    let slices = [all(Watched::ApiServers), all(Watched::Objects(Kind::EndpointSlice))].concat();
    ApiServers::find(&slices, &cache.nodes, &cache.speakers)
}

/// Above any real configuration number, and far below the API's limit (int64).
const NO_CONFIGURATION: u64 = 1 << 40;

/// The configuration number that each node's speaker uses. The next number must exceed all of them, so an implausibly
/// large one is ignored.
pub(crate) fn acting(cache: &Cache) -> BTreeMap<String, u64> {
    let numbers = cache.speakers.iter().filter_map(|(node, speaker)| Some((node.clone(), speaker.configuration?)));
    numbers.filter(|(_, number)| *number < NO_CONFIGURATION).collect()
}

/// The BGP sessions that each Node's speaker reports.
pub(crate) fn sessions(cache: &Cache) -> sessions::Reported {
    cache.speakers.iter().map(|(node, speaker)| (node.clone(), speaker.sessions.clone())).collect()
}

/// The Nodes. One whose speaker was declared dead counts as NotReady.
pub(crate) fn nodes(cache: &Cache, holdings: Option<&Holdings>) -> Vec<Node> {
    let dead = holdings.map(|holdings| holdings.dead_speakers.clone()).unwrap_or_default();
    cache.nodes.values().map(|node| Node::clone(node).or_dead(&dead)).collect()
}

/// The nodes whose speakers have reported.
pub(crate) fn participants(cache: &Cache, nodes: &[Node]) -> Vec<Participant> {
    let ready = cache.ready_nodes();
    let read = |node: &Node| {
        let speaker = cache.speakers.get(&node.name)?;
        Some(Participant {
            node: node.name.clone(),
            is_live: node.is_ready && ready.contains(&node.name),
            is_counted: node.is_counted(),
            configuration: speaker.configuration?,
            sessions: speaker.progress.clone(),
        })
    };
    nodes.iter().filter_map(read).collect()
}

/// What the guard needs of the speakers' reports. Its nodes are those that have a speaker, and those that `spec` would
/// give one. Every report counts while the DaemonSet is missing, because the operator restores that at once.
pub(crate) fn situation(cache: &Cache, namespace: &str, spec: &SpeakersSpec, holdings: &Holdings) -> Situation {
    let set = cache.get(Watched::Objects(Kind::DaemonSet), namespace, object::SPEAKER);
    let present = set.map_or(&Value::Null, |set| &set["spec"]["template"]["spec"]);
    let wanted = daemonset::pod(spec, &OwnPod::default());

    let mut situation = Situation::default();
    for node in &nodes(cache, Some(holdings)) {
        let report = cache.speakers.get(&node.name).filter(|it| it.interfaces.is_some() && is_selected(node, present));
        let Some(speaker) = report else {
            let is_new = node.is_ready && !takes_speaker(node, present) && takes_speaker(node, &wanted);
            situation.nodes.extend(is_new.then(|| reach::Node::new(node, None, present)));
            continue;
        };

        // A cordon starts a drain only with `speakers.drainOn`.
        let node = Node { is_leaving: node.is_leaving || (node.is_cordoned && speaker.is_draining), ..node.clone() };
        let sessions = speaker.progress.clone();
        situation.nodes.push(reach::Node { sessions, ..reach::Node::new(&node, speaker.interfaces.clone(), present) });
        if node.is_ready {
            situation.local_endpoints.extend_from_slice(&speaker.local_endpoints);
            situation.unasked.extend(&speaker.unasked);
            let waiting =
                speaker.sessions.iter().filter(|it| speaker.progress.get(&it.peer) == Some(&Progress::Waiting));
            let addresses = waiting.filter_map(|it| Some((it.peer.clone(), it.address.as_ref()?.parse().ok()?)));
            situation.waiting_routers.extend(addresses);
        }
    }

    let Situation { nodes, waiting_routers, .. } = &mut situation;
    waiting_routers.retain(|peer, _| nodes.iter().all(|node| node.sessions.get(peer) != Some(&Progress::Working)));
    situation
}

/// The versions of all objects in which a user can edit a password. A write of a status changes no generation.
pub(crate) fn password_versions(cache: &Cache) -> Vec<String> {
    let with_spec = [Watched::Stacks, Watched::Objects(Kind::BGPPeer), Watched::Metallb(Kind::BGPPeer)];
    let generations = with_spec.into_iter().flat_map(|it| cache.all(it)).map(|it| &it["metadata"]["generation"]);
    let values = cache.all(Watched::Objects(Kind::ConfigMap)).filter(|it| cache.has_values_in(json::name(it)));
    let versions = cache.all(Watched::PasswordSources).chain(values).map(|it| &it["metadata"]["resourceVersion"]);
    generations.chain(versions).map(Value::to_string).collect()
}

/// The nodes whose speakers cannot reach all other speakers.
pub(crate) fn partly_connected(cache: &Cache) -> BTreeSet<String> {
    cache.speakers.iter().filter(|(_, speaker)| speaker.is_partly_connected).map(|(node, _)| node.clone()).collect()
}

#[cfg(test)]
mod tests;
