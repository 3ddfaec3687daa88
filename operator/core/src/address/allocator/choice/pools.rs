//! Chooses a pool and an address for a Service that requests no specific address.
//!
//! Within a pool, the order is: an address reserved for the Service, one retained for it, a shared one that it can
//! join, the lowest unused one in the order of the ranges, and the one that has been retained longest. A node's own
//! address comes after these, because it cannot fail over. Across pools, reserved and retained addresses come first,
//! then pools with a `serviceAllocation` by priority, then the others by name. A free address that another Service
//! requests is allocated last, and so is one that a foreign host answered for.

use super::{Chooser, grant};
use crate::address::Refusal;
use crate::address::input::request::Request;
use crate::address::registry::pool::Pool;
use crate::address::status::allocation::Held;
use crds::condition::WaitingReason;
use crds::configuration::ApiServerSettings;
use resolved::Family;
use std::net::IpAddr;

/// How many pools a refusal names.
const NAMED_POOLS: usize = 5;
/// How many addresses of nodes and gateways a refusal names for one pool.
const NAMED_HOSTS: usize = 3;

impl Chooser<'_> {
    /// Checks that `pool` may allocate a new address to this Service.
    pub(super) fn usable(&self, pool: &Pool) -> Result<(), Refusal> {
        if !pool.serves(self.facts, self.namespace_labels) {
            return Err(Refusal::new(
                WaitingReason::PoolNotAllowed,
                format!(
                    "pool {} does not serve namespace {} or this Service's labels (serviceAllocation)",
                    pool.name,
                    self.facts.key.namespace()
                ),
            ));
        }
        if pool.paused {
            return Err(Refusal::new(WaitingReason::PoolPaused, format!("pool {} is paused", pool.name)));
        }
        Ok(())
    }

    /// Whether the quota allows `address`. An address that the namespace already holds is not counted again.
    pub(super) fn is_within_quota(&self, pool: &Pool, address: IpAddr) -> bool {
        !self.is_used_up(pool, Family::of(address)) || self.is_held_by_namespace(address)
    }

    /// Whether the namespace has used up its quota in `pool`. This counts the addresses chosen so far. It does not
    /// count those that the Service will release: its addresses of `family` that fill no other slot, and those of
    /// families that it no longer has.
    fn is_used_up(&self, pool: &Pool, family: Family) -> bool {
        let is_counted = |address| self.pool_index.offering(address).is_some_and(|of| of.name == pool.name);
        let is_new = |address: &&IpAddr| is_counted(**address) && !self.is_held_by_namespace(**address);
        let is_released = |address: IpAddr| {
            let of = Family::of(address);
            let is_replaced = self.chosen.iter().any(|chosen| Family::of(*chosen) == of && *chosen != address);
            let goes = of == family || is_replaced || !self.facts.families.contains(&of);
            goes && !self.in_other_slots.contains(&address)
                && is_counted(address)
                && !self.registry.namespace_also_holds(&self.facts.key, address)
        };
        let more = || self.chosen.iter().filter(is_new).count();
        let less = || self.record.held.iter().filter(|held| is_released(held.address)).count();
        pool.is_used_up(self.facts.key.namespace(), more, less)
    }

    fn is_held_by_namespace(&self, address: IpAddr) -> bool {
        self.record.assigned().any(|held| held == address)
            || self.registry.namespace_also_holds(&self.facts.key, address)
    }

    pub(super) fn over_quota(&self, pool: &Pool) -> Refusal {
        let quota = pool.quota.unwrap_or_default();
        let message = format!(
            "namespace {} has used up its quota of {quota} in pool {} (serviceAllocation.quota); delete a Service there or raise the quota",
            self.facts.key.namespace(),
            pool.name
        );
        Refusal::new(WaitingReason::QuotaExceeded, message)
    }

    pub(super) fn of_named_pool(&self, name: &str, family: Family) -> Result<Held, Refusal> {
        let Some(pool) = self.pool_index.by_name(name) else {
            return Err(Refusal::new(
                WaitingReason::PoolNotFound,
                format!("there is no pool {}", crds::quote::name(name)),
            ));
        };
        self.check_not_api_server(pool)?;
        if !pool.has_family(family) {
            let (reason, message) = if pool.slots.is_empty() && !pool.draining.is_empty() {
                (WaitingReason::PoolDraining, format!("pool {name} was removed and is being drained"))
            } else {
                (WaitingReason::NoPoolOfFamily, format!("pool {name} has no {family} addresses"))
            };
            return Err(Refusal::new(reason, message));
        }
        self.usable(pool)?;
        self.offer(pool, family).map(|address| grant(address, pool)).ok_or_else(|| {
            if self.is_used_up(pool, family) {
                return self.over_quota(pool);
            }
            if let Some(refusal) = self.protected_port(pool, family) {
                return refusal;
            }
            let hosts = self.hosts_in(pool, family);
            Refusal::new(WaitingReason::PoolExhausted, format!("pool {name} has no free {family} address{hosts}"))
        })
    }

    pub(super) fn of_any_pool(&self, family: Family) -> Result<Held, Refusal> {
        let is_for_users = |pool: &&Pool| pool.name != ApiServerSettings::POOL;
        let pools = || self.pool_index.in_order().filter(is_for_users).filter(|pool| pool.has_family(family));
        let usable = || pools().filter(|pool| self.usable(pool).is_ok());
        let reserved = usable().find_map(|pool| Some(grant(self.reserved(pool, family)?, pool)));
        if let Some(held) = reserved.or_else(|| self.retained_anywhere(family)) {
            return Ok(held);
        }
        let automatic = || usable().filter(|pool| pool.auto_assign);
        let offers = automatic().filter_map(|pool| Some((self.offer(pool, family)?, pool)));
        let found = first_preferring(offers, |(address, _)| !self.is_last_resort(*address));
        found.map(|(address, pool)| grant(address, pool)).ok_or_else(|| {
            let protected_port = automatic().find_map(|pool| self.protected_port(pool, family));
            protected_port.unwrap_or_else(|| self.why_none(family, pools()))
        })
    }

    /// Whether lbstack has just picked an address that it would not pick from the pools as they are now. A removed
    /// address drains if there is no other.
    pub(super) fn is_outdated_pick(&self, address: IpAddr, request: &Request) -> bool {
        if self.picks_again_since.is_none_or(|since| !self.registry.is_new_pick(address, since)) {
            return false;
        }
        let family = Family::of(address);
        let Some(pool) = self.pool_index.offering(address) else {
            return match &request.pools[..] {
                [] => self.of_any_pool(family).is_ok(),
                names => names.iter().all(|name| self.of_named_pool(name, family).is_ok()),
            };
        };
        if self.usable(pool).is_err() || pool.reserved.contains_key(&address) || self.reserved(pool, family).is_some() {
            return true;
        }
        if self.has_earlier_unused(pool, address) {
            return true;
        }
        if !request.pools.is_empty() {
            return false;
        }

        let is_better = |other: Held| {
            let offering = self.pool_index.offering(other.address);
            offering.is_some_and(|its| its.rank() < pool.rank() || its.reserved.contains_key(&other.address))
        };
        !pool.auto_assign || self.of_any_pool(family).is_ok_and(is_better)
    }

    /// Whether `pool` would offer an unused address that precedes this one in the order of its ranges.
    fn has_earlier_unused(&self, pool: &Pool, address: IpAddr) -> bool {
        let family = Family::of(address);
        let position = |address| (pool.offered(family).position(|span| span.contains(address)), address);
        self.offer(pool, family).is_some_and(|other| {
            let is_unused = self.registry.addresses.ledger.since(other).is_none()
                && self.registry.addresses.holders_of(other).is_empty();
            is_unused && !self.is_last_resort(other) && position(other) < position(address)
        })
    }

    /// Whether no Service holds `address`, but one requests it or a foreign host answered for it.
    fn is_last_resort(&self, address: IpAddr) -> bool {
        let addresses = &self.registry.addresses;
        let is_named_and_free = self.registry.named.contains(address) && !addresses.holders.contains_key(&address);
        is_named_and_free || addresses.ledger.is_of_foreign_host(address)
    }

    /// The available addresses of `pool`, best first. One address of a foreign host never replaces another.
    fn available(&self, pool: &Pool, family: Family) -> impl Iterator<Item = IpAddr> {
        let ledger = &self.registry.addresses.ledger;
        pool.available(family).filter(|address| !(self.is_replacing && ledger.is_of_foreign_host(*address)))
    }

    /// The best address of `pool` for this Service.
    fn offer(&self, pool: &Pool, family: Family) -> Option<IpAddr> {
        let mut joinable = self.joinable(pool, family);
        if self.is_used_up(pool, family) {
            let shared = joinable.find(|address| self.is_within_quota(pool, *address));
            return shared.or_else(|| self.offer_node_address(pool, family));
        }
        self.reserved(pool, family)
            .or_else(|| self.retained(family).find(|(_, of)| of.name == pool.name).map(|(address, _)| address))
            .or_else(|| joinable.next())
            .or_else(|| first_preferring(self.available(pool, family), |address| !self.is_last_resort(*address)))
            .or_else(|| self.offer_node_address(pool, family))
    }

    /// An address that is retained for this Service in any pool that it can use automatically.
    fn retained_anywhere(&self, family: Family) -> Option<Held> {
        let mut retained = self.retained(family);
        let is_open = |pool: &Pool| pool.auto_assign && self.usable(pool).is_ok() && !self.is_used_up(pool, family);
        retained.find(|(_, pool)| is_open(pool)).map(|(address, pool)| grant(address, pool))
    }

    /// The available addresses that are retained for this Service, most recently released first.
    fn retained(&self, family: Family) -> impl Iterator<Item = (IpAddr, &Pool)> {
        let own =
            self.registry.addresses.ledger.of(&self.facts.key).filter(move |address| Family::of(*address) == family);
        own.filter_map(|address| {
            let (pool, since) = (self.pool_index.offering(address)?, self.registry.addresses.ledger.since(address)?);
            self.pool_index.is_retained(address, since).then_some((address, pool))
        })
    }

    /// The shared addresses of `pool` that this Service can join, in the order of the ranges.
    fn joinable<'a>(&'a self, pool: &'a Pool, family: Family) -> impl Iterator<Item = IpAddr> + 'a {
        let found = pool
            .offered(family)
            .flat_map(move |span| self.registry.sharing.joinable(&self.facts.key, span.first(), span.last()));
        // The index knows all sharing terms but the audience.
        let is_selective = self.registry.audiences.is_selective(&pool.name);
        found.filter(move |found| {
            !pool.reserved.contains_key(found)
                && !self.registry.trials.has_failed(*found)
                && !self.in_other_slots.contains(found)
                && self.blocked.against(*found, &self.facts.key).is_none()
                && (!is_selective || self.clash(*found).is_none())
        })
    }

    /// A free address that `pool` reserves for this Service.
    fn reserved(&self, pool: &Pool, family: Family) -> Option<IpAddr> {
        if self.is_used_up(pool, family) {
            return None;
        }
        let own =
            pool.reserved.iter().filter(|(address, of)| **of == self.facts.key && Family::of(**address) == family);
        own.map(|(address, _)| *address).find(|address| {
            self.pool_index.offering(*address).is_some_and(|at| at.name == pool.name)
                && !self.in_other_slots.contains(address)
                && self.registry.addresses.holders_of(*address).iter().all(|holder| *holder == self.facts.key)
                && (self.blocked.against(*address, &self.facts.key).is_none() || self.fits_node_address(*address))
        })
    }

    /// Explains for each pool why it has no address for this Service.
    ///
    /// The most temporary cause comes first and gives the reason: an exhausted pool, then a used-up quota, then a paused
    /// pool. Pools that the Service cannot use come last, so they are the ones that a long list leaves out.
    fn why_none<'b>(&self, family: Family, pools: impl Iterator<Item = &'b Pool>) -> Refusal {
        let mut causes: Vec<_> = pools.map(|pool| (self.why_not(pool, family), pool)).collect();
        causes.sort_by_key(|((rank, ..), _)| *rank);
        let Some(&((_, reason, _), _)) = causes.first() else {
            return Refusal::new(WaitingReason::NoPoolOfFamily, format!("no pool has {family} addresses"));
        };
        let parts = causes.iter().take(NAMED_POOLS).map(|((_, reason, text), pool)| {
            let hosts =
                if *reason == WaitingReason::NoFreeAddress { self.hosts_in(pool, family) } else { String::new() };
            format!("pool {} {text}{hosts}", pool.name)
        });
        let list = parts.collect::<Vec<_>>().join(", ");
        let more = if causes.len() > NAMED_POOLS { ", and more pools" } else { "" };
        Refusal::new(reason, format!("no {family} address: {list}{more}"))
    }

    /// The addresses of a full pool that nodes and gateways use, as a parenthesis; empty if there are none.
    fn hosts_in(&self, pool: &Pool, family: Family) -> String {
        let mut hosts = pool.offered(family).flat_map(|span| self.blocked.hosts(span.first()..=span.last()));
        let named = hosts.by_ref().take(NAMED_HOSTS).map(|(address, source)| self.explain_host(address, source, pool));
        let named = named.collect::<Vec<_>>().join(" and ");
        let more = if hosts.next().is_some() { ", among others" } else { "" };
        if named.is_empty() { named } else { format!(" ({named}{more})") }
    }

    fn why_not(&self, pool: &Pool, family: Family) -> (u8, WaitingReason, &'static str) {
        match self.usable(pool) {
            Err(refusal) if refusal.reason == WaitingReason::PoolPaused => (2, WaitingReason::PoolPaused, "is paused"),
            Err(_) => (3, WaitingReason::PoolNotAllowed, "does not serve this Service (serviceAllocation)"),
            Ok(()) if !pool.auto_assign => {
                (4, WaitingReason::PoolNotAllowed, "has autoAssign: false and must be named by the Service")
            }
            Ok(()) if self.is_used_up(pool, family) => {
                (1, WaitingReason::QuotaExceeded, "has no quota left for this namespace (serviceAllocation.quota)")
            }
            Ok(()) => (0, WaitingReason::NoFreeAddress, "has no free address"),
        }
    }
}

/// The first candidate that is preferred, or else the first.
fn first_preferring<T>(mut candidates: impl Iterator<Item = T>, is_preferred: impl Fn(&T) -> bool) -> Option<T> {
    let first = candidates.next()?;
    if is_preferred(&first) { Some(first) } else { candidates.find(is_preferred).or(Some(first)) }
}
