//! Turns observations into the [`Table`] that the election and all later stages read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::lives::{KubeletAnswer, KubeletCheck, Lives, Outages, SavedLife};
use super::member_table::{self, MemberTable};
use super::observation::Observation;
use super::{hold_down, own_record};
use crate::eligibility::is_excluded;
use crate::freshness::{Deferral, Freshness, FreshnessTracker, Signals};
use crate::membership::segments::segment;
use crate::membership::{MembershipInput, MembershipSnapshot};
use crate::view::{Boot, Cause, Interface, NodeName, SegmentId, View};

/// The decisions about all nodes, this one included.
#[derive(Debug)]
pub struct Table {
    /// The cluster with its members.
    pub view: Arc<View>,
    /// How far this speaker can trust that view.
    pub freshness: Freshness,
    /// Why this speaker leaves its addresses to current ones.
    pub deferral: Option<Deferral>,
    /// When this node, which has returned, takes addresses again: its hold-down has ended, and it is current.
    pub held_until: Option<Instant>,
    /// The conclusions about the other nodes.
    pub outages: Outages,
    /// This node's record, and the segments that carry heartbeats.
    pub membership: Arc<MembershipInput>,
    /// The nodes whose speakers are ready but unreachable by gossip; `None` until that is known.
    pub unreachable: Option<Vec<NodeName>>,
}

impl Table {
    /// Whether the election or its report can differ, even if no observed object does.
    #[must_use]
    pub fn concerns_election(&self, earlier: &Self) -> bool {
        self.view.members != earlier.view.members
            || self.view.awaited != earlier.view.awaited
            || self.membership != earlier.membership
            || self.held_until != earlier.held_until
            || self.unreachable != earlier.unreachable
    }
}

/// The recent past of the other nodes, which a speaker passes to its successor. Other releases read this format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeHistory {
    /// The members that membership has reached. The successor takes their silence for a failure.
    heard: BTreeSet<NodeName>,
    lives: BTreeMap<NodeName, SavedLife>,
}

/// Keeps all that a speaker remembers about nodes.
#[derive(Debug)]
pub struct Nodes {
    boot: Boot,
    members: MemberTable,
    freshness: FreshnessTracker,
    lives: Lives,
    /// The segments that carry heartbeats.
    segments: BTreeSet<SegmentId>,
}

impl Nodes {
    /// The tracker of a speaker that has observed nothing yet.
    #[must_use]
    pub fn new(node: NodeName, boot: Boot) -> Self {
        Self {
            boot,
            members: MemberTable::new(node),
            freshness: FreshnessTracker::default(),
            lives: Lives::default(),
            segments: BTreeSet::new(),
        }
    }

    /// Call this after each other input, and at [`Nodes::poll_timeout`].
    pub fn handle_observation(&mut self, observation: &Observation<'_>, now: Instant) -> Table {
        let Observation { objects, speakers, membership, links, health, own } = *observation;
        let answering = links.iter().filter(|link| link.can_answer);
        let interfaces = &Vec::from_iter(answering.map(|link| link.interface.clone()));
        let seen = member_table::Observation { speakers, membership, interfaces, is_ready: own.is_ready };
        let mut members = self.members.handle_observation(&seen, now);
        self.lives.correct_members(&mut members, membership);
        if let Some(snapshot) = membership.snapshot() {
            hold_down::apply(&mut members, &objects.node, snapshot);
        }

        let signals = signals(observation, &self.segments);
        let has_carrier = signals.has_carrier;
        let freshness = self.freshness.handle_signals(signals, now);
        let mut view = View {
            objects: objects.clone(),
            members,
            awaited: BTreeSet::new(),
            may_be_outdated: freshness != Freshness::Current,
            runs_kube_proxy: health.runs_kube_proxy,
            own_fault: health.verdict.cause.filter(|cause| *cause != Cause::Draining),
            arriving: health.arriving.clone(),
            departing: health.departing.clone(),
        };
        let snapshot = membership.snapshot();
        let is_other_current = snapshot.is_some_and(|snapshot| has_current_successor(&view, snapshot));
        let is_held = snapshot.and_then(|snapshot| snapshot.holding.as_ref()).is_some_and(BTreeSet::is_empty);
        let deferral = self.freshness.handle_members(is_other_current, is_held, now);

        let checked = if observation.checks_kubelets() { &speakers.endpoints[..] } else { &[] };
        self.lives.handle_view(&view, checked, has_carrier, now);
        view.awaited = self.lives.awaited();

        let input = own_record::membership_input(observation, self.boot, !view.may_be_outdated, deferral);
        self.segments.clone_from(&input.segments);
        Table {
            unreachable: self.members.unreachable(&seen, &objects.configuration, &input.segments, now),
            view: Arc::new(view),
            freshness,
            deferral,
            held_until: self.freshness.returns_at().max(snapshot.and_then(|it| it.held_until)),
            outages: self.lives.outages(),
            membership: Arc::new(input),
        }
    }

    /// Takes the end of a stall of this process.
    pub fn handle_stall(&mut self, now: Instant) {
        self.freshness.handle_stall(now);
    }

    /// Takes the result of a kubelet's check.
    pub fn handle_check(&mut self, check: &KubeletCheck, answer: KubeletAnswer, now: Instant) {
        self.lives.handle_check(check, answer, now);
    }

    /// Takes the [`Nodes::history`] of the previous speaker of this node.
    pub fn handle_inherited(&mut self, history: NodeHistory, now: Instant) {
        self.members.heard.extend(history.heard);
        self.lives.restore(history.lives, now);
    }

    /// The checks of kubelets that are due.
    pub fn poll_checks(&mut self, now: Instant) -> Vec<KubeletCheck> {
        self.lives.poll_checks(now)
    }

    /// When the table changes without new input, or a check is due.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let timeouts = [self.members.poll_timeout(), self.freshness.poll_timeout(), self.lives.poll_timeout()];
        timeouts.into_iter().flatten().min()
    }

    /// The knowledge that no later observation could replace.
    #[must_use]
    pub fn history(&self, now: Instant) -> NodeHistory {
        // A silent member whose kubelet responds may have had its gossip port closed. The successor then asks the API
        // server.
        let heard = self.members.heard.iter().filter(|node| !self.lives.is_only_silent(node));
        NodeHistory { heard: heard.cloned().collect(), lives: self.lives.save(now) }
    }
}

fn signals<'a>(observation: &Observation<'a>, segments: &BTreeSet<SegmentId>) -> Signals<'a> {
    // A carrier on another network, such as one for storage, reaches no member.
    let mut interfaces = Vec::from_iter(observation.admitted_links().map(|link| &link.interface));
    let has_heartbeats = |interface: &&Interface| segment(interface).is_some_and(|id| segments.contains(&id));
    if interfaces.iter().any(has_heartbeats) {
        interfaces.retain(has_heartbeats);
    }

    let connected = interfaces.iter().copied().filter(|interface| interface.carrier);
    let death_notices = observation.membership.snapshot().into_iter().flat_map(|it| it.death_notices.values());
    Signals {
        speakers: observation.speakers,
        connected: connected.filter_map(segment).collect(),
        // A node without an Ethernet interface can still route.
        has_carrier: interfaces.iter().map(|interface| interface.carrier).max() != Some(false),
        death_notices: death_notices.sum(),
    }
}

/// Whether another member is current, and could take addresses.
fn has_current_successor(view: &View, membership: &MembershipSnapshot) -> bool {
    view.live_nodes().any(|(state, _)| {
        let is_eligible = state.node.is_some_and(|node| !is_excluded(node, &view.configuration.settings));
        membership.current.contains(state.name) && !state.defers_all() && is_eligible
    })
}
