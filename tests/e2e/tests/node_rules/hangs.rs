//! The relay leaves no client worse off than it would be without. The suite `failed_nodes` covers the death of a node.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use crds::names::annotation::KEEP_CONNECTIONS;
use e2e::faults::firewall::Firewall;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::observers::connections::{RESPONSE_LIMIT, State};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE};
use e2e::wait::until;
use nix::sys::signal::Signal;

use super::cluster::prepare;
use super::connections::{Event, Traffic};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::outbound_firewall_turns_the_relay_off_until_it_opens", outbound_firewall),
    ("long::speaker_that_stops_on_a_drained_node_resets_clients_that_only_receive @flannel", reboot_after_drain),
    ("long::node_that_hears_no_heartbeat_keeps_relaying", no_heartbeats),
    ("long::connection_whose_replies_bypass_the_node_is_not_relayed", direct_server_return),
];

fn outbound_firewall(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    let block = || {
        let firewall = Firewall::drop_untracked_segments(&lab.node("b")?.netns()?)?;
        platform.wait_degraded(&["RelayBlocked on node b", "IPv4 on eth0, IPv6 on eth0"]).map(|()| firewall)
    };
    let (mut during, mut afterwards, firewall) = (traffic.open()?, traffic.open()?, block()?);
    lab.log(platform.shows(&["status"], &["outbound firewall"])?);
    traffic.take((Event::Drain("c"), &["b"]))?;
    traffic.expect("behind the firewall", during.check(), State::Reset)?;
    traffic.take((Event::Drain("b"), &["a"]))?;
    traffic.expect("around the firewall", afterwards.check(), State::Working)?;
    traffic.take((Event::EndDrain("b"), &["b"]))?;
    drop(firewall);
    platform.wait_not_degraded()?;
    traffic.expect("without the firewall", afterwards.check(), State::Working)?;

    let _firewall = block()?;
    lab.kubectl(&["annotate", "lbs", "-n", NAMESPACE, "lbstack", &format!("{KEEP_CONNECTIONS}=false")])?;
    until("the stack's annotation to remove the tables", DEFAULT_TIMEOUT, || platform.ensure_no_relaying())?;
    platform.wait_not_degraded()
}

fn reboot_after_drain(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    let mut held = traffic.open()?;
    traffic.take((Event::Drain("c"), &["b"]))?;
    let mut through_b = traffic.open()?;
    platform.roll_out_speakers()?;
    traffic.expect("a successor", held.check(), State::Working)?;
    lab.signal_on(&*lab.node("c")?, "lbstack", Signal::SIGTERM)?;
    // The clients only read.
    traffic.expect("no successor", held.wait_responses(RESPONSE_LIMIT), State::Reset)?;
    traffic.expect("another node's connections", through_b.check(), State::Working)
}

/// Node `b` drops its own input, as in a slow reload of its firewall, and goes on forwarding.
fn no_heartbeats(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let traffic = Traffic::on_layer2(&platform)?;
    let mut held = traffic.open()?;
    traffic.take((Event::Drain("c"), &["b"]))?;
    let rules = "table inet reload {
        set closed { type ifname; flags timeout; elements = { eth0 timeout 3s }; }
        chain input { type filter hook input priority 0; iifname @closed drop; }
    }";
    lab.node("b")?.netns()?.run("nft", &[rules])?;
    let (began, from) = (Instant::now(), jiff::Timestamp::now());
    while began.elapsed() < Duration::from_secs(5) {
        held.check().ensure_all(State::Working)?;
        sleep(Duration::from_millis(100));
    }
    // A node that only sends is a one-way partition.
    let span = e2e::observers::checker::Span { from, to: jiff::Timestamp::now() };
    lab.observers().declare(|declared| declared.partitions.push(span));
    Ok(())
}

/// The owner passes the client's packets unchanged to a server, which has the addresses and replies directly.
fn direct_server_return(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    let (traffic, server) = (Traffic::on_layer2(&platform)?, lab.add_client("server", 1)?);
    traffic.take((Event::Drain("c"), &["b"]))?;
    platform.wait_relaying("b", &traffic.addresses)?;
    server.netns().set(&[("net.ipv4.conf.all.arp_ignore", "1"), ("net.ipv4.conf.all.arp_announce", "2")])?;
    for address in &traffic.addresses {
        let host = server.host();
        let (ip, next) =
            if address.is_ipv4() { ("ip", host.ipv4().to_string()) } else { ("ip6", host.ipv6().to_string()) };
        let rule = format!("{ip} daddr {address} dup to {next} device eth0 drop");
        let chain =
            format!("chain direct {{ type filter hook prerouting priority mangle + 10; tcp dport 80 {rule}; }}");
        server.netns().run("ip", &["address", "add", &address.to_string(), "dev", "lo"])?;
        lab.node("b")?.netns()?.run("nft", &[&format!("table {ip} direct {{ {chain}; }}")])?;
    }
    let mut podinfo = lab.site().command("podinfo");
    server.netns().enter(podinfo.args(["--port=80", "--ui-message=direct"]));
    let _podinfo = lab.spawn("direct", &mut podinfo)?;
    let mut held = until("the server to listen", DEFAULT_TIMEOUT, || traffic.open())?;
    ensure!(held.iter().all(|connection| connection.node == "direct"), "a pod has answered");
    traffic.expect("conntrack finds the segments invalid", held.check(), State::Working)?;
    // The entry of a SYN without a reply expires after two minutes.
    lab.node("b")?.netns()?.run("conntrack", &["--flush"])?;
    traffic.expect("conntrack finds the segments new", held.check(), State::Working)
}
