//! GoBGP, read through `gobgp`. It installs no routes in the kernel.

use std::sync::Arc;

use anyhow::{Context, Result};
use serde_json::Value;

use super::daemon::{self, Daemon};
use crate::network::netns::Netns;
use crate::system::command;
use crate::system::process::Process;
use crate::system::site::Site;
use crate::wait::{DEFAULT_TIMEOUT, until};

/// A running `gobgpd`. Its configuration is TOML.
pub struct GoBgp {
    site: Arc<Site>,
    netns: Netns,
    _process: Process,
}

impl Daemon for GoBgp {
    fn start(site: &Arc<Site>, netns: &Netns, configuration: &str) -> Result<Self> {
        let name = format!("{}-gobgpd", netns.name());
        let file = daemon::write_configuration(site, &name, configuration)?;
        let mut command = daemon::command(site, netns, "gobgpd");
        command.args(["--pprof-disable", "--api-hosts=127.0.0.1:50051", "--config-type=toml", "-f"]).arg(file);
        let process = site.spawn(&name, &mut command)?;
        let gobgp = Self { site: Arc::clone(site), netns: netns.clone(), _process: process };
        until(&format!("{name} to listen"), DEFAULT_TIMEOUT, || gobgp.show(&["global"]))?;
        Ok(gobgp)
    }
}

impl GoBgp {
    /// The output of `gobgp --json` with these arguments, such as `["global", "rib"]`.
    ///
    /// # Errors
    /// GoBGP rejects the command.
    pub fn show(&self, arguments: &[&str]) -> Result<Value> {
        let text = command::output(daemon::command(&self.site, &self.netns, "gobgp").arg("--json").args(arguments))?;
        serde_json::from_str(&text).with_context(|| format!("gobgp {arguments:?}: {text}"))
    }
}
