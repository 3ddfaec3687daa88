//! The state machine of one other node.
//!
//! | state | speaker | kubelet | next |
//! |---|---|---|---|
//! | `Up` | alive | | `SpeakerDown`; `Booting` if its record shows a boot |
//! | `SpeakerDown` | down | responds, is hidden, or has yet to answer | `Hung`, `Dead`; `Up` or `Booting` with the speaker |
//! | `Hung` | down | only its kernel answers | `SpeakerDown`, `Dead`; `Up` or `Booting` with the speaker |
//! | `Dead` | down | silent | `Returning`; `Up` or `Booting` with the speaker |
//! | `Returning` | down | answers again | `Dead`; `Up` or `Booting` with the speaker; `SpeakerDown` after two minutes |
//! | `Booting` | alive | | `Up` 10 s after its record shows that its pods are listed |
//!
//! A node that returns with the same boot has its pods, however long it was away. No state ends by time while this
//! speaker's view may be outdated.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::kubelet::{Kubelet, KubeletAnswer, KubeletCheck, Purpose};
use super::{Failure, LostPods, Outages, PodLoss};
use crate::fitness::BOOT_TIME;
use crate::nodes::{Death, NodeState, Rank};
use crate::view::{Boot, Liveness, Member, NodeName, View};

/// After a boot, the EndpointSlices can list the node's previous pods until shortly after its record shows no fault.
const RETURN_TIME: Duration = Duration::from_secs(10);
/// A speaker reports a death after this time, in which a kubelet behind a slow link or a lost SYN still responds.
const REPORT_DELAY: Duration = Duration::from_millis(200);
/// An outage of this length ends no connection. It covers a renegotiated link or a paused virtual machine.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
/// How long addresses wait for a node that has all of their pods. It covers the [`GRACE_PERIOD`] and the rejoin.
const OWNER_WAIT: Duration = Duration::from_secs(15);
/// A session's backoff is at most 30 s, so a returned node has connected by then, or has reported that it cannot.
const RECONNECT_TIME: Duration = Duration::from_secs(35);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum State {
    Up,
    SpeakerDown,
    Hung,
    /// The first check alone may only have been too short.
    Dead {
        is_confirmed: bool,
    },
    Returning,
    Booting,
}

#[derive(Debug)]
pub(super) struct Life {
    state: State,
    /// The end of `Returning` or `Booting`; `None` while the record shows that the node is still booting.
    state_until: Option<Instant>,
    boot: Option<Boot>,
    pub(super) kubelet: Kubelet,
    /// Why its speaker is down; `None` if the speaker counts as alive.
    death: Option<Death>,
    /// Only the previous speaker of this node has seen that death.
    is_inherited: bool,

    /// Its most certain failure, and the start of that.
    failure: Option<(Failure, Instant)>,
    is_reported: bool,
    is_past_grace_period: bool,
    /// `None` until the pods that were listed at its failure are noted.
    pods: Option<Arc<BTreeSet<IpAddr>>>,
    awaited_until: Option<Instant>,
    reconnects_until: Option<Instant>,
    has_ready_pod: bool,
}

/// A `Life` for the next speaker of this node. Other releases read this format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedLife {
    state: State,
    boot: Option<Boot>,
    death: Option<Death>,
    /// The failure, and its age.
    failure: Option<(Failure, Duration)>,
    pods: Option<BTreeSet<IpAddr>>,
    awaited_for: Option<Duration>,
    reconnects_for: Option<Duration>,
}

impl Life {
    pub(super) fn new(kubelet: Kubelet) -> Self {
        Self {
            state: State::Up,
            state_until: None,
            boot: None,
            kubelet,
            death: None,
            is_inherited: false,
            failure: None,
            is_reported: false,
            is_past_grace_period: false,
            pods: None,
            awaited_until: None,
            reconnects_until: None,
            has_ready_pod: false,
        }
    }

    /// `reaches_kubelets` stands in for a control that this node has not had yet.
    pub(super) fn handle_view(&mut self, view: &View, name: &NodeName, reaches_kubelets: bool, now: Instant) {
        let node = view.node_state(name);
        let was_down = self.death.is_some();
        self.death = if let Rank::Dead(death @ (Death::Lost | Death::Down)) = node.rank { Some(death) } else { None };
        match (was_down, self.death.is_some()) {
            (false, true) => self.handle_speaker_down(reaches_kubelets, now),
            (true, false) => self.handle_speaker_back(&node, now),
            (true, true) | (false, false) => {}
        }
        self.handle_record(&node, now);

        // An outdated view may still list the pods from before the boot.
        if !view.may_be_outdated && self.state_until.is_some_and(|until| until <= now) {
            self.enter(if self.state == State::Booting { State::Up } else { State::SpeakerDown }, now);
        }
        self.has_ready_pod = node.has_ready_pod();
        self.reconnects_until.take_if(|until| *until <= now || !node.has_ready_pod());
        self.awaited_until.take_if(|until| *until <= now);
        self.update_failure(view, name, now);
    }

    pub(super) fn handle_check(&mut self, check: &KubeletCheck, answer: KubeletAnswer, now: Instant) {
        if !self.kubelet.handle_answer(check, answer) {
            return;
        }
        if self.death.is_none() {
            return self.enter(State::Up, now);
        }

        let state = match (self.state, answer) {
            (_, KubeletAnswer::None | KubeletAnswer::Refused) => State::Dead { is_confirmed: check.asks_process },
            (State::Dead { is_confirmed: true } | State::Returning, _) => State::Returning,
            (_, KubeletAnswer::Kernel) if check.asks_process => State::Hung,
            (_, KubeletAnswer::Kernel | KubeletAnswer::Process) => State::SpeakerDown,
        };
        if state != self.state {
            self.enter(state, now);
        }

        // Only the speaker has died, so another node can serve the node's pods.
        if state == State::SpeakerDown && answer == KubeletAnswer::Process {
            self.awaited_until = None;
        }
    }

    /// Starts each running wait again.
    pub(super) fn restart_waits(&mut self, now: Instant) {
        if let Some(until) = &mut self.awaited_until {
            *until = now + OWNER_WAIT;
        }
        if let Some((_, since)) = &mut self.failure
            && !self.is_past_grace_period
        {
            *since = now;
        }
    }

    /// See [`super::Lives::correct_members`].
    pub(super) fn correct_member(&mut self, member: &mut Member, is_reached: bool) {
        self.is_inherited &= !is_reached && member.liveness.counts() && !self.is_only_silent();
        if self.is_inherited {
            member.liveness = if self.death == Some(Death::Lost) { Liveness::Lost } else { Liveness::Dead };
        }
    }

    pub(super) fn poll_timeout(&self, may_be_outdated: bool) -> Option<Instant> {
        let state_until = if may_be_outdated { None } else { self.state_until };
        let grace_until = if self.is_past_grace_period { None } else { self.failure.map(|(_, at)| at + GRACE_PERIOD) };
        let report_at = if self.is_reported { None } else { self.failure.map(|(_, at)| at + REPORT_DELAY) };
        let waits = [state_until, report_at, grace_until, self.awaited_until, self.reconnects_until];
        waits.into_iter().flatten().chain(self.kubelet.poll_timeout()).min()
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.awaited_until.is_some()
    }

    pub(super) fn is_only_silent(&self) -> bool {
        self.state == State::SpeakerDown && !self.is_awaited()
    }

    pub(super) fn add_to(&self, outages: &mut Outages, name: &NodeName) {
        let failure = self.failure.map(|(failure, _)| failure);
        if let Some((failure, since)) = self.failure {
            outages.failed.insert(name.clone(), failure);
            outages.since.insert(name.clone(), since);
            if self.is_reported {
                outages.reported.insert(name.clone(), failure);
            }
        }
        if let (Some(cause), Some(pods)) = (self.loss(), &self.pods) {
            outages.lost.insert(name.clone(), LostPods { cause, pods: Arc::clone(pods) });
        }

        if self.kubelet.is_reachable == Some(false) {
            outages.hidden_kubelets.push(name.clone());
        }

        let forwards = matches!(failure, None | Some(Failure::ShuttingDown | Failure::Hung));
        let is_checked = self.kubelet.address.is_some() && (self.death.is_none() || self.kubelet.is_suspected());
        if forwards && is_checked {
            outages.running.insert(name.clone());
        }

        if self.has_ready_pod && (self.death.is_some() || self.reconnects_until.is_some()) {
            outages.stale_sessions.nodes.insert(name.clone());
        }
        if matches!(failure, Some(Failure::Hung | Failure::Dead)) {
            outages.stale_sessions.dead.insert(name.clone());
        }
    }

    /// Whether the pods that are listed on the node now are affected by its failure. Those that appear after its boot
    /// are new.
    pub(super) fn collects_pods(&self) -> bool {
        let is_away = matches!(self.failure, Some((Failure::Dead | Failure::TakenOut, _)));
        is_away || (self.state == State::Booting && self.pods.is_none())
    }

    pub(super) fn lacks_pods(&self) -> bool {
        self.collects_pods() && self.pods.is_none()
    }

    /// Adds these listed pods, if the node [collects](Life::collects_pods) any.
    pub(super) fn note_pods(&mut self, listed: Vec<IpAddr>) {
        if !self.collects_pods() {
            return;
        }
        let pods = self.pods.get_or_insert_default();
        if listed.iter().any(|pod| !pods.contains(pod)) {
            Arc::make_mut(pods).extend(listed);
        }
    }

    /// `None` for a node that is up, and has been for a while.
    pub(super) fn save(&self, now: Instant) -> Option<SavedLife> {
        let remaining = |until: Instant| until.saturating_duration_since(now);
        let is_quiet = self.state == State::Up && self.failure.is_none() && self.reconnects_until.is_none();
        if is_quiet || self.is_only_silent() {
            return None;
        }
        Some(SavedLife {
            state: self.state,
            boot: self.boot,
            death: self.death,
            failure: self.failure.map(|(failure, since)| (failure, now.saturating_duration_since(since))),
            pods: self.pods.as_deref().cloned(),
            awaited_for: self.awaited_until.map(remaining),
            reconnects_for: self.reconnects_until.map(remaining),
        })
    }

    pub(super) fn restore(saved: SavedLife, now: Instant) -> Self {
        let SavedLife { state, boot, death, failure, pods, awaited_for, reconnects_for } = saved;
        let mut life = Self {
            boot,
            death,
            is_inherited: death.is_some(),
            failure: failure.map(|(failure, age)| (failure, now.checked_sub(age).unwrap_or(now))),
            pods: pods.map(Arc::new),
            awaited_until: awaited_for.map(|time| now + time.min(OWNER_WAIT)),
            reconnects_until: reconnects_for.map(|time| now + time.min(RECONNECT_TIME)),
            ..Self::new(Kubelet::new(0, now))
        };
        life.kubelet.start(Purpose::Further, now);
        life.enter(state, now);
        life
    }

    fn enter(&mut self, state: State, now: Instant) {
        self.state = state;
        self.state_until = match state {
            State::Returning => Some(now + BOOT_TIME),
            State::Booting => Some(now + RETURN_TIME),
            State::Up | State::SpeakerDown | State::Hung | State::Dead { .. } => None,
        };
        if matches!(state, State::Up | State::Booting) && self.kubelet.is_suspected() {
            self.kubelet.start(Purpose::Control, now);
        }
    }

    fn handle_speaker_down(&mut self, reaches_kubelets: bool, now: Instant) {
        // The speaker has only seemed to be back.
        if self.kubelet.is_suspected() {
            return;
        }

        self.enter(State::SpeakerDown, now);
        if self.kubelet.address.is_some() && self.kubelet.is_reachable.unwrap_or(reaches_kubelets) {
            self.kubelet.start(Purpose::First, now);
            self.awaited_until = Some(now + OWNER_WAIT);
        }
    }

    /// A node that joins makes a lost member count as alive for a moment. A failure therefore ends only with the next
    /// check, which a node that is really back answers at once.
    fn handle_speaker_back(&mut self, node: &NodeState<'_>, now: Instant) {
        self.reconnects_until = Some(now + RECONNECT_TIME);

        // A record has no boot if it is of an earlier speaker.
        let may_have_booted = node.is_alive() && node.record.is_some_and(|record| record.boot.is_none());
        match self.state {
            State::Dead { is_confirmed: true } | State::Returning if may_have_booted => self.enter(State::Booting, now),
            State::Hung | State::Dead { .. } if self.kubelet.address.is_some() => {
                self.kubelet.start(Purpose::Further, now);
            }
            State::Up | State::SpeakerDown | State::Hung | State::Dead { .. } | State::Returning | State::Booting => {
                self.enter(State::Up, now);
            }
        }
    }

    fn handle_record(&mut self, node: &NodeState<'_>, now: Instant) {
        let boot = if node.is_alive() { node.record.and_then(|record| record.boot) } else { None };
        let has_other_boot = self.boot.zip(boot).is_some_and(|(before, latest)| before != latest);
        self.boot = boot.or(self.boot);

        let has_reported_boot = self.state == State::Booting && self.state_until.is_none();
        if node.is_alive() && node.is_booting() {
            self.enter(State::Booting, now);
            self.state_until = None;
        } else if has_other_boot || has_reported_boot {
            self.enter(State::Booting, now);
        }
    }

    fn update_failure(&mut self, view: &View, name: &NodeName, now: Instant) {
        let own = match self.state {
            State::Up | State::SpeakerDown => None,
            State::Hung => Some(Failure::Hung),
            State::Dead { .. } => Some(Failure::Dead),
            State::Returning | State::Booting => Some(Failure::Returning),
        };
        let taken_out = view.taken_out.contains_key(name).then_some(Failure::TakenOut);
        let is_shutting_down = view.nodes.get(name).is_some_and(|node| node.is_shutting_down);
        let latest = own.max(taken_out).max(is_shutting_down.then_some(Failure::ShuttingDown));

        self.failure = match (self.failure, latest) {
            (Some((before, since)), Some(latest)) if latest <= before => Some((latest, since)),
            (_, latest) => latest.map(|latest| (latest, now)),
        };
        let is_certain = self.state != State::Dead { is_confirmed: false };
        self.is_reported = self.failure.is_some_and(|(_, since)| is_certain || since + REPORT_DELAY <= now);
        self.is_past_grace_period = self.failure.is_some_and(|(_, since)| since + GRACE_PERIOD <= now);
        if self.failure.is_none() {
            self.pods = None;
        }
    }

    fn loss(&self) -> Option<PodLoss> {
        match (self.state, self.failure?.0) {
            (State::Booting, Failure::Returning) => Some(PodLoss::Booted),
            _ if !self.is_past_grace_period => None,
            (_, Failure::TakenOut) => Some(PodLoss::TakenOut),
            (_, Failure::Dead | Failure::Returning) => Some(PodLoss::Dead),
            (_, Failure::ShuttingDown | Failure::Hung) => None,
        }
    }
}
