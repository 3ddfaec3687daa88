//! A probed Service that must stay undisturbed while a test changes unrelated configuration.
//!
//! It must keep its address and its owner, and have no outage. The owner is checked against the recorded frames,
//! because an address that moves away and back can cause a shorter outage than an overloaded machine does.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use serde_json::Value;

use super::{DEFAULT_TIMEOUT, Platform, TOLERATED_OUTAGE, workload};
use crate::observers::probe::Probe;
use crate::wait::until;

/// The probe interval: short enough to catch any outage, and long enough to add little load.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// A Service with its probe, and its initial address and owner.
pub struct Canary<'p> {
    platform: &'p Platform<'p>,
    namespace: String,
    address: String,
    owner: String,
    /// No other node may claim the address after this time.
    since: Timestamp,
    probe: Probe,
}

impl<'p> Canary<'p> {
    /// Creates the Service `web` with two pods in its own namespace, and waits until it responds.
    ///
    /// # Errors
    /// The Service gets no address or does not respond.
    pub fn start(platform: &'p Platform<'p>, namespace: &str) -> Result<Self> {
        Self::start_with(platform, namespace, workload::deployment(namespace, "web", 2))
    }

    /// Like [`Canary::start`], with this Deployment called `web`.
    ///
    /// # Errors
    /// As [`Canary::start`].
    pub fn start_with(platform: &'p Platform<'p>, namespace: &str, deployment: Value) -> Result<Self> {
        platform.lab.apply(&workload::manifest(&[
            workload::namespace(namespace),
            deployment,
            workload::service(namespace, "web"),
        ]))?;
        let address = platform.wait_address(namespace, "web", DEFAULT_TIMEOUT)?;
        let url = format!("http://{address}/");
        let client = platform.lab.client();
        until("the first page", DEFAULT_TIMEOUT, || client.pod_behind(&url))?;
        let deployment = ["rollout", "status", "-n", namespace, "deployment/web", "--timeout=60s"];
        platform.lab.kubectl(&deployment)?;
        let owner = platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
        let since = Timestamp::now();
        let probe = client.probe(&url, PROBE_INTERVAL)?;
        Ok(Self { platform, namespace: namespace.to_owned(), address, owner, since, probe })
    }

    /// The Service's address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Stops the probe, checks that the Service was undisturbed, and deletes the namespace.
    ///
    /// # Errors
    /// The Service has another address, another node answers or has claimed the address, or the client saw an outage.
    pub fn ensure_undisturbed(self) -> Result<()> {
        let addresses = self.platform.addresses(&self.namespace, "web")?;
        ensure!(addresses == [self.address.clone()], "it had {} and has {addresses:?}", self.address);
        let owner = self.platform.wait_owner(&self.address, DEFAULT_TIMEOUT)?;
        ensure!(owner == self.owner, "{} answered for {} and now {owner} does", self.owner, self.address);
        self.ensure_never_moved()?;
        let report = self.probe.stop().context("the canary's probe")?;
        let outage = report.longest_outage();
        ensure!(outage < TOLERATED_OUTAGE, "an outage of {outage:?}: {:?}", report.failures());
        self.platform.lab.observers().declare(|declared| {
            declared.changes.insert(format!("{}/web", self.namespace));
        });
        self.platform.lab.remove_namespace(&self.namespace)
    }

    /// Checks that no other node has claimed the address.
    fn ensure_never_moved(&self) -> Result<()> {
        let address: IpAddr = self.address.parse().context("an address")?;
        let captures = self.platform.lab.observers().recorder().captures(self.since, Timestamp::now());
        let claims = captures.iter().filter_map(|capture| Some((capture.at, capture.parsed.claim()?)));
        for (at, claim) in claims.filter(|(_, claim)| claim.address == address) {
            let node = self.platform.node_of(&claim.mac.to_string());
            let node = node.with_context(|| format!("a foreign host claimed {address} at {at}"))?;
            ensure!(node == self.owner, "{} answered for {address}, and {node} claimed it at {at}", self.owner);
        }
        Ok(())
    }
}
