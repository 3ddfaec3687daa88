//! Decides whose `Speaker` status counts, for the operator and for the command line.
//!
//! A status outlives its speaker, and Kubernetes lists the pod of a dead node as serving for most of a minute. The other
//! speakers know within a second, and name the node in `deadNodes` or, if they are isolated, in `lostNodes`.
//!
//! Two speakers that name each other have usually both written since they lost contact. The network between them is split, and
//! each status is current. The result affects no announcement.

use crds::SpeakerStatus;
use crds::condition::{self, ConditionType};
use std::collections::{BTreeMap, BTreeSet};

/// How many speakers must report a death, if there are that many. A single one may be unable to withdraw its report.
const WITNESSES: usize = 2;

/// The state of each node's speaker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Liveness {
    live: BTreeSet<String>,
    dead: BTreeSet<String>,
}

impl Liveness {
    /// `is_serving` says whether Kubernetes lists the speaker pod of a node as serving.
    pub fn of<'a>(
        speakers: impl IntoIterator<Item = (&'a str, &'a SpeakerStatus)>,
        is_serving: impl Fn(&str) -> bool,
    ) -> Self {
        let (serving, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            speakers.into_iter().partition(|(node, _)| is_serving(node));
        let mut named_by = BTreeMap::<&str, Vec<&str>>::new();
        for (witness, status) in &serving {
            let has_replied = |node: &&str| serving.get(*node).is_some_and(|status| names(status, witness));
            let named = status.dead_nodes.iter().chain(&status.lost_nodes).map(String::as_str);
            named.filter(|node| !has_replied(node)).for_each(|node| named_by.entry(node).or_default().push(witness));
        }
        // The last status of a dead speaker may name nodes that have returned since.
        let is_credible = |node: &str| !named_by.contains_key(node);
        let needed = serving.keys().filter(|node| is_credible(node)).count().clamp(1, WITNESSES);
        // The dead speaker's last status may name a node that was rebooting. That node still counts as a second witness.
        let is_dead = |node: &&str| {
            let witnesses = serving.iter().filter(|(witness, status)| is_credible(witness) && names(status, node));
            named_by.get(*node).is_some_and(|by| by.iter().any(|witness| is_credible(witness)))
                && witnesses.count() >= needed
        };
        let (dead, mut live): (Vec<_>, Vec<_>) = serving.keys().copied().partition(is_dead);
        if serving.iter().any(|(node, status)| is_credible(node) && reaches_all(status)) {
            let runs = |node, status| is_credible(node) && outlives_kubelet(status, serving.values().copied());
            let running = others.iter().filter(|(node, status)| runs(node, status));
            live.extend(running.map(|(node, _)| *node));
        }
        let owned = |nodes: Vec<&str>| nodes.into_iter().map(str::to_owned).collect();
        Self { live: owned(live), dead: owned(dead) }
    }

    /// Whether the status of this node's speaker counts.
    #[must_use]
    pub fn is_live(&self, node: &str) -> bool {
        self.live.contains(node)
    }

    /// The nodes whose speakers the others have declared dead, and whose pods Kubernetes still lists as serving.
    #[must_use]
    pub const fn dead(&self) -> &BTreeSet<String> {
        &self.dead
    }
}

/// Both lists are sorted.
fn names(status: &SpeakerStatus, node: &str) -> bool {
    let has = |nodes: &[String]| nodes.binary_search_by(|named| named.as_str().cmp(node)).is_ok();
    has(&status.dead_nodes) || has(&status.lost_nodes)
}

/// Whether this speaker would notice the death of any other.
fn reaches_all(status: &SpeakerStatus) -> bool {
    condition::get(&status.conditions, ConditionType::MembershipPartial).is_none()
}

/// Whether a speaker whose pod is not serving may still announce, as it does when only its kubelet has failed. With
/// layer-2 addresses, the others would report its death. Speakers that started after that death may not, but they have
/// taken over its addresses, or else the operator sets its `Ready` to Unknown.
fn outlives_kubelet<'a>(status: &SpeakerStatus, serving: impl Iterator<Item = &'a SpeakerStatus>) -> bool {
    let is_ready = condition::get(&status.conditions, ConditionType::Ready).is_some_and(|it| it.status == "True");
    let mut of_others = serving.flat_map(|other| &other.announcing);
    is_ready && status.announcing.first().is_some_and(|own| of_others.all(|other| other.address != own.address))
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
    use serde_json::{Value, from_value, json};

    /// The live and the dead among the nodes `a`, `b` and so on. The pods of `unready` are not serving.
    fn evaluate(statuses: &[Value], unready: &str) -> [String; 2] {
        let statuses: Vec<SpeakerStatus> = statuses.iter().map(|it| from_value(it.clone()).unwrap()).collect();
        let liveness = Liveness::of(["a", "b", "c", "d"].into_iter().zip(&statuses), |node| !unready.contains(node));
        [liveness.live, liveness.dead].map(String::from_iter)
    }

    fn dead(nodes: &[&str]) -> Value {
        json!({"deadNodes": nodes})
    }

    fn lost(nodes: &[&str]) -> Value {
        json!({"lostNodes": nodes})
    }

    #[test]
    fn death_needs_two_witnesses_unless_only_one_is_left() {
        assert_eq!(evaluate(&[dead(&["c"]), dead(&["c"]), dead(&[])], ""), ["ab", "c"]);
        assert_eq!(evaluate(&[dead(&["c"]), dead(&[]), dead(&[])], ""), ["abc", ""]);
        assert_eq!(evaluate(&[lost(&["b"]), dead(&[])], ""), ["a", "b"]);
        assert_eq!(evaluate(&[lost(&["b", "c"]), dead(&[]), dead(&[])], ""), ["a", "bc"]);
    }

    #[test]
    fn node_that_was_rebooting_during_a_death_is_a_witness() {
        assert_eq!(evaluate(&[dead(&["b"]), dead(&["a"]), dead(&["a"])], ""), ["bc", "a"]);
    }

    #[test]
    fn speakers_that_name_each_other_are_alive() {
        assert_eq!(evaluate(&[dead(&["c"]), dead(&["c"]), lost(&["a", "b"])], ""), ["abc", ""]);
        assert_eq!(evaluate(&[lost(&["b"]), lost(&["a"])], ""), ["ab", ""]);
    }

    #[test]
    fn last_report_of_a_dead_speaker_declares_no_other_dead() {
        assert_eq!(evaluate(&[dead(&["c"]), dead(&[]), dead(&["b"])], ""), ["ab", "c"]);
        assert_eq!(evaluate(&[dead(&[]), lost(&["a"])], "b"), ["a", ""]);
    }

    #[test]
    fn speaker_outlives_its_kubelet_while_another_would_notice_its_death() {
        let announcing = |status: &str| {
            let ready = condition::condition(ConditionType::Ready, true, "Succeeded", "");
            let ready = Condition { status: status.to_owned(), ..ready };
            json!({"announcing": [{"address": "192.0.2.1"}], "conditions": [ready]})
        };
        assert_eq!(evaluate(&[dead(&[]), announcing("True")], "b"), ["ab", ""]);
        assert_eq!(evaluate(&[dead(&[]), announcing("Unknown")], "b"), ["a", ""]);
        assert_eq!(evaluate(&[lost(&["b"]), announcing("True")], "b"), ["a", ""]);
        assert_eq!(evaluate(&[announcing("True"), announcing("True")], "b"), ["a", ""]);
        assert_eq!(evaluate(&[announcing("True")], "a"), ["", ""]);
    }
}
