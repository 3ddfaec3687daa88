//! The flags for a lab whose nodes run API servers.
//!
//! Only the nodes' servers are endpoints of `default/kubernetes`, so pods depend on them as in a real cluster. etcd and
//! the lab's own server stay off the nodes. That server stands in for the local load balancer that k3s and Talos give
//! their kubelets, and it lets tests watch the cluster while nodes fail.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::Result;

use super::flags;
use crate::network::{Host, api_address};
use crate::system::site::Site;

/// An address on the segment that is in the certificates of the nodes' API servers.
pub const LAYER2_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 240);
/// An address outside the segment that is in those certificates.
pub const ROUTED_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 32, 240);

/// Keeps the lab's own server out of the endpoints of `default/kubernetes`.
pub(super) const NO_ENDPOINT: &str = "--endpoint-reconciler-type=none";

/// Makes etcd listen on the segment too. The last value of an etcd flag wins.
pub(super) fn etcd_on_segment() -> String {
    format!("--listen-client-urls={},{}", flags::ETCD, etcd_url())
}

/// Issues the certificates of a node's API server and returns its flags.
///
/// # Errors
/// A certificate cannot be written.
pub fn api_server_flags(site: &Site, host: &Host) -> Result<Vec<String>> {
    let addresses: [IpAddr; 4] = [host.ipv4().into(), host.ipv6().into(), LAYER2_ADDRESS.into(), ROUTED_ADDRESS.into()];
    let mut flags = flags::api_server(site, &format!("apiserver-{}", host.name), &addresses)?;
    // Several servers cannot share one audit log.
    let replaced = ["--etcd-servers=", "--advertise-address=", "--audit-"];
    flags.retain(|flag| !replaced.iter().any(|prefix| flag.starts_with(prefix)));
    flags.extend([format!("--etcd-servers={}", etcd_url()), format!("--advertise-address={}", host.ipv4())]);
    Ok(flags)
}

fn etcd_url() -> String {
    format!("http://{}:2379", api_address())
}
