//! `spec.apiServer` in a lab whose nodes run API servers.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{DEFAULT_TIMEOUT, Platform, spec};
use crate::network::API_PORT;
use crate::network::client::Client;
use crate::observers::probe::Probe;
use crate::system::command;
use crate::wait::until;

/// A spec that announces this address of the API server by layer 2.
#[must_use]
pub fn layer2_spec(address: Ipv4Addr) -> Value {
    json!({"pools": [spec::usual_pool()], "apiServer": {"addresses": [address]}})
}

impl Platform<'_> {
    /// Lists the nodes with the real kubectl, from a client and through `address`. kubectl verifies the certificate.
    ///
    /// # Errors
    /// kubectl fails, or does not list every node.
    pub fn kubectl_through(&self, client: &Client, address: Ipv4Addr) -> Result<()> {
        let mut kubectl = self.lab.command("kubectl");
        client.netns().enter(&mut kubectl);
        let server = format!("--server=https://{address}:{API_PORT}");
        let listed = command::output(kubectl.args([&server, "--request-timeout=30s", "get", "nodes", "-o", "name"]))?;
        ensure!(listed.lines().count() == self.lab.all_nodes().len(), "kubectl lists {listed}");
        Ok(())
    }

    /// Waits until [`Platform::kubectl_through`] succeeds.
    ///
    /// # Errors
    /// It does not within [`DEFAULT_TIMEOUT`].
    pub fn wait_kubectl_through(&self, client: &Client, address: Ipv4Addr) -> Result<()> {
        until(&format!("kubectl to work through {address}"), DEFAULT_TIMEOUT, || self.kubectl_through(client, address))
    }

    /// Starts to request `/readyz` through `address` from the client on the segment, on a new connection each time.
    ///
    /// # Errors
    /// As [`Probe::start_tls`].
    pub fn probe_readyz(&self, address: Ipv4Addr, every: Duration) -> Result<Probe> {
        let (url, authority) =
            (format!("https://{address}:{API_PORT}/readyz"), self.lab.site().authority.certificate());
        Probe::start_tls(self.lab.client().netns(), &url, &authority, every)
    }
}
