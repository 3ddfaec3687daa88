//! Messages that name the nodes and interfaces behind a reason, where the reason's own message cannot.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use resolved::paths::{Obstacle, Paths};

use super::Announcements;
use crate::cluster::Cluster;
use crate::eligibility::{Needs, Withheld, explain_node_address};
use crate::incremental::SharedMap;
use crate::view::{Interface, L2Advertisement, Pool, View, any_matches};

/// The maximum number of nodes named in a message.
const NAMED_NODES: usize = 5;

/// Specific messages for addresses that no node answers for. Addresses without an entry have their reason's message.
pub type Explanations = SharedMap<IpAddr, Arc<str>>;

/// Updates the messages of these addresses.
pub(crate) fn explain(messages: &mut Explanations, view: &View, announcements: &Announcements, addresses: &[IpAddr]) {
    let cluster = LazyCell::new(|| Cluster::new(view));
    let mut by_class = BTreeMap::<_, Arc<str>>::new();
    let mut message = |address: &IpAddr| {
        let decision = announcements.addresses.get(address)?;
        let reason = decision.unanswered()?;
        let message = if matches!(reason, Withheld::NoInterface | Withheld::PodsOffSubnet) {
            let (holding, pool) = (cluster.holding(*address)?, cluster.pools.announcing(*address).ok()?);
            let paths = cluster.paths(&holding, pool, holding.served(Needs::AnyEndpoint));
            let message = by_class.entry((reason, &pool.name, paths.class)).or_insert_with(|| {
                off_subnet(&cluster, &paths, *address, reason).unwrap_or_else(|| no_interface(view, pool)).into()
            });
            Arc::clone(message)
        } else if reason == Withheld::AddressOfOtherNode {
            format!("the address is {} and cannot fail over", view.node_addresses.get(address)?).into()
        } else if reason == Withheld::AnotherSpeaker {
            let node = decision.owner.as_ref()?;
            format!("node {node} keeps answering for it: if MetalLB or another load balancer runs there, remove it")
                .into()
        } else {
            let owner = view.node_addresses.get(address).filter(|_| reason == Withheld::AddressInUse)?;
            explain_node_address(owner).into()
        };
        Some(message)
    };
    addresses.iter().for_each(|address| _ = messages.set(*address, message(address)));
}

/// Names the nodes that have the address's subnet. Returns `None` unless the lack of that subnet is the cause.
fn off_subnet(cluster: &Cluster<'_>, paths: &Paths<'_>, address: IpAddr, reason: Withheld) -> Option<String> {
    let subnet = paths.subnet?;
    let mut inside = Vec::new();
    for (node, path) in cluster.nodes.iter().zip(&paths.layer2.nodes) {
        if cluster.on_link(node, address).next().is_none() {
            continue;
        }
        let state = match path {
            _ if !node.is_alive() => " (down)",
            Ok(subnets) if subnets.interfaces.is_empty() => " (no carrier)",
            Ok(_) => "",
            Err(_) => " (not selected)",
        };
        inside.push(format!("{}{state}", node.name));
    }
    let more = if inside.len() > NAMED_NODES { " and others" } else { "" };
    inside.truncate(NAMED_NODES);
    let inside = format!("{}{more}", inside.join(", "));

    if reason == Withheld::PodsOffSubnet {
        return Some(format!(
            "externalTrafficPolicy is Local, and no pod runs on a node in subnet {subnet}, where the clients are: run \
             one on {inside}, or set externalTrafficPolicy: Cluster"
        ));
    }
    matches!(paths.layer2.nodes[cluster.me?], Err(Obstacle::OffSubnet)).then(|| {
        format!(
            "no node in subnet {subnet} can answer, and nodes outside it would reach no client: repair or select \
             {inside}, or give another node an address in that subnet"
        )
    })
}

fn no_interface(view: &View, pool: &Pool) -> String {
    let node = &view.node;
    let labels = view.nodes.get(node).map(|node| node.labels.clone()).unwrap_or_default();
    let applies = |it: &&L2Advertisement| it.pools.contains(&pool.name) && any_matches(&it.node_selectors, &labels);
    let advertisements = view.configuration.l2_advertisements.iter().filter(applies);
    let wanted: Vec<_> = advertisements.map(wanted_interfaces).collect();
    let record = view.node_state(node).record;
    let present: Vec<_> = record.iter().flat_map(|record| &record.interfaces).map(present_interface).collect();
    let present = if present.is_empty() { "no usable interface".to_owned() } else { present.join(", ") };
    format!(
        "{}, but node {node} has {present}: correct the advertisement's interfaces, or speakers.excludeInterfaces",
        wanted.join(" and ")
    )
}

fn wanted_interfaces(advertisement: &L2Advertisement) -> String {
    let selector = &advertisement.interfaces;
    let wanted = if selector.is_any() {
        "an interface in the address's subnet or with the default route".to_owned()
    } else {
        let names = (!selector.names().is_empty()).then(|| format!("interface {}", selector.names().join(" or ")));
        Vec::from_iter(names.into_iter().chain(selector.describe_patterns())).join(" or ")
    };
    format!("L2Advertisement {} needs {wanted}", advertisement.name)
}

fn present_interface(interface: &Interface) -> String {
    match interface.subnets.first() {
        Some(subnet) => format!("{} ({})", interface.name, subnet.trunc()),
        None => interface.name.to_string(),
    }
}
