//! Decides what the test can cover. It writes nothing: the operator's allocator runs here, on a copy of the cluster's state.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use crds::Speaker;
use crds::configuration::{AcceptedPool, ApiServerSettings, Content};
use crds::ip_address_pool::Advertise;
use crds::names::object::TEST as NAME;
use crds::names::{LOAD_BALANCER_CLASS, annotation, label, object};
use crds::speaker::{NodeAddressRole, Protocol};
use ipnet::IpNet;
use k8s_openapi::jiff::Timestamp;

use operator_core::address::pool_name;
use operator_core::address::{Announcements, Family, Ledger, ServiceFacts, ServiceKey, ServicePort};
use operator_core::reach::{self, Announcers, Reach, SpeakerNodes};
use operator_core::simulation::{Inputs, Simulation};
use operator_core::{cluster, json};
use serde::Serialize;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use self::labels::Labels;
use super::vantage;
use crate::cluster::connection::Cluster;
use crate::cluster::installation::{Installation, reports};
use crate::cluster::leader::Leadership;
use crate::cluster::platform::Finding;
use crate::output::list;
use crate::repository::desired::namespace_labels;

mod labels;

/// With this many further addresses, a router that hashes only addresses picks one of two nodes for all of them in one of
/// 2,048 runs.
const MAX_SPARES: usize = 11;

/// The user's choices.
pub(crate) struct Options<'a> {
    /// Empty for all pools.
    pub(crate) pools: &'a [String],
    pub(crate) namespace: Option<&'a str>,
    pub(crate) port: u16,
}

/// All that a run will do.
pub(crate) struct Plan {
    pub(super) platform: Vec<Finding>,
    pub(crate) cases: Vec<Case>,
    pub(super) skipped: Vec<Skip>,
    pub(super) operator_namespace: String,
    /// The spec of the speakers' pods, whose image every node has.
    pub(super) speaker_pod: Value,
    pub(super) port: u16,
    /// The addresses of the nodes, and the ranges of their pods.
    pub(super) internal: Vec<IpNet>,
}

/// One pool in one family.
#[derive(Debug)]
pub(crate) struct Case {
    pub(super) pool: String,
    pub(super) family: Family,
    pub(super) service: ServiceKey,
    /// The labels with which the pool and its advertisements select the Service.
    pub(super) labels: Labels,
    /// Empty for a node's own address, which no speaker announces.
    pub(super) protocols: BTreeSet<Protocol>,
    /// Whether clients reach the address through a router's BGP table.
    pub(super) is_routed: bool,
    /// What a pass does not prove.
    pub(super) notes: Vec<String>,
    /// The nodes that can announce the address.
    pub(super) nodes: Vec<String>,
    /// The names of further Services that would get an address too.
    pub(super) spares: Vec<String>,
}

/// A part that the test cannot cover.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Skip {
    pub(super) pool: String,
    pub(super) family: &'static str,
    pub(super) message: String,
}

impl Plan {
    pub(crate) fn read(cluster: &Cluster, live: &Installation<'_>, options: &Options<'_>) -> anyhow::Result<Self> {
        let nodes = cluster.list("v1", "nodes", None)?;
        let views = Vec::from_iter(nodes.iter().map(operator_core::cluster::Node::read));
        vantage::ensure_outside(cluster, &views)?;
        if let Leadership::Vacant(message, _) = live.cluster.leadership(&live.namespace) {
            bail!(message);
        }
        let active = live.configuration.as_ref().context("no configuration is active; `lbstack status` shows why")?;
        let daemon_set = cluster.get("apps/v1", "daemonsets", Some(&live.namespace), object::SPEAKER)?;
        let mut daemon_set = daemon_set.context("no speaker runs; `lbstack status` shows why")?;
        let speaker_pod = daemon_set["spec"]["template"]["spec"].take();

        let pod_ranges = nodes.iter().flat_map(|node| json::items(&node["spec"]["podCIDRs"]));
        let mut internal = Vec::from_iter(pod_ranges.filter_map(|range| range.as_str()?.parse::<IpNet>().ok()));

        let speakers = live.speakers()?;
        let named = |namespace: Value| (json::name(&namespace).to_owned(), namespace_labels(&namespace));
        let inputs = Inputs {
            configuration: Some(active.clone()),
            annex: live.annex.clone(),
            services: live.cluster.services()?.iter().map(|view| view.facts()).collect(),
            namespaces: cluster.list("v1", "namespaces", None)?.into_iter().map(named).collect(),
            nodes: views,
            speakers: speakers.clone(),
            ledger: live.ledger()?,
        };
        let (content, nodes) = (&active.content, with_speaker(&nodes, &speakers, &speaker_pod));
        let reach = Reach::new(content);
        let speaker_nodes = SpeakerNodes::new(&reach, Some(&Vec::from_iter(&nodes)));
        let mut planner = Planner {
            content,
            announcers: Announcers::new(&speaker_nodes),
            announcements: live.announcements(&speakers)?,
            namespaces: namespaces(&inputs, options.namespace, &live.namespace)?,
            node_addresses: node_addresses(&inputs),
            subnets: subnets(&nodes),
            ledger: inputs.ledger.clone(),
            simulation: Simulation::new(inputs, Instant::now(), Timestamp::now()),
            port: options.port,
            skipped: Vec::new(),
        };

        internal.extend(planner.node_addresses.keys().copied().map(IpNet::from));
        let mut cases = Vec::new();
        for pool in pools(content, options.pools)? {
            let families = crds::resolve::ranges(&pool.spec.addresses).map(|range| range.family());
            cases.extend(BTreeSet::from_iter(families).into_iter().filter_map(|family| planner.case(pool, family)));
        }
        Ok(Self {
            platform: live.findings_on(&live.cluster.platform(), None)?,
            cases,
            skipped: planner.skipped,
            operator_namespace: live.namespace.clone(),
            speaker_pod,
            port: options.port,
            internal,
        })
    }

    pub(super) fn namespaces(&self) -> BTreeSet<&str> {
        self.cases.iter().map(|case| case.service.namespace()).collect()
    }

    pub(super) fn cases_in(&self, namespace: &str) -> impl Iterator<Item = &Case> {
        self.cases.iter().filter(move |case| case.service.namespace() == namespace)
    }

    /// The nodes that get a pod in this namespace.
    pub(super) fn nodes_in(&self, namespace: &str) -> Vec<&str> {
        let nodes = self.cases_in(namespace).flat_map(|case| &case.nodes).map(String::as_str);
        Vec::from_iter(BTreeSet::from_iter(nodes))
    }
}

impl Case {
    /// Works out which protocol leads this machine to the address. `subnet` is the nodes' subnet that has the address.
    fn set_path(&mut self, subnet: Option<&IpNet>, source: IpAddr) {
        let (has_layer2, has_bgp) =
            (self.protocols.contains(&Protocol::Layer2), self.protocols.contains(&Protocol::Bgp));
        self.is_routed = has_bgp && !(has_layer2 && subnet.is_some());
        if subnet.is_some_and(|subnet| subnet.contains(&source)) {
            self.notes.push(
                "this machine is in the address's subnet, so no router was tested; also run it behind one".into(),
            );
        } else if has_bgp && !self.is_routed {
            self.notes
                .push("layer 2 and BGP both announce it, and only the one that the router prefers was tested".into());
        }
    }

    /// The annotations of its Services. They keep the test from taking a node out, from marking a pod, and from relaying.
    pub(super) fn annotations(pool: &str) -> BTreeMap<String, String> {
        let off = [annotation::REACHABILITY_PROBES, annotation::FAST_FAILOVER, annotation::KEEP_CONNECTIONS];
        let pairs = off.map(|key| (key, "false")).into_iter().chain([(annotation::ADDRESS_POOL, pool)]);
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }
}

/// The pools that are meant to be announced. The API server's pool gives no other Service an address.
fn pools<'a>(content: &'a Content, chosen: &[String]) -> anyhow::Result<Vec<&'a AcceptedPool>> {
    let is_announced = |pool: &&AcceptedPool| {
        pool.name != ApiServerSettings::POOL
            && pool.spec.advertise != Some(Advertise::None)
            && !pool.spec.addresses.is_empty()
    };
    let mut pools = Vec::from_iter(content.pools.iter().filter(is_announced));
    ensure!(!pools.is_empty(), "no pool is announced, so there is nothing to test; add one to the stack");
    let chosen = Vec::from_iter(chosen.iter().map(|name| pool_name::served(name).into_owned()));
    for name in &chosen {
        let names = || list(pools.iter().map(|pool| &pool.name));
        ensure!(
            pools.iter().any(|pool| pool.name == *name),
            "--pool {name}: no such pool is announced; choose from {}",
            names()
        );
    }
    pools.retain(|pool| chosen.is_empty() || chosen.contains(&pool.name));
    Ok(pools)
}

/// The namespaces to try for a restricted pool, the preferred one first.
fn namespaces(inputs: &Inputs, chosen: Option<&str>, own: &str) -> anyhow::Result<Vec<String>> {
    if let Some(name) = chosen {
        ensure!(
            inputs.namespaces.contains_key(name),
            "-n {name}: no such namespace; `kubectl get namespaces` lists them"
        );
        return Ok(vec![name.to_owned()]);
    }
    let mut names = Vec::from_iter(inputs.namespaces.keys().cloned());
    names.sort_by_key(|name| (name != own, name.starts_with("kube-")));
    Ok(names)
}

/// The nodes whose speakers have reported. A node that is down is included, so that the test says that it left it out.
fn with_speaker(nodes: &[Value], speakers: &[Speaker], pod: &Value) -> Vec<reach::Node> {
    let members = reports(speakers).filter_map(|(node, status)| Some((node, status.member.as_ref()?)));
    let members = BTreeMap::from_iter(members);
    let mut found = Vec::new();
    for node in nodes.iter().map(cluster::Node::read) {
        if let Some(member) = members.get(node.name.as_str()) {
            let node = reach::Node::new(&node, Some(member.interfaces.clone()), pod);
            found.push(reach::Node { state: reach::NodeState::Serving, ..node });
        }
    }
    found
}

/// The node of each address that is bound to an interface.
fn node_addresses(inputs: &Inputs) -> BTreeMap<IpAddr, String> {
    let mut found = BTreeMap::new();
    for node in &inputs.nodes {
        found.extend(node.addresses().map(|address| (address, node.name.clone())));
    }
    for (node, status) in reports(&inputs.speakers) {
        let addresses = status.node_addresses.iter().filter(|it| it.role == NodeAddressRole::Interface);
        let addresses = addresses.filter_map(|it| it.address.parse().ok());
        found.extend(addresses.map(|address: IpAddr| (address, node.to_owned())));
    }
    found
}

fn subnets(nodes: &[reach::Node]) -> BTreeSet<IpNet> {
    let interfaces = nodes.iter().flat_map(|node| node.interfaces.iter().flatten());
    interfaces.flat_map(|interface| &interface.subnets).filter_map(|subnet| subnet.parse().ok()).collect()
}

/// A name that is the same in each run, so that the Service gets its retained address back.
fn service_name(pool: &str, family: Family) -> String {
    let is_valid = pool.len() <= 40 && !pool.contains('.') && crds::names::is_object_name(pool);
    let digest = || String::from_iter(Sha256::digest(pool).iter().take(4).map(|byte| format!("{byte:02x}")));
    format!("{NAME}-{}-{}", if is_valid { pool.to_owned() } else { digest() }, family.as_str().to_lowercase())
}

struct Planner<'a> {
    content: &'a Content,
    announcers: Announcers<'a>,
    announcements: Announcements,
    namespaces: Vec<String>,
    node_addresses: BTreeMap<IpAddr, String>,
    subnets: BTreeSet<IpNet>,
    /// The ledger as it was before the simulation changed it.
    ledger: Ledger,
    simulation: Simulation,
    port: u16,
    skipped: Vec<Skip>,
}

impl Planner<'_> {
    fn case(&mut self, pool: &AcceptedPool, family: Family) -> Option<Case> {
        let mut messages = Vec::new();
        let case = self.try_case(pool, family, &mut messages).map_err(|message| messages.push(message)).ok();
        let skip = |message| Skip { pool: pool.name.clone(), family: family.as_str(), message };
        self.skipped.extend(messages.into_iter().map(skip));
        case
    }

    /// `left_out` gets the parts that a case does not cover.
    fn try_case(&mut self, pool: &AcceptedPool, family: Family, left_out: &mut Vec<String>) -> Result<Case, String> {
        let (mut labels, unselected) = labels::for_pool(self.content, pool);
        labels.insert(label::TEST.to_owned(), "true".to_owned());
        let mut case = Case {
            pool: pool.name.clone(),
            family,
            service: ServiceKey::default(),
            labels,
            protocols: BTreeSet::new(),
            is_routed: false,
            notes: Vec::new(),
            nodes: Vec::new(),
            spares: Vec::new(),
        };
        let address;
        (case.service, address) = self.first_allocation(&case, pool.spec.service_allocation.is_some())?;
        let Some(source) = vantage::source_for(address) else {
            return Err(format!("this machine has no route to {address}; run the test on a client that has one"));
        };
        if let Some(node) = self.node_addresses.get(&address) {
            case.nodes.push(node.clone());
            return Ok(case);
        }

        let holder = [(&case.service, case.labels.clone().into_iter().collect())];
        let announcement = self.announcers.announcement(address, &holder);
        case.protocols = announcement.ways.iter().map(|way| way.protocol()).collect();
        case.set_path(self.subnets.iter().find(|subnet| subnet.contains(&address)), source);
        for node in announcement.live_nodes() {
            if self.announcements.liveness().is_live(node) {
                case.nodes.push(node.to_owned());
            } else {
                left_out.push(format!("the speaker of node {node} is not ready; `lbstack status` shows why"));
            }
        }
        if case.nodes.is_empty() {
            return Err(
                "no node can announce its addresses; check the selectors of its advertisements and peers".into()
            );
        }
        left_out
            .extend(unselected.iter().map(|it| format!("the labels that {it} selects conflict with another selector")));

        case.spares = self.spares(&case);
        Ok(case)
    }

    /// Finds a namespace in which the Service gets an address.
    fn first_allocation(&mut self, case: &Case, is_restricted: bool) -> Result<(ServiceKey, IpAddr), String> {
        let (name, mut first_refusal) = (service_name(&case.pool, case.family), None);
        for namespace in self.namespaces.clone().iter().take(if is_restricted { usize::MAX } else { 1 }) {
            let key = ServiceKey::new(namespace, &name);
            match self.allocate(case, &key) {
                Ok(address) => return Ok((key, address)),
                Err(refusal) => _ = first_refusal.get_or_insert(refusal),
            }
        }
        Err(first_refusal.unwrap_or_default())
    }

    /// A single node needs no spare: it has no move and no multipath to explain. One address stays free for a real Service.
    fn spares(&mut self, case: &Case) -> Vec<String> {
        let wanted = match case.nodes.len() {
            1 => return Vec::new(),
            _ if case.is_routed => MAX_SPARES,
            count => count.min(MAX_SPARES),
        };
        let mut names = Vec::new();
        for number in 2..wanted + 3 {
            let name = format!("{}-{number}", case.service.name());
            match self.allocate(case, &ServiceKey::new(case.service.namespace(), &name)) {
                Ok(address) if !self.node_addresses.contains_key(&address) => names.push(name),
                Ok(_) | Err(_) => break,
            }
        }
        names.pop();
        names
    }

    /// The address that a Service would get, unless another Service would miss it.
    fn allocate(&mut self, case: &Case, key: &ServiceKey) -> Result<IpAddr, String> {
        let allocation = self.simulation.add_service(ServiceFacts {
            key: key.clone(),
            load_balancer: true,
            class: Some(LOAD_BALANCER_CLASS.to_owned()),
            labels: case.labels.clone(),
            annotations: Case::annotations(&case.pool),
            families: vec![case.family],
            ports: [ServicePort { protocol: Default::default(), number: self.port }].into(),
            ..ServiceFacts::default()
        });
        let refusal = match allocation.and_then(|it| it.addresses()?.first().copied()) {
            Some(address) => match self.ledger.last_holder(address).filter(|it| !it.is_of_test()) {
                Some(holder) => format!("it has no free address, and {address} is retained for {holder}; add one"),
                None => return Ok(address),
            },
            None => allocation.and_then(|it| it.condition()).map(|it| it.message).unwrap_or_default(),
        };
        self.simulation.remove_service(key);
        Err(refusal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pool_gives_a_valid_and_distinct_name() {
        assert_eq!(service_name("lan", Family::V6), "lbstack-test-lan-ipv6");
        let long = [40, 41, 253].map(|length| "x".repeat(length));
        let odd = ["a.b", "a-b", "A-b", "a_b", "a b", "a/b", "-a", "..", "Büro", "LAN", "lan"];
        let names = Vec::from_iter(long.iter().map(String::as_str).chain(odd).map(|it| service_name(it, Family::V4)));
        let is_valid = |name: &str| name.len() <= 63 && !name.contains('.') && crds::names::is_object_name(name);
        assert!(names.iter().all(|name| is_valid(&format!("{name}-12"))), "{names:?}");
        assert_eq!(BTreeSet::from_iter(&names).len(), names.len());
    }
}
