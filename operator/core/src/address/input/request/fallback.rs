//! Requests in the notation of other products: their address annotations, and `spec.externalIPs` as Envoy Gateway writes it.
//!
//! They count only for a Service that has no address and names none. They never move an address, so an upgrade or a stale annotation
//! cannot renumber a Service. A request that does not count is reported.
//!
//! An annotation with several addresses of one family still counts while the Service holds several, and it names one of them.
//! Otherwise the Service would lose all but the first. A Service with one address gains another only in an exchange, or if it has
//! held that address before, so that a revert works.

use super::{Family, Refusal, Request, ServiceFacts, annotation, parse_list, read, repeated_family};
use std::net::IpAddr;

/// The address annotations of kube-vip, Cilium (current and former), PureLB and Calico. The first that is set counts.
pub(super) const ANNOTATIONS: [&str; 5] = [
    "kube-vip.io/loadbalancerIPs",
    "lbipam.cilium.io/ips",
    "io.cilium/lb-ipam-ips",
    "purelb.io/addresses",
    "projectcalico.org/loadBalancerIPs",
];
const EXTERNAL_IPS: &str = "spec.externalIPs";

impl Request {
    /// Adds the requests in other notations, for a Service that has no address. `pool_of` finds the pool that offers
    /// one.
    pub(crate) fn or_fallback<'a>(
        mut self,
        facts: &ServiceFacts,
        pool_of: impl Fn(IpAddr) -> Option<&'a str>,
    ) -> Result<Self, Refusal> {
        if !self.addresses.is_empty() {
            return Ok(self);
        }
        if let Some((key, addresses)) = annotated(facts).next() {
            (self.addresses, self.fallback) = (addresses?, Some(key));
            return self.check_families().map(|()| self);
        }
        let fits = |address| pool_of(address).is_some_and(|pool| self.allows_pool(pool));
        let external = || facts.external_ips.iter().copied();
        let first_of = |family: &Family| external().find(|address| Family::of(*address) == *family && fits(*address));
        self.addresses = self.families.iter().filter_map(first_of).collect();
        self.fallback = (!self.addresses.is_empty()).then_some(EXTERNAL_IPS);
        Ok(self)
    }

    /// Adds another product's request for several addresses of one family, for a Service that holds `held`.
    /// `is_promised` tells whether an exchange is handing an address to it, or the ledger retains the address for it.
    pub(crate) fn or_foreign_list(
        mut self,
        facts: &ServiceFacts,
        held: &[IpAddr],
        is_promised: impl Fn(IpAddr) -> bool,
    ) -> Result<Self, Refusal> {
        let Some((key, named)) = annotated(facts).next() else { return Ok(self) };

        // An unreadable list is an error only if nothing else explains why the Service holds several addresses.
        let holds_several = repeated_family(held).is_some();
        let depends_on_list = holds_several && self.addresses.is_empty() && self.pools.len() < 2;
        let named = match named {
            Ok(named) => named,
            Err(refusal) if depends_on_list => return Err(refusal),
            Err(_) => return Ok(self),
        };

        // The list counts only for a Service that holds several addresses of a family, or is promised one of them.
        let names_several = repeated_family(&named).is_some();
        let is_in_use = holds_several || (names_several && named.iter().copied().any(is_promised));

        // The Service's own request wins, unless `spec.loadBalancerIP` only repeats an entry of the list. That must not
        // cost the Service the other entries.
        let has_own_list = read(&facts.annotations, annotation::LOAD_BALANCER_IPS).is_some();
        let agrees_with_list = !has_own_list && self.addresses.iter().all(|address| named.contains(address));
        let is_only_request = names_several && self.addresses.is_empty();

        if is_in_use && (agrees_with_list || is_only_request) && !replaces_family(&named, held) {
            self.addresses = named;
            self.fallback = Some(key);
        } else if names_several && depends_on_list {
            // The list is ignored, and the Service keeps what it has.
            self.addresses = held.to_vec();
            self.fallback = Some(key);
        }

        self.check_families().map(|()| self)
    }
}

/// Whether a request for `named` would replace all held addresses of a family.
fn replaces_family(named: &[IpAddr], held: &[IpAddr]) -> bool {
    named.iter().any(|wanted| {
        let mut own = held.iter().filter(|address| Family::of(**address) == Family::of(*wanted)).peekable();
        own.peek().is_some() && !own.any(|address| named.contains(address))
    })
}

/// The address annotations of other products that are set and not empty, with what they name.
pub(super) fn annotated(facts: &ServiceFacts) -> impl Iterator<Item = (&'static str, Result<Vec<IpAddr>, Refusal>)> {
    ANNOTATIONS.into_iter().filter_map(|key| {
        // Calico's value is a JSON list.
        let list = facts.annotations.get(key)?.replace(['[', ']', '"'], "");
        let named = parse_list(&format!("annotation {key}"), &list);
        (!named.as_ref().is_ok_and(Vec::is_empty)).then_some((key, named))
    })
}

/// One sentence for each place that names an address which the Service neither holds nor requests.
pub(crate) fn unread_addresses(
    facts: &ServiceFacts,
    request: &Request,
    holds: impl Fn(IpAddr) -> bool,
    is_in_pool: impl Fn(IpAddr) -> bool,
) -> Vec<String> {
    let ours = annotation::LOAD_BALANCER_IPS;
    let is_met = |address: &IpAddr| holds(*address) || request.addresses.contains(address);
    let unread = annotated(facts).filter(|(_, named)| !named.as_ref().is_ok_and(|named| named.iter().all(is_met)));
    let explain =
        |key| format!("annotation {key} is ignored because the Service has or names another address, use {ours}");
    let mut sentences: Vec<String> = unread.map(|(key, _)| explain(key)).collect();
    // If the Service has its own request, an external IP outside the pools is deliberate: a NAT address, for example.
    let names_own = request.fallback.is_none() && !request.addresses.is_empty();
    let unmet = facts.external_ips.iter().find(|address| !is_met(address) && (is_in_pool(**address) || !names_own));
    sentences.extend(unmet.map(|address| match is_in_pool(*address) {
        true => format!("{address} in {EXTERNAL_IPS} is neither allocated nor announced, request it with {ours}"),
        false => format!("{address} in {EXTERNAL_IPS} is not announced, add it to a pool and request it with {ours}"),
    }));
    sentences
}
