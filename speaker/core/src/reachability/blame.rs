//! Decides whether a node forwards on one path, which is one of its interfaces in one address family.
//!
//! A failed probe starts a comparison: a sample of the Services is tried through the node and through a third one, in
//! turns. The node is blamed if nothing answers through it, while the same Services answer through the other node too
//! often for chance. An answer that may have come from one of the node's own pods only ends the case that rests on such
//! pods, since a node can reach them and no others.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::evidence::{Evidence, LOST_ANSWERS, QUICK};
use super::target::{Key, Outcome, Pods, Target};

/// The size of the sample.
const WITNESSES: usize = 8;
/// A comparison takes at least this long, so that a service proxy that lags behind a rollout causes no blame.
const MIN_DURATION: Duration = Duration::from_secs(4);
/// The accepted probability that broken pods alone gave the result of a comparison.
const CHANCE: f64 = 1e-5;
/// A comparison gives up after this many probes, or after a quarter of them if nothing answers through either node.
const MAX_PROBES: usize = 160;
/// The pause before a failure that is no news starts another comparison.
const PAUSE: Duration = Duration::from_secs(15);
/// For how long an answer through the third node counts.
const ANSWER_LIFETIME: Duration = Duration::from_secs(40);

/// The way that a probe of a comparison takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Leg {
    Main,
    Control,
}

#[derive(Debug)]
pub(super) enum Blame {
    /// Something has answered through the node, or nothing has failed.
    Forwarding {
        pause_ends: Instant,
    },
    Comparing(Case),
    /// Nothing answers through the other node either.
    Undecided {
        pause_ends: Instant,
    },
    /// Nothing answers through the node. Without a third node, the operator compares that with another speaker's results.
    Blamed(Case),
}

#[derive(Debug)]
pub(super) struct Case {
    witnesses: Vec<Witness>,
    /// Whether the target that raised the case answered until then.
    was_answering: bool,
    since: Instant,
    sent: usize,
    sent_at: Instant,
    tally: Tally,
}

/// The results of the witnesses that can accuse the node.
#[derive(Debug, Default)]
struct Tally {
    failures: u32,
    controls: u32,
    answers: u32,
}

#[derive(Debug)]
pub(super) struct Witness {
    pub(super) key: Key,
    can_accuse: bool,
    has_own_pods: bool,
    has_control: bool,
    /// How it has failed through the node.
    pub(super) failure: Option<Outcome>,
    /// When it last answered through the third node.
    pub(super) answered_at: Option<Instant>,
}

impl Witness {
    pub(super) fn answers_elsewhere(&self, now: Instant) -> bool {
        self.answered_at.is_some_and(|at| now < at + ANSWER_LIFETIME)
    }
}

impl Blame {
    /// Whether a failure of this target calls for a comparison.
    pub(super) fn is_raised_by(&self, failed: &Evidence, now: Instant) -> bool {
        failed.target.can_accuse()
            && match self {
                Self::Forwarding { pause_ends } => *pause_ends <= now || !failed.is_failing(),
                Self::Undecided { pause_ends } => *pause_ends <= now,
                // Without a third node, a Service that is always silent must not hide one that has just failed.
                Self::Blamed(case) => {
                    !case.has_control() && !case.was_answering && failed.outcome() == Some(Outcome::Answered)
                }
                Self::Comparing(_) => false,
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
        let witnesses =
            sample.into_iter().take(WITNESSES - 1).chain([failed]).map(|(key, Evidence { target, .. })| Witness {
                key: key.clone(),
                can_accuse: target.can_accuse(),
                has_own_pods: target.pods != Pods::Elsewhere,
                has_control: target.control.is_some(),
                failure: None,
                answered_at: None,
            });
        Self::Comparing(Case {
            witnesses: witnesses.collect(),
            was_answering: failed.1.outcome() == Some(Outcome::Answered),
            since: now,
            sent: 0,
            sent_at: now,
            tally: Tally::default(),
        })
    }

    /// Takes the answer to any probe through the node.
    pub(super) fn handle_answer(&mut self, answering: &Evidence, now: Instant) {
        let Target { pods, is_pinned, .. } = answering.target;
        let is_forwarded = pods == Pods::Elsewhere || (pods == Pods::Spread && !is_pinned && answering.is_steady());
        if let Self::Undecided { pause_ends } = *self {
            *self = Self::Forwarding { pause_ends };
        }
        // A witness that fails through the other node too must not keep a repaired node out.
        let is_stale = |witness: &Witness| witness.answered_at.is_some() && !witness.answers_elsewhere(now);
        self.retain(|witness| !is_forwarded && !witness.has_own_pods && !is_stale(witness), now);
    }

    /// Drops witnesses. The case ends with the last one that can accuse the node.
    pub(super) fn retain(&mut self, stays: impl Fn(&Witness) -> bool, now: Instant) {
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        if case.witnesses.extract_if(.., |it| !stays(it)).filter(|it| it.can_accuse).count() > 0 {
            case.tally = Tally::default();
        }
        if !case.witnesses.iter().any(|witness| witness.can_accuse) {
            // If the fault lasts, another witness must prove it before the node returns.
            *self = Self::Forwarding { pause_ends: if matches!(self, Self::Blamed(_)) { now } else { now + PAUSE } };
        }
    }

    /// Takes the result of a probe from [`Blame::poll_probe`].
    pub(super) fn handle_result(&mut self, key: &Key, leg: Leg, result: Outcome, now: Instant) {
        let (Self::Comparing(case) | Self::Blamed(case)) = self else { return };
        let Some(witness) = case.witnesses.iter_mut().find(|it| it.key == *key && it.can_accuse) else { return };
        if leg == Leg::Control {
            case.tally.controls += 1;
            if result == Outcome::Answered {
                (case.tally.answers, witness.answered_at) = (case.tally.answers + 1, Some(now));
            }
            return;
        }
        witness.failure.get_or_insert(result);
        case.tally.failures += 1;
        *self = match std::mem::replace(self, Self::Undecided { pause_ends: now }) {
            Self::Comparing(mut case) if case.is_proven(now) => {
                let has_answers = case.tally.answers > 0;
                case.witnesses.retain(|it| it.failure.is_some() && it.answered_at.is_some() == has_answers);
                // One witness is enough to notice a repair, beside the routine probes of all others.
                case.witnesses.drain(..case.witnesses.len().saturating_sub(1));
                Self::Blamed(case)
            }
            unchanged @ (Self::Forwarding { .. } | Self::Comparing(_) | Self::Undecided { .. } | Self::Blamed(_)) => {
                unchanged
            }
        };
    }

    /// The next probe, if one is due.
    pub(super) fn poll_probe(&mut self, now: Instant) -> Option<(Key, Leg)> {
        match self {
            Self::Comparing(case) if case.is_hopeless() => {
                *self = Self::Undecided { pause_ends: now + PAUSE };
                None
            }
            Self::Comparing(case) => case.next_probe(now),
            Self::Blamed(case) if case.sent_at + QUICK <= now => case.next_probe(now),
            Self::Forwarding { .. } | Self::Undecided { .. } | Self::Blamed(_) => None,
        }
    }

    /// Whether [`Blame::poll_probe`] has probes to send.
    pub(super) fn has_case(&self) -> bool {
        matches!(self, Self::Comparing(_) | Self::Blamed(_))
    }

    /// The example that is reported for a blamed node.
    pub(super) fn example(&self) -> Option<&Witness> {
        if let Self::Blamed(case) = self { case.witnesses.last() } else { None }
    }
}

impl Case {
    fn has_control(&self) -> bool {
        self.witnesses.iter().any(|it| it.can_accuse && it.has_control)
    }

    fn is_proven(&self, now: Instant) -> bool {
        let Tally { failures, controls, answers } = self.tally;
        // Fisher's exact test: the probability that all answers took the control leg, if both legs were alike.
        let chance: f64 =
            (0..answers).map(|it| f64::from(controls - it) / f64::from(controls + failures - it)).product();
        now >= self.since + MIN_DURATION && if self.has_control() { chance < CHANCE } else { failures >= LOST_ANSWERS }
    }

    fn is_hopeless(&self) -> bool {
        self.sent >= if self.has_control() && self.tally.answers == 0 { MAX_PROBES / 4 } else { MAX_PROBES }
    }

    /// After one round, only the witnesses that answer through the third node can add anything.
    fn next_probe(&mut self, now: Instant) -> Option<(Key, Leg)> {
        let (turn, is_second) = (self.sent / 2, self.sent % 2 == 1);
        let needs_all = turn < self.witnesses.len() || self.tally.answers == 0;
        let useful = Vec::from_iter(self.witnesses.iter().filter(|it| needs_all || it.answered_at.is_some()));
        let witness = useful[turn.checked_rem(useful.len())?];
        (self.sent, self.sent_at) = (self.sent + 1, now);
        Some((witness.key.clone(), if is_second && witness.has_control { Leg::Control } else { Leg::Main }))
    }
}
