//! The options with which a lab starts.

use std::time::Duration;

use crds::names::label;

use crate::cluster::control_plane::Grace;
use crate::cluster::node::NodeOptions;

/// The configuration of a lab.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabOptions {
    /// The nodes, in the order of their addresses.
    pub nodes: Vec<NodeOptions>,
    /// How long a silent node stays `Ready`.
    pub grace: Grace,
    /// kube-proxy's `minSyncPeriod`. The default of one second would dominate most measurements, but with thousands of
    /// Services a shorter period starves the other processes.
    pub proxy_sync_period: Duration,
    /// Further flags of the API server.
    pub api_server_flags: &'static [&'static str],
    /// Sets of programs that the lab needs besides `cluster`: files in `tests/e2e/tools/sets`, without `.sh`.
    /// A set's argument follows an equals sign.
    pub tool_sets: &'static [&'static str],
    /// Whether [the usual stack](crate::platform::installed::installed) has `nodeRules` and their privilege.
    pub has_node_rules: bool,
}

impl Default for LabOptions {
    /// Three workers, `a`, `b` and `c`.
    fn default() -> Self {
        let nodes = ["a", "b", "c"].map(NodeOptions::worker).to_vec();
        Self {
            nodes,
            grace: Grace::default(),
            proxy_sync_period: Duration::from_millis(100),
            api_server_flags: &[],
            tool_sets: &[],
            has_node_rules: false,
        }
    }
}

impl LabOptions {
    /// Returns options for `count` workers called `a`, `b`, `c` and so on.
    #[must_use]
    pub fn with_nodes(count: u8) -> Self {
        let names = (b'a'..=b'z').take(usize::from(count)).map(|letter| char::from(letter).to_string());
        Self { nodes: names.map(|name| NodeOptions::worker(&name)).collect(), ..Self::default() }
    }

    /// Gives kube-proxy and the node controller Kubernetes' default timers.
    #[must_use]
    pub fn with_default_timing(self) -> Self {
        Self { proxy_sync_period: Duration::from_secs(1), grace: Grace(Duration::from_secs(50)), ..self }
    }

    /// The nodes `a`, `b` and `c`, which run the control plane and all pods, with default timers.
    #[must_use]
    pub fn control_plane_only() -> Self {
        let mut options = Self::default().with_default_timing();
        for node in &mut options.nodes {
            node.runs_api_server = true;
            node.labels.insert("node-role.kubernetes.io/etcd".to_owned(), "true".to_owned());
        }
        options
    }

    /// Like [`Self::control_plane_only`], with the exclude label on those nodes, and the worker `d`.
    #[must_use]
    pub fn with_api_servers() -> Self {
        let options = Self::control_plane_only();
        let servers = options.nodes.into_iter().map(|node| node.label(label::EXCLUDE_FROM_LOAD_BALANCERS, ""));
        Self { nodes: servers.chain([NodeOptions::worker("d")]).collect(), ..options }
    }

    /// The nodes' names.
    pub(super) fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }
}
