//! Limits the addresses that are probed through a standby node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// A fault of a node rarely concerns only one Service, so this many addresses are enough to test a standby node. Beyond
/// that, each namespace gets one, so that one tenant cannot crowd the others out.
const MAX_ADDRESSES: usize = 100;

/// The addresses that are probed through one standby node.
#[derive(Debug, Default)]
pub(super) struct Sample {
    /// The tenants of each address.
    addresses: BTreeMap<IpAddr, Vec<u64>>,
    by_tenant: BTreeSet<(u64, IpAddr)>,
    /// The tenants of the addresses that had no place.
    refused: BTreeSet<u64>,
}

impl Sample {
    /// Whether an address of these tenants has a place.
    pub(super) fn admits(&mut self, address: IpAddr, tenants: impl Iterator<Item = u64> + Clone) -> bool {
        let is_admitted = self.addresses.len() < MAX_ADDRESSES
            || self.addresses.contains_key(&address)
            || tenants.clone().any(|tenant| !self.has(tenant));
        self.refused.extend(tenants.filter(|_| !is_admitted));
        is_admitted
    }

    /// Records the tenants that are probed on an address. Returns whether the sample must be chosen again, because
    /// it has lost half of its addresses or a whole tenant, and refused addresses could replace them.
    pub(super) fn set(&mut self, address: IpAddr, tenants: Vec<u64>) -> bool {
        let before = self.addresses.remove(&address).unwrap_or_default();
        before.iter().for_each(|tenant| _ = self.by_tenant.remove(&(*tenant, address)));
        self.by_tenant.extend(tenants.iter().map(|tenant| (*tenant, address)));
        self.addresses.extend((!tenants.is_empty()).then_some((address, tenants)));
        (!self.refused.is_empty() && self.addresses.len() < MAX_ADDRESSES / 2)
            || before.iter().any(|tenant| self.refused.contains(tenant) && !self.has(*tenant))
    }

    fn has(&self, tenant: u64) -> bool {
        self.by_tenant.range((tenant, IpAddr::from([0; 4]))..).next().is_some_and(|(first, _)| *first == tenant)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_sample_admits_only_new_tenants_and_is_chosen_again_when_depleted() {
        let (mut sample, ip) = (Sample::default(), |last: u8| IpAddr::from([192, 0, 2, last]));
        (0..100).for_each(|last| assert!(!sample.set(ip(last), vec![1])));
        assert!(sample.admits(ip(7), [1].into_iter()) && !sample.admits(ip(100), [1].into_iter()));
        assert!(sample.admits(ip(101), [2].into_iter()) && !sample.set(ip(101), vec![2]));
        assert!(!sample.set(ip(7), vec![1]), "the address keeps its place");
        assert!(
            !sample.admits(ip(102), [2].into_iter()) && sample.set(ip(101), vec![]),
            "the tenant has another address"
        );
        assert_eq!((0..100).find(|last| sample.set(ip(*last), vec![])), Some(50));
    }
}
