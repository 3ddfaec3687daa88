//! The production stack with a pod on each node, and Services whose owners are known.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation::ADDRESS_POOL;
use e2e::cluster::node::Node;
use e2e::lab::Lab;
use e2e::network::Host;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::observers::probe::Probe;
use e2e::platform::service::REACHABLE;
use e2e::platform::{Platform, workload};
use e2e::wait::{DEFAULT_TIMEOUT, until};
use serde_json::{Value, json};

use super::clients::{INTERVAL, UDP_PORT, url};
use crate::production;

/// A node that never fails.
pub(super) const SURVIVOR: &str = "b";
/// The name of the application, and of its namespace.
const APP: &str = "web";
const ECHO_PORT: u16 = 5353;
/// The pools, each with a Service of its name. The failing node owns the addresses of the first, and [`SURVIVOR`] those of
/// the second.
const OWNED: &str = "owned";
pub(super) const OTHER: &str = "other";
pub(super) const ROUTED: &str = "routed";

/// One address of a Service, and its client.
pub(super) struct Target {
    pub(super) service: &'static str,
    pub(super) address: IpAddr,
    pub(super) client: Client,
}

pub(super) struct Cluster<'lab> {
    pub(super) platform: Platform<'lab>,
    pub(super) targets: Vec<Target>,
    router: Router<'lab, Frr>,
    victim: Arc<Node>,
    survivors: Vec<Arc<Node>>,
    /// The application's pod on the failing node.
    pod: Value,
}

impl<'lab> Cluster<'lab> {
    pub(super) fn start(lab: &'lab Lab, victim: &str) -> Result<Self> {
        let mut router = Router::start(lab, 2, &production::router_configuration())?;
        lab.apply(&workload::manifest(&[workload::namespace(APP), workload::daemon_set(APP, APP)]))?;
        let platform = production::installed(lab, stack(victim)?)?;
        lab.kubectl(&["rollout", "status", "-n", APP, "daemonset/web", "--timeout=120s"])?;
        start_echo_servers(lab)?;
        platform.wait_node_rules(true)?;
        lab.settle()?;
        platform.wait_marking_possible()?;
        let clients = [(OWNED, lab.client()), (OTHER, lab.client()), (ROUTED, router.add_client()?)];
        lab.apply(&workload::manifest(&[OWNED, OTHER, ROUTED].map(|pool| service(lab, pool))))?;
        let mut targets = Vec::new();
        for (service, client) in clients {
            platform.wait_reason((APP, service), REACHABLE, "Answered")?;
            for address in platform.addresses(APP, service)? {
                targets.push(Target { service, address: address.parse()?, client: client.clone() });
            }
        }
        let pod = lab.get_json(&["pod", "-n", APP, &platform.pod_on((APP, APP), victim)?])?;
        let survivors = lab.all_nodes().into_iter().filter(|node| node.name() != victim).collect();
        let cluster = Self { platform, targets, router, victim: lab.node(victim)?, survivors, pod };
        until("the planned owners, all routes, and BFD", DEFAULT_TIMEOUT, || cluster.ensure_ready())?;
        Ok(cluster)
    }

    fn ensure_ready(&self) -> Result<()> {
        for target in &self.targets {
            ensure!(self.uses_victim(target)? == (target.service != OTHER), "{} has other nodes", target.address);
        }
        let sessions = self.router.daemon.show("bfd peers")?;
        let up = sessions.as_array().into_iter().flatten().filter(|it| it["status"] == "up");
        ensure!(up.count() == self.survivors.len() + 1, "{sessions}");
        Ok(())
    }

    fn uses_victim(&self, Target { service, address, .. }: &Target) -> Result<bool> {
        if *service != ROUTED {
            return Ok(self.platform.owner(&address.to_string())? == self.victim.name());
        }
        let host = self.victim.host();
        let own: [IpAddr; 3] = [host.ipv4().into(), host.ipv6().into(), host.link_local().into()];
        Ok(self.router.next_hops(&address.to_string())?.iter().any(|hop| own.contains(&hop.address)))
    }

    pub(super) fn ensure_taken_over(&self) -> Result<()> {
        self.ensure_rules(true).inspect_err(|_| sleep(Duration::from_millis(200)))?;
        for target in &self.targets {
            ensure!(!self.uses_victim(target)?, "{} still leads to the failed node", target.address);
        }
        Ok(())
    }

    /// Checks whether each surviving node picks the pods itself.
    pub(super) fn ensure_rules(&self, are_wanted: bool) -> Result<()> {
        for node in &self.survivors {
            let rules = node.netns()?.run("nft", &["list", "ruleset", "inet"])?;
            ensure!(rules.contains("chain pods_") == are_wanted, "node {} has {rules}", node.name());
            crate::node_rules::cluster::ensure_loads_at_boot(self.platform.lab, &rules)?;
        }
        Ok(())
    }

    /// Such an entry would lead the next connection from the same port to the same pod.
    pub(super) fn ensure_no_unanswered_flows(&self) -> Result<()> {
        let addresses = self.pod["status"]["podIPs"].as_array().context("the pod has no addresses")?;
        for node in &self.survivors {
            for pod in addresses.iter().filter_map(|it| it["ip"].as_str()) {
                let flows = node.netns()?.run("conntrack", &["-L", "--dst-nat", "--reply-src", pod])?;
                ensure!(!flows.contains("UNREPLIED"), "node {} has {flows}", node.name());
            }
        }
        Ok(())
    }

    pub(super) fn wait_marked(&self) -> Result<()> {
        self.platform.wait_pod_ready(APP, self.pod["metadata"]["name"].as_str().unwrap_or_default(), false).map(drop)
    }

    /// Adds a Service that has its address and its only pod on the failing node, and starts its client.
    pub(super) fn probe_single_replica(&self) -> Result<Probe> {
        let lab = self.platform.lab;
        let (mut pods, mut service) = (workload::deployment(APP, "single", 1), workload::service(APP, "single"));
        pods["spec"]["template"]["spec"]["nodeName"] = json!(self.victim.name());
        service["metadata"]["annotations"] = json!({ADDRESS_POOL: OWNED});
        lab.apply(&workload::manifest(&[pods, service]))?;
        self.platform.wait_reason((APP, "single"), REACHABLE, "Answered")?;
        lab.client().probe(&url(self.platform.wait_address(APP, "single", DEFAULT_TIMEOUT)?.parse()?), INTERVAL)
    }

    /// Drops what the failing node and the others send to each other's pods, as a blocked overlay does.
    pub(super) fn cut_pod_network(&self) -> Result<()> {
        for (from, to) in self.survivors.iter().flat_map(|other| [(other, &self.victim), (&self.victim, other)]) {
            let pods = to.host().pods().context("the host is not a node")?;
            let rules = format!("ip daddr {} drop; ip6 daddr {} drop;", pods.ipv4(), pods.ipv6());
            let table =
                format!("table inet cut {{ chain pods {{ type filter hook postrouting priority 0; {rules} }}; }}");
            from.netns()?.run("nft", &[&table])?;
        }
        Ok(())
    }

    pub(super) fn repair_pod_network(&self) -> Result<()> {
        let nodes = self.platform.lab.all_nodes();
        nodes.iter().try_for_each(|node| node.netns()?.run("nft", &["delete table inet cut"]).map(drop))
    }

    pub(super) fn ensure_exemption_is_explained(&self) -> Result<()> {
        let patch = json!({"spec": {"sessionAffinity": "ClientIP"}}).to_string();
        self.platform.lab.kubectl(&["patch", "service", "-n", APP, OTHER, "--patch", &patch])?;
        let words = ["no node rule avoids", "it has session affinity"];
        self.platform.lab.log(self.platform.shows(&["why", &format!("{APP}/{OTHER}")], &words)?);
        Ok(())
    }
}

fn stack(victim: &str) -> Result<Value> {
    let advertisement = |pool, node| {
        let preferred = json!({"weight": 100, "preference": {"matchLabels": {"kubernetes.io/hostname": node}}});
        json!({"name": pool, "ipAddressPools": [pool], "preferredNodeSelectors": [preferred]})
    };
    let mut stack = production::stack()?;
    stack["spec"]["pools"] = json!([
        {"name": OWNED, "addresses": ["192.168.33.200/30", "fd00:33::200/124"]},
        {"name": OTHER, "addresses": ["192.168.33.208/30", "fd00:33::210/124"]},
        {"name": ROUTED, "addresses": ["192.168.32.16/28", "fd00:32::10/124"]},
    ]);
    stack["spec"]["l2Advertisements"] = json!([advertisement(OWNED, victim), advertisement(OTHER, SURVIVOR)]);
    Ok(stack)
}

/// On layer 2, the source ranges admit only the lab's client and the nodes.
fn service(lab: &Lab, pool: &str) -> Value {
    let (mut service, nodes) = (workload::service(APP, APP), lab.all_nodes());
    service["metadata"] = json!({"name": pool, "namespace": APP, "annotations": {ADDRESS_POOL: pool}});
    service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    service["spec"]["ports"] = json!([
        {"name": "http", "port": 80, "targetPort": 9898},
        {"name": "echo", "port": UDP_PORT, "targetPort": ECHO_PORT, "protocol": "UDP"},
    ]);
    if pool != ROUTED {
        let ranges = |host: &Host| [format!("{}/32", host.ipv4()), format!("{}/128", host.ipv6())];
        let admitted = nodes.iter().map(|node| node.host()).chain([lab.client_host()]);
        service["spec"]["loadBalancerSourceRanges"] = admitted.flat_map(ranges).collect();
    }
    service
}

/// The threads end with the test's process.
fn start_echo_servers(lab: &Lab) -> Result<()> {
    for pod in lab.workload_netns(APP)? {
        let socket = pod.within(|| Ok(UdpSocket::bind(SocketAddr::from(([0_u8; 16], ECHO_PORT)))?))?;
        thread::spawn(move || {
            while let Ok((_, client)) = socket.recv_from(&mut [0]) {
                _ = socket.send_to(&[0], client);
            }
        });
    }
    Ok(())
}
