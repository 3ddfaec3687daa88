//! The nodes through which an address can be probed, with the interfaces on which its traffic arrives.

use std::net::IpAddr;

use resolved::paths::Paths;

use crate::cluster::{Cluster, connected, faces};
use crate::nodes::NodeState;

/// A live node with a path, whatever its endpoints.
pub(super) struct Candidate<'a> {
    pub(super) node: NodeState<'a>,
    /// The interfaces that answer on layer 2, or else those of the sessions; `None` for any.
    pub(super) interfaces: Option<Vec<&'a str>>,
    pub(super) has_session: bool,
}

/// The candidates of all addresses in the class of this one.
pub(super) fn candidates<'a>(cluster: &Cluster<'a>, paths: &Paths<'a>, address: IpAddr) -> Vec<Candidate<'a>> {
    let candidate = |(position, node): (usize, &NodeState<'a>)| {
        let record = node.record.filter(|_| node.is_alive())?;
        let peers = Vec::from_iter(paths.bgp.nodes[position].iter().flat_map(|it| connected(node, it, address)));
        let interfaces = match &paths.layer2.nodes[position] {
            Ok(subnets) if !subnets.interfaces.is_empty() => {
                Some(subnets.interfaces.iter().map(|it| it.name).collect())
            }
            _ if peers.is_empty() => return None,
            _ => {
                let facing = record.interfaces.iter().filter(|it| peers.iter().any(|peer| faces(it, &peer.config)));
                // A record does not show VRFs, and the interface of the main default route is in none.
                let is_in_vrf = peers.iter().any(|peer| peer.config.vrf.is_some());
                Some(Vec::from_iter(facing.map(|it| it.name.as_str()))).filter(|it| !it.is_empty() || is_in_vrf)
            }
        };
        Some(Candidate { node: *node, interfaces, has_session: !peers.is_empty() })
    };
    cluster.nodes.iter().enumerate().filter_map(candidate).collect()
}
