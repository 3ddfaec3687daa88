//! Decides whether this node should carry addresses. Layer 2, BGP and the probes all follow this one [`Verdict`].
//!
//! A node is fit, or unfit with a [`Cause`]. An unfit node is the last resort: it keeps what no other node can take.
//! Membership is no input, so a lost heartbeat withdraws no route.
//!
//! | state | meaning | verdict | next |
//! |---|---|---|---|
//! | `Unchecked` | the speaker has just started | none | any, with the first check |
//! | `Absent` | no service proxy answers | unfit if one is healthy on another node | `Syncing` |
//! | `Syncing` | the proxy answers, which it does before its first sync | stays as it was | `Working` after 2 s |
//! | `Working` | the proxy has its rules | fit | `Restarting` |
//! | `Restarting` | the proxy fails its checks, and its rules stay in the kernel | fit | `Working`; after 30 s, `Absent`, `Hung` or `Failing` |
//! | `Hung` | the proxy accepts connections, but does not answer | unfit | `Syncing` |
//! | `Failing` | the proxy answers 503 | unfit | `Working` |
//!
//! The first speaker after a boot also waits once for the network plugin, and for its own endpoints. A later one starts
//! from what its predecessor has published: see [`Start`].
//!
//! Nothing is announced before the first verdict. A router that kept the routes of a crashed speaker would otherwise drop
//! them at the End-of-RIB marker (RFC 4724 §4.2).

use std::time::{Duration, Instant};

use crate::eligibility::{Arriving, PROGRAMMING_TIME, Withheld};
pub use crate::view::Cause;
use crate::view::{Boot, KubeProxy, MemberRecord, NodeFault, NodeName, Services};

mod own_endpoints;

use own_endpoints::OwnEndpoints;
pub use own_endpoints::{ListedPod, ListedPods, PodAnswer};

/// How long a restart of k3s, of kube-proxy or of Cilium's agent may take. Moving the addresses would reset their
/// connections, while a stopped proxy only delays the changes of Services.
const RESTART_TIME: Duration = Duration::from_secs(30);
/// The taints that Kubernetes and Cilium put on a Node until its network plugin runs.
const NETWORK_TAINTS: [&str; 4] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
    "node.kubernetes.io/network-unavailable",
    "node.cilium.io/agent-not-ready",
];
/// A node that shows no trace of Cilium for this long is not meant to run it, although other nodes do.
const AGENT_TIMEOUT: Duration = Duration::from_secs(300);

/// The longest wait for the EndpointSlices to follow a boot. The node's kubelet may first have to start the only API
/// server.
pub(crate) const BOOT_TIME: Duration = Duration::from_secs(120);

/// What has happened to this node since its last speaker published a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Start {
    /// Only the speaker has been replaced, or has crashed.
    #[default]
    Restart,
    /// The node has booted.
    Boot,
    /// The node has had no speaker before.
    First,
}

impl Start {
    /// `published` is this node's record in the API server, or in the state file. A predecessor that still runs proves
    /// the same boot.
    #[must_use]
    pub fn of(published: Option<&MemberRecord>, boot: Boot, has_predecessor: bool) -> Self {
        match published {
            Some(record) if record.fault == Some(NodeFault::Booting) => Self::Boot,
            _ if has_predecessor => Self::Restart,
            Some(record) if record.boot == Some(boot) => Self::Restart,
            Some(_) => Self::Boot,
            None => Self::First,
        }
    }
}

/// The result of all health checks. Layer 2 and BGP always act on the same one.
#[derive(Debug, Default, PartialEq)]
pub struct Assessment {
    /// The fitness of this node.
    pub verdict: Verdict,
    /// How this speaker has started.
    pub start: Start,
    /// Whether the node has yet to forward for the first time since its boot.
    pub is_starting: bool,
    /// See [`crate::view::View::runs_kube_proxy`].
    pub runs_kube_proxy: bool,
    /// See [`crate::eligibility::Arrivals::nodes`].
    pub arriving: Arriving,
    /// See [`crate::eligibility::Arrivals::nodes_for_routes`].
    pub arriving_for_routes: Arriving,
    /// See [`crate::eligibility::Arrivals::departing`].
    pub departing: Arriving,
    /// See [`crate::eligibility::Arrivals::departing_for_routes`].
    pub departing_for_routes: Arriving,
    /// Whether this speaker has just started, and its service proxy may not know all `Local` endpoints of this node. The
    /// other nodes may have seen those appear, and an owner then keeps its address until they are programmed.
    pub has_unconfirmed_endpoints: bool,
}

impl Cause {
    /// The reason for which the node withholds its addresses.
    #[must_use]
    pub const fn reason(self) -> Withheld {
        match self {
            Self::Draining => Withheld::Draining,
            Self::ServiceProxy | Self::ServiceProxyHangs => Withheld::KubeProxyUnhealthy,
            Self::Network => Withheld::NodeNetworkUnavailable,
            Self::NotForwarding => Withheld::NodeNotForwarding,
        }
    }
}

/// The fitness of this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Why the node is unfit; `None` if it is fit.
    pub cause: Option<Cause>,
    /// The health of its kube-proxy.
    pub kube_proxy: KubeProxy,
    /// Any other fault that the other nodes learn only from its record.
    pub fault: Option<NodeFault>,
}

/// The answer of a service proxy's health port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Status 200.
    Good,
    /// Status 503.
    Bad,
    /// The connection was refused.
    Refused,
    /// There was no response in time.
    Timeout,
    /// Any other outcome.
    Unclear,
}

/// The ports of Cilium's node health checks. An agent and its Node are ready many seconds before they forward, and only
/// this port opens afterwards. The checks can be off, so a closed port counts only if it is open on another node.
#[derive(Debug, Clone, Copy, Default)]
pub struct AgentPorts {
    /// This node's port refuses connections.
    pub is_closed: bool,
    /// Whether another node has it open; `None` if none has answered.
    pub is_open_elsewhere: Option<bool>,
    /// This node has Cilium's interface.
    pub has_interface: bool,
}

/// What the API server shows.
#[derive(Debug, Clone, Copy, Default)]
pub struct Signals<'a> {
    /// This Node asks to be drained.
    pub is_drained: bool,
    /// `fastFailover.paths` has taken this node out.
    pub is_taken_out: bool,
    /// See [`crate::view::Node::network_unavailable`].
    pub network_unavailable: bool,
    /// The keys of this Node's taints.
    pub taints: &'a [String],
    /// kube-proxy is healthy on another node. If it is nowhere, the cluster uses a replacement, or all nodes are alike.
    pub proxy_runs_elsewhere: bool,
    /// The health in this node's record, after a [`Start::Restart`].
    pub predecessor: Option<KubeProxy>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Unchecked,
    Absent,
    Syncing { until: Instant },
    Working,
    Restarting { since: Instant },
    Failing,
    Hung,
}

/// The machine behind the [`Verdict`]. Its waits end for good, because a plugin's rules stay when it restarts.
#[derive(Debug)]
pub struct Fitness {
    state: State,
    /// The [`AGENT_TIMEOUT`] of the wait for Cilium, while that wait lasts.
    agent_by: Option<Instant>,
    is_agent_loading: bool,
    awaits_taints: bool,
    own_endpoints: OwnEndpoints,
    /// Whether the service proxy has been healthy since the boot.
    has_worked: bool,
    has_verdict: bool,
}

impl Fitness {
    /// The machine of a speaker that has just started. Only one with node rules knows the addresses of pods.
    #[must_use]
    pub fn new(start: Start, knows_pods: bool, now: Instant) -> Self {
        let checks_pods = start == Start::Boot && knows_pods;
        let agent_by = Some(now + AGENT_TIMEOUT);
        Self {
            state: State::Unchecked,
            agent_by,
            is_agent_loading: false,
            awaits_taints: true,
            own_endpoints: if checks_pods { OwnEndpoints::Unchecked } else { OwnEndpoints::Current },
            has_worked: start == Start::Restart,
            has_verdict: false,
        }
    }

    /// Takes a check of this node, which is due once a second. `ports` count only while [`Fitness::awaits_agent`].
    pub fn handle_check(&mut self, check: Check, ports: AgentPorts, now: Instant) {
        self.state = match (self.state, check) {
            (State::Unchecked | State::Absent | State::Hung, Check::Good) => {
                State::Syncing { until: now + PROGRAMMING_TIME }
            }
            (State::Working | State::Restarting { .. } | State::Failing, Check::Good) => State::Working,
            (State::Syncing { .. }, Check::Good)
            | (State::Working, Check::Unclear)
            | (State::Failing | State::Hung, Check::Timeout | Check::Unclear) => self.state,
            // Cilium's agent answers 503 while it starts, and while the API server does.
            (State::Working, Check::Bad | Check::Refused | Check::Timeout) => State::Restarting { since: now },
            (State::Restarting { since }, _) if now < since + RESTART_TIME => self.state,
            (State::Restarting { .. }, Check::Timeout) => State::Hung,
            (_, Check::Bad) => State::Failing,
            (_, Check::Refused | Check::Timeout | Check::Unclear) => State::Absent,
        };

        let is_late = ports.is_open_elsewhere.unwrap_or(self.is_agent_loading);
        // After a power cut of the whole cluster, no node has opened its port yet.
        let may_come = is_late || ports.has_interface || self.state == State::Absent;
        self.agent_by.take_if(|by| !ports.is_closed || !may_come || (*by <= now && !(is_late && ports.has_interface)));
        self.is_agent_loading = is_late && self.agent_by.is_some();
    }

    /// The pods to connect to in the next check; `None` once that is no longer needed.
    #[must_use]
    pub fn pods_to_check(&self, services: &Services, node: &NodeName) -> Option<ListedPods> {
        (self.own_endpoints != OwnEndpoints::Current).then(|| own_endpoints::pods(services, node))
    }

    /// Takes whether each of those pods exists.
    pub fn handle_pods(&mut self, all_exist: bool, now: Instant) {
        self.own_endpoints.handle_check(all_exist, now);
    }

    /// Returns the verdict, once there is one. Call it after each check, and at [`Fitness::poll_timeout`].
    pub fn handle_signals(&mut self, signals: &Signals<'_>, now: Instant) -> Option<Verdict> {
        let inherited = signals.predecessor.filter(|it| !self.has_verdict && *it != KubeProxy::Unhealthy);
        // A wait helps only if another node can serve meanwhile.
        let may_wait = signals.proxy_runs_elsewhere && inherited.is_none();
        match self.state {
            _ if inherited == Some(KubeProxy::Healthy) => self.state = State::Working,
            State::Syncing { until } if until <= now || !may_wait => self.state = State::Working,
            State::Unchecked | State::Syncing { .. } if !self.has_verdict => return None,
            State::Unchecked
            | State::Absent
            | State::Syncing { .. }
            | State::Working
            | State::Restarting { .. }
            | State::Failing
            | State::Hung => {}
        }
        let is_tainted = signals.taints.iter().any(|key| NETWORK_TAINTS.contains(&key.as_str()));
        self.awaits_taints &= is_tainted;
        if inherited.is_some() {
            (self.awaits_taints, self.agent_by, self.is_agent_loading) = (false, None, false);
        }
        self.has_verdict = true;
        let verdict = self.verdict(signals);
        self.has_worked |= verdict.kube_proxy == KubeProxy::Healthy;
        Some(verdict)
    }

    /// See [`Assessment::is_starting`]. A node without a service proxy counts as fit until another node has one.
    #[must_use]
    pub fn is_starting(&self, verdict: Verdict) -> bool {
        self.is_booting() || (verdict.kube_proxy == KubeProxy::Unhealthy && !self.has_worked)
    }

    /// When the verdict changes without new input.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if let State::Syncing { until } = self.state { Some(until) } else { None }
    }

    /// Whether the wait for Cilium still lasts.
    #[must_use]
    pub fn awaits_agent(&self) -> bool {
        self.agent_by.is_some()
    }

    fn is_booting(&self) -> bool {
        self.awaits_taints || self.own_endpoints.are_stale()
    }

    fn verdict(&self, signals: &Signals<'_>) -> Verdict {
        let proxy = match self.state {
            _ if self.is_agent_loading => KubeProxy::Unhealthy,
            State::Working | State::Restarting { .. } => KubeProxy::Healthy,
            State::Absent if !signals.proxy_runs_elsewhere => KubeProxy::Unknown,
            State::Unchecked | State::Absent | State::Syncing { .. } | State::Failing | State::Hung => {
                KubeProxy::Unhealthy
            }
        };
        let is_booting = self.is_booting();
        let causes = [
            (signals.is_drained, Cause::Draining),
            (proxy == KubeProxy::Unhealthy && self.state != State::Hung, Cause::ServiceProxy),
            (signals.network_unavailable || is_booting, Cause::Network),
            (signals.is_taken_out, Cause::NotForwarding),
            (self.state == State::Hung, Cause::ServiceProxyHangs),
        ];
        let cause = causes.into_iter().find_map(|(applies, cause)| applies.then_some(cause));

        let fault = if is_booting {
            Some(NodeFault::Booting)
        } else {
            (cause == Some(Cause::NotForwarding)).then_some(NodeFault::TakenOut)
        };
        Verdict { cause, kube_proxy: proxy, fault }
    }
}

#[cfg(test)]
mod tests;
