//! Decides whether a node forwards on one path, which is one of its interfaces in one address family.
//!
//! A failed probe starts a comparison with a sample of the Services, the [witnesses](Witness):
//!
//! 1. The node is **cleared** as soon as one witness shows that it forwards to pods on other nodes.
//! 2. Otherwise the most suspect witness is probed in turns through the node and through a third one, the control.
//! 3. The node is **blamed** if that witness answers through the control so much more often that chance cannot explain
//!    it. It stays blamed until it is cleared.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use resolved::OwnPods;

use super::evidence::{Evidence, QUICK};
use super::target::{Key, Outcome, Pods};
use super::witness::{Leg, Witness};

/// The size of the sample.
const WITNESSES: usize = 8;
/// A comparison takes at least this long, so that a service proxy that lags behind a rollout causes no blame.
const MIN_DURATION: Duration = Duration::from_secs(4);
/// A comparison takes at most this many probes of its suspects, which is a minute's worth.
const MAX_PROBES: u32 = 600;
/// The minimum time before a port that is already known to fail starts another comparison. Comparisons use up the
/// probes' rate limit.
const PAUSE: Duration = Duration::from_secs(15);
/// For how long an answer counts while the node is blamed.
const ANSWER_LIFETIME: Duration = Duration::from_secs(40);

#[derive(Debug)]
pub(super) enum Blame {
    /// The times from which a new failure and a known one start a comparison.
    Idle {
        new_from: Instant,
        known_from: Instant,
    },
    Comparing(Case),
    /// The case keeps only the witness that proved it. Without a control, the operator compares that witness with the
    /// results of another speaker.
    Blamed(Case),
}

#[derive(Debug, Clone)]
pub(super) struct Case {
    witnesses: Vec<Witness>,
    since: Instant,
    /// The number of probes in step 2, and the time of the latest probe.
    sent: u32,
    sent_at: Instant,
    /// The latest answers through the node and through the control.
    answered_at: Option<Instant>,
    control_answered_at: Option<Instant>,
    /// Whether a Service is probed that needs only the node's own pods.
    tests_own_pods: bool,
}

/// The example that is reported for a blamed node.
pub(super) struct Example<'a> {
    pub(super) key: &'a Key,
    /// How it has failed; `None` without a control.
    pub(super) failure: Option<Outcome>,
    pub(super) answers_elsewhere: bool,
    pub(super) own_pods: OwnPods,
}

impl Blame {
    pub(super) fn new(now: Instant) -> Self {
        Self::Idle { new_from: now, known_from: now }
    }

    /// Whether a failure of this target calls for a comparison.
    pub(super) fn is_raised_by(&self, failed: &Evidence, now: Instant) -> bool {
        failed.target.can_accuse
            && match self {
                Self::Idle { new_from, known_from } => now >= *if failed.is_failing() { known_from } else { new_from },
                Self::Comparing(_) => false,
                // Without a control, a Service that is always silent must not hide one that has just failed.
                Self::Blamed(case) => {
                    case.witnesses.iter().all(|it| !it.has_control && !it.was_answering)
                        && failed.outcome() == Some(Outcome::Answered)
                }
            }
    }

    /// Starts a comparison with the target that has failed, and a sample of the `others` on its path. The sample spans
    /// namespaces, so that one tenant cannot fill it.
    pub(super) fn compare<'a>(
        failed: (&'a Key, &'a Evidence),
        others: impl Iterator<Item = (&'a Key, &'a Evidence)>,
        now: Instant,
    ) -> Self {
        let (mut sample, mut counts) = (Vec::from_iter(others), BTreeMap::<_, usize>::new());
        sample.sort_by_key(|(_, it)| (it.is_failing(), it.target.pods));
        sample.sort_by_cached_key(|(_, it)| {
            let rank = *counts.entry(it.target.tenant).and_modify(|count| *count += 1).or_default();
            (it.is_failing(), rank)
        });
        let rest = sample.split_off(sample.len().min(WITNESSES - 1));
        sample.extend(rest.into_iter().find(|(_, it)| it.tests_own_pods()).into_iter().chain([failed]));
        Self::Comparing(Case {
            tests_own_pods: sample.iter().any(|(_, it)| it.tests_own_pods()),
            witnesses: sample.into_iter().map(|(key, evidence)| Witness::new(key, evidence)).collect(),
            since: now,
            sent: 0,
            sent_at: now,
            answered_at: None,
            control_answered_at: None,
        })
    }

    /// Takes the result of any probe of a target on this path. A routine probe has no `leg`.
    pub(super) fn handle_result(
        &mut self,
        (key, evidence): (&Key, &Evidence),
        leg: Option<Leg>,
        result: Outcome,
        now: Instant,
    ) {
        let is_comparing = matches!(self, Self::Comparing(_));
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        let has_arrived = leg != Some(Leg::Control) && evidence.target.has_received(result);
        if let (Some(leg), Some(witness)) = (leg, case.witnesses.iter_mut().find(|it| it.key == *key)) {
            witness.handle_result(leg, if has_arrived { Outcome::Answered } else { result });
        }
        case.tests_own_pods |= evidence.tests_own_pods() && evidence.is_failing();
        if has_arrived {
            // The first answers after a repair must not change which addresses the node keeps.
            if is_comparing || is_recent(case.answered_at, now) {
                case.answered_at = Some(now);
            }
            let forwards = evidence.target.pods == Pods::Elsewhere || case.witnesses.iter().any(Witness::clears_node);
            // A witness that fails through the control too must not keep a repaired node out.
            let is_stale = case.control_answered_at.is_some() && !is_recent(case.control_answered_at, now);
            case.witnesses.iter_mut().for_each(Witness::handle_answer_through_node);
            self.retain(|_| !forwards && !is_stale, now);
        } else if result == Outcome::Answered {
            case.control_answered_at = Some(now);
        } else if is_comparing
            && now >= case.since + MIN_DURATION
            && let Some(suspect) = case.suspect().filter(|it| it.proves_fault()).cloned()
        {
            *self = Self::Blamed(Case { witnesses: vec![suspect], ..case.clone() });
        }
    }

    /// Drops witnesses. The case ends with the last one that can accuse the node.
    pub(super) fn retain(&mut self, stays: impl Fn(&Key) -> bool, now: Instant) {
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        case.witnesses.retain(|it| stays(&it.key));
        if case.suspect().is_none() {
            // If a fault lasts, another witness must prove it before the node returns.
            let known_from = if matches!(self, Self::Blamed(_)) { now } else { now + PAUSE };
            *self = Self::Idle { new_from: now, known_from };
        }
    }

    /// The next probe, if one is due.
    pub(super) fn poll_probe(&mut self, now: Instant) -> Option<(Key, Leg)> {
        let is_blamed = matches!(self, Self::Blamed(_));
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return None };
        if let Some(witness) = case.witnesses.iter_mut().find(|it| it.may_clear_node(is_blamed)) {
            return Some(witness.send(Leg::Main));
        }
        if is_blamed && now < case.sent_at + QUICK {
            return None;
        }
        let sent = case.sent;
        if !is_blamed && (sent >= MAX_PROBES || !case.suspect()?.is_promising_after(sent)) {
            // The routine probes get as much time as a short comparison takes.
            *self = Self::Idle { new_from: now + MIN_DURATION, known_from: now + PAUSE };
            return None;
        }
        (case.sent, case.sent_at) = (sent + 1, now);
        let suspect = case.suspect()?;
        Some(suspect.send(if sent % 2 == 0 && suspect.has_control { Leg::Control } else { Leg::Main }))
    }

    /// Whether [`Blame::poll_probe`] has probes to send.
    pub(super) fn has_case(&self) -> bool {
        !matches!(self, Self::Idle { .. })
    }

    pub(super) fn example(&self, now: Instant) -> Option<Example<'_>> {
        let Self::Blamed(case) = self else { return None };
        let witness = case.witnesses.first()?;
        Some(Example {
            key: &witness.key,
            failure: witness.failure.filter(|_| witness.has_control),
            answers_elsewhere: is_recent(case.control_answered_at, now),
            own_pods: match (is_recent(case.answered_at, now), case.tests_own_pods) {
                (true, _) => OwnPods::Answering,
                (false, true) => OwnPods::Failing,
                (false, false) => OwnPods::Unknown,
            },
        })
    }
}

impl Case {
    fn suspect(&mut self) -> Option<&mut Witness> {
        self.witnesses.iter_mut().filter(|it| it.can_accuse).max_by_key(|it| it.suspicion())
    }
}

fn is_recent(answered_at: Option<Instant>, now: Instant) -> bool {
    answered_at.is_some_and(|at| now < at + ANSWER_LIFETIME)
}
