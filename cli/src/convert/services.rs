//! The Services among the input: the class that they ask for, their annotations, and whether they keep their addresses.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use crds::names::{LOAD_BALANCER_CLASS, annotation};
use gitops::substitute::has_variable;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::ServiceFacts;
use operator_core::address::input::request;
use operator_core::simulation::{Commit, Inputs, Outcome, Simulation};
use operator_core::stack::input::manifests::Stack;
use serde_json::Value;

use super::draft::{Draft, Protocol};
use super::notes::{COLD_START, Notes, Severity};
use super::source::{Field, Object, of_kind};
use super::{from_cluster, helm};
use crate::output;
use crate::repository::services::inferred::Maker;
use crate::repository::services::{Inventory, Service};

/// Requests in the other products' annotations, and lbstack's annotation for each.
const REQUESTS: [(&str, &str); 11] = [
    ("kube-vip.io/loadbalancerIPs", annotation::LOAD_BALANCER_IPS),
    ("lbipam.cilium.io/ips", annotation::LOAD_BALANCER_IPS),
    ("io.cilium/lb-ipam-ips", annotation::LOAD_BALANCER_IPS),
    ("purelb.io/addresses", annotation::LOAD_BALANCER_IPS),
    ("eip.openelb.kubesphere.io/v1alpha1", annotation::LOAD_BALANCER_IPS),
    ("purelb.io/service-group", annotation::ADDRESS_POOL),
    ("eip.openelb.kubesphere.io/v1alpha2", annotation::ADDRESS_POOL),
    ("eip.porter.kubesphere.io/v1alpha2", annotation::ADDRESS_POOL),
    ("lbipam.cilium.io/sharing-key", annotation::ALLOW_SHARED_IP),
    ("io.cilium/lb-ipam-sharing-key", annotation::ALLOW_SHARED_IP),
    ("purelb.io/allow-shared-ip", annotation::ALLOW_SHARED_IP),
];

/// Prefixes of the other products' annotations and classes.
const PREFIXES: [&str; 4] = ["kube-vip.io/", "lbipam.cilium.io/", "io.cilium/", "purelb.io/"];

/// Prefixes of annotations that the products write themselves.
const REPORTS: [&str; 3] = ["kube-vip.io/vipHost", "purelb.io/allocated-", "purelb.io/announcing-"];

/// Annotations that keep a Service from being announced, or on one interface.
const LIMITS: [&str; 3] = ["kube-vip.io/ignore", "kube-vip.io/serviceInterface", "kube-vip.io/serviceVLAN"];
/// Cilium's classes, each with the protocol that does not announce its Services.
const ONE_PROTOCOL: [(&str, Protocol); 2] =
    [("io.cilium/bgp-control-plane", Protocol::Layer2), ("io.cilium/l2-announcer", Protocol::Bgp)];
const SELECT_SERVICES: &str = "label the Service, and give the advertisements `serviceSelectors`";

pub(super) struct LoadBalancer {
    service: Service,
    /// Its manifest, for warnings about a field.
    object: Object,
}

impl LoadBalancer {
    fn class(&self) -> &str {
        self.service.facts.class.as_deref().unwrap_or_default()
    }

    fn is_made_by(&self, maker: Maker) -> bool {
        self.service.origin().is_some_and(|origin| origin.maker == maker)
    }

    /// Whether the Service is, or may be, one that the old product serves.
    fn is_of_old_product(&self, draft: &Draft) -> bool {
        let class = self.class();
        let has_old_class = class == draft.class() || PREFIXES.iter().any(|prefix| class.starts_with(prefix));
        class != LOAD_BALANCER_CLASS && (has_old_class || in_pools(&self.service.facts.status.addresses, draft))
    }
}

/// The load balancers of the input, as `plan` and `validate` find them.
pub(super) fn load_balancers(objects: &[Object], releases: &[gitops::Object], notes: &Notes) -> Vec<LoadBalancer> {
    let mut all = gitops::Objects::from_iter(releases.iter().cloned());
    // The old product's own objects name its class without making a Service.
    for object in objects.iter().filter(|object| !from_cluster::is_configuration(object) && !helm::is_stand_in(object))
    {
        if all.with_id(&object.document.id()).next().is_none() {
            all.push(gitops::Object::new(object.document.clone()));
        }
    }

    let mut found = Vec::new();
    for service in Inventory::of(&all).load_balancers {
        let mut manifest = service.manifest.clone();
        if let Some(origin) = service.origin() {
            manifest.value["metadata"]["name"] = origin.name.rsplit('/').next().into();
        }
        found.push(LoadBalancer { service, object: Object::new(manifest, notes) });
    }
    found
}

/// Gives the stack the Services' class, and warns about annotations that must change.
pub(super) fn adapt(load_balancers: &[LoadBalancer], objects: &[Object], draft: &mut Draft) {
    let ours: Vec<_> = load_balancers.iter().filter(|found| found.is_of_old_product(draft)).collect();
    if let [only] = Vec::from_iter(classes(&ours))[..]
        && draft.class().is_empty()
    {
        draft.set("loadBalancerClass", only.into());
    }
    for found @ LoadBalancer { object: service, .. } in ours {
        let class = found.class();
        if !class.is_empty() && class != draft.class() {
            service.spec().get("loadBalancerClass").warn(&format!(
                "the stack serves another class; recreate the Service with the class {LOAD_BALANCER_CLASS}"
            ));
        }
        if ONE_PROTOCOL.iter().any(|(name, other)| *name == class && draft.announces_by(*other)) {
            service
                .spec()
                .get("loadBalancerClass")
                .warn_of_more("Cilium used one protocol for this class", SELECT_SERVICES);
        }
        // The search below finds the annotations in values, with their exact place.
        if found.service.origin().is_none() {
            annotations(service);
        }
        warn_of_missing_pools(service, draft);
        warn_of_api_server(service);
    }
    for found in load_balancers.iter().filter(|found| has_variable(found.class()) && found.class() != draft.class()) {
        found.object.spec().get("loadBalancerClass").warn(
            "the class is a variable; if lbstack is to serve this Service, give the stack that loadBalancerClass",
        );
    }
    objects.iter().filter(|object| !object.is("", "Service")).for_each(|object| nested_requests(&object.root()));
}

/// A Gateway never shows the class of its Service. It has none, unless a custom resource such as an `EnvoyProxy` sets one.
fn classes<'a>(load_balancers: &[&'a LoadBalancer]) -> BTreeSet<&'a str> {
    let gateways_have_class =
        load_balancers.iter().any(|found| found.is_made_by(Maker::CustomResource) && !found.class().is_empty());

    let mut classes = BTreeSet::new();
    for found in load_balancers {
        if !(gateways_have_class && found.is_made_by(Maker::Gateway)) {
            classes.insert(found.class());
        }
    }
    classes
}

/// Speakers learn of a Service from the API server, so they cannot announce it while the cluster waits for its address.
fn warn_of_api_server(service: &Object) {
    // The label's key differs between distributions. k3s has no such pods, so its users expose the built-in Service.
    let selects_pods = service.spec().get("selector").entries().iter().any(|(_, it)| *it.value == "kube-apiserver");
    let is_built_in = service.name() == "kubernetes" && service.document.namespace().is_none_or(|it| it == "default");
    if selects_pods || is_built_in {
        service.warn(&format!(
            "it exposes the API server; move its address to spec.apiServer, with node rules, as docs/recipes/api-server-vip.md describes; {COLD_START}"
        ));
    }
}

/// Warns about the other products' requests in Helm values and Gateways, at any depth.
pub(super) fn nested_requests(field: &Field<'_>) {
    if field.value.is_array() {
        field.items().iter().for_each(nested_requests);
    }
    for (key, inner) in field.entries() {
        if !warn_of_request(key, field) {
            nested_requests(&inner);
        }
    }
}

/// Whether `key` is another product's request. It gets a warning unless lbstack's equivalent is beside it.
fn warn_of_request(key: &str, annotations: &Field<'_>) -> bool {
    if LIMITS.contains(&key) {
        annotations.get(key).warn_of_more("lbstack does not read this annotation", SELECT_SERVICES);
        return true;
    }
    let Some((_, ours)) = REQUESTS.iter().find(|(theirs, _)| *theirs == key) else { return false };
    if !annotations.get(ours).is_set() {
        annotations.get(key).warn_if_set(&format!("add the annotation {ours} with the same value before you switch"));
    }
    true
}

fn in_pools(addresses: &[IpAddr], draft: &Draft) -> bool {
    addresses.iter().any(|address| draft.pool_of(*address).is_some())
}

fn annotations(service: &Object) {
    let all = service.root().at("metadata.annotations");
    let starts_with = |key: &str, prefixes: &[&str]| prefixes.iter().any(|prefix| key.starts_with(prefix));
    for (key, field) in all.entries() {
        if warn_of_request(key, &all) {
            continue;
        }
        if key == "purelb.io/multi-pool" && field.is_on(true) {
            let ours = annotation::LOAD_BALANCER_IPS;
            field.warn(&format!("lbstack does not read this annotation; list the Service's addresses in {ours}"));
        } else if starts_with(key, &PREFIXES) && !starts_with(key, &REPORTS) {
            field.warn("lbstack does not read this annotation");
        }
    }
}

fn warn_of_missing_pools(service: &Object, draft: &Draft) {
    for (key, field) in service.root().at("metadata.annotations").entries() {
        if key.ends_with("/address-pool") {
            let names = field.value.as_str().unwrap_or_default().split(',').map(str::trim);
            for name in names.filter(|name| !name.is_empty() && !draft.has_pool(name)) {
                field.warn(&format!("the stack has no pool {name}; correct the annotation before you switch"));
            }
        }
    }
}

/// Runs the operator's own allocator on the Services that hold an address, and reports each one that would lose it.
pub(super) fn check_takeover(load_balancers: &[LoadBalancer], objects: &[Object], stack: &Value, draft: &Draft) {
    let services = load_balancers.iter().map(|found| (&found.object, found.service.facts.clone()));
    let holders: Vec<_> = services.filter(|(_, facts)| !facts.status.addresses.is_empty()).collect();
    let nodes = of_kind(objects, "", "Node").into_iter();
    let namespaces = of_kind(objects, "", "Namespace").into_iter();
    let inputs = Inputs {
        services: holders.iter().map(|(_, facts)| facts.clone()).collect(),
        nodes: nodes.map(|node| operator_core::cluster::Node::read(&node.document.value)).collect(),
        namespaces: namespaces.map(|namespace| (namespace.name().to_owned(), namespace.labels())).collect(),
        ..Inputs::default()
    };
    let commit = Commit { stack: Some(Stack::read(&without_peers(stack))), ..Commit::default() };
    let decision = Simulation::new(inputs, Instant::now(), Timestamp::now()).apply(commit);
    for (service, facts) in &holders {
        if let Some(problem) = problem(facts, decision.services.get(&facts.key), draft) {
            let message =
                format!("{}: holds {}; {problem}", service.root().describe(), output::list(&facts.status.addresses));
            draft.notes.add(Severity::Disruption, message);
        }
    }
}

/// Allocation does not depend on BGP, whose Secrets do not exist yet.
fn without_peers(stack: &Value) -> Value {
    let mut stack = stack.clone();
    if let Some(spec) = stack["spec"].as_object_mut() {
        spec.retain(|key, _| !key.starts_with("bgp"));
    }
    stack
}

fn problem(facts: &ServiceFacts, outcome: Option<&Outcome>, draft: &Draft) -> Option<String> {
    let held = &facts.status.addresses;
    if !request::is_ours(facts, draft.class()) {
        return in_pools(held, draft)
            .then(|| "the stack does not serve its class, so nobody would announce it".to_owned());
    }
    if let Some(address) = held.iter().find(|address| draft.pool_of(**address).is_none()) {
        return Some(format!("{address} is in no pool, so nobody would announce it; add it to one"));
    }
    let outcome = outcome?;
    let granted = outcome.allocation.addresses().unwrap_or_default();
    let why = outcome.allocation.condition().map(|condition| condition.message).unwrap_or_default();
    let lost = Vec::from_iter(held.iter().filter(|address| !granted.contains(address)));
    match lost.len() {
        0 => None,
        count if count == held.len() => Some(format!("it would not keep that: {why}")),
        _ => Some(format!(
            "it would not keep {}: {why}; {} must list every address that it is to keep",
            output::list(lost),
            annotation::LOAD_BALANCER_IPS
        )),
    }
}
