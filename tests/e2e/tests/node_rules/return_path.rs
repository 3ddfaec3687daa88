//! An address on a second interface, behind a router that drops packets whose source belongs to another of its networks.

use std::io::{self, Read};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::thread;

use anyhow::{Context, Result, anyhow, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::network::router::{Frr, Router, TIMEOUT};
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, TOLERATED_OUTAGE, spec};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::node_rules::cluster::{FRR, create_service, delete_service, pods, prepare, wait_degraded, why};
use crate::node_rules::packets::{Ping, ensure_reset};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::client_behind_a_firewall_downloads_through_the_gateway @flannel", download)];

const PORT: u16 = 9000;
const SIZE: u64 = 100_000_000;
/// Less than that of `eth0`, for which the kernel sizes the replies, and of the pods' overlay.
const MTU: u16 = 1400;
const FIREWALL: &str = "table inet firewall { chain sources { type filter hook forward priority 0;
    iifname eth0 ip saddr 10.78.0.0/24 drop; iifname eth0 ip6 saddr fd00:78::/64 drop; }; }";

fn download(lab: &Lab) -> Result<()> {
    let platform = prepare(lab)?;
    Served::dual_stack(&platform)?;
    let mut router = Router::<Frr>::start(lab, 3, FRR)?;
    let client = router.add_client()?;
    router.netns().run("nft", &[FIREWALL])?;
    ip(router.netns(), &format!("link add dmz mtu {MTU} type bridge mcast_snooping 0"))?;
    bring_up(router.netns(), "dmz", 1)?;
    connect_nodes(lab, router.netns())?;
    let outcome = through_second_interface(&platform, router.netns(), client.netns());
    disconnect_nodes(lab)?;
    delete_service(&platform).and(outcome)
}

fn through_second_interface(platform: &Platform<'_>, router: &Netns, client: &Netns) -> Result<()> {
    let lab = platform.lab;
    platform.replace_spec_and_wait(&stack(false, &[]))?;
    platform.wait_node_rules(false)?;
    let addresses = create_service(platform, "dmz", PORT)?;
    let listen = |pod: &Netns| pod.within(|| Ok(TcpListener::bind(("::", PORT))?));
    let servers = pods(lab)?.iter().map(listen).collect::<Result<Vec<_>>>()?;
    servers.iter().try_for_each(|server| server.set_nonblocking(true))?;
    for address in &addresses {
        until("a download from the second network itself", TIMEOUT, || transfer(router, *address, &servers, 1))?;
        ensure!(connect(client, *address).is_err(), "the firewall lets the replies from {address} through");
    }
    until("`why` to name the risk and the fix", DEFAULT_TIMEOUT, || {
        let text = why(lab)?;
        ensure!(["AsymmetricReturnPath", "eth1", "gateways"].iter().all(|word| text.contains(word)), "{text}");
        Ok(())
    })?;
    wait_degraded(platform, &[])?;

    platform.replace_spec(&stack(false, &["10.78.0.1"]))?;
    wait_degraded(platform, &["gateways of L2Advertisement dmz", "spec.nodeRules"])?;
    platform.replace_spec(&stack(true, &["10.79.0.1"]))?;
    wait_degraded(platform, &["gateway 10.79.0.1 of L2Advertisement dmz"])?;
    platform.wait_node_rules(true)?;
    platform.replace_spec_and_wait(&stack(true, &["10.78.0.1", "fd00:78::1"]))?;
    wait_degraded(platform, &[])?;
    for address in &addresses {
        Ping::start(client, *address)?.wait(true)?;
        transfer(client, *address, &servers, SIZE)?;
        ensure_reset(client, *address)?;
        for from in [router, &pods(lab)?[0], &lab.node("c")?.netns()?] {
            transfer(from, *address, &servers, SIZE / 100)?;
        }
    }
    let text = why(lab)?;
    ensure!(!text.contains("AsymmetricReturnPath"), "{text}");

    ensure_listing_loads_at_boot(lab)?;

    // The rules name an interface by its index, which changes when it is recreated.
    disconnect_nodes(lab)?;
    connect_nodes(lab, router)?;
    platform.replace_spec_and_wait(&stack(true, &["10.78.0.1", "fe80::1"]))?;
    addresses.iter().try_for_each(|address| Ping::start(client, *address)?.wait(true))
}

/// At boot, a host loads its saved ruleset before it creates its VLANs, so the host here has no `eth1`.
fn ensure_listing_loads_at_boot(lab: &Lab) -> Result<()> {
    let listing = lab.node("a")?.netns()?.run("nft", &["list", "ruleset"])?;
    ensure!(listing.contains("fwd ip"), "{listing}");
    crate::node_rules::cluster::ensure_loads_at_boot(lab, &listing)
}

fn stack(node_rules: bool, gateways: &[&str]) -> Value {
    let pool = json!({"name": "dmz", "addresses": ["10.78.0.200/32", "fd00:78::200/128"], "autoAssign": false});
    json!({
        "nodeRules": node_rules,
        "pools": [spec::usual_pool(), pool],
        "l2Advertisements": [{"name": "dmz", "ipAddressPools": ["dmz"], "interfaces": ["eth1"], "gateways": gateways}],
    })
}

fn connect_nodes(lab: &Lab, router: &Netns) -> Result<()> {
    for (node, number) in lab.all_nodes().iter().zip(21..) {
        let name = node.name();
        ip(router, &format!("link add to-{name} mtu {MTU} type veth peer name eth1 mtu {MTU} netns {name}"))?;
        ip(router, &format!("link set to-{name} master dmz up"))?;
        bring_up(&node.netns()?, "eth1", number)?;
    }
    Ok(())
}

fn disconnect_nodes(lab: &Lab) -> Result<()> {
    lab.all_nodes().iter().try_for_each(|node| ip(&node.netns()?, "link delete eth1"))
}

fn bring_up(host: &Netns, device: &str, number: u8) -> Result<()> {
    for address in [format!("10.78.0.{number}/24"), format!("fd00:78::{number}/64"), format!("fe80::{number}/64")] {
        ip(host, &format!("address add {address} dev {device}"))?;
    }
    ip(host, &format!("link set {device} up"))
}

fn ip(host: &Netns, arguments: &str) -> Result<()> {
    host.run("ip", &Vec::from_iter(arguments.split(' '))).map(drop)
}

fn connect(from: &Netns, address: IpAddr) -> Result<TcpStream> {
    from.within(move || Ok(TcpStream::connect_timeout(&(address, 80).into(), TOLERATED_OUTAGE)?))
}

/// Downloads `size` bytes from whichever pod gets the connection.
fn transfer(from: &Netns, address: IpAddr, servers: &[TcpListener], size: u64) -> Result<()> {
    let what = format!("a download from {address} on {}", from.name());
    let mut receiving = connect(from, address).context(what.clone())?;
    let accept = || servers.iter().find_map(|server| server.accept().ok()).context("no pod has a connection");
    let (mut sending, _) = until(&what, TIMEOUT, accept)?;
    sending.set_write_timeout(Some(TIMEOUT))?;
    receiving.set_read_timeout(Some(TIMEOUT))?;
    let server = thread::spawn(move || io::copy(&mut io::repeat(7).take(size), &mut sending));
    let received = io::copy(&mut receiving, &mut io::sink()).context(what.clone())?;
    server.join().map_err(|_| anyhow!("the server panicked"))??;
    ensure!(received == size, "{what} ended after {received} bytes");
    Ok(())
}
