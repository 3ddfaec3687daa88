//! The routing table of a router's kernel, and the record of its changes, as `ip` prints them.

use std::net::IpAddr;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;

use super::daemon;
use crate::network::netns::Netns;
use crate::system::process::Process;
use crate::system::site::Site;

/// One next hop of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextHop {
    /// The gateway.
    pub address: IpAddr,
    /// Its share of the connections, relative to the other next hops.
    pub weight: u32,
}

pub(super) fn next_hops(netns: &Netns, prefix: &str) -> Result<Vec<NextHop>> {
    let family = if prefix.contains(':') { "-6" } else { "-4" };
    Ok(parse_next_hops(&netns.run("ip", &[family, "route", "show", "exact", prefix])?))
}

/// Starts to record every change of a route in the process's log.
pub(super) fn monitor(site: &Site, netns: &Netns) -> Result<Process> {
    let mut command = daemon::command(site, netns, "ip");
    site.spawn(&format!("{}-routes", netns.name()), command.args(["-oneline", "-tshort", "monitor", "route"]))
}

/// The recorded changes of the host route to an address.
pub(super) fn changes(monitor: &Process, address: &str) -> Result<Vec<(Timestamp, Vec<NextHop>)>> {
    ensure!(monitor.ended().is_none(), "{} has ended", monitor.name());
    let log = std::fs::read_to_string(monitor.log()).context("read the record of route changes")?;
    Ok(log.lines().filter_map(|line| parse_change(line, address)).collect())
}

fn parse_change(line: &str, address: &str) -> Option<(Timestamp, Vec<NextHop>)> {
    let (time, route) = line.strip_prefix('[')?.split_once("] ")?;
    let deleted = route.strip_prefix("Deleted ");
    if deleted.unwrap_or(route).split_whitespace().next()? != address {
        return None;
    }
    let hops = if deleted.is_some() { Vec::new() } else { parse_next_hops(route) };
    Some((format!("{time}Z").parse().ok()?, hops))
}

fn parse_next_hops(route: &str) -> Vec<NextHop> {
    let hop = |text: &str| {
        let mut words = text.split_whitespace().skip_while(|word| *word == "inet6");
        let address = words.next()?.parse().ok()?;
        let weight = words.skip_while(|word| *word != "weight").nth(1).and_then(|weight| weight.parse().ok());
        Some(NextHop { address, weight: weight.unwrap_or(1) })
    };
    route.split(" via ").skip(1).filter_map(hop).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHANGE: &str = "[2026-01-02T03:04:05.000006] 192.168.32.1 nhid 12 proto bgp metric 20 \\\t\
        nexthop via 192.168.33.21 dev eth0 weight 66 \\\tnexthop via inet6 fe80::1 dev eth1 weight 33 ";

    #[test]
    fn change_has_its_time_and_the_next_hops_of_both_families() {
        let (at, hops) = parse_change(CHANGE, "192.168.32.1").unwrap();
        assert_eq!(at.to_string(), "2026-01-02T03:04:05.000006Z");
        let hops: Vec<_> = hops.iter().map(|hop| format!("{} {}", hop.address, hop.weight)).collect();
        assert_eq!(hops, ["192.168.33.21 66", "fe80::1 33"]);
    }

    #[test]
    fn change_of_another_address_is_skipped() {
        assert_eq!(parse_change(CHANGE, "192.168.32.10"), None);
    }

    #[test]
    fn deleted_route_has_no_next_hop() {
        let line = "[2026-01-02T03:04:05.000006] Deleted 192.168.32.1 via 192.168.33.21 dev eth0 proto bird";
        assert_eq!(parse_change(line, "192.168.32.1").unwrap().1, []);
    }
}
