//! Counts what users wrote, and refuses what exceeds the [limits](crate::stack::limits) before validation reads it.
//!
//! The stack counts first, and is refused as a whole. Each direct object then gets what is left: the active ones first,
//! then the older ones. Like any other error, a refusal leaves the last valid version active.

use super::{AcceptInput, StackPart};
use crate::address::input::notation;
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::{Direct, DirectObjects};
use crate::stack::limits::Measure;
use crds::community::CommunityAlias;
use crds::condition::Reason;
use crds::configuration::{Content, Origin};
use crds::{
    BFDProfileSpec, BGPAdvertisementSpec, BGPPeerSpec, CommunitySpec, IPAddressPoolSpec, L2AdvertisementSpec,
    LoadBalancerStackSpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use regex::RegexBuilder;
use resolved::{Family, bits};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What the ConfigMap stores about a direct object beside its spec, its labels and two copies of its name.
const BYTES_PER_OBJECT: usize = 100;
/// A pattern counts with the first of these sizes that it fits, in KiB. The library does not tell the exact one.
const PATTERN_SIZES: [usize; 5] = [4, 16, 64, 256, 1024];
/// The size at which the library refuses a pattern, in KiB.
const LARGEST_PATTERN: usize = 10 * 1024;
/// The schema's bound for a pattern. Parsing a longer one can take 8 KiB for each byte.
const LONGEST_PATTERN: usize = 256;

/// An amount, with the field of the spec that has it.
type Count = (Measure, &'static str, usize);

/// The spec of a part of the configuration.
trait Counted: Serialize {
    fn counts(&self) -> Vec<Count>;

    fn patterns(&self) -> &[String] {
        &[]
    }
}

impl Counted for IPAddressPoolSpec {
    fn counts(&self) -> Vec<Count> {
        let ranges = |entries: &[String]| entries.iter().map(|entry| notation::count(entry)).sum();
        let reserved = self.reservations.iter().map(|reservation| usize::max(ranges(&reservation.addresses), 1));
        let allocation = self.service_allocation.iter();
        let selectors = allocation.flat_map(|it| it.namespace_selectors.iter().chain(&it.service_selectors));
        vec![
            (Measure::Pools, "", 1),
            (Measure::Ranges, ".addresses", ranges(&self.addresses)),
            (Measure::Ranges, ".exclude", ranges(&self.exclude)),
            (Measure::Networks, ".addresses", if self.avoid_buggy_ips == Some(true) { networks(self) } else { 0 }),
            (Measure::ReservedAddresses, ".reservations", reserved.sum()),
            (Measure::SelectorTerms, ".serviceAllocation", terms(selectors)),
        ]
    }
}

impl Counted for L2AdvertisementSpec {
    fn counts(&self) -> Vec<Count> {
        let preferences = self.preferred_node_selectors.iter().map(|preferred| &preferred.preference);
        vec![
            (Measure::L2Advertisements, "", 1),
            (Measure::SelectorTerms, ".ipAddressPoolSelectors", terms(&self.ip_address_pool_selectors)),
            (Measure::SelectorTerms, ".nodeSelectors", terms(&self.node_selectors)),
            (Measure::SelectorTerms, ".serviceSelectors", terms(&self.service_selectors)),
            (Measure::SelectorTerms, ".preferredNodeSelectors", terms(preferences)),
        ]
    }

    fn patterns(&self) -> &[String] {
        &self.interface_patterns
    }
}

impl Counted for BGPAdvertisementSpec {
    fn counts(&self) -> Vec<Count> {
        vec![
            (Measure::BGPAdvertisements, "", 1),
            (Measure::Communities, ".communities", self.communities.len()),
            (Measure::SelectorTerms, ".ipAddressPoolSelectors", terms(&self.ip_address_pool_selectors)),
            (Measure::SelectorTerms, ".nodeSelectors", terms(&self.node_selectors)),
            (Measure::SelectorTerms, ".serviceSelectors", terms(&self.service_selectors)),
        ]
    }
}

impl Counted for BGPPeerSpec {
    fn counts(&self) -> Vec<Count> {
        vec![(Measure::Peers, "", 1), (Measure::SelectorTerms, ".nodeSelectors", terms(&self.node_selectors))]
    }
}

impl Counted for BFDProfileSpec {
    fn counts(&self) -> Vec<Count> {
        vec![(Measure::BFDProfiles, "", 1)]
    }
}

impl Counted for CommunitySpec {
    fn counts(&self) -> Vec<Count> {
        vec![(Measure::Communities, ".communities", self.communities.len())]
    }
}

impl Counted for CommunityAlias {
    fn counts(&self) -> Vec<Count> {
        vec![(Measure::Communities, "", 1)]
    }
}

fn networks(pool: &IPAddressPoolSpec) -> usize {
    let ranges = pool.addresses.iter().flat_map(|entry| notation::ranges(entry).unwrap_or_default());
    let ipv4 = ranges.filter(|range| range.family() == Family::V4);
    ipv4.map(|range| ((bits(range.last()) - bits(range.first())) >> 8) as usize + 1).sum()
}

fn terms<'a>(selectors: impl IntoIterator<Item = &'a LabelSelector>) -> usize {
    let of_one = |it: &LabelSelector| {
        it.match_labels.as_ref().map_or(0, BTreeMap::len) + it.match_expressions.as_ref().map_or(0, Vec::len)
    };
    selectors.into_iter().map(|selector| of_one(selector).max(1)).sum()
}

fn pattern_size(pattern: &str) -> usize {
    if pattern.len() > LONGEST_PATTERN {
        return LARGEST_PATTERN.max(pattern.len() * 8);
    }
    let fits = |size: &usize| {
        !matches!(RegexBuilder::new(pattern).size_limit(size * 1024).build(), Err(regex::Error::CompiledTooBig(_)))
    };
    PATTERN_SIZES.into_iter().find(fits).unwrap_or(LARGEST_PATTERN)
}

fn bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(0, |json| json.len())
}

/// The field at which a limit is exceeded, and the explanation.
type Excess = (String, String);

/// What has been counted so far.
#[derive(Clone, Debug, Default)]
struct Size(BTreeMap<Measure, usize>);

impl Size {
    fn add(&mut self, measure: Measure, field: impl ToString, count: usize) -> Result<(), Excess> {
        let total = self.0.entry(measure).or_default();
        *total += count;
        measure.excess(*total).filter(|_| count > 0).map_or(Ok(()), |why| Err((field.to_string(), why)))
    }

    /// Stops at the limit, because counting a pattern costs as much as compiling it.
    fn add_patterns<'a>(&mut self, field: &str, patterns: impl IntoIterator<Item = &'a String>) -> Result<(), Excess> {
        let limit = Measure::PatternMemory.limit();
        for pattern in patterns {
            let is_spent = self.0.get(&Measure::PatternMemory).is_some_and(|spent| *spent > limit);
            self.add(Measure::PatternMemory, field, if is_spent { 1 } else { pattern_size(pattern) })?;
        }
        Ok(())
    }

    /// Counts one of the stack's lists.
    fn add_list<'a, T: Counted + 'a>(
        &mut self,
        field: &str,
        specs: impl Iterator<Item = &'a T> + Clone,
    ) -> Result<(), Excess> {
        let mut sums = BTreeMap::<Measure, usize>::new();
        for (measure, _, count) in specs.clone().flat_map(Counted::counts) {
            *sums.entry(measure).or_default() += count;
        }
        sums.into_iter().try_for_each(|(measure, count)| self.add(measure, field, count))?;
        self.add_patterns(field, specs.flat_map(Counted::patterns))
    }

    fn add_stack(&mut self, spec: &LoadBalancerStackSpec) -> Result<(), Excess> {
        self.add(Measure::Bytes, "", bytes(spec)).map_err(|(_, why)| (largest_field(spec), why))?;
        self.add_list("spec.pools", spec.pools.iter().map(|it| &it.spec))?;
        self.add_list("spec.l2Advertisements", spec.l2_advertisements.iter().map(|it| &it.spec))?;
        self.add_list("spec.bgpAdvertisements", spec.bgp_advertisements.iter().map(|it| &it.spec))?;
        self.add_list("spec.bgpPeers", spec.bgp_peers.iter().map(|it| &it.spec))?;
        self.add_list("spec.bfdProfiles", spec.bfd_profiles.iter().map(|it| &it.spec))?;
        self.add_list("spec.communities", spec.communities.iter())?;
        let excluded = spec.speakers.iter().flat_map(|speakers| &speakers.exclude_interfaces);
        self.add_patterns("spec.speakers.excludeInterfaces", excluded)
    }

    /// Counts the stack's last valid version, which stays active even if an earlier release has accepted too much.
    fn of_kept(kept: &Content) -> Self {
        let mut size = Self::default();
        let _kept_anyway = [
            size.add(Measure::Bytes, "", bytes(kept)),
            size.add_list("", kept.pools.iter().map(|it| &it.spec)),
            size.add_list("", kept.l2_advertisements.iter().map(|it| &it.spec)),
            size.add_list("", kept.bgp_advertisements.iter().map(|it| &it.spec)),
            size.add_list("", kept.bgp_peers.iter().map(|it| &it.spec)),
            size.add_list("", kept.bfd_profiles.iter().map(|it| &it.spec)),
        ];
        size
    }

    /// Adds a direct object if it fits. The work on its patterns counts in any case.
    fn add_object<T: Counted>(&mut self, object: &Direct<T>) -> Result<(), Excess> {
        let mut next = self.clone();
        let own = bytes(&object.spec) + bytes(&object.labels) + 2 * object.name.len() + BYTES_PER_OBJECT;
        next.add(Measure::Bytes, "spec", own)?;
        for (measure, field, count) in object.spec.counts() {
            next.add(measure, format_args!("spec{field}"), count)?;
        }
        let patterns = next.add_patterns("spec.interfacePatterns", object.spec.patterns());
        if patterns.is_ok() {
            *self = next;
        } else {
            self.0.extend(next.0.remove_entry(&Measure::PatternMemory));
        }
        patterns
    }

    /// Returns the objects of one kind. Each that does not fit has a defect in place of its spec.
    fn admit<'a, T: Counted + Clone + Default>(
        &mut self,
        kind: &str,
        objects: &[Direct<T>],
        accepted: impl Iterator<Item = (&'a String, Origin)>,
    ) -> Vec<Direct<T>> {
        let active = BTreeSet::from_iter(accepted.filter(|(_, origin)| *origin == Origin::Direct).map(|(it, _)| it));
        let mut admitted = objects.to_vec();
        let mut ordered = Vec::from_iter(&mut admitted);
        ordered.sort_by_cached_key(|object| (!active.contains(&object.name), object.created, object.name.clone()));
        for object in ordered {
            let Err((field, why)) = self.add_object(object) else { continue };
            let error = ValidationError::new(format!("{kind} {}", object.name), field, Reason::InvalidValue, why);
            object.defect.get_or_insert(error.between_objects());
            object.spec = T::default();
        }
        admitted
    }
}

/// The path of the field that takes the most bytes.
pub(in crate::stack::configuration) fn largest_field(value: &impl Serialize) -> String {
    let value = serde_json::json!(value);
    let largest = value.as_object().into_iter().flatten().max_by_key(|(_, value)| bytes(value));
    largest.map_or("spec".to_owned(), |(field, _)| format!("spec.{field}"))
}

/// The stack's error if it exceeds a limit, and the direct objects as far as they fit beside the stack.
pub(super) fn admit(input: &AcceptInput<'_>) -> (Option<ValidationError>, DirectObjects) {
    let AcceptInput { direct, present, .. } = *input;
    let (mut size, mut error) = (Size::default(), None);
    if let StackPart::Wanted { object, spec } = input.stack
        && let Err((field, why)) = size.add_stack(spec)
    {
        error = Some(ValidationError::new(object, field, Reason::InvalidValue, why));
    }
    if !direct.is_empty() && (error.is_some() || matches!(input.stack, StackPart::Kept)) {
        size = Size::of_kept(&super::last_good(present));
    }

    // Pools come last, so that too many of them take no room from what announces the others.
    let Content { pools, l2_advertisements: layer2, bgp_advertisements: bgp, bgp_peers, bfd_profiles, .. } = present;
    let admitted = DirectObjects {
        bfd_profiles: size.admit(
            "BFDProfile",
            &direct.bfd_profiles,
            bfd_profiles.iter().map(|it| (&it.name, it.origin)),
        ),
        communities: size.admit("Community", &direct.communities, std::iter::empty()),
        bgp_peers: size.admit("BGPPeer", &direct.bgp_peers, bgp_peers.iter().map(|it| (&it.name, it.origin))),
        l2_advertisements: size.admit(
            "L2Advertisement",
            &direct.l2_advertisements,
            layer2.iter().map(|it| (&it.name, it.origin)),
        ),
        bgp_advertisements: size.admit(
            "BGPAdvertisement",
            &direct.bgp_advertisements,
            bgp.iter().map(|it| (&it.name, it.origin)),
        ),
        pools: size.admit("IPAddressPool", &direct.pools, pools.iter().map(|it| (&it.name, it.origin))),
        secrets: direct.secrets.clone(),
    };
    (error, admitted)
}
