//! Finds the nodes that are dead, both before and after Kubernetes has noticed it.

use std::collections::BTreeMap;

use crds::Speaker;
use crds::condition::{self, ConditionType};
use crds::stack_status::LoadBalancerStackStatus;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator_core::address::status::liveness::Liveness;
use operator_core::problems::DECLARED_DEAD;
use operator_core::stack::status::degraded::NodesDown;

use crate::cluster::installation::reports;

/// The operator marks the `Speaker` of a dead node within this time: Kubernetes needs 50 s, and the operator 10 s more.
const MARKED_WITHIN: SignedDuration = SignedDuration::from_secs(90);

pub(super) struct Death {
    pub(super) evidence: &'static str,
    pub(super) since: Option<Timestamp>,
}

/// By the name of the node.
pub(super) type DeadNodes = BTreeMap<String, Death>;

pub(super) fn find(stack: &LoadBalancerStackStatus, speakers: &[Speaker], liveness: &Liveness) -> DeadNodes {
    let degraded = condition::get(&stack.conditions, ConditionType::Degraded);
    let down = NodesDown::of(stack);
    let is_reported = |node: &str| {
        reports(speakers).any(|(by, status)| liveness.is_live(by) && status.dead_nodes.iter().any(|it| it == node))
    };
    let is_down = |node| down.as_ref().is_some_and(|it| it.nodes.contains(&node) || (it.has_more && is_reported(node)));
    let deaths = reports(speakers).filter(|(node, _)| !liveness.is_live(node)).filter_map(|(node, status)| {
        let declared = liveness.dead().contains(node).then_some(DECLARED_DEAD);
        let evidence = declared.or_else(|| is_down(node).then_some("the Node is down"))?;
        let marked = condition::get(&status.conditions, ConditionType::Ready).filter(|it| it.status == "Unknown");
        let marked = marked.map(|it| it.last_transition_time.0);
        // A stack that became `Degraded` long before the mark had another cause.
        let is_caused = |at: &Timestamp| marked.unwrap_or_else(Timestamp::now).duration_since(*at) <= MARKED_WITHIN;
        let degraded_at = degraded.map(|it| it.last_transition_time.0).filter(is_caused);
        Some((node.to_owned(), Death { evidence, since: degraded_at.into_iter().chain(marked).min() }))
    });
    deaths.collect()
}
