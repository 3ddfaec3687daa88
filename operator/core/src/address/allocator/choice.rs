//! Chooses the addresses of one Service, without changing any state.
//!
//! The order of preference is: the current address, a requested address, the requested pool, pools with a
//! `serviceAllocation`, and all other pools. A request is split into slots, and the address of each slot is chosen
//! separately. If one part of a request cannot be met, the Service keeps all its old addresses.
//!
//! Only a change of the request moves a Service. Editing pools, labels or namespaces does not, except for removed
//! addresses with `onRemoval: Renumber` or `Release`. An address that no client can have used is the exception: it is
//! replaced if a foreign host answers for it, if its range is removed, or if the rest of its commit brings other pools.
//! The cost does not depend on the number of held addresses.

use self::slots::Slot;
use super::settings::{Labels, Settings};
use crate::address::input::request::{MAX_ADDRESSES, Refusal, Request, check_spelling};
use crate::address::registry::Registry;
use crate::address::registry::blocked::{Blocked, Blocker};
use crate::address::registry::pool::Pool;
use crate::address::registry::pool_index::{Place, PoolIndex};
use crate::address::registry::records::Record;
use crate::address::registry::schedule::queue::{Lack, anything};
use crate::address::registry::sharing::Clash;
use crate::address::{FamilyPolicy, Held, ServiceFacts, ServiceKey};
use crds::condition::WaitingReason;
use crds::configuration::ApiServerSettings;
use crds::stack::OnRemoval;
use resolved::Family;
use std::convert::identity;
use std::net::IpAddr;

mod node_addresses;
mod pools;
mod slots;

/// A read-only view of the allocator, for choosing the addresses of one Service.
pub(super) struct Chooser<'a> {
    registry: &'a Registry,
    pool_index: &'a PoolIndex,
    blocked: &'a Blocked,
    on_removal: OnRemoval,
    picks_again_since: Option<i64>,
    namespace_labels: &'a Labels,
    record: &'a Record,
    facts: &'a ServiceFacts,
    ignores_holders: bool,
    /// The addresses chosen so far.
    chosen: Vec<IpAddr>,
    /// The addresses that fill the other slots, while one slot is chosen.
    in_other_slots: Vec<IpAddr>,
    /// The slot that is being chosen has an address whose trial has failed.
    is_replacing: bool,
}

/// The addresses that a Service should hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Hold exactly these addresses. `unmet` explains each address that it would prefer but cannot have.
    Hold { held: Vec<Held>, unmet: Vec<String> },
    /// Keep these of the current addresses, and wait.
    Wait { kept: Vec<Held>, refusal: Refusal },
}

/// Parses a Service's request. Whether the notations of other products count depends on the addresses in `held`.
pub(super) fn request(registry: &Registry, record: &Record, held: &[Held]) -> Result<Request, Refusal> {
    let is_pool =
        |name: &str| registry.addresses.pool_index.as_ref().is_some_and(|index| index.by_name(name).is_some());
    let request = Request::among(&record.facts, is_pool)?;
    if held.is_empty() {
        let request = request.or_fallback(&record.facts, |address| registry.addresses.pool_offering(address))?;
        check_spelling(&record.facts.annotations, &request)?;
        Ok(request)
    } else {
        let is_own = |source: &Blocker| matches!(source, Blocker::Exchange(to) if *to == record.facts.key);
        let is_promised = |address: IpAddr| {
            registry.addresses.blocked.blockers(address).any(is_own)
                || registry.addresses.ledger.of(&record.facts.key).any(|retained| retained == address)
        };
        request.or_foreign_list(&record.facts, &held.iter().map(|held| held.address).collect::<Vec<_>>(), is_promised)
    }
}

impl<'a> Chooser<'a> {
    /// `None` while no configuration is active.
    pub(super) fn new(registry: &'a Registry, settings: &'a Settings, record: &'a Record) -> Option<Self> {
        Some(Self {
            registry,
            pool_index: registry.addresses.pool_index.as_ref()?,
            blocked: &registry.addresses.blocked,
            on_removal: settings.on_removal,
            picks_again_since: settings.picks_again_since,
            namespace_labels: settings.labels(record.facts.key.namespace()),
            record,
            facts: &record.facts,
            ignores_holders: false,
            chosen: Vec::new(),
            in_other_slots: Vec::new(),
            is_replacing: false,
        })
    }

    /// Chooses as if the requested addresses had no other holders.
    pub(super) fn ignoring_holders(self) -> Self {
        Self { ignores_holders: true, ..self }
    }

    /// Chooses as if these pools were active, with `onRemoval: Renumber`.
    pub(super) fn renumbering_into(self, pool_index: &'a PoolIndex) -> Self {
        Self { pool_index, on_removal: OnRemoval::Renumber, ..self }
    }

    /// Returns the choice, and the families and pools for which the request is not met.
    pub(super) fn choose(mut self, request: &Request) -> (Choice, Vec<Lack>) {
        let mut keepable = self.keepable();
        keepable.retain(|held| !self.is_outdated_pick(held.address, request));
        let slots = slots::split(request, &keepable, self.pool_index);
        if slots.len() > MAX_ADDRESSES {
            let refusal = too_many(request, slots.len());
            return (Choice::Wait { kept: keepable, refusal }, anything());
        }
        let mut found: Vec<Held> = Vec::new();
        let mut unmet = Vec::new();
        let mut refusals: Vec<(Slot<'_>, Refusal)> = Vec::new();
        let mut lacking: Vec<Lack> = Vec::new();
        for (index, slot) in slots.iter().copied().enumerate() {
            let later = slots[index + 1..].iter().filter_map(|later| later.present);
            self.in_other_slots = found.iter().chain(later).map(|held| held.address).collect();
            self.is_replacing = slot.address.is_none() && slot.present.is_some_and(|it| self.has_failed(it, slot.pool));
            let target = self.target(request, slot);
            let lack = target.is_err().then(|| (slot.family, slot.pool.map(str::to_owned)));
            if let Some(lack) = lack.filter(|lack| !lacking.contains(lack)) {
                lacking.push(lack);
            }
            match target {
                Ok(held) => {
                    self.chosen.push(held.address);
                    found.push(held);
                }
                // The Service should be renumbered, but no other address meets its request. It stays until one does.
                Err(refusal) if slot.present.is_some_and(|present| self.is_to_move(present, slot.pool)) => {
                    unmet.push(format!("it would be renumbered, but {}", refusal.message));
                    found.extend(slot.present.cloned());
                }
                Err(refusal) if self.is_replacing => {
                    unmet.push(format!("it would leave an address that another host uses, but {}", refusal.message));
                    found.extend(slot.present.cloned());
                }
                Err(refusal) => refusals.push((slot, refusal)),
            }
        }
        // `PreferDualStack` does without a new address of one family if the same pool gives one of the other.
        let is_filled = |slot: &Slot<'_>| refusals.iter().all(|(refused, _)| refused != slot);
        let is_optional = |slot: &Slot<'_>| {
            request.policy == FamilyPolicy::PreferDualStack
                && slot.present.is_none()
                && slot.address.is_none()
                && slots.iter().any(|other| other.pool == slot.pool && is_filled(other))
        };
        if let Some((slot, refusal)) = refusals.iter().find(|(slot, _)| !is_optional(slot)) {
            let refusal = refuse_whole(request, *slot, refusal.clone());
            return (Choice::Wait { kept: keepable, refusal }, lacking);
        }
        unmet.extend(refusals.iter().map(|(_, refusal)| format!("the other family is missing: {}", refusal.message)));
        (Choice::Hold { held: found, unmet }, lacking)
    }

    /// The current addresses that `onRemoval: Release` does not revoke. A family that is left without one keeps its
    /// latest retiring address, which must not expire before there is a replacement.
    pub(super) fn keepable(&self) -> Vec<Held> {
        let is_left = |held: &&Held| !self.is_taken_back(held.address);
        let mut kept: Vec<Held> = self.record.held.iter().filter(is_left).cloned().collect();
        for old in self.record.retiring.iter().rev().map(|old| &old.held).filter(is_left) {
            let family = Family::of(old.address);
            let has_none = kept.iter().all(|held| Family::of(held.address) != family);
            if has_none && self.facts.families.contains(&family) {
                kept.push(old.clone());
            }
        }
        kept
    }

    /// Whether `address` was removed from the pools with `onRemoval: Release`.
    fn is_taken_back(&self, address: IpAddr) -> bool {
        self.on_removal == OnRemoval::Release
            && matches!(self.pool_index.locate(address), Place::LeftOut(_) | Place::Nowhere)
    }

    /// Whether `present` was removed from the pools and still matches the request, and either `onRemoval` is `Renumber`
    /// or the address has never worked.
    fn is_to_move(&self, present: &Held, pool: Option<&str>) -> bool {
        (self.on_removal == OnRemoval::Renumber || self.registry.unused.contains(&present.address))
            && pool.is_none_or(|name| self.is_of_pool(present, name))
            && !matches!(self.pool_index.locate(present.address), Place::Offered(_))
    }

    /// Whether a foreign host answers for `present`, which lbstack has just picked and which still matches the request.
    fn has_failed(&self, present: &Held, pool: Option<&str>) -> bool {
        self.registry.trials.has_failed(present.address) && pool.is_none_or(|name| self.is_of_pool(present, name))
    }

    fn target(&self, request: &Request, slot: Slot<'_>) -> Result<Held, Refusal> {
        let Slot { family, address, pool, present } = slot;
        if let Some(address) = address {
            self.agrees_with_named_pool(request, address)?;
            let own = present.into_iter().chain(self.record.retiring.iter().map(|old| &old.held));
            return match own.into_iter().find(|held| held.address == address) {
                Some(held) => Ok(held.clone()),
                None if request.is_for_several() => self.one_of_several(address),
                None => self.explicit(address),
            };
        }
        let stays = |held: &&Held| !self.is_to_move(held, pool) && pool.is_none_or(|name| self.is_of_pool(held, name));
        let present = if self.is_replacing { None } else { present };
        let own = present.filter(stays).cloned().or_else(|| self.reoffered(pool, family));
        match (own.or_else(|| self.not_yet_gone(pool, family)), pool) {
            (Some(held), _) => Ok(held),
            (None, Some(name)) => self.of_named_pool(name, family),
            (None, None) => self.of_any_pool(family),
        }
    }

    /// A leaving address that the Service could get again. Without this, reverting an edit would change its address.
    fn not_yet_gone(&self, pool: Option<&str>, family: Family) -> Option<Held> {
        let own = self.record.leaving.iter().copied().filter(|address| Family::of(*address) == family);
        let own = own.filter(|address| !self.registry.trials.has_failed(*address));
        let fits = |of: &Pool| pool.map_or(of.auto_assign, |name| of.name == name);
        own.filter(|address| self.pool_index.offering(*address).is_some_and(fits)).find_map(|a| self.explicit(a).ok())
    }

    /// A retiring address that a pool offers again, because its removal was reverted.
    fn reoffered(&self, pool: Option<&str>, family: Family) -> Option<Held> {
        let old = self.record.retiring.iter().map(|old| &old.held).filter(|held| Family::of(held.address) == family);
        let old = old.filter(|held| !self.in_other_slots.contains(&held.address));
        let fits = |now: &Pool| pool.is_none_or(|name| now.name == name);
        old.rev().find(|held| self.pool_index.offering(held.address).is_some_and(fits)).cloned()
    }

    /// Whether `held` was allocated from this pool, or is in it now.
    fn is_of_pool(&self, held: &Held, name: &str) -> bool {
        let now = self.pool_index.locate(held.address).pool();
        held.pool.as_deref() == Some(name) || now.is_some_and(|pool| pool.name == name)
    }

    fn agrees_with_named_pool(&self, request: &Request, address: IpAddr) -> Result<(), Refusal> {
        let Some(pool) = self.pool_index.locate(address).pool() else { return Ok(()) };
        if request.allows_pool(&pool.name) {
            return Ok(());
        }
        let names = request.pools.join(",");
        let (name, actual) = (crds::quote::name(&names), &pool.name);
        let message =
            format!("asks for {address} and for pool {name}, but {address} is in pool {actual}; remove one of them");
        Err(Refusal::new(WaitingReason::InvalidRequest, message))
    }

    fn explicit(&self, address: IpAddr) -> Result<Held, Refusal> {
        self.explicit_with(address, identity)
    }

    /// A refusal of the whole pool would not show which of several requested addresses has failed.
    fn one_of_several(&self, address: IpAddr) -> Result<Held, Refusal> {
        self.explicit_with(address, |refusal| Refusal {
            message: format!("asks for {address}, but {}", refusal.message),
            ..refusal
        })
    }

    /// `reword` gets the refusals that do not name the address.
    fn explicit_with(&self, address: IpAddr, reword: impl Fn(Refusal) -> Refusal + Copy) -> Result<Held, Refusal> {
        let refuse = |reason, message: String| Err(Refusal::new(reason, message));
        let pool = match self.pool_index.locate(address) {
            Place::Offered(pool) => pool,
            Place::LeftOut(pool) => {
                let is_of_node = pool.draining_node_addresses.iter().any(|range| range.contains(address));
                let fields = if is_of_node { "allowNodeAddresses is off" } else { "exclude, avoidBuggyIPs" };
                let message = format!("{address} is excluded from pool {} ({fields})", pool.name);
                return refuse(WaitingReason::AddressNotInPool, message);
            }
            Place::Draining(pool) => {
                let message = format!("{address} was removed from pool {} and is being drained", pool.name);
                return refuse(WaitingReason::PoolDraining, message);
            }
            Place::Nowhere => return refuse(WaitingReason::AddressNotInPool, format!("{address} is in no pool")),
        };
        self.check_not_api_server(pool).map_err(reword)?;
        if let Some((holder, clash)) = self.clash(address).filter(|_| !self.ignores_holders) {
            let is_own_promise = |source: &Blocker| matches!(source, Blocker::Exchange(to) if *to == self.facts.key);
            let message = match self.blocked.blockers(address).any(is_own_promise) {
                true => format!("{address} is held by {holder}, which is releasing it in an exchange of addresses"),
                false => format!("{address} is held by {holder}; {clash}"),
            };
            return refuse(WaitingReason::AddressHeld, message);
        }
        self.usable(pool).map_err(reword)?;
        if let Some(owner) = pool.reserved.get(&address).filter(|owner| **owner != self.facts.key) {
            let message = format!("{address} is reserved for {owner} in pool {}", pool.name);
            return refuse(WaitingReason::AddressReserved, message);
        }
        if let Some(blocker) = self.blocked.blockers(address).find(|source| self.is_kept_out_by(source, address)) {
            return refuse(WaitingReason::AddressBlocked, self.explain_block(address, blocker, pool));
        }
        self.node_address(address).map_or(Ok(()), |found| found.check_ports(self.facts))?;
        if !self.is_within_quota(pool, address) {
            return Err(reword(self.over_quota(pool)));
        }
        Ok(grant(address, pool))
    }

    /// The pool of `spec.apiServer` has no fields and its Service no annotations that a user could set.
    fn check_not_api_server(&self, pool: &Pool) -> Result<(), Refusal> {
        if pool.name != ApiServerSettings::POOL || pool.reserved.values().all(|owner| *owner == self.facts.key) {
            return Ok(());
        }
        let message = "the address of spec.apiServer is not shared; request another address or pool";
        Err(Refusal::new(WaitingReason::AddressReserved, message))
    }

    /// The first holder of `address` that this Service may not share it with.
    fn clash(&self, address: IpAddr) -> Option<(&ServiceKey, Clash)> {
        self.registry.clashes(&self.facts.key, address, self.registry.addresses.holders_of(address)).next()
    }

    /// Whether `source` blocks a requested address for this Service. Services that may share do not block each other.
    fn is_kept_out_by(&self, source: &Blocker, address: IpAddr) -> bool {
        let of_node = self.node_address(address);
        let conflicts = |other: &ServiceKey| {
            *other != self.facts.key && self.registry.may_share(&self.facts.key, other, address).is_err()
        };
        match source {
            Blocker::Node(_) | Blocker::Interface { .. } => of_node.is_none_or(|found| !found.is_bound),
            // The ServiceLB of k3s leaves a node's address in the status of all its Services.
            Blocker::Status(other) if of_node.is_none() => *other != self.facts.key,
            Blocker::Status(other) | Blocker::ExternalIp(other) | Blocker::Exchange(other) => conflicts(other),
            Blocker::Gateway(_) | Blocker::Subnet { .. } | Blocker::Supposed(_) | Blocker::Setting(_) => true,
        }
    }
}

fn grant(address: IpAddr, pool: &Pool) -> Held {
    Held { address, pool: Some(pool.name.clone()) }
}

fn too_many(request: &Request, count: usize) -> Refusal {
    let message = format!("the request needs {count} addresses, but a Service can have {MAX_ADDRESSES}");
    let fix = if request.pools.len() > 1 { "pools in address-pool" } else { "addresses" };
    Refusal::new(WaitingReason::InvalidRequest, format!("{message}; list fewer {fix}"))
}

/// Turns the refusal of one slot into that of the whole request, which must name the part that failed.
fn refuse_whole(request: &Request, slot: Slot<'_>, refusal: Refusal) -> Refusal {
    if request.policy == FamilyPolicy::RequireDualStack && request.families.len() > 1 {
        return both_required(slot.family, &request.addresses, refusal);
    }
    refusal
}

/// Rewords the refusal of one family for `RequireDualStack`. A requested address keeps its more specific reason.
fn both_required(family: Family, requested: &[IpAddr], refusal: Refusal) -> Refusal {
    if requested.is_empty() {
        let message = format!("ipFamilyPolicy RequireDualStack needs both families: {}", refusal.message);
        return Refusal::new(WaitingReason::DualStackNotSupported, message);
    }
    let message = format!("{family}: {}", refusal.message);
    Refusal { message, ..refusal }
}
