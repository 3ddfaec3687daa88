//! Annotations that are meant for a load balancer but that lbstack does not read, and the right key for each.
//!
//! A Service without an address waits while its pool or address is under a misspelt key. Any other such annotation is
//! only reported, so a typo never takes an address away.

use super::{Annotations, NAMES, Refusal, Request, annotation, invalid, is_read, parse_list};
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

/// The keys of a Service that a misspelt one may stand for, besides [`NAMES`].
const OTHER_NAMES: [&str; 4] = [
    annotation::ALWAYS_ANNOUNCE,
    annotation::FAST_FAILOVER,
    annotation::KEEP_CONNECTIONS,
    annotation::REACHABILITY_PROBES,
];

/// The first labels of the prefixes that lbstack reads, also as they are without the first dot.
const FIRST_LABELS: [&str; 5] = ["lbstack", "metallb", "lbstackdev", "metallbio", "metallbuniverse"];
/// What marks a prefix as meant for lbstack, in the form of [`letters`].
const PREFIX_PARTS: [&str; 3] = ["lbstack", "metallb", "universetf"];
/// The name of MetalLB's record of a pool, in the form of [`letters`]. It requests nothing under any prefix.
const ALLOCATED_FROM: &str = "ipallocatedfrompool";
/// The number of wrong, missing, added or swapped letters with which a name still counts as a known one.
const MAX_TYPOS: usize = 2;

/// Bounds the length of a condition's message.
const MOST_REPORTED: usize = 5;

/// Whether `key` is meant for a load balancer and has no effect.
pub(super) fn is_unknown(key: &str) -> bool {
    is_misspelt(key) || equivalent(key).is_some()
}

/// Whether `key` resembles ours or MetalLB's: by its prefix, as in `metalb.io/` or `metallb.universe.io/`, or by its
/// name if the prefix is missing.
fn is_misspelt(key: &str) -> bool {
    if is_read(key) || HARMLESS.contains(&key) {
        return false;
    }
    let Some((first_label, _)) = key.split_once(['.', '/']) else { return known_but_for_typos(key).is_some() };
    let first_label = first_label.to_ascii_lowercase();
    FIRST_LABELS.iter().any(|known| is_within(1, &first_label, known))
        || key.split_once('/').is_some_and(|(prefix, name)| recalls_ours(prefix) && known_but_for_typos(name).is_some())
}

/// Whether a prefix has a part of ours in any place, as `service.metallb.io` has, or a word as long with a few typos.
/// `metal3.io` belongs to another product.
fn recalls_ours(prefix: &str) -> bool {
    let has_typos = |word: &str, known: &str| word.len() >= known.len() && is_within(MAX_TYPOS, word, known);
    let (joined, words) = (letters(prefix), || prefix.split(['.', '-']));
    PREFIX_PARTS.iter().any(|known| joined.contains(known) || words().any(|word| has_typos(word, known)))
}

/// Refuses a request whose pool or address is under a misspelt key. The Service would otherwise get an address of another
/// pool, which other clients may reach, and would keep it.
pub(crate) fn check_spelling(annotations: &Annotations, request: &Request) -> Result<(), Refusal> {
    if !request.addresses.is_empty() {
        return Ok(());
    }
    for (key, value) in annotations {
        if !is_misspelt(key) || value.trim().is_empty() {
            continue;
        }

        let is_missing = |ours: &&str| {
            *ours == annotation::LOAD_BALANCER_IPS || (*ours == annotation::ADDRESS_POOL && request.pools.is_empty())
        };
        if let Some(ours) = meant(key, value).filter(is_missing) {
            let right = with_prefix_of(key, ours);
            return Err(invalid(format!("annotation {key} is unknown; remove it, or rename it to {right}")));
        }
    }
    Ok(())
}

/// One sentence for each unknown annotation, naming the nearest right key.
pub(crate) fn unknown_annotations(annotations: &Annotations) -> Vec<String> {
    let explain = |(key, value): (&String, &String)| match equivalent(key) {
        // The Service was already translated.
        Some(ours) if super::read(annotations, ours).is_some() => None,
        Some(ours) => Some(format!("annotation {key} is ignored, use {ours}")),
        None => {
            let nearest = with_prefix_of(key, meant(key, value).unwrap_or_else(|| most_similar(key)));
            Some(format!("annotation {key} is unknown and ignored, the nearest known one is {nearest}"))
        }
    };
    let unknown = annotations.iter().filter(|(key, _)| is_unknown(key)).filter_map(explain);
    SWITCHES.iter().filter_map(|key| invalid_switch(annotations, key)).chain(unknown).take(MOST_REPORTED).collect()
}

fn invalid_switch(annotations: &Annotations, key: &str) -> Option<String> {
    let value = annotations.get(key)?;
    (FastFailoverAnnotation::parse(value) == FastFailoverAnnotation::Invalid).then(|| {
        format!("annotation {key} has the value {} and counts as false, use true or false", crds::quote::quoted(value))
    })
}

fn equivalent(key: &str) -> Option<&'static str> {
    EQUIVALENTS.iter().find(|(theirs, _)| *theirs == key).map(|(_, ours)| *ours)
}

/// The known key that a misspelt one stands for, judged by its name, and then by its value and its words.
fn meant(key: &str, value: &str) -> Option<&'static str> {
    let name = letters(name_of(key));
    if let Some(ours) = known_but_for_typos(name_of(key)) {
        return Some(ours);
    }
    // A sharing key is often the shared address.
    if name.contains("shar") {
        return Some(annotation::ALLOW_SHARED_IP);
    }
    if parse_list(key, value).is_ok_and(|addresses| !addresses.is_empty()) {
        return Some(annotation::LOAD_BALANCER_IPS);
    }
    let names_pool = ["pool", "addr", "adres"].iter().any(|word| name.contains(word)) || is_within(1, &name, "pool");
    (names_pool && !is_within(MAX_TYPOS, &name, ALLOCATED_FROM)).then_some(annotation::ADDRESS_POOL)
}

fn known_but_for_typos(name: &str) -> Option<&'static str> {
    let name = letters(name);
    NAMES.into_iter().chain(OTHER_NAMES).find(|ours| is_within(MAX_TYPOS, &name, &letters(name_of(ours))))
}

fn most_similar(key: &str) -> &'static str {
    let name = letters(name_of(key));
    let similarity = |ours| strsim::sorensen_dice(&name, &letters(name_of(ours)));
    NAMES.into_iter().chain(OTHER_NAMES).max_by(|a, b| similarity(*a).total_cmp(&similarity(*b))).unwrap_or_default()
}

/// Keeps MetalLB's prefix if `written` has it, and lbstack reads `ours` under that prefix.
fn with_prefix_of(written: &str, ours: &str) -> String {
    let prefix = written.split_once('/').map_or("", |(prefix, _)| prefix);
    let same_prefix = format!("{prefix}/{}", name_of(ours));
    if is_read(&same_prefix) { same_prefix } else { ours.to_owned() }
}

/// The part after the prefix. A dot may stand in place of the slash.
fn name_of(key: &str) -> &str {
    key.split_once('/').or_else(|| key.rsplit_once('.')).map_or(key, |(_, name)| name)
}

/// A name without its case and punctuation, so that `addressPool` equals `address-pool`.
fn letters(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Every annotation of every Service is compared, so the lengths decide where they can.
fn is_within(typos: usize, written: &str, known: &str) -> bool {
    written.len().abs_diff(known.len()) <= typos && strsim::osa_distance(written, known) <= typos
}
