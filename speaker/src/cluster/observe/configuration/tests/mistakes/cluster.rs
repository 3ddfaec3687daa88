//! The operator's side: a cluster that runs a stack, and takes a commit through validation, the guard and the rollout.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use crds::condition::Reason;
use crds::configuration::{Configuration, Turns};
use crds::speaker::{AddressGroup, LocalEndpoints};
use k8s_openapi::ByteString;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::{Holdings, Protocol, ServiceFacts, ServiceKey, ServicePort};
use operator_core::cluster::placement;
use operator_core::simulation::{Commit, Inputs, Simulation};
use operator_core::stack::children::daemonset::{self, OwnPod};
use operator_core::stack::configuration::approval::History;
use operator_core::stack::configuration::{Evaluation, Settings, StackPresence, evaluate, guard, missing};
use operator_core::stack::input::manifests::Stack;
use operator_core::stack::rollout::Stager;
use serde_json::{Value, json};
use speaker_core::bgp::Password;
use speaker_core::testing::epoch;
use speaker_core::view::Labels;

use super::model::{Model, NODES_WITH_PODS, Served};
use super::network::{self, Desired, Loss, NODES, Network, OWN_ADDRESS};
use crate::cluster::observe::configuration::configuration;

/// The schema of a stack's `spec`.
pub(super) static SCHEMA: LazyLock<JSONSchemaProps> =
    LazyLock::new(|| crds::schema::of("LoadBalancerStack").unwrap().properties.unwrap().remove("spec").unwrap());

/// The Service with `externalTrafficPolicy: Local`. It has no pod on the last node.
const LOCAL: &str = "local";

/// The result of a commit.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Refused,
    Held,
    /// One node has lost a session, and the other nodes serve every address.
    Stopped,
    Harmless,
    Harmful(BTreeSet<Loss>),
}

impl Outcome {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Held => "held",
            Self::Stopped => "stopped at the first node",
            Self::Harmless => "harmless",
            Self::Harmful(_) => "harmful",
        }
    }
}

/// A cluster in which every Service is served.
pub(super) struct Cluster {
    stack: Stack,
    manifests: Vec<Value>,
    evaluation: Evaluation,
    active: Configuration,
    services: Vec<ServiceFacts>,
    holdings: Holdings,
    desired: Desired,
}

impl Cluster {
    /// Installs the stack of a YAML file, and creates Services for its pools.
    pub(super) fn install(yaml: &str) -> Self {
        let mut manifests: Vec<Value> = yaml.split("\n---\n").map(|it| serde_yaml::from_str(it).unwrap()).collect();
        // The generated references name these, so that they are wrong but valid.
        let (metadata, password) = (json!({"name": "other"}), json!({"password": "other"}));
        manifests.extend([
            json!({"kind": "ConfigMap", "metadata": metadata, "data": {"values.yaml": "", "other": ""}}),
            json!({"kind": "Secret", "metadata": metadata, "type": "kubernetes.io/basic-auth", "stringData": password}),
        ]);
        for secret in manifests.iter_mut().filter(|it| it["kind"] == "Secret") {
            let password = secret["stringData"]["password"].as_str().unwrap();
            secret["data"] = json!({"password": ByteString(password.into())});
        }
        let stack = Stack::read(manifests.iter().find(|it| it["kind"] == "LoadBalancerStack").unwrap());
        let mut simulation = simulation(None, Vec::new());
        let first = simulation.apply(commit(&stack, &manifests));
        assert_eq!(first.evaluation.errors, []);
        let active = first.configuration.unwrap();
        let evaluation =
            simulation.apply(Commit { services: workload(&active), ..commit(&stack, &manifests) }).evaluation;
        let services = services(&simulation);
        assert!(services.iter().all(|it| !it.status.addresses.is_empty()), "{services:?}");
        let desired = desired(&active, &services, [&evaluation; 2], &scheduled(&evaluation));
        Network::new(&desired).assert_serves_everything();
        Self { holdings: simulation.holdings(), stack, manifests, evaluation, active, services, desired }
    }

    pub(super) fn spec(&self) -> &Value {
        &self.stack.object["spec"]
    }

    /// Tries another spec, and leaves the cluster as it is. The API server's CEL rules do not run, as with `valuesFrom`.
    pub(super) fn commit(&self, spec: Value) -> Outcome {
        if crds::schema::violation(&SCHEMA, &spec).is_some() {
            return Outcome::Refused;
        }
        let stack = Stack::read(&json!({"metadata": self.stack.object["metadata"], "spec": spec}));
        self.apply(Some(&stack), &self.manifests)
    }

    /// Tries to delete each object in turn, the stack included. Returns the kind of each, with the result.
    pub(super) fn delete_each_object(&self) -> Vec<(String, Outcome)> {
        let delete = |object: &Value| {
            let others = Vec::from_iter(self.manifests.iter().filter(|it| *it != object).cloned());
            let stack = (*object != self.stack.object).then_some(&self.stack);
            (object["kind"].as_str().unwrap().to_owned(), self.apply(stack, &others))
        };
        self.manifests.iter().map(delete).collect()
    }

    fn apply(&self, stack: Option<&Stack>, manifests: &[Value]) -> Outcome {
        let presence = match stack {
            Some(stack) => StackPresence::Here(stack),
            None if missing::outlives_stack(&self.active.content) => StackPresence::Grace,
            None => return Outcome::Harmful(self.holdings.by_address.keys().copied().map(Loss::Released).collect()),
        };
        let mut evaluation =
            evaluate(manifests, Settings::default(), presence, Some(&self.active), Some(&self.holdings));
        let (active, history) = (&self.active.content, &History::default());
        guard::apply(&mut evaluation, stack, active, history, (&self.holdings, &self.situation()));
        let is_same = evaluation.content.as_ref() == Some(&self.active.content);
        if let Some(error) = evaluation.errors.first() {
            assert!(is_same, "the configuration has changed despite this error: {error}");
            return if [Reason::WouldWithdraw, Reason::ApprovalRequired].contains(&error.reason) {
                Outcome::Held
            } else {
                Outcome::Refused
            };
        }
        // As in the operator, the speakers keep their pods and passwords while these have no valid source.
        let stack = stack.unwrap_or(&self.stack);
        evaluation.spec = evaluation.spec.or_else(|| self.evaluation.spec.clone());
        evaluation.passwords = self.evaluation.passwords.clone().into_iter().chain(evaluation.passwords).collect();
        let is_same = is_same && evaluation.passwords == self.evaluation.passwords;
        let [speakers, former] =
            [&evaluation, &self.evaluation].map(|it| daemonset::settings(it.spec.as_ref().unwrap()));
        let nodes = if speakers == former { self.desired.nodes() } else { scheduled(&evaluation) };
        if stack.is_suspended || is_same && nodes == self.desired.nodes() {
            return Outcome::Harmless;
        }
        let (number, content) = (self.active.number + 1, evaluation.content.take().unwrap());
        let wanted = Configuration { number, content, ..Configuration::default() };
        let (services, holdings) = self.allocate(commit(stack, manifests));
        let desired = desired(&wanted, &services, [&self.evaluation, &evaluation], &nodes);
        if desired.acts_like(&self.desired) { Outcome::Harmless } else { self.roll_out(&desired, &wanted, holdings) }
    }

    /// The Services under a new configuration, once every drain has ended.
    fn allocate(&self, commit: Commit) -> (Vec<ServiceFacts>, Holdings) {
        let mut simulation = simulation(Some(self.active.clone()), self.services.clone());
        simulation.apply(commit);
        for hours in [1, 1, 25] {
            simulation.wait(Duration::from_hours(hours));
        }
        (services(&simulation), simulation.holdings())
    }

    /// The guard's input.
    fn situation(&self) -> guard::Situation {
        let node = |node: usize| operator_core::reach::Node {
            name: NODES[node].to_owned(),
            labels: network::labels(node),
            interfaces: self.desired.nodes().contains(&node).then(|| network::interfaces(node)),
            ..Default::default()
        };
        let local = self.services.iter().filter(|facts| facts.key == ServiceKey::new("shop", LOCAL));
        let local_endpoints = local.map(|facts| LocalEndpoints {
            addresses: AddressGroup::format(&facts.status.addresses),
            nodes: NODES_WITH_PODS.map(|node| NODES[node].to_owned()).into(),
        });
        let nodes = (0..NODES.len()).map(node).collect();
        guard::Situation { nodes, local_endpoints: local_endpoints.collect(), ..guard::Situation::default() }
    }

    /// Gives out turns until the rollout has ended or stopped.
    fn roll_out(&self, desired: &Desired, active: &crds::Configuration, mut holdings: Holdings) -> Outcome {
        let (mut network, mut losses) = (Network::new(&self.desired), BTreeSet::new());
        let (mut stager, mut turns, mut now) = (Stager::default(), Turns::default(), epoch());
        // Each wave takes two rounds, because it waits for the previous one to prove itself.
        for _ in 0..4 * NODES.len() {
            network.configure(desired, &turns, now);
            // Sessions that reset together interrupt the traffic, even if all of them return.
            losses.extend(network.lost_addresses(desired));
            network.connect(now);
            holdings.routed = network.routed(desired);
            let next = stager.turns(turns.clone(), active, (&network.participants(active.number), &holdings), now);
            if next == turns && stager.poll_timeout().is_none() {
                losses.extend(network.lost_sessions());
                return match (losses.is_empty(), network.failed_nodes().is_empty()) {
                    (false, _) => Outcome::Harmful(losses),
                    (true, false) => Outcome::Stopped,
                    (true, true) => Outcome::Harmless,
                };
            }
            (turns, now) = (next, stager.poll_timeout().unwrap_or(now));
        }
        panic!("the rollout does not end: {turns:?}")
    }
}

fn simulation(configuration: Option<Configuration>, services: Vec<ServiceFacts>) -> Simulation {
    let own = json!({"address": OWN_ADDRESS, "interface": "eth0", "role": "Interface"});
    let speaker = json!({"metadata": {"name": NODES[0]}, "spec": {}, "status": {"nodeAddresses": [own]}});
    let speakers = vec![serde_json::from_value(speaker).unwrap()];
    let namespaces = [("shop".to_owned(), BTreeMap::new())].into();
    let inputs = Inputs { configuration, services, speakers, namespaces, ..Inputs::default() };
    Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH)
}

fn commit(stack: &Stack, manifests: &[Value]) -> Commit {
    Commit { stack: Some(stack.clone()), manifests: manifests.to_vec(), ..Commit::default() }
}

/// One Service that names its pool for each range, and the Service [`LOCAL`], which names none.
fn workload(active: &Configuration) -> Vec<ServiceFacts> {
    let service = |name: &str, number| ServiceFacts {
        key: ServiceKey::new("shop", name),
        load_balancer: true,
        class: Some(active.content.load_balancer_class.clone()).filter(|class| !class.is_empty()),
        labels: [("tier".to_owned(), "public".to_owned())].into(),
        ports: [ServicePort { protocol: Protocol::Tcp, number }].into(),
        ..ServiceFacts::default()
    };
    let pools = active.content.pools.iter().filter(|pool| pool.name != crds::configuration::ApiServerSettings::POOL);
    let ranges = pools.flat_map(|pool| pool.spec.addresses.iter().map(|range| (&pool.name, range)));
    let pinned = ranges.zip(8000..).map(|((pool, range), port)| ServiceFacts {
        annotations: [("metallb.universe.tf/address-pool".to_owned(), pool.clone())].into(),
        families: vec![crds::resolve::range(range).unwrap().family()],
        ..service(&format!("web-{port}"), port)
    });
    pinned.chain([service(LOCAL, 80)]).collect()
}

fn services(simulation: &Simulation) -> Vec<ServiceFacts> {
    simulation.state().services.keys().map(|key| simulation.service(key).unwrap().clone()).collect()
}

/// The nodes on which Kubernetes runs the DaemonSet's pod.
fn scheduled(evaluation: &Evaluation) -> Vec<usize> {
    let speakers = daemonset::settings(evaluation.spec.as_ref().unwrap());
    let pod = daemonset::pod(&speakers, &OwnPod::default());
    let node = |node| operator_core::cluster::Node { labels: network::labels(node), ..Default::default() };
    (0..NODES.len()).filter(|it| placement::takes_speaker(&node(*it), &pod)).collect()
}

/// Hands the operator's output to the speakers.
fn desired(
    active: &Configuration,
    services: &[ServiceFacts],
    [installed, now]: [&Evaluation; 2],
    nodes: &[usize],
) -> Desired {
    let accepted = configuration(&serde_json::to_string(active).unwrap()).unwrap();
    let mut peers = crds::resolve::peers(&active.content).unwrap();
    for peer in peers.iter_mut().filter(|peer| peer.needs_password) {
        // The operator does not reveal a password, so its position among the installed ones stands in for it.
        let position = installed.passwords.values().position(|it| *it == now.passwords[&peer.config.name]);
        peer.config.password = Some(Password::new(format!("{position:?}")));
    }
    let peers = Vec::from_iter(peers.into_iter().map(|it| (it.config, it.node_selectors)));
    let classes = [active.content.load_balancer_class.as_str(), crds::names::LOAD_BALANCER_CLASS];
    let ours = services.iter().filter(|it| classes.contains(&it.class.as_deref().unwrap_or_default()));
    let served = Vec::from_iter(ours.flat_map(|facts| {
        let (labels, is_local) = (Labels::from_iter(facts.labels.clone()), facts.key == ServiceKey::new("shop", LOCAL));
        facts.status.addresses.iter().map(move |&address| Served { address, labels: labels.clone(), is_local })
    }));
    let held = services.iter().flat_map(|it| &it.status.addresses).copied().collect();
    Desired::new(&Model { configuration: &accepted.facts, peers: &peers, nodes }, active.content.rollout, held, &served)
}
