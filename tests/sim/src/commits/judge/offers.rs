//! Which Services git offers to which clients, as the manual describes advertisements.
//!
//! This leaves out nodes, interfaces and sessions. They decide whether a Service works, and not whether it is hidden.

use serde_json::Value;

use crate::commits::git::{BGP, L2, PEERS, POOLS, Tree, items};
use crate::commits::shape::{Client, Form, router_address};
use crate::commits::world::kubernetes::selects;
use crate::commits::world::network::Connection;

/// The fields by which an advertisement leaves out a pool, a Service and a router.
const LIMITS: [&[&str]; 3] = [&["ipAddressPools", "ipAddressPoolSelectors"], &["serviceSelectors"], &["peers"]];

/// One connection under one commit.
pub(super) struct Offer<'a> {
    tree: &'a Tree,
    form: Form,
    pool: &'a str,
    labels: &'a Value,
    client: Client,
}

impl<'a> Offer<'a> {
    /// Returns `None` if no pool of this commit has the address.
    pub(super) fn new(tree: &'a Tree, form: Form, connection: &Connection, service: &'a Value) -> Option<Self> {
        let pool = tree.pool_of(connection.address)?;
        Some(Self { tree, form, pool, labels: &service["labels"], client: connection.client })
    }

    /// Whether git keeps the Service from the client. It keeps nothing from a new router that it offers to another.
    pub(super) fn is_hidden(&self) -> bool {
        let has_way = self.list() == L2 || self.tree.entries(PEERS).next().is_some();
        let is_offered = self.advertisements().next().is_some() || self.is_implicit();
        !has_way || !is_offered || self.tree[POOLS][self.pool]["advertise"] == "None"
    }

    /// Whether this commit offers what `earlier` has hidden only because a list, a selector or an advertisement is
    /// missing.
    pub(super) fn is_by_omission(&self, earlier: &Self) -> bool {
        if self.is_implicit() {
            let passes_explicit_routes = self.list() == BGP && self.tree.entries(BGP).next().is_some();
            return !earlier.is_implicit() || passes_explicit_routes;
        }

        self.advertisements().all(|(name, present)| {
            let former = &earlier.tree[self.list()][name];
            let is_lost = |fields: &[&str]| fields.iter().all(|field| items(&present[field]).is_empty());
            LIMITS.iter().zip(earlier.passes(former)).any(|(fields, passed)| !passed && is_lost(fields))
        })
    }

    fn list(&self) -> &'static str {
        if matches!(self.client, Client::On(_)) { L2 } else { BGP }
    }

    fn advertisements(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.tree.entries(self.list()).filter(|(_, advertisement)| self.passes(advertisement) == [true; 3])
    }

    /// A pool of the stack that no advertisement selects goes everywhere. A BGP advertisement counts only with a peer.
    fn is_implicit(&self) -> bool {
        let has_peer = self.tree.entries(PEERS).next().is_some();
        let mut explicit = self.tree.entries(L2).chain(self.tree.entries(BGP).filter(|_| has_peer));
        self.form == Form::Stack && !explicit.any(|(_, advertisement)| self.passes(advertisement)[0])
    }

    /// Whether the connection passes each of an advertisement's [`LIMITS`].
    fn passes(&self, advertisement: &Value) -> [bool; 3] {
        let [pools, pool_selectors, service_selectors, peers] =
            ["ipAddressPools", "ipAddressPoolSelectors", "serviceSelectors", "peers"]
                .map(|it| items(&advertisement[it]));
        let has_pool = (pools.is_empty() && pool_selectors.is_empty())
            || pools.iter().any(|name| name == self.pool)
            || pool_selectors.iter().any(|selector| selects(selector, &Value::Null));
        let has_service =
            service_selectors.is_empty() || service_selectors.iter().any(|selector| selects(selector, self.labels));

        let own_peers = match self.client {
            Client::Behind(router) => Vec::from_iter(peers_of(self.tree, router).map(|(name, _)| name)),
            Client::On(_) => Vec::new(),
        };
        let has_peer = peers.is_empty()
            || own_peers.is_empty()
            || own_peers.iter().any(|own| peers.iter().any(|name| name == *own));
        [has_pool, has_service, has_peer]
    }
}

pub(super) fn peers_of(tree: &Tree, router: usize) -> impl Iterator<Item = (&String, &Value)> {
    let address = router_address(router).to_string();
    tree.entries(PEERS).filter(move |(_, peer)| peer["peerAddress"] == address)
}
