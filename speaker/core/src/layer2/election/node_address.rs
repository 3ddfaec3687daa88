//! A node's own address that Services hold (`allowNodeAddresses`).
//!
//! There is no election: the node's kernel answers for the address. The node's speaker reports whether it can work.

use super::{AddressDecision, Outcome};
use crate::eligibility::{Holding, Needs, Withheld};
use crate::view::{Cause, NodeAddress, NodeRole, Service, View};

pub(super) fn decide(view: &View, holding: &Holding<'_>, bound: &NodeAddress) -> AddressDecision {
    // Each Service has its own ports, so one without a local endpoint does not affect the others.
    let is_served_here = |service: &Service| service.is_served_on(&view.node, holding.address);
    let reason = if holding.served(Needs::AnyEndpoint).next().is_none() {
        Withheld::NoEndpoints
    } else if bound.node != view.node {
        Withheld::AddressOfOtherNode
    } else if bound.role == (NodeRole::Own { carrier: false }) {
        Withheld::NoCarrier
    } else if view.node_state(&view.node).reports_fault() {
        view.own_fault.map_or(Withheld::KubeProxyUnhealthy, Cause::reason)
    } else if !holding.served(Needs::AnyEndpoint).any(is_served_here) {
        Withheld::NoLocalEndpoints
    } else {
        Withheld::NodeAddress
    };
    AddressDecision { services: holding.names(), owner: None, outcome: Outcome::Withheld(reason) }
}
