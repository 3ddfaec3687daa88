//! Applies operations to the simulated cluster.

use super::super::convert::{ip, labels};
use super::super::operation::{Edit, Operation, Pace, address, families};
use super::super::plain::{Address, CLASSES, KEYS, MISSPELT, NAMESPACES, Name, POOLS, Removal, SERVICES, Shown, Spec};
use super::{Blocker, Cluster, Exemption, Object, shuffle};

/// The name of the Service with this number.
pub(super) fn service_name(number: u8) -> Name {
    let number = usize::from(number);
    (NAMESPACES[number % 3], SERVICES[number / 3 % 4])
}

impl Cluster {
    pub(crate) fn run(&mut self, sequence: &[(Operation, Pace)]) {
        for (operation, pace) in sequence {
            self.apply(operation);
            match pace {
                Pace::Unseen => {}
                Pace::Decided => {
                    self.observe_all();
                    self.decide();
                }
                Pace::Settled => self.settle(),
            }
            if !self.violations.is_empty() {
                let text = format!(" after {operation:?}");
                self.violations.iter_mut().for_each(|(_, violation)| violation.push_str(&text));
                return;
            }
        }
    }

    fn apply(&mut self, operation: &Operation) {
        match operation {
            Operation::Create { service: number, age, edits } => {
                self.create(service_name(*number), *age, edits, Shown::default())
            }
            Operation::Restore { service: number, age, edits, shown, by_us } => {
                let mut addresses: Vec<Address> = shown.iter().map(|number| address(*number)).collect();
                addresses.dedup();
                if self.objects.contains_key(&service_name(*number)) {
                    return;
                }
                self.create(service_name(*number), *age, edits, Shown { addresses, by_us: *by_us, ..Shown::default() });
                if self.is_undecided {
                    self.exempt_conflicts();
                }
            }
            Operation::Delete { service: number } => {
                self.objects.remove(&service_name(*number));
                self.unseen.insert(service_name(*number));
            }
            Operation::Edit { service: number, edit } => self.edit(service_name(*number), edit),
            Operation::EditAll { service: all, edit } => {
                all.iter().for_each(|number| self.edit(service_name(*number), edit))
            }
            Operation::Rotate { skip, count } => self.rotate(usize::from(*skip), usize::from(*count)),
            Operation::LabelNamespace { which, label } => self.label(NAMESPACES[usize::from(*which)], *label),
            Operation::Pool { block, edit } => {
                self.edit_pool(*block, edit);
                self.accept(false);
            }
            Operation::Git { removal, drain_for } => {
                self.accepted.removal = [Removal::Drain, Removal::Renumber, Removal::Release][usize::from(*removal)];
                self.accepted.drain_for = [300, 0, 60][usize::from(*drain_for)];
                self.accept(false);
            }
            Operation::Class { class } => {
                self.accepted.class = CLASSES[usize::from(*class)];
                self.exemptions
                    .values_mut()
                    .for_each(|exemption| (exemption.requested, exemption.may_be_evicted) = (true, true));
                self.accept(false);
            }
            Operation::Reorder => {
                self.reversed = !self.reversed;
                self.accept(false);
            }
            Operation::Accept { forget_previous } => self.accept(*forget_previous),
            Operation::Node { node, address: number } => self.node(*node, number.map(address)),
            Operation::Pass { seconds } => self.wall += i64::from(*seconds),
            Operation::Restart { order } => self.restart(*order),
            Operation::SaveLedger => self.save_ledger(),
            Operation::Relist { order } => {
                let mut names: Vec<Name> = self.objects.keys().copied().collect();
                shuffle(&mut names, *order);
                self.observe_all();
                names.into_iter().for_each(|name| self.observe(name));
            }
            Operation::Write { mask, result } => {
                let chosen = self.writing().into_iter().enumerate().filter(|(bit, _)| mask & (1 << bit) != 0);
                chosen.collect::<Vec<_>>().into_iter().for_each(|(_, name)| self.complete_write(name, *result));
            }
        }
    }

    fn create(&mut self, name: Name, age: u8, edits: &[Edit], shown: Shown) {
        let mut spec = Spec::new(age.into());
        // Different default ports let most Services with the same key share an address.
        spec.ports = match SERVICES.iter().position(|service| *service == name.1) {
            Some(0) => vec![443],
            Some(1) => vec![53],
            Some(_) | None => vec![80],
        };
        edits.iter().filter(|edit| !matches!(edit, Edit::Deleting)).for_each(|edit| edit_spec(&mut spec, edit));
        self.versions += 1;
        self.objects.insert(name, Object { spec, shown, version: self.versions });
        self.unseen.insert(name);
        // It may inherit addresses that it did not request, from its status or from a previous Service of the same
        // name. If the operator missed that deletion, it also inherits renumbered addresses, which still expire.
        let former = self.exemptions.remove(&name).unwrap_or_default();
        self.exemptions.insert(name, Exemption { requested: true, may_be_evicted: true, ..former });
    }

    fn edit(&mut self, name: Name, edit: &Edit) {
        let Some(before) = self.objects.get(&name).map(|object| object.spec.clone()) else { return };
        self.change(name, |object| edit_spec(&mut object.spec, edit));
        let after = &self.objects[&name].spec;
        let asks = |spec: &Spec| (spec.pool, spec.addresses.clone(), spec.families.clone(), spec.policy, spec.key);
        let may_be_evicted = before.terms() != after.terms()
            || before.load_balancer != after.load_balancer
            || before.class != after.class;
        let requested = may_be_evicted || asks(&before) != asks(after);
        let exemption = self.exemptions.entry(name).or_default();
        exemption.requested |= requested;
        exemption.may_be_evicted |= may_be_evicted;
        if self.is_undecided {
            // A new operator cannot tell an edit before its first decision from an edit before its start.
            self.exempt_conflicts();
        }
    }

    fn rotate(&mut self, skip: usize, count: usize) {
        let showing = self.objects.iter().filter(|(_, object)| !object.shown.addresses.is_empty());
        let ring: Vec<(Name, Vec<Address>)> =
            showing.skip(skip).take(count).map(|(name, object)| (*name, object.shown.addresses.clone())).collect();
        let number = |shown: &Address| (0..26).find(|number| address(*number) == *shown);
        for ((name, _), (_, next)) in ring.iter().zip(ring.iter().cycle().skip(1)) {
            self.edit(*name, &Edit::Addresses(next.iter().filter_map(number).collect(), false));
        }
    }

    fn label(&mut self, namespace: &'static str, label: u8) {
        self.namespaces.insert(namespace, label);
        self.allocator.namespace(namespace, Some(labels(label)));
        if let Some(model) = &mut self.model {
            model.namespaces.retain(|(name, _)| *name != namespace);
            model.namespaces.push((namespace, label));
        }
    }

    fn node(&mut self, node: u8, address: Option<Address>) {
        let address = address.filter(|address| *address != MISSPELT);
        let source = Blocker::Node(node.to_string());
        match address {
            Some(address) => self.allocator.block(source, [ip(address)].into()),
            None => self.allocator.unblock(|of| *of == source),
        }
        self.nodes.remove(&node);
        self.nodes.extend(address.map(|address| (node, address)));
        if let Some(model) = &mut self.model {
            model.nodes = self.nodes.iter().map(|(node, address)| (*node, *address)).collect();
        }
    }
}

fn edit_spec(spec: &mut Spec, edit: &Edit) {
    match edit {
        Edit::Pool(pool) => spec.pool = pool.map(|number| POOLS[usize::from(number)]),
        Edit::Addresses(addresses, in_field) => {
            spec.addresses = addresses.iter().map(|number| address(*number)).collect();
            spec.addresses.dedup();
            spec.in_field = *in_field;
        }
        Edit::Key(key) => spec.key = KEYS[usize::from(*key)],
        Edit::Ports(mask) => {
            let ports = [80, 443, 53].into_iter().enumerate().filter(|(bit, _)| mask & (1 << bit) != 0);
            spec.ports = ports.map(|(_, port)| port).collect();
        }
        Edit::Backends(local, selector) => (spec.local, spec.selector) = (*local, *selector),
        Edit::Families(number) => (spec.families, spec.policy) = families(*number),
        Edit::LoadBalancer(on) => spec.load_balancer = *on,
        Edit::Class(class) => spec.class = CLASSES[usize::from(*class)],
        Edit::Label(label) => spec.label = *label,
        Edit::External(number) => spec.external = number.map(address),
        Edit::Deleting => spec.deleting = true,
    }
}
