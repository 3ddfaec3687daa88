//! Decides which Services may share an address, and finds the shared addresses that a Service can join.
//!
//! Two Services may share if they have the same `allow-shared-ip` key and no port in common. Both must also use
//! `externalTrafficPolicy: Cluster`, or both `Local` with the same selector, because otherwise a node could have
//! endpoints for only one of them. No Service can join an address whose holders conflict with each other.
//!
//! A digest of these sharing terms is stored in the Service's status, so that a new leader can see which Services were
//! edited while no operator was leading. An index by port keeps the search for a joinable address fast.

use crate::address::ServiceKey;
use crate::address::input::facts::{ServiceFacts, ServicePort};
use crate::address::input::request;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The maximum number of indexed ports per address and per group. A Service can have any number of ports, so the
/// remaining ones are compared one by one.
const INDEXED: (usize, usize) = (16, 64);

/// Identifies the Services that may share: they have the same key and the same backends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    sharing_key: String,
    /// `None`: `externalTrafficPolicy: Cluster`, where any node serves any Service.
    local_selector: Option<BTreeMap<String, String>>,
}

/// The sharing terms of a Service, or the combined terms of all holders of an address.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Terms {
    group: Group,
    ports: BTreeSet<ServicePort>,
}

/// The addresses of one group.
#[derive(Clone, Debug, Default)]
struct GroupAddresses {
    all: BTreeSet<IpAddr>,
    /// For each indexed port, the addresses on which it may be free.
    open: BTreeMap<ServicePort, BTreeSet<IpAddr>>,
}

/// Why two Services may not share an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Clash {
    /// One of them has no sharing key.
    #[error("both need the annotation allow-shared-ip to share it")]
    NoKey,
    /// Their sharing keys differ.
    #[error("their allow-shared-ip keys differ")]
    OtherKey,
    /// Their `externalTrafficPolicy` differs, or both are `Local` and their selectors differ.
    #[error("to share it both must be externalTrafficPolicy Cluster, or Local with the same selector")]
    Backends,
    /// Both have this port.
    #[error("both have port {0}")]
    Port(ServicePort),
    /// See [`super::audience`].
    #[error(
        "sharing it would announce one of them where the advertisements' serviceSelectors hide it, so both need labels \
         that the same advertisements select"
    )]
    Audience,
}

/// The sharing terms of all Services, and the addresses that can be joined.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sharing {
    terms: BTreeMap<ServiceKey, Terms>,
    combined: BTreeMap<IpAddr, Terms>,
    groups: BTreeMap<Group, GroupAddresses>,
}

impl Sharing {
    /// Records the current sharing terms of a Service. Returns whether they changed.
    pub(crate) fn learn(&mut self, facts: &ServiceFacts) -> bool {
        let terms = Terms::of(facts);
        if self.terms.get(&facts.key) == terms.as_ref() {
            return false;
        }
        match terms {
            Some(terms) => self.terms.insert(facts.key.clone(), terms),
            None => self.terms.remove(&facts.key),
        };
        true
    }

    /// The digest of a Service's sharing terms, in 8 hexadecimal digits, or `None` if it does not allow sharing.
    pub(crate) fn digest(&self, service: &ServiceKey) -> Option<String> {
        let Terms { group, ports } = self.terms.get(service)?;
        let policy = if group.local_selector.is_some() { "Local" } else { "Cluster" };
        let selector = group.local_selector.iter().flatten().flat_map(|(key, value)| [key.as_str(), value]);
        let mut hasher = Sha256::new();
        for text in [group.sharing_key.as_str(), policy].into_iter().chain(selector) {
            hasher.update(text);
            // A zero byte cannot occur in any of the texts.
            hasher.update([0]);
        }
        ports.iter().for_each(|port| hasher.update(port.to_string()));
        Some(hasher.finalize().iter().take(4).map(|byte| format!("{byte:02x}")).collect())
    }

    /// Whether no Service allows sharing and no shared address remains.
    pub(crate) fn is_unused(&self) -> bool {
        self.terms.is_empty() && self.combined.is_empty()
    }

    /// Removes a deleted Service.
    pub(crate) fn forget(&mut self, service: &ServiceKey) {
        self.terms.remove(service);
    }

    /// Updates the index after the holders of `address` or their terms changed.
    pub(crate) fn index_shared(&mut self, address: IpAddr, holders: &[ServiceKey]) {
        let wanted = self.combined_terms(holders);
        if self.combined.get(&address) == wanted.as_ref() {
            return;
        }
        if let Some(former) = self.combined.remove(&address) {
            self.clear(address, &former);
        }
        if let Some(combined_terms) = wanted {
            self.groups.entry(combined_terms.group.clone()).or_default().add(address, &combined_terms.ports);
            self.combined.insert(address, combined_terms);
        }
    }

    /// The addresses from `first` to `last` that a Service can join, lowest first.
    pub(crate) fn joinable(
        &self,
        service: &ServiceKey,
        first: IpAddr,
        last: IpAddr,
    ) -> impl Iterator<Item = IpAddr> + '_ {
        let found = self.terms.get(service).and_then(|terms| Some((terms, self.groups.get(&terms.group)?)));
        found.into_iter().flat_map(move |(terms, addresses)| {
            let is_free = |address: &IpAddr| {
                self.combined.get(address).is_some_and(|combined_terms| combined_terms.ports.is_disjoint(&terms.ports))
            };
            addresses.free_for(&terms.ports, first, last).filter(is_free)
        })
    }

    /// Checks whether two Services may share an address.
    pub(crate) fn may_share(&self, service: &ServiceKey, other: &ServiceKey) -> Result<(), Clash> {
        let (Some(own), Some(others)) = (self.terms.get(service), self.terms.get(other)) else {
            return Err(Clash::NoKey);
        };
        if own.group.sharing_key != others.group.sharing_key {
            return Err(Clash::OtherKey);
        }
        if own.group != others.group {
            return Err(Clash::Backends);
        }
        own.ports.intersection(&others.ports).next().map_or(Ok(()), |port| Err(Clash::Port(*port)))
    }

    fn combined_terms(&self, holders: &[ServiceKey]) -> Option<Terms> {
        let (first, rest) = holders.split_first()?;
        let mut combined_terms = self.terms.get(first)?.clone();
        for holder in rest {
            let terms = self.terms.get(holder).filter(|terms| terms.group == combined_terms.group)?;
            combined_terms.ports.extend(&terms.ports);
        }
        Some(combined_terms)
    }

    fn clear(&mut self, address: IpAddr, former: &Terms) {
        if let Some(addresses) = self.groups.get_mut(&former.group) {
            addresses.remove(address, &former.ports);
            if addresses.all.is_empty() {
                self.groups.remove(&former.group);
            }
        }
    }
}

impl Terms {
    fn of(facts: &ServiceFacts) -> Option<Self> {
        let sharing_key = request::sharing_key(&facts.annotations)?.to_owned();
        let local_selector = facts.local.then(|| facts.selector.clone());
        Some(Self { group: Group { sharing_key, local_selector }, ports: facts.ports.clone() })
    }
}

impl GroupAddresses {
    fn add(&mut self, address: IpAddr, ports: &BTreeSet<ServicePort>) {
        let ports: BTreeSet<&ServicePort> = ports.iter().take(INDEXED.0).collect();
        for port in &ports {
            // The port was not indexed yet, so it may be free on all other addresses.
            if self.open.len() < INDEXED.1 {
                self.open.entry(**port).or_insert_with(|| self.all.clone());
            }
        }
        self.all.insert(address);
        for (port, open) in &mut self.open {
            if !ports.contains(port) {
                open.insert(address);
            }
        }
    }

    fn remove(&mut self, address: IpAddr, ports: &BTreeSet<ServicePort>) {
        self.all.remove(&address);
        self.open.values_mut().for_each(|open| _ = open.remove(&address));
        for port in ports.iter().take(INDEXED.0) {
            // The port is free on every address again.
            if self.open.get(port).is_some_and(|open| open.len() == self.all.len()) {
                self.open.remove(port);
            }
        }
    }

    fn free_for<'a>(
        &'a self,
        ports: &'a BTreeSet<ServicePort>,
        first: IpAddr,
        last: IpAddr,
    ) -> impl Iterator<Item = IpAddr> + 'a {
        let constraints: Vec<_> = ports.iter().filter_map(|port| self.open.get(port)).collect();
        let fewest = constraints.iter().copied().min_by_key(|open| open.len()).unwrap_or(&self.all);
        let candidates = fewest.range(first..=last).copied();
        candidates.filter(move |address| constraints.iter().all(|open| open.contains(address)))
    }
}

#[cfg(test)]
mod tests;
