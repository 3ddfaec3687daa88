//! The Services whose connections the node rules leave to the service proxy, even if a pod is on a failed node.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::names::annotation::{FAST_FAILOVER, opts_out};

/// The annotations that turn on topology-aware routing, which predates `spec.trafficDistribution`.
pub const TOPOLOGY_ANNOTATIONS: [&str; 2] =
    ["service.kubernetes.io/topology-mode", "service.kubernetes.io/topology-aware-hints"];
/// kube-proxy ignores a Service with this label.
const OTHER_PROXY: &str = "service.kubernetes.io/service-proxy-name";

/// Why no node rule picks the pods of a `Cluster` Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Exemption {
    /// Only the service proxy knows which pod a client belongs to.
    #[error("it has session affinity")]
    SessionAffinity,
    /// The service proxy picks pods by zone or node.
    #[error("it is routed by topology")]
    Topology,
    /// Another proxy than kube-proxy serves it.
    #[error("it has the label {OTHER_PROXY}")]
    OtherProxy,
    /// The user has asked for it.
    #[error("the annotation {FAST_FAILOVER} exempts it")]
    Annotation,
}

impl Exemption {
    /// The first exemption that applies to a Service with this `sessionAffinity` and `trafficDistribution`.
    #[must_use]
    pub fn of(metadata: &ObjectMeta, affinity: Option<&str>, distribution: Option<&str>) -> Option<Self> {
        let value = |key: &str| metadata.annotations.as_ref()?.get(key).map(|it| it.trim());
        let has_hints = TOPOLOGY_ANNOTATIONS.into_iter().filter_map(value).any(|it| it.eq_ignore_ascii_case("auto"));
        let all = [
            (affinity == Some("ClientIP"), Self::SessionAffinity),
            (distribution.is_some() || has_hints, Self::Topology),
            (metadata.labels.as_ref().is_some_and(|labels| labels.contains_key(OTHER_PROXY)), Self::OtherProxy),
            (value(FAST_FAILOVER).is_some_and(opts_out), Self::Annotation),
        ];
        all.into_iter().find_map(|(applies, exemption)| applies.then_some(exemption))
    }

    /// Whether a node's proxy sends all connections of one client to the same pods.
    #[must_use]
    pub const fn pins_clients(self) -> bool {
        matches!(self, Self::SessionAffinity | Self::Topology)
    }
}
