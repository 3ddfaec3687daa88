//! The members on one segment, and which of them monitor each other.
//!
//! Monitors are chosen by rendezvous hashing (Thaler and Ravishankar, 1998): a node's monitors are the three present
//! members with the highest `mix(node ^ mix(monitor))`, and the higher id breaks a tie. Nodes that agree on the members
//! agree on the monitors, and a join or a death changes only the assignments that involve that node.

use super::state::{Event, State};
use super::timing::{CORRECTION_INTERVAL, MASS_FAILURE_WINDOW, MONITORS, NOTICE_RESEND_INTERVAL};
use crate::hash;
use crate::membership::message::{Heard, Incarnation, NodeId};
use crate::membership::roster::{Admission, RosterEntry};
use std::time::{Duration, Instant};

/// The members of a segment, sorted by id. States change only through this type, which keeps `monitors`, `monitored`
/// and each member's `ahead` up to date.
#[derive(Debug)]
pub(super) struct Members {
    own: NodeId,
    all: Vec<Member>,
    monitors: Vec<NodeId>,
    // Indices of the members that this node watches.
    monitored: Vec<usize>,
    present: usize,
}

impl Members {
    pub(super) fn new(own: NodeId) -> Self {
        Self { own, all: Vec::new(), monitors: Vec::new(), monitored: Vec::new(), present: 0 }
    }

    pub(super) fn find(&self, node: NodeId) -> Option<usize> {
        self.all.binary_search_by_key(&node, |member| member.node).ok()
    }

    pub(super) fn get(&self, index: usize) -> Option<&Member> {
        self.all.get(index)
    }

    pub(super) fn by_node(&self, node: NodeId) -> Option<&Member> {
        self.get(self.find(node)?)
    }

    pub(super) fn get_mut(&mut self, index: usize) -> Option<&mut Member> {
        self.all.get_mut(index)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Member> {
        self.all.iter()
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// This node's monitors, highest first.
    pub(super) fn monitors(&self) -> &[NodeId] {
        &self.monitors
    }

    /// The indices of the members that this node watches.
    pub(super) fn monitored(&self) -> &[usize] {
        &self.monitored
    }

    /// The number of members that are not dead.
    pub(super) fn present(&self) -> usize {
        self.present
    }

    /// A member's monitors, without this node.
    pub(super) fn other_monitors(&self, of: NodeId) -> Vec<NodeId> {
        let others = self.all.iter().filter(|member| member.node != of && member.state.is_present());
        let mut monitors = highest(of, others.map(|member| member.node).chain([self.own]));
        monitors.retain(|monitor| *monitor != self.own);
        monitors
    }

    /// The next member after `index` that matches, wrapping around.
    pub(super) fn next_after(&self, index: usize, wanted: impl Fn(&Member) -> bool) -> Option<usize> {
        let count = self.all.len();
        let mut indices = (1..=count).map(|step| (index + step) % count);
        indices.find(|index| self.all.get(*index).is_some_and(&wanted))
    }

    /// The present members that were heard most recently, newest first.
    pub(super) fn last_heard(&self) -> Vec<NodeId> {
        let present = self.all.iter().filter(|member| member.state.is_present());
        let mut heard: Vec<(Instant, NodeId)> =
            present.filter_map(|member| member.heard.map(|(_, at)| (at, member.node))).collect();
        heard.sort_unstable_by(|one, other| other.cmp(one));
        heard.into_iter().take(MONITORS).map(|(_, node)| node).collect()
    }

    /// The size of this node's side, itself included, and the lowest id on it.
    pub(super) fn side(&self) -> (u16, NodeId) {
        let alive = self.all.iter().filter(|member| member.state.is_watched());
        let (count, first) = alive.fold((1, self.own), |(count, first), member| (count + 1, member.node.min(first)));
        (u16::try_from(count).unwrap_or(u16::MAX), first)
    }

    /// Applies an event to a member and returns its new state, if it changed. Newly watched members must be heard by
    /// `deadline`.
    pub(super) fn apply(&mut self, index: usize, event: Event, deadline: Instant) -> Option<(NodeId, State)> {
        let member = self.all.get_mut(index)?;
        let before = member.state;
        let after = before.after(event);
        if after == before {
            return None;
        }
        member.state = after;
        let node = member.node;
        if before.is_present() != after.is_present() {
            self.count(node, after.is_present());
            self.choose_monitors();
        }
        if before.is_watched() != after.is_watched() || before.is_present() != after.is_present() {
            self.choose_monitored(deadline);
        }
        Some((node, after))
    }

    /// Replaces the members with the roster's, keeping the state of known ones. Returns the new members.
    pub(super) fn replace<'a>(
        &mut self,
        listed: impl Iterator<Item = (NodeId, &'a RosterEntry, Admission)>,
        deadline: Instant,
    ) -> Vec<(NodeId, State)> {
        let mut before = std::mem::take(&mut self.all).into_iter().peekable();
        let (mut new, mut gone) = (Vec::new(), Vec::new());
        for (node, listed, admission) in listed {
            gone.extend(std::iter::from_fn(|| before.next_if(|member| member.node < node)));
            let known = before.next_if(|member| member.node == node);
            self.all.push(known.unwrap_or_else(|| {
                let state = match admission {
                    Admission::Confirmed => State::Alive,
                    Admission::Unconfirmed => State::Unreachable,
                };
                new.push((node, state));
                Member::new(node, listed.incarnation, state, rank(node, self.own), deadline)
            }));
        }
        gone.extend(before);
        if gone.is_empty() && new.is_empty() {
            return new;
        }
        // Each change costs one pass over the members. Counting all ranks again would be quadratic.
        gone.iter().filter(|member| member.state.is_present()).for_each(|member| self.count(member.node, false));
        new.iter().for_each(|(node, _)| self.count(*node, true));
        new.iter().for_each(|(node, _)| self.count_ahead(*node));
        self.choose_monitors();
        self.choose_monitored(deadline);
        new
    }

    /// Updates the ranks after one node became present or absent.
    fn count(&mut self, node: NodeId, present: bool) {
        for member in self.all.iter_mut().filter(|member| member.node != node) {
            if rank(member.node, node) > member.own_rank {
                member.ahead = if present { member.ahead + 1 } else { member.ahead.saturating_sub(1) };
            }
        }
        self.present = if present { self.present + 1 } else { self.present.saturating_sub(1) };
    }

    /// Counts the present members that outrank this node as a new member's monitor.
    fn count_ahead(&mut self, subject: NodeId) {
        let Some(index) = self.find(subject) else { return };
        let others = self.all.iter().filter(|member| member.node != subject && member.state.is_present());
        let own = self.all[index].own_rank;
        self.all[index].ahead = others.filter(|member| rank(subject, member.node) > own).count();
    }

    fn choose_monitors(&mut self) {
        let present = self.all.iter().filter(|member| member.state.is_present());
        self.monitors = highest(self.own, present.map(|member| member.node));
    }

    fn choose_monitored(&mut self, deadline: Instant) {
        self.monitored.clear();
        for (index, member) in self.all.iter_mut().enumerate() {
            let watched = member.is_monitored() && member.state.is_watched();
            if watched && !member.watched {
                member.due = deadline;
            }
            member.watched = watched;
            if watched {
                self.monitored.push(index);
            }
        }
    }
}

/// This node's view of one member on one segment.
#[derive(Debug, Clone)]
pub(super) struct Member {
    pub(super) node: NodeId,
    /// The highest incarnation reported for the member.
    pub(super) incarnation: Incarnation,
    pub(super) state: State,
    /// The highest incarnation that the member's record shows as confirmed.
    pub(super) confirmed: Incarnation,
    /// When this node last heard the member directly, and in which incarnation.
    pub(super) heard: Option<(Incarnation, Instant)>,
    /// Whether this node expects its heartbeats.
    pub(super) watched: bool,
    /// When a watched member becomes suspect unless it is heard.
    pub(super) due: Instant,
    /// When the member was last declared dead.
    pub(super) declared_dead: Option<Instant>,
    /// This node's rank as the member's monitor, and how many present members rank higher.
    own_rank: Rank,
    ahead: usize,
    corrected: Option<Instant>,
    notified: Option<Instant>,
}

/// How the incarnation in a message compares with what is known about its sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SenderStatus {
    /// The sender was declared dead, up to this incarnation.
    DeclaredDead(Incarnation),
    /// The sender is known in this higher incarnation.
    Outdated(Incarnation),
    /// The incarnation is the latest known, or newer.
    Current,
}

impl Member {
    pub(super) fn new(node: NodeId, incarnation: Incarnation, state: State, own_rank: Rank, due: Instant) -> Self {
        Self {
            node,
            incarnation,
            state,
            confirmed: Incarnation::default(),
            heard: None,
            watched: false,
            due,
            declared_dead: None,
            own_rank,
            ahead: 0,
            corrected: None,
            notified: None,
        }
    }

    /// Whether this node is one of the member's monitors, or would be if the member were present.
    pub(super) fn is_monitored(&self) -> bool {
        self.ahead < MONITORS
    }

    pub(super) fn sender_status(&self, incarnation: Incarnation) -> SenderStatus {
        match self.state.dead_in() {
            Some(dead) if incarnation <= dead => SenderStatus::DeclaredDead(dead),
            _ if incarnation < self.incarnation => SenderStatus::Outdated(self.incarnation),
            _ => SenderStatus::Current,
        }
    }

    /// The reply to a probe about this member in the given incarnation.
    pub(super) fn heard_status(&self, incarnation: Incarnation, window: Duration, now: Instant) -> Heard {
        match self.heard {
            _ if self.incarnation > incarnation => Heard::Newer(self.incarnation),
            Some((heard, _)) if heard >= incarnation && self.was_heard_within(window, now) => Heard::Recently,
            Some(_) | None => Heard::Not,
        }
    }

    pub(super) fn was_heard_within(&self, window: Duration, now: Instant) -> bool {
        self.heard.is_some_and(|(_, at)| now.saturating_duration_since(at) < window)
    }

    /// Whether the member died within [`MASS_FAILURE_WINDOW`].
    pub(super) fn died_recently(&self, now: Instant) -> bool {
        let recently = self.declared_dead.is_some_and(|at| now.saturating_duration_since(at) < MASS_FAILURE_WINDOW);
        recently && !self.state.is_present()
    }

    /// Rate-limits corrections. Returns true, and starts the next interval, if one may be sent now.
    pub(super) fn take_correction_slot(&mut self, now: Instant) -> bool {
        take(&mut self.corrected, CORRECTION_INTERVAL, now)
    }

    /// Rate-limits the death notices sent with a join ack, in the same way.
    pub(super) fn take_notice_slot(&mut self, now: Instant) -> bool {
        take(&mut self.notified, NOTICE_RESEND_INTERVAL, now)
    }
}

fn take(last: &mut Option<Instant>, every: Duration, now: Instant) -> bool {
    let free = last.is_none_or(|last| now.saturating_duration_since(last) >= every);
    if free {
        *last = Some(now);
    }
    free
}

/// A node's rank as the monitor of another.
type Rank = (u64, NodeId);

fn rank(subject: NodeId, monitor: NodeId) -> Rank {
    (hash::mix(subject.0 ^ hash::mix(monitor.0)), monitor)
}

/// The monitors of `subject` among the candidates, highest rank first.
fn highest(subject: NodeId, among: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
    let mut best: Vec<Rank> = Vec::with_capacity(MONITORS + 1);
    for candidate in among {
        let candidate = rank(subject, candidate);
        let index = best.partition_point(|better| *better > candidate);
        if index < MONITORS {
            best.insert(index, candidate);
            best.truncate(MONITORS);
        }
    }
    best.into_iter().map(|(_, node)| node).collect()
}

#[cfg(test)]
mod tests;
