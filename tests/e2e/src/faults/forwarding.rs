//! Faults after which a node forwards nothing, although its kubelet and its speaker look healthy.

use anyhow::Result;
use nix::sys::signal::Signal;

use crate::lab::Lab;

/// One way to stop a node's forwarding. Each also cuts the node's pods off from the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForwardingFault {
    /// A firewall drops all forwarded packets.
    Firewall,
    /// `net.ipv4.ip_forward` is 0.
    TurnedOff,
    /// kube-proxy's rules are gone, including those of the API server's ClusterIP.
    RulesFlushed,
    /// The same while kube-proxy runs, and reports that it is healthy. The fault ends early if a Service changes.
    FirewallReloaded,
}

impl ForwardingFault {
    /// Every fault that lasts until its repair.
    pub const ALL: [Self; 3] = [Self::Firewall, Self::TurnedOff, Self::RulesFlushed];

    /// Starts the fault.
    ///
    /// # Errors
    /// The node is powered off, or runs no kube-proxy.
    pub fn inject(self, lab: &Lab, node: &str) -> Result<()> {
        const FIREWALL: &str = "table inet closed { chain f { type filter hook forward priority 0; policy drop; }; }";
        let node = lab.node(node)?;
        match self {
            Self::Firewall => node.netns()?.run("nft", &[FIREWALL]).map(drop),
            Self::TurnedOff => node.netns()?.set(&[("net.ipv4.ip_forward", "0")]),
            Self::RulesFlushed => {
                // kube-proxy would restore its rules when any Service changes.
                lab.signal_on(&node, "kube-proxy", Signal::SIGSTOP)?;
                Self::FirewallReloaded.inject(lab, node.name())
            }
            Self::FirewallReloaded => {
                // With a neighbor entry for an address's previous owner, the node would pass its clients on to that node.
                node.netns()?.run("ip", &["neighbor", "flush", "dev", "eth0"])?;
                node.netns()?.run("nft", &["flush ruleset"]).map(drop)
            }
        }
    }

    /// Ends the fault. A new kube-proxy needs some seconds to write its rules.
    ///
    /// # Errors
    /// As [`ForwardingFault::inject`].
    pub fn repair(self, lab: &Lab, node: &str) -> Result<()> {
        let node = lab.node(node)?;
        match self {
            Self::Firewall => node.netns()?.run("nft", &["delete table inet closed"]).map(drop),
            Self::TurnedOff => node.netns()?.set(&[("net.ipv4.ip_forward", "1")]),
            Self::RulesFlushed | Self::FirewallReloaded => lab.signal_on(&node, "kube-proxy", Signal::SIGKILL),
        }
    }
}
