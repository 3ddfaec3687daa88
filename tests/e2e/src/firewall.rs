//! A host that loses what is sent to it or to one port, all or some: rules of nftables in its own network namespace.
//!
//! Invariant: what is dropped is heard again when the value is dropped.

use anyhow::Result;

use crate::netns::Netns;

/// Which way datagrams get lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// The host hears nothing.
    In,
    /// Nobody hears the host.
    Out,
}

/// Rules in force.
#[derive(Debug)]
pub struct Firewall {
    netns: Netns,
    /// Of their table.
    family: &'static str,
}

impl Firewall {
    /// Drops all datagrams to a port.
    ///
    /// # Errors
    /// There is no `nft`, or the host has such rules already.
    pub fn drop_datagrams(netns: &Netns, way: Way, port: u16) -> Result<Self> {
        Self::lose_datagrams(netns, (way, port), 100)
    }

    /// Drops all datagrams to a port, in both directions.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn isolate_udp_port(netns: &Netns, port: u16) -> Result<Self> {
        let datagrams = format!("udp dport {port}");
        Self::raise(netns, &[("input", &datagrams), ("output", &datagrams)], "drop")
    }

    /// Drops so many of a hundred datagrams to a port, each by chance.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn lose_datagrams(netns: &Netns, (way, port): (Way, u16), percent: u8) -> Result<Self> {
        let hook = match way {
            Way::In => "input",
            Way::Out => "output",
        };
        let kept = 100 - percent.min(100);
        Self::raise(netns, &[(hook, &format!("udp dport {port} numgen random mod 100 >= {kept}"))], "drop")
    }

    /// Drops all that the host and a TCP port say to each other: connections stay open and hear nothing more.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn drop_segments(netns: &Netns, port: u16) -> Result<Self> {
        Self::raise(netns, &[("output", &format!("tcp dport {port}")), ("input", &format!("tcp sport {port}"))], "drop")
    }

    /// Resets the host's own connections to a TCP port, as if nothing listened there.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn refuse_connections(netns: &Netns, port: u16) -> Result<Self> {
        Self::raise(netns, &[("input", &format!("iif lo tcp dport {port}"))], "reject with tcp reset")
    }

    /// Drops all TCP segments for a port of the host, as a firewall without a rule for that port does.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn close_port(netns: &Netns, port: u16) -> Result<Self> {
        Self::raise(netns, &[("input", &format!("tcp dport {port}"))], "drop")
    }

    /// Drops every frame that comes in by an interface, ARP too.
    ///
    /// # Errors
    /// As [`Firewall::drop_datagrams`].
    pub fn drop_frames(netns: &Netns, interface: &str) -> Result<Self> {
        let hook = format!("type filter hook ingress device {interface} priority 0; policy drop;");
        netns.run("nft", &[&format!("create table netdev lossy; add chain netdev lossy ingress {{ {hook} }}")])?;
        Ok(Self { netns: netns.clone(), family: "netdev" })
    }

    fn raise(netns: &Netns, matches: &[(&str, &str)], verdict: &str) -> Result<Self> {
        let mut rules = "create table inet lossy".to_owned();
        for (hook, matched) in matches {
            rules += &format!(
                "; add chain inet lossy {hook} {{ type filter hook {hook} priority 0; }}; \
                 add rule inet lossy {hook} {matched} {verdict}"
            );
        }
        netns.run("nft", &[&rules])?;
        Ok(Self { netns: netns.clone(), family: "inet" })
    }
}

impl Drop for Firewall {
    fn drop(&mut self) {
        // A host without power has no rules any more.
        let _gone = self.netns.run("nft", &[&format!("delete table {} lossy", self.family)]);
    }
}
