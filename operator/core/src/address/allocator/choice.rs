//! Chooses the addresses of one Service, without changing any state.
//!
//! The order of preference is: the current address, a requested address, the requested pool, pools with a
//! `serviceAllocation`, and all other pools. Each family of a dual-stack Service is chosen separately, in the order of
//! `spec.ipFamilies`. If one part of a request cannot be met, the Service keeps all its old addresses.
//!
//! Only a change of the request moves a Service. Editing pools, labels or namespaces does not, except for removed
//! addresses with `onRemoval: Renumber` or `Release`. The cost does not depend on the number of held addresses.

use super::settings::{Labels, Settings};
use crate::address::input::request::{Refusal, Request};
use crate::address::registry::Registry;
use crate::address::registry::blocked::{Blocked, Blocker};
use crate::address::registry::pool::Pool;
use crate::address::registry::pool_index::{Place, PoolIndex};
use crate::address::registry::records::Record;
use crate::address::registry::sharing::Clash;
use crate::address::{FamilyPolicy, Held, ServiceFacts, ServiceKey};
use crds::condition::WaitingReason;
use crds::configuration::ApiServerSettings;
use crds::stack::OnRemoval;
use resolved::Family;
use std::net::IpAddr;

mod node_addresses;
mod pools;

/// A read-only view of the allocator, for choosing the addresses of one Service.
pub(super) struct Chooser<'a> {
    registry: &'a Registry,
    pool_index: &'a PoolIndex,
    blocked: &'a Blocked,
    on_removal: OnRemoval,
    namespace_labels: &'a Labels,
    record: &'a Record,
    facts: &'a ServiceFacts,
    ignores_holders: bool,
    /// The addresses chosen so far.
    chosen: Vec<IpAddr>,
}

/// The addresses that a Service should hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Hold exactly these addresses. `unmet` explains each address that it would prefer but cannot have.
    Hold { held: Vec<Held>, unmet: Vec<String> },
    /// Keep these of the current addresses, and wait.
    Wait { kept: Vec<Held>, refusal: Refusal },
}

/// Parses a Service's request. The notations of other products count only while it has no address.
pub(super) fn request(registry: &Registry, record: &Record, has_address: bool) -> Result<Request, Refusal> {
    let request = Request::of(&record.facts)?;
    if has_address {
        Ok(request)
    } else {
        request.or_fallback(&record.facts, |address| registry.addresses.pool_offering(address))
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
            namespace_labels: settings.labels(record.facts.key.namespace()),
            record,
            facts: &record.facts,
            ignores_holders: false,
            chosen: Vec::new(),
        })
    }

    /// Chooses as if the requested addresses had no other holders.
    pub(super) fn ignoring_holders(self) -> Self {
        Self { ignores_holders: true, ..self }
    }

    /// Returns the choice, and the families for which the request is not met.
    pub(super) fn choose(mut self, request: &Request) -> (Choice, Vec<Family>) {
        let keepable = self.keepable();
        let mut found = Vec::new();
        let mut unmet = Vec::new();
        let mut refusals = Vec::new();
        let mut lacking = Vec::new();
        for family in &request.families {
            let present = keepable.iter().find(|held| Family::of(held.address) == *family);
            let target = self.target(request, *family, present);
            if target.is_err() {
                lacking.push(*family);
            }
            match target {
                Ok(held) => {
                    self.chosen.push(held.address);
                    found.push(held);
                }
                // The Service should be renumbered, but no other address meets its request. It stays until one does.
                Err(refusal) if present.is_some_and(|present| self.is_to_move(present, request)) => {
                    unmet.push(format!("it would be renumbered, but {}", refusal.message));
                    found.extend(present.cloned());
                }
                Err(refusal) => refusals.push((*family, present.is_some(), refusal)),
            }
        }
        let Some((family, present, refusal)) = refusals.into_iter().next() else {
            return (Choice::Hold { held: found, unmet }, lacking);
        };
        let only_missing = !present && request.explicit(family).is_none() && !found.is_empty();
        let choice = match request.policy {
            FamilyPolicy::PreferDualStack if only_missing => {
                unmet.push(format!("the other family is missing: {}", refusal.message));
                Choice::Hold { held: found, unmet }
            }
            FamilyPolicy::RequireDualStack if request.families.len() > 1 => {
                Choice::Wait { kept: keepable, refusal: both_required(family, &request.addresses, refusal) }
            }
            FamilyPolicy::SingleStack | FamilyPolicy::PreferDualStack | FamilyPolicy::RequireDualStack => {
                Choice::Wait { kept: keepable, refusal }
            }
        };
        (choice, lacking)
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

    /// Whether `present` was removed from the pools with `onRemoval: Renumber` and still matches the request.
    fn is_to_move(&self, present: &Held, request: &Request) -> bool {
        let explicit = request.explicit(Family::of(present.address));
        self.on_removal == OnRemoval::Renumber
            && explicit.is_none_or(|explicit| explicit == present.address)
            && request.pool.as_ref().is_none_or(|name| self.is_of_pool(present, name))
            && !matches!(self.pool_index.locate(present.address), Place::Offered(_))
    }

    fn target(&self, request: &Request, family: Family, present: Option<&Held>) -> Result<Held, Refusal> {
        if let Some(address) = request.explicit(family) {
            self.agrees_with_named_pool(request, address)?;
            let own = present.into_iter().chain(self.record.retiring.iter().map(|old| &old.held));
            return match own.into_iter().find(|held| held.address == address) {
                Some(held) => Ok(held.clone()),
                None => self.explicit(address),
            };
        }
        let pool = request.pool.as_deref();
        let stays =
            |held: &&Held| !self.is_to_move(held, request) && pool.is_none_or(|name| self.is_of_pool(held, name));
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
        let fits = |of: &Pool| pool.map_or(of.auto_assign, |name| of.name == name);
        own.filter(|address| self.pool_index.offering(*address).is_some_and(fits)).find_map(|a| self.explicit(a).ok())
    }

    /// A retiring address that a pool offers again, because its removal was reverted.
    fn reoffered(&self, pool: Option<&str>, family: Family) -> Option<Held> {
        let old = self.record.retiring.iter().map(|old| &old.held).filter(|held| Family::of(held.address) == family);
        let fits = |now: &Pool| pool.is_none_or(|name| now.name == name);
        old.rev().find(|held| self.pool_index.offering(held.address).is_some_and(fits)).cloned()
    }

    /// Whether `held` was allocated from this pool, or is in it now.
    fn is_of_pool(&self, held: &Held, name: &str) -> bool {
        let now = self.pool_index.locate(held.address).pool();
        held.pool.as_deref() == Some(name) || now.is_some_and(|pool| pool.name == name)
    }

    fn agrees_with_named_pool(&self, request: &Request, address: IpAddr) -> Result<(), Refusal> {
        let (Some(name), Some(pool)) = (&request.pool, self.pool_index.locate(address).pool()) else { return Ok(()) };
        if *name == pool.name {
            return Ok(());
        }
        let actual = &pool.name;
        let message =
            format!("asks for {address} and for pool {name}, but {address} is in pool {actual}; remove one of them");
        Err(Refusal::new(WaitingReason::InvalidRequest, message))
    }

    fn explicit(&self, address: IpAddr) -> Result<Held, Refusal> {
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
        self.check_not_api_server(pool)?;
        if let Some((holder, clash)) = self.clash(address).filter(|_| !self.ignores_holders) {
            let is_own_promise = |source: &Blocker| matches!(source, Blocker::Exchange(to) if *to == self.facts.key);
            let message = match self.blocked.blockers(address).any(is_own_promise) {
                true => format!("{address} is held by {holder}, which is releasing it in an exchange of addresses"),
                false => format!("{address} is held by {holder}; {clash}"),
            };
            return refuse(WaitingReason::AddressHeld, message);
        }
        self.usable(pool)?;
        if let Some(owner) = pool.reserved.get(&address).filter(|owner| **owner != self.facts.key) {
            let message = format!("{address} is reserved for {owner} in pool {}", pool.name);
            return refuse(WaitingReason::AddressReserved, message);
        }
        if let Some(blocker) = self.blocked.blockers(address).find(|source| self.is_kept_out_by(source, address)) {
            return refuse(WaitingReason::AddressBlocked, self.explain_block(address, blocker, pool));
        }
        self.node_address(address).map_or(Ok(()), |found| found.check_ports(self.facts))?;
        if !self.is_within_quota(pool, address) {
            return Err(self.over_quota(pool));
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

/// Rewords the refusal of one family for `RequireDualStack`. A requested address keeps its more specific reason.
fn both_required(family: Family, requested: &[IpAddr], refusal: Refusal) -> Refusal {
    if requested.is_empty() {
        let message = format!("ipFamilyPolicy RequireDualStack needs both families: {}", refusal.message);
        return Refusal::new(WaitingReason::DualStackNotSupported, message);
    }
    let message = format!("{family}: {}", refusal.message);
    Refusal { message, ..refusal }
}
