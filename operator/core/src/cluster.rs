//! The Nodes and Speakers, as all of the operator's decisions see them.

pub mod placement;
pub mod spread;

use crate::json::{condition, items, text};
use crds::SpeakerStatus;
use crds::announcement::AnnouncementReason;
use crds::condition::ConditionType;
use crds::names::annotation;
use crds::speaker::{LocalEndpoints, MemberInterface, NodeAddressRole, SessionState, SessionStatus};
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The default of `spec.speakers.ports.metrics`.
pub const METRICS_PORT: u16 = 7947;
/// The default of `spec.speakers.ports.gossip`.
pub const GOSSIP_PORT: u16 = 7945;
/// With fewer speakers, no majority can report a death: one cannot tell the other node's failure from its own.
pub(crate) const MIN_SPEAKERS_FOR_MAJORITY: usize = 3;

/// The objects of one kind, by name. A Speaker has the name of its Node.
pub type ByName<T> = BTreeMap<String, Arc<T>>;

/// The objects that have changed, by name. A deleted object is `None`.
pub type Changes<T> = Vec<(String, Option<Arc<T>>)>;

/// The differences between two snapshots, in which an unchanged object keeps its `Arc`.
#[must_use]
pub fn changes<T>(previous: &ByName<T>, current: &ByName<T>) -> Changes<T> {
    let deleted = previous.keys().filter(|name| !current.contains_key(*name)).map(|name| (name.clone(), None));
    let applied = current.iter().filter(|(name, new)| previous.get(*name).is_none_or(|old| !Arc::ptr_eq(old, new)));
    deleted.chain(applied.map(|(name, new)| (name.clone(), Some(new.clone())))).collect()
}

/// The relevant fields of a Node. A kubelet's heartbeat changes none of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its UID.
    pub uid: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its taints.
    pub taints: Vec<Taint>,
    /// Its addresses of the type `InternalIP`.
    pub internal_addresses: Vec<IpAddr>,
    /// Its other IP addresses.
    pub external_addresses: Vec<IpAddr>,
    /// Its condition Ready is True.
    pub is_ready: bool,
    /// That condition is Unknown, because the kubelet no longer reports.
    pub is_unreachable: bool,
    /// The last transition time of that condition.
    pub since: Option<Timestamp>,
    /// It is cordoned.
    pub is_cordoned: bool,
    /// It is being deleted or drained of its addresses.
    pub is_leaving: bool,
}

/// A taint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Taint {
    /// Its key.
    pub key: String,
    /// Its value.
    pub value: String,
    /// NoSchedule, PreferNoSchedule or NoExecute.
    pub effect: String,
}

impl Node {
    /// Reads a Node. A malformed field counts as absent.
    #[must_use]
    pub fn read(object: &Value) -> Self {
        let (metadata, spec, status) = (&object["metadata"], &object["spec"], &object["status"]);
        let labels = metadata["labels"].as_object().into_iter().flatten();
        let taint = |t: &Value| Taint { key: text(&t["key"]), value: text(&t["value"]), effect: text(&t["effect"]) };
        let addresses = |is_internal: bool| {
            let entries = items(&status["addresses"]).filter(|entry| (entry["type"] == "InternalIP") == is_internal);
            entries.filter_map(|entry| entry["address"].as_str()?.parse().ok()).collect()
        };
        let ready = condition(object, "Ready");
        let is_drained = |marks: &Value| marks[annotation::DRAIN].as_str().is_some_and(|value| value != "false");
        Self {
            name: text(&metadata["name"]),
            uid: text(&metadata["uid"]),
            labels: labels.map(|(key, value)| (key.clone(), text(value))).collect(),
            taints: items(&spec["taints"]).map(taint).collect(),
            internal_addresses: addresses(true),
            external_addresses: addresses(false),
            is_ready: ready["status"] == "True",
            is_unreachable: ready["status"] == "Unknown",
            since: ready["lastTransitionTime"].as_str().and_then(|time| time.parse().ok()),
            is_cordoned: spec["unschedulable"] == true,
            is_leaving: metadata["deletionTimestamp"].is_string()
                || is_drained(&metadata["annotations"])
                || is_drained(&metadata["labels"]),
        }
    }

    /// All its IP addresses.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.internal_addresses.iter().chain(&self.external_addresses).copied()
    }

    /// Takes the Node as NotReady if its speaker is among the `dead`. Kubernetes needs most of a minute to notice.
    #[must_use]
    pub fn or_dead(self, dead: &BTreeSet<String>) -> Self {
        Self { is_ready: self.is_ready && !dead.contains(&self.name), ..self }
    }

    /// Whether the stack's readiness depends on this Node.
    #[must_use]
    pub fn is_counted(&self) -> bool {
        self.is_ready && !self.is_in_maintenance()
    }

    /// Whether the node may be turned off on purpose.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        self.is_cordoned || self.is_leaving
    }
}

/// The part of a Speaker's status that the stack depends on. Most new Services do not change it.
#[derive(Debug, Default, PartialEq)]
pub struct SpeakerSummary {
    /// The number of the configuration that the speaker uses.
    pub configuration: Option<u64>,
    /// The peer, address, state and last error of each BGP session.
    pub sessions: Vec<SessionStatus>,
    /// How far each session has come in a rollout, by peer.
    pub progress: BTreeMap<String, Progress>,
    /// The node's interfaces, once the speaker has reported them.
    pub interfaces: Option<Vec<MemberInterface>>,
    /// The addresses on those interfaces.
    pub addresses: Vec<IpAddr>,
    /// The speaker cannot reach all other speakers.
    pub is_partly_connected: bool,
    /// The node leaves its addresses to others.
    pub is_draining: bool,
    /// The nodes with the pods of `Local` Services, if this speaker reports them.
    pub local_endpoints: Vec<LocalEndpoints>,
    /// The addresses that it answers for off-subnet, and that no host has asked it for.
    pub unasked: Vec<IpAddr>,
}

impl SpeakerSummary {
    /// Summarizes a status.
    #[must_use]
    pub fn of(status: &SpeakerStatus) -> Self {
        let session = |SessionStatus { peer, address, state, last_error, .. }| SessionStatus {
            peer,
            address,
            state,
            last_error,
            ..SessionStatus::default()
        };
        let bound = status.node_addresses.iter().filter(|it| it.role == NodeAddressRole::Interface);
        Self {
            configuration: status.configuration,
            sessions: status.bgp.iter().flat_map(|bgp| &bgp.sessions).cloned().map(session).collect(),
            progress: progress(status),
            interfaces: status.member.as_ref().map(|member| member.interfaces.clone()),
            addresses: bound.filter_map(|it| it.address.parse().ok()).collect(),
            is_partly_connected: crds::condition::get(&status.conditions, ConditionType::MembershipPartial).is_some(),
            is_draining: status.member.as_ref().is_some_and(|member| member.draining),
            local_endpoints: status.local_endpoints.clone(),
            unasked: status.unasked().collect(),
        }
    }
}

/// How far one session has come with the configuration that its speaker reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It is established with older settings.
    Waiting,
    /// It has the new settings, and is not established or cannot send any of its routes.
    Failing,
    /// It is established with the new settings, and has sent its routes.
    Working,
}

/// Reads the sessions of a `Speaker`, by peer.
#[must_use]
pub fn progress(status: &SpeakerStatus) -> BTreeMap<String, Progress> {
    let read = |session: &SessionStatus| {
        let has = |reason: AnnouncementReason| {
            status.warnings.iter().any(|it| it.reason == reason.as_str() && it.peer.as_ref() == Some(&session.peer))
        };
        let sends_nothing = session.prefixes_sent == 0 && has(AnnouncementReason::FamilyNotSent);
        if has(AnnouncementReason::AwaitingTurn) {
            Progress::Waiting
        } else if session.state != SessionState::Established || sends_nothing {
            Progress::Failing
        } else {
            Progress::Working
        }
    };
    status.bgp.iter().flat_map(|bgp| &bgp.sessions).map(|session| (session.peer.clone(), read(session))).collect()
}
