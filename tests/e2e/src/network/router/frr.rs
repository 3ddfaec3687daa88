//! FRR: `zebra`, `bfdd` and `bgpd`, with `mgmtd` from version 9 on, configured and read through `vtysh`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use serde_json::Value;

use super::daemon::{self, Daemon};
use crate::network::netns::Netns;
use crate::system::command;
use crate::system::process::Process;
use crate::system::site::Site;
use crate::wait::{DEFAULT_TIMEOUT, until};

/// Makes a daemon start unconfigured. `mgmtd` has no such flag.
const NO_FILE: &str = "--config_file=/dev/null";

/// A running FRR. In the lab's shell, `vtysh -N NAME` reaches it by the name of its network namespace.
pub struct Frr {
    site: Arc<Site>,
    name: String,
    // Dropped first, so that bgpd cannot notify its peers when the other daemons exit.
    bgpd: Process,
    _others: Vec<Process>,
}

impl Daemon for Frr {
    fn start(site: &Arc<Site>, netns: &Netns, configuration: &str) -> Result<Self> {
        Self::start_on_port(site, netns, configuration, 179)
    }
}

impl Frr {
    /// Like [`Daemon::start`], with BGP on another port.
    ///
    /// # Errors
    /// As [`Daemon::start`].
    pub fn start_on_port(site: &Arc<Site>, netns: &Netns, configuration: &str, port: u16) -> Result<Self> {
        let name = netns.name();
        let sockets = Path::new("/run/frr").join(name);
        if sockets.exists() {
            fs::remove_dir_all(&sockets).context("remove the sockets of an earlier FRR")?;
        }
        fs::create_dir_all(&sockets).context("make FRR's directory")?;
        // The daemons run as the user `frr`, which exists only in their mount namespace.
        fs::set_permissions(&sockets, fs::Permissions::from_mode(0o777)).context("open FRR's directory")?;
        let start = |program: &str, more: &[&str]| {
            let mut command = daemon::command(site, netns, program);
            command.args(["-N", name, "-P", "0", "--log", "stdout"]).args(more);
            let process = site.spawn(&format!("{name}-{program}"), &mut command)?;
            // The socket's file exists before the daemon listens, and `vtysh -f` silently skips a daemon that does not.
            until(&format!("{program} of {name} to answer"), DEFAULT_TIMEOUT, || {
                command::output(site.command("vtysh").args(["-N", name, "-d", program, "-c", "show version"]))
                    .with_context(|| format!("see {}", process.log().display()))
            })?;
            anyhow::Ok(process)
        };
        let has_mgmtd = site.tools.path("mgmtd").exists();
        let mut others = Vec::from_iter(has_mgmtd.then(|| start("mgmtd", &[])).transpose()?);
        // Without that flag, zebra deletes an IPv6 route before it adds the changed one.
        others.extend([start("zebra", &[NO_FILE, "--v6-rr-semantics"])?, start("bfdd", &[NO_FILE])?]);
        let bgpd = start("bgpd", &[NO_FILE, "-p", &port.to_string()])?;
        let frr = Self { site: Arc::clone(site), name: name.to_owned(), bgpd, _others: others };
        // FRR refuses connections until this timer has run; its default is 5 s.
        frr.configure(&format!("bgp route-map delay-timer 1\n{configuration}"))?;
        Ok(frr)
    }

    /// Adds lines to the running configuration.
    ///
    /// # Errors
    /// FRR rejects a line.
    pub fn configure(&self, lines: &str) -> Result<()> {
        let file = daemon::write_configuration(&self.site, &format!("{}-frr", self.name), lines)?;
        command::output(self.site.command("vtysh").args(["-N", &self.name, "-f"]).arg(file)).map(drop)
    }

    /// Runs a command of `vtysh` and returns its output.
    ///
    /// # Errors
    /// FRR rejects the command.
    pub fn run(&self, line: &str) -> Result<String> {
        command::output(self.site.command("vtysh").args(["-N", &self.name, "-c", line]))
    }

    /// The output of `show WHAT json`.
    ///
    /// # Errors
    /// As [`Frr::run`].
    pub fn show(&self, what: &str) -> Result<Value> {
        let text = self.run(&format!("show {what} json"))?;
        serde_json::from_str(&text).with_context(|| format!("show {what}: {text}"))
    }

    /// The paths in the BGP table for exactly this prefix, or for the host route of this address.
    ///
    /// # Errors
    /// As [`Frr::run`].
    pub fn paths(&self, prefix: &str) -> Result<Vec<Value>> {
        let (family, host) = if prefix.contains(':') { ("ipv6", "/128") } else { ("ipv4", "/32") };
        let length = if prefix.contains('/') { "" } else { host };
        let entry = self.show(&format!("bgp {family} unicast {prefix}{length}"))?;
        Ok(entry["paths"].as_array().cloned().unwrap_or_default())
    }

    /// The entry of `show bgp neighbors` for one neighbor, by address or interface.
    ///
    /// # Errors
    /// As [`Frr::run`].
    pub fn neighbor(&self, neighbor: &str) -> Result<Value> {
        Ok(self.show(&format!("bgp neighbors {neighbor}"))?[neighbor].take())
    }

    /// The log of `bgpd`, including earlier routers of the same number.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn log(&self) -> Result<String> {
        fs::read_to_string(self.bgpd.log()).context("read the log of bgpd")
    }
}
