//! For each address, the nodes that may have connections to it: those that announce it, or did so within the last hour.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::MAX_HOPS;
use crate::cluster::{Cluster, connected};
use crate::eligibility::{Holding, holdings};
use crate::layer2::election::Announcements;
use crate::view::{NodeName, View};

/// How long a node stays in a list after its last announcement.
pub(super) const RETENTION: Duration = Duration::from_hours(1);

/// The nodes of one address, each with the time at which it leaves; `None` while it announces.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct List(BTreeMap<NodeName, Option<Instant>>);

impl List {
    /// The other nodes, in the order of the ring from this one on.
    pub(super) fn after(&self, node: &NodeName) -> impl Iterator<Item = &NodeName> {
        let later = self.0.range::<NodeName, _>((Excluded(node), Unbounded));
        later.chain(self.0.range::<NodeName, _>(..node)).map(|(name, _)| name)
    }

    fn update<'a>(&self, announcing: impl Iterator<Item = &'a NodeName>, now: Instant) -> Self {
        let former = self.0.iter().map(|(node, until)| (node.clone(), until.or(Some(now + RETENTION))));
        let mut nodes = BTreeMap::from_iter(former.filter(|(_, until)| *until > Some(now)));
        nodes.extend(announcing.map(|node| (node.clone(), None)));
        Self(nodes)
    }

    /// A speaker without a predecessor has seen no earlier move, so it lists every node, if a segment can visit them all.
    fn assumed(view: &View) -> Self {
        let can_visit_all = view.members.keys().filter(|node| **node != view.node).count() <= MAX_HOPS.into();
        Self(view.members.keys().filter(|_| can_visit_all).map(|node| (node.clone(), None)).collect())
    }
}

/// The lists of all addresses. A clone is cheap.
#[derive(Debug, Clone, Default)]
pub struct Lists {
    /// Ascending by address; `None` while nothing is known. Equal lists share one allocation.
    entries: Option<Arc<[Entry]>>,
    next_expiry: Option<Instant>,
    /// Until then, any draining node may have had an address unseen. Only a speaker that could assume nothing needs this.
    uninformed_until: Option<Instant>,
}

type Entry = (IpAddr, Arc<List>);

/// A list as the next speaker of this node gets it. Other releases read this format.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedList {
    /// The seconds for which each node stays, unless it announces.
    nodes: BTreeMap<String, u64>,
    addresses: Vec<IpAddr>,
}

impl Lists {
    /// Adds the nodes that announce now, and removes those whose hour is over.
    pub fn handle_cluster(&mut self, view: &View, layer2: &Announcements, now: Instant) {
        let cluster = Cluster::new(view);
        let first = Arc::new(if self.entries.is_none() { List::assumed(view) } else { List::default() });
        if self.entries.is_none() && first.0.is_empty() {
            self.uninformed_until = Some(now + RETENTION);
        }
        let draining = cluster.nodes.iter().filter(|it| it.is_draining());
        let draining = draining.filter(|_| self.uninformed_until > Some(now)).map(|node| node.name);
        let (mut updated, mut distinct) = (BTreeMap::new(), BTreeSet::new());
        let entries = holdings(&view.services).filter(|holding| is_relayed(view, holding)).filter_map(|holding| {
            let address = holding.address;
            let paths = cluster.paths(&holding, cluster.pools.announcing(address).ok()?, holding.services());
            let before = self.get(address).unwrap_or(&first);
            let owner = layer2.addresses.get(&address).and_then(|it| it.owner.as_ref());
            let local = Vec::from_iter(holding.local().map(|service| service.endpoints_for(address)));
            // Most addresses have the same nodes, so the cost does not grow with the product of both.
            let list = updated.entry((Arc::as_ptr(before), paths.class, owner, local)).or_insert_with(|| {
                let candidates = cluster.routed(&holding, &paths).filter(|(node, _)| node.is_alive());
                let routed = candidates.filter(|(node, routers)| connected(node, routers, address).next().is_some());
                // Add the draining nodes only when this node takes the address. Otherwise a rolling reboot would put
                // every node into every list.
                let unseen =
                    draining.clone().filter(|_| owner == Some(&view.node) && before.0.get(&view.node) != Some(&None));
                let list = before.update(routed.map(|(node, _)| node.name).chain(owner).chain(unseen), now);
                let list = distinct.get(&list).map_or_else(|| Arc::new(list), Arc::clone);
                distinct.insert(Arc::clone(&list));
                list
            });
            Some((address, Arc::clone(list)))
        });
        self.entries = Some(entries.collect());
        self.next_expiry = distinct.iter().flat_map(|list| list.0.values().copied().flatten()).min();
    }

    /// When to call [`Lists::handle_cluster`] again, if nothing changes before.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.next_expiry
    }

    /// Whether the connections to this address are kept.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.get(address).is_some()
    }

    /// The lists for the next speaker of this node; `None` while nothing is known.
    #[must_use]
    pub fn save(&self, now: Instant) -> Option<Vec<SavedList>> {
        let mut addresses = BTreeMap::<_, Vec<_>>::new();
        self.entries.as_ref()?.iter().for_each(|(address, list)| addresses.entry(list).or_default().push(*address));
        let seconds = |until: Option<Instant>| until.map_or(RETENTION, |until| until - now).as_secs();
        let nodes = |list: &List| list.0.iter().map(|(node, until)| (node.to_string(), seconds(*until))).collect();
        Some(addresses.into_iter().map(|(list, addresses)| SavedList { nodes: nodes(list), addresses }).collect())
    }

    /// The lists that the previous speaker of this node has saved.
    #[must_use]
    pub fn restore(saved: Vec<SavedList>, now: Instant) -> Self {
        let until = |seconds| Some(now + Duration::from_secs(seconds).min(RETENTION));
        let entries = BTreeMap::from_iter(saved.into_iter().flat_map(|SavedList { nodes, addresses }| {
            let list = Arc::new(List(nodes.into_iter().map(|(node, seconds)| (node.into(), until(seconds))).collect()));
            addresses.into_iter().map(move |address| (address, Arc::clone(&list)))
        }));
        Self { entries: Some(entries.into_iter().collect()), ..Self::default() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (IpAddr, &List)> {
        self.entries.as_deref().unwrap_or_default().iter().map(|(address, list)| (*address, &**list))
    }

    fn get(&self, address: IpAddr) -> Option<&Arc<List>> {
        let entries = self.entries.as_ref()?;
        entries.binary_search_by_key(&address, |entry| entry.0).ok().map(|index| &entries[index].1)
    }
}

/// The API server's address mostly moves because its server fails, and its clients should then reconnect.
fn is_relayed(view: &View, holding: &Holding<'_>) -> bool {
    !holding.is_api_server(&view.configuration.settings)
        && !view.node_addresses.contains_key(&holding.address)
        && !holding.services().any(|service| service.skips_relay)
}
