//! Probes all addresses of a Service at once.
//!
//! Each address has its own report, so a working address cannot hide an outage of another.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use jiff::Timestamp;

use super::HUNDRED_A_SECOND;
use crate::cluster::node::Node;
use crate::network::client::Client;
use crate::observers::probe::Probe;
use crate::observers::probe::report::{Outage, Report};

/// Returns the URL of a Service's page at an address.
#[must_use]
pub fn url(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => format!("http://{address}/"),
        IpAddr::V6(address) => format!("http://[{address}]/"),
    }
}

/// Deletes a node's conntrack entries for an address. A node never sees the end of a connection that was open when the
/// address moved away, so its entry stays. A later connection from the same port would follow that entry, and time out
/// or be refused if the pod is gone.
///
/// # Errors
/// The node is powered off, or `conntrack` is missing.
pub fn flush_conntrack(node: &Node, address: IpAddr) -> Result<()> {
    match node.netns()?.run("conntrack", &["--delete", "--orig-dst", &address.to_string()]) {
        // conntrack exits with 1 both on failure and when there was nothing to delete.
        Err(error) if format!("{error:#}").contains(" 0 flow entries have been deleted") => Ok(()),
        // conntrack gives up at an entry that has expired since its listing, as those of the speakers' probes often do.
        Err(error) if format!("{error:#}").contains("such conntrack doesn't exist") => flush_conntrack(node, address),
        deleted => deleted.map(drop),
    }
}

/// A running probe of each address.
pub struct Probes(Vec<(IpAddr, Probe)>);

impl Probes {
    /// Starts one probe per address, each with 100 connections per second.
    ///
    /// # Errors
    /// As [`Probe::start`].
    pub fn start(client: &Client, addresses: &[IpAddr]) -> Result<Self> {
        let start = |address: &IpAddr| Ok((*address, client.probe(&url(*address), HUNDRED_A_SECOND)?));
        addresses.iter().map(start).collect::<Result<_>>().map(Self)
    }

    /// The smallest number of successful attempts among the addresses.
    #[must_use]
    pub fn answered(&self) -> usize {
        self.0.iter().map(|(_, probe)| probe.answered()).min().unwrap_or_default()
    }

    /// Stops the probes and returns their reports.
    ///
    /// # Errors
    /// As [`Probe::stop`].
    pub fn stop(self) -> Result<Reports> {
        self.0.into_iter().map(|(address, probe)| Ok((address, probe.stop()?))).collect::<Result<_>>().map(Reports)
    }
}

/// The report of each address.
#[derive(Clone, Debug)]
pub struct Reports(Vec<(IpAddr, Report)>);

impl Reports {
    /// Iterates over the addresses and their reports.
    pub fn iter(&self) -> impl Iterator<Item = (IpAddr, &Report)> {
        self.0.iter().map(|(address, report)| (*address, report))
    }

    /// The start of the earliest probe.
    #[must_use]
    pub fn started(&self) -> Timestamp {
        self.0.iter().map(|(_, report)| report.started).min().unwrap_or_default()
    }

    /// The outages of all addresses.
    #[must_use]
    pub fn outages(&self) -> Vec<Outage> {
        self.0.iter().flat_map(|(_, report)| report.outages()).collect()
    }

    /// The longest outage, or zero if there was none.
    #[must_use]
    pub fn longest_outage(&self) -> Duration {
        self.0.iter().map(|(_, report)| report.longest_outage()).max().unwrap_or_default()
    }

    /// How many attempts failed.
    #[must_use]
    pub fn failed(&self) -> usize {
        self.0.iter().map(|(_, report)| report.failed()).sum()
    }
}

impl fmt::Display for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, (address, report)) in self.0.iter().enumerate() {
            write!(f, "{}{address}: {report}", if number == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}
