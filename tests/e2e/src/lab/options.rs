//! The options with which a lab starts.

use std::time::Duration;

use crds::names::label;

use crate::cluster::control_plane::Grace;
use crate::cluster::node::NodeOptions;

/// The configuration of a lab.
#[derive(Debug, Clone)]
pub struct LabOptions {
    /// The nodes, in the order of their addresses.
    pub nodes: Vec<NodeOptions>,
    /// How long a silent node stays `Ready`.
    pub grace: Grace,
    /// kube-proxy's `minSyncPeriod`. The default of one second would dominate most measurements, but with thousands of
    /// Services a shorter period starves the other processes.
    pub proxy_sync_period: Duration,
    /// Sets of programs that the lab needs besides `cluster`: files in `tests/e2e/tools/sets`, without `.sh`.
    pub tool_sets: &'static [&'static str],
}

impl Default for LabOptions {
    /// Three workers, `a`, `b` and `c`.
    fn default() -> Self {
        let nodes = ["a", "b", "c"].map(NodeOptions::worker).to_vec();
        Self { nodes, grace: Grace::default(), proxy_sync_period: Duration::from_millis(100), tool_sets: &[] }
    }
}

impl LabOptions {
    /// Returns options for `count` workers called `a`, `b`, `c` and so on.
    #[must_use]
    pub fn with_nodes(count: u8) -> Self {
        let names = (b'a'..=b'z').take(usize::from(count)).map(|letter| char::from(letter).to_string());
        Self { nodes: names.map(|name| NodeOptions::worker(&name)).collect(), ..Self::default() }
    }

    /// The control-plane nodes `a`, `b` and `c`, which run an API server and have the exclude label, and the worker
    /// `d`.
    #[must_use]
    pub fn with_api_servers() -> Self {
        let server = |name| NodeOptions {
            runs_api_server: true,
            ..NodeOptions::worker(name).label(label::EXCLUDE_FROM_LOAD_BALANCERS, "")
        };
        Self { nodes: vec![server("a"), server("b"), server("c"), NodeOptions::worker("d")], ..Self::default() }
    }

    /// The nodes' names.
    pub(super) fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }
}
