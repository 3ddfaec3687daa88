//! Counts the connections that fail when a node with a pod dies, to an address that it owned and to one that it did not.

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::served::{HUNDRED_A_SECOND, NAMESPACE};
use super::{DEFAULT_TIMEOUT, Platform, workload};
use crate::observers::probe::Probe;
use crate::wait::until;

/// Among this many addresses, each of a few nodes almost certainly owns one.
const MAX_SERVICES: usize = 20;

/// Two clients, each with 100 connections a second.
pub struct DeathProbes {
    owned: Probe,
    other: Probe,
}

/// The connections that failed.
#[derive(Clone, Copy, Debug)]
pub struct Failed {
    /// To the address that the node owned.
    pub owned: usize,
    /// To the other address.
    pub other: usize,
}

impl DeathProbes {
    /// Starts both clients once they reach the node's pod. It adds Services for the shared pods as needed.
    ///
    /// # Errors
    /// The node owns all addresses or none, or its pod gets no connections.
    pub fn start(platform: &Platform<'_>, node: &str) -> Result<Self> {
        let [owned, other] = [true, false].map(|is_owner| find_url(platform, node, is_owner));
        let start = |url: String| platform.lab.client().probe(&url, HUNDRED_A_SECOND);
        Ok(Self { owned: start(owned?)?, other: start(other?)? })
    }

    /// Stops both clients.
    ///
    /// # Errors
    /// A client could not run.
    pub fn stop(self) -> Result<Failed> {
        Ok(Failed { owned: self.owned.stop()?.failed(), other: self.other.stop()?.failed() })
    }
}

fn find_url(platform: &Platform<'_>, node: &str, is_owner: bool) -> Result<String> {
    let candidate = |number| {
        let name = if number == 0 { "web".to_owned() } else { format!("web-{number}") };
        let mut service = workload::service(NAMESPACE, "web");
        service["metadata"]["name"] = json!(name);
        platform.lab.apply(&service.to_string())?;
        let address = platform.wait_address(NAMESPACE, &name, DEFAULT_TIMEOUT)?;
        let fits = (platform.wait_owner(&address, DEFAULT_TIMEOUT)? == node) == is_owner;
        anyhow::Ok(fits.then(|| format!("http://{address}/")))
    };
    let url = (0..MAX_SERVICES)
        .find_map(|number| candidate(number).transpose())
        .context("no address has such an owner")??;
    // After an earlier death, the pod could still be avoided, and no connection would fail.
    until(&format!("a page from the pod on {node}"), DEFAULT_TIMEOUT, || {
        ensure!(platform.lab.client().pod_behind(&url)?.message == node, "another pod answers");
        Ok(url.clone())
    })
}
