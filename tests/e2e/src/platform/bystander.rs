//! A Service with a client at it that must notice nothing, whatever is done to configuration beside it.
//!
//! Rule: the same address, the same node that answers for it all the time, and no outage. Who answered is read from the frames: an
//! address that moves away and back may cost the client less than a busy machine does.
//! What it does not do: judge frames for other addresses; the checker does.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use serde_json::Value;

use super::{GENEROUS, Platform, TOLERATED, workload};
use crate::probe::Probe;
use crate::wait::until;

/// How often the client asks: often enough for any gap of the wire, seldom enough for a machine that is busy with tests.
const EVERY: Duration = Duration::from_millis(50);

/// A Service, its client, and what it had at the beginning.
pub struct Bystander<'p> {
    platform: &'p Platform<'p>,
    namespace: String,
    address: String,
    owner: String,
    /// From then on nobody else may claim the address.
    since: Timestamp,
    probe: Probe,
}

impl<'p> Bystander<'p> {
    /// A Service `web` with two pods in a namespace of its own, which answers when this returns.
    ///
    /// # Errors
    /// It has no address, or does not answer.
    pub fn start(platform: &'p Platform<'p>, namespace: &str) -> Result<Self> {
        Self::start_with(platform, namespace, workload::deployment(namespace, "web", 2))
    }

    /// Like [`Bystander::start`], with this Deployment called `web`.
    ///
    /// # Errors
    /// As [`Bystander::start`].
    pub fn start_with(platform: &'p Platform<'p>, namespace: &str, deployment: Value) -> Result<Self> {
        platform.lab.apply(&workload::manifest(&[
            workload::namespace(namespace),
            deployment,
            workload::service(namespace, "web"),
        ]))?;
        let address = platform.wait_address(namespace, "web", GENEROUS)?;
        let url = format!("http://{address}/");
        let client = platform.lab.client();
        until("the first page", GENEROUS, || client.pod_behind(&url))?;
        let deployment = ["rollout", "status", "-n", namespace, "deployment/web", "--timeout=300s"];
        platform.lab.kubectl(&deployment)?;
        let owner = platform.wait_owner(&address, GENEROUS)?;
        let since = Timestamp::now();
        let probe = client.probe(&url, EVERY)?;
        Ok(Self { platform, namespace: namespace.to_owned(), address, owner, since, probe })
    }

    /// The address that it got.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Ends the probe, judges, and removes the namespace.
    ///
    /// # Errors
    /// The Service has another address, another node answers or has claimed the address, or the client saw an outage.
    pub fn noticed_nothing(self) -> Result<()> {
        let addresses = self.platform.addresses(&self.namespace, "web")?;
        ensure!(addresses == [self.address.clone()], "it had {} and has {addresses:?}", self.address);
        let owner = self.platform.wait_owner(&self.address, GENEROUS)?;
        ensure!(owner == self.owner, "{} answered for {} and now {owner} does", self.owner, self.address);
        self.never_moved()?;
        let report = self.probe.stop().context("the bystander's probe")?;
        let outage = report.longest_outage();
        ensure!(outage < TOLERATED, "an outage of {outage:?}: {:?}", report.failures());
        self.platform.lab.observers().declare(|declared| {
            declared.changes.insert(format!("{}/web", self.namespace));
        });
        self.platform.lab.remove_namespace(&self.namespace)
    }

    /// No other node has claimed the address.
    fn never_moved(&self) -> Result<()> {
        let address: IpAddr = self.address.parse().context("an address")?;
        let sightings = self.platform.lab.observers().recorder().sightings(self.since, Timestamp::now());
        let claims = sightings.iter().filter_map(|sighting| Some((sighting.at, sighting.parsed.claim()?)));
        for (at, claim) in claims.filter(|(_, claim)| claim.address == address) {
            let node = self.platform.node_of(&claim.mac.to_string());
            let node = node.with_context(|| format!("somebody claimed {address} at {at}"))?;
            ensure!(node == self.owner, "{} answered for {address}, and {node} claimed it at {at}", self.owner);
        }
        Ok(())
    }
}
