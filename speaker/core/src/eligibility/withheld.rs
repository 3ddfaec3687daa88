//! The reasons why this node does not announce an address.
//!
//! If several apply, the first one below is reported: reasons about the address come before reasons about this node.
//! Their public strings, messages and fixes are in `crds::announcement`.

use crate::view::{NodeAddress, NodeRole};

/// Why this node does not answer for an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Withheld {
    /// The address is in no pool of the configuration.
    NotInAnyPool,
    /// Its pool has `advertise: None`.
    PoolSilenced,
    /// No Service that holds it has an endpoint; for `externalTrafficPolicy: Local`, a usable one.
    NoEndpoints,
    /// No advertisement covers its pool and a Service that holds it.
    NoAdvertisement,
    /// This node has an endpoint of a `Local` Service that has no node in common with the earlier holders.
    NoCommonNode,
    /// Every node that could announce it has the label `node.kubernetes.io/exclude-from-external-load-balancers`.
    AllNodesExcluded,
    /// Its `Local` Services have live endpoints only on nodes that lack its subnet, which other nodes have.
    PodsOffSubnet,
    /// It is this node's own address and its pool allows that. The kernel answers for it, so it works.
    NodeAddress,
    /// It is another node's own address and its pool allows that. Only that node can tell whether it works.
    AddressOfOtherNode,
    /// The API server shows no Node of this name.
    NodeUnknown,
    /// This node's speaker is not a live member, or has no record.
    SpeakerNotAlive,
    /// This Node's condition `NetworkUnavailable` is True, and another node can announce.
    NodeNetworkUnavailable,
    /// No advertisement that covers the address selects this node.
    NodeNotSelected,
    /// This Node has the label `node.kubernetes.io/exclude-from-external-load-balancers`.
    NodeExcluded,
    /// The Service is `externalTrafficPolicy: Local` and has no usable endpoint on this node.
    NoLocalEndpoints,
    /// No interface of this node fits the address.
    NoInterface,
    /// The interfaces of this node that fit the address have no carrier.
    NoCarrier,
    /// This node is draining or in hold-down, and another node can answer.
    Draining,
    /// This node's kube-proxy is unhealthy, and another node can answer.
    KubeProxyUnhealthy,
    /// `fastFailover.paths` has taken this node out, and another node can answer.
    NodeNotForwarding,
    /// The address is the API server's, this node's server fails its readiness check, and another node's passes.
    ApiServerNotReady,
    /// This node could answer, and another was elected.
    NotOwner,
    /// The address belongs to a node or its gateway, or a foreign host already answers for it.
    AddressInUse,
    /// This node was elected, but another node keeps answering, probably through another load balancer.
    AnotherSpeaker,
}

/// The message for an address of [`crate::view::Objects::node_addresses`] that is withheld as in use.
#[must_use]
pub fn explain_node_address(address: &NodeAddress) -> String {
    let alternative = if address.role == NodeRole::Gateway { "" } else { ", or set the pool's allowNodeAddresses" };
    format!("the address is {address}: exclude it from the pool, and give the Service another address{alternative}")
}
