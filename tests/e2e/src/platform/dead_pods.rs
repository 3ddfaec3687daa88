//! Helpers for `fastFailover.pods`: grant its permission, and find the pods that the operator has marked.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition};
use crate::network::client::Client;
use crate::observers::audit::{Entry, Mark};
use crate::system::tools::repository;
use crate::wait::until;

/// The stack's condition that says why pods could not be marked.
pub const UNAVAILABLE: &str = "FastFailoverUnavailable";
/// The reason of a marked pod's condition and event.
pub const REASON: &str = "NodeDeclaredDead";

impl Platform<'_> {
    /// Applies or deletes `kustomize/components/fast-failover`.
    ///
    /// # Errors
    /// kubectl fails.
    pub fn permit_marking(&self, is_permitted: bool) -> Result<()> {
        let component = repository().join("kustomize/components/fast-failover");
        let verb: &[&str] = if is_permitted { &["apply", "--server-side"] } else { &["delete", "--ignore-not-found"] };
        self.lab.kubectl(&[verb, &["-k", component.to_str().context("the component's path")?]].concat()).map(drop)
    }

    /// Waits until the stack is Ready and able to mark pods, and every speaker sees all others as alive.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_marking_possible(&self) -> Result<()> {
        let nodes = self.lab.all_nodes();
        let others = f64::from(u32::try_from(nodes.len())? - 1);
        until("fast failover to be available", DEFAULT_TIMEOUT, || {
            let (status, _, message) = condition(&self.wait_settled(DEFAULT_TIMEOUT)?, UNAVAILABLE);
            ensure!(status.is_empty(), "{message}");
            nodes.iter().try_for_each(|node| {
                let alive = self.speaker_metric(node.name(), "lbstack_membership_members{liveness=\"Alive\"}")?;
                ensure!(alive == Some(others), "{} sees {alive:?} live members", node.name());
                // Speakers remember a deleted Node for ten minutes, and the operator ignores it.
                let dead = self.dead_nodes(node.name())?;
                let exists = |name: &String| nodes.iter().any(|node| node.name() == name);
                ensure!(!dead.iter().any(exists), "{} still reports {dead:?} as dead", node.name());
                Ok(())
            })
        })
    }

    /// The nodes that the speaker of `node` reports as dead.
    ///
    /// # Errors
    /// The node has no Speaker.
    pub fn dead_nodes(&self, node: &str) -> Result<Vec<String>> {
        let mut speaker = self.lab.get_json(&["speaker", "-n", NAMESPACE, node])?;
        Ok(serde_json::from_value::<Option<_>>(speaker["status"]["deadNodes"].take())?.unwrap_or_default())
    }

    /// The name of the pod of `app` on a node.
    ///
    /// # Errors
    /// The node has no such pod.
    pub fn pod_on(&self, (namespace, app): (&str, &str), node: &str) -> Result<String> {
        let (label, field) = (format!("app={app}"), format!("--field-selector=spec.nodeName={node}"));
        let pods = self.lab.get_json(&["pods", "-n", namespace, "-l", &label, &field])?;
        let name = pods["items"][0]["metadata"]["name"].as_str();
        name.map(str::to_owned).with_context(|| format!("no pod of {app} on node {node}"))
    }

    /// Waits until a pod's condition `Ready` is True or is not; returns its reason.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_pod_ready(&self, namespace: &str, pod: &str, is_ready: bool) -> Result<String> {
        until(&format!("Ready={is_ready} on pod {pod}"), DEFAULT_TIMEOUT, || {
            let (status, reason, _) = condition(&self.lab.get_json(&["pod", "-n", namespace, pod])?, "Ready");
            ensure!((status == "True") == is_ready, "it is {status}");
            Ok(reason)
        })
    }

    /// The operator's changes of pods since a mark in the audit log.
    ///
    /// # Errors
    /// The audit log cannot be read.
    pub fn markings(&self, since: Mark) -> Result<Vec<Entry>> {
        Ok(self.operator_writes(since)?.into_iter().filter(|entry| entry.resource.starts_with("pods")).collect())
    }

    /// The sum of a series over the operator's replicas on nodes that have power.
    ///
    /// # Errors
    /// A replica does not answer.
    pub fn operator_metric(&self, series: &str) -> Result<f64> {
        let value = |pod: &Value| -> Result<f64> {
            let node = self.lab.node(pod["spec"]["nodeName"].as_str().context("the pod has no node")?)?;
            let Ok(netns) = node.netns() else { return Ok(0.0) };
            let address = pod["status"]["podIP"].as_str().context("the pod has no address")?;
            let metrics = Client::new(netns).curl(&format!("http://{address}:8080/metrics"))?;
            let value = metrics.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
            Ok(value.map_or(Ok(0.0), str::parse)?)
        };
        let pods = self.lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator"])?;
        pods["items"].as_array().into_iter().flatten().map(value).sum()
    }
}
