//! Stands in for the speakers' reports about pools with `allowNodeAddresses`, in a simulation without speakers.
//!
//! If the Nodes are known, they are assumed to have the addresses that they list. Otherwise every address of such a
//! pool is assumed to be a node's.

use crate::address::{Allocator, Blocker, offered_addresses};
use crate::cluster::Node;
use crds::{Configuration, Speaker};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The name of an assumed node or interface in messages.
const UNKNOWN: &str = "(unknown)";
/// A pool can be a /64, so only this many of its addresses are assumed to be a node's.
const MAX_PER_POOL: usize = 256;

/// The addresses that are assumed to be on the interfaces of nodes.
#[derive(Debug)]
pub(super) enum Assumed {
    /// The speakers report them.
    Nothing,
    /// The addresses of each Node.
    OfNodes(BTreeMap<String, BTreeSet<IpAddr>>),
    /// The addresses of all pools that have allowed node addresses so far.
    OfPools(BTreeSet<IpAddr>),
}

impl Assumed {
    pub(super) fn new(nodes: &[Node], speakers: &[Speaker]) -> Self {
        match (nodes, speakers) {
            (_, [_, ..]) => Self::Nothing,
            ([_, ..], []) => {
                Self::OfNodes(nodes.iter().map(|node| (node.name.clone(), node.addresses().collect())).collect())
            }
            ([], []) => Self::OfPools(BTreeSet::new()),
        }
    }

    /// Reports the assumed addresses to the allocator, before it gets `configuration`.
    pub(super) fn extend(&mut self, configuration: Option<&Configuration>, allocator: &mut Allocator) {
        let mut report = |node: &str, addresses: &BTreeSet<IpAddr>| {
            allocator.block(Blocker::Interface { node: node.to_owned(), interface: UNKNOWN.into() }, addresses.clone());
        };
        match self {
            Self::Nothing => {}
            Self::OfNodes(nodes) => nodes.iter().for_each(|(node, addresses)| report(node, addresses)),
            Self::OfPools(addresses) => {
                let pools = configuration.iter().flat_map(|configuration| &configuration.content.pools);
                let allowing = pools.filter(|pool| pool.spec.allow_node_addresses == Some(true));
                addresses.extend(allowing.flat_map(|pool| offered_addresses(pool, MAX_PER_POOL)));
                report(UNKNOWN, addresses);
            }
        }
    }
}
