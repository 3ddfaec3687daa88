//! The API servers of a lab that was started with [`super::LabOptions::with_api_servers`].

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Result, ensure};

use super::Lab;
use crate::cluster::node::Node;
use crate::network::API_PORT;
use crate::wait::{DEFAULT_TIMEOUT, until};

impl Lab {
    /// The nodes that have an API server, running or not.
    #[must_use]
    pub fn api_server_nodes(&self) -> Vec<Arc<Node>> {
        self.all_nodes().into_iter().filter(|node| node.has_api_server()).collect()
    }

    /// Starts the nodes' API servers that do not run, and waits until all are ready and are the only endpoints of
    /// `default/kubernetes`. Does nothing in a lab whose nodes have none.
    ///
    /// # Errors
    /// A node's power is off, or a server does not become ready.
    pub fn restore_api_servers(&self) -> Result<()> {
        let nodes = self.api_server_nodes();
        if nodes.is_empty() {
            return Ok(());
        }
        nodes.iter().try_for_each(|node| node.start_api_server())?;
        let addresses: BTreeSet<_> = nodes.iter().map(|node| node.host().ipv4().to_string()).collect();
        until("the nodes to be the endpoints of default/kubernetes", DEFAULT_TIMEOUT, || {
            let slice = self.get_json(&["endpointslice", "-n", "default", "kubernetes"])?;
            let endpoints = slice["endpoints"].as_array().into_iter().flatten();
            let listed: BTreeSet<_> = endpoints.filter_map(|it| it["addresses"][0].as_str().map(Into::into)).collect();
            ensure!(listed == addresses, "the endpoints are {listed:?}");
            Ok(())
        })?;
        // A dead server stays listed for up to 25 s.
        addresses.iter().try_for_each(|address| {
            let server = format!("--server=https://{address}:{API_PORT}");
            let ready = || self.kubectl(&[&server, "get", "--raw=/readyz", "--request-timeout=2s"]).map(drop);
            until(&format!("the API server at {address} to be ready"), DEFAULT_TIMEOUT, ready)
        })
    }
}
