//! Lists every reason for refusing a Service. The allocator reports only the first.

use super::super::plain::{Address, Policy, Pool};
use super::choice::{has_family, invalid_reason};
use super::lookup::Request;
use super::{Model, Name, Place};

impl Model {
    /// All reasons for which a Service does not have what it requests.
    pub(crate) fn causes(&self, name: Name) -> Vec<&'static str> {
        let Some(record) = self.record(name) else { return Vec::new() };
        if self.is_foreign(record) {
            return vec!["AddressNotInPool"];
        }
        if let Some(reason) = invalid_reason(record) {
            return vec![reason];
        }
        let record = &self.with_fallback(record, !record.held.is_empty());
        let spec = &record.spec;
        let (mut found, mut causes) = (Vec::<Address>::new(), Vec::new());
        for of in spec.families.iter().copied() {
            let me = Request { record, found: &found, ignores_holders: false };
            match self.target(me, of, record.held.iter().find(|grant| super::family(grant.address) == of)) {
                Ok(grant) => found.push(grant.address),
                Err(_) => causes.extend(self.causes_of(me, of)),
            }
        }
        if spec.policy == Policy::Require && spec.families.len() > 1 && !causes.is_empty() {
            causes.push("DualStackNotSupported");
        }
        causes
    }

    fn causes_of(&self, me: Request<'_>, of: u8) -> Vec<&'static str> {
        if let Some(address) = me.record.spec.explicit(of) {
            return self.against_address(me, address);
        }
        let pools = self.git.pools.iter().filter(|pool| me.record.spec.pool.is_none_or(|name| name == pool.name));
        let pools: Vec<&Pool> = pools.collect();
        let with_family: Vec<&Pool> = pools.iter().copied().filter(|pool| has_family(pool, of)).collect();
        let is_left_over = |pool: &&Pool| pool.ranges.is_empty() && !pool.draining.is_empty();
        match (me.record.spec.pool, with_family.is_empty()) {
            (Some(_), true) if pools.is_empty() => vec!["PoolNotFound"],
            (Some(_), true) if pools.iter().any(is_left_over) => vec!["PoolDraining"],
            (_, true) => vec!["NoPoolOfFamily"],
            (named, false) => with_family.into_iter().flat_map(|pool| self.against_pool(me, of, pool, named)).collect(),
        }
    }

    fn against_pool(&self, me: Request<'_>, of: u8, pool: &Pool, named: Option<&str>) -> Vec<&'static str> {
        let is_empty = self.open(pool, of).is_empty();
        let causes = [
            (!self.serves(pool, me.record), "PoolNotAllowed"),
            (pool.paused, "PoolPaused"),
            (self.is_quota_reached(pool, me, of), "QuotaExceeded"),
            (named.is_none() && !pool.auto_assign, "PoolNotAllowed"),
            (is_empty && named.is_some(), "PoolExhausted"),
            (is_empty && named.is_none(), "NoFreeAddress"),
        ];
        causes.into_iter().filter(|(applies, _)| *applies).map(|(_, reason)| reason).collect()
    }

    fn against_address(&self, me: Request<'_>, address: Address) -> Vec<&'static str> {
        let place = self.place(address);
        let (here, of) = (self.pool_of(address), super::family(address));
        let offering = here.filter(|_| matches!(place, Place::Offered(_)));
        let is_reserved =
            |pool: &Pool| pool.reserved.iter().any(|(name, at)| *at == address && *name != me.record.name);
        let is_short = |pool: &Pool| self.is_quota_reached(pool, me, of) && !self.used(pool, me, of).contains(&address);
        let disagrees = |pool: &Pool| me.record.spec.pool.is_some_and(|name| name != pool.name);
        let causes = [
            (here.is_some_and(disagrees), "InvalidRequest"),
            (matches!(place, Place::Draining(_)), "PoolDraining"),
            (matches!(place, Place::LeftOut(_) | Place::Nowhere), "AddressNotInPool"),
            (self.clashing(me.record, address), "AddressHeld"),
            (offering.is_some_and(|pool| !self.serves(pool, me.record)), "PoolNotAllowed"),
            (offering.is_some_and(|pool| pool.paused), "PoolPaused"),
            (offering.is_some_and(is_reserved), "AddressReserved"),
            (self.is_blocked_by_name(address, me.record), "AddressBlocked"),
            (offering.is_some_and(is_short), "QuotaExceeded"),
        ];
        causes.into_iter().filter(|(applies, _)| *applies).map(|(_, reason)| reason).collect()
    }
}
