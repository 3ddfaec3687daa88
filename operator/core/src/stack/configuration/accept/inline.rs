//! Validates the stack's own fields, pools and layer-2 advertisements, and converts them to configuration.

use super::AcceptInput;
use super::pools::{self, Claimed};
use crate::address::input::notation::{below_start, canonical};
use crate::stack::configuration::profile;
use crate::stack::error::{ErrorCollector, one_of};
use crate::stack::input::manifests::Direct;
use crds::IPAddressPoolSpec;
use crds::condition::Reason;
use crds::configuration::{
    AcceptedL2Advertisement, AcceptedPool, ApiServerSettings, Content, Origin, SpeakerPlacement, SpeakerSettings,
};
use crds::duration;
use crds::stack::{LOG_LEVELS, LoadBalancerStackSpec};
use resolved::InterfaceSelector;
use std::collections::BTreeSet;
use std::time::Duration;

/// The maximum of `drainFor`. `onRemoval: Drain` is the better way to keep an old address for longer.
const LONGEST_DRAIN: Duration = Duration::from_hours(24);

/// Reports all errors outside the stack's BGP part.
pub(super) fn validate(spec: &LoadBalancerStackSpec, input: &AcceptInput<'_>, errors: &mut ErrorCollector<'_>) {
    validate_names(spec, errors);
    validate_pools(spec, input, errors);
    validate_pool_references(spec, input, errors);
    validate_settings(spec, errors);
}

/// Reports each entry whose name no object can have. The API server does not check the values of `valuesFrom`.
pub(super) fn validate_spelling(spec: &LoadBalancerStackSpec, errors: &mut ErrorCollector<'_>) {
    let lists: [(&str, Vec<&String>); 5] = [
        ("pools", spec.pools.iter().map(|it| &it.name).collect()),
        ("l2Advertisements", spec.l2_advertisements.iter().map(|it| &it.name).collect()),
        ("bgpAdvertisements", spec.bgp_advertisements.iter().map(|it| &it.name).collect()),
        ("bgpPeers", spec.bgp_peers.iter().map(|it| &it.name).collect()),
        ("bfdProfiles", spec.bfd_profiles.iter().map(|it| &it.name).collect()),
    ];
    for (list, names) in lists {
        for (index, name) in names.into_iter().enumerate().filter(|(_, name)| !crds::names::is_object_name(name)) {
            let why = "is not the name of an object; write up to 253 lower case letters, digits, '-' and '.'";
            errors.within(format!("spec.{list}[{index}].name"), name, Reason::InvalidValue, why);
        }
    }
}

fn validate_names(spec: &LoadBalancerStackSpec, errors: &mut ErrorCollector<'_>) {
    duplicates("spec.pools", spec.pools.iter().map(|x| x.name.as_str()), errors);
    duplicates("spec.l2Advertisements", spec.l2_advertisements.iter().map(|x| x.name.as_str()), errors);
    duplicates("spec.bgpAdvertisements", spec.bgp_advertisements.iter().map(|x| x.name.as_str()), errors);
    duplicates("spec.bgpPeers", spec.bgp_peers.iter().map(|x| x.name.as_str()), errors);
    duplicates("spec.bfdProfiles", spec.bfd_profiles.iter().map(|x| x.name.as_str()), errors);
    duplicates("spec.communities", spec.communities.iter().map(|x| x.name.as_str()), errors);
}

fn duplicates<'a>(field: &str, names: impl Iterator<Item = &'a str>, errors: &mut ErrorCollector<'_>) {
    let mut seen = BTreeSet::new();
    for (index, name) in names.enumerate() {
        if !seen.insert(name) {
            let why = "is used twice; give each entry its own name";
            errors.within(format!("{field}[{index}].name"), name, Reason::DuplicateName, why);
        }
    }
}

fn validate_pools(spec: &LoadBalancerStackSpec, input: &AcceptInput<'_>, errors: &mut ErrorCollector<'_>) {
    let mut claims = Vec::new();
    for pool in &spec.pools {
        claims.extend(pools::validate(&pool.name, &pool.spec, &format!("spec.pools[{}]", pool.name), errors));
    }
    for (ours, other) in pools::overlaps(&claims) {
        if errors.is_full() {
            return;
        }
        let field = format!("spec.pools[{}].addresses", ours.pool);
        errors.within(field, ours.text, Reason::PoolsOverlap, pools::overlap_text(&ours, &other));
    }
    // A direct pool that is already active takes precedence.
    let direct = active_direct_claims(spec, input);
    for ours in &claims {
        if let Some(other) = direct.overlap(&ours.range) {
            let field = format!("spec.pools[{}].addresses", ours.pool);
            let why = format!("{} (a separate IPAddressPool)", pools::overlap_text(ours, other));
            errors.between(field, ours.text, Reason::PoolsOverlap, why);
        }
    }
}

/// The ranges of the active direct pools, except those whose name the stack has too.
fn active_direct_claims<'a>(spec: &LoadBalancerStackSpec, input: &AcceptInput<'a>) -> Claimed<'a> {
    let mut claimed = Claimed::default();
    if spec.pools.is_empty() {
        return claimed;
    }
    let own = BTreeSet::from_iter(spec.pools.iter().map(|pool| &pool.name));
    let is_active = |pool: &Direct<IPAddressPoolSpec>| {
        // An earlier release stored the spec as written.
        let is_same = |active: &AcceptedPool| canonical(&active.spec) == canonical(&pool.spec);
        super::pool(input.present, &pool.name).is_some_and(|p| p.origin == Origin::Direct && is_same(p))
    };
    let pools = input.direct.pools.iter().filter(|pool| !own.contains(&pool.name) && is_active(pool));
    claimed.add(pools.flat_map(|pool| pools::claims(&pool.name, &pool.spec)));
    claimed
}

/// The pools that a reference may name: the stack's, the direct ones, and those that are draining.
fn known_pools<'a>(spec: &'a LoadBalancerStackSpec, input: &'a AcceptInput<'_>) -> BTreeSet<&'a str> {
    let inline = spec.pools.iter().map(|pool| pool.name.as_str());
    let direct = input.direct.pools.iter().map(|pool| pool.name.as_str());
    let held = input.present.pools.iter().filter(|pool| super::draining::has_holders(pool, &input.holdings.by_address));
    let api_server = spec.api_server.as_ref().map(|_| ApiServerSettings::POOL);
    inline.chain(api_server).chain(direct).chain(held.map(|pool| pool.name.as_str())).collect()
}

/// Whether the active advertisement already names this removed pool. An accepted stack must not become invalid just
/// because the pool's last holder has released its address.
fn was_named(present: &Content, advertisement: &str, pool: &String) -> bool {
    if super::pool(present, pool).is_some_and(|pool| !pool.spec.addresses.is_empty()) {
        return false;
    }
    let l2 = present.l2_advertisements.iter().map(|adv| (adv.origin, &adv.name, &adv.spec.ip_address_pools));
    let bgp = present.bgp_advertisements.iter().map(|adv| (adv.origin, &adv.name, &adv.spec.ip_address_pools));
    let mut named = l2.chain(bgp).filter(|(origin, name, _)| *origin == Origin::Stack && *name == advertisement);
    named.any(|(_, _, pools)| pools.contains(pool))
}

fn validate_pool_references(spec: &LoadBalancerStackSpec, input: &AcceptInput<'_>, errors: &mut ErrorCollector<'_>) {
    let known = known_pools(spec, input);
    let l2 = spec.l2_advertisements.iter().map(|adv| ("l2Advertisements", &adv.name, &adv.spec.ip_address_pools));
    let bgp = spec.bgp_advertisements.iter().map(|adv| ("bgpAdvertisements", &adv.name, &adv.spec.ip_address_pools));
    for (list, name, pools) in l2.chain(bgp) {
        let is_unknown = |pool: &&String| !known.contains(pool.as_str()) && !was_named(input.present, name, pool);
        for pool in pools.iter().filter(is_unknown) {
            if errors.is_full() {
                return;
            }
            let why = format!("advertisement {name} names a pool that does not exist; {}", one_of("pools", &known));
            errors.between(format!("spec.{list}[{name}].ipAddressPools"), pool, Reason::ReferenceNotFound, why);
        }
    }
}

fn validate_settings(spec: &LoadBalancerStackSpec, errors: &mut ErrorCollector<'_>) {
    if let Some(text) = spec.interval.as_deref()
        && duration::parse(text).is_none_or(|interval| interval.is_zero())
    {
        let why = "is not a duration; write for example 10m or 1h30m";
        errors.within("spec.interval", text, Reason::InvalidValue, why);
    }
    if let Some(text) = spec.drain_for.as_deref()
        && duration::parse(text).is_none_or(|time| time.is_zero() || time > LONGEST_DRAIN)
    {
        let why = "must be a duration of more than 0s and at most 24h; write for example 5m or 1h30m";
        errors.within("spec.drainFor", text, Reason::InvalidValue, why);
    }
    let level = spec.speakers.as_ref().and_then(|speakers| speakers.log_level.as_deref());
    if let Some(text) = level.filter(|text| !LOG_LEVELS.contains(text)) {
        let why = format!("is not a log level; write one of {}", LOG_LEVELS.join(", "));
        errors.within("spec.speakers.logLevel", text, Reason::InvalidValue, why);
    }
    // The API server does not check the name in a pod's volume.
    let secret = spec.speakers.as_ref().and_then(|speakers| speakers.metrics_tls_secret.as_deref());
    if let Some(text) = secret.filter(|text| !crds::names::is_object_name(text)) {
        let why = "is not the name of a Secret; write a name such as lbstack-metrics, without a namespace";
        errors.within("spec.speakers.metricsTLSSecret", text, Reason::InvalidValue, why);
    }
    for (index, text) in spec.speakers.iter().flat_map(|s| &s.exclude_interfaces).enumerate() {
        if let Err(why) = InterfaceSelector::ANY.clone().with_patterns([text]) {
            errors.within(format!("spec.speakers.excludeInterfaces[{index}]"), text, Reason::InvalidValue, why);
        }
    }
    for advertisement in &spec.l2_advertisements {
        if let Err(error) = crds::resolve::interfaces(&advertisement.spec) {
            let field = format!("spec.l2Advertisements[{}].interfacePatterns[{}]", advertisement.name, error.index);
            errors.within(field, &error.pattern, Reason::InvalidValue, &error);
        }
        let selectors = advertisement.spec.node_selectors.iter().chain(&advertisement.spec.service_selectors);
        for why in selectors.filter_map(crds::selector::validation_error) {
            let field = format!("spec.l2Advertisements[{}]", advertisement.name);
            errors.within(field, "", Reason::InvalidValue, format!("a selector is malformed: {why}; correct it"));
        }
    }
}

/// Converts a valid stack, except for its BGP part. Advertisements are resolved later, when all pools are known.
pub(super) fn content(spec: &LoadBalancerStackSpec) -> Content {
    let origin = Origin::Stack;
    let speakers = spec.speakers.clone().unwrap_or_default();
    let require_approval = spec.require_approval.unwrap_or_default();
    let returns_to_preferred = profile::returns_to_preferred(spec);
    let placement = SpeakerPlacement::from(&speakers);
    let speaker_placement = (require_approval || placement != SpeakerPlacement::default()).then_some(placement);
    Content {
        load_balancer_class: spec.load_balancer_class.clone().unwrap_or_default(),
        on_removal: spec.on_removal.unwrap_or_default(),
        drain_for_seconds: spec.drain_for.as_deref().and_then(duration::parse).map(whole_seconds),
        on_deletion: spec.on_deletion.unwrap_or_default(),
        pools: spec
            .pools
            .iter()
            .map(|p| AcceptedPool {
                name: p.name.clone(),
                origin,
                spec: canonical(&p.spec),
                below_start: below_start(&p.spec),
                ..AcceptedPool::default()
            })
            .collect(),
        l2_advertisements: spec
            .l2_advertisements
            .iter()
            .map(|a| AcceptedL2Advertisement {
                name: a.name.clone(),
                origin,
                spec: a.spec.clone(),
                ..Default::default()
            })
            .collect(),
        speakers: SpeakerSettings {
            ignore_exclude_label: speakers.ignore_exclude_label.unwrap_or_default(),
            addresses_stay: returns_to_preferred || speakers.preempt == Some(false),
            returns_to_preferred,
            exclude_interfaces: speakers.exclude_interfaces,
            drain_on: speakers.drain_on,
            ports: speakers.ports,
        },
        rollout: spec.rollout.unwrap_or_default(),
        fast_failover: spec.fast_failover.unwrap_or_default().into(),
        require_approval,
        speaker_placement,
        node_rules: spec.node_rules.unwrap_or_default(),
        skips_probes: spec.reachability_probes == Some(false),
        ..Content::default()
    }
}

/// Rounds up, so that a positive duration stays positive.
const fn whole_seconds(duration: Duration) -> u64 {
    duration.as_secs() + if duration.subsec_nanos() > 0 { 1 } else { 0 }
}
