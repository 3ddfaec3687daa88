//! Reads Services from manifests.

use std::fmt;
use std::net::IpAddr;

use gitops::yaml::Document;
use gitops::yaml::field::{follow, items, join, text};
use operator_core::address::input::request::is_request_annotation;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Family, FamilyPolicy, ServiceFacts, ServiceKey};
use serde_json::Value;

use super::Service;
use crate::repository::finding::Finding;
use crate::repository::schema::OTHER_METADATA;

const SPEC_FIELDS: &str = "allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName \
    externalTrafficPolicy healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy loadBalancerClass \
    loadBalancerIP loadBalancerSourceRanges ports publishNotReadyAddresses selector sessionAffinity \
    sessionAffinityConfig trafficDistribution type";

/// The fields that a Service does not have. They are only warnings, because a later Kubernetes may know them.
pub(super) fn unknown_fields(document: &Document) -> Vec<Finding> {
    let (metadata, mut found) = (format!("name namespace labels annotations {OTHER_METADATA}"), Vec::new());
    for (path, known) in [("", "apiVersion kind metadata spec status"), ("metadata", &metadata), ("spec", SPEC_FIELDS)]
    {
        let known: Vec<_> = known.split_whitespace().map(str::to_owned).collect();
        let fields = follow(&document.value, path).1.and_then(Value::as_object).into_iter().flatten();
        for (name, _) in fields.filter(|(name, _)| !known.contains(name) && *name != "sops") {
            let message = format!("unknown field; {}", redaction::cause::fix_of_key(name, known.iter()));
            found.push(Finding::error(document, &join(path, name), message).into_warning());
        }
    }
    found
}

/// Extracts the facts for the allocator. A Service without a namespace is in `default`.
pub(crate) fn facts(document: &mut Document) -> Result<ServiceFacts, Finding> {
    if document.name().is_empty() {
        return Err(Finding::error(document, "metadata.name", "is required; add it"));
    }
    drop_nulls(&mut document.value);
    let mut view: ServiceView = serde_path_to_error::deserialize(&document.value).map_err(|error| {
        Finding::error(document, &error.path().to_string(), format!("{}; correct it", error.inner()))
    })?;
    view.metadata.namespace.get_or_insert_with(|| "default".to_owned());
    Ok(view.facts())
}

/// The name and the class of a Service whose other fields cannot be read.
pub(super) fn identity(document: &Document) -> ServiceFacts {
    ServiceFacts {
        key: ServiceKey::new(document.namespace().unwrap_or("default"), document.name()),
        class: document.value["spec"]["loadBalancerClass"].as_str().map(str::to_owned),
        load_balancer: true,
        ..ServiceView::default().facts()
    }
}

/// A port of a Service. Its numbers are text, because they may be variables.
pub(crate) struct Port<'a> {
    pub(crate) number: String,
    pub(crate) protocol: &'a str,
    /// The number or the name of the pods' port.
    pub(crate) target: String,
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "port {}/{}", self.number, self.protocol)
    }
}

/// The transport protocol of a port of a Service or a container. Gateways and charts also name protocols on top of TCP.
pub(crate) fn protocol(port: &Value) -> &str {
    port["protocol"].as_str().filter(|name| ["UDP", "SCTP"].contains(name)).unwrap_or("TCP")
}

impl Service {
    pub(crate) fn ports(&self) -> impl Iterator<Item = Port<'_>> {
        items(&self.manifest.value["spec"]["ports"]).map(|port| Port {
            number: text(&port["port"]),
            protocol: protocol(port),
            target: text(if port["targetPort"].is_null() { &port["port"] } else { &port["targetPort"] }),
        })
    }

    /// The networks of the clients that may connect; empty if all may.
    pub(crate) fn source_ranges(&self) -> Vec<&str> {
        items(&self.manifest.value["spec"]["loadBalancerSourceRanges"])
            .filter_map(Value::as_str)
            .map(str::trim)
            .collect()
    }

    pub(crate) fn selector(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.manifest.value["spec"]["selector"].as_object().into_iter().flatten()
    }

    /// The value that the selector demands of a label; null if it demands none.
    pub(crate) fn selected(&self, label: &str) -> &Value {
        &self.manifest.value["spec"]["selector"][label]
    }
}

/// The addresses in `spec.loadBalancerIP` and in the annotations of any product.
pub(crate) fn named_addresses(facts: &ServiceFacts) -> Vec<IpAddr> {
    let texts = facts.load_balancer_ip.iter().chain(facts.annotations.values());
    texts.flat_map(|text| text.split([',', '"'])).filter_map(|part| part.trim().parse().ok()).collect()
}

/// Gives an inferred Service the families of the addresses that it names, as its chart or controller presumably does.
pub(super) fn assume_families(facts: &mut ServiceFacts) {
    let named: Vec<_> = named_addresses(facts).into_iter().map(Family::of).collect();
    if facts.families.is_empty() && named.contains(&Family::V6) {
        facts.families = [Family::V4, Family::V6].into_iter().filter(|family| named.contains(family)).collect();
        if facts.families.len() > 1 && facts.policy == FamilyPolicy::SingleStack {
            facts.policy = FamilyPolicy::PreferDualStack;
        }
    }
}

/// Whether the address of a Service may depend on a field.
pub(crate) fn affects_address(field: &str) -> bool {
    match field.strip_prefix("metadata.annotations.") {
        Some(key) => is_request_annotation(key) || key.contains("${"),
        None => ["metadata.name", "spec.type", "spec.loadBalancerIP", "spec.loadBalancerClass", "spec.ipFamil"]
            .iter()
            .any(|prefix| field.starts_with(prefix)),
    }
}

/// The API server treats a field without a value as absent.
fn drop_nulls(value: &mut Value) {
    if let Some(map) = value.as_object_mut() {
        map.retain(|_, inner| !inner.is_null());
        map.values_mut().for_each(drop_nulls);
    }
}
