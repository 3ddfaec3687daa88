//! A client that asks at every address of a Service at once, and what it saw at each.
//!
//! Rule: an address that is not answered is not made good by another that is: each has its own attempts and outages.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use jiff::Timestamp;

use super::HUNDRED_A_SECOND;
use crate::client::Client;
use crate::node::Node;
use crate::probe::Probe;
use crate::probe::report::{Outage, Report};

/// Where a Service is asked for a page at an address.
#[must_use]
pub fn url(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => format!("http://{address}/"),
        IpAddr::V6(address) => format!("http://[{address}]/"),
    }
}

/// A node never sees the end of a connection that was open when the address left it, and conntrack keeps where it led. A later one from
/// the same port goes there too: it times out if that pod is gone, and is refused if its address has become another's.
///
/// # Errors
/// The node has no power, or no `conntrack`.
pub fn forget_connections(node: &Node, address: IpAddr) -> Result<()> {
    match node.netns()?.run("conntrack", &["--delete", "--orig-dst", &address.to_string()]) {
        // It ends with 1 when there was none, as it does when it fails.
        Err(error) if format!("{error:#}").contains(" 0 flow entries have been deleted") => Ok(()),
        deleted => deleted.map(drop),
    }
}

/// A running probe of each address.
pub struct Probes(Vec<(IpAddr, Probe)>);

impl Probes {
    /// Starts them, a hundred connections a second each.
    ///
    /// # Errors
    /// As [`Probe::start`].
    pub fn start(client: &Client, addresses: &[IpAddr]) -> Result<Self> {
        let start = |address: &IpAddr| Ok((*address, client.probe(&url(*address), HUNDRED_A_SECOND)?));
        addresses.iter().map(start).collect::<Result<_>>().map(Self)
    }

    /// How many attempts were answered so far, at the address with the fewest.
    #[must_use]
    pub fn answered(&self) -> usize {
        self.0.iter().map(|(_, probe)| probe.answered()).min().unwrap_or_default()
    }

    /// Ends them; what they saw.
    ///
    /// # Errors
    /// As [`Probe::stop`].
    pub fn stop(self) -> Result<Reports> {
        self.0.into_iter().map(|(address, probe)| Ok((address, probe.stop()?))).collect::<Result<_>>().map(Reports)
    }
}

/// What was seen at each address.
#[derive(Clone, Debug)]
pub struct Reports(Vec<(IpAddr, Report)>);

impl Reports {
    /// Address by address.
    pub fn iter(&self) -> impl Iterator<Item = (IpAddr, &Report)> {
        self.0.iter().map(|(address, report)| (*address, report))
    }

    /// When the first of them started.
    #[must_use]
    pub fn started(&self) -> Timestamp {
        self.0.iter().map(|(_, report)| report.started).min().unwrap_or_default()
    }

    /// The outages of all addresses.
    #[must_use]
    pub fn outages(&self) -> Vec<Outage> {
        self.0.iter().flat_map(|(_, report)| report.outages()).collect()
    }

    /// The longest of them; zero without one.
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
