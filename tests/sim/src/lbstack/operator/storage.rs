//! Copies the model's objects into the store in which the operator runs, and the operator's writes back.

use std::rc::Rc;
use std::sync::Arc;

use crds::configuration::{TakenOut, Turns};
use crds::names::object;
use crds::{LoadBalancerStack, Speaker, SpeakerStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use operator_core::history::History;
use operator_core::memory::Store;
use operator_core::operator::Target;
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::object::Kind;
use serde_json::{Value, json};

use crate::layout::NAMESPACE;
use crate::model::api::{DaemonSetStatus, Key, ServiceConditions};
use crate::model::pod::Workload;
use crate::model::{Cluster, node, trace};

pub(super) struct Storage {
    pub(super) store: Store,
    /// The stack and the DaemonSet's status, as last stored.
    stack: Rc<Value>,
    daemon_set_status: DaemonSetStatus,
}

impl Storage {
    pub(super) fn new(store: Store) -> Self {
        Self { store, stack: Rc::default(), daemon_set_status: DaemonSetStatus::default() }
    }

    /// Stores the changes of the model. `written` names the objects that the speakers watch too.
    pub(super) fn copy_from(&mut self, cluster: &Cluster, written: impl Iterator<Item = Key>) {
        for key in written {
            self.copy_object(key, cluster);
        }

        let api = &cluster.api;
        if !Rc::ptr_eq(&self.stack, &api.stack) {
            self.stack = Rc::clone(&api.stack);
            let mut stack = Value::clone(&api.stack);
            stack["apiVersion"] = json!(Target::typed::<LoadBalancerStack>("", "").api_version);
            self.store.apply(stack);
        }

        if self.daemon_set_status != api.daemon_set.status {
            self.daemon_set_status = api.daemon_set.status;
            let DaemonSetStatus { observed_generation, desired, updated } = self.daemon_set_status;
            self.store.edit(&Target::child(Kind::DaemonSet, NAMESPACE, object::SPEAKER), |set| {
                set["status"] = json!({
                    "observedGeneration": observed_generation,
                    "desiredNumberScheduled": desired,
                    "updatedNumberScheduled": updated,
                });
            });
        }
    }

    /// Applies the operator's writes after this version of the store to the model.
    pub(super) fn copy_to(&self, cluster: &mut Cluster, version: u64) {
        for (target, stored, is_deleted) in self.store.changes_since(version) {
            assert!(!is_deleted, "the operator deletes {} {}", target.kind, target.name);
            match (target.kind.as_str(), target.name.as_str()) {
                ("ConfigMap", object::CONFIGURATION) => read_configuration(stored, cluster),
                ("ConfigMap", object::HISTORY) => read_history(stored, cluster),
                ("DaemonSet", _) => read_daemon_set(stored, cluster),
                ("LoadBalancerStack", _) => read_stack_status(stored, cluster),
                ("Service", name) => read_service(name, stored, cluster),
                ("Speaker", name) => read_speaker(name, stored, cluster),
                _ => {}
            }
        }
    }

    fn copy_object(&mut self, key: Key, cluster: &Cluster) {
        let speaker = |id| Target::typed::<Speaker>(NAMESPACE, node::name(id));
        let target = match key {
            Key::Node(id) => Target::new("v1", "Node", "", node::name(id)),
            Key::Speaker(id) => speaker(id),
            Key::SpeakerPods => Target::child(Kind::EndpointSlice, NAMESPACE, object::SPEAKERS_SERVICE),
            // The operator writes these itself, and only its marker reads the slices of applications.
            Key::Configuration | Key::Service(_) | Key::Slice(_) => return,
        };
        let Some(mut object) = cluster.object(key) else {
            self.store.delete(&target);
            if let Key::Node(id) = key {
                self.store.delete(&speaker(id));
            }
            return;
        };

        if self.store.get(&target).is_some() {
            return self.store.edit(&target, |stored| {
                object["metadata"] = stored["metadata"].take();
                for (field, value) in object.as_object_mut().into_iter().flatten() {
                    stored[field] = value.take();
                }
            });
        }
        object["apiVersion"] = json!(target.api_version);
        object["kind"] = json!(target.kind);
        object["metadata"]["namespace"] = json!(target.namespace);
        self.store.apply(object);
    }
}

fn read_configuration(config_map: &Value, cluster: &mut Cluster) {
    let configuration = Stored::read(Some(config_map)).intact().expect("the operator stores an intact configuration");
    let turns = Turns::read(config_map["data"][object::TURNS_KEY].as_str());
    let taken_out = TakenOut::read(config_map["data"][object::TAKEN_OUT_KEY].as_str());
    if configuration.number != cluster.api.configuration.number {
        trace!(cluster, "configuration {} is active", configuration.number);
    }
    if turns != cluster.api.turns {
        trace!(cluster, "turns: {:?}", turns.nodes);
    }
    if taken_out != cluster.api.taken_out {
        trace!(cluster, "taken out: {:?}", taken_out.own_pods);
    }

    let api = &mut cluster.api;
    api.configuration = configuration;
    api.turns = turns;
    api.taken_out = taken_out;
    api.written.push(Key::Configuration);
}

fn read_history(config_map: &Value, cluster: &mut Cluster) {
    let history = History::read(config_map["data"][object::HISTORY_KEY].as_str().unwrap_or_default());
    if cluster.is_traced {
        for entry in history.entries().iter().filter(|entry| !cluster.api.history.entries().contains(entry)) {
            trace!(cluster, "history: {entry:?}");
        }
    }
    cluster.api.history = history;
}

fn read_daemon_set(stored: &Value, cluster: &mut Cluster) {
    let api = &mut cluster.api;
    api.daemon_set.generation = stored["metadata"]["generation"].as_i64().unwrap_or_default();
    if api.daemon_set.template != stored["spec"]["template"] {
        api.daemon_set.template.clone_from(&stored["spec"]["template"]);
        api.roll_out(Workload::Speaker);
    }
}

fn read_stack_status(stack: &Value, cluster: &mut Cluster) {
    cluster.api.stack_conditions = conditions(stack);
    let describe = |condition: &Condition| format!("{}={} ({})", condition.type_, condition.status, condition.reason);
    trace!(cluster, "the stack: {}", Vec::from_iter(cluster.api.stack_conditions.iter().map(describe)).join(", "));
}

fn read_service(name: &str, stored: &Value, cluster: &mut Cluster) {
    let Some(number) = cluster.services.iter().position(|service| service.name == name) else { return };
    let address = stored["status"]["loadBalancer"]["ingress"][0]["ip"].as_str().and_then(|text| text.parse().ok());
    let socket = &mut cluster.services[number].socket;
    if socket.ip().is_unspecified() {
        socket.set_ip(address.unwrap_or(socket.ip()));
    } else {
        assert_eq!(address, Some(socket.ip()), "{name} loses its address");
    }

    let written = ServiceConditions::from(&conditions(stored)[..]);
    let reasons = written.announced.iter().chain(&written.reachable).map(|condition| condition.reason.as_str());
    trace!(cluster, "{name}: {}", Vec::from_iter(reasons).join(", "));
    cluster.api.conditions[number] = written;
    cluster.api.written.push(Key::Service(number));
}

/// The operator changes a Speaker's status only to mark it as stale.
fn read_speaker(name: &str, stored: &Value, cluster: &mut Cluster) {
    let id = node::named(name);
    let conditions = conditions(stored);
    let Some(status) = cluster.api.speakers.get_mut(&id).filter(|status| status.conditions != conditions) else {
        return;
    };
    *status = Arc::new(SpeakerStatus { conditions, ..SpeakerStatus::clone(status) });
    cluster.api.written.push(Key::Speaker(id));
    trace!(cluster, "{name}: the status is stale");
}

fn conditions(object: &Value) -> Vec<Condition> {
    let conditions = serde_json::from_value::<Option<_>>(object["status"]["conditions"].clone());
    conditions.expect("the operator writes valid conditions").unwrap_or_default()
}
