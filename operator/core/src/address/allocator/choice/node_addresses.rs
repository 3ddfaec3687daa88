//! Chooses among the addresses that nodes have, and explains why a Service gets none of them.

use super::Chooser;
use crate::address::input::request::Refusal;
use crate::address::registry::blocked::Blocker;
use crate::address::registry::node_address::NodeAddress;
use crate::address::registry::pool::Pool;
use crds::configuration::ApiServerSettings;
use resolved::Family;
use std::net::IpAddr;

impl Chooser<'_> {
    pub(super) fn node_address(&self, address: IpAddr) -> Option<NodeAddress<'_>> {
        self.registry.addresses.node_address(address)
    }

    /// Whether `address` is a node's own and this Service can have it.
    pub(super) fn fits_node_address(&self, address: IpAddr) -> bool {
        self.node_address(address).is_some()
            && !self.in_other_slots.contains(&address)
            && self.clash(address).is_none()
            && self.explicit(address).is_ok()
    }

    /// The best node address of `pool` for this Service: the one that it held last, or else the first.
    pub(super) fn offer_node_address(&self, pool: &Pool, family: Family) -> Option<IpAddr> {
        let is_retained = |address: IpAddr| self.registry.addresses.ledger.of(&self.facts.key).any(|it| it == address);
        let hosts = self.hosts_if_allowed(pool, family);
        let allowed = hosts.filter(|address| !pool.is_below_start(*address) || is_retained(*address));
        allowed.filter(|address| self.fits_node_address(*address)).min_by_key(|address| !is_retained(*address))
    }

    /// The refusal for a Service that a protected port keeps from the node addresses of `pool`.
    pub(super) fn protected_port(&self, pool: &Pool, family: Family) -> Option<Refusal> {
        let found = self.hosts_if_allowed(pool, family).find_map(|address| self.node_address(address))?;
        found.check_ports(self.facts).err()
    }

    /// Why this Service does not get an address of `pool` that the node or gateway `source` uses.
    pub(super) fn explain_host(&self, address: IpAddr, source: &Blocker, pool: &Pool) -> String {
        let refusal = self.node_address(address).and_then(|_| self.explicit(address).err());
        refusal.map_or_else(|| self.explain_block(address, source, pool), |refusal| refusal.message)
    }

    /// Names the source that blocks an address of `pool`, and what a node's address lacks.
    pub(super) fn explain_block(&self, address: IpAddr, source: &Blocker, pool: &Pool) -> String {
        let is_gateway = self.blocked.blockers(address).any(|source| matches!(source, Blocker::Gateway(_)));
        let lack = match source.owner().filter(|_| !is_gateway) {
            _ if pool.name == ApiServerSettings::POOL => "; free it, or choose another in spec.apiServer.addresses",
            None => "",
            Some(_) if pool.allows_node_addresses => ", but no speaker reports it on an Ethernet interface",
            Some(_) => ", which needs allowNodeAddresses: true in its pool",
        };
        format!("{address} {source}{lack}")
    }

    fn hosts_if_allowed(&self, pool: &Pool, family: Family) -> impl Iterator<Item = IpAddr> {
        let spans = pool.allows_node_addresses.then(|| pool.offered(family)).into_iter().flatten();
        spans.flat_map(|span| self.blocked.hosts(span.first()..=span.last())).map(|(address, _)| address)
    }
}
