//! A summary of a Service's endpoints: whether it has any, and which nodes have a usable one.
//!
//! As in kube-proxy, an endpoint is usable if it is ready or serving, so a terminating endpoint that still serves
//! counts (KEP-1669, KEP-1672; `EndpointConditions` in discovery.k8s.io/v1). The summary omits all other detail. That
//! saves memory with ten thousand Services, and most pod changes leave it unchanged.

use std::sync::{Arc, LazyLock};

use super::names::NodeName;

/// The conditions of one endpoint in an EndpointSlice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct EndpointConditions {
    /// `ready`. Absent means unknown, which counts as true.
    pub ready: Option<bool>,
    /// `serving`: like `ready`, but also true for a terminating endpoint that still serves. Defaults to `ready`.
    pub serving: Option<bool>,
}

impl EndpointConditions {
    /// Whether kube-proxy may send traffic there.
    #[must_use]
    pub fn usable(self) -> bool {
        self.is_ready() || self.serving.unwrap_or(false)
    }

    /// Whether it should get new connections. A terminating endpoint gets them only if there is no ready one.
    #[must_use]
    pub fn is_ready(self) -> bool {
        self.ready.unwrap_or(true)
    }
}

/// The endpoints of a Service or of one EndpointSlice. A clone is cheap, so a Service with a single slice shares them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoints(Arc<Summary>);

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Summary {
    // The nodes with a usable endpoint; sorted, without duplicates.
    nodes: Box<[NodeName]>,
    // The subset of `nodes` whose usable endpoints are all terminating; sorted.
    terminating: Box<[NodeName]>,
    // The nodes whose endpoints are all unusable; sorted.
    unready: Box<[NodeName]>,
    // A usable endpoint is outside the cluster.
    external: bool,
    // There is an endpoint, usable or not.
    exist: bool,
    // The endpoints come from one IPv6 slice. Never set for a union of slices.
    ipv6: bool,
    // A proxy on every node serves the Service, and its endpoint is only a placeholder.
    placeholder: bool,
    // Ready endpoints on this node. Other nodes' counts are not kept, so that their pods come and go unnoticed.
    ready_here: u32,
}

/// No endpoints.
impl Default for Endpoints {
    fn default() -> Self {
        static NONE: LazyLock<Endpoints> = LazyLock::new(|| Endpoints(Arc::default()));
        NONE.clone()
    }
}

impl Endpoints {
    /// Summarizes endpoints, each given by its node (`None` outside the cluster) and its conditions.
    #[must_use]
    pub fn new(endpoints: impl IntoIterator<Item = (Option<NodeName>, EndpointConditions)>) -> Self {
        let (mut ready, mut terminating, mut external, mut exist) = (Vec::new(), Vec::new(), false, false);
        let mut unready = Vec::new();
        for (node, conditions) in endpoints {
            exist = true;
            match node {
                _ if !conditions.usable() => unready.extend(node),
                Some(node) if conditions.is_ready() => ready.push(node),
                Some(node) => terminating.push(node),
                None => external = true,
            }
        }
        Self(Arc::new(Summary { external, exist, ..Summary::on_nodes(ready, terminating, unready) }))
    }

    /// Marks the endpoints as those of an IPv6 slice. kube-proxy takes each family from its own slices.
    #[must_use]
    pub fn for_ipv6(self) -> Self {
        Self(Arc::new(Summary { ipv6: true, ..Arc::unwrap_or_clone(self.0) }))
    }

    /// Marks the endpoints as a placeholder for a proxy that runs on every node.
    #[must_use]
    pub fn into_placeholder(self) -> Self {
        Self(Arc::new(Summary { placeholder: true, ..Arc::unwrap_or_clone(self.0) }))
    }

    /// Sets the number of ready endpoints on this node.
    #[must_use]
    pub fn with_ready_here(self, ready_here: u32) -> Self {
        if self.0.ready_here == ready_here {
            return self;
        }
        Self(Arc::new(Summary { ready_here, ..Arc::unwrap_or_clone(self.0) }))
    }

    /// Whether they stand for a proxy that runs on every node.
    #[must_use]
    pub fn is_placeholder(&self) -> bool {
        self.0.placeholder
    }

    /// How many ready endpoints are on this node.
    #[must_use]
    pub fn ready_here(&self) -> u32 {
        self.0.ready_here
    }

    /// Whether another clone exists.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Whether they come from an IPv6 slice.
    #[must_use]
    pub fn are_for_ipv6(&self) -> bool {
        self.0.ipv6
    }

    /// Whether there is no endpoint at all, usable or not.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !self.0.exist
    }

    /// Whether there is a usable endpoint, on any node or outside the cluster.
    #[must_use]
    pub fn any_usable(&self) -> bool {
        self.0.external || !self.0.nodes.is_empty()
    }

    /// Whether there are usable endpoints, and each is on a node for which `is_wanted` holds.
    #[must_use]
    pub fn are_all_on(&self, is_wanted: impl FnMut(&NodeName) -> bool) -> bool {
        !self.0.external && !self.0.nodes.is_empty() && self.0.nodes.iter().all(is_wanted)
    }

    /// Whether the given node has a usable endpoint.
    #[must_use]
    pub fn on(&self, node: &NodeName) -> bool {
        self.0.nodes.binary_search(node).is_ok()
    }

    /// The nodes that have endpoints, none of them usable.
    #[must_use]
    pub fn unready_nodes(&self) -> &[NodeName] {
        &self.0.unready
    }

    /// Whether the given node has endpoints, and none of them is usable.
    #[must_use]
    pub fn are_unready_on(&self, node: &NodeName) -> bool {
        self.0.unready.binary_search(node).is_ok()
    }

    /// The nodes whose usable endpoints are all terminating. They will soon have none.
    #[must_use]
    pub fn terminating(&self) -> &[NodeName] {
        &self.0.terminating
    }

    /// The nodes that have a usable endpoint, sorted by name.
    #[must_use]
    pub fn nodes(&self) -> &[NodeName] {
        &self.0.nodes
    }
}

impl Summary {
    /// A summary from the nodes with ready endpoints, with terminating ones that still serve, and with others.
    fn on_nodes(ready: Vec<NodeName>, mut terminating: Vec<NodeName>, mut unready: Vec<NodeName>) -> Self {
        terminating.retain(|node| !ready.contains(node));
        let nodes = sorted(ready.into_iter().chain(terminating.iter().cloned()).collect());
        unready.retain(|node| nodes.binary_search(node).is_err());
        Self {
            nodes: nodes.into(),
            unready: sorted(unready).into(),
            terminating: sorted(terminating).into(),
            ..Self::default()
        }
    }
}

/// The union of several slices.
impl<'a> FromIterator<&'a Self> for Endpoints {
    fn from_iter<I: IntoIterator<Item = &'a Self>>(slices: I) -> Self {
        let (mut ready, mut terminating, mut sum) = (Vec::new(), Vec::new(), Summary::default());
        let mut unready = Vec::new();
        for slice in slices {
            unready.extend(slice.0.unready.iter().cloned());
            ready.extend(slice.0.nodes.iter().filter(|node| !slice.0.terminating.contains(node)).cloned());
            terminating.extend(slice.0.terminating.iter().cloned());
            sum.external |= slice.0.external;
            sum.exist |= slice.0.exist;
            sum.placeholder |= slice.0.placeholder;
            sum.ready_here += slice.0.ready_here;
        }
        let Summary { nodes, terminating, unready, .. } = Summary::on_nodes(ready, terminating, unready);
        Self(Arc::new(Summary { nodes, terminating, unready, ..sum }))
    }
}

/// One usable endpoint on each of these nodes.
impl FromIterator<NodeName> for Endpoints {
    fn from_iter<I: IntoIterator<Item = NodeName>>(nodes: I) -> Self {
        Self::new(nodes.into_iter().map(|node| (Some(node), EndpointConditions::default())))
    }
}

fn sorted(mut nodes: Vec<NodeName>) -> Vec<NodeName> {
    nodes.sort();
    nodes.dedup();
    nodes
}
