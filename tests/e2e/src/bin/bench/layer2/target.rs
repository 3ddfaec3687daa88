//! The Service that a client probes during node failures. Its pods avoid the node that will fail, so only its addresses
//! move.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::network::client::Client;
use e2e::platform::served::probes::{Probes, url};
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;
use serde_json::json;

/// How long a probe continues after the event that it measures.
pub(super) const AFTERWARDS: Duration = Duration::from_millis(1_200);
/// Successful requests before a measurement starts.
const PAGES_BEFORE: usize = 50;

/// Two pods behind a dual-stack Service.
pub(super) struct Target<'p> {
    platform: &'p Platform<'p>,
    pub(super) served: Served<'p>,
}

impl<'p> Target<'p> {
    pub(super) fn deploy(platform: &'p Platform<'p>) -> Result<Self> {
        Ok(Self { platform, served: Served::dual_stack(platform)? })
    }

    /// Moves the pods to the other nodes; returns when no endpoint is on this one.
    pub(super) fn keep_off(&self, node: &str) -> Result<()> {
        self.place("NotIn", node, &|at| at != node)
    }

    /// Moves all pods to this node; returns when no endpoint is elsewhere.
    pub(super) fn keep_on(&self, node: &str) -> Result<()> {
        self.place("In", node, &|at| at == node)
    }

    /// The client on the segment.
    pub(super) fn client(&self) -> Client {
        self.platform.lab.client()
    }

    fn place(&self, operator: &str, node: &str, is_right: &dyn Fn(&str) -> bool) -> Result<()> {
        let places = json!([{"key": "kubernetes.io/hostname", "operator": operator, "values": [node]}]);
        let terms = json!({"nodeSelectorTerms": [{"matchExpressions": places}]});
        let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
        let patch = json!({"spec": {"template": {"spec": {"affinity": affinity}}}}).to_string();
        let lab = self.platform.lab;
        lab.kubectl(&["patch", "deployment", "-n", NAMESPACE, "web", "--type=merge", "--patch", &patch])?;
        lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=300s"])?;
        until("every endpoint to be on an allowed node", DEFAULT_TIMEOUT, || {
            let of_service = ["endpointslices", "-n", NAMESPACE, "-l", "kubernetes.io/service-name=web"];
            let slices = lab.get_json(&of_service)?;
            let endpoints = slices["items"].as_array().into_iter().flatten();
            let mut endpoints = endpoints.flat_map(|slice| slice["endpoints"].as_array().into_iter().flatten());
            ensure!(endpoints.all(|endpoint| endpoint["nodeName"].as_str().is_some_and(is_right)), "{slices}");
            Ok(())
        })
    }

    /// Starts probes for these addresses and waits until they get responses.
    pub(super) fn probe(&self, addresses: &[IpAddr]) -> Result<Probes> {
        for address in addresses {
            let url = url(*address);
            until(&format!("a page from {url}"), DEFAULT_TIMEOUT, || self.client().pod_behind(&url))?;
        }
        let probes = Probes::start(&self.client(), addresses)?;
        until("the first pages", DEFAULT_TIMEOUT, || {
            ensure!(probes.answered() >= PAGES_BEFORE, "{} so far", probes.answered());
            Ok(())
        })?;
        Ok(probes)
    }
}
