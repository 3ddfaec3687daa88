//! Finds out whether the EndpointSlices still list the pods that this node had before its boot.
//!
//! Pods get new addresses in a boot. If the node ran the only controller manager, nothing marked the old ones as not
//! ready, and the speaker starts before that manager has its Lease again. kube-proxy meanwhile forwards to the old
//! addresses. No network policy keeps a node from its own pods, so an address without any open port has no pod, or
//! belongs to another one.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use crate::bgp::Family;
use crate::eligibility::PROGRAMMING_TIME;
use crate::nodes::failures::BOOT_TIME;
use crate::view::{NodeName, Port, Services};

/// The addresses of pods, each with its ports.
pub type PodPorts = BTreeMap<IpAddr, BTreeSet<u16>>;

/// The checks end for good with the first one that finds every pod, and at the latest `by` the given time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OwnEndpoints {
    Unchecked {
        by: Instant,
    },
    Stale {
        by: Instant,
    },
    /// The slices are right, and the service proxy has yet to follow.
    Syncing {
        until: Instant,
    },
    Current,
}

impl OwnEndpoints {
    pub(super) fn new(now: Instant) -> Self {
        Self::Unchecked { by: now + BOOT_TIME }
    }

    pub(super) fn handle_check(&mut self, all_exist: bool, now: Instant) {
        *self = match *self {
            Self::Unchecked { by } | Self::Stale { by } if !all_exist && now < by => Self::Stale { by },
            Self::Stale { .. } => Self::Syncing { until: now + PROGRAMMING_TIME },
            Self::Syncing { until } if now < until => *self,
            Self::Unchecked { .. } | Self::Syncing { .. } | Self::Current => Self::Current,
        };
    }

    pub(super) fn are_stale(self) -> bool {
        matches!(self, Self::Stale { .. } | Self::Syncing { .. })
    }
}

/// The ready pods on this node of the Services with a probed TCP port. One family shows whether a pod exists, and that
/// is IPv4 where a Service has both, because many applications listen only there.
pub(super) fn pods(services: &Services, node: &NodeName) -> PodPorts {
    let mut pods = PodPorts::new();
    for service in services.iter().filter(|it| it.probing.ports.iter().any(|port| matches!(port, Port::Tcp(_)))) {
        let family = service.addresses.iter().min().copied().map(Family::of);
        for slice in &service.backends.slices {
            let own = slice.pods.iter().filter(|(_, on)| on.as_ref() == Some(node));
            for (pod, _) in own.filter(|(pod, _)| Some(Family::of(*pod)) == family) {
                slice.ports.iter().for_each(|(_, port)| _ = pods.entry(*pod).or_default().insert(*port));
            }
        }
    }
    pods
}
