//! The inputs that block addresses: Nodes, the speakers' reports, and the wait for the first reports.

use super::{Allocator, Blocker, ServiceKey};
use crate::address::registry::blocked::{possible_subnet_addresses, reported};
use crate::address::registry::ledger::MACHINES;
use crds::SpeakerStatus;
use std::collections::BTreeSet;
use std::mem;
use std::net::IpAddr;

impl Allocator {
    /// Replaces the set of addresses that `source` blocks.
    pub fn block(&mut self, source: Blocker, addresses: BTreeSet<IpAddr>) {
        let (is_host, is_status) = (source.is_host(), matches!(source, Blocker::Status(_)));
        for address in self.blocked.replace(source, addresses) {
            self.refresh(address);
            if !is_status {
                self.offer_if_pooled(address);
            }
            if is_host {
                // What a status or `externalIPs` means depends on whether a node has the address, and so do the rules
                // for its holders.
                let holders = self.holders.get(&address).into_iter().flatten();
                let services = self.blocked.blockers(address).filter_map(Blocker::service).chain(holders);
                let records = services.filter_map(|key| self.records.get(key));
                self.pending.extend(records.map(|record| record.facts.turn()));
            }
        }
    }

    /// Records a deleted Node. The machine may return, so its addresses are retained and are allocated last.
    pub fn node_gone(&mut self, name: &str) {
        let node = Blocker::Node(name.to_owned());
        for address in self.blocked.of(&node).filter(|address| !self.holders.contains_key(address)).collect::<Vec<_>>()
        {
            self.retain_for(address, &ServiceKey::new(MACHINES, name));
        }
        self.unblock(|source| matches!(source, Blocker::Node(of) | Blocker::Supposed(of) if of == name));
    }

    /// Removes the sources for which `gone` returns true, such as deleted Nodes and speakers.
    pub fn unblock(&mut self, gone: impl Fn(&Blocker) -> bool) {
        for source in self.blocked.sources(gone) {
            self.block(source, BTreeSet::new());
        }
    }

    /// Blocks every possible network or broadcast address of the nodes whose subnets are unknown. The block lasts until
    /// the source [`Blocker::Supposed`] is removed.
    pub fn suppose_subnets(&mut self) {
        for (node, addresses) in self.blocked.nodes_without_subnet() {
            let supposed = addresses.into_iter().flat_map(possible_subnet_addresses).collect();
            self.block(Blocker::Supposed(node), supposed);
        }
    }

    /// Replaces the addresses that the speaker of `node` blocks. `None` means that it has no status or was deleted.
    pub fn speaker(&mut self, node: &str, status: Option<&SpeakerStatus>) {
        let sources = status.map(|status| reported(node, status)).unwrap_or_default();
        let has_subnet = sources.keys().any(|source| matches!(source, Blocker::Subnet { .. }));
        self.unblock(|source| {
            let is_outdated = source.reporter() == Some(node) && !sources.contains_key(source);
            is_outdated || (has_subnet && matches!(source, Blocker::Supposed(of) if of == node))
        });
        sources.into_iter().for_each(|(source, addresses)| self.block(source, addresses));
    }

    /// Pauses or resumes allocating new addresses. Services keep theirs, and claims are adopted as usual.
    pub fn wait_for_speakers(&mut self, waits: bool) {
        if mem::replace(&mut self.waits_for_speakers, waits) != waits {
            self.decide_for_all();
        }
    }

    /// Decides again for the Services that wait for the pool of `address`: they may get it, or their refusal may name it.
    pub(super) fn offer_if_pooled(&mut self, address: IpAddr) {
        if self.pool_index.as_ref().is_some_and(|pool_index| pool_index.locate(address).pool().is_some()) {
            self.offer(address);
        }
    }
}
