//! Flux: applies and prunes the objects of a commit one at a time.

use std::collections::BTreeSet;
use std::time::Duration;

use crds::names::label;
use operator_core::operator::Target;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::defect::Defect;
use super::{World, kubernetes};
use crate::Random;
use crate::commits::git::{POOLS, SERVICES, STACK_KIND, Tree};
use crate::commits::report;
use crate::commits::shape::Shape;

/// The longest times between two objects of a commit, in milliseconds. The operator waits 2 s for the rest of a commit.
const PACES: [u64; 4] = [2, 10, 50, 500];
/// The operator needs this long to read an object, so an announcement that begins meanwhile is as good as an earlier
/// one.
const READING_TIME: Duration = Duration::from_millis(30);
/// With [`Defect::HalfCommit`], the operator learns of a commit's pools this long after its other objects.
const LATE_POOLS: Duration = Duration::from_secs(3);

enum Write {
    Apply(Value),
    Prune(Target),
}

impl World {
    /// Returns the Services that came with this commit, and were announced before one of its pools arrived.
    pub(in crate::commits) fn deliver_commit(&mut self, [old, new]: [&Tree; 2], order: u32) -> BTreeSet<String> {
        let mut writes = writes(old, new, &self.network.shape);
        let mut random = Random::seed_from_u64(order.into());
        let mut longest_gap = 0;
        if order != 0 {
            writes.shuffle(&mut random);
            longest_gap = PACES[random.random_range(0..PACES.len())];
        }

        let (mut arrived, mut late) = (Vec::new(), Vec::new());
        let mut announced_early = BTreeSet::new();
        for write in writes {
            let target = match &write {
                Write::Apply(object) => Target::of(object),
                Write::Prune(target) => target.clone(),
            };
            let has_pool = target.kind == "IPAddressPool" || (target.kind == STACK_KIND && old[POOLS] != new[POOLS]);
            if has_pool && self.network.shape.defect == Some(Defect::HalfCommit) {
                late.push(write);
            } else {
                self.write(write);
            }

            let mut gap = Duration::from_millis(random.random_range(0..=longest_gap));
            if has_pool && !arrived.is_empty() {
                self.run_for(READING_TIME);
                gap = gap.saturating_sub(READING_TIME);
                announced_early.extend(self.announced_among(&arrived));
            }
            arrived.extend((target.kind == "Service").then_some(target));
            self.run_for(if order == 0 { Duration::from_millis(200) } else { gap });
        }
        if !late.is_empty() {
            self.run_for(LATE_POOLS);
            late.into_iter().for_each(|write| self.write(write));
        }
        announced_early
    }

    fn write(&mut self, write: Write) {
        match write {
            Write::Apply(mut object) => {
                self.network.shape.defect.inspect(|defect| defect.change_applied(&mut object));
                self.store.apply(object);
            }
            Write::Prune(target) => self.store.delete(&target),
        }
    }

    /// An address outside the subnets has no client that could notice its announcement.
    fn announced_among(&mut self, services: &[Target]) -> Vec<String> {
        let working = self.ask_clients().working;
        let is_announced = |service: &&Target| {
            working.iter().any(|connection| connection.service == service.name)
                || self.store.get(service).is_some_and(report::is_announced)
        };
        services.iter().filter(is_announced).map(|service| service.name.clone()).collect()
    }
}

fn writes(old: &Tree, new: &Tree, shape: &Shape) -> Vec<Write> {
    let (old, new) = (objects(old, shape), objects(new, shape));
    let kept = Vec::from_iter(new.iter().map(Target::of));
    let applied = new.into_iter().filter(|object| !old.contains(object)).map(Write::Apply);
    let pruned = old.iter().map(Target::of).filter(|target| !kept.contains(target)).map(Write::Prune);
    applied.chain(pruned).collect()
}

/// A Service's EndpointSlice stands for its Deployment.
fn objects(tree: &Tree, shape: &Shape) -> Vec<Value> {
    let mut objects = tree.configuration(shape.form);
    for object in &mut objects {
        let kind = object["kind"].as_str().unwrap_or_default().to_owned();
        if let Some(spec) = object["spec"].as_object_mut() {
            crds::schema::fill_defaults(&kind, spec);
        }
    }

    objects.extend(tree.services());
    for object in &mut objects {
        object["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAME] = json!("apps");
        object["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAMESPACE] = json!("flux-system");
    }
    objects.extend(tree.entries(SERVICES).map(|(name, service)| kubernetes::slice_of(name, service, shape)));
    objects
}
