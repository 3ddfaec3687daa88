//! Applies the rules of [`NodeAddress`] to the Services that hold such an address.

use super::{Allocator, Blocker, ServiceKey};
use crate::address::registry::node_address::NodeAddress;
use crate::address::registry::sharing::Clash;
use std::net::IpAddr;

impl Allocator {
    pub(super) fn node_address(&self, address: IpAddr) -> Option<NodeAddress<'_>> {
        NodeAddress::find(self.pool_index.as_ref()?, &self.blocked, address)
    }

    /// Whether `address` is a node's own and some Service could get it.
    pub(super) fn is_open_node_address(&self, address: IpAddr) -> bool {
        let is_gateway = || self.blocked.blockers(address).any(|source| matches!(source, Blocker::Gateway(_)));
        self.node_address(address).is_some_and(|found| found.is_bound) && !is_gateway()
    }

    /// Checks whether two Services may share `address`.
    pub(super) fn may_share(&self, key: &ServiceKey, other: &ServiceKey, address: IpAddr) -> Result<(), Clash> {
        let ports = |key| self.records.get(key).map(|record| &record.facts.ports);
        match self.node_address(address).and_then(|_| ports(key).zip(ports(other))) {
            Some((own, others)) => own.intersection(others).next().map_or(Ok(()), |port| Err(Clash::Port(*port))),
            None => self.sharing.may_share(key, other),
        }
    }

    /// All of `holders` that a Service may not share `address` with.
    pub(super) fn clashes<'a>(
        &self,
        key: &ServiceKey,
        address: IpAddr,
        holders: &'a [ServiceKey],
    ) -> impl Iterator<Item = (&'a ServiceKey, Clash)> {
        let others = holders.iter().filter(move |holder| *holder != key);
        others.filter_map(move |other| Some((other, self.may_share(key, other, address).err()?)))
    }

    /// On a node's address, the ports are the sharing terms: new ones may evict the Service, or make room for another.
    pub(super) fn handle_new_ports(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let facts = &record.facts;
        let used = record.assigned().chain(facts.status.addresses.iter().chain(&facts.external_ips).copied());
        let of_nodes: Vec<IpAddr> = used.filter(|address| self.node_address(*address).is_some()).collect();
        if !of_nodes.is_empty() {
            self.edited.entry(facts.turn()).or_default();
        }
        of_nodes.into_iter().for_each(|address| self.offer(address));
    }

    /// Releases the node addresses on which a Service has a protected port. It gets no time to drain, because
    /// kube-proxy captures the port for as long as the status shows the address.
    pub(super) fn release_captured(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let captures = |address: &IpAddr| {
            self.node_address(*address).is_some_and(|found| found.check_ports(&record.facts).is_err())
        };
        let captured: Vec<IpAddr> = record.assigned().filter(captures).collect();
        if !captured.is_empty()
            && let Some(record) = self.records.get_mut(key)
        {
            record.held.retain(|held| !captured.contains(&held.address));
            record.retiring.retain(|old| !captured.contains(&old.held.address));
            self.leave(key, &captured);
        }
    }
}
