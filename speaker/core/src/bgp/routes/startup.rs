//! Keeps a node that has just booted from attracting traffic before it can forward.
//!
//! A speaker cannot tell a boot from a restart of its container, and the records in the API server predate both. So every
//! speaker waits for kube-proxy and the network plugin once, unless it follows another speaker in a rollout.

use std::time::Instant;

use crate::eligibility::{PROGRAMMING_TIME, Withheld};

/// The taints that Kubernetes and Cilium put on a Node until its network plugin runs.
const NETWORK_TAINTS: [&str; 4] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
    "node.kubernetes.io/network-unavailable",
    "node.cilium.io/agent-not-ready",
];

/// What a starting speaker knows about its node.
#[derive(Debug, Clone, Copy)]
pub struct Signs<'a> {
    /// Whether the local kube-proxy passed its latest health check; `None` before the first.
    pub kube_proxy_answers: Option<bool>,
    /// Whether kube-proxy is healthy on another node. If it is nowhere, the cluster uses a replacement.
    pub kube_proxy_runs_elsewhere: bool,
    /// The keys of this Node's taints.
    pub taints: &'a [String],
    /// Whether another speaker of this node is ready.
    pub has_predecessor: bool,
}

/// Whether this node can forward traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Forwarding {
    /// That is not known yet, so no session may start. A router that kept the routes of a crashed speaker would drop them
    /// at the End-of-RIB marker (RFC 4724 §4.2).
    #[default]
    Unknown,
    /// It cannot, for this reason.
    No(Withheld),
    /// It can.
    Yes,
}

/// The wait of one speaker.
#[derive(Debug, Clone, Copy, Default)]
pub struct Startup {
    forwarding: Forwarding,
    kube_proxy: KubeProxy,
}

/// kube-proxy reports itself healthy before its first sync, so it gets [`PROGRAMMING_TIME`] from its first answer.
#[derive(Debug, Clone, Copy, Default)]
enum KubeProxy {
    #[default]
    Absent,
    Syncing {
        until: Instant,
    },
    Synced,
}

impl Startup {
    /// Takes the latest signs. [`Forwarding::Yes`] is final: later failures are causes to drain.
    pub fn handle_signs(&mut self, signs: &Signs<'_>, now: Instant) -> Forwarding {
        if self.forwarding == Forwarding::Yes || signs.has_predecessor {
            *self = Self { forwarding: Forwarding::Yes, kube_proxy: KubeProxy::Synced };
            return self.forwarding;
        }
        let Some(answers) = signs.kube_proxy_answers else { return self.forwarding };
        self.kube_proxy = match self.kube_proxy {
            _ if !answers => KubeProxy::Absent,
            KubeProxy::Absent => KubeProxy::Syncing { until: now + PROGRAMMING_TIME },
            KubeProxy::Syncing { until } if now < until => KubeProxy::Syncing { until },
            KubeProxy::Syncing { .. } | KubeProxy::Synced => KubeProxy::Synced,
        };
        let lacks_network = signs.taints.iter().any(|key| NETWORK_TAINTS.contains(&key.as_str()));
        self.forwarding = match self.kube_proxy {
            KubeProxy::Absent if signs.kube_proxy_runs_elsewhere => Forwarding::No(Withheld::KubeProxyUnhealthy),
            _ if lacks_network => Forwarding::No(Withheld::NodeNetworkUnavailable),
            KubeProxy::Syncing { .. } => self.forwarding,
            KubeProxy::Absent | KubeProxy::Synced => Forwarding::Yes,
        };
        self.forwarding
    }

    /// The last result of [`Startup::handle_signs`].
    #[must_use]
    pub fn forwarding(&self) -> Forwarding {
        self.forwarding
    }

    /// When to call [`Startup::handle_signs`] again.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if let KubeProxy::Syncing { until } = self.kube_proxy { Some(until) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::epoch;

    const RUNNING: Signs<'_> =
        Signs { kube_proxy_answers: Some(true), kube_proxy_runs_elsewhere: true, taints: &[], has_predecessor: false };
    const REFUSED: Signs<'_> = Signs { kube_proxy_answers: Some(false), ..RUNNING };

    #[test]
    fn booting_node_forwards_once_kube_proxy_has_had_time_to_sync() {
        let (mut startup, boot) = (Startup::default(), epoch());
        let (waiting, started) = (Forwarding::No(Withheld::KubeProxyUnhealthy), boot + PROGRAMMING_TIME * 5);
        assert_eq!(startup.handle_signs(&Signs { kube_proxy_answers: None, ..RUNNING }, boot), Forwarding::Unknown);
        assert_eq!(startup.handle_signs(&REFUSED, boot), waiting);
        assert_eq!(startup.handle_signs(&RUNNING, started), waiting);
        let due = startup.poll_timeout().unwrap();
        assert_eq!((startup.handle_signs(&RUNNING, due), due - started), (Forwarding::Yes, PROGRAMMING_TIME));
        assert_eq!((startup.handle_signs(&REFUSED, due), startup.poll_timeout()), (Forwarding::Yes, None));
    }

    #[test]
    fn speaker_that_finds_kube_proxy_running_waits_without_withdrawing() {
        let (mut startup, now) = (Startup::default(), epoch());
        assert_eq!(startup.handle_signs(&RUNNING, now), Forwarding::Unknown);
        assert_eq!(startup.handle_signs(&RUNNING, now + PROGRAMMING_TIME), Forwarding::Yes);
    }

    #[test]
    fn rollout_and_cluster_without_kube_proxy_do_not_wait() {
        for signs in [Signs { has_predecessor: true, ..REFUSED }, Signs { kube_proxy_runs_elsewhere: false, ..REFUSED }]
        {
            assert_eq!(Startup::default().handle_signs(&signs, epoch()), Forwarding::Yes, "{signs:?}");
        }
    }

    #[test]
    fn node_waits_for_its_network_plugin_with_or_without_kube_proxy() {
        let taints = ["node.cilium.io/agent-not-ready".to_owned()];
        for signs in [RUNNING, Signs { kube_proxy_runs_elsewhere: false, ..REFUSED }] {
            let (mut startup, now) = (Startup::default(), epoch());
            for at in [now, now + PROGRAMMING_TIME] {
                let forwarding = startup.handle_signs(&Signs { taints: &taints, ..signs }, at);
                assert_eq!(forwarding, Forwarding::No(Withheld::NodeNetworkUnavailable));
            }
            assert_eq!(startup.poll_timeout(), None);
            assert_eq!(startup.handle_signs(&signs, now + PROGRAMMING_TIME), Forwarding::Yes);
        }
    }
}
