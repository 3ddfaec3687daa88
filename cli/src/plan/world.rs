//! The cluster to which a plan is applied: a live one, one in a file, or one that has only the repository's Services.

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use crds::Speaker;
use crds::names::object;
use crds::speaker::MemberInterface;
use gitops::yaml::field::items;
use gitops::yaml::{self, Document};
use k8s_openapi::jiff::Timestamp;
use operator_core::address::{Family, FamilyPolicy, ServiceFacts, ServiceKey, StatusFacts};
use operator_core::cluster;
use operator_core::simulation::{Commit, Decision, Inputs, Simulation};
use operator_core::stack::children::daemonset::{self, OwnPod};
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::configuration::annex::Annex;
use operator_core::stack::object::is_ours;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::announcements::{Node, speaker_settings};
use super::report::Source;
use crate::cluster::connection::Cluster;
use crate::cluster::installation::{Installation, ledger_in};
use crate::repository::desired::{Desired, namespace_labels};
use crate::repository::kinds::is_core;
use crate::repository::services::{Service, manifest};

const RESOURCES: [&str; 6] =
    ["ipaddresspools", "l2advertisements", "bgpadvertisements", "bgppeers", "bfdprofiles", "communities"];

pub(super) struct World {
    pub(super) source: Source,
    /// Empty if the nodes are unknown.
    pub(super) nodes: Vec<(cluster::Node, Option<Vec<MemberInterface>>)>,
    pub(super) inputs: Inputs,
    /// The lbstack objects that users have written, and the ConfigMaps with the stack's values.
    written: Vec<Document>,
    /// The operator's namespace, if lbstack runs in the cluster.
    namespace: Option<String>,
}

impl World {
    fn new(source: Source, inputs: Inputs) -> Self {
        Self { source, nodes: Vec::new(), inputs, written: Vec::new(), namespace: None }
    }

    pub(super) fn from_repository(base: &Desired) -> Self {
        let services = base.services.values().map(|service| as_applied(service, None)).collect();
        Self::new(Source::Repository, Inputs { services, ..Inputs::default() })
    }

    /// Reads the output of `kubectl get`. Beside Services it may hold Nodes, Namespaces, Speakers and ConfigMaps.
    pub(super) fn from_file(path: &Path) -> anyhow::Result<Self> {
        let name = yaml::display_name(path);
        let mut world = Self::new(Source::File(name.clone()), Inputs::default());
        let (mut first_error, mut objects) = (None, 0);
        yaml::stream(path, |document| {
            objects += 1;
            first_error = first_error.take().or(world.add(document).err());
        })?;
        first_error.map_or(Ok(()), Err)?;
        ensure!(
            objects == 0 || !world.inputs.services.is_empty(),
            "{name} has no Services; make it with `kubectl get svc -A -o yaml`"
        );
        Ok(world)
    }

    fn add(&mut self, mut document: Document) -> anyhow::Result<()> {
        let unreadable = |document: &Document| format!("{}: cannot read {}", document.place(), document.title());
        let (inputs, value) = (&mut self.inputs, &document.value);
        match (document.kind(), document.name()) {
            ("Node", _) => self.add_node(value),
            ("Speaker", _) => inputs.speakers.push(Speaker::deserialize(value).with_context(|| unreadable(&document))?),
            ("Namespace", name) => _ = inputs.namespaces.insert(name.to_owned(), namespace_labels(value)),
            ("ConfigMap", object::LEDGER) => inputs.ledger = ledger_in(value),
            ("ConfigMap", object::CONFIGURATION) => {
                if let Stored::Intact(configuration) = Stored::read(Some(value)) {
                    inputs.configuration = Some(*configuration);
                    inputs.annex = Annex::read(Some(value));
                }
            }
            _ if is_core(&document, "Service") => match manifest::facts(&mut document) {
                Ok(facts) => inputs.services.push(facts),
                Err(finding) => bail!("{finding}"),
            },
            _ => {}
        }
        Ok(())
    }

    fn add_node(&mut self, object: &Value) {
        let mut node = cluster::Node::read(object);
        // A Node in a file may have no conditions.
        node.is_ready |= object["status"]["conditions"].is_null();
        self.inputs.nodes.push(node.clone());
        self.nodes.push((node, None));
    }

    /// The nodes as they are in the state `before` the change; empty if they are unknown.
    pub(super) fn nodes(&self, before: &Decision) -> Vec<Node> {
        let pod = daemonset::pod(&speaker_settings(before), &OwnPod::default());
        self.nodes.iter().map(|(node, interfaces)| Node::new(node, interfaces.clone(), &pod)).collect()
    }

    pub(super) fn from_cluster(
        cluster: &Cluster,
        namespace: Option<&str>,
        versions: &[&Desired],
    ) -> anyhow::Result<Self> {
        let live = Installation::find(cluster, namespace)?;
        let named = |namespace: Value| (operator_core::json::name(&namespace).to_owned(), namespace_labels(&namespace));
        let inputs = Inputs {
            configuration: live.configuration.clone(),
            annex: live.annex.clone(),
            services: live.cluster.services()?.iter().map(|view| view.facts()).collect(),
            namespaces: cluster.list("v1", "namespaces", None)?.into_iter().map(named).collect(),
            nodes: Vec::new(),
            speakers: live.speakers()?,
            ledger: live.ledger()?,
        };
        let mut written: Vec<_> = live.stack.iter().cloned().collect();
        let stacks = versions.iter().filter_map(|version| version.stack()).map(|stack| &stack.document.value);
        let values = stacks.chain(&live.stack).flat_map(|stack| items(&stack["spec"]["valuesFrom"]));
        for name in values.filter_map(|reference| reference["name"].as_str()).collect::<BTreeSet<_>>() {
            written.extend(live.config_map(name)?);
        }
        for plural in RESOURCES {
            written.extend(live.objects(plural)?.into_iter().filter(|object| !is_ours(object)));
        }
        let is_active = live.configuration.as_ref().is_some_and(|active| active.content.metallb.is_some());
        if is_active || versions.iter().any(|version| version.serves_metallb()) {
            written.extend(live.metallb_objects()?);
        }
        let written = written.into_iter().map(|object| Document::new("the cluster", object)).collect();
        let namespace = live.configuration.is_some().then_some(live.namespace);
        let mut world = Self { written, namespace, ..Self::new(Source::Cluster(cluster.server.clone()), inputs) };
        cluster.list("v1", "nodes", None)?.iter().for_each(|node| world.add_node(node));
        Ok(world)
    }

    /// The Services of a cluster or a file; `None` if they are those of the repository.
    pub(super) fn live_services(&self) -> Option<&[ServiceFacts]> {
        (self.source != Source::Repository).then_some(&self.inputs.services)
    }

    /// Adds the cluster's objects that neither version defines to both: the commit leaves them as they are.
    pub(super) fn add_unmanaged(&mut self, old: &mut Desired, new: &mut Desired) {
        if self.namespace.is_some() {
            (old.namespace, new.namespace) = (self.namespace.clone(), self.namespace.clone());
        }
        for document in mem::take(&mut self.written) {
            if !old.defines(&document) && !new.defines(&document) {
                old.add_unmanaged(document.clone());
                new.add_unmanaged(document);
            }
        }
    }

    /// Starts the simulation. A Namespace that the cluster does not list has the labels of its manifest.
    pub(super) fn start(&mut self, old: &Desired, new: &Desired) -> Simulation {
        let mut inputs = mem::take(&mut self.inputs);
        let keys = inputs.services.iter().map(|facts| &facts.key).chain(new.services.keys());
        for name in keys.map(ServiceKey::namespace).collect::<BTreeSet<_>>() {
            let unlabelled = || namespace_labels(&json!({"metadata": {"name": name}}));
            let labels = || old.namespaces.get(name).cloned().unwrap_or_else(unlabelled);
            inputs.namespaces.entry(name.to_owned()).or_insert_with(labels);
        }
        for (node, interfaces) in &mut self.nodes {
            let speaker = inputs.speakers.iter().find(|speaker| speaker.metadata.name.as_ref() == Some(&node.name));
            let member = speaker.and_then(|speaker| speaker.status.as_ref()?.member.as_ref());
            *interfaces = member.map(|member| member.interfaces.clone());
        }
        Simulation::new(inputs, Instant::now(), Timestamp::now())
    }
}

/// The commit that leads from `old` to `new`, with the Services and Namespaces whose manifests differ.
pub(super) fn changes(simulation: &Simulation, before: &Decision, old: &Desired, new: &Desired) -> Commit {
    // Flux may set the namespace that a manifest leaves out. Then the name has to identify the Service, among those
    // that have no manifest with their namespace.
    let key_of = |service: &Service| {
        let key = &service.facts.key;
        if service.has_namespace || simulation.service(key).is_some() {
            return key.clone();
        }
        let mut namesakes =
            before.services.keys().filter(|it| it.name() == key.name() && !old.services.contains_key(it));
        namesakes.next().filter(|_| namesakes.next().is_none()).unwrap_or(key).clone()
    };
    let mut commit = new.commit();
    for (key, service) in &new.services {
        if old.services.get(key).is_none_or(|former| former.facts != service.facts) {
            let key = key_of(service);
            let facts = as_applied(service, simulation.service(&key));
            commit.services.push(ServiceFacts { key, ..facts });
        }
    }
    let removed =
        old.services.iter().filter(|(key, _)| !new.services.contains_key(key)).map(|(_, service)| key_of(service));
    commit.deleted = removed.filter(|key| commit.services.iter().all(|facts| facts.key != *key)).collect();
    let relabelled = new.namespaces.iter().filter(|(name, labels)| old.namespaces.get(*name) != Some(labels));
    commit.namespaces = relabelled.map(|(name, labels)| (name.clone(), labels.clone())).collect();
    commit
}

/// A manifest as the API server completes it: without a status, and with IP families.
fn as_applied(service: &Service, existing: Option<&ServiceFacts>) -> ServiceFacts {
    let mut facts = ServiceFacts { status: StatusFacts::default(), ..service.facts.clone() };
    if facts.families.is_empty() {
        facts.families = existing.map(|existing| existing.families.clone()).unwrap_or_default();
    }
    let first = facts.families.first().copied().unwrap_or(Family::V4);
    let second = if first == Family::V4 { Family::V6 } else { Family::V4 };
    // A live Service that prefers two families and has one shows that the cluster has only one.
    let is_unchanged = existing.is_some_and(|existing| existing.policy == facts.policy);
    if facts.policy != FamilyPolicy::SingleStack && !is_unchanged {
        facts.families = vec![first, second];
    }
    facts
}
