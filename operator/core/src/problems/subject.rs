//! Lists the problems by the name of what fails, without their messages, as a metric needs them.

use std::collections::{BTreeMap, BTreeSet};

use crds::SpeakerStatus;
use crds::condition::{ConditionType, Reason};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::{ServiceState, has_run_out, needs_attention, of_node, of_service, of_session};
use crate::address::input::view::ObservedStatus;
use crate::address::status::liveness::Liveness;
use crate::address::status::warnings::Warning;
use crate::address::{Announcements, Holdings, ServiceKey};
use crate::stack::status::fleet::Fleet;

/// The most objects that are named for one kind and reason. Each reason has its own limit, so that a thousand Services
/// that wait for a full pool do not hide one whose pods have died.
const NAMED: usize = 50;
/// Stands for the objects beyond that limit. No object can have this name.
const OTHERS: &str = "(others)";

/// An object with one of its problems.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// `Stack`, `Pool`, `Node`, `Session`, `WaitingService` or `UnreachableService`.
    pub kind: &'static str,
    /// The reason of the problem.
    pub reason: String,
    /// The stack's condition, the pool, the node, `node/peer`, or the Service as `namespace/name`.
    pub object: String,
}

impl Subject {
    fn new(kind: &'static str, object: &str, reason: &str) -> Self {
        Self { kind, object: object.to_owned(), reason: reason.to_owned() }
    }

    /// The problem of an operator that has no stack.
    #[must_use]
    pub fn no_stack() -> Self {
        Self::new("Stack", ConditionType::Ready.as_str(), Reason::NoStack.as_str())
    }

    /// The stack's conditions, with `Degraded` split into its `warnings`, and the nodes that lack a speaker.
    #[must_use]
    pub fn of_stack(conditions: &[Condition], warnings: &[Warning], fleet: &Fleet) -> Vec<Self> {
        let degraded = ConditionType::Degraded.as_str();
        let failed = conditions.iter().filter(|it| needs_attention(it) && it.type_ != degraded);
        let mut all = Vec::from_iter(failed.map(|it| Self::new("Stack", &it.type_, &it.reason)));
        for Warning { nodes, reason, .. } in warnings {
            all.extend(nodes.is_empty().then(|| Self::new("Stack", degraded, reason)));
            all.extend(nodes.iter().map(|node| Self::new("Node", node, reason)));
        }
        all.extend(fleet.missing.iter().map(|node| Self::new("Node", node, Reason::SpeakersNotReady.as_str())));
        all
    }

    /// The pools that have run out of addresses in one family.
    #[must_use]
    pub fn of_pools(holdings: &Holdings) -> Vec<Self> {
        let full = holdings.user_pools().filter(|(_, it)| {
            has_run_out(it.assigned_v4, it.total_v4, it.available_v4)
                || has_run_out(it.assigned_v6, it.total_v6, it.available_v6)
        });
        full.map(|(pool, _)| Self::new("Pool", pool, Reason::PoolExhausted.as_str())).collect()
    }

    /// The problems of a live speaker and its sessions. [`Self::of_stack`] reports a speaker that does not run, because
    /// only the stack knows whether the node is meant to have one.
    #[must_use]
    pub fn of_speaker(node: &str, status: &SpeakerStatus, liveness: &Liveness) -> Vec<Self> {
        if !liveness.is_live(node) {
            return Vec::new();
        }
        let sessions = status.bgp.iter().flat_map(|bgp| &bgp.sessions).filter_map(|session| {
            of_session(session).map(|it| Self::new("Session", &format!("{node}/{}", session.peer), &it.reason))
        });
        of_node(node, status, liveness).iter().map(|it| Self::new("Node", node, &it.reason)).chain(sessions).collect()
    }

    /// The problem of a Service with the status `shown`.
    #[must_use]
    pub fn of_service(service: &ServiceKey, shown: &ObservedStatus, announcements: &Announcements) -> Option<Self> {
        let (kind, problem) = match of_service(service, shown, announcements) {
            ServiceState::Working | ServiceState::Idle(_) => return None,
            ServiceState::Waiting(problem) => ("WaitingService", problem),
            ServiceState::Unreachable(problem) => ("UnreachableService", problem),
        };
        Some(Self::new(kind, &service.to_string(), &problem.reason))
    }
}

/// Each subject once, with the count 1. Those beyond the limit of their kind and reason share one entry.
pub fn limited<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> BTreeMap<Subject, i64> {
    let sorted = Vec::from_iter(BTreeSet::from_iter(subjects));
    let groups = sorted.chunk_by(|a, b| (a.kind, &a.reason) == (b.kind, &b.reason));
    let mut counts = BTreeMap::new();
    for (index, subject) in groups.flat_map(|group| group.iter().enumerate()) {
        let object = if index < NAMED { &subject.object } else { OTHERS };
        *counts.entry(Subject::new(subject.kind, object, &subject.reason)).or_default() += 1;
    }
    counts
}
