//! Validates pools, and finds overlaps between them.

use crate::address::input::notation::{self, RangeError};
use crate::address::input::request::MAX_ADDRESSES;
use crate::address::{AddressRange, is_buggy};
use crate::stack::error::ErrorCollector;
use crds::IPAddressPoolSpec;
use crds::condition::Reason;
use crds::quote::quoted;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A range with the pool and the text that it came from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim<'a> {
    pub(super) range: AddressRange,
    pub(super) pool: &'a str,
    pub(super) text: &'a str,
}

/// The ranges of accepted pools, which do not overlap, by their first address.
#[derive(Default)]
pub(super) struct Claimed<'a>(BTreeMap<IpAddr, Claim<'a>>);

impl<'a> Claimed<'a> {
    pub(super) fn add(&mut self, claims: impl IntoIterator<Item = Claim<'a>>) {
        self.0.extend(claims.into_iter().map(|claim| (claim.range.first(), claim)));
    }

    /// The lowest range that overlaps `range`.
    pub(super) fn overlap(&self, range: &AddressRange) -> Option<&Claim<'a>> {
        let below = self.0.range(..range.first()).next_back();
        let candidates = below.into_iter().chain(self.0.range(range.first()..).next());
        candidates.map(|(_, claim)| claim).find(|claim| claim.range.overlaps(range))
    }
}

/// Validates one pool and returns its ranges. `field` is the path of its spec.
pub(super) fn validate<'a>(
    name: &'a str,
    spec: &'a IPAddressPoolSpec,
    field: &str,
    errors: &mut ErrorCollector<'_>,
) -> Vec<Claim<'a>> {
    if spec.addresses.is_empty() {
        let why = format!("pool {name} has no addresses; give it at least one CIDR, range or address");
        errors.within(format!("{field}.addresses"), "", Reason::Incomplete, why);
    }
    let mut claims = Vec::with_capacity(spec.addresses.len());
    for (index, text) in spec.addresses.iter().enumerate() {
        match claims_of_entry(name, text) {
            Ok(found) => claims.extend(found),
            Err(error) => {
                let path = format!("{field}.addresses[{index}]");
                errors.within(path, text, Reason::InvalidRange, format!("pool {name}: {error}"));
            }
        }
    }
    for (index, text) in spec.exclude.iter().enumerate() {
        if let Err(error) = notation::ranges(text) {
            let path = format!("{field}.exclude[{index}]");
            errors.within(path, text, Reason::InvalidRange, format!("pool {name}: {error}"));
        }
    }
    let quota = spec.service_allocation.as_ref().and_then(|allocation| allocation.quota);
    if let Some(quota) = quota.filter(|&quota| quota < 1) {
        let why = format!(
            "pool {name}: a namespace's quota must be at least 1; raise it, leave it out for no limit, or list the namespaces \
             that the pool serves in serviceAllocation.namespaces"
        );
        errors.within(format!("{field}.serviceAllocation.quota"), quota, Reason::InvalidValue, why);
    }
    validate_reservations(name, spec, field, &claims, errors);
    claims
}

/// The ranges of a pool that was validated before.
pub(super) fn claims<'a>(name: &'a str, spec: &'a IPAddressPoolSpec) -> Vec<Claim<'a>> {
    spec.addresses.iter().flat_map(|text| claims_of_entry(name, text).unwrap_or_default()).collect()
}

fn claims_of_entry<'a>(pool: &'a str, text: &'a str) -> Result<Vec<Claim<'a>>, RangeError> {
    let claim = |range| Claim { range, pool, text };
    notation::ranges(text)?.into_iter().map(|range| notation::assignable(range, text).map(claim)).collect()
}

/// Parses the addresses in one entry of a reservation.
fn reserved(text: &str) -> Result<Vec<IpAddr>, String> {
    let single = |range: AddressRange| match range.size() {
        1 => Ok(range.first()),
        _ => Err(format!("{range} is a range; reserve single addresses")),
    };
    notation::ranges(text).map_err(|error| error.to_string())?.into_iter().map(single).collect()
}

fn validate_reservations(
    name: &str,
    spec: &IPAddressPoolSpec,
    field: &str,
    claims: &[Claim<'_>],
    errors: &mut ErrorCollector<'_>,
) {
    if spec.reservations.is_empty() {
        return;
    }
    let listed = AddressRange::union(&Vec::from_iter(claims.iter().map(|claim| claim.range)));
    let excluded = spec.exclude.iter().flat_map(|text| notation::ranges(text).unwrap_or_default());
    let excluded = AddressRange::union(&Vec::from_iter(excluded));
    let mut taken = BTreeMap::new();
    for (index, reservation) in spec.reservations.iter().enumerate() {
        let path = format!("{field}.reservations[{index}]");
        if reservation.service.split('/').filter(|part| !part.is_empty()).count() != 2 {
            let why = format!("pool {name}: a reservation is for one Service; write namespace/name");
            errors.within(format!("{path}.service"), &reservation.service, Reason::InvalidValue, why);
        }
        let mut invalid =
            |text: &String, why| errors.within(format!("{path}.addresses"), text, Reason::InvalidValue, why);
        let mut addresses = Vec::new();
        for text in &reservation.addresses {
            match reserved(text) {
                Ok(found) => addresses.extend(found.into_iter().map(|address| (address, text))),
                Err(why) => invalid(text, format!("pool {name}: {why}")),
            }
        }
        if let Some(&(_, text)) = addresses.get(MAX_ADDRESSES) {
            invalid(text, format!("pool {name}: a Service can have {MAX_ADDRESSES} addresses; reserve fewer"));
        }
        for (address, text) in addresses {
            if !AddressRange::any_contains(&listed, address) {
                invalid(text, format!("pool {name} does not contain it; reserve addresses of this pool only"));
                continue;
            }
            if let Some(by) = excluded_by(spec, &excluded, address) {
                let why = format!("pool {name} excludes it with {by}; reserve another address, or stop excluding it");
                invalid(text, why);
            }
            let other = *taken.entry(address).or_insert(&reservation.service);
            if *other != reservation.service {
                let other = crds::quote::name(other);
                let why =
                    format!("pool {name}: it is already reserved for {other}; remove one of the two reservations");
                invalid(text, why);
            }
        }
    }
}

/// The field that excludes `address` from the pool, if any.
fn excluded_by(spec: &IPAddressPoolSpec, excluded: &[AddressRange], address: IpAddr) -> Option<&'static str> {
    if AddressRange::any_contains(excluded, address) {
        return Some("exclude");
    }
    (spec.avoid_buggy_ips == Some(true) && is_buggy(address)).then_some("avoidBuggyIPs")
}

/// Finds overlaps within `claims`. The second range of each pair starts no later than the first.
pub(super) fn overlaps<'a>(claims: &[Claim<'a>]) -> Vec<(Claim<'a>, Claim<'a>)> {
    let mut sorted = claims.to_vec();
    sorted.sort_by_key(|claim| (claim.range.first(), claim.range.last()));
    let mut found = Vec::new();
    // It is enough to compare each range with the earlier range that ends last.
    let mut reach: Option<Claim<'a>> = None;
    for claim in sorted {
        found.extend(reach.filter(|before| before.range.overlaps(&claim.range)).map(|before| (claim, before)));
        if reach.is_none_or(|before| claim.range.last() > before.range.last()) {
            reach = Some(claim);
        }
    }
    found
}

/// The error message for an overlap.
pub(super) fn overlap_text(ours: &Claim<'_>, other: &Claim<'_>) -> String {
    let common = ours.range.intersection(&other.range).map(|range| range.to_string()).unwrap_or_default();
    if ours.pool == other.pool {
        return format!(
            "pool {} lists {common} twice, in {} and in {}; remove it from one of them",
            ours.pool,
            quoted(ours.text),
            quoted(other.text)
        );
    }
    format!(
        "pool {} overlaps pool {} ({}) in {common}; remove these addresses from one of them",
        ours.pool,
        other.pool,
        quoted(other.text)
    )
}
