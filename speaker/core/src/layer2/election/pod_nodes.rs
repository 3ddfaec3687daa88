//! Finds the nodes that can serve an address with `Local` Services. The operator watches no pods, so its guard reads them
//! in the status.

use std::net::IpAddr;

use crate::cluster::Cluster;
use crate::eligibility::Holding;
use crate::incremental::SharedMap;
use crate::view::{Few, NodeName, View};

/// For each address with a `Local` Service, the sorted nodes that have a usable endpoint of all such Services.
pub type PodNodes = SharedMap<IpAddr, Few<NodeName>>;

/// Updates the entries of these addresses.
pub(crate) fn find_pod_nodes(all: &mut PodNodes, view: &View, addresses: &[IpAddr]) {
    let cluster = std::cell::LazyCell::new(|| Cluster::new(view));
    for &address in addresses {
        let is_local = view.services.holders(address).iter().any(|service| service.is_local(address));
        let holding = if is_local { cluster.holding(address) } else { None };
        all.set(address, holding.map(|holding| pod_nodes(&holding)));
    }
}

fn pod_nodes(holding: &Holding<'_>) -> Few<NodeName> {
    let of_first = holding.local().take(1).flat_map(|service| service.endpoints_for(holding.address).nodes());
    of_first.filter(|node| holding.is_served_on(node)).cloned().collect()
}
