//! Lean views of Kubernetes objects, which deserialize only the fields that the allocator needs.
//!
//! The operator never writes a whole object back, so skipping fields loses nothing. It keeps only the facts and the
//! [`ObservedStatus`], not the views.

use super::request::{is_request_annotation, sharing_key};
use crate::address::{Family, FamilyPolicy, Protocol, ServiceFacts, ServiceKey, ServicePort, StatusFacts};
use crds::condition::{self, ConditionType};
use crds::names::annotation;
use crds::reachability::{is_port_probed, listed_ports, names_port};
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ManagedFieldsEntry, ObjectMeta};
use kube::{Resource, ResourceExt as _};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

mod conditions;
mod metadata;

/// The relevant fields of a Service.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Resource)]
#[resource(inherit = Service)]
pub struct ServiceView {
    /// Its metadata, without the parts that no decision needs.
    #[serde(deserialize_with = "metadata::lean")]
    pub metadata: ObjectMeta,
    #[serde(default)]
    spec: SpecView,
    #[serde(default)]
    status: StatusView,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct SpecView {
    r#type: Option<String>,
    load_balancer_class: Option<String>,
    #[serde(rename = "loadBalancerIP")]
    load_balancer_ip: Option<String>,
    ip_families: Vec<String>,
    ip_family_policy: Option<String>,
    #[serde(rename = "clusterIPs")]
    cluster_ips: Vec<String>,
    #[serde(rename = "externalIPs")]
    external_ips: Vec<String>,
    external_traffic_policy: Option<String>,
    session_affinity: Option<Affinity>,
    ports: Vec<PortView>,
    selector: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Affinity {
    ClientIP,
    #[serde(other)]
    None,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct PortView {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    protocol: Option<String>,
    port: u16,
    #[serde(rename = "targetPort", skip_serializing_if = "Option::is_none")]
    target: Option<serde_json::Value>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct StatusView {
    load_balancer: LoadBalancerView,
    #[serde(deserialize_with = "conditions::ours")]
    conditions: Vec<Condition>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct LoadBalancerView {
    ingress: Vec<LoadBalancerIngress>,
}

/// The parts of a Service's status that lbstack writes, for comparison with the desired status.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ObservedStatus {
    /// The addresses under `status.loadBalancer.ingress`.
    pub addresses: Vec<IpAddr>,
    /// Every entry has the form that lbstack writes: an address with `ipMode: VIP` and nothing else.
    pub exact: bool,
    /// The condition `lbstack.dev/Allocated`.
    pub allocated: Option<Condition>,
    /// The condition `lbstack.dev/Announced`.
    pub announced: Option<Condition>,
    /// The condition `lbstack.dev/Reachable`.
    pub reachable: Option<Condition>,
}

impl ServiceView {
    /// Whether its `externalTrafficPolicy` is `Local`.
    #[must_use]
    pub fn is_local(&self) -> bool {
        self.spec.external_traffic_policy.as_deref() == Some("Local")
    }

    /// Its namespace and name.
    pub fn key(&self) -> ServiceKey {
        ServiceKey::new(self.namespace().unwrap_or_default(), self.name_any())
    }

    /// Its ports.
    pub fn ports(&self) -> impl Iterator<Item = ServicePort> {
        self.spec.ports.iter().map(port)
    }

    /// The ports that its annotation leaves to the probes.
    pub fn probed_ports(&self) -> Box<[ServicePort]> {
        let annotations = self.metadata.annotations.as_ref();
        self.spec.ports.iter().filter(|it| is_port_probed(annotations, it.port, it.name())).map(port).collect()
    }

    /// The entries of that annotation that name none of its ports.
    pub fn unknown_probed_ports(&self) -> impl Iterator<Item = &str> {
        listed_ports(self.metadata.annotations.as_ref())
            .filter(|entry| !self.spec.ports.iter().any(|it| names_port(entry, it.port, it.name())))
    }

    /// Its ports, each with the name or number of the pods' port.
    pub fn target_ports(&self) -> impl Iterator<Item = (ServicePort, serde_json::Value)> {
        self.spec.ports.iter().map(|it| (port(it), it.target.clone().unwrap_or_else(|| it.port.into())))
    }

    /// The labels of its pods.
    pub const fn selector(&self) -> &BTreeMap<String, String> {
        &self.spec.selector
    }

    /// Whether its annotation turns the relay off.
    pub fn skips_relay(&self) -> bool {
        self.annotations().get(annotation::KEEP_CONNECTIONS).is_some_and(|value| annotation::opts_out(value))
    }

    /// Whether it has `sessionAffinity: ClientIP`.
    pub fn has_affinity(&self) -> bool {
        self.spec.session_affinity == Some(Affinity::ClientIP)
    }

    /// Extracts the facts for the allocator.
    pub fn facts(&self) -> ServiceFacts {
        let spec = &self.spec;
        let load_balancer = spec.r#type.as_deref() == Some("LoadBalancer");
        let labels = self.metadata.labels.as_ref().filter(|_| load_balancer);
        let annotations = self.metadata.annotations.iter().flatten().filter(|(key, _)| is_request_annotation(key));
        let created = self.metadata.creation_timestamp.as_ref();
        let annotations: BTreeMap<_, _> = annotations.map(|(key, value)| (key.clone(), value.clone())).collect();
        // The traffic policy and the selector matter only for sharing.
        let shares = sharing_key(&annotations).is_some();
        let needs_ports = shares || load_balancer || !spec.external_ips.is_empty();
        ServiceFacts {
            key: self.key(),
            created: created.map_or(0, |time| time.0.as_second()),
            deleting: self.metadata.deletion_timestamp.is_some(),
            load_balancer,
            class: spec.load_balancer_class.clone(),
            labels: labels.cloned().unwrap_or_default(),
            annotations,
            load_balancer_ip: spec.load_balancer_ip.clone(),
            families: self.families(),
            policy: match spec.ip_family_policy.as_deref() {
                Some("PreferDualStack") => FamilyPolicy::PreferDualStack,
                Some("RequireDualStack") => FamilyPolicy::RequireDualStack,
                Some(_) | None => FamilyPolicy::SingleStack,
            },
            external_ips: addresses(&spec.external_ips),
            ports: if needs_ports { self.ports().collect() } else { BTreeSet::new() },
            local: shares && self.is_local(),
            selector: if shares { spec.selector.clone() } else { BTreeMap::new() },
            status: self.status_facts(),
        }
    }

    /// Extracts the parts of the status that lbstack writes.
    pub fn observed_status(&self) -> ObservedStatus {
        let ingress = &self.status.load_balancer.ingress;
        let ours = |type_| condition::get(&self.status.conditions, type_).cloned();
        ObservedStatus {
            addresses: ingress.iter().filter_map(address).collect(),
            exact: ingress.iter().all(is_as_we_write),
            allocated: ours(ConditionType::ServiceAllocated),
            announced: ours(ConditionType::ServiceAnnounced),
            reachable: ours(ConditionType::ServiceReachable),
        }
    }

    fn families(&self) -> Vec<Family> {
        let parse = |name: &String| Family::ALL.into_iter().find(|family| family.as_str() == name);
        let mut families: Vec<Family> = self.spec.ip_families.iter().filter_map(parse).collect();
        if families.is_empty() {
            families = addresses(&self.spec.cluster_ips).into_iter().map(Family::of).collect();
        }
        families
    }

    fn status_facts(&self) -> StatusFacts {
        let ingress = &self.status.load_balancer.ingress;
        let mut facts = StatusFacts {
            addresses: ingress.iter().filter_map(address).collect(),
            hostnames: ingress.iter().any(|entry| address(entry).is_none()),
            writer: writer(self.metadata.managed_fields.as_deref().unwrap_or_default()),
            ..StatusFacts::default()
        };
        facts.read_allocated(condition::get(&self.status.conditions, ConditionType::ServiceAllocated));
        facts
    }
}

impl StatusFacts {
    /// Takes the facts that the condition `lbstack.dev/Allocated` stores.
    pub(crate) fn read_allocated(&mut self, allocated: Option<&Condition>) {
        self.allocated_message = allocated.map(|condition| condition.message.clone());
        self.allocated_at = allocated.filter(|it| it.status == "True").map(|it| it.last_transition_time.0.as_second());
    }
}

/// The field manager of the addresses: lbstack's if it is one of them, and otherwise the most recent.
fn writer(managed: &[ManagedFieldsEntry]) -> Option<String> {
    let ours =
        |entry: &ManagedFieldsEntry| entry.manager.as_deref() == Some(crds::names::field_manager::OPERATOR_STATUS);
    managed.iter().max_by_key(|entry| (ours(entry), entry.time.as_ref().map(|time| time.0)))?.manager.clone()
}

impl PortView {
    fn name(&self) -> &str {
        self.name.as_deref().unwrap_or_default()
    }
}

fn port(view: &PortView) -> ServicePort {
    let protocol = view.protocol.as_deref().and_then(Protocol::parse);
    ServicePort { protocol: protocol.unwrap_or_default(), number: view.port }
}

fn address(entry: &LoadBalancerIngress) -> Option<IpAddr> {
    entry.ip.as_deref()?.parse().ok()
}

fn is_as_we_write(entry: &LoadBalancerIngress) -> bool {
    address(entry).is_some()
        && entry.ip_mode.as_deref() == Some("VIP")
        && entry.hostname.as_deref().is_none_or(str::is_empty)
        && entry.ports.as_ref().is_none_or(Vec::is_empty)
}

fn addresses(texts: &[String]) -> Vec<IpAddr> {
    texts.iter().filter_map(|text| text.parse().ok()).collect()
}

/// The metadata of a Namespace, for its labels.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Resource)]
#[resource(inherit = k8s_openapi::api::core::v1::Namespace)]
pub struct NamespaceView {
    /// Its metadata, without the parts that no decision needs.
    #[serde(deserialize_with = "metadata::lean")]
    pub metadata: ObjectMeta,
}

#[cfg(test)]
mod tests;
