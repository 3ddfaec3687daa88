//! Predicts where `onRemoval: Renumber` would move Services, so that the guard can compare the paths of both addresses.

use super::choice::{self, Choice, Chooser};
use super::settings::Settings;
use crate::address::Held;
use crate::address::registry::Registry;
use crate::address::registry::pool_index::PoolIndex;
use crds::configuration::Content;
use crds::stack::OnRemoval;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The address that would replace each present one under this configuration. The first holder decides for a shared one.
pub(super) fn successors(registry: &Registry, settings: &Settings, content: &Content) -> BTreeMap<IpAddr, IpAddr> {
    let mut successors = BTreeMap::new();
    if content.on_removal != OnRemoval::Renumber {
        return successors;
    }

    let mut pool_index = PoolIndex::read(content);
    registry.addresses.mark_in(&mut pool_index, &registry.records);
    let is_removed = |held: &Held| pool_index.offering(held.address).is_none();
    let mut moving = Vec::from_iter(registry.records.iter().filter(|record| record.held.iter().any(is_removed)));
    moving.sort_by_cached_key(|record| record.facts.turn());

    for record in moving {
        let Some(chooser) = Chooser::new(registry, settings, record) else { continue };
        let Ok(request) = choice::request(registry, record, &record.held) else { continue };
        let (Choice::Hold { held: chosen, .. }, _) = chooser.renumbering_into(&pool_index).choose(&request) else {
            continue;
        };

        let [before, after] = [&record.held, &chosen].map(|all| Vec::from_iter(all.iter().map(|held| held.address)));
        let mut gained = Vec::from_iter(after.iter().copied().filter(|address| !before.contains(address)));
        for address in before.iter().filter(|address| !after.contains(address)) {
            let successor = gained.extract_if(.., |new| new.is_ipv4() == address.is_ipv4()).next();
            if let Some(successor) = successor
                && !successors.contains_key(address)
            {
                successors.insert(*address, successor);
                pool_index.take(successor, registry.addresses.ledger.since(successor));
            }
        }
    }
    successors
}
