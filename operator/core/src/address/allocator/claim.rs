//! Adopts the addresses in Service statuses (claims) before any new address is allocated.
//!
//! A claim never takes an address from its holder, and the pool's current restrictions do not apply to it. If two
//! Services claim an address that they may not share, the older one keeps it, unless only the older one was edited
//! while no operator was leading. If lbstack gave it to both and their namespaces differ, the earlier holder keeps it.
//!
//! An address outside the pools is a claim only if lbstack wrote it. Otherwise it is left alone, even while the same
//! address is draining for another Service. Node addresses that another controller wrote, as the ServiceLB of k3s does,
//! are not claims and are replaced.

use super::settings::Settings;
use crate::address::input::facts::Turn;
use crate::address::input::request::is_one_of_several;
use crate::address::registry::Registry;
use crate::address::registry::ledger::UNKNOWN_POOL;
use crate::address::registry::pool_index::{Place, PoolIndex};
use crate::address::registry::records::Record;
use crate::address::status::allocation::{Retiring, assigned, granted_pool, granted_terms, granted_until};
use crate::address::{Blocker, Family, Held, ServiceKey, Yielded};
use crds::sharing::{rank_in, split_terms};
use crds::stack::OnRemoval;
use k8s_openapi::jiff::Timestamp;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The claims that lose to an earlier holder in another namespace.
type Outranked = BTreeMap<(ServiceKey, IpAddr), Yielded>;

/// Adopts the unheld addresses in the statuses of these Services. Returns the holders that are no longer served,
/// and all other Services.
pub(super) fn adopt_all(registry: &mut Registry, settings: &Settings, turns: Vec<Turn>) -> (Vec<Turn>, Vec<Turn>) {
    let (mut ending, mut remaining, mut edited) = (Vec::new(), Vec::with_capacity(turns.len()), Vec::new());
    let outranked = outranked(registry, settings, &turns);
    for turn in turns {
        // A recreated Service has a new turn.
        if registry.records.get(&turn.1).is_none_or(|record| record.facts.created != turn.0) {
            continue;
        }
        // A Service that was edited while no operator was leading claims last, so that unchanged partners win.
        if !registry.sharing.is_unused() && has_other_terms(registry, &turn.1) {
            edited.push(turn.1.clone());
        } else {
            claim_unless(registry, settings, &turn.1, &outranked);
        }
        let ends = |record: &Record| !record.holds_nothing() && !settings.serves(&record.facts);
        let turns = if registry.records.get(&turn.1).is_some_and(ends) { &mut ending } else { &mut remaining };
        turns.push(turn);
    }
    edited.into_iter().for_each(|key| claim_unless(registry, settings, &key, &outranked));
    (ending, remaining)
}

/// Compares the claims of these Services on the addresses that lbstack gave them. This precedes all claims, because a
/// Service can be the first holder of one address and the last of another.
fn outranked(registry: &Registry, settings: &Settings, turns: &[Turn]) -> Outranked {
    let mut claims = BTreeMap::<IpAddr, Vec<_>>::new();
    for (created, key) in turns {
        let Some(record) = registry.records.get(key) else { continue };
        if record.facts.created != *created || !record.holds_nothing() || !settings.serves(&record.facts) {
            continue;
        }
        for address in &record.facts.status.addresses {
            if let Some(rank) = stored_rank(record, *address) {
                claims.entry(*address).or_default().push((record.seniority(rank), key));
            }
        }
    }

    let mut outranked = Outranked::new();
    for (address, mut claimants) in claims {
        claimants.sort_unstable();
        let mut earlier = Vec::new();
        for (_, key) in claimants {
            let of_others = earlier.iter().filter(|other: &&&ServiceKey| other.namespace() != key.namespace());
            let mut clashes =
                of_others.filter_map(|other| Some((*other, registry.may_share(key, other, address).err()?)));
            match clashes.next() {
                Some((to, clash)) => {
                    _ = outranked.insert((key.clone(), address), Yielded::to_earlier(address, to, clash))
                }
                None => earlier.push(key),
            }
        }
    }
    outranked
}

/// The rank in a Service's condition, if that names `address`.
fn stored_rank(record: &Record, address: IpAddr) -> Option<u32> {
    let message = record.facts.status.allocated_message.as_deref()?;
    is_named(record, address).then(|| rank_in(message, address))
}

/// Adopts the addresses in a Service's status, if it holds none yet and they are available to it.
pub(super) fn claim(registry: &mut Registry, settings: &Settings, key: &ServiceKey) {
    claim_unless(registry, settings, key, &Outranked::new());
}

fn claim_unless(registry: &mut Registry, settings: &Settings, key: &ServiceKey, outranked: &Outranked) {
    let (Some(pool_index), Some(record)) = (&registry.addresses.pool_index, registry.records.get(key)) else { return };
    let fresh = record.holds_nothing() && !record.facts.status.addresses.is_empty();
    if !fresh || !settings.serves(&record.facts) || is_foreign(record, pool_index) {
        return;
    }
    if has_leftover_status(registry, record) {
        return;
    }
    let mut claimed = Claimed::default();
    for address in &record.facts.status.addresses {
        let is_repeated = claimed.held.iter().any(|held| held.address == *address);
        if is_repeated || (claimed.has_family_of(*address) && !keeps_further(record, pool_index, *address)) {
            continue;
        }
        let lost = outranked.get(&(key.clone(), *address)).cloned();
        match lost.or_else(|| older_holder(registry, key, *address)) {
            Some(older_holder) => claimed.lost = Some(older_holder),
            None if settings.on_removal == OnRemoval::Release && pool_index.locate(*address).pool().is_none() => {}
            None => claimed.add(held(record, pool_index, *address), retires(record, *address)),
        }
    }
    adopt(registry, key, claimed);
    registry.block_foreign_status(key);
}

/// Whether a Service keeps a further address of one family: lbstack granted it, or the Service requests it.
fn keeps_further(record: &Record, pool_index: &PoolIndex, address: IpAddr) -> bool {
    let pool = pool_index.locate(address).pool().map(|pool| pool.name.as_str());
    retires(record, address).is_some() || is_named(record, address) || is_one_of_several(&record.facts, address, pool)
}

/// Whether another controller left nothing but Node addresses in the status. An address that lbstack adopted before, or that the
/// Service names and a pool offers, is not left over.
///
/// Addresses on interfaces do not count as Node addresses here: kube-vip binds the addresses of its Services to an interface.
pub(super) fn has_leftover_status(registry: &Registry, record: &Record) -> bool {
    let (Some(pool_index), status) = (&registry.addresses.pool_index, &record.facts.status) else { return false };
    let is_left_over = |address: &IpAddr| {
        let is_wanted = record.named.contains(address) && matches!(pool_index.locate(*address), Place::Offered(_));
        let is_of_node = registry.addresses.blocked.blockers(*address).any(|source| matches!(source, Blocker::Node(_)));
        is_of_node && !is_wanted && !is_named(record, *address)
    };
    let is_of_another = record.holds_nothing() && !status.written_by_us() && !status.hostnames;
    is_of_another && !status.addresses.is_empty() && status.addresses.iter().all(is_left_over)
}

fn adopt(registry: &mut Registry, key: &ServiceKey, claimed: Claimed) {
    let addresses = assigned(&claimed.held, &claimed.retiring).map(|held| held.address).collect::<Vec<_>>();
    claimed.retiring.iter().for_each(|old| registry.schedule.add_deadline(old.until, key));
    if let Some(record) = registry.records.get_mut(key) {
        record.held = claimed.held;
        record.retiring = claimed.retiring;
        record.yielded = claimed.lost;
    }
    for address in addresses {
        let Some(record) = registry.records.get_mut(key) else { return };
        match stored_rank(record, address) {
            Some(rank) => record.set_rank(address, rank),
            None => registry.rank_last(key, address, false),
        }
        registry.resume_trial(key, address);
        registry.resume_unused(key, address);
        registry.assign(key, address);
    }
}

/// Finds a holder of `address` that `key` may not share it with.
fn older_holder(registry: &Registry, key: &ServiceKey, address: IpAddr) -> Option<Yielded> {
    let (older_holder, clash) = registry.clashes(key, address, registry.addresses.holders_of(address)).next()?;
    let why =
        if has_other_terms(registry, key) { clash.to_string() } else { format!("that Service is older, and {clash}") };
    Some(Yielded { address, to: older_holder.clone(), why })
}

/// Whether the sharing terms of a Service without addresses differ from the digest in its status. That means that
/// it was edited while no operator was leading.
fn has_other_terms(registry: &Registry, key: &ServiceKey) -> bool {
    let Some(record) = registry.records.get(key).filter(|record| record.holds_nothing()) else { return false };
    let message = record.facts.status.allocated_message.as_deref();
    let Some((digest, selection)) = message.and_then(granted_terms).map(split_terms) else { return false };
    Some(digest) != registry.sharing.digest(key).as_deref()
        || selection.is_some_and(|stored| stored != registry.audiences.selection(&record.facts.labels))
}

/// The result of one Service's claim.
#[derive(Default)]
struct Claimed {
    held: Vec<Held>,
    retiring: Vec<Retiring>,
    lost: Option<Yielded>,
}

impl Claimed {
    fn add(&mut self, held: Held, until: Option<Timestamp>) {
        match until {
            Some(until) => self.retiring.push(Retiring { held, until }),
            None => self.held.push(held),
        }
    }

    fn has_family_of(&self, address: IpAddr) -> bool {
        self.held.iter().any(|held| Family::of(held.address) == Family::of(address))
    }
}

/// The expiry that the Service's condition records for `address`, if it is retiring.
fn retires(record: &Record, address: IpAddr) -> Option<Timestamp> {
    granted_until(record.facts.status.allocated_message.as_deref()?, address)
}

/// Whether another controller wrote the status, which is then left alone and reported. lbstack recognizes its own
/// addresses by its field manager, or by its condition naming them.
pub(super) fn is_foreign(record: &Record, pool_index: &PoolIndex) -> bool {
    let status = &record.facts.status;
    record.holds_nothing()
        && !status.written_by_us()
        && (status.hostnames
            || status.addresses.iter().any(|address| was_nowhere(pool_index, *address) && !is_named(record, *address)))
}

fn is_named(record: &Record, address: IpAddr) -> bool {
    let message = record.facts.status.allocated_message.as_deref();
    message.and_then(|message| granted_pool(message, address)).is_some()
}

/// Whether `address` was never in a known pool.
fn was_nowhere(pool_index: &PoolIndex, address: IpAddr) -> bool {
    match pool_index.locate(address) {
        Place::Nowhere => true,
        Place::Draining(pool) => pool.name == UNKNOWN_POOL,
        Place::Offered(_) | Place::LeftOut(_) => false,
    }
}

fn held(record: &Record, pool_index: &PoolIndex, address: IpAddr) -> Held {
    let reported = record.facts.status.allocated_message.as_deref().and_then(|message| granted_pool(message, address));
    let pool = reported.as_deref().or_else(|| pool_index.locate(address).pool().map(|pool| pool.name.as_str()));
    Held { address, pool: pool.map(str::to_owned) }
}
