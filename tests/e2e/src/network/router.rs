//! Routers on the segment: a host that forwards, with FRR, BIRD or GoBGP on it and a client behind it on request.
//!
//! A lab with routers needs the programs of [`TOOLS`]. Tests verify BGP against the router's own tables. Dropping a
//! router removes it without a message to its peers, like a power cut.

mod bird;
mod daemon;
mod frr;
mod gobgp;
mod kernel;

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;

pub use bird::Bird;
pub use daemon::{Daemon, example, example_with_bfd};
pub use frr::Frr;
pub use gobgp::GoBgp;
pub use kernel::NextHop;

use crate::lab::Lab;
use crate::network::client::Client;
use crate::network::netns::{Netns, set_here};
use crate::network::{self, Host, Plug};
use crate::system::command;
use crate::system::process::Process;
use crate::wait::until;

/// The value for [`crate::lab::LabOptions::tool_sets`].
pub const TOOLS: &[&str] = &["routers"];

/// How long a test waits for a session or a route.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Hashes ports too, so that the connections of one client spread over all next hops.
const MULTIPATH: &[(&str, &str)] =
    &[("net.ipv4.fib_multipath_hash_policy", "1"), ("net.ipv6.fib_multipath_hash_policy", "1")];

/// The IPv4 and the IPv6 range of the clients behind routers.
pub(crate) const CLIENT_RANGES: [&str; 2] = ["10.99.0.0/16", "fd00:99::/32"];

/// Undoes what [`Router::add_client`] has changed in the lab's own namespace.
pub(crate) fn disconnect_clients() -> Result<()> {
    for (family, range) in ["-4", "-6"].into_iter().zip(CLIENT_RANGES) {
        command::run_line(&format!("ip {family} route flush root {range}"))?;
    }
    network::FORWARDING.iter().try_for_each(|(name, _)| set_here(name, "0"))
}

/// A running router.
pub struct Router<'lab, D> {
    /// Its routing daemon.
    pub daemon: D,
    lab: &'lab Lab,
    number: u8,
    monitor: Process,
    // Dropped last, after the programs that run in it.
    chassis: Chassis,
}

/// The namespaces of a router. They are removed on drop, so that another router can use the same number.
struct Chassis {
    host: Host,
    netns: Netns,
    plug: Option<Plug>,
    client: Option<Netns>,
}

impl Drop for Chassis {
    fn drop(&mut self) {
        let client = self.client.take().map_or(Ok(()), Netns::delete);
        if let Err(error) = client.and(self.plug.take().map_or(Ok(()), Plug::remove)) {
            eprintln!("lab: {} was not removed: {error:#}", self.host.name);
        }
    }
}

impl<'lab, D: Daemon> Router<'lab, D> {
    /// Starts the router at 192.168.33.`number` and fd00:33::`number`, with this configuration file for its daemon.
    ///
    /// # Errors
    /// The number is taken or out of range, or the daemon rejects the configuration.
    pub fn start(lab: &'lab Lab, number: u8, configuration: &str) -> Result<Self> {
        let host = Host::router(number)?;
        let plug = Plug::insert(host.clone())?;
        let chassis = Chassis { host, netns: plug.netns().clone(), plug: Some(plug), client: None };
        chassis.netns.set(MULTIPATH)?;
        let monitor = kernel::monitor(lab.site(), &chassis.netns)?;
        let daemon = D::start(lab.site(), &chassis.netns, configuration)?;
        Ok(Self { daemon, lab, number, monitor, chassis })
    }

    /// Kills the daemon, removes its routes from the kernel, and starts it again.
    ///
    /// # Errors
    /// As [`Router::start`].
    pub fn restart(self, configuration: &str) -> Result<Self> {
        drop(self.daemon);
        // FRR's routes refer to next-hop objects, and `ip route flush` fails on those.
        self.chassis.netns.run("ip", &["nexthop", "flush"])?;
        for family in ["-4", "-6"] {
            self.chassis.netns.run("ip", &[family, "route", "flush", "protocol", "bgp"])?;
        }
        Ok(Self { daemon: D::start(self.lab.site(), &self.chassis.netns, configuration)?, ..self })
    }

    /// Its name and addresses.
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.chassis.host
    }

    /// Its network namespace.
    #[must_use]
    pub fn netns(&self) -> &Netns {
        &self.chassis.netns
    }

    /// Adds the client 10.99.`number`.2 and fd00:99:`number`::2, which reaches the segment through this router only.
    /// Nodes reply through their default gateway, the lab's own namespace, which forwards from now on.
    ///
    /// # Errors
    /// The router has a client already.
    pub fn add_client(&mut self) -> Result<Client> {
        let (number, name) = (self.number, format!("behind{}", self.number));
        let netns = Netns::create(&name)?;
        self.chassis.client = Some(netns.clone());
        netns.set(network::KERNEL_SETTINGS)?;
        let (ipv4, ipv6) = (format!("10.99.{number}."), format!("fd00:99:{number}::"));
        let addresses = |device: &str, last: u8| {
            [
                format!("link set {device} up"),
                format!("addr add {ipv4}{last}/24 dev {device}"),
                format!("addr add {ipv6}{last}/64 dev {device} nodad"),
            ]
        };
        let cable = format!("link add inside type veth peer name eth0 netns {name}");
        network::batch(Some(self.netns().name()), [cable].into_iter().chain(addresses("inside", 1)))?;
        let gateways = [format!("route add default via {ipv4}1"), format!("route add default via {ipv6}1")];
        network::batch(Some(&name), addresses("eth0", 2).into_iter().chain(gateways))?;
        network::FORWARDING.iter().try_for_each(|(name, value)| set_here(name, value))?;
        let back = [
            format!("route replace {ipv4}0/24 via {}", self.host().ipv4()),
            format!("route replace {ipv6}/64 via {}", self.host().ipv6()),
        ];
        network::batch(None, back)?;
        Ok(Client::new(netns))
    }

    /// The next hops of the kernel's route to exactly this address or prefix; none if there is no such route.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn next_hops(&self, prefix: &str) -> Result<Vec<NextHop>> {
        kernel::next_hops(self.netns(), prefix)
    }

    /// Waits until the kernel's route to an address or prefix leads to exactly these nodes, in alphabetical order. A
    /// next hop that is not a node appears as its address. An empty list means no route.
    ///
    /// # Errors
    /// The route is different after [`TIMEOUT`]; the error includes the sessions as the speakers report them.
    pub fn wait_route(&self, prefix: &str, nodes: &[&str]) -> Result<()> {
        let what = format!("{} to route {prefix} over {nodes:?}", self.host().name);
        let routed = until(&what, TIMEOUT, || {
            let found = self.names(&self.next_hops(prefix)?);
            ensure!(found == nodes, "it routes over {found:?}");
            Ok(())
        });
        routed.with_context(|| self.speaker_sessions())
    }

    /// Every change of the kernel's route to an address since a moment, with the nodes that it led to afterwards.
    ///
    /// # Errors
    /// The record of changes has ended or cannot be read.
    pub fn route_changes(&self, address: &str, since: Timestamp) -> Result<Vec<(Timestamp, Vec<String>)>> {
        let changes = kernel::changes(&self.monitor, address)?.into_iter().filter(|(at, _)| *at >= since);
        Ok(changes.map(|(at, hops)| (at, self.names(&hops))).collect())
    }

    fn names(&self, hops: &[NextHop]) -> Vec<String> {
        let nodes = self.lab.all_nodes();
        let name = |hop: &NextHop| {
            let node = nodes.iter().find(|node| addresses(node.host()).contains(&hop.address));
            node.map_or_else(|| hop.address.to_string(), |node| node.name().to_owned())
        };
        let mut names: Vec<_> = hops.iter().map(name).collect();
        names.sort();
        names
    }

    fn speaker_sessions(&self) -> String {
        let columns = "custom-columns=NODE:.metadata.name,SESSIONS:.status.bgp.sessions";
        self.lab.kubectl(&["get", "speakers", "-A", "-o", columns]).unwrap_or_else(|error| format!("{error:#}"))
    }
}

fn addresses(host: &Host) -> [IpAddr; 4] {
    [host.ipv4().into(), host.second_ipv4().into(), host.ipv6().into(), host.link_local().into()]
}
