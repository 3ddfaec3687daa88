//! The operator's two writes of `Speaker` objects. The speaker on each node writes the rest.

use super::client::Client;
use super::request::{Caller, Failure, Request, Selectors, Target, Verb};
use crate::cluster::{ByName, Node};
use crate::json::{self, items};
use crate::time::{Now, Wake};
use crds::condition::{self, ConditionType, Reason};
use crds::names::label;
use crds::{Speaker, SpeakerSpec};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The pause after a failed creation.
const RETRY: Duration = Duration::from_millis(500);
/// How often the Speakers are compared with the Nodes, to find deleted ones.
const RESYNC: Duration = Duration::from_secs(30);
/// How long the EndpointSlices must be stable before a status is marked, so that a restart causes no write.
const DEBOUNCE: Duration = Duration::from_secs(10);

/// Keeps one `Speaker` per Node. The Node owns it, so it is deleted with the Node. Creation is retried until the stack
/// controller has installed the CRD.
pub(super) struct Creator {
    pub(super) sweep: Sweep,
    /// The UID of each Node, by name.
    nodes: BTreeMap<String, String>,
}

impl Creator {
    pub(super) fn new(namespace: &str) -> Self {
        let list = Request::new(Target::typed::<Speaker>(namespace, ""), Verb::List(Selectors::default()));
        Self { sweep: Sweep::new(Caller::Speakers, list.metadata_only()), nodes: BTreeMap::new() }
    }

    pub(super) fn handle_nodes(&mut self, nodes: &ByName<Node>, now: Instant) {
        let uids = nodes.iter().map(|(name, node)| (name.clone(), node.uid.clone())).collect();
        if std::mem::replace(&mut self.nodes, uids) != self.nodes {
            self.sweep.due.at(now);
        }
    }

    /// Returns whether there was anything to do.
    pub(super) fn advance(&mut self, now: Instant) -> bool {
        if !self.sweep.is_due(now) {
            return false;
        }
        match self.sweep.poll(|present| missing(&self.nodes, present)) {
            Poll::Pending => {}
            Poll::Ready(Ok(())) => self.sweep.due.at(now + RESYNC),
            Poll::Ready(Err(failure)) => {
                tracing::debug!(%failure, "cannot create Speakers yet; retrying");
                self.sweep.due.at(now + RETRY);
            }
        }
        true
    }
}

/// The Speakers that do not exist, or that belong to a former Node of the same name.
fn missing(nodes: &BTreeMap<String, String>, present: &Value) -> VecDeque<(String, Verb)> {
    let owners: BTreeMap<&str, &Value> =
        items(present).map(|it| (json::name(it), &it["metadata"]["ownerReferences"][0]["uid"])).collect();
    let mut writes = VecDeque::new();
    for (node, uid) in nodes {
        if owners.get(node.as_str()).is_some_and(|owner| *owner == uid) {
            continue;
        }
        let mut speaker = json!(Speaker::new(node, SpeakerSpec { node_name: Some(node.clone()) }));
        speaker["metadata"]["labels"] = json!({label::MANAGED_BY: label::MANAGED_BY_OPERATOR});
        speaker["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "v1", "kind": "Node", "name": node, "uid": uid}]);
        writes.push_back((node.clone(), Verb::Apply(speaker)));
    }
    writes
}

/// Sets `Ready=Unknown` on a `Speaker` whose pod is not serving, because a dead speaker cannot update its own status.
///
/// A speaker that is in fact alive sets `Ready` again, and that value stays. The condition does not affect which node
/// announces an address.
pub(super) struct StaleMarker {
    pub(super) sweep: Sweep,
}

impl StaleMarker {
    pub(super) fn new(namespace: &str) -> Self {
        let list = Request::new(Target::typed::<Speaker>(namespace, ""), Verb::List(Selectors::default()));
        Self { sweep: Sweep::new(Caller::StaleSpeakers, list) }
    }

    /// Takes a change of the speakers' EndpointSlices.
    pub(super) fn schedule(&mut self, now: Instant) {
        self.sweep.due = Wake(Some(now + DEBOUNCE));
    }

    /// Returns whether there was anything to do.
    pub(super) fn advance(&mut self, serving: &BTreeSet<String>, now: Now) -> bool {
        if !self.sweep.is_due(now.instant) {
            return false;
        }
        let marks = |present: &Value| {
            let without_pod = items(present).filter(|speaker| !serving.contains(json::name(speaker)));
            without_pod.filter_map(|speaker| stale_mark(speaker, now.wall)).collect()
        };
        if let Poll::Ready(Err(failure)) = self.sweep.poll(marks) {
            tracing::debug!(%failure, "cannot mark Speakers as not ready; retrying");
            self.sweep.due.at(now.instant + DEBOUNCE);
        }
        true
    }
}

/// The write that replaces `Ready=True`, or `None` if the status does not claim to be ready.
fn stale_mark(speaker: &Value, now: Timestamp) -> Option<(String, Verb)> {
    let (node, ready) = (json::name(speaker), json::condition(speaker, ConditionType::Ready.as_str()));
    if ready["status"] != "True" {
        return None;
    }

    tracing::info!(node, "speaker pod is not ready; marking its Speaker status as stale");
    let message = "The speaker pod is not ready; this status is its last report";
    let unknown = Condition {
        status: "Unknown".to_owned(),
        observed_generation: ready["observedGeneration"].as_i64(),
        last_transition_time: Time(now),
        ..condition::condition(ConditionType::Ready, false, Reason::SpeakersNotReady.as_str(), message)
    };
    let Target { api_version, kind, .. } = Target::typed::<Speaker>("", node);
    let patch = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": node}, "status": {"conditions": [unknown]}});
    Some((node.to_owned(), Verb::ApplyStatus(patch)))
}

/// Lists the Speakers and then writes some of them, so a correct set causes no write.
pub(super) struct Sweep {
    pub(super) client: Client,
    list: Request,
    due: Wake,
    state: State,
}

enum State {
    Idle,
    Listing,
    /// The remaining writes, each with its Speaker's name.
    Writing(VecDeque<(String, Verb)>),
}

impl Sweep {
    fn new(caller: Caller, list: Request) -> Self {
        Self { client: Client::new(caller), list, due: Wake::default(), state: State::Idle }
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        if let State::Idle = self.state { self.due.0 } else { None }
    }

    fn is_due(&mut self, now: Instant) -> bool {
        if let State::Idle = self.state { self.due.take_due(now) } else { !self.client.is_waiting() }
    }

    fn poll(&mut self, plan: impl FnOnce(&Value) -> VecDeque<(String, Verb)>) -> Poll<Result<(), Failure>> {
        let result = ready!(self.resume(plan));
        self.state = State::Idle;
        Poll::Ready(result)
    }

    fn resume(&mut self, plan: impl FnOnce(&Value) -> VecDeque<(String, Verb)>) -> Poll<Result<(), Failure>> {
        if let State::Idle | State::Listing = self.state {
            self.state = State::Listing;
            self.state = State::Writing(plan(&ready!(self.client.ask_last(self.list.clone()))?));
        }
        while let State::Writing(writes) = &mut self.state
            && let Some((name, verb)) = writes.front().cloned()
        {
            let target = Target { name, ..self.list.target.clone() };
            ready!(self.client.ask_last(Request::new(target, verb).metadata_only()))?;
            writes.pop_front();
        }
        Poll::Ready(Ok(()))
    }
}

/// The nodes with a serving speaker pod, according to the EndpointSlices of the headless Service.
pub(super) fn serving(slices: &ByName<EndpointSlice>) -> BTreeSet<String> {
    let serving = slices.values().flat_map(|slice| &slice.endpoints).filter(|endpoint| {
        let conditions = endpoint.conditions.as_ref();
        conditions.is_none_or(|conditions| conditions.serving.or(conditions.ready).unwrap_or(true))
    });
    serving.filter_map(|endpoint| endpoint.node_name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_true_ready_condition_is_replaced() {
        let now = Timestamp::UNIX_EPOCH + Duration::from_secs(7);
        let ready = |status: &str| json!({"status": {"conditions": [{"type": "Ready", "status": status}]}});
        let Some((_, Verb::ApplyStatus(patch))) = stale_mark(&ready("True"), now) else { panic!("no write") };
        let unknown = json::condition(&patch, "Ready");
        assert_eq!((&unknown["status"], &unknown["lastTransitionTime"]), (&json!("Unknown"), &json!(Time(now))));
        for speaker in [ready("Unknown"), ready("False"), json!({})] {
            assert!(stale_mark(&speaker, now).is_none());
        }
    }
}
