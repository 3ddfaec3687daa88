//! Answers the speakers' probes on a node without a working service proxy, so that its Services count as reachable.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::Result;

use super::netns::Netns;

/// Redirects port 80 of an IPv4 prefix to the returned socket. A probe never completes its handshake, so the caller only
/// has to keep the socket open.
///
/// # Errors
/// The socket or the rule cannot be created.
pub fn listen(node: &Netns, prefix: &str) -> Result<TcpListener> {
    let listener = node.within(|| Ok(TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?))?;
    let rule = format!("ip daddr {prefix} tcp dport 80 redirect to :{}", listener.local_addr()?.port());
    let chain = format!("chain prerouting {{ type nat hook prerouting priority dstnat; {rule}; }}");
    node.run("nft", &[&format!("table ip responder {{ {chain}; }}")])?;
    Ok(listener)
}
