//! A simulated API server and operator. Decisions become status writes, which may be late, refused or unanswered.
//!
//! The model (`model.rs`) optionally gets the same inputs as the allocator. Each failed check is recorded as a
//! [`Violation`].

mod apply;
mod checks;
mod git;

use super::convert::{configuration, epoch, facts, ip, key, labels, number, time};
use super::model::{Model, Outcome, Retained};
use super::operation::WriteResult;
use super::plain::{Address, Git, Name, Pool, Shown, Spec};
use operator_core::address::status::allocation::Kept;
use operator_core::address::{Allocation, Allocator, Blocker, Ledger, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::{Duration, Instant};

/// An invariant that was violated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Violation {
    /// The model reaches a different decision.
    Outcome,
    /// An address has holders that may not share it.
    TwoHolders,
    /// A Service lost an address without requesting a change.
    Moved,
    /// A Service was left without an address of a family that it had before.
    Gap,
    /// The ledger lists a held address, exceeds its limit or differs from the model's.
    Ledger,
    /// Decisions and writes never end.
    NoConvergence,
}

/// A Service as the API server stores it.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) spec: Spec,
    pub(crate) shown: Shown,
    version: u64,
}

impl Object {
    /// Whether its sharing terms have changed since its status was written.
    fn has_other_terms(&self) -> bool {
        self.shown.terms.is_some() && self.shown.terms != self.spec.terms()
    }
}

/// The operator's state for a Service, outside the allocator.
#[derive(Clone, Debug)]
struct Known {
    seen: Object,
    allocation: Option<Allocation>,
    writing: Option<Write>,
}

/// A status write in flight.
#[derive(Clone, Debug)]
struct Write {
    version: u64,
    shown: Shown,
}

/// The reasons for which a Service may lose an address without a violation.
#[derive(Clone, Debug, Default)]
struct Exemption {
    /// It changed its request, or was created with a status.
    requested: bool,
    /// Its sharing terms, type or class changed, or it was created with a status.
    may_be_evicted: bool,
    /// The addresses that were removed under `Renumber` or `Release`.
    removed: BTreeSet<Address>,
    /// The addresses that were removed under `Release`.
    released: BTreeSet<Address>,
    /// The addresses that may go before their replacement arrives: exchanged ones, and leftover Node addresses.
    replaced: BTreeSet<Address>,
    /// When the cluster last settled, its status had a foreign address and it held none from lbstack.
    foreign: bool,
}

/// The API server, the operator and the results of the checks.
pub(crate) struct Cluster {
    pub(crate) allocator: Allocator,
    pub(crate) model: Option<Model>,
    pub(crate) objects: BTreeMap<Name, Object>,
    known: BTreeMap<Name, Known>,
    /// The Services whose last change or deletion the operator has not observed yet.
    unseen: BTreeSet<Name>,
    due: BTreeSet<Name>,
    exemptions: BTreeMap<Name, Exemption>,
    /// The pool of each address block, and whether it is currently in Git.
    blocks: Vec<(Pool, bool)>,
    reversed: bool,
    pub(crate) accepted: Git,
    number: u64,
    nodes: BTreeMap<u8, Address>,
    namespaces: BTreeMap<&'static str, u8>,
    saved: (BTreeMap<String, String>, Vec<Retained>),
    versions: u64,
    clock: Instant,
    pub(crate) wall: i64,
    /// A new operator has not decided anything yet.
    is_undecided: bool,
    pub(crate) violations: Vec<(Violation, String)>,
}

impl Cluster {
    /// An empty cluster with three pools.
    pub(crate) fn new(with_model: bool) -> Self {
        let (blocks, accepted) = git::first();
        let mut cluster = Self {
            allocator: Allocator::default(),
            model: with_model.then(|| Model::new(accepted.clone())),
            objects: BTreeMap::new(),
            known: BTreeMap::new(),
            unseen: BTreeSet::new(),
            due: BTreeSet::new(),
            exemptions: BTreeMap::new(),
            blocks,
            reversed: false,
            accepted,
            number: 0,
            nodes: BTreeMap::new(),
            namespaces: BTreeMap::new(),
            saved: (BTreeMap::new(), Vec::new()),
            versions: 0,
            clock: epoch(),
            wall: 1_700_000_000,
            is_undecided: true,
            violations: Vec::new(),
        };
        cluster.accept(false);
        cluster
    }

    /// Delivers the current state of a Service, or its deletion, to the operator.
    fn observe(&mut self, name: Name) {
        self.unseen.remove(&name);
        let Some(object) = self.objects.get(&name).cloned() else {
            self.known.remove(&name);
            self.exemptions.remove(&name);
            self.allocator.forget(&key(name));
            self.model.iter_mut().for_each(|model| model.forget(name));
            return;
        };
        // Events are a minute apart, so that the detection of competing writers never triggers.
        self.clock += Duration::from_secs(61);
        self.allocator.observe(facts(name, &object.spec, &object.shown), self.clock);
        self.model.iter_mut().for_each(|model| model.observe(name, &object.spec, &object.shown));
        match self.known.get_mut(&name) {
            Some(known) => known.seen = object,
            None => _ = self.known.insert(name, Known { seen: object, allocation: None, writing: None }),
        }
    }

    fn observe_all(&mut self) {
        mem::take(&mut self.unseen).into_iter().for_each(|name| self.observe(name));
    }

    /// Makes all pending decisions and starts the resulting writes.
    pub(crate) fn decide(&mut self) {
        self.is_undecided = false;
        for _ in 0..100 {
            if self.allocator.next_deadline().is_some_and(|at| at <= time(self.wall)) {
                self.allocator.expire(time(self.wall));
                self.model.iter_mut().for_each(|model| model.expire(self.wall));
            }
            if self.allocator.is_settled() && self.due.is_empty() {
                self.check_decided();
                return;
            }
            self.exempt_replacements();
            let allocations = self.allocator.settle(time(self.wall));
            self.exempt_removed();
            self.exempt_outranked(&allocations);
            if let Some(outcomes) = self.model.as_mut().map(|model| model.settle(self.wall)) {
                self.check_allocations(&allocations, &outcomes);
            }
            for (key, allocation) in allocations {
                let name = self.name(&key);
                let Some(known) = self.known.get_mut(&name) else { continue };
                known.allocation = Some(allocation);
                self.due.insert(name);
            }
            mem::take(&mut self.due).into_iter().for_each(|name| self.compare(name));
        }
        self.violation(Violation::NoConvergence, "decisions do not converge".to_owned());
    }

    /// Compares a status with the desired one, and starts a write if they differ.
    fn compare(&mut self, name: Name) {
        let Some(known) = self.known.get_mut(&name) else { return };
        let (Some(allocation), None) = (&known.allocation, &known.writing) else { return };
        let notes = self.model.as_ref().and_then(|model| model.record(name)).map(super::model::Record::notes);
        let wanted = wanted(allocation, &known.seen, notes.unwrap_or_default());
        let matches_wanted =
            |current: &Shown| (&wanted.addresses, &wanted.message) == (&current.addresses, &current.message);
        if matches_wanted(&known.seen.shown) {
            self.allocator.settled(&key(name));
            self.model.iter_mut().for_each(|model| model.settled(name));
        } else {
            known.writing = Some(Write { version: known.seen.version, shown: wanted });
        }
    }

    /// Completes a write in flight.
    fn complete_write(&mut self, name: Name, result: WriteResult) {
        let Some(write) = self.known.get_mut(&name).and_then(|known| known.writing.take()) else { return };
        self.due.insert(name);
        let Some(object) = self.objects.get(&name).filter(|_| result != WriteResult::Lost) else { return };
        if object.version != write.version {
            self.observe(name);
            return;
        }
        self.check_write(name, &object.shown.clone(), &write.shown);
        self.change(name, |object| object.shown = write.shown);
        if result == WriteResult::Answered {
            self.observe(name);
        }
    }

    fn change(&mut self, name: Name, change: impl FnOnce(&mut Object)) {
        self.versions += 1;
        if let Some(object) = self.objects.get_mut(&name) {
            change(object);
            object.version = self.versions;
            self.unseen.insert(name);
        }
    }

    /// Observes, decides and writes until nothing changes.
    pub(crate) fn settle(&mut self) {
        for _ in 0..100 {
            self.observe_all();
            self.decide();
            let writing: Vec<Name> = self.writing();
            let soon = time(self.wall + 2);
            if writing.is_empty() && self.allocator.next_deadline().is_some_and(|at| at <= soon) {
                // A Service that may no longer share an address keeps it for 2 s.
                self.wall += 2;
            } else if writing.is_empty() {
                self.check_settled();
                return;
            }
            writing.into_iter().for_each(|name| self.complete_write(name, WriteResult::Answered));
        }
        self.violation(Violation::NoConvergence, "writes do not converge".to_owned());
    }

    pub(crate) fn writing(&self) -> Vec<Name> {
        self.known.iter().filter(|(_, known)| known.writing.is_some()).map(|(name, _)| *name).collect()
    }

    pub(crate) fn save_ledger(&mut self) {
        let retained = self.model.as_ref().map(|model| model.retained.clone()).unwrap_or_default();
        self.saved = (self.allocator.ledger().write(), retained);
    }

    /// Restarts the operator. `order` seeds the order in which it reads its inputs.
    pub(crate) fn restart(&mut self, order: u64) {
        self.exempt_conflicts();
        self.is_undecided = true;
        self.allocator = self.fresh_allocator(order, false);
        self.unseen.clear();
        self.exemptions.retain(|name, _| self.objects.contains_key(name));
        self.due.clear();
        let known = |object: &Object| Known { seen: object.clone(), allocation: None, writing: None };
        self.known = self.objects.iter().map(|(name, object)| (*name, known(object))).collect();
        if self.model.is_some() {
            let mut model = Model::new(self.accepted.clone());
            model.nodes = self.nodes.iter().map(|(node, address)| (*node, *address)).collect();
            model.namespaces = self.namespaces.iter().map(|(name, label)| (*name, *label)).collect();
            for (name, object) in &self.objects {
                model.observe(*name, &object.spec, &object.shown);
            }
            model.remember(&self.saved.1);
            self.model = Some(model);
        }
    }

    /// A new allocator that has received the API server's whole state, shuffled by `order`.
    pub(crate) fn fresh_allocator(&self, order: u64, is_reversed: bool) -> Allocator {
        let mut allocator = Allocator::default();
        let (ledger, unread) = Ledger::read(&self.saved.0);
        assert!(unread.is_empty(), "{unread:?}");
        let mut git = self.accepted.clone();
        if is_reversed {
            git.pools.reverse();
        }
        let mut inputs: Vec<Input<'_>> = vec![Input::Configuration, Input::Ledger];
        inputs.extend(self.nodes.iter().map(|(node, address)| Input::Node(*node, *address)));
        inputs.extend(self.namespaces.iter().map(|(name, label)| Input::Namespace(name, *label)));
        inputs.extend(self.objects.iter().map(|(name, object)| Input::Service(*name, object)));
        shuffle(&mut inputs, order);
        for input in inputs {
            match input {
                Input::Configuration => allocator.configure(&configuration(self.number, &git)),
                Input::Ledger => allocator.remember(ledger.clone()),
                Input::Node(node, address) => {
                    allocator.block(Blocker::Node(node.to_string()), [ip(address)].into());
                }
                Input::Namespace(name, label) => allocator.namespace(name, Some(labels(label))),
                Input::Service(name, object) => {
                    allocator.observe(facts(name, &object.spec, &object.shown), self.clock);
                }
            }
        }
        allocator
    }

    pub(crate) fn held(&self, name: Name) -> Vec<Address> {
        self.allocator.held(&key(name)).map(number).collect()
    }

    pub(crate) fn allocation(&self, name: Name) -> Option<&Allocation> {
        self.known.get(&name)?.allocation.as_ref()
    }

    fn name(&self, of: &ServiceKey) -> Name {
        let names = self.known.keys().find(|name| key(**name) == *of);
        *names.expect("a decision for a Service that was seen")
    }

    fn violation(&mut self, violation: Violation, text: String) {
        self.violations.push((violation, text));
    }
}

/// An input of a new allocator.
enum Input<'a> {
    Configuration,
    Ledger,
    Node(u8, Address),
    Namespace(&'static str, u8),
    Service(Name, &'a Object),
}

/// The desired status of a Service.
fn wanted(allocation: &Allocation, seen: &Object, notes: Vec<super::plain::Note>) -> Shown {
    let current = &seen.shown;
    let addresses = allocation.addresses().map(|all| all.into_iter().map(number).collect());
    let is_ours = addresses.as_ref().is_some_and(|addresses| *addresses != current.addresses);
    let addresses = addresses.unwrap_or_else(|| current.addresses.clone());
    let message = || allocation.condition().map(|condition| condition.message);
    let terms = || {
        let digest = |message: Option<&String>| Some(message?.rsplit_once("; sharing terms ")?.1.to_owned());
        let is_unchanged = digest(message().as_ref()) == digest(current.message.as_ref());
        if is_unchanged { current.terms.clone() } else { seen.spec.terms() }
    };
    let (message, notes, terms) = match allocation {
        Allocation::LeaveAlone => (current.message.clone(), current.notes.clone(), current.terms.clone()),
        Allocation::Disown | Allocation::Release(_) => (None, Vec::new(), None),
        Allocation::Waiting(waiting) if waiting.kept == Kept::Untouched => (message(), Vec::new(), None),
        Allocation::Keep(_) | Allocation::Assign(_) | Allocation::Waiting(_) => (message(), notes, terms()),
    };
    Shown { addresses, by_us: is_ours || current.by_us, notes, terms, message }
}

/// Shuffles the elements deterministically, with `order` as the seed.
pub(crate) fn shuffle<T>(all: &mut [T], mut order: u64) {
    for at in (1..all.len()).rev() {
        order = order.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        all.swap(at, usize::try_from(order >> 33).unwrap_or(0) % (at + 1));
    }
}

/// Converts an allocation to the model's outcome.
fn outcome(allocation: &Allocation) -> Outcome {
    match allocation {
        Allocation::LeaveAlone => Outcome::LeftAlone,
        Allocation::Disown => Outcome::Disowned,
        Allocation::Release(_) => Outcome::Released,
        Allocation::Keep(_) => Outcome::Kept,
        Allocation::Assign(_) => Outcome::Changed,
        Allocation::Waiting(waiting) => Outcome::Waits(waiting.refusal.reason.as_str()),
    }
}
