//! Helpers for `spec.nodeRules`: allow it in the install, and wait for the nodes' tables and counts.

use std::net::IpAddr;

use anyhow::{Context, Result, ensure};
use crds::names::annotation::KEEP_CONNECTIONS;
use serde_json::json;

use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use crate::cluster::node::Node;
use crate::system::tools::repository;
use crate::wait::until;

impl Platform<'_> {
    /// Applies or deletes `kustomize/components/node-rules`.
    ///
    /// # Errors
    /// kubectl fails.
    pub fn permit_node_rules(&self, is_permitted: bool) -> Result<()> {
        let component = repository().join("kustomize/components/node-rules");
        let verb: &[&str] = if is_permitted { &["apply", "--server-side"] } else { &["delete", "--ignore-not-found"] };
        self.lab.kubectl(&[verb, &["-k", component.to_str().context("the component's path")?]].concat()).map(drop)
    }

    /// Waits until the speakers are rolled out, and each node has the rules of its current speaker alone, or none.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_node_rules(&self, are_wanted: bool) -> Result<()> {
        until("the tables of the current speakers", DEFAULT_TIMEOUT, || {
            self.wait_speakers()?;
            self.lab.all_nodes().iter().try_for_each(|node| {
                let (ours, relays) = (tables(node, "inet")?, relay_tables(node)?);
                let wanted = Vec::from_iter(are_wanted.then(|| self.speaker_pod(node.name())).transpose()?);
                let is_current = ours == wanted && relays.iter().all(|table| wanted.contains(table));
                ensure!(is_current, "node {} has the tables {ours:?}, and {relays:?} for relaying", node.name());
                Ok(())
            })
        })
    }

    /// Waits until a node relays the unknown segments for all of these addresses.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_relaying(&self, node: &str, addresses: &[IpAddr]) -> Result<()> {
        until(&format!("node {node} to relay {addresses:?}"), DEFAULT_TIMEOUT, || {
            let (netns, pod) = (self.lab.node(node)?.netns()?, self.speaker_pod(node)?);
            addresses.iter().try_for_each(|address| {
                let table = netns.run("nft", &["list", "table", if address.is_ipv4() { "ip" } else { "ip6" }, &pod])?;
                let sets = table.split("set relay_").skip(1).filter_map(|set| set.split('}').next());
                let mut words = sets.flat_map(|set| set.split([' ', ',', '\t', '\n']));
                ensure!(words.any(|word| word.parse::<IpAddr>() == Ok(*address)), "{table}");
                Ok(())
            })
        })
    }

    /// Checks that no node has a table for relaying.
    ///
    /// # Errors
    /// A node has one.
    pub fn ensure_no_relaying(&self) -> Result<()> {
        self.lab.all_nodes().iter().try_for_each(|node| {
            let tables = relay_tables(node)?;
            ensure!(tables.is_empty(), "node {} has the tables {tables:?}", node.name());
            Ok(())
        })
    }

    /// Sets or removes the annotation that turns relaying off for a Service.
    ///
    /// # Errors
    /// kubectl fails.
    pub fn keep_connections(&self, (namespace, service): (&str, &str), are_kept: bool) -> Result<()> {
        let change = format!("{KEEP_CONNECTIONS}{}", if are_kept { "-" } else { "=false" });
        self.lab.kubectl(&["annotate", "service", "-n", namespace, service, &change]).map(drop)
    }

    /// Waits until a node's `Speaker` has this `status.openConnections`.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_open_connections(&self, node: &str, count: Option<usize>) -> Result<()> {
        until(&format!("node {node} to report {count:?} open connections"), DEFAULT_TIMEOUT, || {
            let speaker = self.lab.get_json(&["speaker", "-n", NAMESPACE, node])?;
            let reported = &speaker["status"]["openConnections"];
            ensure!(*reported == json!(count), "it reports {reported}");
            Ok(())
        })
    }
}

/// The names of the speakers' tables of one family.
fn tables(node: &Node, family: &str) -> Result<Vec<String>> {
    let listing = node.netns()?.run("nft", &["list", "tables", family])?;
    Ok(listing.split_whitespace().filter(|word| word.starts_with("lbstack")).map(str::to_owned).collect())
}

fn relay_tables(node: &Node) -> Result<Vec<String>> {
    Ok([tables(node, "ip")?, tables(node, "ip6")?].concat())
}
