//! The invariants, checked by brute force.

use super::super::convert::{ip, key, number};
use super::super::model::Record;
use super::super::plain::{Address, Name, Removal, Shown, family};
use super::{Allocation, Cluster, Exemption, Outcome, ServiceKey, Violation, outcome};
use operator_core::address::registry::ledger::PER_POOL;
use operator_core::address::status::allocation::Kept;

impl Cluster {
    /// Checks that every Service holds what the model allocates, and that none waits for an available address.
    pub(super) fn check_decided(&mut self) {
        if self.model.is_some() {
            self.check_ledger();
        }
        let Some(model) = &self.model else { return };
        let mut again = model.clone();
        let outcomes = again.settle(self.wall);
        let mut violations = Vec::new();
        for (name, expected) in outcomes {
            let (before, after) = (model.record(name), again.record(name));
            let grants = |record: Option<&Record>| record.map(Record::in_status).unwrap_or_default();
            if grants(before) != grants(after) {
                violations.push(format!("{name:?} has {:?} but could have {:?}", grants(before), grants(after)));
            }
            let held: Vec<Address> = before.into_iter().flat_map(|r| &r.held).map(|grant| grant.address).collect();
            if held != self.held(name) {
                violations.push(format!("{name:?} holds {:?}, but the model has {held:?}", self.held(name)));
            }
            let allocation = self.allocation(name);
            let shown =
                allocation.and_then(Allocation::addresses).map(|all| all.into_iter().map(number).collect::<Vec<_>>());
            if shown.as_ref().is_some_and(|shown| *shown != grants(before)) {
                violations.push(format!("{name:?}: {allocation:?} differs from the model's {:?}", grants(before)));
            }
            violations.extend(self.refusal_mismatch(name, &expected));
        }
        violations.into_iter().for_each(|text| self.violation(Violation::Outcome, text));
    }

    /// Describes a mismatch if only one side refuses the Service, or if the model does not know the reported cause.
    fn refusal_mismatch(&self, name: Name, expected: &Outcome) -> Option<String> {
        let (decided, model) = (outcome(self.allocation(name)?), self.model.as_ref()?);
        let causes = model.causes(name);
        let is_consistent = match (&decided, expected) {
            // The allocator does not report causes that arose after the first one.
            (Outcome::Waits(reported), Outcome::Waits(_)) => causes.contains(reported),
            (Outcome::Waits(_), _) | (_, Outcome::Waits(_)) => false,
            (_, _) => true,
        };
        (!is_consistent)
            .then(|| format!("{name:?} got {decided:?}, but the model has {expected:?} with causes {causes:?}"))
    }

    /// Checks that the latest decisions match the model's, including the reasons. The model decides for every Service
    /// in every round, so it may have made a change one round earlier and report it as kept now.
    pub(super) fn check_allocations(&mut self, allocations: &[(ServiceKey, Allocation)], outcomes: &[(Name, Outcome)]) {
        for (key, allocation) in allocations {
            let (name, decided) = (self.name(key), outcome(allocation));
            let expected = outcomes.iter().find(|(of, _)| *of == name).map(|(_, outcome)| outcome);
            let is_late = decided == Outcome::Changed && expected == Some(&Outcome::Kept);
            if expected != Some(&decided) && !is_late {
                self.violation(Violation::Outcome, format!("{name:?} got {decided:?}, but the model has {expected:?}"));
            }
        }
    }

    fn check_ledger(&mut self) {
        let retained = self.ledger_entries();
        let holdings = self.allocator.holdings();
        let mut violations = Vec::new();
        for (pool, address, _) in &retained {
            let of_pool = retained.iter().filter(|(of, ..)| of == pool).count();
            if of_pool > PER_POOL {
                violations.push(format!("pool {pool} retains {of_pool} addresses"));
            }
            if address.parse().is_ok_and(|address| holdings.by_address.contains_key(&address)) {
                violations.push(format!("{address} of pool {pool} is both retained and held"));
            }
        }
        if let Some(model) = &self.model {
            let describe = |entry: &super::Retained| {
                (entry.pool.to_owned(), ip(entry.address).to_string(), format!("{}/{}", entry.of.0, entry.of.1))
            };
            let expected: Vec<_> = model.retained.iter().map(describe).collect();
            if expected != retained {
                violations.push(format!("the ledger has {retained:?}, but the model has {expected:?}"));
            }
        }
        violations.into_iter().for_each(|text| self.violation(Violation::Ledger, text));
    }

    /// The pool, address and Service of each entry in the serialized ledger, in order of release.
    pub(crate) fn ledger_entries(&self) -> Vec<(String, String, String)> {
        let text = self.allocator.ledger().write();
        let lines = text.iter().flat_map(|(pool, lines)| lines.lines().map(move |line| (pool, line)));
        let read = |(pool, line): (&String, &str)| {
            let parts: Vec<&str> = line.split(' ').collect();
            let [address, service, number] = parts[..] else { panic!("{line:?} is not a ledger line") };
            let number: u64 = number.parse().expect("the third field is a sequence number");
            (number, (pool.clone(), address.to_owned(), service.to_owned()))
        };
        let mut retained: Vec<_> = lines.map(read).collect();
        retained.sort();
        retained.into_iter().map(|(_, entry)| entry).collect()
    }

    /// Checks the change of a status from `before` to `after`.
    pub(super) fn check_write(&mut self, name: Name, before: &Shown, after: &Shown) {
        let spec = self.objects[&name].spec.clone();
        let exemption = self.exemptions.get(&name).cloned().unwrap_or_default();
        let mut violations = Vec::new();
        for lost in before.addresses.iter().filter(|address| !after.addresses.contains(address)) {
            if !exemption.requested && !exemption.removed.contains(lost) {
                violations.push((Violation::Moved, format!("{name:?} lost {lost}: {before:?} became {after:?}")));
            }
            let has_none = after.addresses.iter().all(|address| family(*address) != family(*lost));
            let is_released = exemption.released.contains(lost) || exemption.replaced.contains(lost);
            let is_exempt = exemption.may_be_evicted || is_released || self.is_lost_claim(name, *lost, &exemption);
            if has_none && spec.families.contains(&family(*lost)) && !is_exempt {
                violations.push((Violation::Gap, format!("{name:?} has no address left: {before:?} became {after:?}")));
            }
        }
        for new in after.addresses.iter().filter(|address| !before.addresses.contains(address)) {
            for (other, object) in self.objects.iter().filter(|(other, _)| **other != name) {
                let is_exempt = exemption.may_be_evicted
                    || self.exemptions.get(other).is_some_and(|exemption| exemption.may_be_evicted);
                if object.shown.addresses.contains(new) && !object.spec.may_share(&spec) && !is_exempt {
                    violations.push((
                        Violation::TwoHolders,
                        format!("{new} was given to {name:?} but is in the status of {other:?}"),
                    ));
                }
            }
        }
        self.violations.extend(violations);
    }

    /// An address that another controller wrote becomes a claim only once a pool contains it. A Service that holds the
    /// address by then keeps it, so the claimant may be left without one.
    fn is_lost_claim(&self, name: Name, lost: Address, exemption: &Exemption) -> bool {
        let holdings = self.allocator.holdings();
        let mut holders = holdings.by_address.get(&ip(lost)).into_iter().flatten();
        exemption.foreign && holders.any(|holder| *holder != key(name))
    }

    /// Checks a cluster whose writes are all complete and observed, and ends the exemptions that no longer apply.
    pub(super) fn check_settled(&mut self) {
        let objects: Vec<_> = self.objects.iter().filter(|(_, object)| self.is_served(object)).collect();
        let mut violations = Vec::new();
        for (name, one) in &objects {
            for (other, two) in objects.iter().filter(|(other, _)| *other > *name) {
                let common = one.shown.addresses.iter().find(|address| two.shown.addresses.contains(address));
                if let Some(address) = common.filter(|_| !one.spec.may_share(&two.spec)) {
                    violations.push((
                        Violation::TwoHolders,
                        format!("{address} is in the status of both {name:?} and {other:?}"),
                    ));
                }
            }
        }
        self.violations.extend(violations);
        let names: Vec<Name> = self.exemptions.keys().copied().collect();
        for name in names {
            let is_satisfied = match self.allocation(name) {
                Some(Allocation::Waiting(_)) => false,
                Some(Allocation::Keep(grant)) => !grant.incomplete,
                Some(Allocation::Assign(assignment)) => !assignment.grant.incomplete,
                Some(Allocation::LeaveAlone | Allocation::Disown | Allocation::Release(_)) | None => true,
            };
            let (held, foreign) = (self.held(name), self.is_foreign(name));
            let Some(exemption) = self.exemptions.get_mut(&name) else { continue };
            exemption.may_be_evicted = false;
            exemption.foreign = foreign;
            exemption.requested &= !is_satisfied;
            let git = &self.accepted;
            exemption.removed.retain(|address| !held.contains(address) || git.offering(*address).is_none());
            exemption.released.clear();
            exemption.replaced.clear();
        }
    }

    /// Describes the writes in flight, except those that only change the reason of a waiting Service.
    pub(crate) fn unexpected_writes(&self) -> Vec<String> {
        let describe = |name: &Name| {
            let known = &self.known[name];
            let wanted = known.writing.as_ref().map(|write| &write.shown);
            let is_moved = wanted.is_some_and(|wanted| wanted.addresses != known.seen.shown.addresses);
            let waits = matches!(known.allocation, Some(Allocation::Waiting(_)));
            (is_moved || !waits).then(|| format!("{name:?}: {:?} would become {wanted:?}", known.seen.shown))
        };
        self.writing().iter().filter_map(describe).collect()
    }

    /// Whether every terminating Service still holds the addresses in its status, which is no longer written.
    pub(crate) fn terminating_services_hold_their_addresses(&self) -> bool {
        let mut leaving = self.objects.iter().filter(|(_, object)| object.spec.deleting);
        leaving.all(|(name, object)| object.shown.addresses.iter().all(|address| self.held(*name).contains(address)))
    }

    pub(crate) fn has_pool(&self, name: &str) -> bool {
        self.accepted.pools.iter().any(|pool| pool.name == name && !pool.ranges.is_empty())
    }

    /// Whether its status has a foreign address.
    pub(crate) fn is_foreign(&self, name: Name) -> bool {
        matches!(self.allocation(name), Some(Allocation::Waiting(waiting)) if waiting.kept == Kept::Untouched)
    }

    /// Whether lbstack wrote its status and still maintains it.
    fn is_served(&self, object: &super::Object) -> bool {
        let class = object.spec.class;
        let is_ours = class == self.accepted.class || class == super::super::plain::OUR_CLASS;
        object.spec.load_balancer && is_ours && object.shown.by_us && !object.spec.deleting
    }

    /// Exempts the addresses that no pool offers, unless the removal policy is `Drain`.
    pub(super) fn exempt_removed(&mut self) {
        if self.accepted.removal == Removal::Drain {
            return;
        }
        for (name, exemption) in &mut self.exemptions {
            let shown = self.objects.get(name).map(|object| object.shown.addresses.clone()).unwrap_or_default();
            let held: Vec<Address> = self.allocator.held(&key(*name)).map(number).collect();
            let gone = shown.into_iter().chain(held).filter(|address| self.accepted.offering(*address).is_none());
            let gone: Vec<Address> = gone.collect();
            if self.accepted.removal == Removal::Release {
                exemption.released.extend(&gone);
            }
            exemption.removed.extend(gone);
        }
    }

    /// Exempts the addresses that may go before their replacement arrives: one that another Service requests while its
    /// holder requests another Service's, and a Node address that another controller left in a status.
    pub(super) fn exempt_replacements(&mut self) {
        for (name, known) in &self.known {
            let (seen, held) = (&known.seen, self.held(*name));
            let others = || self.known.iter().filter(|(other, _)| *other != name);
            let has = |other: &Name, address| {
                self.held(*other).contains(address) || self.known[other].seen.shown.addresses.contains(address)
            };
            let wants_anothers =
                seen.spec.addresses.iter().any(|address| others().any(|(other, _)| has(other, address)));
            let is_named = |address: &Address| others().any(|(_, other)| other.seen.spec.addresses.contains(address));
            let is_left_over = |address: &Address| {
                !seen.shown.by_us && !held.contains(address) && self.nodes.values().any(|node| node == address)
            };
            let all = seen.shown.addresses.iter().chain(&held).copied();
            let replaced: Vec<Address> = all.filter(|a| (wants_anothers && is_named(a)) || is_left_over(a)).collect();
            self.exemptions.entry(*name).or_default().replaced.extend(replaced);
        }
    }

    /// Exempts the Services that yield an address to a conflicting partner in another namespace. The model checks which of
    /// the two was the later one.
    pub(super) fn exempt_outranked(&mut self, allocations: &[(ServiceKey, Allocation)]) {
        for (key, allocation) in allocations {
            let yielded = match allocation {
                Allocation::Assign(assignment) => &assignment.yielded,
                Allocation::Waiting(waiting) => &waiting.yielded,
                Allocation::LeaveAlone | Allocation::Disown | Allocation::Keep(_) | Allocation::Release(_) => continue,
            };
            let Some(yielded) = yielded.as_ref().filter(|it| it.to.namespace() != key.namespace()) else { continue };
            let name = self.name(key);
            let partner = self.known.iter().find(|(other, _)| super::key(**other) == yielded.to);
            if partner.is_some_and(|(_, partner)| !partner.seen.spec.may_share(&self.known[&name].seen.spec)) {
                let exemption = self.exemptions.entry(name).or_default();
                (exemption.requested, exemption.may_be_evicted) = (true, true);
            }
        }
    }

    /// A new operator may not know which of two Services that claim one address was edited. The older one keeps it.
    pub(super) fn exempt_conflicts(&mut self) {
        let all: Vec<Name> = self.objects.keys().copied().collect();
        for name in &all {
            let one = &self.objects[name];
            let clashes = |other: &&Name| {
                let two = &self.objects[*other];
                *other != name
                    && !one.spec.may_share(&two.spec)
                    && one.shown.addresses.iter().any(|address| two.shown.addresses.contains(address))
                    // If the statuses show which Service was edited while no operator ran, only that one may be
                    // evicted.
                    && (one.has_other_terms() || !two.has_other_terms())
            };
            if all.iter().any(|other| clashes(&other)) {
                let exemption = self.exemptions.entry(*name).or_default();
                (exemption.requested, exemption.may_be_evicted) = (true, true);
            }
        }
    }
}
