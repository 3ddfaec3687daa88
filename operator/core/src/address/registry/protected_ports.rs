//! The ports that a Service must not capture on a node's own address.

use crate::address::input::facts::Protocol::{Sctp, Tcp, Udp};
use crate::address::input::facts::{Protocol, ServicePort};
use crate::cluster::{GOSSIP_PORT, METRICS_PORT};
use crds::IPAddressPoolSpec;
use crds::configuration::SpeakerSettings;
use crds::ip_address_pool::{PortProtocol, ProtectedPort};
use std::collections::BTreeMap;

/// Each protected port, with what uses it on a node.
pub(crate) type ProtectedPorts = BTreeMap<ServicePort, &'static str>;

/// The ports that every release has protected, so no holder has them from before.
const ALWAYS: [(Protocol, u16, &str); 7] = [
    (Tcp, 22, "SSH server"),
    (Tcp, 2379, "etcd"),
    (Tcp, 2380, "etcd"),
    (Tcp, 6443, "API server"),
    (Tcp, 9345, "RKE2 supervisor"),
    (Tcp, 10250, "kubelet"),
    (Tcp, 16443, "MicroK8s API server"),
];

/// The other default ports, except those that the stack can change.
const OTHERS: [(Protocol, u16, &str); 9] = [
    (Tcp, 50000, "Talos API"),
    (Tcp, 50001, "Talos certificate service"),
    (Udp, 3784, "BFD sessions"),
    (Udp, 4784, "BFD sessions"),
    (Udp, 4789, "VXLAN tunnel"),
    (Udp, 8472, "VXLAN tunnel"),
    (Udp, 51820, "WireGuard tunnel"),
    (Udp, 51821, "WireGuard tunnel"),
    (Udp, 51871, "WireGuard tunnel"),
];

/// The pool's `protectedPorts`, or else the default ones.
pub(super) fn of_pool(spec: &IPAddressPoolSpec, speakers: &SpeakerSettings) -> ProtectedPorts {
    let ports = speakers.ports.clone().unwrap_or_default();
    let own = [
        (Udp, ports.gossip.unwrap_or(GOSSIP_PORT), "speaker"),
        (Tcp, ports.metrics.unwrap_or(METRICS_PORT), "speaker"),
    ];
    let default = ALWAYS.into_iter().chain(OTHERS).chain(own);
    let default: ProtectedPorts =
        default.map(|(protocol, number, user)| (ServicePort { protocol, number }, user)).collect();
    let Some(listed) = &spec.protected_ports else { return default };
    listed.iter().map(service_port).map(|port| (port, default.get(&port).copied().unwrap_or("listener"))).collect()
}

/// Whether a holder of this port must have gained it while no operator was running, or before a node had the address.
pub(super) fn is_always_released(port: ServicePort) -> bool {
    ALWAYS.iter().any(|(protocol, number, _)| (*protocol, *number) == (port.protocol, port.number))
}

fn service_port(listed: &ProtectedPort) -> ServicePort {
    let protocol = match listed.protocol {
        Some(PortProtocol::Udp) => Udp,
        Some(PortProtocol::Sctp) => Sctp,
        Some(_) | None => Tcp,
    };
    ServicePort { protocol, number: listed.port }
}
