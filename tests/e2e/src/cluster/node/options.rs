//! The options with which a node is created.

use std::collections::BTreeMap;

/// The name, labels and taints of a new node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeOptions {
    /// At most 10 characters, a DNS label.
    pub name: String,
    /// Labels in addition to those that the kubelet sets.
    pub labels: BTreeMap<String, String>,
    /// Taints that apply from the start.
    pub taints: Vec<Taint>,
    /// Whether the node runs an API server and the rest of the control plane. Only the nodes that a lab starts with can.
    pub runs_api_server: bool,
}

/// A Kubernetes taint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Taint {
    /// The key, `node-role.kubernetes.io/control-plane`.
    pub key: String,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: String,
}

impl NodeOptions {
    /// An ordinary worker.
    #[must_use]
    pub fn worker(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// A node labelled and tainted like one of the control plane.
    #[must_use]
    pub fn control_plane(name: &str) -> Self {
        const ROLE: &str = "node-role.kubernetes.io/control-plane";
        Self::worker(name).label(ROLE, "").taint(ROLE, "NoSchedule")
    }

    /// Adds a label.
    #[must_use]
    pub fn label(mut self, key: &str, value: &str) -> Self {
        self.labels.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Adds a taint.
    #[must_use]
    pub fn taint(mut self, key: &str, effect: &str) -> Self {
        self.taints.push(Taint { key: key.to_owned(), effect: effect.to_owned() });
        self
    }
}
