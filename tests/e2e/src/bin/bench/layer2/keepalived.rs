//! keepalived on every node, as the baseline for failover.
//!
//! It runs one VRRPv3 instance for one address, with 100 ms advertisements. The address is a Service's external IP, so
//! the same pods answer. It belongs to a client in the lab's address plan, so the checker ignores it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::network::Host;
use e2e::platform::served::NAMESPACE;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::system::process::Process;
use e2e::wait::until;
use serde_json::json;

/// Debian's location, which is not in a user's `PATH`.
const PROGRAM: &str = "/usr/sbin/keepalived";
/// The number of a client that this lab does not have.
const UNUSED_CLIENT: u8 = 3;

pub(super) struct Keepalived<'lab> {
    lab: &'lab Lab,
    /// The address that moves.
    pub(super) address: IpAddr,
    /// The node with the highest priority.
    master: String,
    running: BTreeMap<String, Process>,
}

impl<'lab> Keepalived<'lab> {
    /// Starts keepalived on every node, and creates a Service at its address for the target's pods.
    pub(super) fn start(lab: &'lab Lab, master: &str) -> Result<Self> {
        let address = Host::client("reference", UNUSED_CLIENT).ipv4().into();
        let mut service = workload::service(NAMESPACE, "web");
        service["metadata"]["name"] = json!("reference");
        service["spec"]["type"] = json!("ClusterIP");
        service["spec"]["externalIPs"] = json!([address]);
        lab.apply(&service.to_string())?;
        let mut keepalived = Self { lab, address, master: master.to_owned(), running: BTreeMap::new() };
        for node in lab.all_nodes() {
            keepalived.start_on(node.name())?;
        }
        Ok(keepalived)
    }

    pub(super) fn start_on(&mut self, node: &str) -> Result<()> {
        // The backups have about 198. A lower priority would make them wait longer (RFC 5798 §6.1, `Skew_Time`).
        let priority = if node == self.master { 250 } else { 100 + node.bytes().map(u32::from).sum::<u32>() % 100 };
        let file = self.lab.site().directory.join(format!("keepalived-{node}.conf"));
        std::fs::write(&file, configuration(self.address, priority)).context("keepalived's configuration")?;
        let mut command = self.lab.node(node)?.command(PROGRAM)?;
        command.args([
            "--vrrp",
            "--dont-fork",
            "--log-console",
            "--pid=/run/keepalived.pid",
            "--vrrp_pid=/run/vrrp.pid",
        ]);
        command.arg("--use-file").arg(&file);
        let process = self.lab.spawn(&format!("keepalived-{node}"), &mut command)?;
        self.running.insert(node.to_owned(), process);
        Ok(())
    }

    pub(super) fn wait_master(&self, platform: &Platform<'_>) -> Result<()> {
        until(&format!("keepalived on {} to be the master", self.master), DEFAULT_TIMEOUT, || {
            let owner = platform.owner(&self.address.to_string())?;
            ensure!(owner == self.master, "{owner} answers");
            Ok(())
        })
    }

    /// Call this before powering the node off, so that the exit of its keepalived is not an error.
    pub(super) fn expect_end(&self, node: &str) {
        if let Some(process) = self.running.get(node) {
            process.expect_end();
        }
    }
}

fn configuration(address: IpAddr, priority: u32) -> String {
    format!(
        "global_defs {{
  vrrp_version 3
}}
vrrp_instance reference {{
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority {priority}
  advert_int 0.1
  virtual_ipaddress {{
    {address}/32 dev eth0
  }}
}}
"
    )
}
