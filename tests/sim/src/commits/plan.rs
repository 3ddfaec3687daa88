//! `lbstack plan` against the cluster: gives the product's prediction the inputs that the command gives it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use crds::names::object;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Ledger, ServiceFacts, ServiceKey};
use operator_core::cluster::Node;
use operator_core::memory::Store;
use operator_core::operator::Target;
use operator_core::simulation::{Commit, Decision, Inputs, Simulation};
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::configuration::annex::Annex;
use operator_core::stack::input::manifests::Stack;
use operator_core::time::Now;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::git::{self, SERVICES, Tree};
use super::report::Outcome;
use super::shape::Form;
use crate::layout::NAMESPACE;

pub(super) struct Prediction {
    pub(super) outcome: Outcome,
    /// By Service, once the commit is applied and a renumbered Service has lost its old address.
    pub(super) addresses: BTreeMap<String, Vec<Ipv4Addr>>,
}

pub(super) fn predict(store: &Store, now: Now, form: Form, [old, new]: [&Tree; 2]) -> Prediction {
    let mut simulation = Simulation::new(inputs(store), now.instant, now.wall);
    simulation.apply(configuration(old, form));

    let known = old.services();
    let changed = new.services().into_iter().filter(|service| !known.contains(service));
    let deleted = old.entries(SERVICES).filter(|(name, _)| new[SERVICES][name].is_null());
    let after = simulation.apply(Commit {
        services: changed.map(|service| facts(&service)).collect(),
        deleted: deleted.map(|(name, service)| ServiceKey::new(git::namespace_of(service), name)).collect(),
        ..configuration(new, form)
    });

    let ipv4 = |address: &IpAddr| if let IpAddr::V4(address) = address { Some(*address) } else { None };
    let mut addresses = BTreeMap::new();
    for (key, service) in &after.services {
        addresses.insert(key.name().to_owned(), service.addresses.iter().filter_map(ipv4).take(1).collect());
    }
    let hold = simulation.hold().filter(|hold| !hold.is_approved).map(|hold| hold.id);
    Prediction { outcome: outcome(&after, hold), addresses }
}

fn outcome(decision: &Decision, hold: Option<String>) -> Outcome {
    let invalid = decision.evaluation.direct.iter().filter(|object| object.error.is_some());
    let invalid = BTreeSet::from_iter(invalid.map(|object| format!("{}/{}", object.kind, object.name)));
    if !decision.evaluation.errors.is_empty() {
        Outcome::InvalidStack
    } else if !invalid.is_empty() {
        Outcome::InvalidObjects(invalid)
    } else {
        hold.map_or(Outcome::Applied, Outcome::Held)
    }
}

fn configuration(tree: &Tree, form: Form) -> Commit {
    let manifests = tree.configuration(form);
    Commit { stack: manifests.first().map(Stack::read), manifests, ..Commit::default() }
}

fn inputs(store: &Store) -> Inputs {
    let config_map = |name| store.get(&Target::new("v1", "ConfigMap", NAMESPACE, name));
    let labels = |namespace: &Value| (Target::of(namespace).name, decode(&namespace["metadata"]["labels"]));
    Inputs {
        configuration: Stored::read(config_map(object::CONFIGURATION)).intact(),
        annex: Annex::read(config_map(object::CONFIGURATION)),
        services: store.list("v1", "Service").map(facts).collect(),
        namespaces: store.list("v1", "Namespace").map(labels).collect(),
        nodes: store.list("v1", "Node").map(Node::read).collect(),
        speakers: store.list(&git::own_api_version(), "Speaker").map(decode).collect(),
        ledger: Ledger::read(
            &config_map(object::LEDGER).and_then(|map| decode(&map["data"])).unwrap_or(BTreeMap::new()),
        )
        .0,
    }
}

fn facts(service: &Value) -> ServiceFacts {
    decode::<ServiceView>(service).facts()
}

fn decode<T: DeserializeOwned>(value: &Value) -> T {
    T::deserialize(value).expect("the cluster has only valid objects")
}
