//! Drops some or all of a host's traffic with nftables rules in its network namespace.
//!
//! Dropping the [`Firewall`] removes the rules.

use anyhow::Result;

use super::status;
use crate::network::netns::Netns;

/// The direction in which datagrams are dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// Datagrams that the host receives.
    In,
    /// Datagrams that the host sends.
    Out,
}

/// A set of active rules.
#[derive(Debug)]
pub struct Firewall {
    netns: Netns,
    /// The address family of the nftables table.
    family: &'static str,
}

impl Firewall {
    /// Drops all datagrams to a port.
    ///
    /// # Errors
    /// `nft` is missing, or the host already has such rules.
    pub fn drop_datagrams(netns: &Netns, direction: Direction, port: u16) -> Result<Self> {
        Self::lose_datagrams(netns, (direction, port), 100)
    }

    /// Drops all datagrams to a port, in both directions.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn isolate_udp_port(netns: &Netns, port: u16) -> Result<Self> {
        let datagrams = format!("udp dport {port}");
        Self::install(netns, &[("input", &datagrams), ("output", &datagrams)], "drop")
    }

    /// Drops a random `percent` of the datagrams to a port.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn lose_datagrams(netns: &Netns, (direction, port): (Direction, u16), percent: u8) -> Result<Self> {
        let hook = match direction {
            Direction::In => "input",
            Direction::Out => "output",
        };
        let kept = 100 - percent.min(100);
        Self::install(netns, &[(hook, &format!("udp dport {port} numgen random mod 100 >= {kept}"))], "drop")
    }

    /// Drops all segments between the host and a remote TCP port. Connections stay open but receive nothing.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn drop_segments(netns: &Netns, port: u16) -> Result<Self> {
        Self::install(
            netns,
            &[("output", &format!("tcp dport {port}")), ("input", &format!("tcp sport {port}"))],
            "drop",
        )
    }

    /// Resets the host's own connections to a TCP port, as if nothing listened there.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn refuse_connections(netns: &Netns, port: u16) -> Result<Self> {
        Self::install(netns, &[("input", &format!("iif lo tcp dport {port}"))], "reject with tcp reset")
    }

    /// Drops all TCP segments for a port of the host, as a firewall without a rule for that port does.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn close_port(netns: &Netns, port: u16) -> Result<Self> {
        Self::install(netns, &[("input", &format!("tcp dport {port}"))], "drop")
    }

    /// Drops every frame that arrives on an interface, including ARP.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn drop_frames(netns: &Netns, interface: &str) -> Result<Self> {
        let hook = format!("type filter hook ingress device {interface} priority 0; policy drop;");
        netns.run("nft", &[&format!("create table netdev lossy; add chain netdev lossy ingress {{ {hook} }}")])?;
        Ok(Self::installed(netns, "netdev"))
    }

    /// Drops the outgoing TCP segments that are neither new, established nor related, as a hardened host does.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn drop_untracked_segments(netns: &Netns) -> Result<Self> {
        Self::install(netns, &[("output", "meta l4proto tcp ct state invalid,untracked")], "drop")
    }

    fn install(netns: &Netns, matches: &[(&str, &str)], action: &str) -> Result<Self> {
        let mut rules = "create table inet lossy".to_owned();
        for (hook, matched) in matches {
            rules += &format!(
                "; add chain inet lossy {hook} {{ type filter hook {hook} priority 0; }}; \
                 add rule inet lossy {hook} {matched} {action}"
            );
        }
        netns.run("nft", &[&rules])?;
        Ok(Self::installed(netns, "inet"))
    }

    fn installed(netns: &Netns, family: &'static str) -> Self {
        status::injected(format!("a firewall on {}", netns.name()));
        Self { netns: netns.clone(), family }
    }
}

impl Drop for Firewall {
    fn drop(&mut self) {
        status::before_repair();
        // This fails if the host was powered off, which has already removed the rules.
        let _gone = self.netns.run("nft", &[&format!("delete table {} lossy", self.family)]);
        status::repaired(format!("a firewall on {}", self.netns.name()));
    }
}
