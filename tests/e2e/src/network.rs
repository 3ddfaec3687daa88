//! The segment: a bridge in the lab's own network namespace, and hosts plugged into its ports.
//!
//! | network | IPv4 | IPv6 |
//! |---|---|---|
//! | the segment; the API server's host is `.1`, routers `.2` to `.19`, nodes `.21`, `.22`, …, the client `.100` | 192.168.33.0/24 | fd00:33::/64 |
//! | a second range on the same segment, on nodes `.21`, … and the client `.10` | 10.252.252.0/24 | |
//! | ranges on no interface, which the client treats as on-link | 192.168.32.0/24, 10.8.0.0/24 | fd00:32::/64 |
//! | the network behind router `n` | 10.99.n.0/24 | fd00:99:n::/64 |
//! | pods of node `i` | 10.244.i.0/24 | fd00:10:244:i::/64 |
//! | Services | 10.96.0.0/16 | fd00:10:96::/112 |
//!
//! A host's addresses and MAC derive from its number, so they survive a reboot. Duplicate address detection is off, so
//! a host answers as soon as it is connected.

pub mod client;
pub mod netns;
mod plan;
mod pods;
pub mod responder;
pub mod router;

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

pub use plan::{API_PORT, Host, MAX_NODES, PodRange, ROUTER_NUMBERS, api_address, api_address_v6, api_names, api_url};
pub use pods::{POD_RANGES, PodNetwork};

use crate::system::command;
use netns::{Netns, set_here};

/// The name of the bridge in the lab's root network namespace, where the recorder listens.
pub const BRIDGE: &str = "segment";

/// Creates the bridge with its addresses and the routes to the pods.
///
/// # Errors
/// An `ip` command fails.
pub fn create_segment() -> Result<()> {
    for (name, value) in KERNEL_SETTINGS {
        set_here(name, value)?;
    }
    // A new namespace inherits IPv4 forwarding from the host.
    FORWARDING.iter().try_for_each(|(name, _)| set_here(name, "0"))?;
    // Multicast snooping is off, because it would need a querier. The MAC is fixed, because the bridge would otherwise
    // take one from its ports, and every host would lose the API server whenever a port is added.
    let address = "address 02:33:00:00:00:01";
    command::run_line(&format!(
        "ip link add {BRIDGE} {address} type bridge stp_state 0 forward_delay 0 mcast_snooping 0"
    ))?;
    let lines = ["link set lo up".to_owned(), format!("link set {BRIDGE} up")];
    batch(None, lines.into_iter().chain(plan::bridge_addresses()).chain(plan::pod_routes(None)))
}

/// Kernel settings of every namespace of the lab.
pub(crate) const KERNEL_SETTINGS: &[(&str, &str)] = &[
    ("net.ipv6.conf.all.disable_ipv6", "0"),
    ("net.ipv6.conf.default.disable_ipv6", "0"),
    ("net.ipv6.conf.default.accept_dad", "0"),
    ("net.ipv6.conf.default.accept_ra", "0"),
    // Pod traffic arrives over routes that the reverse path filter does not expect.
    ("net.ipv4.conf.all.rp_filter", "0"),
    ("net.ipv4.conf.default.rp_filter", "0"),
];

/// Additional kernel settings of nodes and routers.
pub(crate) const FORWARDING: &[(&str, &str)] = &[("net.ipv4.ip_forward", "1"), ("net.ipv6.conf.all.forwarding", "1")];

/// A host's connection to the segment: its network namespace and its switch port.
#[derive(Debug)]
pub struct Plug {
    host: Host,
    netns: Netns,
}

impl Plug {
    /// Creates the host's namespace and connects its `eth0` to a switch port.
    ///
    /// # Errors
    /// The name is taken or too long for a port, or an `ip` command fails.
    pub fn insert(host: Host) -> Result<Self> {
        ensure!(host.name.len() <= 10, "the host name {:?} is longer than 10 characters", host.name);
        let netns = Netns::create(&host.name)?;
        netns.set(KERNEL_SETTINGS)?;
        if host.forwards() {
            netns.set(FORWARDING)?;
        }
        let (port, mac) = (host.port(), host.mac());
        batch(
            None,
            [
                format!("link add {port} type veth peer name eth0 address {mac} netns {}", host.name),
                format!("link set {port} master {BRIDGE} up"),
            ],
        )?;
        batch(Some(&host.name), std::iter::once("link set eth0 up".to_owned()).chain(host.settings()))?;
        flush_neighbor(&host)?;
        Ok(Self { host, netns })
    }

    /// See [`Netns::set_cgroup`].
    pub(crate) fn set_cgroup(&mut self, cgroup: &std::path::Path) -> Result<()> {
        self.netns.set_cgroup(cgroup)
    }

    /// Keeps frames for a dead host's MAC address from this one. A network card would drop them, but veth passes them to
    /// Cilium's programs, which would serve them.
    pub(crate) fn drop_unknown_unicast(&self) -> Result<()> {
        command::run_line(&format!("bridge link set dev {} flood off", self.host.port())).map(drop)
    }

    /// Adds routes to the pods of all other nodes, for a pod network that has no agent to do so.
    pub(crate) fn route_to_other_pods(&self) -> Result<()> {
        batch(Some(&self.host.name), plan::pod_routes(self.host.pods()))
    }

    /// The host's addresses and names.
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// The host's network namespace.
    #[must_use]
    pub fn netns(&self) -> &Netns {
        &self.netns
    }

    /// Blocks the switch port. The host's link stays up, as if the switch had lost its uplink.
    ///
    /// # Errors
    /// `bridge` fails.
    pub fn block(&self) -> Result<()> {
        command::run_line(&format!("bridge link set dev {} state 0", self.host.port())).map(drop)
    }

    /// Unblocks the switch port.
    ///
    /// # Errors
    /// `bridge` fails.
    pub fn unblock(&self) -> Result<()> {
        command::run_line(&format!("bridge link set dev {} state 3", self.host.port())).map(drop)
    }

    /// Takes the switch port down, so that no further frame from the host reaches the segment.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn cut(&self) -> Result<()> {
        command::run_line(&format!("ip link set {} down", self.host.port())).map(drop)
    }

    /// Removes port, link and namespace.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn remove(self) -> Result<()> {
        command::run_line(&format!("ip link delete {}", self.host.port()))?;
        self.netns.delete()
    }
}

/// Flushes the root namespace's neighbor entries for an earlier host with the same addresses.
fn flush_neighbor(host: &Host) -> Result<()> {
    let flush = |address: String| command::run_line(&format!("ip neigh flush to {address} dev {BRIDGE}"));
    flush(host.ipv4().to_string())?;
    flush(host.ipv6().to_string()).map(drop)
}

/// Runs `ip` commands as a batch, in `netns` or in the lab's root namespace.
pub(crate) fn batch(netns: Option<&str>, lines: impl IntoIterator<Item = String>) -> Result<()> {
    let text: String = lines.into_iter().map(|line| line + "\n").collect();
    let mut command = Command::new("ip");
    if let Some(netns) = netns {
        command.args(["-n", netns]);
    }
    command.args(["-batch", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().context("start ip")?;
    // The pipe is dropped, and so closed, at the end of this statement.
    child.stdin.take().context("the input of ip")?.write_all(text.as_bytes()).context("write to ip")?;
    let output = child.wait_with_output().context("wait for ip")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`ip -batch` on {}: {stderr}\n{text}", netns.unwrap_or("the lab"));
    Ok(())
}
