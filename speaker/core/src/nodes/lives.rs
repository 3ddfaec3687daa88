//! The table of lives: the only answer to "has that node failed, or booted?". It needs no API server and no majority.
//!
//! Membership knows only about speakers. A closed gossip port or a crashed speaker looks like a death, although the pods
//! work. Two further facts therefore decide: whether the node's kubelet answers, and the [boot](crate::view::Boot) in its
//! record. The election, the routes, the node rules and the resets read the resulting [`Outages`], and remember nothing
//! about nodes themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use crate::membership::MembershipState;
use crate::view::{Member, NodeName, Services, SpeakerEndpoint, View};

mod kubelet;
mod life;

use kubelet::Kubelet;
pub use kubelet::{KubeletAnswer, KubeletCheck};
use life::Life;
pub use life::SavedLife;

/// Why the pods of a node may not answer, from the least to the most certain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Failure {
    /// Its kubelet is ending its pods, which stay ready in their EndpointSlices for some seconds.
    ShuttingDown,
    /// The node has booted, or was dead and has yet to say whether it has.
    Returning,
    /// Its kernel still forwards, but neither its speaker nor its kubelet runs, as when it is out of memory.
    Hung,
    /// `fastFailover.paths` has taken it out.
    TakenOut,
    /// Neither its speaker nor its kubelet answers.
    Dead,
}

/// The other nodes that have failed.
pub type FailedNodes = BTreeMap<NodeName, Failure>;

/// The conclusions about the other nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outages {
    /// The nodes whose pods may not answer.
    pub failed: FailedNodes,
    /// The failures to publish. The operator marks pods on such reports, so a death must first have lasted a moment.
    pub reported: FailedNodes,
    /// When each of those failures began, or last became more certain.
    pub since: BTreeMap<NodeName, Instant>,
    /// The nodes whose pods' connections may be reset.
    pub lost: BTreeMap<NodeName, LostPods>,
    /// The nodes that still forward, and whose kubelets get a check when their speakers are down. A node thus stays
    /// in this set without a gap if only its speaker stops.
    pub running: BTreeSet<NodeName>,
    /// The nodes whose routes may be gone. That needs no failure of the node, because sessions end with its speaker.
    pub stale_sessions: StaleSessions,
    /// The nodes whose kubelets have not answered although they were up. This speaker finds no failure of those.
    pub hidden_kubelets: Vec<NodeName>,
    /// Whether no other kubelet has answered either.
    pub reaches_no_kubelet: bool,
}

/// The pods of a node that has booted, or has been away for too long.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostPods {
    pub(crate) cause: PodLoss,
    /// Those that were listed during the failure. An EndpointSlice forgets a replaced pod.
    pub(crate) pods: Arc<BTreeSet<IpAddr>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PodLoss {
    Dead,
    TakenOut,
    Booted,
}

/// The nodes whose reported sessions may predate their death.
///
/// A dead speaker cannot correct its status, and Kubernetes shows its pod as ready for most of a minute. When the node
/// returns, gossip knows that long before the node has connected to its routers again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StaleSessions {
    /// The nodes whose speakers are down, or have just returned.
    pub(crate) nodes: BTreeSet<NodeName>,
    /// The nodes whose kubelets are silent too.
    pub(crate) dead: BTreeSet<NodeName>,
}

/// One [`Life`] for each other Node.
#[derive(Debug, Default)]
pub(crate) struct Lives {
    lives: BTreeMap<NodeName, Life>,
    /// The Services whose pods the failed nodes have noted.
    services: Services,
    had_carrier: bool,
    may_be_outdated: bool,
}

impl Lives {
    /// Keeps a member down that the previous speaker knew as failed. A new speaker needs half a second to find that death
    /// again, and the API server shows the member's pod as ready for most of a minute.
    pub(super) fn correct_members(&mut self, members: &mut BTreeMap<NodeName, Member>, membership: &MembershipState) {
        for (name, life) in &mut self.lives {
            if let Some(member) = members.get_mut(name) {
                let is_reached = membership.snapshot().is_some_and(|snapshot| snapshot.has_reached(name));
                life.correct_member(member, is_reached);
            }
        }
    }

    /// Takes the latest view. Only the nodes of these speakers' `pods` get checks.
    pub(crate) fn handle_view(&mut self, view: &View, pods: &[SpeakerEndpoint], has_carrier: bool, now: Instant) {
        self.lives.retain(|name, _| view.nodes.contains_key(name));
        for name in view.nodes.keys().filter(|name| **name != view.node) {
            if !self.lives.contains_key(name) {
                let life = Life::new(Kubelet::new(self.lives.len(), now));
                self.lives.insert(name.clone(), life);
            }
        }

        // The address outlasts the speaker's pod, which a deletion or a shutdown removes.
        for pod in pods {
            if let (Some(life), Some(address)) = (self.lives.get_mut(&pod.node), view.kubelet_of(pod)) {
                life.kubelet.address = Some(address);
            }
        }

        // Without a carrier, this node cannot tell whether the others are away.
        let restarts_waits = !std::mem::replace(&mut self.had_carrier, has_carrier) || !has_carrier;
        let reaches_kubelets = !self.reaches_no_kubelet();
        self.may_be_outdated = view.may_be_outdated;
        for (name, life) in &mut self.lives {
            if restarts_waits {
                life.restart_waits(now);
            }
            life.handle_view(view, name, reaches_kubelets, now);
        }
        self.note_pods(&view.services);
    }

    /// Takes the result of a check. It counts from the next [`Lives::handle_view`] on.
    pub(super) fn handle_check(&mut self, check: &KubeletCheck, answer: KubeletAnswer, now: Instant) {
        if let Some(life) = self.lives.get_mut(&check.node) {
            life.handle_check(check, answer, now);
        }
    }

    /// The checks that are due.
    pub(super) fn poll_checks(&mut self, now: Instant) -> Vec<KubeletCheck> {
        let nodes = self.lives.len();
        self.lives.iter_mut().filter_map(|(name, life)| life.kubelet.poll_check(name, nodes, now)).collect()
    }

    /// When to call [`Lives::handle_view`] and [`Lives::poll_checks`] again.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.lives.values().filter_map(|life| life.poll_timeout(self.may_be_outdated)).min()
    }

    /// See [`View::awaited`].
    pub(super) fn awaited(&self) -> BTreeSet<NodeName> {
        self.lives.iter().filter(|(_, life)| life.is_awaited()).map(|(name, _)| name.clone()).collect()
    }

    pub(crate) fn outages(&self) -> Outages {
        let mut outages = Outages { reaches_no_kubelet: self.reaches_no_kubelet(), ..Outages::default() };
        for (name, life) in &self.lives {
            life.add_to(&mut outages, name);
        }
        outages
    }

    /// Whether a node's speaker is down although its kubelet runs.
    pub(super) fn is_only_silent(&self, name: &NodeName) -> bool {
        self.lives.get(name).is_some_and(Life::is_only_silent)
    }

    /// The lives that a successor could not find out by itself.
    pub(super) fn save(&self, now: Instant) -> BTreeMap<NodeName, SavedLife> {
        self.lives.iter().filter_map(|(name, life)| Some((name.clone(), life.save(now)?))).collect()
    }

    pub(super) fn restore(&mut self, saved: BTreeMap<NodeName, SavedLife>, now: Instant) {
        self.had_carrier = true;
        self.lives.extend(saved.into_iter().map(|(name, life)| (name, Life::restore(life, now))));
    }

    fn reaches_no_kubelet(&self) -> bool {
        self.lives.values().filter_map(|life| life.kubelet.is_reachable).max() == Some(false)
    }

    /// Adds the listed pods to the lives that collect them. A healthy cluster costs no work.
    fn note_pods(&mut self, services: &Services) {
        if !self.lives.values().any(Life::collects_pods) {
            self.services = Services::default();
            return;
        }
        if self.lives.values().any(Life::lacks_pods) {
            self.services = Services::default();
        }

        let mut listed = BTreeMap::<&NodeName, Vec<IpAddr>>::new();
        let changed = services.changed_since(&self.services).filter_map(|[_, latest]| latest);
        for (pod, node) in changed.flat_map(|service| &service.backends.slices).flat_map(|slice| slice.all()) {
            if let Some(node) = node {
                listed.entry(node).or_default().push(*pod);
            }
        }
        for (name, life) in &mut self.lives {
            life.note_pods(listed.remove(name).unwrap_or_default());
        }
        self.services = services.clone();
    }
}

#[cfg(test)]
pub(crate) mod tests;
