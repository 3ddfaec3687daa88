//! Condenses the state of the cluster into the facts whose changes the history records.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use crds::announcement::layer2_owners;
use crds::condition::{self, ConditionType};
use crds::speaker::{BFDState, KubeProxyHealth, Protocol, SessionState};
use crds::{LoadBalancerStackStatus, SpeakerStatus};
use jiff::Timestamp;

use crate::address::input::view::ObservedStatus;
use crate::address::{Announcements, ServiceKey};
use crate::problems::{self, Problem};

/// The hold time of a session whose speaker reports none.
const DEFAULT_HOLD_SECONDS: u16 = 90;

/// The nodes and the Services at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    pub(super) nodes: BTreeMap<Arc<str>, Node>,
    pub(super) services: BTreeMap<ServiceKey, Service>,
    /// `fastFailover.pods` takes the pods of a dead node out of their Services.
    pub avoids_dead_pods: bool,
    /// `fastFailover.routes` takes the traffic away from a dead node's routes.
    pub outbids_dead_routes: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) state: NodeState,
    pub(super) is_draining: bool,
    pub(super) cannot_forward: bool,
    /// The routes that a router would keep after the node's death.
    pub(super) routes: Option<Routes>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeState {
    Up,
    /// The other speakers have declared its speaker dead, and Kubernetes has not noticed anything yet.
    DeclaredDead,
    NodeNotReady,
    /// Kubernetes lists no serving speaker on a Node that is Ready.
    SpeakerNotReady,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Routes {
    /// The peers without BFD.
    pub(super) peers: Vec<String>,
    pub(super) hold_seconds: u16,
    pub(super) addresses: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) failure: Option<Box<Problem>>,
    /// Since when its stored conditions say that it works.
    pub(super) announced_at: Option<Timestamp>,
    /// Since when it has had an address.
    pub(super) allocated_at: Option<Timestamp>,
    pub(super) owners: Vec<Owner>,
}

/// The nodes that answer for an address in layer 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) address: IpAddr,
    /// `None` unless exactly one live speaker reports the address.
    pub(super) reported: Option<Arc<str>>,
    /// The one that the Service's condition names, which a previous leader may have written.
    pub(super) stored: Option<Arc<str>>,
}

impl Observation {
    /// Adds a node whose speaker has reported. All nodes must be added before the first Service.
    pub fn add_node(&mut self, name: &str, status: &SpeakerStatus, is_ready: bool, announcements: &Announcements) {
        let (Some(member), liveness) = (&status.member, announcements.liveness()) else { return };
        let state = match (liveness.is_live(name), is_ready) {
            (true, _) => NodeState::Up,
            (false, false) => NodeState::NodeNotReady,
            (false, true) if liveness.dead().contains(name) => NodeState::DeclaredDead,
            (false, true) => NodeState::SpeakerNotReady,
        };
        let node = Node {
            state,
            is_draining: member.draining,
            cannot_forward: member.kube_proxy == KubeProxyHealth::Unhealthy || member.fault.is_some(),
            routes: if state == NodeState::Up { None } else { routes(status) },
        };
        self.nodes.insert(name.into(), node);
    }

    /// Adds a Service that lbstack serves. The temporary ones of `lbstack test` have no history.
    pub fn add_service(&mut self, key: &ServiceKey, shown: &ObservedStatus, announcements: &Announcements) {
        if key.is_of_test() {
            return;
        }

        let known = |name: &str| self.nodes.get_key_value(name).map(|(name, _)| Arc::clone(name));
        let message = shown.announced.as_ref().map_or("", |condition| condition.message.as_str());
        let owner = |&address: &IpAddr| {
            let mut announcers = announcements.announcers(address, Protocol::Layer2);
            let reported =
                if let (Some(only), None) = (announcers.next(), announcers.next()) { known(only) } else { None };
            let stored = layer2_owners(message).find(|(named, _)| *named == address).and_then(|(_, node)| known(node));
            Owner { address, reported, stored }
        };
        let announced =
            shown.announced.as_ref().filter(|it| it.status == "True" && problems::of_probes(shown).is_none());
        let allocated = shown.allocated.as_ref().filter(|it| it.status == "True");
        let service = Service {
            failure: problems::of_clients(key, shown, announcements).map(Box::new),
            announced_at: announced.map(|condition| condition.last_transition_time.0),
            allocated_at: allocated.map(|condition| condition.last_transition_time.0),
            owners: shown.addresses.iter().map(owner).collect(),
        };
        self.services.insert(key.clone(), service);
    }

    /// Adds a Service of a class that lbstack no longer serves, and whose status no other controller has written since.
    /// Its conditions have been removed, so it counts as having worked.
    pub fn add_disowned(&mut self, key: &ServiceKey) {
        let message = "the stack's loadBalancerClass no longer selected it".to_owned();
        let failure = Problem { reason: "OtherClass".to_owned(), message, since: None };
        let (failure, announced_at) = (Some(Box::new(failure)), Some(Timestamp::UNIX_EPOCH));
        self.services.insert(key.clone(), Service { failure, announced_at, ..Service::default() });
    }
}

fn routes(status: &SpeakerStatus) -> Option<Routes> {
    let sessions = status.bgp.iter().flat_map(|bgp| &bgp.sessions);
    let slow =
        Vec::from_iter(sessions.filter(|it| it.state == SessionState::Established && it.bfd != Some(BFDState::Up)));
    let hold_seconds = slow.iter().map(|session| session.hold_time_seconds.unwrap_or(DEFAULT_HOLD_SECONDS)).max()?;
    let sent = status.address_groups.iter().find(|group| group.protocol == Protocol::Bgp && group.reason.is_none())?;
    let peers = slow.iter().map(|session| session.peer.clone()).collect();
    Some(Routes { peers, hold_seconds, addresses: sent.addresses.clone() })
}

/// What the stack's status says about its last commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commit {
    pub(super) applied: Option<Applied>,
    /// The revision that is not applied, and why.
    pub(super) held: Option<(String, Problem)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Applied {
    pub(super) number: u64,
    pub(super) at: Option<Timestamp>,
    pub(super) revision: String,
}

impl Commit {
    /// Reads the status of the active stack.
    #[must_use]
    pub fn of(status: &LoadBalancerStackStatus) -> Self {
        let applied = status.configuration.as_ref().map(|active| {
            let first = status.history.first().filter(|entry| entry.digest == active.digest);
            Applied {
                number: active.number,
                at: first.and_then(|entry| entry.first_reconciled.as_ref()).map(|time| time.0),
                revision: first.and_then(|entry| entry.revision.clone()).unwrap_or_default(),
            }
        });
        let stalled = condition::get(&status.conditions, ConditionType::Stalled).filter(|it| it.status == "True");
        let revision = status.source.as_ref().and_then(|source| source.revision.clone()).unwrap_or_default();
        Self { applied, held: stalled.map(|condition| (revision, condition.into())) }
    }
}
