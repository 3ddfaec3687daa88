//! Draws conclusions from the probes of one target, and says which probe it needs next.
//!
//! The operator blames a node if a port is reported to fail through it and to answer through another. A Service that
//! breaks or recovers between two probes must not look like that. The second half of such a pair is therefore reported
//! only after a comparison: one path kept failing while the other kept answering.

use std::time::{Duration, Instant};

use super::target::{Outcome, Role, Target};

const PERIOD: Duration = Duration::from_secs(5);
/// With [`FAILURES`], a fault must last 6 s. A failover or the replacement of a pod takes less.
const RETRY: Duration = Duration::from_secs(3);
const FAILURES: u32 = 3;
/// The interval while a recovery or a comparison is under way.
const QUICK: Duration = Duration::from_secs(1);
const SUCCESSES: u32 = 2;
/// [`FAILURES`] separate runs of failures among this many probes make a target intermittent, until as many agree.
const WINDOW: u32 = 16;
/// A comparison needs this many failures within the window, and [`CONTROLS`] answers in a row on the other path.
const COMPARED_FAILURES: u32 = 5;
const CONTROLS: u32 = 8;
/// A broken node also cuts off its own pods, so the other path may answer only in part. The comparison then needs 32
/// failures in a row, and this many answers among 32 on the other path. Broken pods alone almost never give both.
const PARTIAL_CONTROLS: u32 = 10;
/// If some healthy pods may be unable to answer, timeouts count only after this many in a row.
const LOST_ANSWERS: u32 = 32;
/// Kubernetes drops the endpoints of a dead node within this time. Until then, failures are part of the failover.
const NODE_GRACE: Duration = Duration::from_secs(60);
/// A Service without a ready endpoint is reported after this time, so that a pod that starts causes no report.
const READINESS_GRACE: Duration = Duration::from_secs(10);

/// The probes of each queue have a share of the rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Queue {
    /// The last answer contradicts the outcome.
    Confirm,
    Routine,
    Compare,
    Standby,
}

/// Which of a target's two paths a probe takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Leg {
    Main,
    Control,
}

/// The latest 32 results on one path. The lowest bit stands for the newest.
#[derive(Debug, Clone, Copy, Default)]
struct History {
    failures: u32,
    successes: u32,
}

impl History {
    fn push(&mut self, has_failed: bool) {
        self.failures = self.failures << 1 | u32::from(has_failed);
        self.successes = self.successes << 1 | u32::from(!has_failed);
    }

    fn failed(self, last: u32) -> bool {
        self.failures.trailing_ones() >= last
    }

    fn succeeded(self, last: u32) -> bool {
        self.successes.trailing_ones() >= last
    }

    fn recent_failures(self) -> u32 {
        self.failures % (1 << WINDOW)
    }

    fn recent_runs(self) -> u32 {
        (self.recent_failures() & !(self.recent_failures() >> 1)).count_ones()
    }
}

#[derive(Debug)]
pub(super) struct Evidence {
    pub(super) target: Target,
    pub(super) outcome: Option<Outcome>,
    /// Whether a comparison has shown that the target differs from the same port through another node.
    pub(super) differs: bool,
    main: History,
    control: History,
    /// The latest answer, and how often it came in a row.
    streak: (Outcome, u32),
    /// By [`Leg`].
    sent_at: [Instant; 2],
    /// By [`Leg`], the timeouts in a row of a target that may lose answers.
    lost: [u32; 2],
    excused_until: Option<Instant>,
}

impl Evidence {
    pub(super) fn new(target: Target, now: Instant) -> Self {
        Self {
            excused_until: target.has_dead_endpoint.then(|| now + NODE_GRACE),
            target,
            outcome: None,
            differs: false,
            main: History::default(),
            control: History::default(),
            streak: (Outcome::Answered, 0),
            sent_at: [now; 2],
            lost: [0; 2],
        }
    }

    /// Keeps what still holds for the new target.
    pub(super) fn update(mut self, target: Target, now: Instant) -> Self {
        if target.path != self.target.path {
            return Self::new(target, now);
        }
        let was_witness = self.is_witness();
        let old = std::mem::replace(&mut self.target, target);
        if old.endpoints != self.target.endpoints
            || old.control != self.target.control
            || was_witness != self.is_witness()
        {
            (self.main, self.control) = Default::default();
        }
        self.differs &= self.is_failing() || self.is_witness();
        self.excused_until = self.target.has_dead_endpoint.then(|| self.excused_until.unwrap_or(now + NODE_GRACE));
        self
    }

    pub(super) fn sent(&mut self, leg: Leg, now: Instant) {
        self.sent_at[leg as usize] = now;
    }

    /// Concludes on a target that gets no probes.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if let Err(outcome) = self.target.path
            && (outcome != Outcome::NoReadyEndpoints || now >= self.sent_at[0] + READINESS_GRACE)
        {
            self.outcome = Some(outcome);
        }
    }

    pub(super) fn handle_answer(&mut self, leg: Leg, answer: Outcome, now: Instant) {
        let has_failed =
            if self.target.role == Role::Kubelet { answer == Outcome::NoAnswer } else { answer != Outcome::Answered };
        if has_failed && self.excused_until.is_some_and(|until| now < until) {
            return;
        }
        let lost = &mut self.lost[leg as usize];
        *lost = if self.target.may_lose_answers && answer == Outcome::NoAnswer { lost.saturating_add(1) } else { 0 };
        if self.is_inconclusive(leg) {
            return;
        }
        if leg == Leg::Control {
            self.control.push(has_failed);
            self.differs &= !self.control.failed(if self.control.recent_runs() > 1 { WINDOW } else { SUCCESSES });
            return;
        }
        self.main.push(has_failed);
        self.streak = (answer, if self.streak.0 == answer { self.streak.1.saturating_add(1) } else { 1 });
        let was_failing = self.is_failing();
        self.outcome = self.conclude().or(self.outcome);
        if was_failing != self.is_failing() {
            (self.differs, self.control) = (false, History::default());
        }
        self.differs |= self.comparison_holds();
    }

    fn is_inconclusive(&self, leg: Leg) -> bool {
        (1..LOST_ANSWERS).contains(&self.lost[leg as usize])
    }

    /// The new outcome, if the latest answer settles it.
    fn conclude(&self) -> Option<Outcome> {
        let (answer, streak) = self.streak;
        let is_settled = match self.outcome {
            Some(Outcome::Intermittent) => streak >= WINDOW,
            _ if self.main.failed(1) && self.main.recent_runs() >= FAILURES => return Some(Outcome::Intermittent),
            None | Some(Outcome::Answered) => answer == Outcome::Answered || self.main.failed(FAILURES),
            // Failures of changing kinds must not cause a report each.
            Some(_) => self.main.succeeded(SUCCESSES) || streak >= COMPARED_FAILURES,
        };
        is_settled.then_some(answer)
    }

    /// Without a third node, the Service's condition stands in for the control path. It follows a change within seconds.
    fn comparison_holds(&self) -> bool {
        match &self.target.control {
            Some(_) if self.is_control_partial() && self.main.failed(u32::BITS) => {
                self.control.succeeded(1) && self.control.successes.count_ones() >= PARTIAL_CONTROLS
            }
            Some(_) => {
                self.control_answers()
                    && self.main.failed(1)
                    && self.main.recent_failures().count_ones() >= COMPARED_FAILURES
            }
            None if self.is_witness() => self.main.failures == 0 && self.main.succeeded(CONTROLS),
            None => self.main.failed(CONTROLS) && !self.target.is_service_failing,
        }
    }

    /// One broken pod among several can miss a few probes by chance, so intermittent failures need a longer series.
    fn control_answers(&self) -> bool {
        self.control.succeeded(if self.outcome == Some(Outcome::Intermittent) { u32::BITS } else { CONTROLS })
    }

    /// Whether this path fails outright while the other sometimes answers.
    fn is_control_partial(&self) -> bool {
        self.outcome != Some(Outcome::Intermittent) && self.control.failures != 0 && self.control.successes != 0
    }

    /// Whether this working standby node is the only way to tell whose fault the Service's failure is.
    fn is_witness(&self) -> bool {
        let Target { role, control, is_service_failing, .. } = &self.target;
        *role == Role::Standby && control.is_none() && *is_service_failing && !self.is_failing()
    }

    pub(super) fn is_failing(&self) -> bool {
        self.target.path.is_ok() && self.outcome.is_some_and(|outcome| outcome != Outcome::Answered)
    }

    /// Whether this is a kubelet that has recently stopped answering. A firewall may hide a kubelet for good.
    pub(super) fn is_node_down(&self) -> bool {
        self.target.role == Role::Kubelet && self.main.failed(1) && self.main.successes != 0
    }

    /// The queue of the next probe on a path, and its earliest time.
    pub(super) fn next(&self, leg: Leg) -> Option<(Queue, Instant)> {
        let (queue, pause) = match leg {
            _ if self.target.path.is_err() => return None,
            Leg::Control if !self.is_failing() || self.target.control.is_none() => return None,
            // A few lost answers are normal, and must not use up the rate limit.
            _ if self.is_inconclusive(leg) && self.lost[leg as usize] < COMPARED_FAILURES => (Queue::Confirm, QUICK),
            _ if self.is_inconclusive(leg) => (Queue::Confirm, Duration::ZERO),
            _ if !self.differs && self.is_control_partial() && self.main.failed(1) => (Queue::Compare, QUICK / 5),
            Leg::Control if self.control.failures < 1 << COMPARED_FAILURES && !self.control_answers() => {
                (Queue::Compare, QUICK / 2)
            }
            Leg::Control => (Queue::Routine, PERIOD),
            Leg::Main if self.target.role == Role::Kubelet => (Queue::Confirm, RETRY),
            Leg::Main if self.is_failing() && self.main.succeeded(1) => (Queue::Confirm, QUICK),
            Leg::Main if !self.is_failing() && self.main.failed(1) => (Queue::Confirm, RETRY),
            Leg::Main if !self.differs && (self.control_answers() || self.is_witness()) => (Queue::Compare, QUICK),
            Leg::Main if self.target.role == Role::Standby && !self.is_failing() => (Queue::Standby, PERIOD),
            Leg::Main if self.outcome.is_none() => (Queue::Routine, QUICK),
            Leg::Main => (Queue::Routine, PERIOD),
        };
        Some((queue, self.sent_at[leg as usize] + pause))
    }
}
