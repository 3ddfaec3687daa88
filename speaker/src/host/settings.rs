//! Reads the host state that can interfere with ARP: local addresses, sysctls and other ARP listeners. `preflight`
//! evaluates it.
//!
//! The data comes from `/proc`, which shows the host's network namespace. Anything unreadable is omitted, so this never
//! stops the speaker.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crds::reachability::FirewallSuspect;
use speaker_core::view::Interface;

use super::links::Addresses;

/// The protocol of a packet socket that listens for ARP, as `/proc/net/packet` writes it (linux/if_ether.h).
const ARP: &str = "0806";
/// The socket type of ARP responders (`SOCK_RAW`). NetworkManager and other conflict detectors permanently keep a
/// `SOCK_DGRAM` (2) socket on every interface, and do not count.
const RAW: &str = "3";

/// The host state that affects ARP.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Host {
    /// The addresses of its interfaces.
    pub(crate) addresses: Addresses,
    /// The sysctls of each interface, by name.
    pub(crate) settings: BTreeMap<String, Settings>,
    /// The indices of interfaces on which another process listens for ARP. Index 0 means all interfaces.
    pub(crate) listeners: BTreeSet<u32>,
    /// The sysctls that can keep packets from an interface from reaching pods, by its name.
    pub(crate) suspects: BTreeMap<String, Vec<String>>,
    /// The states of its firewall that can keep packets from reaching pods.
    pub(crate) firewall: BTreeSet<FirewallSuspect>,
}

impl Host {
    pub(crate) fn suspects_of(&self, interfaces: &[Interface]) -> Vec<String> {
        let all = interfaces.iter().filter_map(|interface| self.suspects.get(interface.name.as_str())).flatten();
        let firewall = self.firewall.iter().map(|suspect| suspect.as_str().to_owned());
        firewall.chain(BTreeSet::from_iter(all.cloned())).collect()
    }
}

/// The effective sysctls of one interface: the higher of its own value and that of `all` (ip-sysctl).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    /// `arp_ignore`: 0 answers for every address of the host, 1 and 2 for those of the interface.
    pub(crate) arp_ignore: u8,
    /// `rp_filter`: 1 drops packets whose reply would leave through another interface.
    pub(crate) rp_filter: u8,
}

/// Reads the host state. It reads the sysctls of the given interfaces only, because some hosts have hundreds.
pub(crate) fn read<'a>(addresses: Addresses, interfaces: impl Iterator<Item = &'a str>) -> Host {
    let settings = settings(interfaces);
    let suspects = settings.keys().map(|name| (name.clone(), suspects(name))).collect();
    Host { addresses, settings, listeners: listeners(), suspects, firewall: BTreeSet::new() }
}

fn suspects(interface: &str) -> Vec<String> {
    let mut bad =
        vec![(format!("ipv4/conf/{interface}/forwarding"), "0"), ("ipv6/conf/all/forwarding".to_owned(), "0")];
    // A bridge then handles a translated packet itself, and does not send it back through the port on which it arrived.
    if fs::exists(format!("/sys/class/net/{interface}/bridge")).unwrap_or(false) {
        bad.extend(["iptables", "ip6tables"].map(|tables| (format!("bridge/bridge-nf-call-{tables}"), "1")));
    }
    bad.retain(|(name, value)| {
        fs::read_to_string(format!("/proc/sys/net/{name}")).is_ok_and(|text| text.trim() == *value)
    });
    bad.into_iter().map(|(name, value)| format!("net/{name} is {value}")).collect()
}

fn settings<'a>(interfaces: impl Iterator<Item = &'a str>) -> BTreeMap<String, Settings> {
    let all = setting("all");
    let effective = |name: &str| {
        let own = setting(name);
        Settings { arp_ignore: own.arp_ignore.max(all.arp_ignore), rp_filter: own.rp_filter.max(all.rp_filter) }
    };
    interfaces.map(|name| (name.to_owned(), effective(name))).collect()
}

fn setting(interface: &str) -> Settings {
    let read = |name: &str| {
        let text = fs::read_to_string(format!("/proc/sys/net/ipv4/conf/{interface}/{name}")).ok()?;
        text.trim().parse().ok()
    };
    Settings { arp_ignore: read("arp_ignore").unwrap_or_default(), rp_filter: read("rp_filter").unwrap_or_default() }
}

fn listeners() -> BTreeSet<u32> {
    let sockets = fs::read_to_string("/proc/thread-self/net/packet").unwrap_or_default();
    arp_listeners(&sockets, &own_sockets())
}

/// Finds other processes' ARP responders in the table of packet sockets (`sk RefCnt Type Proto Iface R Rmem User
/// Inode`).
fn arp_listeners(table: &str, own: &BTreeSet<String>) -> BTreeSet<u32> {
    let rows = table.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter_map(|row| match row.as_slice() {
        [_, _, RAW, ARP, interface, .., inode] if !own.contains(*inode) => interface.parse().ok(),
        _ => None,
    })
    .collect()
}

/// The inodes of this process's sockets.
fn own_sockets() -> BTreeSet<String> {
    let Ok(entries) = fs::read_dir("/proc/self/fd") else { return BTreeSet::new() };
    let targets = entries.flatten().filter_map(|entry| fs::read_link(entry.path()).ok());
    targets.filter_map(|target| inode(target.to_str()?)).collect()
}

fn inode(target: &str) -> Option<String> {
    target.strip_prefix("socket:[")?.strip_suffix(']').map(str::to_owned)
}

#[cfg(test)]
mod tests;
