//! Annotations that are meant for a load balancer but that lbstack does not read, and the right key for each.

use super::{Annotations, NAMES, annotation, is_read};
use crate::address::input::facts::FastFailoverAnnotation;

/// Keys under our prefix or MetalLB's that ask nothing of the allocator. MetalLB writes the last two itself.
const HARMLESS: [&str; 8] = [
    annotation::ALWAYS_ANNOUNCE,
    annotation::DIGEST,
    annotation::FAST_FAILOVER,
    annotation::KEEP_CONNECTIONS,
    annotation::REACHABILITY_PROBES,
    annotation::REVISION,
    "metallb.io/ip-allocated-from-pool",
    "metallb.universe.tf/ip-allocated-from-pool",
];

/// Keys whose value must be `true` or `false`.
pub(super) const SWITCHES: [&str; 2] = [annotation::FAST_FAILOVER, annotation::KEEP_CONNECTIONS];

/// Pool and sharing annotations of other products, with ours of the same meaning.
const EQUIVALENTS: [(&str, &str); 4] = [
    ("lbipam.cilium.io/sharing-key", annotation::ALLOW_SHARED_IP),
    ("io.cilium/lb-ipam-sharing-key", annotation::ALLOW_SHARED_IP),
    ("purelb.io/allow-shared-ip", annotation::ALLOW_SHARED_IP),
    ("purelb.io/service-group", annotation::ADDRESS_POOL),
];

/// Bounds the length of a condition's message.
const MOST_REPORTED: usize = 5;

/// Whether `key` is meant for a load balancer and has no effect. A misspelt prefix such as `metallb.universe.io/` counts too.
pub(super) fn is_unknown(key: &str) -> bool {
    let starts_with = |product: &str| key.get(..product.len()).is_some_and(|start| start.eq_ignore_ascii_case(product));
    let is_misspelt = (starts_with("lbstack.") || starts_with("metallb.")) && !is_read(key) && !HARMLESS.contains(&key);
    is_misspelt || equivalent(key).is_some()
}

/// One sentence for each unknown annotation, naming the nearest right key.
pub(crate) fn unknown_annotations(annotations: &Annotations) -> Vec<String> {
    let explain = |key: &String| match equivalent(key) {
        // The Service was already translated.
        Some(ours) if super::read(annotations, ours).is_some() => None,
        Some(ours) => Some(format!("annotation {key} is ignored, use {ours}")),
        None => Some(format!("annotation {key} is unknown and ignored, the nearest known one is {}", nearest(key))),
    };
    let unknown = annotations.keys().filter(|key| is_unknown(key)).filter_map(explain);
    SWITCHES.iter().filter_map(|key| invalid_switch(annotations, key)).chain(unknown).take(MOST_REPORTED).collect()
}

fn invalid_switch(annotations: &Annotations, key: &str) -> Option<String> {
    let value = annotations.get(key)?;
    (FastFailoverAnnotation::parse(value) == FastFailoverAnnotation::Invalid)
        .then(|| format!("annotation {key} has the value \"{value:.20}\" and counts as false, use true or false"))
}

fn equivalent(key: &str) -> Option<&'static str> {
    EQUIVALENTS.iter().find(|(theirs, _)| *theirs == key).map(|(_, ours)| *ours)
}

/// The known key with the most similar name. It keeps MetalLB's prefix if lbstack reads it under that prefix.
fn nearest(key: &str) -> String {
    let (prefix, name) = key.split_once('/').unwrap_or(("", key));
    let name_of = |ours: &'static str| ours.trim_start_matches(annotation::PREFIX);
    let similarity = |ours| strsim::sorensen_dice(&name.to_lowercase(), &name_of(ours).to_lowercase());
    let known = NAMES.into_iter().chain([
        annotation::ALWAYS_ANNOUNCE,
        annotation::FAST_FAILOVER,
        annotation::KEEP_CONNECTIONS,
        annotation::REACHABILITY_PROBES,
    ]);
    let ours = known.max_by(|a, b| similarity(*a).total_cmp(&similarity(*b))).unwrap_or_default();
    let same_prefix = format!("{prefix}/{}", name_of(ours));
    if is_read(&same_prefix) { same_prefix } else { ours.to_owned() }
}
