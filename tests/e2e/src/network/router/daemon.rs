//! The interface and helpers that all routing daemons share.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result};

use crate::network::netns::Netns;
use crate::system::site::{self, Site};
use crate::system::tools::repository;

/// A routing daemon. Dropping it kills it.
pub trait Daemon: Sized {
    /// Starts it in a network namespace, a router's or a node's, and returns when it has loaded the configuration.
    ///
    /// # Errors
    /// It does not start or rejects the configuration.
    fn start(site: &Arc<Site>, netns: &Netns, configuration: &str) -> Result<Self>;
}

/// A file of the repository's `examples/`, such as `routers/frr.conf`.
///
/// # Errors
/// There is no such file.
pub fn example(name: &str) -> Result<String> {
    let path = repository().join("examples").join(name);
    std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))
}

/// A router's file of `examples/`, with BFD switched on where the file leaves that to the user.
///
/// # Errors
/// There is no such file.
pub fn example_with_bfd(name: &str) -> Result<String> {
    Ok(example(name)?.replace("! neighbor lbstack bfd", "neighbor lbstack bfd"))
}

/// One of the lab's programs, to run in a network namespace with UTC in its log.
pub(super) fn command(site: &Site, netns: &Netns, program: &str) -> Command {
    let mut command = site.command(program);
    netns.enter(command.env("TZ", "UTC"));
    command
}

/// Writes a configuration file beside the logs, where the dump of a failed test picks it up.
pub(super) fn write_configuration(site: &Site, name: &str, configuration: &str) -> Result<PathBuf> {
    let path = site.log(name).with_extension("conf");
    site::write(&path, configuration)?;
    Ok(path)
}
