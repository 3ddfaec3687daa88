//! keepalived on every node, as a reference for failover. It runs one VRRPv3 instance with 100 ms advertisements.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context, Result};
use e2e::lab::Lab;
use e2e::platform::Platform;
use e2e::system::process::Process;

use super::reference::{self, Reference};

/// Debian's location, which is not in a user's `PATH`.
const PROGRAM: &str = "/usr/sbin/keepalived";

/// The process of each node.
#[derive(Default)]
pub(super) struct Keepalived(BTreeMap<String, Process>);

impl Reference for Keepalived {
    fn move_to(&mut self, platform: &Platform<'_>, master: &str) -> Result<()> {
        for node in platform.lab.all_nodes() {
            let name = node.name();
            if name == master || !self.0.contains_key(name) {
                self.0.insert(name.to_owned(), start(platform.lab, name, name == master)?);
            }
        }
        self.0[master].expect_end();
        reference::wait_owner(platform, master)
    }
}

fn start(lab: &Lab, node: &str, is_master: bool) -> Result<Process> {
    // The backups have about 198. A lower priority would make them wait longer (RFC 5798 §6.1, `Skew_Time`).
    let priority = if is_master { 250 } else { 100 + node.bytes().map(u32::from).sum::<u32>() % 100 };
    let file = lab.site().directory.join(format!("keepalived-{node}.conf"));
    std::fs::write(&file, configuration(reference::address(), priority)).context("keepalived's configuration")?;
    let mut command = lab.node(node)?.command(PROGRAM)?;
    command.args(["--vrrp", "--dont-fork", "--log-console", "--pid=/run/keepalived.pid", "--vrrp_pid=/run/vrrp.pid"]);
    lab.spawn(&format!("keepalived-{node}"), command.arg("--use-file").arg(&file))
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
