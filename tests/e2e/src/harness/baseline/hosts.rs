//! The network state of every host in a lab.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use anyhow::Result;

use crate::lab::Lab;
use crate::network::netns::Netns;
use crate::network::router;
use crate::system::command;

const SHOW_NETWORK: &str = "ip -brief link; ip -brief address
    for family in -4 -6; do ip $family route show table all; ip $family rule; done
    grep -rs '' /proc/sys/net/ipv[46]/conf/{all,eth0} || true";
/// The interfaces that come and go with pods, and the switch ports, which get a new MAC when their node boots.
const TRANSIENT_INTERFACES: [&str; 4] = ["veth", "cni0", "lxc", "port-"];
/// The tables that the service proxy, the pod network and the speakers derive from the cluster's objects.
const DERIVED_TABLES: [&str; 3] = [" kube-proxy ", " nat ", " lbstack-speaker-"];

pub(super) fn facts(lab: &Lab) -> Result<BTreeSet<String>> {
    let mut facts = facts_of("the switch", |program| lab.command(program))?;
    for entry in fs::read_dir("/run/netns")? {
        let netns = Netns::open(&entry?.file_name().to_string_lossy())?;
        facts.extend(facts_of(netns.name(), |program| netns.command(program))?);
    }
    Ok(facts)
}

fn facts_of(host: &str, on_host: impl Fn(&str) -> Command) -> Result<BTreeSet<String>> {
    let mut facts = BTreeSet::new();
    for line in command::output(on_host("bash").args(["-ec", SHOW_NETWORK]))?.lines() {
        if TRANSIENT_INTERFACES.iter().any(|prefix| line.contains(prefix)) {
            continue;
        }
        // A recorder leaves its interface promiscuous, which changes nothing behind a switch.
        let line = line.replace("PROMISC,", "");
        // A name such as `eth0@if7` ends with the peer's index, which a reboot changes.
        let words = line.split_whitespace().filter_map(|word| word.split('@').next());
        facts.insert(format!("{host}: {}", Vec::from_iter(words).join(" ")));
    }

    let mut table = "";
    let ruleset = command::output(on_host("nft").args(["--stateless", "list", "ruleset"]))?;
    for line in ruleset.lines() {
        if line.starts_with("table ") {
            table = line;
        }
        if !DERIVED_TABLES.iter().any(|name| table.contains(name)) {
            facts.insert(format!("{host}: {table} {}", line.trim()));
        }
    }
    Ok(facts)
}

/// Removes the routes, neighbor entries and conntrack entries that a test's clients have left.
pub(super) fn forget_clients(lab: &Lab) -> Result<()> {
    router::disconnect_clients()?;
    lab.client().flush_neighbors()?;

    let on_segment = [lab.client_host().ipv4().to_string(), lab.client_host().ipv6().to_string()];
    for node in lab.all_nodes() {
        for source in on_segment.iter().map(String::as_str).chain(router::CLIENT_RANGES) {
            let _fails_without_entries = node.netns()?.run("conntrack", &["--delete", "--src", source]);
        }
    }
    Ok(())
}
