//! Picks the pods whose connections may be ended. Only a fact about a node makes a pod suspect, because a silent pod on
//! a healthy node is only overloaded:
//!
//! - The pod's node has booted.
//! - The pod's node has been dead or taken out for 10 s, and the client gains by a reset: a new connection would reach a
//!   pod, or Kubernetes has given this one up.
//! - This node is taken out.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Connection;
use crate::incremental::Tracker;
use crate::nodes::lives::{FailedNodes, Failure, LostPods, Outages, PodLoss};
use crate::view::{NodeName, OwnPods, View};

/// What may have happened to a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suspicion {
    /// The pod's node is dead or has booted, or the pod has left its EndpointSlice.
    PodGone,
    /// The pod's node runs. Its firewall may drop SYNs and still pass open connections.
    PodCutOff,
    /// This node is taken out. Its own SYNs prove nothing, because it does not forward them.
    NotForwarded,
}

/// The pods whose connections may be ended.
#[derive(Debug, Clone, Default)]
pub struct Suspects {
    lost: BTreeMap<NodeName, LostPods>,
    /// The lost pods that the Services of an address still list, each with its suspicion. All other lost pods are gone.
    listed: BTreeMap<IpAddr, BTreeMap<IpAddr, Option<Suspicion>>>,
    is_own_node_taken_out: bool,
    /// Whether the next round looks for the entries that stray segments have made during this node's boot.
    pub(super) has_strays: bool,
}

impl Suspects {
    /// Whether a round must list the connection.
    #[must_use]
    pub fn contains(&self, connection: &Connection) -> bool {
        self.has_strays || self.suspicion(connection).is_some()
    }

    pub(super) fn suspicion(&self, connection: &Connection) -> Option<Suspicion> {
        if self.is_own_node_taken_out {
            return Some(Suspicion::NotForwarded);
        }

        let pod = connection.pod.ip();
        match self.listed.get(&connection.service.ip()).and_then(|pods| pods.get(&pod)) {
            Some(suspicion) => *suspicion,
            None => self.is_lost(pod).then_some(Suspicion::PodGone),
        }
    }

    fn is_lost(&self, pod: IpAddr) -> bool {
        self.lost.values().any(|lost| lost.pods.contains(&pod))
    }
}

/// Keeps the suspects up to date. A healthy cluster costs no work.
#[derive(Debug, Default)]
pub(super) struct SuspectFinder {
    tracker: Tracker<(FailedNodes, BTreeMap<NodeName, LostPods>)>,
    pub(super) suspects: Suspects,
}

impl SuspectFinder {
    /// Returns whether there may be a new suspicion.
    pub(super) fn handle_view(&mut self, view: &View, outages: &Outages) -> bool {
        let is_taken_out = view.taken_out.contains_key(&view.node);
        let mut is_new = is_taken_out && !self.suspects.is_own_node_taken_out;
        self.suspects.is_own_node_taken_out = is_taken_out;

        is_new |= outages.lost.iter().any(|(node, lost)| self.suspects.lost.get(node) != Some(lost));
        self.suspects.lost.clone_from(&outages.lost);
        if outages.lost.is_empty() {
            self.tracker = Tracker::default();
            self.suspects.listed.clear();
            return is_new;
        }

        for address in self.tracker.changes(view, (outages.failed.clone(), outages.lost.clone())).addresses {
            is_new |= self.update_address(view, &outages.failed, address);
        }
        is_new
    }

    /// Returns whether a pod that was spared is spared no more.
    fn update_address(&mut self, view: &View, failed: &FailedNodes, address: IpAddr) -> bool {
        let mut listed = BTreeMap::new();
        let slices = view.services.holders(address).iter().flat_map(|service| &service.backends.slices);
        for (pod, node) in slices.flat_map(|slice| slice.all()).filter(|(pod, _)| self.suspects.is_lost(*pod)) {
            // A pod on another node may have got the address of a replaced one.
            let suspicion = match node.as_ref().and_then(|node| self.suspects.lost.get_key_value(node)) {
                None => None,
                Some((_, LostPods { cause: PodLoss::Booted, .. })) => Some(Suspicion::PodGone),
                Some((node, _)) if !client_gains(view, failed, address, *pod, node) => None,
                Some((_, LostPods { cause: PodLoss::Dead, .. })) => Some(Suspicion::PodGone),
                Some((_, LostPods { cause: PodLoss::TakenOut, .. })) => Some(Suspicion::PodCutOff),
            };
            listed.insert(*pod, suspicion);
        }

        let earlier = self.suspects.listed.remove(&address).unwrap_or_default();
        let is_new = earlier.iter().any(|(pod, suspicion)| suspicion.is_none() && listed.get(pod) != Some(&None));
        if !listed.is_empty() {
            self.suspects.listed.insert(address, listed);
        }
        is_new
    }
}

/// Whether a new connection would reach a ready pod of every Service that still counts on this one.
fn client_gains(view: &View, failed: &FailedNodes, address: IpAddr, pod: IpAddr, pod_node: &NodeName) -> bool {
    // If only the pod network is cut, the address moves to the pod's node, so a new connection reaches the same pod.
    let is_taken_out = failed.get(pod_node) == Some(&Failure::TakenOut);
    if is_taken_out && view.taken_out.get(pod_node) == Some(&OwnPods::Answering) {
        return true;
    }

    let is_away = |node: &NodeName| matches!(failed.get(node), Some(Failure::Dead | Failure::TakenOut));
    let is_alternative = |(other, node): &(IpAddr, Option<NodeName>)| {
        let is_on_working_node = node.as_ref().is_none_or(|node| node != pod_node && !is_away(node));
        other.is_ipv4() == pod.is_ipv4() && is_on_working_node
    };
    for service in view.services.holders(address) {
        let slices = &service.backends.slices;
        let counts_on_pod = slices.iter().flat_map(|slice| slice.serving()).any(|(serving, _)| *serving == pod);
        if counts_on_pod && !slices.iter().flat_map(|slice| &slice.pods).any(is_alternative) {
            return false;
        }
    }
    true
}
