//! A brute-force model of the allocator. It scans vectors and decides for every Service in every round.
//!
//! It shares no code or types with the allocator. It stores only the holders and the order of retained addresses, and
//! recomputes everything else on demand: free, blocked and shareable addresses, and quota usage.

mod causes;
mod choice;
mod exchange;
mod lookup;

use super::plain::{Address, Git, Grant, Name, Note, OUR_CLASS, Removal, Shown, Spec, UNKNOWN_POOL, family};
pub(crate) use lookup::Place;
use std::collections::BTreeMap;

/// The time, in seconds, for which a commit may be only partly applied.
const COMMIT_GRACE: i64 = 2;

/// A released address that is retained for its last holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Retained {
    pub(crate) address: Address,
    pub(crate) of: Name,
    pub(crate) pool: &'static str,
}

/// The model's state for one Service.
#[derive(Clone, Debug)]
pub(crate) struct Record {
    pub(crate) name: Name,
    pub(crate) spec: Spec,
    shown: Shown,
    pub(crate) held: Vec<Grant>,
    /// The previous addresses of a renumbered Service, with their expiry times.
    pub(crate) old: Vec<(Grant, i64)>,
    leaving: Vec<Address>,
    /// Its rank among the holders of each address that it has ever got.
    ranks: BTreeMap<Address, u32>,
    /// Its sharing terms have changed.
    edited: bool,
    /// The deadline for its sharing partners to make the same change.
    waits_until: Option<i64>,
    /// The addresses that it requested when it released its own in an exchange.
    promised: Vec<Address>,
}

impl Record {
    /// The addresses that belong in its status.
    pub(crate) fn in_status(&self) -> Vec<Address> {
        self.held.iter().chain(self.old.iter().map(|(grant, _)| grant)).map(|grant| grant.address).collect()
    }

    /// What its condition reports about each of those addresses.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let note = |grant: &Grant, until| Note { grant: grant.clone(), until, rank: self.ranks[&grant.address] };
        let held = self.held.iter().map(|grant| note(grant, None));
        held.chain(self.old.iter().map(|(grant, until)| note(grant, Some(*until)))).collect()
    }

    /// The rank in its status, if that says that a pool granted the address.
    fn shown_rank(&self, address: Address) -> Option<u32> {
        let note = self.shown.notes.iter().find(|note| note.grant.address == address)?;
        (self.shown.grants(address) && self.shown.addresses.contains(&address)).then_some(note.rank)
    }

    /// Whether `other` is in another namespace and got the address later, and this Service requests no other.
    fn outranks(&self, other: &Self, address: Address) -> bool {
        let order = |record: &Self| (record.ranks[&address], record.spec.created, record.name);
        let stays = self.named().is_empty() || self.named().contains(&address);
        stays && self.name.0 != other.name.0 && order(self) < order(other)
    }

    fn give_up(&mut self, address: Address) {
        self.held.retain(|grant| grant.address != address);
        self.old.retain(|(grant, _)| grant.address != address);
        self.leaving.push(address);
    }

    /// Whether it holds the address or has not finished releasing it.
    fn has(&self, address: Address) -> bool {
        let old = self.old.iter().map(|(grant, _)| grant);
        self.held.iter().chain(old).any(|grant| grant.address == address) || self.leaving.contains(&address)
    }

    /// Whether it was edited while no operator ran: its status records other sharing terms.
    fn was_edited_unseen(&self) -> bool {
        self.all().is_empty() && self.shown.terms.is_some() && self.shown.terms != self.spec.terms()
    }

    /// The addresses that it requests, if the request is valid.
    fn named(&self) -> &[Address] {
        let is_valid = self.spec.load_balancer && choice::invalid_reason(self) != Some("InvalidRequest");
        if is_valid { &self.spec.addresses } else { &[] }
    }

    fn all(&self) -> Vec<Address> {
        [self.in_status(), self.leaving.clone()].concat()
    }
}

/// The decision for a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    LeftAlone,
    Disowned,
    Released,
    /// It gained or lost an address.
    Changed,
    Kept,
    /// It is refused for this reason.
    Waits(&'static str),
}

/// The model's whole state.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub(crate) git: Git,
    /// Sorted by age, oldest first, then by name.
    pub(crate) records: Vec<Record>,
    /// Node → its address.
    pub(crate) nodes: Vec<(u8, Address)>,
    /// Labels of namespaces.
    pub(crate) namespaces: Vec<(&'static str, u8)>,
    /// In order of release.
    pub(crate) retained: Vec<Retained>,
}

impl Model {
    pub(crate) fn new(git: Git) -> Self {
        Self { git, records: Vec::new(), nodes: Vec::new(), namespaces: Vec::new(), retained: Vec::new() }
    }

    pub(crate) fn record(&self, name: Name) -> Option<&Record> {
        self.records.iter().find(|record| record.name == name)
    }

    fn record_mut(&mut self, name: Name) -> Option<&mut Record> {
        self.records.iter_mut().find(|record| record.name == name)
    }

    pub(crate) fn observe(&mut self, name: Name, spec: &Spec, shown: &Shown) {
        if let Some(record) = self.record_mut(name) {
            record.edited |= record.spec.terms() != spec.terms();
            record.spec = spec.clone();
            record.shown = shown.clone();
        } else {
            self.records.push(Record {
                name,
                spec: spec.clone(),
                shown: shown.clone(),
                held: Vec::new(),
                old: Vec::new(),
                leaving: Vec::new(),
                ranks: BTreeMap::new(),
                edited: true,
                waits_until: None,
                promised: Vec::new(),
            });
        }
        self.records.sort_by_key(|record| (record.spec.created, record.name));
    }

    pub(crate) fn forget(&mut self, name: Name) {
        let Some(at) = self.records.iter().position(|record| record.name == name) else { return };
        let gone = self.records.remove(at);
        self.retain_for(name, &gone.all());
    }

    /// No write is in flight for the Service, so it finishes releasing the addresses that its status no longer has.
    pub(crate) fn settled(&mut self, name: Name) {
        let Some(record) = self.record_mut(name) else { return };
        let (still, gone) = record.leaving.iter().partition(|address| record.shown.addresses.contains(address));
        record.leaving = still;
        self.retain_for(name, &gone);
    }

    pub(crate) fn expire(&mut self, now: i64) {
        for record in &mut self.records {
            let (over, remaining): (Vec<_>, Vec<_>) = record.old.drain(..).partition(|(_, until)| *until <= now);
            record.old = remaining;
            record.leaving.extend(over.into_iter().map(|(grant, _)| grant.address));
        }
    }

    /// Restores the ledger after a restart.
    pub(crate) fn remember(&mut self, retained: &[Retained]) {
        self.retained = retained.to_vec();
        self.retained.retain(|entry| self.records.iter().all(|record| !record.all().contains(&entry.address)));
    }

    /// Retains each address that has no holder left for its last holder.
    fn retain_for(&mut self, of: Name, gone: &[Address]) {
        for address in gone.iter().copied() {
            if self.holders(address).is_empty()
                && let Some(pool) = self.pool_of(address).map(|pool| pool.name)
            {
                self.retained.retain(|entry| entry.address != address);
                self.retained.push(Retained { address, of, pool });
            }
        }
    }

    /// Decides for every Service.
    pub(crate) fn settle(&mut self, now: i64) -> Vec<(Name, Outcome)> {
        let names: Vec<Name> = self.records.iter().map(|record| record.name).collect();
        let was_edited = |name: &Name| self.record(*name).is_some_and(Record::was_edited_unseen);
        let (edited, unedited): (Vec<Name>, Vec<Name>) = names.iter().partition(|name| was_edited(name));
        let outranked = self.outranked_claims();
        let lost: Vec<Name> = unedited.into_iter().chain(edited).filter(|name| self.claim(*name, &outranked)).collect();
        let evicted: Vec<Name> = names.iter().rev().flat_map(|name| self.evict(*name, now)).collect();
        let mut outcomes = Vec::new();
        // Services that lbstack no longer serves go first, so that their addresses are free for the oldest waiting one.
        let (served, left): (Vec<Name>, Vec<Name>) =
            names.into_iter().partition(|name| self.record(*name).is_some_and(|record| self.is_ours(&record.spec)));
        let names_one = |record: &Record| !record.named().is_empty() || record.spec.external.is_some();
        let (named, unnamed): (Vec<Name>, Vec<Name>) =
            served.into_iter().partition(|name| self.record(*name).is_some_and(names_one));
        for name in left.into_iter().chain(named).chain(unnamed) {
            let yielded = lost.contains(&name) || evicted.contains(&name);
            let outcome = match self.conclude(name, now) {
                Outcome::Kept if yielded => Outcome::Changed,
                outcome @ (Outcome::LeftAlone
                | Outcome::Disowned
                | Outcome::Released
                | Outcome::Changed
                | Outcome::Kept
                | Outcome::Waits(_)) => outcome,
            };
            outcomes.push((name, outcome));
        }
        self.exchange(&outcomes);
        outcomes
    }

    /// The claims on a granted address that conflict with that of an earlier holder in another namespace.
    fn outranked_claims(&self) -> Vec<(Name, Address)> {
        let mut claims = Vec::new();
        for record in self.records.iter().filter(|record| record.all().is_empty() && self.is_ours(&record.spec)) {
            let addresses = record.shown.addresses.iter().copied();
            claims.extend(addresses.filter_map(|address| Some((record.shown_rank(address)?, record, address))));
        }
        // The records are sorted by age, and this sort is stable.
        claims.sort_by_key(|(rank, ..)| *rank);
        let (mut kept, mut lost) = (Vec::<(&Record, Address)>::new(), Vec::new());
        for (_, record, address) in claims {
            let mut earlier = kept.iter().filter(|(other, at)| *at == address && other.name.0 != record.name.0);
            if earlier.any(|(other, _)| !other.spec.may_share(&record.spec)) {
                lost.push((record.name, address));
            } else {
                kept.push((record, address));
            }
        }
        lost
    }

    /// The rank of a Service that gets `address` now.
    fn next_rank(&self, record: &Record, address: Address, keeps_another: bool) -> u32 {
        if record.has(address) {
            return record.ranks[&address];
        }
        let holders = || self.records.iter().filter(|other| other.has(address));
        let step = keeps_another || holders().any(|other| other.name.0 != record.name.0);
        holders().map(|other| other.ranks[&address] + u32::from(step)).max().unwrap_or(1)
    }

    /// A Service that holds nothing claims the addresses in its status. Returns whether it lost one to another holder.
    fn claim(&mut self, name: Name, outranked: &[(Name, Address)]) -> bool {
        let Some(record) = self.record(name) else { return false };
        if !record.all().is_empty()
            || !self.is_ours(&record.spec)
            || self.is_foreign(record)
            || self.is_left_over(record)
        {
            return false;
        }
        let (mut held, mut old, mut lost) = (Vec::<Grant>::new(), Vec::new(), false);
        for address in record.shown.addresses.iter().copied() {
            let note = record.shown.notes.iter().find(|note| note.grant.address == address);
            let until = note.and_then(|note| note.until);
            let second = held.iter().any(|grant| family(grant.address) == family(address));
            if until.is_none() && second {
                continue;
            }
            if outranked.contains(&(name, address)) || self.clashing(record, address) {
                lost = true;
            } else if !(self.git.removal == Removal::Release && matches!(self.place(address), Place::Nowhere)) {
                let reported = note.and_then(|note| note.grant.pool);
                let grant = Grant { address, pool: reported.or_else(|| self.pool_of(address).map(|pool| pool.name)) };
                match until {
                    Some(until) => old.push((grant, until)),
                    None => held.push(grant),
                }
            }
        }
        let claimed = held.iter().chain(old.iter().map(|(grant, _)| grant)).map(|grant| grant.address);
        let rank = |address| record.shown_rank(address).unwrap_or_else(|| self.next_rank(record, address, false));
        let ranks: BTreeMap<Address, u32> = claimed.map(|address| (address, rank(address))).collect();
        self.retained.retain(|entry| !ranks.contains_key(&entry.address));
        if let Some(record) = self.record_mut(name) {
            record.ranks = ranks;
            (record.held, record.old) = (held, old);
        }
        lost
    }

    /// Evicts an edited Service from addresses that it may no longer share: immediately on a port conflict, otherwise
    /// after 2 s. Later partners in other namespaces go instead of it. Returns the Services that lost an address.
    fn evict(&mut self, name: Name, now: i64) -> Vec<Name> {
        let Some(record) = self.record(name).filter(|record| record.edited) else { return Vec::new() };
        let others: Vec<&Record> = self.records.iter().filter(|other| other.name != name).collect();
        let deadline = record.waits_until.unwrap_or(now + COMMIT_GRACE);
        let (mut out, mut waits_until) = (Vec::new(), None);
        for address in record.in_status() {
            let staying = others.iter().filter(|other| other.in_status().contains(&address));
            let clashing: Vec<_> = staying.filter(|other| !record.spec.may_share(&other.spec)).collect();
            // The younger Service is evicted first, so the older one waits for its deadline.
            let is_younger = |other: &&&&Record| (other.spec.created, other.name) > (record.spec.created, name);
            let younger = clashing.iter().filter(is_younger).filter_map(|other| other.waits_until);
            let until = younger.fold(deadline, i64::max);
            let due: Vec<_> =
                clashing.iter().filter(|other| now >= until || record.spec.shares_port_with(&other.spec)).collect();
            if due.iter().any(|other| !record.outranks(other, address)) {
                out.push((name, address));
                continue;
            }
            out.extend(due.iter().map(|other| (other.name, address)));
            if clashing.len() > due.len() {
                waits_until = waits_until.max(Some(until));
            }
        }
        if let Some(record) = self.record_mut(name) {
            (record.edited, record.waits_until) = (waits_until.is_some(), waits_until);
        }
        for (loser, address) in &out {
            self.record_mut(*loser).into_iter().for_each(|record| record.give_up(*address));
        }
        out.into_iter().map(|(loser, _)| loser).collect()
    }

    fn conclude(&mut self, name: Name, now: i64) -> Outcome {
        let Some(record) = self.record(name) else { return Outcome::LeftAlone };
        if !record.spec.load_balancer {
            return self.end(name);
        }
        if !self.is_ours(&record.spec) {
            return self.disown(name);
        }
        if record.spec.deleting {
            return self.keep_while_terminating(name);
        }
        if self.is_foreign(record) {
            return Outcome::Waits("AddressNotInPool");
        }
        if self.git.removal == Removal::Release {
            self.release_old(name);
        }
        self.name_pools(name);
        let Some(record) = self.record(name) else { return Outcome::LeftAlone };
        let shows_none = record.shown.addresses.is_empty() || self.is_left_over(record);
        if record.all().is_empty() && shows_none && self.is_of_unknown_namespace(record) {
            return Outcome::LeftAlone;
        }
        match self.choose(record) {
            Ok(wanted) => {
                let until = (self.git.removal == Removal::Renumber).then_some(now + self.git.drain_for);
                if self.take(name, wanted, until) { Outcome::Kept } else { Outcome::Changed }
            }
            Err((kept, reason)) => {
                self.take(name, kept, None);
                Outcome::Waits(reason)
            }
        }
    }

    /// A terminating Service keeps the addresses in its status, even one that another Service has just released. It
    /// releases those that were never written.
    fn keep_while_terminating(&mut self, name: Name) -> Outcome {
        self.claim(name, &[]);
        if let Some(record) = self.record_mut(name) {
            let shown = record.shown.addresses.clone();
            record.leaving.extend(record.in_status().iter().filter(|address| !shown.contains(address)));
            record.held.retain(|grant| shown.contains(&grant.address));
            record.old.retain(|(grant, _)| shown.contains(&grant.address));
        }
        Outcome::LeftAlone
    }

    /// Under `Release`, renumbered addresses that no pool offers go immediately, before they expire.
    fn release_old(&mut self, name: Name) {
        let Some(record) = self.record(name) else { return };
        let is_gone = |(grant, _): &&(Grant, i64)| !matches!(self.place(grant.address), Place::Offered(_));
        let gone: Vec<Address> = record.old.iter().filter(is_gone).map(|(grant, _)| grant.address).collect();
        if let Some(record) = self.record_mut(name) {
            record.old.retain(|(grant, _)| !gone.contains(&grant.address));
            record.leaving.extend(gone);
        }
    }

    /// Attributes each address to the pool that now offers it, unless its holder requests a pool. An address without a
    /// pool is attributed to the pool that contains it.
    fn name_pools(&mut self, name: Name) {
        let Some(mut record) = self.record(name).cloned() else { return };
        for grant in record.held.iter_mut().chain(record.old.iter_mut().map(|(grant, _)| grant)) {
            let offering = match self.place(grant.address) {
                Place::Offered(pool) if record.spec.pool.is_none() => Some(pool.name),
                Place::Offered(_) | Place::LeftOut(_) | Place::Draining(_) | Place::Nowhere => None,
            };
            grant.pool = offering.or(grant.pool).or_else(|| self.pool_of(grant.address).map(|pool| pool.name));
        }
        if let Some(stored) = self.record_mut(name) {
            *stored = record;
        }
    }

    fn end(&mut self, name: Name) -> Outcome {
        let Some(record) = self.record_mut(name) else { return Outcome::LeftAlone };
        let shown = &record.shown;
        let is_marked = shown.message.is_some() || (shown.by_us && !shown.addresses.is_empty());
        if record.all().is_empty() && !is_marked {
            return Outcome::LeftAlone;
        }
        record.leaving.extend(record.in_status());
        record.held.clear();
        record.old.clear();
        Outcome::Released
    }

    fn disown(&mut self, name: Name) -> Outcome {
        let Some(record) = self.record_mut(name) else { return Outcome::LeftAlone };
        let outcome = if record.shown.message.is_some() { Outcome::Disowned } else { Outcome::LeftAlone };
        // A write in flight may still put an address into its status.
        let (shown, unseen) = record.all().iter().partition(|address| record.shown.addresses.contains(address));
        record.held.clear();
        record.old.clear();
        record.leaving = unseen;
        self.retain_for(name, &shown);
        outcome
    }

    /// Makes the Service hold `wanted`. A replaced address that no pool offers stays in the status until `until`.
    /// Returns whether nothing changed.
    fn take(&mut self, name: Name, wanted: Vec<Grant>, until: Option<i64>) -> bool {
        let Some(record) = self.record(name) else { return true };
        let has = |grants: &[Grant], address| grants.iter().any(|grant: &Grant| grant.address == address);
        let new: Vec<Address> = wanted.iter().map(|grant| grant.address).filter(|a| !has(&record.held, *a)).collect();
        let (mut leaving, mut old) = (record.leaving.clone(), record.old.clone());
        old.retain(|(grant, _)| !new.contains(&grant.address));
        leaving.retain(|address| !new.contains(address));
        let mut is_unchanged = new.is_empty();
        for gone in record.held.iter().filter(|grant| !has(&wanted, grant.address)) {
            let is_replaced = wanted.iter().any(|grant| family(grant.address) == family(gone.address));
            match until.filter(|_| is_replaced && !matches!(self.place(gone.address), Place::Offered(_))) {
                Some(until) => old.push((gone.clone(), until)),
                None => {
                    leaving.push(gone.address);
                    is_unchanged = false;
                }
            }
        }
        let gained = new.iter().filter(|address| !record.in_status().contains(address)).count();
        let keeps_another = wanted.len() + old.len() > gained;
        let ranks: Vec<_> =
            new.iter().map(|address| (*address, self.next_rank(record, *address, keeps_another))).collect();
        self.retained.retain(|entry| !new.contains(&entry.address));
        if let Some(record) = self.record_mut(name) {
            record.ranks.extend(ranks);
            (record.held, record.old, record.leaving) = (wanted, old, leaving);
        }
        is_unchanged
    }

    pub(crate) fn is_ours(&self, spec: &Spec) -> bool {
        let class = spec.class;
        spec.load_balancer && (class == self.git.class || class == OUR_CLASS)
    }

    /// Whether its status has an address that no pool ever contained and that lbstack neither wrote nor granted.
    fn is_foreign(&self, record: &Record) -> bool {
        let was_nowhere = |address| match self.place(address) {
            Place::Nowhere => true,
            Place::Draining(pool) => pool.name == UNKNOWN_POOL,
            Place::Offered(_) | Place::LeftOut(_) => false,
        };
        let is_theirs = |address: &Address| was_nowhere(*address) && !record.shown.grants(*address);
        let is_of_another = record.all().is_empty() && !record.shown.by_us;
        is_of_another && record.shown.addresses.iter().any(is_theirs) && !self.is_left_over(record)
    }

    /// Whether another controller left only Node addresses in its status, none of them granted or requested.
    fn is_left_over(&self, record: &Record) -> bool {
        let shown = &record.shown;
        let is_wanted = |address| record.named().contains(&address) && matches!(self.place(address), Place::Offered(_));
        let is_left =
            |address: &Address| self.is_node_address(*address) && !is_wanted(*address) && !shown.grants(*address);
        record.all().is_empty() && !shown.by_us && !shown.addresses.is_empty() && shown.addresses.iter().all(is_left)
    }
}
