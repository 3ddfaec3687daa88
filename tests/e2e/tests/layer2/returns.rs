//! The stack that `lbstack init` prints: a node that returns or joins moves no address, except that of its own pod.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{IpAddr, TcpStream};
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use crds::names::annotation::DRAIN;
use e2e::cluster::node::NodeOptions;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, TOLERATED_OUTAGE, workload};
use e2e::system::command;
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::end_of_a_drain_and_a_new_node_reset_no_connection", drain_and_join),
    ("long::address_of_each_single_pod_is_with_that_pod_after_a_power_cut_of_all_nodes", power_cut),
];

const SHOP: &str = "returns";
const NODES: [&str; 3] = ["a", "b", "c"];
/// All IPv4 addresses of the proposed pool.
const SERVICES: usize = 10;

/// Services whose addresses are on all three nodes, and which have a pod on every node.
/// The address of a single pod would stay on that pod's node.
struct Shop<'lab> {
    platform: Platform<'lab>,
    addresses: Vec<String>,
}

impl<'lab> Shop<'lab> {
    fn start(lab: &'lab Lab) -> Result<Self> {
        let platform = crate::installed_with(lab, &[], &command::output(lab.command("lbstack").arg("init"))?)?;
        lab.apply(&workload::manifest(&[workload::namespace(SHOP), workload::daemon_set(SHOP, "web")]))?;
        lab.kubectl(&["rollout", "status", "-n", SHOP, "daemonset/web", "--timeout=60s"])?;

        let names: Vec<_> = (0..SERVICES).map(|number| format!("web-{number}")).collect();
        let mut objects = Vec::new();
        for name in &names {
            let mut service = workload::service(SHOP, "web");
            service["metadata"]["name"] = json!(name);
            objects.push(service);
        }
        lab.apply(&workload::manifest(&objects))?;
        let addresses = names.iter().map(|name| platform.wait_address(SHOP, name, DEFAULT_TIMEOUT));
        let shop = Self { addresses: addresses.collect::<Result<_>>()?, platform };
        shop.wait_owners(&["a", "b", "c"])?;
        Ok(shop)
    }

    fn owners(&self) -> Result<Vec<String>> {
        self.platform.owners(&self.addresses)
    }

    /// Waits until exactly these nodes have addresses, and returns the owner of each.
    fn wait_owners(&self, nodes: &[&str]) -> Result<Vec<String>> {
        until(&format!("the addresses to be on {nodes:?}"), DEFAULT_TIMEOUT, || {
            let owners = self.owners()?;
            ensure!(BTreeSet::from_iter(&owners).into_iter().eq(nodes), "they are on {owners:?}");
            Ok(owners)
        })
    }

    /// Uses one connection to each address, from before `arrive` until `node` could take them all.
    fn stays_connected(&self, node: &str, arrive: impl FnOnce() -> Result<()>) -> Result<()> {
        let before = self.wait_owners(&["a", "b"])?;
        let connect = |address: &String| {
            let target = (address.parse::<IpAddr>()?, 80).into();
            self.platform
                .lab
                .client()
                .netns()
                .within(move || Ok(TcpStream::connect_timeout(&target, TOLERATED_OUTAGE)?))
        };
        let streams = self.addresses.iter().map(connect).collect::<Result<Vec<_>>>()?;
        let (running, stopped) = std::sync::mpsc::channel::<()>();
        let client = thread::spawn(move || {
            while stopped.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
                sleep(Duration::from_millis(200));
                streams.iter().try_for_each(|stream| request(stream).with_context(|| format!("{stream:?}")))?;
            }
            anyhow::Ok(())
        });
        arrive()?;
        self.platform.wait_standby(node, SERVICES)?;
        self.platform.wait_speakers()?;
        let after = self.owners()?;
        drop(running);
        ensure!(after == before, "the addresses moved from {before:?} to {after:?}");
        client.join().map_err(|_| anyhow!("the client panicked"))?
    }
}

/// Sends a request whose response has no body, and keeps the connection open.
fn request(mut stream: &TcpStream) -> Result<()> {
    stream.set_read_timeout(Some(DEFAULT_TIMEOUT))?;
    stream.write_all(b"HEAD / HTTP/1.1\r\nHost: web\r\n\r\n")?;
    let mut lines = BufReader::new(stream).lines();
    while !lines.next().context("the connection was closed")??.is_empty() {}
    Ok(())
}

fn drain_and_join(lab: &Lab) -> Result<()> {
    let shop = Shop::start(lab)?;
    lab.kubectl(&["annotate", "node", "c", &format!("{DRAIN}=true")])?;
    shop.stays_connected("c", || lab.kubectl(&["annotate", "node", "c", &format!("{DRAIN}-")]).map(drop))?;
    shop.stays_connected("d", || lab.add_node(&NodeOptions::worker("d")).map(drop))?;
    // The control: both nodes win the election for some address.
    shop.platform.turn_on_preemption()?;
    until("preemption to move addresses to both nodes", DEFAULT_TIMEOUT, || {
        let owners = shop.owners()?;
        ensure!(["c", "d"].iter().all(|node| owners.iter().any(|owner| owner == node)), "they are on {owners:?}");
        Ok(())
    })
}

/// The service proxies of two nodes start only once the first node has every address, and all pods are ready.
fn power_cut(lab: &Lab) -> Result<()> {
    let platform = crate::installed_with(lab, &[], &command::output(lab.command("lbstack").arg("init"))?)?;
    let mut objects = vec![workload::namespace(SHOP)];
    for node in NODES {
        let mut deployment = workload::deployment(SHOP, node, 1);
        deployment["spec"]["template"]["spec"]["nodeName"] = json!(node);
        objects.extend([deployment, workload::service(SHOP, node)]);
    }
    lab.apply(&workload::manifest(&objects))?;
    let addresses = NODES.iter().map(|node| platform.wait_address(SHOP, node, DEFAULT_TIMEOUT));
    let shop = Shop { addresses: addresses.collect::<Result<_>>()?, platform };
    let wait_served_by = |expected: [&str; 3]| {
        until(&format!("the addresses to be on {expected:?}"), DEFAULT_TIMEOUT, || {
            let owners = shop.owners()?;
            ensure!(owners == expected, "they are on {owners:?}");
            shop.addresses.iter().try_for_each(|address| lab.client().curl(&format!("http://{address}/")).map(drop))
        })
    };
    wait_served_by(NODES)?;

    let _unknown = e2e::faults::status::unknown("no node runs");
    lab.all_nodes().iter().try_for_each(|node| node.power_off())?;
    let late = [lab.node("b")?.delay_kube_proxy()?, lab.node("c")?.delay_kube_proxy()?];
    lab.all_nodes().iter().try_for_each(|node| node.power_on())?;
    wait_served_by(["a"; 3])?;
    drop(late);
    wait_served_by(NODES)?;
    lab.settle()
}
