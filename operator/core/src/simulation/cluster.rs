//! The cluster of a prediction: a store with the configuration's objects, and an operator.
//!
//! Services go to the operator directly, because a plan infers many of them from values and has no manifest of those.

use super::assumed::Assumed;
use super::{Commit, Inputs};
use crate::Operator;
use crate::address::input::view::ObservedStatus;
use crate::address::{ServiceFacts, ServiceKey};
use crate::cluster::{Node, placement};
use crate::json;
use crate::memory::{Leader, Pending, Store, service_target};
use crate::operator::{
    Caller, Input, ListEvent, ObservedService, Prediction, Request, Setup, StatusWrite, Target, Verb, WriteResult,
};
use crate::stack::children::config_maps;
use crate::stack::children::daemonset::{self, OwnPod};
use crate::stack::configuration::Evaluation;
use crate::stack::configuration::active::Stored;
use crate::stack::configuration::guard::Hold;
use crate::stack::input::metallb::is_metallb;
use crate::stack::object::{Kind, Owner, Ownership};
use crate::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use crate::time::Now;
use crds::LoadBalancerStack;
use crds::condition::{ConditionType, condition};
use crds::names::object::{CONFIGURATION, LEDGER, SPEAKER};
use crds::names::{annotation, field_manager};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The operator batches its inputs for less than this time.
const BATCHING: Duration = Duration::from_millis(150);

pub(super) struct Cluster {
    pub(super) namespace: String,
    /// The operator's latest evaluation of the last commit; `None` if the stack is suspended.
    pub(super) evaluation: Option<Evaluation>,
    /// A hold of the last commit that its approval has ended.
    pub(super) approved: Option<Hold>,
    store: Store,
    leader: Leader,
    assumed: Assumed,
    now: Now,
    /// The objects of the last commit. The next one prunes those that it lacks.
    applied: Vec<Target>,
}

impl Cluster {
    pub(super) fn start(inputs: &Inputs, namespace: &str, prediction: Prediction, now: Now) -> Self {
        let setup = Setup { adoption: Duration::ZERO, prediction: Some(prediction), ..Setup::new(namespace) };
        let mut cluster = Self {
            namespace: namespace.to_owned(),
            evaluation: None,
            approved: None,
            store: Store::installed(namespace, Timestamp::UNIX_EPOCH),
            leader: Leader::start(setup, now),
            assumed: Assumed::new(&inputs.nodes, &inputs.speakers),
            now,
            applied: Vec::new(),
        };
        cluster.store_objects(inputs);
        cluster.leader.follow(&cluster.store, now);
        cluster.assumed.extend(inputs.configuration.as_ref(), cluster.leader.operator.allocator_mut());

        cluster.send(Input::Nodes(inputs.nodes.iter().map(|node| (node.name.clone(), registered(node))).collect()));
        let statuses =
            inputs.speakers.iter().map(|it| (it.name_any(), Arc::new(it.status.clone().unwrap_or_default())));
        cluster.send(Input::Speakers(statuses.collect()));
        cluster.send(Input::RoomForEvents(0));
        cluster.apply_namespaces(&inputs.namespaces);
        // The operator creates the API server's Service again, in the store.
        let has_api_server = inputs.configuration.as_ref().is_some_and(|active| active.content.api_server.is_some());
        let own = has_api_server.then(|| ServiceKey::of_api_server(namespace));
        for facts in inputs.services.iter().filter(|facts| Some(&facts.key) != own.as_ref()) {
            let service = cluster.next_version(observed(facts.clone()));
            cluster.send(Input::Service(ListEvent::Applied(service)));
        }
        cluster.wait(Duration::ZERO);
        cluster
    }

    pub(super) const fn operator(&self) -> &Operator {
        &self.leader.operator
    }

    /// The inputs have no manifests, so a suspended stack keeps their configuration active until the first commit.
    fn store_objects(&mut self, inputs: &Inputs) {
        for kind in &crds::metallb::KINDS {
            self.put(&Target::child(Kind::CustomResourceDefinition, "", &kind.crd_name()), json!({}));
        }
        self.put(&Target::child(Kind::ConfigMap, &self.namespace, LEDGER), json!({"data": inputs.ledger.write()}));
        let Some(configuration) = &inputs.configuration else { return };

        let owner = Owner { name: crds::schema::stack_crd_name(), uid: String::new() };
        let ownership = Ownership { namespace: self.namespace.clone(), stack: None, owner };
        // A node that the placement has left out may still have the report of its last speaker.
        let speakers = match &inputs.annex.speakers {
            Some(accepted) => daemonset::speakers(&ownership, &accepted.settings, &OwnPod::default()),
            None => ownership.child(Kind::DaemonSet, SPEAKER, json!({})),
        };
        self.store.apply(speakers.object);
        for child in config_maps(&ownership, configuration, &inputs.annex) {
            self.store.apply(child.object);
        }
        self.applied.push(Target::typed::<LoadBalancerStack>(&self.namespace, "lbstack"));
        self.put(&self.applied[0].clone(), json!({"spec": {"suspend": true}}));
    }

    /// Applies and prunes the stack and the manifests, and waits until the operator has acted on them.
    pub(super) fn apply_configuration(&mut self, commit: &Commit) {
        let mut objects =
            Vec::from_iter(commit.manifests.iter().filter_map(|it| Some((self.target_of(it)?, it.clone()))));
        if let Some(stack) = &commit.stack {
            let mut object = stack.object.clone();
            // Without a configuration to freeze, the best guess is that of the suspended stack itself.
            if stack.is_suspended {
                let is_frozen = self.operator().configuration().is_some();
                let metadata = json!({"annotations": {annotation::RECONCILE: is_frozen.then_some("disabled")}});
                json_patch::merge(&mut object, &json!({"metadata": metadata, "spec": {"suspend": null}}));
            }
            objects.push((Target::typed::<LoadBalancerStack>(&self.namespace, &stack.name), object));
        } else {
            // A plan shows what follows once the speakers of a deleted stack are gone.
            self.store.delete(&Target::child(Kind::DaemonSet, &self.namespace, SPEAKER));
        }

        self.store.set_time(self.now.wall);
        let targets = BTreeMap::from_iter(objects);
        self.applied.iter().filter(|old| !targets.contains_key(old)).for_each(|old| self.store.delete(old));
        self.applied = targets.keys().cloned().collect();
        targets.into_iter().for_each(|(target, object)| self.put(&target, object));

        self.evaluation = None;
        self.approved = None;
        self.leader.operator.request_reconcile(self.now);
        self.wait(Duration::ZERO);
        // A change that takes addresses waits for the rest of its commit.
        let active = self.operator().configuration().map(|active| &active.content);
        if self.evaluation.as_ref().is_some_and(|evaluation| evaluation.content.as_ref() != active) {
            self.wait(CROSS_OBJECT_DEBOUNCE);
        }
    }

    /// Where the operator finds a manifest, which may lack its namespace or have an older API version.
    fn target_of(&self, manifest: &Value) -> Option<Target> {
        let is_input = |kind: &Kind| kind.is_configuration() || matches!(kind, Kind::ConfigMap | Kind::Secret);
        let kind = Kind::parse(manifest["kind"].as_str()?).filter(is_input)?;
        let target = if is_metallb(manifest) { Target::of_metallb } else { Target::child };
        Some(target(kind, &self.namespace, json::name(manifest)))
    }

    fn put(&mut self, target: &Target, mut object: Value) {
        // A stack's managers would show leftovers, and its status would be that of another operator.
        let metadata = json!({"name": target.name, "managedFields": null});
        json_patch::merge(&mut object, &json!({"kind": target.kind, "metadata": metadata, "status": null}));
        self.store.apply_as(target, object);
    }

    pub(super) fn apply_namespaces(&mut self, namespaces: &BTreeMap<String, BTreeMap<String, String>>) {
        for (name, labels) in namespaces {
            self.send(Input::Namespace(ListEvent::Applied((name.clone(), labels.clone()))));
        }
    }

    /// Keeps what the API server keeps when a Service is applied again.
    pub(super) fn apply_service(&mut self, facts: ServiceFacts) {
        let created = || ObservedService {
            facts: ServiceFacts { created: self.now.wall.as_second(), ..ServiceFacts::default() },
            ..ObservedService::default()
        };
        let mut service = self.operator().service(&facts.key).unwrap_or_else(created);
        service.facts = ServiceFacts { created: service.facts.created, status: service.facts.status, ..facts };
        let service = self.next_version(service);
        self.send(Input::Service(ListEvent::Applied(service)));
    }

    pub(super) fn delete_service(&mut self, key: &ServiceKey) {
        if let Some(service) = self.operator().service(key) {
            self.send(Input::Service(ListEvent::Deleted(Box::new(service))));
        }
    }

    /// Lets this time pass, and then the short delays with which the operator batches its work.
    pub(super) fn wait(&mut self, time: Duration) {
        self.run();
        self.now = self.now + time;
        self.run();
        while let Some(delay) =
            self.operator().next_decision().map(|due| due - self.now.instant).filter(|it| *it <= BATCHING)
        {
            self.now = self.now + delay;
            self.run();
        }
    }

    /// Answers the operator's requests until it has none.
    pub(super) fn run(&mut self) {
        loop {
            self.leader.follow(&self.store, self.now);
            self.leader.decide(&self.store, self.now);
            if let Some(evaluation) = self.leader.evaluation.take() {
                self.approved = evaluation.hold.clone().filter(|hold| hold.is_approved).or(self.approved.take());
                self.evaluation = Some(evaluation);
            }
            if self.leader.pending.is_empty() {
                return;
            }
            while let Some(pending) = self.leader.pending.pop_front() {
                self.answer(pending);
            }
        }
    }

    fn answer(&mut self, pending: Pending) {
        match &pending {
            Pending::Status(write) if self.store.get(&service_target(&write.key)).is_none() => {
                return self.write_status(write);
            }
            Pending::Request(Caller::Stack, request) => self.assume_reports(request),
            Pending::Request(Caller::Ledger, request) if !request.is_metadata_only => {}
            Pending::Status(_) => {}
            // No prediction reads what the others store, so their first request stays unanswered.
            Pending::Request(..) => return,
        }
        let response = pending.carry_out(&mut self.store);
        self.send(response);
    }

    fn write_status(&mut self, write: &StatusWrite) {
        let result = self.operator().service(&write.key).map_or(WriteResult::Gone, |mut service| {
            write.change.apply(&mut service);
            WriteResult::Written(self.next_version(service))
        });
        self.send(Input::StatusWritten(write.key.clone(), result));
    }

    /// The allocator needs the assumed reports before it gets the configuration that this request stores.
    fn assume_reports(&mut self, request: &Request) {
        if let Verb::Apply(object) = &request.verb
            && request.target.name == CONFIGURATION
        {
            self.assumed.extend(Stored::read(Some(object)).intact().as_ref(), self.leader.operator.allocator_mut());
        }
    }

    fn next_version(&mut self, service: ObservedService) -> Box<ObservedService> {
        Box::new(ObservedService { version: self.store.take_version().to_string(), ..service })
    }

    fn send(&mut self, input: Input) {
        self.leader.operator.handle_input(input, self.now);
    }
}

/// Every kubelet sets the label of its operating system, but a Node in a file may lack it.
fn registered(node: &Node) -> Arc<Node> {
    let mut node = node.clone();
    node.labels.entry(placement::OS_LABEL.to_owned()).or_insert_with(|| "linux".to_owned());
    Arc::new(node)
}

/// A Service with the status that its facts describe. The time of `Allocated` orders the holders of a shared address.
fn observed(mut facts: ServiceFacts) -> ObservedService {
    let stored = &mut facts.status;
    let since = stored.allocated_at.and_then(|second| Timestamp::from_second(second).ok());
    let allocated = stored.allocated_message.as_ref().map(|message| Condition {
        last_transition_time: Time(since.unwrap_or_default()),
        ..condition(ConditionType::ServiceAllocated, since.is_some(), "", message)
    });
    // kubectl leaves the managers out, but only lbstack writes that condition.
    if since.is_some() {
        stored.writer.get_or_insert_with(|| field_manager::OPERATOR_STATUS.to_owned());
    }
    let status =
        ObservedStatus { addresses: stored.addresses.clone(), exact: true, allocated, ..ObservedStatus::default() };
    ObservedService { facts, status, ..ObservedService::default() }
}
