//! Matches inferred Services to live ones, whose names only a chart or a controller knows.

use std::collections::{BTreeMap, BTreeSet};

use operator_core::address::{ServiceFacts, ServiceKey};

use super::outcome::{Assessment, Fix, Line};
use crate::repository::desired::Desired;
use crate::repository::services::manifest::named_addresses;
use crate::repository::services::{Certainty, Service};

/// The result of matching.
#[derive(Default)]
pub(super) struct Matches {
    /// The live Services that were inferred.
    pub(super) matched: BTreeSet<ServiceKey>,
    /// The inferred Services that the change edits or removes, and that match no live one.
    pub(super) unmatched: Vec<Line>,
}

/// Replaces each inferred Service by its live one: as it is in `old`, and with the change's edits in `new`.
pub(super) fn adopt(old: &mut Desired, new: &mut Desired, live: &[ServiceFacts]) -> Matches {
    let (before, mut after) = (take_inferred(old), take_inferred(new));
    let mut matches = Matches::default();
    for (key, former) in &before {
        let (edited, is_only) = (after.remove(key), is_only_one(former, &before));
        let is_free =
            |facts: &&ServiceFacts| !matches.matched.contains(&facts.key) && !old.services.contains_key(&facts.key);
        let Some(facts) = find(former, is_only, live.iter().filter(is_free)) else {
            if edited.is_none_or(|edited| edited.facts != former.facts) {
                let object = format!("Service of {}", former.origin().map_or("", |origin| &origin.object));
                let (place, reason) = (former.place.clone(), "it matches no live Service".to_owned());
                matches.unmatched.push(Line { place, object, reason, assessment: Assessment::Unverified(Fix::Render) });
            }
            continue;
        };
        matches.matched.insert(facts.key.clone());
        insert(old, former, facts.clone());
        edited.inspect(|edited| insert(new, edited, edit(facts, &former.facts, &edited.facts)));
    }
    // A chart may have made the Service by default, before its values said so.
    for added in after.values() {
        let is_free = |facts: &&ServiceFacts| !matches.matched.contains(&facts.key) && owns(added, facts);
        let Some(facts) = find(added, is_only_one(added, &after), live.iter().filter(is_free)) else {
            new.services.insert(added.facts.key.clone(), added.clone());
            continue;
        };
        matches.matched.insert(facts.key.clone());
        let unset = ServiceFacts {
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            load_balancer_ip: None,
            ..added.facts.clone()
        };
        insert(old, added, facts.clone());
        insert(new, added, edit(facts, &unset, &added.facts));
    }
    matches
}

fn take_inferred(version: &mut Desired) -> BTreeMap<ServiceKey, Service> {
    version.services.extract_if(.., |_, service| service.origin().is_some()).collect()
}

fn insert(version: &mut Desired, inferred: &Service, facts: ServiceFacts) {
    let mut service = Service { facts, has_namespace: true, ..inferred.clone() };
    if let Certainty::Inferred(origin) = &mut service.certainty {
        origin.name = service.facts.key.to_string();
    }
    version.services.entry(service.facts.key.clone()).or_insert(service);
}

fn owns(inferred: &Service, live: &ServiceFacts) -> bool {
    inferred.origin().is_some_and(|origin| origin.owner.owns(live))
}

/// Whether no other Service was inferred from the same object.
fn is_only_one(service: &Service, all: &BTreeMap<ServiceKey, Service>) -> bool {
    let object = |service: &Service| service.origin().map(|origin| origin.object.clone());
    all.values().filter(|other| object(other) == object(service)).count() == 1
}

/// The one live Service that fits best: by the owner's labels and the address, by the labels and the name, by the labels
/// alone, or by the address alone.
fn find<'a>(
    inferred: &Service,
    is_only: bool,
    live: impl Iterator<Item = &'a ServiceFacts>,
) -> Option<&'a ServiceFacts> {
    let live: Vec<_> = live.filter(|facts| facts.load_balancer).collect();
    let pinned = named_addresses(&inferred.facts);
    let has_address = |facts: &ServiceFacts| {
        pinned
            .iter()
            .any(|address| facts.status.addresses.contains(address) || named_addresses(facts).contains(address))
    };
    let field = inferred.origin().map_or("", |origin| &origin.field).to_lowercase();
    let suffix =
        field.trim_end_matches(']').rsplit(['.', '[']).next().unwrap_or_default().trim_start_matches("service");
    let has_name = |facts: &ServiceFacts| !suffix.is_empty() && facts.key.name().ends_with(suffix);
    let tests: [&dyn Fn(&ServiceFacts) -> bool; 5] = [
        &|facts| owns(inferred, facts) && has_address(facts),
        &|facts| owns(inferred, facts) && has_address(facts) && has_name(facts),
        &|facts| owns(inferred, facts) && has_name(facts),
        &|facts| owns(inferred, facts) && is_only,
        &has_address,
    ];
    tests.into_iter().find_map(|test| {
        let mut fitting = live.iter().copied().filter(|facts| test(facts));
        fitting.next().filter(|_| fitting.next().is_none())
    })
}

/// A live Service with the fields that differ between two inferred ones.
fn edit(live: &ServiceFacts, old: &ServiceFacts, new: &ServiceFacts) -> ServiceFacts {
    fn pick<T: Clone + PartialEq>(live: &T, old: &T, new: &T) -> T {
        if old == new { live.clone() } else { new.clone() }
    }
    type Map = BTreeMap<String, String>;
    let merge = |live: &Map, old: &Map, new: &Map| -> Map {
        let keys = live.keys().chain(new.keys());
        keys.filter_map(|key| Some((key.clone(), pick(&live.get(key), &old.get(key), &new.get(key))?.clone())))
            .collect()
    };
    ServiceFacts {
        class: pick(&live.class, &old.class, &new.class),
        labels: merge(&live.labels, &old.labels, &new.labels),
        annotations: merge(&live.annotations, &old.annotations, &new.annotations),
        load_balancer_ip: pick(&live.load_balancer_ip, &old.load_balancer_ip, &new.load_balancer_ip),
        families: pick(&live.families, &old.families, &new.families),
        policy: pick(&live.policy, &old.policy, &new.policy),
        ..live.clone()
    }
}
