//! Predicts what commits do, for `lbstack plan`, `validate`, `convert` and `test`.
//!
//! A [`Simulation`] applies them to a cluster in memory, in which the real [`Operator`](crate::Operator) runs. It first
//! treats every commit as approved, because a plan shows the effect of a change. [`Simulation::hold`] then repeats the
//! commits with the guard.

mod assumed;
mod cluster;

use crate::address::{Allocation, Holdings, Ledger, ServiceFacts, ServiceKey};
use crate::cluster::Node;
use crate::operator::Prediction;
use crate::stack::configuration::annex::Annex;
use crate::stack::configuration::guard::Hold;
use crate::stack::configuration::{DEFAULT_NAMESPACE, Evaluation, Settings, StackPresence, evaluate};
use crate::stack::input::manifests::Stack;
use crate::time::Now;
use cluster::Cluster;
use crds::{Configuration, Speaker};
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A decision includes what the allocator does within this time, such as moving a Service that may no longer share.
const HORIZON: Duration = Duration::from_secs(3);

/// The state of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Inputs {
    /// The active configuration.
    pub configuration: Option<Configuration>,
    /// What is stored beside it.
    pub annex: Annex,
    /// All Services.
    pub services: Vec<ServiceFacts>,
    /// The labels of each Namespace.
    pub namespaces: BTreeMap<String, BTreeMap<String, String>>,
    /// All Nodes.
    pub nodes: Vec<Node>,
    /// All Speakers, which report the subnets and gateways of their nodes.
    pub speakers: Vec<Speaker>,
    /// The last holder of each released address.
    pub ledger: Ledger,
}

/// What a commit applies to the cluster.
#[derive(Clone, Debug, Default)]
pub struct Commit {
    /// The stack, if there is one.
    pub stack: Option<Stack>,
    /// All separate objects, ConfigMaps and Secrets in the operator's namespace.
    pub manifests: Vec<Value>,
    /// The labels of the Namespaces that the commit creates or changes.
    pub namespaces: BTreeMap<String, BTreeMap<String, String>>,
    /// The Services that the commit creates or changes. Their status and creation time are ignored.
    pub services: Vec<ServiceFacts>,
    /// The Services that the commit deletes.
    pub deleted: Vec<ServiceKey>,
}

/// The state after a commit.
#[derive(Clone, Debug)]
pub struct Decision {
    /// The result of validating the manifests.
    pub evaluation: Evaluation,
    /// The active configuration.
    pub configuration: Option<Configuration>,
    /// Every Service of type `LoadBalancer`.
    pub services: BTreeMap<ServiceKey, Outcome>,
    /// The held addresses that a node has, which work without an announcement.
    pub node_addresses: BTreeSet<IpAddr>,
}

/// The state of one Service.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The allocator's last decision.
    pub allocation: Allocation,
    /// The addresses in its status.
    pub addresses: Vec<IpAddr>,
    /// Its labels, by which advertisements select it.
    pub labels: BTreeMap<String, String>,
}

/// A cluster in memory, to which commits are applied one after the other.
pub struct Simulation {
    inputs: Inputs,
    began: Now,
    commits: Vec<Commit>,
    cluster: Cluster,
    /// The last commit has left another configuration than the one before it, or than the cluster's.
    has_changed: bool,
}

impl Simulation {
    /// Starts as a new leader does: it reads everything before it decides anything.
    #[must_use]
    pub fn new(inputs: Inputs, instant: Instant, wall: Timestamp) -> Self {
        let began = Now { instant, wall };
        let api_server = inputs.configuration.as_ref().and_then(|active| active.content.api_server.as_ref());
        let namespace = api_server.map_or(DEFAULT_NAMESPACE, |settings| &settings.namespace);
        let cluster = Cluster::start(&inputs, namespace, Prediction::Approved, began);
        Self { inputs, began, commits: Vec::new(), cluster, has_changed: false }
    }

    /// Applies the configuration of a commit, then its Services.
    pub fn apply(&mut self, commit: Commit) -> Decision {
        // The operator runs beside its stack.
        let namespace = commit.stack.as_ref().and_then(|stack| stack.object["metadata"]["namespace"].as_str());
        if let Some(namespace) = namespace.filter(|namespace| *namespace != self.cluster.namespace) {
            self.cluster = Cluster::start(&self.inputs, namespace, Prediction::Approved, self.began);
            self.commits.iter().for_each(|earlier| apply_approved(&mut self.cluster, earlier));
        }

        let before = self.cluster.operator().configuration().map(|active| active.digest.clone());
        if self.inputs.configuration.is_some() && self.hold().is_some_and(|hold| !hold.is_approved) {
            self.skip_held_configuration(&commit);
        }
        apply_approved(&mut self.cluster, &commit);
        let active = self.cluster.operator().configuration();
        let digest = active.map(|active| &active.digest);
        let live = self.inputs.configuration.as_ref();
        self.has_changed = digest != before.as_ref() || live.is_some_and(|live| Some(&live.digest) != digest);

        // The operator does not evaluate a suspended stack, but its errors matter once it is resumed.
        let evaluation = self.cluster.evaluation.clone().unwrap_or_else(|| {
            let presence = commit.stack.as_ref().map_or(StackPresence::Gone, StackPresence::Here);
            evaluate(&commit.manifests[..], Settings::default(), presence, active, Some(&self.holdings()))
        });
        self.commits.push(commit);
        Decision { evaluation, ..self.state() }
    }

    /// A configuration that the cluster holds back never becomes active, so the `next` one replaces the cluster's.
    fn skip_held_configuration(&mut self, next: &Commit) {
        self.cluster = Cluster::start(&self.inputs, &self.cluster.namespace, Prediction::Approved, self.began);
        for earlier in &self.commits {
            let (stack, manifests) = (next.stack.clone(), next.manifests.clone());
            apply_approved(&mut self.cluster, &Commit { stack, manifests, ..earlier.clone() });
        }
    }

    /// The guard's objection to the last commit, if it has one. An earlier commit that is held stays part of the change.
    #[must_use]
    pub fn hold(&self) -> Option<Hold> {
        if !self.has_changed {
            return None;
        }
        let mut cluster = Cluster::start(&self.inputs, &self.cluster.namespace, Prediction::Guarded, self.began);
        self.commits.iter().for_each(|commit| apply_guarded(&mut cluster, commit));
        cluster.evaluation.and_then(|evaluation| evaluation.hold).or(cluster.approved)
    }

    /// Creates or changes one Service under the present configuration, and returns the allocator's decision.
    pub fn add_service(&mut self, facts: ServiceFacts) -> Option<&Allocation> {
        let key = facts.key.clone();
        self.cluster.apply_service(facts);
        self.cluster.run();
        self.cluster.operator().allocation(&key)
    }

    /// Deletes one Service.
    pub fn remove_service(&mut self, key: &ServiceKey) {
        self.cluster.delete_service(key);
    }

    /// Lets time pass, so that addresses that drain expire.
    pub fn wait(&mut self, time: Duration) {
        self.cluster.wait(time);
    }

    /// The present state, with an empty evaluation.
    #[must_use]
    pub fn state(&self) -> Decision {
        let operator = self.cluster.operator();
        let outcome = |key: &ServiceKey| {
            let facts = self.service(key).filter(|facts| facts.load_balancer)?;
            let (addresses, labels) = (facts.status.addresses.clone(), facts.labels.clone());
            Some((key.clone(), Outcome { allocation: operator.allocation(key)?.clone(), addresses, labels }))
        };
        Decision {
            evaluation: Evaluation::default(),
            configuration: operator.configuration().cloned(),
            services: operator.service_keys().filter_map(outcome).collect(),
            node_addresses: self.holdings().node_addresses,
        }
    }

    /// Who holds which address.
    #[must_use]
    pub fn holdings(&self) -> Holdings {
        self.cluster.operator().allocator().holdings()
    }

    /// A Service as it is now.
    #[must_use]
    pub fn service(&self, key: &ServiceKey) -> Option<&ServiceFacts> {
        self.cluster.operator().allocator().facts(key)
    }
}

fn apply_approved(cluster: &mut Cluster, commit: &Commit) {
    cluster.apply_configuration(commit);
    cluster.apply_namespaces(&commit.namespaces);
    commit.services.iter().for_each(|facts| cluster.apply_service(facts.clone()));
    cluster.run();
    // Flux prunes after it has applied.
    commit.deleted.iter().for_each(|key| cluster.delete_service(key));
    cluster.wait(HORIZON);
}

/// The guard holds back only the configuration, so it meets the existing Services as the commit leaves them.
fn apply_guarded(cluster: &mut Cluster, commit: &Commit) {
    let is_known = |facts: &&ServiceFacts| cluster.operator().allocator().facts(&facts.key).is_some();
    let (changed, new): (Vec<_>, Vec<_>) = commit.services.iter().partition(is_known);
    cluster.apply_namespaces(&commit.namespaces);
    changed.into_iter().for_each(|facts| cluster.apply_service(facts.clone()));
    commit.deleted.iter().for_each(|key| cluster.delete_service(key));
    cluster.wait(Duration::ZERO);

    cluster.apply_configuration(commit);
    new.into_iter().for_each(|facts| cluster.apply_service(facts.clone()));
    cluster.wait(HORIZON);
}

#[cfg(test)]
mod tests;
