//! Decides whether a node forwards on one path, which is one of its interfaces in one address family.
//!
//! A failed probe starts a comparison with a sample of the Services, the [witnesses](Witness):
//!
//! 1. The node is **cleared** as soon as one witness shows that it forwards to pods on other nodes.
//! 2. Otherwise the most suspect witness is probed in turns through the node and through a third one, the control.
//! 3. The node is **blamed** if that witness answers through the control so much more often that chance cannot explain
//!    it. It stays blamed until it is cleared.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use resolved::OwnPods;

use super::evidence::{Evidence, QUICK};
use super::target::{Key, Outcome, Pods, ProbeResult};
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
/// A repaired node is cleared within this time. Its first answers must not change which addresses it keeps.
const CLEARING_TIME: Duration = Duration::from_secs(10);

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
    /// The time in which the node's own pods count as answering.
    own_pods_answer: Range<Instant>,
    control_answers_until: Option<Instant>,
    /// Whether the node's own pods would have answered a probe by now, if they could.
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
        if !failed.target.can_accuse {
            return false;
        }

        match self {
            Self::Idle { new_from, known_from } => now >= *if failed.is_failing() { known_from } else { new_from },
            Self::Comparing(_) => false,
            Self::Blamed(_) if self.has_control() || failed.is_failing() => false,
            // A witness without a control may never convince the operator, so it must not hide a better one.
            Self::Blamed(case) => {
                let was_always_silent = case.witnesses.iter().all(|witness| !witness.was_answering);
                failed.target.control.is_some() || (was_always_silent && failed.outcome() == Some(Outcome::Answered))
            }
        }
    }

    /// Whether there is a case that this speaker can prove by itself.
    pub(super) fn has_control(&self) -> bool {
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return false };
        case.witnesses.iter().any(|witness| witness.can_accuse && witness.has_control)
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
            own_pods_answer: now..now,
            control_answers_until: None,
        })
    }

    /// Takes the result of any probe of a target on this path. A routine probe has no `leg`.
    pub(super) fn handle_result(
        &mut self,
        (key, evidence): (&Key, &Evidence),
        leg: Option<Leg>,
        result: ProbeResult,
        now: Instant,
    ) {
        let is_comparing = matches!(self, Self::Comparing(_));
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        let has_arrived = leg != Some(Leg::Control) && evidence.target.has_received(result);
        if let (Some(leg), Some(witness)) = (leg, case.witnesses.iter_mut().find(|it| it.key == *key)) {
            witness.handle_result(leg, if has_arrived { Outcome::Answered } else { result.outcome });
        }
        case.tests_own_pods |= evidence.tests_own_pods() && evidence.is_failing();

        // A node has lost its service proxy's rules if it refuses a probe by itself, unless that may be the closed port
        // of a `hostNetwork` pod. The node must then attract no address, although some of its pods may still answer
        // through the rule that avoids a failed node.
        let is_refused_by_node = leg != Some(Leg::Control) && result.outcome == Outcome::Refused && result.is_from_host;
        if is_refused_by_node && (evidence.was_open || evidence.target.pods == Pods::Elsewhere) {
            case.own_pods_answer = now..now;
            case.tests_own_pods = true;
        }

        if has_arrived {
            let forwards = evidence.target.pods == Pods::Elsewhere || case.witnesses.iter().any(Witness::clears_node);
            // A witness that fails through the control too must not keep a repaired node out.
            let is_stale = case.control_answers_until.is_some_and(|until| until <= now);
            // A reply from the API server or a `hostNetwork` pod proves nothing about other addresses.
            for witness in &mut case.witnesses {
                if !result.is_from_host {
                    witness.handle_answer_through_node();
                } else if witness.key.address == key.address {
                    witness.handle_answer_from_host();
                }
            }
            self.retain(|_| !forwards && !is_stale, now);
        } else if result.outcome == Outcome::Answered {
            case.control_answers_until = Some(now + ANSWER_LIFETIME);
        } else if is_comparing
            && now >= case.since + MIN_DURATION
            && let Some(suspect) = case.suspect().filter(|it| it.proves_fault()).cloned()
        {
            case.tests_own_pods |= suspect.shows_total_failure();
            *self = Self::Blamed(Case { witnesses: vec![suspect], ..case.clone() });
        }
    }

    /// Takes an answer that the node has forwarded from a pod. Unless it clears the node, that pod is one of its own.
    pub(super) fn handle_pods_answer(&mut self, now: Instant) {
        let delay = if matches!(self, Self::Blamed(_)) { CLEARING_TIME } else { Duration::ZERO };
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        let start = if now < case.own_pods_answer.end { case.own_pods_answer.start } else { now + delay };
        case.own_pods_answer = start..now + ANSWER_LIFETIME;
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

    /// Starts again if the suspect has gained or lost its control. That decides which speaker reports the answer through
    /// another node, and the operator could never finish the case without one.
    pub(super) fn handle_controls(&mut self, has_control: impl Fn(&Key) -> bool, now: Instant) {
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        if case.suspect().is_some_and(|suspect| suspect.has_control != has_control(&suspect.key)) {
            *self = Self::new(now);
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
            if case.continue_without_controls() {
                return self.poll_probe(now);
            }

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
            answers_elsewhere: case.control_answers_until > Some(now),
            own_pods: match (case.own_pods_answer.contains(&now), case.tests_own_pods) {
                (true, _) => OwnPods::Answering,
                (false, true) => OwnPods::Failing,
                (false, false) => OwnPods::Unknown,
            },
        })
    }
}

impl Case {
    /// Leaves the case to the witnesses whose other pods only another speaker can probe. Returns whether there is one.
    fn continue_without_controls(&mut self) -> bool {
        if !self.suspect().is_some_and(|suspect| suspect.has_control) {
            return false;
        }

        for witness in &mut self.witnesses {
            witness.can_accuse &= !witness.has_control && witness.has_pods_elsewhere;
        }
        self.sent = 0;
        self.suspect().is_some()
    }

    fn suspect(&mut self) -> Option<&mut Witness> {
        self.witnesses.iter_mut().filter(|it| it.can_accuse).max_by_key(|it| it.suspicion())
    }
}
