//! Translates between this host's links, the record in a `Speaker` status, and the core's [`MemberRecord`].
//!
//! The same node state always gives the same record: it contains no time, no pod name and no order of discovery.

use crds::speaker::{KubeProxyHealth, MemberFault, MemberInterface, MemberRecord as Written};
use speaker_core::view::{
    ELECTION_RULE, Interface, InterfaceFilter, InterfaceName, KubeProxy, MemberRecord, NodeFault,
};

use crate::host::links::Link;

/// This node's record for the status of its `Speaker`: the links that `filter` admits, and the flags of `own`.
pub(crate) fn own_record(links: &[Link], filter: &InterfaceFilter, own: &MemberRecord) -> Written {
    let usable = links.iter().filter(|link| link.can_answer && filter.admits(&link.name));
    let interfaces = usable.map(|link| MemberInterface {
        name: link.name.clone(),
        mac: link.mac.to_string(),
        carrier: link.carrier,
        default_route: link.default_route,
        subnets: link.subnets.iter().map(ToString::to_string).collect(),
    });
    Written {
        rule: ELECTION_RULE,
        boot: own.boot.map(|boot| boot.to_string()),
        draining: own.draining,
        kube_proxy: public_health(own.kube_proxy),
        fault: own.fault.map(|fault| MemberFault::new(reason(fault), public_health(own.kube_proxy))),
        api_server_not_ready: own.api_server_not_ready,
        own_pods: own.own_pods,
        interfaces: interfaces.collect(),
    }
}

/// Reads a published record. An interface with an unreadable MAC address is skipped, and so is an unreadable subnet:
/// another release may write more than this one understands.
pub(crate) fn record(written: &Written, configuration: Option<u64>) -> MemberRecord {
    let interfaces = written.interfaces.iter().filter_map(|interface| {
        Some(Interface {
            name: InterfaceName::from(interface.name.as_str()),
            mac: interface.mac.parse().ok()?,
            subnets: interface.subnets.iter().filter_map(|subnet| subnet.parse().ok()).collect(),
            carrier: interface.carrier,
            default_route: interface.default_route,
        })
    });
    let (fault, health) = fault_and_health(written);
    MemberRecord {
        interfaces: interfaces.collect(),
        draining: written.draining,
        kube_proxy: kube_proxy(health),
        fault,
        boot: written.boot.as_ref().and_then(|boot| boot.parse().ok()),
        api_server_not_ready: written.api_server_not_ready,
        stays_with_pods: false,
        relays: false,
        own_pods: written.own_pods,
        configuration: configuration.unwrap_or_default(),
        election_rule: written.rule,
        // Only gossip carries them.
        port_macs: [].into(),
    }
}

/// A link as gossip describes it. Unlike the status, gossip carries the node's addresses and not only its subnets.
pub(crate) fn interface(link: &Link) -> Interface {
    Interface {
        name: InterfaceName::from(link.name.as_str()),
        mac: link.mac,
        subnets: link.addresses.clone(),
        carrier: link.carrier,
        default_route: link.default_route,
    }
}

/// With a fault, 0.9.0 writes `Sick` in the record's own `kubeProxy`. That field stands if the fault is of a later release.
fn fault_and_health(written: &Written) -> (Option<NodeFault>, KubeProxyHealth) {
    for known in [NodeFault::Booting, NodeFault::TakenOut] {
        if let Some(fault) = &written.fault
            && fault.reason == reason(known)
        {
            return (Some(known), fault.kube_proxy);
        }
    }
    (None, written.kube_proxy)
}

const fn reason(fault: NodeFault) -> &'static str {
    match fault {
        NodeFault::Booting => "Booting",
        NodeFault::TakenOut => "TakenOut",
    }
}

fn public_health(health: KubeProxy) -> KubeProxyHealth {
    match health {
        KubeProxy::Unknown => KubeProxyHealth::Unknown,
        KubeProxy::Healthy => KubeProxyHealth::Healthy,
        KubeProxy::Unhealthy => KubeProxyHealth::Unhealthy,
    }
}

/// The core's form of a kube-proxy health.
fn kube_proxy(health: KubeProxyHealth) -> KubeProxy {
    match health {
        KubeProxyHealth::Unknown => KubeProxy::Unknown,
        KubeProxyHealth::Healthy => KubeProxy::Healthy,
        KubeProxyHealth::Unhealthy => KubeProxy::Unhealthy,
    }
}

#[cfg(test)]
mod tests;
