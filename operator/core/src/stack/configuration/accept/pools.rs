//! Validates pools, and finds overlaps between them.

use crate::address::input::notation::{self, RangeError};
use crate::address::input::request::MAX_ADDRESSES;
use crate::address::{AddressRange, is_buggy};
use crate::stack::error::ErrorCollector;
use crds::IPAddressPoolSpec;
use crds::condition::Reason;
use std::net::IpAddr;

/// A range with the pool and the text that it came from.
#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub(super) range: AddressRange,
    pub(super) pool: String,
    pub(super) text: String,
}

/// Validates one pool and returns its ranges. `field` is the path of its spec.
pub(super) fn validate(
    name: &str,
    spec: &IPAddressPoolSpec,
    field: &str,
    errors: &mut ErrorCollector<'_>,
) -> Vec<Claim> {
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
pub(super) fn claims(name: &str, spec: &IPAddressPoolSpec) -> Vec<Claim> {
    spec.addresses.iter().flat_map(|text| claims_of_entry(name, text).unwrap_or_default()).collect()
}

fn claims_of_entry(pool: &str, text: &str) -> Result<Vec<Claim>, RangeError> {
    let claim = |range| Claim { range, pool: pool.to_owned(), text: text.to_owned() };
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
    claims: &[Claim],
    errors: &mut ErrorCollector<'_>,
) {
    let mut taken: Vec<(IpAddr, &str)> = Vec::new();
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
            if !claims.iter().any(|claim| claim.range.contains(address)) {
                invalid(text, format!("pool {name} does not contain it; reserve addresses of this pool only"));
                continue;
            }
            if let Some(by) = excluded_by(spec, address) {
                let why = format!("pool {name} excludes it with {by}; reserve another address, or stop excluding it");
                invalid(text, why);
            }
            if let Some((_, other)) = taken.iter().find(|(a, service)| *a == address && *service != reservation.service)
            {
                let why =
                    format!("pool {name}: it is already reserved for {other}; remove one of the two reservations");
                invalid(text, why);
            }
            taken.push((address, &reservation.service));
        }
    }
}

/// The field that excludes `address` from the pool, if any.
fn excluded_by(spec: &IPAddressPoolSpec, address: IpAddr) -> Option<&'static str> {
    let mut excluded = spec.exclude.iter().flat_map(|text| notation::ranges(text).unwrap_or_default());
    if excluded.any(|range| range.contains(address)) {
        return Some("exclude");
    }
    (spec.avoid_buggy_ips == Some(true) && is_buggy(address)).then_some("avoidBuggyIPs")
}

/// Finds overlaps within `claims`, and between `claims` and `others`. The first range of each pair is from `claims`.
pub(super) fn overlaps<'a>(claims: &'a [Claim], others: &'a [Claim]) -> Vec<(&'a Claim, &'a Claim)> {
    let mut all: Vec<(&Claim, bool)> =
        claims.iter().map(|c| (c, true)).chain(others.iter().map(|c| (c, false))).collect();
    all.sort_by_key(|(claim, _)| (claim.range.first(), claim.range.last()));
    let mut found = Vec::new();
    // It is enough to compare each range with the earlier range that ends last.
    let mut reach: Option<(&Claim, bool)> = None;
    for (claim, ours) in all {
        if let Some((before, before_ours)) = reach
            && before.range.overlaps(&claim.range)
            && (ours || before_ours)
        {
            found.push(if ours { (claim, before) } else { (before, claim) });
        }
        if reach.is_none_or(|(before, _)| claim.range.last() > before.range.last()) {
            reach = Some((claim, ours));
        }
    }
    found
}

/// The error message for an overlap.
pub(super) fn overlap_text(ours: &Claim, other: &Claim) -> String {
    let common = ours.range.intersection(&other.range).map(|range| range.to_string()).unwrap_or_default();
    if ours.pool == other.pool {
        return format!(
            "pool {} lists {common} twice, in {:?} and in {:?}; remove it from one of them",
            ours.pool, ours.text, other.text
        );
    }
    format!(
        "pool {} overlaps pool {} ({:?}) in {common}; remove these addresses from one of them",
        ours.pool, other.pool, other.text
    )
}
