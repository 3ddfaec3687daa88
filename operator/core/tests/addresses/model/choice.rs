//! Chooses the addresses of one Service. In order: its current address, a requested address, a requested pool, a
//! reservation, its retained address, then the pools by priority.

use super::super::plain::{Address, Grant, MISSPELT, Policy, Pool, Removal, family};
use super::lookup::Request;
use super::{Model, Place, Record};

/// The addresses to hold, or else the addresses to keep and the reason for the refusal.
type Choice = Result<Vec<Grant>, (Vec<Grant>, &'static str)>;

impl Model {
    pub(super) fn choose(&self, me: &Record) -> Choice {
        self.choose_if(me, false)
    }

    /// Uses the external IP as the request, if the Service requests no address and a matching pool offers that one.
    pub(super) fn with_fallback(&self, me: &Record, has_address: bool) -> Record {
        let mut me = me.clone();
        let fits = |pool: &Pool| me.spec.pool.is_none_or(|name| name == pool.name);
        let counts = |address: &Address| {
            matches!(self.place(*address), Place::Offered(pool) if fits(pool))
                && me.spec.families.contains(&family(*address))
                && !self.is_node_address(*address)
        };
        if !has_address && me.spec.addresses.is_empty() {
            me.spec.addresses = me.spec.external.filter(counts).into_iter().collect();
        }
        me
    }

    pub(super) fn choose_if(&self, me: &Record, ignores_holders: bool) -> Choice {
        let spec = &me.spec;
        let is_gone = |address| matches!(self.place(address), Place::LeftOut(_) | Place::Nowhere);
        let taken_back = |grant: &Grant| self.git.removal == Removal::Release && is_gone(grant.address);
        let mut kept: Vec<Grant> = me.held.iter().filter(|grant| !taken_back(grant)).cloned().collect();
        // A Service that would have no address of a family falls back to its renumbered one.
        for (old, _) in me.old.iter().rev().filter(|(grant, _)| !taken_back(grant)) {
            let of = family(old.address);
            if spec.families.contains(&of) && kept.iter().all(|grant| family(grant.address) != of) {
                kept.push(old.clone());
            }
        }
        if let Some(reason) = invalid_reason(me) {
            return Err((kept, reason));
        }
        let me = &self.with_fallback(me, !kept.is_empty());
        let spec = &me.spec;
        let (mut found, mut refused) = (Vec::new(), None);
        for of in spec.families.iter().copied() {
            let present = kept.iter().find(|grant| family(grant.address) == of);
            let got: Vec<Address> = found.iter().map(|grant: &Grant| grant.address).collect();
            match self.target(Request { record: me, found: &got, ignores_holders }, of, present) {
                Ok(grant) => found.push(grant),
                Err(_) if present.is_some_and(|grant| self.must_renumber(me, grant)) => found.extend(present.cloned()),
                Err(reason) => refused = refused.or(Some((of, present.is_some(), reason))),
            }
        }
        let Some((of, present, reason)) = refused else { return Ok(found) };
        let is_optional = spec.policy == Policy::Prefer && !present && spec.explicit(of).is_none() && !found.is_empty();
        if is_optional {
            return Ok(found);
        }
        let both = spec.policy == Policy::Require && spec.families.len() > 1 && spec.addresses.is_empty();
        Err((kept, if both { "DualStackNotSupported" } else { reason }))
    }

    /// Whether the address must be renumbered, and the Service has not requested another.
    fn must_renumber(&self, me: &Record, grant: &Grant) -> bool {
        let explicit = me.spec.explicit(family(grant.address));
        self.git.removal == Removal::Renumber
            && explicit.is_none_or(|explicit| explicit == grant.address)
            && me.spec.pool.is_none_or(|name| self.is_from_pool(grant, name))
            && !matches!(self.place(grant.address), Place::Offered(_))
    }

    fn is_from_pool(&self, grant: &Grant, name: &str) -> bool {
        grant.pool == Some(name) || self.pool_of(grant.address).is_some_and(|pool| pool.name == name)
    }

    pub(super) fn target(&self, me: Request<'_>, of: u8, present: Option<&Grant>) -> Result<Grant, &'static str> {
        if let Some(address) = me.record.spec.explicit(of) {
            let disagrees = |pool: &Pool| me.record.spec.pool.is_some_and(|name| name != pool.name);
            if self.pool_of(address).is_some_and(disagrees) {
                return Err("InvalidRequest");
            }
            let mut own = present.into_iter().chain(me.record.old.iter().map(|(grant, _)| grant));
            return match own.find(|grant| grant.address == address) {
                Some(grant) => Ok(grant.clone()),
                None => self.explicit(me, address),
            };
        }
        let is_enough = |grant: &&Grant| me.record.spec.pool.is_none_or(|name| self.is_from_pool(grant, name));
        if let Some(grant) = present.filter(|grant| !self.must_renumber(me.record, grant)).filter(is_enough) {
            return Ok(grant.clone());
        }
        let is_back = |grant: &&Grant| match self.place(grant.address) {
            Place::Offered(pool) => {
                family(grant.address) == of && me.record.spec.pool.is_none_or(|name| name == pool.name)
            }
            Place::LeftOut(_) | Place::Draining(_) | Place::Nowhere => false,
        };
        if let Some(grant) = me.record.old.iter().map(|(grant, _)| grant).rfind(is_back) {
            return Ok(grant.clone());
        }
        // It can take back an address that it has not finished releasing.
        let suits = |address: Address| match (self.place(address), me.record.spec.pool) {
            (Place::Offered(pool), Some(name)) => pool.name == name,
            (Place::Offered(pool), None) => pool.auto_assign,
            (Place::LeftOut(_) | Place::Draining(_) | Place::Nowhere, _) => false,
        };
        let leaving = me.record.leaving.iter().copied();
        let mut suiting = leaving.filter(|address| family(*address) == of && suits(*address));
        if let Some(grant) = suiting.find_map(|address| self.explicit(me, address).ok()) {
            return Ok(grant);
        }
        match me.record.spec.pool {
            Some(name) => self.named(me, name, of),
            None => self.automatic(me, of),
        }
    }

    fn explicit(&self, me: Request<'_>, address: Address) -> Result<Grant, &'static str> {
        let pool = match self.place(address) {
            Place::Offered(pool) => pool,
            Place::Draining(_) => return Err("PoolDraining"),
            Place::LeftOut(_) | Place::Nowhere => return Err("AddressNotInPool"),
        };
        let of = family(address);
        let is_reserved = pool.reserved.iter().any(|(name, of)| *of == address && *name != me.record.name);
        if !me.ignores_holders && self.clashing(me.record, address) {
            Err("AddressHeld")
        } else if let Some(reason) = self.unusable(pool, me.record) {
            Err(reason)
        } else if is_reserved {
            Err("AddressReserved")
        } else if self.is_blocked_by_name(address, me.record) {
            Err("AddressBlocked")
        } else if self.is_quota_reached(pool, me, of) && !self.used(pool, me, of).contains(&address) {
            Err("QuotaExceeded")
        } else {
            Ok(Grant { address, pool: Some(pool.name) })
        }
    }

    fn named(&self, me: Request<'_>, name: &str, of: u8) -> Result<Grant, &'static str> {
        let pool = self.git.pools.iter().find(|pool| pool.name == name).ok_or("PoolNotFound")?;
        if !has_family(pool, of) {
            let is_left_over = pool.ranges.is_empty() && !pool.draining.is_empty();
            return Err(if is_left_over { "PoolDraining" } else { "NoPoolOfFamily" });
        }
        if let Some(reason) = self.unusable(pool, me.record) {
            return Err(reason);
        }
        let full = if self.is_quota_reached(pool, me, of) { "QuotaExceeded" } else { "PoolExhausted" };
        self.offer(pool, me, of).ok_or(full)
    }

    fn automatic(&self, me: Request<'_>, of: u8) -> Result<Grant, &'static str> {
        let pools: Vec<&Pool> = self.in_order().into_iter().filter(|pool| has_family(pool, of)).collect();
        let usable: Vec<&Pool> =
            pools.iter().copied().filter(|pool| self.unusable(pool, me.record).is_none()).collect();
        if let Some(grant) = usable.iter().find_map(|pool| self.reserved(pool, me, of)) {
            return Ok(grant);
        }
        let automatic: Vec<&Pool> = usable.iter().copied().filter(|pool| pool.auto_assign).collect();
        for entry in self.retained.iter().rev().filter(|entry| entry.of == me.record.name) {
            let has =
                |pool: &&&Pool| self.open(pool, of).contains(&entry.address) && !self.is_quota_reached(pool, me, of);
            if let Some(pool) = automatic.iter().find(has) {
                return Ok(Grant { address: entry.address, pool: Some(pool.name) });
            }
        }
        let offers = automatic.iter().filter_map(|pool| self.offer(pool, me, of));
        if let Some(grant) = offers.min_by_key(|grant| self.is_requested(grant.address)) {
            return Ok(grant);
        }
        let why = |pool: &Pool| match self.unusable(pool, me.record) {
            Some("PoolPaused") => (2, "PoolPaused"),
            Some(reason) => (3, reason),
            None if !pool.auto_assign => (4, "PoolNotAllowed"),
            None if self.is_quota_reached(pool, me, of) => (1, "QuotaExceeded"),
            None => (0, "NoFreeAddress"),
        };
        Err(pools.iter().map(|pool| why(pool)).min().map_or("NoPoolOfFamily", |(_, reason)| reason))
    }

    fn unusable(&self, pool: &Pool, me: &Record) -> Option<&'static str> {
        if !self.serves(pool, me) {
            return Some("PoolNotAllowed");
        }
        pool.paused.then_some("PoolPaused")
    }

    /// The address that the Service would get from a pool.
    fn offer(&self, pool: &Pool, me: Request<'_>, of: u8) -> Option<Grant> {
        let grant = |address| Grant { address, pool: Some(pool.name) };
        let joinable = || pool.addresses().into_iter().filter(|address| self.is_joinable(pool, me, of, *address));
        if self.is_quota_reached(pool, me, of) {
            return joinable().find(|address| self.used(pool, me, of).contains(address)).map(grant);
        }
        if let Some(reserved) = self.reserved(pool, me, of) {
            return Some(reserved);
        }
        let open = self.open(pool, of);
        let ledger_entries = || self.retained.iter().filter(|entry| open.contains(&entry.address));
        let own = ledger_entries().rfind(|entry| entry.of == me.record.name).map(|entry| entry.address);
        let fresh = open.iter().copied().filter(|address| !self.is_retained(*address));
        let free = || {
            fresh.chain(ledger_entries().map(|entry| entry.address)).min_by_key(|address| self.is_requested(*address))
        };
        own.or_else(|| joinable().next()).or_else(free).map(grant)
    }

    fn is_joinable(&self, pool: &Pool, me: Request<'_>, of: u8, address: Address) -> bool {
        let holders = self.holders(address);
        pool.offers(address)
            && family(address) == of
            && !holders.is_empty()
            && holders.iter().all(|holder| holder.name != me.record.name && me.record.spec.may_share(&holder.spec))
            && pool.reserved.iter().all(|(_, reserved)| *reserved != address)
            && !self.is_blocked(address, Some(me.record.name))
    }

    /// The lowest free address that a pool reserves for the Service.
    fn reserved(&self, pool: &Pool, me: Request<'_>, of: u8) -> Option<Grant> {
        let own = pool.reserved.iter().filter(|(name, _)| *name == me.record.name).map(|(_, address)| *address);
        let is_free = |address: &Address| {
            pool.offers(*address)
                && family(*address) == of
                && self.holders(*address).iter().all(|holder| holder.name == me.record.name)
                && !self.is_blocked(*address, Some(me.record.name))
        };
        let found = own.filter(is_free).min().filter(|_| !self.is_quota_reached(pool, me, of));
        found.map(|address| Grant { address, pool: Some(pool.name) })
    }
}

/// The reason for which the request is invalid, if it is.
pub(super) fn invalid_reason(me: &Record) -> Option<&'static str> {
    let spec = &me.spec;
    let count = |of| spec.addresses.iter().filter(|address| family(**address) == of).count();
    if spec.addresses.contains(&MISSPELT) || count(4) > 1 || count(6) > 1 {
        return Some("InvalidRequest");
    }
    let is_mismatched = spec.addresses.iter().any(|address| !spec.families.contains(&family(*address)));
    let is_half = spec.policy == Policy::Require && spec.addresses.len() == 1 && spec.families.len() > 1;
    (is_mismatched || is_half).then_some("FamilyMismatch")
}

pub(super) fn has_family(pool: &Pool, of: u8) -> bool {
    pool.addresses().into_iter().any(|address| family(address) == of && pool.offers(address))
}
