//! Checks the machine that runs the test. A node or a pod reaches each address through its own service proxy, so the test
//! would pass there even if the network dropped everything.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use anyhow::{Context as _, bail};
use ipnet::IpNet;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use kube::api::{Api, ListParams};
use operator_core::cluster::Node;

use super::wire::PORT;
use crate::cluster::connection::{Cluster, cause};

const FIX: &str = "run `lbstack test` on a client's machine, outside the cluster";

/// The address from which this machine would reach `remote`, or `None` without a route. It sends no packet.
pub(super) fn source_for(remote: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if remote.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((remote, PORT)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Fails if a pod behind a `Local` Service sees a source inside the cluster, as it does through a VPN that ends there.
pub(super) fn ensure_external(source: IpAddr, internal: &[IpNet]) -> anyhow::Result<()> {
    if internal.iter().any(|range| range.contains(&source)) {
        bail!("this machine's connections enter the cluster at {source}, so they do not cross the network; {FIX}");
    }
    Ok(())
}

/// Fails on a node or in a pod of this cluster.
pub(super) fn ensure_outside(cluster: &Cluster, nodes: &[Node]) -> anyhow::Result<()> {
    let mut own_address = None;
    for node in nodes {
        for address in node.addresses() {
            let source = source_for(address);
            if source == Some(address) {
                bail!("this machine is node {}, so its connections would not cross the network; {FIX}", node.name);
            }
            own_address = own_address.or(source);
        }
    }

    // Every pod has this variable, but a pod of another cluster is an ordinary client.
    let Some(own_address) = own_address.filter(|_| std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()) else {
        return Ok(());
    };
    let with_address = ListParams::default().fields(&format!("status.podIP={own_address},status.phase=Running"));
    let pods = cluster.runtime.block_on(Api::<Pod>::all(cluster.client.clone()).list_metadata(&with_address));
    let pods = pods.map_err(|error| anyhow::anyhow!(cause(&error)));
    if let Some(pod) = pods.with_context(|| format!("this seems to be a pod of the cluster; {FIX}"))?.items.first() {
        bail!("this is pod {}, so its connections would not cross the network; {FIX}", pod.name_any());
    }
    Ok(())
}
