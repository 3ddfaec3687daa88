//! The nodes through which an address can be probed, with the interfaces on which its traffic arrives.

use std::net::IpAddr;

use resolved::paths::Paths;
use resolved::{PeerConfig, Target};

use crate::cluster::{Cluster, connected};
use crate::nodes::NodeState;
use crate::view::Interface;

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

/// Whether a peer's router is on the link of this interface.
fn faces(interface: &Interface, peer: &PeerConfig) -> bool {
    match &peer.target {
        Target::Address(router) => interface
            .subnets
            .iter()
            .any(|it| it.contains(router) || peer.source_address.is_some_and(|own| it.contains(&own))),
        Target::LinkLocal { interface: name, .. } | Target::Unnumbered { interface: name } => {
            interface.name.as_str() == name
        }
        Target::DefaultGateway(_) => interface.default_route && peer.vrf.is_none(),
    }
}
