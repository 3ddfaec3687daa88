//! Picks the nodes that probe for an address whose routes wait, if no node answers for it on layer 2.
//!
//! A layer-2 owner probes before it answers, so its address needs no further probe.

use std::cmp::Reverse;

use super::rendezvous::Ticket;
use crate::cluster::Cluster;
use crate::eligibility::Holding;
use crate::view::InterfaceName;

/// With BGP alone, a dead node can count as alive for most of a minute. The second node keeps it from delaying the routes.
const PROBERS: usize = 2;

/// The interface on which this node probes for the address; `None` if it need not.
pub(super) fn own_interface(cluster: &Cluster<'_>, holding: &Holding<'_>) -> Option<InterfaceName> {
    if !cluster.awaits_probe(holding) {
        return None;
    }

    let mut candidates = Vec::new();
    for node in cluster.nodes.iter().filter(|node| node.is_alive()) {
        let interface = cluster.on_link(node, holding.address).find(|interface| interface.carrier);
        candidates.extend(interface.map(|interface| (node.name, &interface.name)));
    }
    let ticket = Ticket::of_address(holding.address);
    candidates.sort_by_key(|(node, _)| Reverse(Ticket::of_node(node).score(ticket)));

    let (_, interface) = candidates.into_iter().take(PROBERS).find(|(node, _)| **node == cluster.view.node)?;
    Some(interface.clone())
}
