//! Preflight checks: finds host settings that break announcements before a client does.
//!
//! - The kernel answers ARP for an address bound to any interface of the host, unless `arp_ignore` forbids it
//!   (ip-sysctl). The usual causes are kube-proxy in IPVS mode without strictARP, and a manual `ip addr add`. It
//!   answers NDP only for an address bound to the interface that received the solicitation.
//! - Another process that listens for ARP on one of our interfaces is probably another load balancer.
//! - A strict reverse-path filter drops packets from clients that are routed back through another interface. On an
//!   interface without an IPv4 address, a loose filter drops them too (`__fib_validate_source` in Linux).
//! - Without a route through the announcing interface, replies to its clients leave elsewhere, or not at all.
//! - Without the `NET_RAW` capability, the speaker cannot receive ARP or NDP.
//!
//! A finding is reported in the status, with its fix, and withdraws no address. Only the missing capability is fatal.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crds::announcement::AnnouncementReason;
use crds::condition::PreflightReason;
use ipnet::IpNet;
use speaker_core::eligibility::Withheld;
use speaker_core::layer2::election::{Announcements, Outcome};
use tokio::sync::watch;
use tokio::time;

use crate::host::firewall::Firewall;
use crate::host::links::{Addresses, Link, Links};
use crate::host::packet_socket::PacketSocketError;
use crate::host::settings::{self, Host, Settings};

/// How often the host's settings are read.
const INTERVAL: Duration = Duration::from_secs(10);
/// A listener counts after this many checks in a row. By then `arping`, or the previous speaker, has exited.
const CHECKS: u8 = 6;
/// The maximum number of addresses in a message.
const MAX_NAMED: usize = 3;

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) reason: PreflightReason,
    pub(crate) problem: String,
    pub(crate) fix: Option<String>,
    /// The affected addresses, ascending; empty if the finding concerns the whole node.
    pub(crate) addresses: Vec<IpAddr>,
}

impl Finding {
    pub(crate) fn new(reason: PreflightReason, problem: impl Into<String>) -> Self {
        Self { reason, problem: problem.into(), fix: None, addresses: Vec::new() }
    }

    /// The problem and its fix.
    pub(crate) fn message(&self) -> String {
        self.fix.as_ref().map_or_else(|| self.problem.clone(), |fix| format!("{}: {fix}", self.problem))
    }
}

/// Reads the host's settings periodically. The published value stays `None` until the result is conclusive, so that a
/// restart does not clear an existing finding for a minute.
pub(crate) async fn follow(
    links: watch::Receiver<Links>,
    addresses: watch::Receiver<Addresses>,
    host: watch::Sender<Option<Arc<Host>>>,
) {
    let mut seen: BTreeMap<u32, u8> = BTreeMap::new();
    let mut firewall = Firewall::default();
    let mut tick = time::interval(INTERVAL);
    tick.set_missed_tick_behavior(time::MissedTickBehavior::Delay);
    loop {
        tick.tick().await;
        let links = Arc::clone(&links.borrow());
        let answering = links.iter().filter(|link| link.can_answer).map(|link| link.name.as_str());
        let mut now = settings::read(Arc::clone(&addresses.borrow()), answering);
        now.listeners = persistent(&mut seen, &now.listeners);
        now.firewall = firewall.suspects();
        let undecided = seen.values().any(|checks| *checks < CHECKS);
        let changed = host.borrow().as_deref().map_or(!undecided, |known| *known != now);
        if changed {
            host.send_replace(Some(Arc::new(now)));
        }
    }
}

/// Returns the listeners that were present in each of the last [`CHECKS`] checks.
fn persistent(seen: &mut BTreeMap<u32, u8>, now: &BTreeSet<u32>) -> BTreeSet<u32> {
    *seen = now.iter().map(|index| (*index, seen.get(index).map_or(1, |checks| CHECKS.min(checks + 1)))).collect();
    seen.iter().filter(|(_, checks)| **checks >= CHECKS).map(|(index, _)| *index).collect()
}

/// Returns the failed checks, most severe first. `links` are the interfaces that may announce.
pub(crate) fn findings(host: &Host, links: &[&Link], announcements: &Announcements) -> Vec<Finding> {
    let findings = [
        kernel_answers(host, links, announcements),
        another_responder(host, links),
        reverse_path(host, links, announcements),
    ];
    findings.into_iter().flatten().chain(links.iter().filter_map(|link| return_route(link, announcements))).collect()
}

/// Returns the finding for a packet socket that could not be opened because `NET_RAW` is missing.
pub(crate) fn missing_capability(error: &PacketSocketError) -> Option<Finding> {
    matches!(error, PacketSocketError::CapabilityMissing(_))
        .then(|| Finding::new(PreflightReason::MissingCapability, error.to_string()))
}

fn kernel_answers(host: &Host, links: &[&Link], announcements: &Announcements) -> Option<Finding> {
    // A node's address that its pool does not allow is withheld as in use, with advice that leaves it on the node.
    let is_held = |address: &IpAddr| {
        announcements.addresses.get(address).is_some_and(|it| it.outcome.withheld() != Some(Withheld::AddressInUse))
    };
    // The kernel is meant to answer for the node's own addresses.
    let bound = host.addresses.iter().filter(|(address, _)| is_held(address) && !announcements.own.contains(address));
    let answered: Vec<_> = bound
        .filter_map(|(address, on)| {
            let receiving =
                links.iter().find(|link| kernel_answers_on(*address, on, link, host.settings.get(&link.name)))?;
            Some((*address, on.first()?.clone(), receiving.name.clone()))
        })
        .collect();
    let (_, on, receiving) = answered.first()?;
    let addresses: Vec<_> = answered.iter().map(|(address, _, _)| *address).collect();
    let problem = format!(
        "the kernel answers for {} on {receiving} because the address is bound to {on}, so two nodes may answer",
        named(addresses.iter().copied())
    );
    let fix = format!(
        "with kube-proxy in IPVS mode, set ipvs.strictARP: true; otherwise remove the address from {on}, or set \
         net.ipv4.conf.all.arp_ignore to 1"
    );
    Some(Finding { reason: PreflightReason::KernelAnswers, problem, fix: Some(fix), addresses })
}

/// Whether the kernel answers a request that arrives on `link` for an address bound to the interfaces `on`.
fn kernel_answers_on(address: IpAddr, on: &BTreeSet<String>, link: &Link, settings: Option<&Settings>) -> bool {
    let here = on.contains(&link.name);
    match (address, settings.map_or(0, |settings| settings.arp_ignore)) {
        (IpAddr::V4(_), 0) => true,
        // Values of 3 and above count as not answering (ip-sysctl, arp_ignore); IPVS setups do not use them.
        (IpAddr::V4(_), 1 | 2) | (IpAddr::V6(_), _) => here,
        (IpAddr::V4(_), _) => false,
    }
}

fn another_responder(host: &Host, links: &[&Link]) -> Option<Finding> {
    let all = host.listeners.contains(&0);
    let link = links.iter().find(|link| all || host.listeners.contains(&link.index))?;
    let problem = format!("another process listens for ARP on {} and may answer for the same addresses", link.name);
    let fix = AnnouncementReason::AnotherResponder.fix().map(str::to_owned);
    Some(Finding { fix, ..Finding::new(PreflightReason::AnotherResponder, problem) })
}

/// The addresses that this node announces on an interface, ascending.
fn announced_on(link: &Link, announcements: &Announcements) -> impl Iterator<Item = IpAddr> {
    let on_link = announcements.addresses.iter().filter(|(_, decision)| match &decision.outcome {
        Outcome::Announce { interfaces, .. } => interfaces.iter().any(|name| name.as_str() == link.name),
        Outcome::Withheld(_) => false,
    });
    on_link.map(|(address, _)| *address)
}

fn reverse_path(host: &Host, links: &[&Link], announcements: &Announcements) -> Option<Finding> {
    // IPv6 has no such filter.
    let filtered = |link: &Link| announced_on(link, announcements).filter(IpAddr::is_ipv4).collect::<Vec<_>>();
    let answering = |link: &Link| !filtered(link).is_empty();
    let finding = |link: &Link, problem, fix| Finding {
        reason: PreflightReason::ReversePathFilter,
        problem,
        fix: Some(fix),
        addresses: filtered(link),
    };
    let filter = |link: &Link| host.settings.get(&link.name).map_or(0, |settings| settings.rp_filter);
    let has_ipv4 = |link: &Link| {
        let mut bound = host.addresses.iter().filter(|(_, on)| on.contains(&link.name)).map(|(address, _)| address);
        link.bound.iter().any(IpAddr::is_ipv4) || bound.any(IpAddr::is_ipv4)
    };
    let drops_all = |link: &Link| !link.default_route && filter(link) != 0 && !has_ipv4(link) && answering(link);
    if let Some(link) = links.iter().find(|link| drops_all(link)) {
        let (name, filter) = (&link.name, filter(link));
        let problem = format!(
            "{name} has no IPv4 address and its rp_filter is {filter}, so the kernel drops packets to addresses \
             announced on {name}"
        );
        let fix = format!(
            "give {name} an address in the clients' subnet; or give it a route to that subnet, and set both \
             net/ipv4/conf/all/rp_filter and net/ipv4/conf/{name}/rp_filter to 0"
        );
        return Some(finding(link, problem, fix));
    }
    let strict = |link: &Link| filter(link) == 1;
    let elsewhere = links.iter().find(|link| link.default_route)?;
    let link = links
        .iter()
        .find(|link| !link.default_route && link.vrf == elsewhere.vrf && strict(link) && answering(link))?;
    let (name, elsewhere) = (&link.name, &elsewhere.name);
    let problem = format!(
        "net/ipv4/conf/{name}/rp_filter is 1, and the default route leaves through {elsewhere}, so the kernel drops \
         packets from routed clients to addresses announced on {name}"
    );
    Some(finding(link, problem, format!("set it to 2, or give {name} a route to those clients")))
}

/// Clients that ask for an address by ARP or NDP are in its subnet, so the interface needs a route to that subnet.
fn return_route(link: &Link, announcements: &Announcements) -> Option<Finding> {
    let has_route = |address: &IpAddr| link.subnets.iter().chain(&link.routes).any(|prefix| prefix.contains(address));
    let addresses: Vec<_> = announced_on(link, announcements).filter(|address| !has_route(address)).collect();
    let first = *addresses.first()?;
    // Only the user knows the real prefix length.
    let (name, example) = (&link.name, IpNet::new(first, if first.is_ipv4() { 24 } else { 64 }).ok()?.trunc());
    let problem = format!(
        "{name} has no route to the subnet of addresses announced on it, so replies to its clients leave through \
         another interface, or not at all"
    );
    let fix = format!(
        "add a route to the clients' subnet on each node, such as `ip route add {example} dev {name}`, or give {name} \
         an address in that subnet"
    );
    Some(Finding { reason: PreflightReason::NoReturnRoute, problem, fix: Some(fix), addresses })
}

fn named(addresses: impl ExactSizeIterator<Item = IpAddr>) -> String {
    let more = addresses.len().saturating_sub(MAX_NAMED);
    let named: Vec<_> = addresses.take(MAX_NAMED).map(|address| address.to_string()).collect();
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    format!("{}{more}", named.join(", "))
}

#[cfg(test)]
mod tests;
