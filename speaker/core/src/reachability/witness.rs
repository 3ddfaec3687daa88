//! Counts the probes of one target during a [comparison](super::blame), and says what they prove.

use std::cmp::Reverse;

use super::evidence::{Evidence, LOST_ANSWERS};
use super::target::{Key, Outcome, Pods};

/// So many answers in a row show that a node reaches the other pods of a Service as well as its own.
const CLEARING_RUN: u32 = 12;
/// The accepted probability that broken pods alone gave the result, if nothing has answered through the node.
const CHANCE: f64 = 1e-5;
/// The same if some probes were answered. A Service with one broken pod takes this test thousands of times a day.
const PARTIAL_CHANCE: f64 = 1e-8;
/// If one of three nodes with a pod is cut off, the control gains one answer in six probes. A comparison goes on while
/// the control gains half as much, less [`LEAD_MARGIN`] answers.
const PROBES_PER_LEAD: u32 = 12;
const LEAD_MARGIN: u32 = 4;

/// The way that a probe of a comparison takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Leg {
    /// Through the node in question.
    Main,
    /// Through a third node.
    Control,
}

/// What must hold through the node for a witness to accuse it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Proof {
    /// The node forwards no answer of any Service. Otherwise the cause may lie in this Service's pods on that node.
    SilentNode,
    /// This Service never answers. With pods on only two nodes, the one that is cut off may get the most answers.
    NoAnswer,
    /// This Service answers less often than through the control.
    FewerAnswers,
}

#[derive(Debug, Clone, Copy, Default)]
struct Tally {
    sent: u32,
    answers: u32,
    failures: u32,
}

#[derive(Debug, Clone)]
pub(super) struct Witness {
    pub(super) key: Key,
    pub(super) can_accuse: bool,
    pub(super) has_control: bool,
    pub(super) was_answering: bool,
    was_failing: bool,
    pub(super) has_pods_elsewhere: bool,
    /// How it first failed through the node.
    pub(super) failure: Option<Outcome>,
    /// Whether its probes go to pods on the node and to pods elsewhere, at random.
    is_spread: bool,
    proof: Proof,
    main: Tally,
    control: Tally,
    /// The answers in a row through the node, and whether the latest probe through the node is one of them.
    run: u32,
    is_answered: bool,
}

impl Witness {
    pub(super) fn new(key: &Key, evidence: &Evidence) -> Self {
        let (target, has_control) = (&evidence.target, evidence.target.control.is_some());
        Self {
            key: key.clone(),
            can_accuse: target.can_accuse,
            has_control,
            was_answering: evidence.outcome() == Some(Outcome::Answered),
            was_failing: evidence.is_failing(),
            has_pods_elsewhere: target.endpoints.nodes().iter().any(|node| *node != key.node),
            failure: None,
            is_spread: target.pods == Pods::Spread && !target.is_pinned,
            proof: match target.pods {
                Pods::OnNode => Proof::SilentNode,
                Pods::Spread if target.may_lose_answers => Proof::SilentNode,
                Pods::Spread if has_control && target.endpoints.nodes().len() > 2 => Proof::FewerAnswers,
                Pods::Spread | Pods::Elsewhere => Proof::NoAnswer,
            },
            main: Tally::default(),
            control: Tally::default(),
            run: 0,
            is_answered: false,
        }
    }

    pub(super) fn send(&mut self, leg: Leg) -> (Key, Leg) {
        self.tally(leg).sent += 1;
        if leg == Leg::Main && !std::mem::take(&mut self.is_answered) {
            self.run = 0;
        }
        (self.key.clone(), leg)
    }

    pub(super) fn handle_result(&mut self, leg: Leg, result: Outcome) {
        let tally = self.tally(leg);
        *if result == Outcome::Answered { &mut tally.answers } else { &mut tally.failures } += 1;
        match (leg, result) {
            (Leg::Main, Outcome::Answered) => (self.run, self.is_answered) = (self.run + 1, true),
            (Leg::Main, _) => _ = self.failure.get_or_insert(result),
            (Leg::Control, _) => {}
        }
    }

    /// Takes an answer from a `hostNetwork` pod on the probed node. Other nodes reach that pod even if the node forwards
    /// nothing, so the control then gets more answers.
    pub(super) fn handle_answer_from_host(&mut self) {
        if self.proof == Proof::NoAnswer && self.is_spread && self.has_control {
            self.proof = Proof::FewerAnswers;
        }
        self.handle_answer_through_node();
    }

    /// Takes an answer of any target.
    pub(super) fn handle_answer_through_node(&mut self) {
        self.can_accuse &=
            self.proof == Proof::FewerAnswers || (self.proof == Proof::NoAnswer && self.main.answers == 0);
    }

    /// Whether it is untried, or in a run of answers. After a failure, only a blamed node gets another try, because a
    /// comparison needs as many probes on one leg as on the other.
    pub(super) fn may_clear_node(&self, is_blamed: bool) -> bool {
        self.main.sent == 0 || (self.is_spread && self.is_answered && (is_blamed || self.run == self.main.sent))
    }

    pub(super) fn clears_node(&self) -> bool {
        self.is_spread && self.run >= CLEARING_RUN
    }

    /// Orders the witnesses by how soon each could prove a fault.
    pub(super) fn suspicion(&self) -> impl Ord + use<> {
        let Self { main, control, .. } = self;
        let lead = i64::from(control.answers) - i64::from(main.answers);
        let is_likely_to_answer_elsewhere =
            (!self.was_failing, self.has_pods_elsewhere, self.proof != Proof::SilentNode, self.was_answering);
        (
            self.has_control,
            main.answers == 0 && lead > 0,
            control.sent == 0,
            lead,
            Reverse(control.sent),
            is_likely_to_answer_elsewhere,
        )
    }

    pub(super) fn is_promising_after(&self, probes: u32) -> bool {
        self.control.answers + LEAD_MARGIN > self.main.answers + probes / PROBES_PER_LEAD
    }

    pub(super) fn proves_fault(&self) -> bool {
        match (self.has_control, self.main.answers) {
            (true, 0) => chance(self.main, self.control) < CHANCE,
            (true, _) => chance(self.main, self.control) < PARTIAL_CHANCE,
            (false, _) => self.main.failures >= LOST_ANSWERS,
        }
    }

    /// Whether its pods on the node have failed too, or the node has not translated its probes at all.
    pub(super) fn shows_total_failure(&self) -> bool {
        self.main.answers == 0 && (self.is_spread || self.failure != Some(Outcome::NoAnswer))
    }

    fn tally(&mut self, leg: Leg) -> &mut Tally {
        if leg == Leg::Main { &mut self.main } else { &mut self.control }
    }
}

/// Fisher's exact test: the probability that so few of all answers took the main leg, if both legs were alike.
fn chance(main: Tally, control: Tally) -> f64 {
    let choose = |n: u32, k: u32| (0..k).map(|it| f64::from(n.saturating_sub(it)) / f64::from(k - it)).product::<f64>();
    let ([mains, controls], answers) =
        ([main, control].map(|it| it.answers + it.failures), main.answers + control.answers);
    let ways: f64 = (0..=main.answers).map(|it| choose(mains, it) * choose(controls, answers - it)).sum();
    ways / choose(mains + controls, answers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chance_has_the_values_of_fishers_tea_tasting() {
        let tally = |answers| Tally { sent: 4, answers, failures: 4 - answers };
        assert_eq!([0, 1, 4].map(|it| (70.0 * chance(tally(it), tally(4 - it))).round()), [1.0, 17.0, 70.0]);
    }
}
