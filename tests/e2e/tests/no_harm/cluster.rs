//! A cluster with a profile and one pod on each node, in which a test chooses each Service's pods and owner.

use std::net::IpAddr;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::observers::connections::Connections;
use e2e::platform::service::REACHABLE;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, STACK, workload};
use e2e::wait::until;
use serde_json::{Value, json};

/// The name of the DaemonSet, and of its namespace.
pub(super) const APP: &str = "web";
pub(super) const NODES: [&str; 3] = ["a", "b", "c"];
/// With this many connections to an address, each of its pods almost certainly gets one.
const PER_ADDRESS: usize = 30;

pub(super) struct Cluster<'lab> {
    pub(super) lab: &'lab Lab,
    pub(super) platform: Platform<'lab>,
}

/// A Service for the pods of all nodes.
pub(super) fn spread(name: &str) -> Value {
    let mut service = workload::service(APP, APP);
    service["metadata"]["name"] = json!(name);
    service
}

/// A Service for the pod of one node. Its UDP port lets a test keep the address on another node.
pub(super) fn single(name: &str, node: &str) -> Value {
    let mut service = spread(name);
    service["spec"]["selector"]["node"] = json!(node);
    workload::with_udp_port(service)
}

pub(super) fn local(mut service: Value) -> Value {
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    service
}

impl<'lab> Cluster<'lab> {
    pub(super) fn start(lab: &'lab Lab, profile: &str) -> Result<Self> {
        let mut stack: Value = serde_yaml::from_str(STACK)?;
        stack["spec"]["profile"] = json!(profile);
        stack["spec"]["pools"][0]["addresses"] = json!(["192.168.33.200-192.168.33.239", "fd00:33::200/124"]);
        lab.apply(&workload::manifest(&[workload::namespace(APP), workload::daemon_set(APP, APP)]))?;
        let platform = crate::production::installed(lab, stack)?;
        platform.wait_node_rules(profile == "Production")?;

        lab.kubectl(&["rollout", "status", "-n", APP, &format!("daemonset/{APP}"), "--timeout=60s"])?;
        for node in NODES {
            lab.kubectl(&["label", "pod", "-n", APP, &platform.pod_on((APP, APP), node)?, &format!("node={node}")])?;
        }
        lab.settle()?;
        Ok(Self { lab, platform })
    }

    /// Creates a Service, waits until its probes are answered, and returns its first address.
    pub(super) fn expose(&self, service: &Value) -> Result<IpAddr> {
        let name = service["metadata"]["name"].as_str().unwrap_or_default();
        self.lab.apply(&service.to_string())?;
        self.platform.wait_reason((APP, name), REACHABLE, "Answered")?;
        Ok(self.platform.wait_address(APP, name, DEFAULT_TIMEOUT)?.parse()?)
    }

    /// Moves the addresses to a node. They stay there, because a profile turns preemption off.
    pub(super) fn give_to(&self, owner: &str, addresses: &[IpAddr]) -> Result<()> {
        self.platform.give_to(owner, addresses)?;
        self.lab.settle()
    }

    pub(super) fn ensure_owner(&self, address: IpAddr, node: &str) -> Result<()> {
        let owner = self.platform.owner(&address.to_string())?;
        ensure!(owner == node, "node {owner} owns {address}");
        Ok(())
    }

    pub(super) fn open(&self, addresses: &[IpAddr]) -> Result<Connections> {
        Connections::open(self.lab.client().netns(), addresses, PER_ADDRESS)
    }

    /// Holds connections, of which some lead to the pod on this node. After an outage, that pod is avoided for a while.
    pub(super) fn open_with_pod_on(&self, node: &str, address: IpAddr) -> Result<Connections> {
        until(&format!("a connection to the pod on {node}"), DEFAULT_TIMEOUT, || {
            let held = self.open(&[address])?;
            ensure!(held.iter().any(|connection| connection.node == node), "all lead to other pods");
            Ok(held)
        })
    }
}
