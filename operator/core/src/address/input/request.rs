//! Parses the request of a Service: its class, pools, addresses and families.
//!
//! An annotation with lbstack's prefix takes precedence over `metallb.io/`, and that over `metallb.universe.tf/`. If
//! `spec.loadBalancerIP` is set too, it must agree with the annotation. Address lists may contain stray commas and
//! spaces.

use super::facts::{FamilyPolicy, ServiceFacts};
use crate::address::pool_name;
use crds::condition::WaitingReason;
use crds::names::{LOAD_BALANCER_CLASS, annotation};
use crds::quote::quoted;
use resolved::Family;
use std::collections::BTreeMap;
use std::net::IpAddr;

mod fallback;
mod unknown;

pub(crate) use fallback::unread_addresses;
pub(crate) use unknown::{check_spelling, unknown_annotations};

/// The maximum number of addresses that one Service can request.
pub const MAX_ADDRESSES: usize = 8;

/// The addresses that a Service requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Its families, in order. Never empty.
    pub families: Vec<Family>,
    /// Whether it needs all of its families.
    pub policy: FamilyPolicy,
    /// The requested pools, in order. The Service gets addresses from each of them.
    pub pools: Vec<String>,
    /// The requested addresses, in order.
    pub addresses: Vec<IpAddr>,
    /// Where `addresses` come from if that is another product's annotation or `spec.externalIPs`.
    pub fallback: Option<&'static str>,
}

/// Why a Service does not get what it requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The reason of the condition.
    pub reason: WaitingReason,
    /// The cause and the fix, for users.
    pub message: String,
}

impl Refusal {
    /// Creates a refusal.
    pub fn new(reason: WaitingReason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }
}

/// Whether lbstack serves this Service: it is a `LoadBalancer` with lbstack's class or the stack's. A Service without a
/// class is served if the stack sets none.
#[must_use]
pub fn is_ours(facts: &ServiceFacts, stack_class: &str) -> bool {
    facts.load_balancer && serves_class(facts.class.as_deref(), stack_class)
}

pub(crate) fn serves_class(class: Option<&str>, stack_class: &str) -> bool {
    [LOAD_BALANCER_CLASS, stack_class].contains(&class.unwrap_or_default())
}

impl Request {
    /// Parses the request of a Service.
    ///
    /// # Errors
    /// [`WaitingReason::InvalidRequest`] or [`WaitingReason::FamilyMismatch`], with the field, the value and the fix.
    pub fn of(facts: &ServiceFacts) -> Result<Self, Refusal> {
        Self::among(facts, |_| false)
    }

    /// Like [`Self::of`], for a caller that knows the pools. Only their names tell a list from a name with a comma.
    pub(crate) fn among(facts: &ServiceFacts, is_pool: impl Fn(&str) -> bool) -> Result<Self, Refusal> {
        let mut families = facts.families.clone();
        families.dedup();
        if families.is_empty() {
            families.push(Family::V4);
        }
        let request = Self {
            policy: facts.policy,
            pools: pools(&facts.annotations, is_pool)?,
            addresses: addresses(facts)?,
            families,
            fallback: None,
        };
        request.check_families()?;
        request.check_dual_stack()?;
        Ok(request)
    }

    /// Whether the request names several pools, or several addresses of one family.
    pub(crate) fn is_for_several(&self) -> bool {
        self.pools.len() > 1 || repeated_family(&self.addresses).is_some()
    }

    /// Whether the request names this pool, or none.
    pub(crate) fn allows_pool(&self, name: &str) -> bool {
        self.pools.is_empty() || self.pools.iter().any(|pool| pool == name)
    }

    fn check_families(&self) -> Result<(), Refusal> {
        for address in &self.addresses {
            let family = Family::of(*address);
            if !self.families.contains(&family) {
                let has = self.families.iter().map(|f| f.as_str()).collect::<Vec<_>>().join(" and ");
                return Err(Refusal::new(
                    WaitingReason::FamilyMismatch,
                    format!("asks for {address}, which is {family}, but spec.ipFamilies has {has} only"),
                ));
            }
        }
        Ok(())
    }

    fn check_dual_stack(&self) -> Result<(), Refusal> {
        let is_named = |family: &Family| self.addresses.iter().any(|address| Family::of(*address) == *family);
        let is_partial = !self.addresses.is_empty() && !self.families.iter().all(is_named);
        if self.policy == FamilyPolicy::RequireDualStack && is_partial {
            let addresses = show(&self.addresses);
            return Err(Refusal::new(
                WaitingReason::FamilyMismatch,
                format!(
                    "asks for {addresses} only, but ipFamilyPolicy RequireDualStack needs one address of each family"
                ),
            ));
        }
        Ok(())
    }
}

/// The addresses that a load balancer Service names in `spec.loadBalancerIP` or in an annotation, whether or not it can have them.
pub(crate) fn named_addresses(facts: &ServiceFacts) -> Vec<IpAddr> {
    if !facts.load_balancer {
        return Vec::new();
    }
    match addresses(facts) {
        Ok(own) if own.is_empty() => fallback::annotated(facts).find_map(|(_, named)| named.ok()).unwrap_or_default(),
        own => own.unwrap_or_default(),
    }
}

/// Whether a Service names `address` in a list with several of one family, or its `pool` in a list of pools.
pub(crate) fn is_one_of_several(facts: &ServiceFacts, address: IpAddr, pool: Option<&str>) -> bool {
    let foreign = fallback::annotated(facts).next().and_then(|(_, named)| named.ok());
    let mut lists = addresses(facts).ok().into_iter().chain(foreign);
    let pools = pools(&facts.annotations, |name| Some(name) == pool).unwrap_or_default();
    lists.any(|list| repeated_family(&list).is_some() && list.contains(&address))
        || (pools.len() > 1 && pools.iter().any(|name| Some(name.as_str()) == pool))
}

/// The first family of which there are several addresses.
pub(crate) fn repeated_family(addresses: &[IpAddr]) -> Option<Family> {
    let count = |family: Family| addresses.iter().filter(|address| Family::of(**address) == family).count();
    Family::ALL.into_iter().find(|family| count(*family) > 1)
}

fn pools(annotations: &Annotations, is_pool: impl Fn(&str) -> bool) -> Result<Vec<String>, Refusal> {
    let Some((key, value)) = read(annotations, annotation::ADDRESS_POOL) else { return Ok(Vec::new()) };
    let find = |written: &str| Some(pool_name::served(written).into_owned()).filter(|name| is_pool(name));
    if let Some(whole) = find(value) {
        return Ok(vec![whole]);
    }
    parse_entries(&format!("annotation {key}"), value, |name| Ok(find(name).unwrap_or_else(|| name.to_owned())))
}

fn addresses(facts: &ServiceFacts) -> Result<Vec<IpAddr>, Refusal> {
    let annotated = read(&facts.annotations, annotation::LOAD_BALANCER_IPS);
    let annotated = annotated.map_or(Ok(Vec::new()), |(key, value)| parse_list(&format!("annotation {key}"), value))?;
    let field = parse_list("spec.loadBalancerIP", facts.load_balancer_ip.as_deref().unwrap_or_default())?;
    if let Some(family) = repeated_family(&field) {
        let (all, ours) = (show(&field), annotation::LOAD_BALANCER_IPS);
        return Err(invalid(format!("spec.loadBalancerIP: {all} has several {family} addresses; list them in {ours}")));
    }
    match (annotated.is_empty(), field.is_empty()) {
        (_, true) => Ok(annotated),
        (true, false) => Ok(field),
        (false, false) if field == annotated => Ok(field),
        (false, false) => Err(invalid(format!(
            "spec.loadBalancerIP asks for {} and the annotation loadBalancerIPs for {}; remove one of them",
            show(&field),
            show(&annotated)
        ))),
    }
}

fn parse_list(place: &str, text: &str) -> Result<Vec<IpAddr>, Refusal> {
    parse_entries(place, text, |part| {
        let address =
            part.parse::<IpAddr>().map_err(|_| invalid(format!("{place}: {} is not an IP address", quoted(part))))?;
        Ok(address.to_canonical())
    })
}

/// Parses the distinct entries of a list with commas.
fn parse_entries<T: PartialEq>(
    place: &str,
    text: &str,
    parse: impl Fn(&str) -> Result<T, Refusal>,
) -> Result<Vec<T>, Refusal> {
    let mut parsed = Vec::new();
    for part in entries(text) {
        let entry = parse(part)?;
        if !parsed.contains(&entry) {
            parsed.push(entry);
        }
        if parsed.len() > MAX_ADDRESSES {
            return Err(invalid(format!(
                "{place}: {} is one entry too many; list at most {MAX_ADDRESSES}",
                quoted(part)
            )));
        }
    }
    Ok(parsed)
}

fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|part| !part.is_empty())
}

type Annotations = BTreeMap<String, String>;

/// The annotations that make up a request.
const NAMES: [&str; 3] = [annotation::ADDRESS_POOL, annotation::LOAD_BALANCER_IPS, annotation::ALLOW_SHARED_IP];

/// The key with which a Service allows sharing its address. An empty key does not count.
#[must_use]
pub fn sharing_key(annotations: &Annotations) -> Option<&str> {
    read(annotations, annotation::ALLOW_SHARED_IP).map(|(_, value)| value).filter(|key| !key.is_empty())
}

/// Whether a Service requests a specific pool.
#[must_use]
pub fn names_pool(annotations: &Annotations) -> bool {
    read(annotations, annotation::ADDRESS_POOL).is_some_and(|(_, names)| entries(names).next().is_some())
}

/// One sentence for each annotation that has different values under different prefixes.
#[must_use]
pub fn disagreements(annotations: &Annotations) -> Vec<String> {
    let reported = |ours: &str| {
        let all: Vec<_> = written(annotations, ours).collect();
        let ((key, value), rest) = all.split_first()?;
        let (other, differs) = rest.iter().find(|(_, other)| other.trim() != value.trim())?;
        let (value, differs) = (quoted(value), quoted(differs));
        Some(format!("{key}: {value} counts and {other}: {differs} does not; remove one of them"))
    };
    NAMES.into_iter().filter_map(reported).collect()
}

/// The key and value of the annotation `ours`, or of MetalLB's equivalent.
fn read<'a>(annotations: &'a Annotations, ours: &str) -> Option<(String, &'a str)> {
    written(annotations, ours).next()
}

/// The annotation `ours` under every prefix, in order of precedence.
fn written<'a>(annotations: &'a Annotations, ours: &str) -> impl Iterator<Item = (String, &'a str)> {
    let name = ours.strip_prefix(annotation::PREFIX).unwrap_or(ours);
    // Most Services have no annotations, and skipping the allocations keeps a burst of new Services fast.
    let prefixes = [annotation::PREFIX].into_iter().chain(annotation::METALLB_PREFIXES);
    let keys = prefixes.filter(|_| !annotations.is_empty()).map(move |prefix| format!("{prefix}{name}"));
    keys.filter_map(|key| {
        let value = annotations.get(&key)?;
        Some((key, value.as_str()))
    })
}

/// Whether an annotation is meant for a load balancer. Other annotations need not be kept in memory.
#[must_use]
pub fn is_request_annotation(key: &str) -> bool {
    is_read(key) || fallback::ANNOTATIONS.contains(&key) || unknown::SWITCHES.contains(&key) || unknown::is_unknown(key)
}

/// Whether `key` is one of [`NAMES`], under our prefix or one of MetalLB's.
fn is_read(key: &str) -> bool {
    let name = [annotation::PREFIX].into_iter().chain(annotation::METALLB_PREFIXES).find_map(|p| key.strip_prefix(p));
    name.is_some_and(|name| NAMES.iter().any(|ours| ours.strip_prefix(annotation::PREFIX) == Some(name)))
}

fn invalid(message: String) -> Refusal {
    Refusal::new(WaitingReason::InvalidRequest, message)
}

fn show(addresses: &[IpAddr]) -> String {
    addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
