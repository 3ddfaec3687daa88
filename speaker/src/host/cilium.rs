//! Finds out whether this node's Cilium agent is still loading its programs after a boot.
//!
//! The agent and its Node are ready many seconds before they forward. Only the port of Cilium's node health checks opens
//! afterwards. Those checks can be off, so a closed port counts only if it is open on another node.

use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::links::Links;

const HEALTH_PORT: u16 = 4240;
const TIMEOUT: Duration = Duration::from_secs(1);
/// Some of the other nodes may be down, or booting too.
const COMPARED_NODES: usize = 5;

/// Whether Cilium runs on the host with these interfaces.
pub(crate) fn is_present(links: &Links) -> bool {
    links.iter().any(|link| link.name == "cilium_host")
}

/// The wait for the agent. It ends once, because the programs stay loaded when the agent restarts.
pub(super) struct Startup<F> {
    /// This node's address, until the wait has ended.
    pub(super) own: Option<IpAddr>,
    pub(super) links: watch::Receiver<Links>,
    /// Returns the addresses of all nodes, once they are known.
    pub(super) nodes: F,
}

impl<F: Fn() -> Option<Vec<IpAddr>>> Startup<F> {
    pub(super) async fn is_loading(&mut self) -> bool {
        let Some(own) = self.own.filter(|_| is_present(&self.links.borrow())) else { return false };
        let Some(nodes) = (self.nodes)() else { return false };
        self.own = is_closed_only_here(own, &nodes, HEALTH_PORT).await.then_some(own);
        self.own.is_some()
    }
}

/// `None` after a timeout.
async fn is_open(node: IpAddr, port: u16) -> Option<bool> {
    Some(timeout(TIMEOUT, TcpStream::connect((node, port))).await.ok()?.is_ok())
}

async fn is_closed_only_here(own: IpAddr, nodes: &[IpAddr], port: u16) -> bool {
    let others = nodes.iter().copied().filter(|node| *node != own).take(COMPARED_NODES);
    let attempts = Vec::from_iter(others.map(|node| is_open(node, port)));
    is_open(own, port).await == Some(false) && join_all(attempts).await.contains(&Some(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn closed_port_counts_only_if_another_node_has_it_open() {
        let nodes @ [booting, working, _] = [1, 2, 3].map(|last| IpAddr::from([127, 42, 40, last]));
        let listener = std::net::TcpListener::bind((working, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(is_closed_only_here(booting, &nodes, port).await);
        assert!(!is_closed_only_here(working, &nodes, port).await);
        assert!(!is_closed_only_here(booting, &[booting, nodes[2]], port).await);
    }
}
