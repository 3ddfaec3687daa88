//! The API servers and the leaders of a lab whose nodes run the control plane.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::Lab;
use crate::cluster::control_plane::{ETCD, on_nodes};
use crate::cluster::node::Node;
use crate::network::API_PORT;
use crate::network::client::Client;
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

    /// Starts a node's kube-proxy again, with the API server at this URL. It waits for the first sync, because the health
    /// port answers before the new process has a connection.
    ///
    /// # Errors
    /// The node has no kube-proxy, or that does not sync.
    pub fn restart_kube_proxy(&self, name: &str, server: &str) -> Result<()> {
        let node = self.node(name)?;
        self.site().set_server(&format!("proxy-{name}"), server)?;
        self.signal_on(&node, "kube-proxy", Signal::SIGKILL)?;
        until(&format!("the first sync of the kube-proxy on {name}"), DEFAULT_TIMEOUT, || {
            let metrics = Client::new(node.netns()?).curl("http://127.0.0.1:10249/metrics")?;
            let mut syncs =
                metrics.lines().filter(|it| it.starts_with("kubeproxy_sync_proxy_rules_duration_seconds_count"));
            ensure!(syncs.any(|line| !line.ends_with(" 0")), "its metrics count none");
            Ok(())
        })
    }

    /// The node of the last leader of one of the [elected programs](on_nodes::ELECTED). It may be dead.
    ///
    /// # Errors
    /// The program has no leader.
    pub fn leader_of(&self, program: &str) -> Result<String> {
        let lease = self.get_json(&["lease", "-n", "kube-system", program])?;
        let holder = lease["spec"]["holderIdentity"].as_str().and_then(|identity| identity.split_once('_'));
        Ok(holder.context("the Lease has no holder")?.0.to_owned())
    }

    /// Makes a node the leader of etcd, the controller managers and the schedulers.
    ///
    /// # Errors
    /// The node does not take over.
    pub fn move_leaders_to(&self, node: &str) -> Result<()> {
        let others: Vec<_> = self.api_server_nodes().into_iter().filter(|other| other.name() != node).collect();
        for program in on_nodes::ELECTED {
            if self.leader_of(program)? == node {
                continue;
            }
            let signal = |signal| others.iter().try_for_each(|other| self.signal_on(other, program, signal));
            signal(Signal::SIGSTOP)?;
            self.kubectl(&["delete", "lease", "-n", "kube-system", program])?;
            until(&format!("{program} on {node} to lead"), DEFAULT_TIMEOUT, || {
                (self.leader_of(program)? == node).then_some(()).context("another node leads")
            })?;
            // The nodes start the program again, as a candidate.
            signal(Signal::SIGKILL)?;
        }
        let status = |node: &Node| etcd(node, "status", &json!({}));
        let member = status(&*self.node(node)?)?;
        for other in &others {
            if status(other)?["header"]["member_id"] == member["leader"] {
                etcd(other, "transfer-leadership", &json!({"targetID": member["header"]["member_id"]}))?;
            }
        }
        ensure!(status(&*self.node(node)?)?["leader"] == member["header"]["member_id"], "{node} does not lead etcd");
        Ok(())
    }
}

/// Calls the maintenance API of a node's etcd member.
fn etcd(node: &Node, call: &str, body: &Value) -> Result<Value> {
    let (url, body) = (format!("{ETCD}/v3/maintenance/{call}"), body.to_string());
    let arguments = ["--silent", "--fail-with-body", "--max-time", "10", "--data", &body, &url];
    Ok(serde_json::from_str(&node.netns()?.run("curl", &arguments)?)?)
}
