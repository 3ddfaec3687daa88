//! Validates the direct pools and layer-2 advertisements, each on its own.
//!
//! If two pools overlap, [`precedence`](super::precedence) decides. A pool with an invalid edit stays active in its last
//! valid version. A reference to a missing pool is reported, and takes effect when the pool appears.

use super::advertisements::covering;
use super::pools::{self, Claim, Claimed};
use super::precedence::{Standing, by_precedence};
use super::{AcceptInput, DirectResult, pool};
use crate::address::input::notation::{self, canonical};
use crate::stack::error::{ErrorCollector, Scope, ValidationError};
use crate::stack::input::manifests::{Direct, DirectObjects};
use crds::condition::Reason;
use crds::configuration::{AcceptedL2Advertisement, AcceptedPool, Content, Origin};
use crds::{IPAddressPoolSpec, L2AdvertisementSpec};
use std::collections::BTreeMap;

/// Adds the valid direct pools and layer-2 advertisements to `content`, which holds the stack's part.
pub(super) fn accept(input: &AcceptInput<'_>, content: &mut Content) -> Vec<DirectResult> {
    let results = accept_pools(input, content);
    let direct = input.direct;
    let origin = Origin::Direct;
    content.l2_advertisements.extend(direct.l2_advertisements.iter().filter_map(|wanted| {
        let active = input.present.l2_advertisements.iter().find(|it| it.origin == origin && it.name == wanted.name);
        // After an invalid edit, the last valid version stays active.
        let spec = if l2_error(wanted).is_none() { &wanted.spec } else { &active?.spec };
        Some(AcceptedL2Advertisement { name: wanted.name.clone(), origin, spec: spec.clone(), ..Default::default() })
    }));
    results
}

fn l2_error(advertisement: &Direct<L2AdvertisementSpec>) -> Option<ValidationError> {
    advertisement.defect.clone().or_else(|| pattern_error(advertisement))
}

/// The API server checks patterns too, but with Go's syntax, which allows a few more.
fn pattern_error(advertisement: &Direct<L2AdvertisementSpec>) -> Option<ValidationError> {
    let error = crds::resolve::interfaces(&advertisement.spec).err()?;
    let object = format!("L2Advertisement {}", advertisement.name);
    let field = format!("spec.interfacePatterns[{}]", error.index);
    Some(ValidationError::new(object, field, Reason::InvalidValue, &error).with_value(&error.pattern))
}

fn accept_pools(input: &AcceptInput<'_>, content: &mut Content) -> Vec<DirectResult> {
    if input.direct.pools.is_empty() {
        return Vec::new();
    }

    // A pool whose edit fails keeps its former ranges, which another edit may have taken. Each such round is repeated.
    let mut failed_edits = BTreeMap::new();
    loop {
        let known = failed_edits.len();
        let (mut accepted, results) = try_pools(input, content, &mut failed_edits);
        if failed_edits.len() == known {
            content.pools.append(&mut accepted);
            return results;
        }
    }
}

/// Accepts the pools in the order of their precedence, and adds the edits that fail to `failed_edits`.
fn try_pools<'a>(
    input: &AcceptInput<'a>,
    content: &Content,
    failed_edits: &mut BTreeMap<&'a str, ValidationError>,
) -> (Vec<AcceptedPool>, Vec<DirectResult>) {
    let present = input.present.pools.iter().filter(|pool| pool.origin == Origin::Direct);
    let present = BTreeMap::from_iter(present.map(|pool| (&pool.name, pool)));
    let standing = |wanted: &Direct<IPAddressPoolSpec>| {
        let keeps_ranges = |active: &&AcceptedPool| {
            failed_edits.contains_key(&*wanted.name)
                || canonical(&active.spec).addresses == canonical(&wanted.spec).addresses
        };
        Standing::of(present.get(&wanted.name).map(keeps_ranges))
    };
    let order = by_precedence(&input.direct.pools, standing);

    let (mut claims, mut accepted, mut results) = (Claimed::default(), Vec::new(), Vec::new());
    claims.add(content.pools.iter().flat_map(|pool| pools::claims(&pool.name, &pool.spec)));
    for wanted in order {
        let (name, active) = (&wanted.name, present.get(&wanted.name).copied());
        let object = format!("IPAddressPool {name}");
        let mut errors = ErrorCollector::of(&object);
        let mut accept = |spec, below_start| {
            let (name, labels, spec) = (name.clone(), wanted.labels.clone(), canonical(spec));
            accepted.push(AcceptedPool {
                name,
                origin: Origin::Direct,
                labels,
                spec,
                below_start,
                ..AcceptedPool::default()
            });
        };

        if let Some((former, error)) = active.zip(failed_edits.get(&**name)) {
            let own = validate(name, &former.spec, &claims, &mut errors);
            // An earlier release may have had fewer rules, so only an overlap with another pool rejects the former version.
            if !own.is_empty() && errors.found.iter().all(|error| error.scope != Scope::BetweenObjects) {
                claims.add(own);
                accept(&former.spec, former.below_start.clone());
            }
            results.push(result("IPAddressPool", name, Some(error.clone())));
            continue;
        }

        errors.found.extend(wanted.defect.clone());
        let own = validate(name, &wanted.spec, &claims, &mut errors);
        let error = errors.found.into_iter().next();
        match &error {
            None => {
                claims.add(own);
                accept(&wanted.spec, notation::below_start(&wanted.spec));
            }
            Some(error) if active.is_some() => _ = failed_edits.insert(name, error.clone()),
            Some(_) => {}
        }
        results.push(result("IPAddressPool", name, error));
    }
    (accepted, results)
}

/// Validates a pool, including overlaps with `others`, and returns its ranges.
fn validate<'a>(
    name: &'a str,
    spec: &'a IPAddressPoolSpec,
    others: &Claimed<'_>,
    errors: &mut ErrorCollector<'_>,
) -> Vec<Claim<'a>> {
    let own = pools::validate(name, spec, "spec", errors);
    // Only the first error of an object is reported.
    if let Some((ours, other)) = pools::overlaps(&own).first() {
        errors.within("spec.addresses", ours.text, Reason::PoolsOverlap, pools::overlap_text(ours, other));
    }
    if let Some((ours, other)) = own.iter().find_map(|ours| Some((ours, others.overlap(&ours.range)?))) {
        let text = pools::overlap_text(ours, other);
        if ours.pool == other.pool {
            errors.within("spec.addresses", ours.text, Reason::PoolsOverlap, text);
        } else {
            errors.between("spec.addresses", ours.text, Reason::PoolsOverlap, text);
        }
    }
    own
}

/// Reports direct advertisements that name a missing pool. An advertisement keeps an error that it already has.
pub(super) fn validate_references(direct: &DirectObjects, content: &Content, results: &mut Vec<DirectResult>) {
    for adv in &direct.l2_advertisements {
        let found = reference("L2Advertisement", &adv.name, &adv.spec.ip_address_pools, content);
        results.push(DirectResult { error: l2_error(adv).or(found.error), ..found });
    }
    let bgp = BTreeMap::from_iter(direct.bgp_advertisements.iter().map(|adv| (&adv.name, adv)));
    for result in results.iter_mut().filter(|result| result.kind == "BGPAdvertisement" && result.error.is_none()) {
        if let Some(adv) = bgp.get(&result.name).copied() {
            *result = reference(result.kind, &adv.name, &adv.spec.ip_address_pools, content);
        }
    }
}

fn reference(kind: &'static str, name: &str, pools: &[String], content: &Content) -> DirectResult {
    let missing = pools.iter().find(|name| pool(content, name).is_none());
    let is_removed = |name: &&String| pool(content, name).is_some_and(|pool| pool.spec.addresses.is_empty());
    let error = missing.map(|pool| {
        let why = "names a pool that does not exist; it takes effect as soon as there is one of that name";
        let error =
            ValidationError::new(format!("{kind} {name}"), "spec.ipAddressPools", Reason::ReferenceNotFound, why);
        error.with_value(pool).between_objects()
    });
    let warning = pools.iter().find(is_removed).map(|pool| {
        let text = format!(
            "pool {pool} was removed: its held addresses are announced as before, but not by this advertisement"
        );
        (Reason::HoldersRemain, text)
    });
    DirectResult { warning, ..result(kind, name, error) }
}

fn result(kind: &'static str, name: &str, error: Option<ValidationError>) -> DirectResult {
    DirectResult { kind, name: name.to_owned(), error, warning: None }
}

/// Warns about direct pools that nothing announces, which is valid but usually a mistake.
pub(super) fn warn_if_unadvertised(content: &Content, results: &mut [DirectResult]) {
    for result in results.iter_mut().filter(|v| v.kind == "IPAddressPool" && v.error.is_none()) {
        let name = &result.name;
        let effect = match covering(content, name).map(Option::is_some).min() {
            Some(false) => continue,
            Some(true) => "only the addresses that Services already hold are announced",
            None => "its addresses are allocated but not announced",
        };
        let text = format!(
            "no advertisement selects pool {name}: {effect}; write an L2Advertisement, or a BGPAdvertisement and a BGPPeer, for it"
        );
        result.warning = Some((Reason::NotAdvertised, text));
    }
}
