//! A member: the speaker of one node, with its liveness, its availability and the record that it publishes.

use std::collections::BTreeSet;
use std::sync::Arc;

use ipnet::IpNet;
use resolved::OwnPods;

use super::availability::Availability;
use super::boot::Boot;
use super::names::{InterfaceName, SegmentId};
use crate::mac::Mac;

/// The version of the election rule, which both formats of the record require.
pub const ELECTION_RULE: u32 = 2;

/// One row of the member table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Whether the speaker is alive.
    pub liveness: Liveness,
    /// Whether the election prefers other nodes, and why.
    pub availability: Availability,
    /// The speaker's description of its node; `None` until it has published one.
    pub record: Option<Arc<MemberRecord>>,
}

impl Member {
    /// The MAC addresses in its record.
    pub(crate) fn macs(&self) -> impl Iterator<Item = Mac> {
        self.record.iter().flat_map(|record| record.macs())
    }
}

/// The state of a member, according to the membership protocol or to the readiness of its pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Liveness {
    /// The member has never been seen alive. It need not be dead: a firewall may block the membership port.
    Unreachable,
    /// The member is alive.
    Alive {
        /// The segments on which it was declared dead, or on which this node hears no member at all.
        cut: BTreeSet<SegmentId>,
    },
    /// The member is silent, but this node hears no other member that could confirm its death. A node probes before it
    /// takes an address of a lost member.
    Lost,
    /// The member was declared dead, has left, or has been out of reach for seconds.
    Dead,
}

impl Liveness {
    /// Alive on every segment.
    pub const ALIVE: Self = Self::Alive { cut: BTreeSet::new() };

    /// Whether the member takes part in the election.
    #[must_use]
    pub fn counts(&self) -> bool {
        matches!(self, Self::Alive { .. })
    }

    /// Combines the two sources: the state of the pod decides only if membership has never reached the member.
    #[must_use]
    pub fn or_pod(self, pod: Self) -> Self {
        if self == Self::Unreachable { pod } else { self }
    }
}

/// A speaker's description of its own node. Every reader gets the same record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberRecord {
    /// The interfaces that could answer: up, broadcast, with ARP, and not a port of a bond or bridge.
    pub interfaces: Vec<Interface>,
    /// The published form of the node's own [`Availability`]: it asks the others to take all of its addresses. The flag
    /// carries no cause. The election reads [`Member::availability`] instead.
    pub draining: bool,
    /// Whether it keeps an address whose pods are all on the node, although it drains. Only gossip carries this flag.
    pub stays_with_pods: bool,
    /// Whether its relay has passed the self-test, in a cluster where a segment can visit every node. Only gossip
    /// carries this flag.
    pub relays: bool,
    /// The health of its kube-proxy.
    pub kube_proxy: KubeProxy,
    /// Why the node may not forward, whatever its kube-proxy does.
    pub fault: Option<NodeFault>,
    /// The node's boot. It is unknown if the record is of an earlier speaker.
    pub boot: Option<Boot>,
    /// Whether the API server on this node fails its readiness check.
    pub api_server_not_ready: bool,
    /// The extent of the fault, while `fastFailover.paths` has taken the node out.
    pub own_pods: Option<OwnPods>,
    /// The number of its active configuration.
    pub configuration: u64,
    /// The election rule that it implements ([`ELECTION_RULE`]).
    pub election_rule: u32,
    /// The MAC addresses of its bonds' ports that no interface has. A bond in the mode balance-tlb sends frames from them,
    /// and one in balance-alb also writes them into ARP replies.
    pub port_macs: BTreeSet<Mac>,
}

impl MemberRecord {
    /// Why the node may not forward; `None` if its record shows no fault.
    pub fn broken_by(&self) -> Option<Cause> {
        match (self.kube_proxy, self.fault) {
            (_, Some(NodeFault::TakenOut)) => Some(Cause::NotForwarding),
            (KubeProxy::Unhealthy, _) => Some(Cause::ServiceProxy),
            (_, Some(NodeFault::Booting)) => Some(Cause::Network),
            (KubeProxy::Healthy | KubeProxy::Unknown, None) => None,
        }
    }

    /// All MAC addresses that identify the node.
    pub(crate) fn macs(&self) -> impl Iterator<Item = Mac> {
        self.macs_of(|_| true)
    }

    /// The MAC addresses that the frames of the selected interfaces may carry. Any of them may be on top of a bond.
    pub(crate) fn macs_of(&self, is_selected: impl Fn(&Interface) -> bool) -> impl Iterator<Item = Mac> {
        let ports = self.interfaces.iter().any(&is_selected).then_some(&self.port_macs).into_iter().flatten();
        self.interfaces.iter().filter(move |it| is_selected(it)).map(|it| it.mac).chain(ports.copied())
    }
}

/// An interface in a [`MemberRecord`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interface {
    /// Its name.
    pub name: InterfaceName,
    /// Its MAC address.
    pub mac: Mac,
    /// Its addresses with their prefix lengths; one per subnet is enough. Truncate them to compare subnets.
    pub subnets: Vec<IpNet>,
    /// Whether the link is up.
    pub carrier: bool,
    /// Whether a default route leaves through it.
    pub default_route: bool,
}

impl Interface {
    pub(crate) fn for_paths(&self) -> resolved::paths::Interface<'_> {
        let Self { ref name, ref subnets, carrier, default_route, .. } = *self;
        resolved::paths::Interface { name: name.as_str(), subnets, carrier, default_route }
    }
}

/// Why a node is unfit. If several apply, the first one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    /// The Node asks to be drained.
    #[error("it is drained")]
    Draining,
    /// Its service proxy has failed, or has not started.
    #[error("its service proxy is unhealthy or has not started")]
    ServiceProxy,
    /// Its network plugin has failed or has not started, or the EndpointSlices predate its boot.
    #[error("its network plugin or its pods have not started, or its condition NetworkUnavailable is True")]
    Network,
    /// The operator has taken it out, on the evidence of other nodes' probes.
    #[error("Services failed through it, so it is taken out by fastFailover.paths until it has forwarded for a while")]
    NotForwarding,
    /// Its service proxy has stopped answering, so its rules no longer follow the pods.
    #[error("its service proxy hangs, and answers no health check")]
    ServiceProxyHangs,
}

/// A fault that does not lie in a node's service proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeFault {
    /// Its network plugin or its pods have not started.
    Booting,
    /// `fastFailover.paths` has taken it out.
    TakenOut,
}

/// The health of a node's kube-proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum KubeProxy {
    /// Its `healthz` has never answered, as is usual with a kube-proxy replacement.
    #[default]
    Unknown,
    /// Its `healthz` answers 200.
    Healthy,
    /// It fails, hangs or has not started: see [`crate::fitness`].
    Unhealthy,
}
