//! The Service behind `spec.apiServer`, its EndpointSlices, and whether its addresses work.
//!
//! Kubernetes lists its API servers in the endpoints of `default/kubernetes`, but without the node names that
//! `externalTrafficPolicy: Local` needs, and in one address family only. The operator copies them with both added.

use crate::address::{Family, FamilyPolicy, Holdings, ServiceFacts, ServiceKey};
use crate::cluster::{ByName, Node, SpeakerSummary};
use crate::json::items;
use crate::stack::object::{Child, Kind, Ownership};
use crate::text::listed;
use crds::announcement::AnnouncementReason;
use crds::configuration::ApiServerSettings;
use crds::names::object::{API_SERVER, API_SERVER_PORT, API_SERVER_SLICES};
use crds::names::{GROUP, LOAD_BALANCER_CLASS, annotation, label};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The name of Kubernetes' own Service in the namespace `default`.
pub const KUBERNETES: &str = "kubernetes";
/// The port of most distributions, for as long as no endpoint shows the real one.
const DEFAULT_PORT: u64 = 6443;
/// Keeps Kubernetes' EndpointSlice controllers away from a slice.
const SLICE_MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";

/// The API servers of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiServers {
    port: Option<u64>,
    /// The addresses of each Node that runs one, the advertised address first.
    on_nodes: BTreeMap<String, Vec<IpAddr>>,
    /// The advertised addresses that no Node has.
    elsewhere: BTreeSet<IpAddr>,
}

impl ApiServers {
    /// Finds the API servers in the `slices` of `default/kubernetes`.
    ///
    /// A server removes itself from those when it shuts down. If none is left, the operator's own slices count, so that
    /// the address is still there when a server returns. `speakers` know the addresses that a Node's status omits.
    #[must_use]
    pub fn find(slices: &[&Value], nodes: &ByName<Node>, speakers: &BTreeMap<String, SpeakerSummary>) -> Self {
        let of = |service: &str| -> Vec<&Value> {
            let is_of = |slice: &&Value| slice["metadata"]["labels"][label::SERVICE_NAME] == service;
            slices.iter().copied().filter(is_of).filter(|slice| items(&slice["endpoints"]).next().is_some()).collect()
        };
        let slices = Some(of(KUBERNETES)).filter(|found| !found.is_empty()).unwrap_or_else(|| of(API_SERVER));
        let port = slices.iter().flat_map(|slice| items(&slice["ports"])).find(|port| port["name"] == API_SERVER_PORT);
        let mut servers = Self { port: port.and_then(|port| port["port"].as_u64()), ..Self::default() };
        let endpoints = slices.iter().flat_map(|slice| items(&slice["endpoints"]));
        for advertised in endpoints.filter_map(|endpoint| address(&endpoint["addresses"][0])) {
            let is_bound = |node: &Node| speakers.get(&node.name).is_some_and(|it| it.addresses.contains(&advertised));
            match nodes.values().find(|node| is_bound(node) || node.addresses().any(|it| it == advertised)) {
                Some(node) => {
                    let all = || [&[advertised], node.internal_addresses.as_slice()].concat();
                    servers.on_nodes.entry(node.name.clone()).or_insert_with(all);
                }
                None => _ = servers.elsewhere.insert(advertised),
            }
        }
        servers
    }

    pub(super) fn port(&self) -> u64 {
        self.port.unwrap_or(DEFAULT_PORT)
    }

    /// Each Node that runs an API server, with its address in the family of `like`.
    fn endpoints(&self, like: IpAddr) -> impl Iterator<Item = (&String, &IpAddr)> {
        let fits = move |address: &&IpAddr| address.is_ipv4() == like.is_ipv4();
        self.on_nodes.iter().filter_map(move |(node, addresses)| Some((node, addresses.iter().find(fits)?)))
    }

    /// The Service, and one EndpointSlice for each of its addresses. They have no stack label, like the configuration
    /// that they follow.
    #[must_use]
    pub fn children(&self, ownership: &Ownership, settings: &ApiServerSettings) -> Vec<Child> {
        let ownership = Ownership { stack: None, ..ownership.clone() };
        let main = self.port();
        let extra = settings.extra_ports.iter().map(|port| u64::from(*port)).filter(|port| *port != main);
        let ports =
            [(API_SERVER_PORT.to_owned(), main)].into_iter().chain(extra.map(|port| (format!("tcp-{port}"), port)));
        let ports: Vec<_> = ports.map(|(name, port)| json!({"name": name, "port": port, "protocol": "TCP"})).collect();
        let slices = settings.addresses.iter().map(|address| self.slice(&ownership, *address, &ports));
        [service(&ownership, settings, &ports)].into_iter().chain(slices).collect()
    }

    fn slice(&self, ownership: &Ownership, like: IpAddr, ports: &[Value]) -> Child {
        // The speakers check readiness themselves, because a condition cannot be written when it matters most.
        let endpoint =
            |(node, address)| json!({"addresses": [address], "nodeName": node, "conditions": {"ready": true}});
        let endpoints: Value = self.endpoints(like).map(endpoint).collect();
        let fields = json!({"addressType": Family::of(like).as_str(), "endpoints": endpoints, "ports": ports});
        let mut child = ownership.child(Kind::EndpointSlice, API_SERVER_SLICES[usize::from(like.is_ipv6())], fields);
        child.object["metadata"]["labels"][label::SERVICE_NAME] = json!(API_SERVER);
        child.object["metadata"]["labels"][SLICE_MANAGED_BY] = json!(GROUP);
        child.with_digest()
    }

    /// Why an address does not lead to an API server. Unlike for other Services, no reason is a normal state here.
    pub(crate) fn problem(&self, settings: &ApiServerSettings, holdings: &Holdings) -> Option<String> {
        let key = ServiceKey::of_api_server(&settings.namespace);
        let why = |address: &IpAddr| {
            if self.endpoints(*address).next().is_none() {
                return Some(self.why_no_endpoints(*address));
            }
            if !holdings.by_address.get(address).is_some_and(|holders| holders.contains(&key)) {
                return Some(match holdings.hosts.get(address) {
                    Some(host) => format!("it {host}; remove it there, as by removing kube-vip, or choose another"),
                    None => format!("Service {key} does not hold it yet; `lbstack why {key}` shows the reason"),
                });
            }
            let reason = &holdings.unannounced.iter().find(|it| it.address == *address)?.reason;
            let known = AnnouncementReason::parse(reason);
            let message = known.and_then(fix).or(known.map(AnnouncementReason::message)).unwrap_or_default();
            Some(format!("no speaker announces it ({reason}) {message}"))
        };
        let mut addresses = settings.addresses.iter();
        addresses.find_map(|address| Some(format!("address {address} of spec.apiServer: {}", why(address)?)))
    }

    fn why_no_endpoints(&self, address: IpAddr) -> String {
        if !self.on_nodes.is_empty() {
            let family = Family::of(address);
            return format!(
                "no Node with an API server has an {family} InternalIP; give them one, or remove the address"
            );
        }
        let found: Vec<_> = self.elsewhere.iter().map(IpAddr::to_string).collect();
        let found = if found.is_empty() { "no endpoints".to_owned() } else { listed(&found) };
        format!(
            "no API server runs on a Node (Service default/{KUBERNETES} lists {found}); with a managed control plane, \
             remove spec.apiServer; otherwise set each API server's advertise address to its node's"
        )
    }
}

/// The fix for the API server's address, where the usual one names pods, a selector or a pool that it does not have.
#[must_use]
pub fn fix(reason: AnnouncementReason) -> Option<&'static str> {
    let needs_endpoints = [AnnouncementReason::NoEndpoints, AnnouncementReason::NoLocalEndpoints].contains(&reason);
    let fix = "check that an API server is ready on a node whose speaker may announce the address";
    (needs_endpoints || reason == AnnouncementReason::EndpointsDown).then_some(fix)
}

fn service(ownership: &Ownership, settings: &ApiServerSettings, ports: &[Value]) -> Child {
    let facts = service_facts(settings);
    let spec = json!({
        "type": "LoadBalancer",
        "loadBalancerClass": facts.class,
        // A node must not forward to another node's server: kube-proxy would not learn of its death in time.
        "externalTrafficPolicy": "Local",
        "allocateLoadBalancerNodePorts": false,
        "ipFamilies": facts.families.iter().map(|family| family.as_str()).collect::<Vec<_>>(),
        "ipFamilyPolicy": if facts.policy == FamilyPolicy::SingleStack { "SingleStack" } else { "RequireDualStack" },
        "ports": ports,
    });
    let mut child = ownership.child(Kind::Service, API_SERVER, json!({"spec": spec}));
    child.object["metadata"]["annotations"] = json!(facts.annotations);
    child.with_digest()
}

/// The Service as the allocator sees it.
fn service_facts(settings: &ApiServerSettings) -> ServiceFacts {
    let addresses: Vec<_> = settings.addresses.iter().map(IpAddr::to_string).collect();
    ServiceFacts {
        key: ServiceKey::of_api_server(&settings.namespace),
        load_balancer: true,
        // With a class, other load balancers such as k3s' ServiceLB leave the Service alone.
        class: Some(LOAD_BALANCER_CLASS.to_owned()),
        annotations: [(annotation::LOAD_BALANCER_IPS.to_owned(), addresses.join(","))].into(),
        families: settings.addresses.iter().copied().map(Family::of).collect(),
        policy: if addresses.len() > 1 { FamilyPolicy::RequireDualStack } else { FamilyPolicy::SingleStack },
        ..ServiceFacts::default()
    }
}

fn address(text: &Value) -> Option<IpAddr> {
    text.as_str()?.parse().ok()
}

#[cfg(test)]
pub(crate) mod tests;
