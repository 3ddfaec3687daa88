//! The conntrack entries that a change of the NAT rules has outdated. NAT sees only the first packet of a flow, so the
//! flow keeps its old translation until its entry is deleted.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use crate::view::Port;

/// The flows to delete once the kernel has the new rules.
#[derive(Debug, Default)]
pub struct StaleFlows {
    /// The pods that have just become avoided, or were replaced after a failure, each with the address and port that
    /// led to it.
    pub(crate) pods: BTreeSet<(IpAddr, Port, SocketAddr)>,
    /// The addresses that have just stopped answering pings.
    pub(crate) pings: BTreeSet<IpAddr>,
}

impl StaleFlows {
    /// Adds the flows of a later change.
    pub fn merge(&mut self, later: Self) {
        self.pods.extend(later.pods);
        self.pings.extend(later.pings);
    }

    /// Whether no conntrack entry is stale.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pods.is_empty() && self.pings.is_empty()
    }

    /// Whether to delete a conntrack entry, so that the client's next packet gets another pod. A TCP connection that has
    /// had a reply stays, because it still works after a false alarm.
    #[must_use]
    pub fn contains(&self, address: IpAddr, port: Port, pod: SocketAddr, has_reply: bool) -> bool {
        (!has_reply || matches!(port, Port::Udp(_))) && self.pods.contains(&(address, port, pod))
    }

    /// Whether to delete the entry of a running ping.
    #[must_use]
    pub fn contains_ping(&self, address: IpAddr) -> bool {
        self.pings.contains(&address)
    }
}
