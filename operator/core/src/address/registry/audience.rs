//! The audience of a Service: the nodes, interfaces and routers through which the advertisements of a pool announce it.
//!
//! An announcement is for an address, so it reveals all holders. Services may therefore share only if they have the same
//! audience. Holders that came together under an earlier release or another controller stay, and get a warning.

use super::Registry;
use super::records::Record;
use crate::address::ServiceKey;
use crate::address::status::allocation::Risk;
use crds::announcement::AnnouncementReason;
use crds::configuration::{AcceptedBGPAdvertisement, AcceptedL2Advertisement, Content};
use crds::ip_address_pool::Advertise;
use crds::resolve;
use crds::sharing::{selection_in, terms_with};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use resolved::{Labels, Selection, Selector, any_matches, reaches};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// Where a Service is announced. It is empty for a hidden Service.
pub(crate) type Audience = BTreeSet<Outlet>;

/// A way by which an advertisement reaches clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Outlet {
    place: Place,
    /// One of its node selectors, as JSON; `None` for all nodes. Other nodes can be on other networks.
    nodes: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    /// The interface that leads to the address.
    DefaultInterface,
    Interface(String),
    InterfacePattern(String),
    /// A peer, and the communities by which it decides who gets the route from it.
    Peer(String, Arc<BTreeSet<String>>),
}

/// The advertisements of a configuration, those of layer 2 first.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Audiences {
    advertisements: Vec<Advertisement>,
    /// The positions of the advertisements of each pool.
    by_pool: BTreeMap<String, Vec<usize>>,
}

#[derive(Debug, PartialEq, Eq)]
struct Advertisement {
    services: Vec<Selector>,
    places: Vec<Place>,
    /// See [`Outlet::nodes`].
    nodes: Vec<Option<String>>,
}

impl Advertisement {
    fn new(services: &[LabelSelector], nodes: &[LabelSelector], places: Vec<Place>) -> Self {
        // The operator has validated the selectors.
        let services = services.iter().filter_map(|selector| resolve::selector(selector).ok()).collect();
        let text = |selector: &LabelSelector| {
            (*selector != LabelSelector::default()).then(|| serde_json::json!(selector).to_string())
        };
        let mut nodes = Vec::from_iter(nodes.iter().map(text));
        nodes.extend(nodes.is_empty().then_some(None));
        Self { services, places, nodes }
    }

    fn outlets(&self) -> impl Iterator<Item = Outlet> {
        let from = |nodes: &Option<String>, place: &Place| Outlet { place: place.clone(), nodes: nodes.clone() };
        self.nodes.iter().flat_map(move |nodes| self.places.iter().map(move |place| from(nodes, place)))
    }
}

impl Audiences {
    pub(crate) fn read(content: &Content) -> Self {
        let mut audiences = Self::default();
        for AcceptedL2Advertisement { pools, spec, .. } in &content.l2_advertisements {
            let names = spec.interfaces.iter().cloned().map(Place::Interface);
            let patterns = spec.interface_patterns.iter().cloned().map(Place::InterfacePattern);
            let mut places = Vec::from_iter(names.chain(patterns));
            places.extend(places.is_empty().then_some(Place::DefaultInterface));
            audiences.add(pools, Advertisement::new(&spec.service_selectors, &spec.node_selectors, places));
        }
        for AcceptedBGPAdvertisement { pools, spec, .. } in &content.bgp_advertisements {
            let communities = Arc::new(BTreeSet::from_iter(spec.communities.iter().cloned()));
            let peers = content.bgp_peers.iter().filter(|peer| reaches(&spec.peers, &peer.name));
            let places = peers.map(|peer| Place::Peer(peer.name.clone(), Arc::clone(&communities))).collect();
            audiences.add(pools, Advertisement::new(&spec.service_selectors, &spec.node_selectors, places));
        }
        for pool in content.pools.iter().filter(|pool| pool.spec.advertise == Some(Advertise::None)) {
            audiences.by_pool.remove(&pool.name);
        }
        audiences
    }

    fn add(&mut self, pools: &[String], advertisement: Advertisement) {
        for pool in pools {
            self.by_pool.entry(pool.clone()).or_default().push(self.advertisements.len());
        }
        self.advertisements.push(advertisement);
    }

    fn of_pool(&self, pool: &str) -> impl Iterator<Item = &Advertisement> {
        self.by_pool.get(pool).into_iter().flatten().map(|position| &self.advertisements[*position])
    }

    /// Whether the Services of a pool can have different audiences.
    pub(crate) fn is_selective(&self, pool: &str) -> bool {
        self.of_pool(pool).any(|advertisement| !advertisement.services.is_empty())
    }

    /// Whether any Service of a pool can get a route.
    pub(crate) fn has_router(&self, pool: &str) -> bool {
        self.of_pool(pool).flat_map(|it| &it.places).any(|place| matches!(place, Place::Peer(..)))
    }

    /// The audience that a Service with these labels has in a pool.
    pub(crate) fn of(&self, pool: &str, labels: &Labels) -> Audience {
        let selecting = self.of_pool(pool).filter(|advertisement| any_matches(&advertisement.services, labels));
        let mut audience = Audience::from_iter(selecting.flat_map(Advertisement::outlets));
        let from_all_nodes =
            BTreeSet::from_iter(audience.iter().filter(|it| it.nodes.is_none()).map(|it| it.place.clone()));
        audience.retain(|outlet| outlet.nodes.is_none() || !from_all_nodes.contains(&outlet.place));
        audience
    }

    pub(crate) fn selection(&self, labels: &BTreeMap<String, String>) -> Selection {
        Selection::of(self.advertisements.iter().map(|it| &it.services[..]), &parsed(labels))
    }
}

impl Registry {
    /// The audience of a Service on an address. All Services have the same on a node's own, which needs no announcement.
    pub(crate) fn audience(&self, key: &ServiceKey, address: IpAddr) -> Audience {
        let pool = self.pool_of(address).filter(|_| self.addresses.node_address(address).is_none());
        let found = pool.zip(self.records.get(key));
        found.map(|(pool, record)| self.audiences.of(pool, &parsed(&record.facts.labels))).unwrap_or_default()
    }

    /// Whether the audiences of two Services keep them from sharing an address.
    pub(super) fn differ_in_audience(&self, key: &ServiceKey, other: &ServiceKey, address: IpAddr) -> bool {
        self.is_selective(address)
            && self.audience(key, address) != self.audience(other, address)
            && !self.is_exempt(key, other, address)
    }

    fn is_selective(&self, address: IpAddr) -> bool {
        self.pool_of(address).is_some_and(|pool| self.audiences.is_selective(pool))
    }

    /// Whether two Services show an address in their statuses, without this rule having let them share it.
    fn is_exempt(&self, key: &ServiceKey, other: &ServiceKey, address: IpAddr) -> bool {
        let (Some(one), Some(other)) = (self.records.get(key), self.records.get(other)) else { return false };
        let statuses = [&one.facts.status, &other.facts.status];
        statuses.iter().all(|status| status.addresses.contains(&address))
            && statuses.iter().any(|status| status.allocated_message.as_deref().and_then(selection_in).is_none())
    }

    /// The partners of a holder that stay although they have another audience, each with that audience.
    fn exempt_partners(&self, key: &ServiceKey, address: IpAddr) -> Vec<(&ServiceKey, Audience)> {
        let holders = self.addresses.holders_of(address);
        if holders.len() < 2 || !self.is_selective(address) {
            return Vec::new();
        }
        let own = self.audience(key, address);
        let exempt =
            holders.iter().filter(|it| self.records.is_assigned(it, address) && self.is_exempt(key, it, address));
        exempt.map(|partner| (partner, self.audience(partner, address))).filter(|(_, theirs)| *theirs != own).collect()
    }

    /// The sharing terms to store. They lack the selection for as long as the Service needs its exemption.
    pub(crate) fn terms(&self, holder: &Record) -> Option<String> {
        let key = &holder.facts.key;
        let digest = self.sharing.digest(key)?;
        if holder.assigned().any(|address| !self.exempt_partners(key, address).is_empty()) {
            return Some(digest);
        }
        Some(terms_with(&digest, self.audiences.selection(&holder.facts.labels)))
    }

    /// The risk of a holder that an exempt partner reveals.
    pub(super) fn exposure(&self, key: &ServiceKey, address: IpAddr) -> Option<Risk> {
        let partners = self.exempt_partners(key, address);
        let (partner, _) = partners.iter().find(|(_, theirs)| !theirs.is_subset(&self.audience(key, address)))?;
        let message = format!("{address} is announced for {partner} where no advertisement selects {key}");
        Some(Risk { reason: AnnouncementReason::HiddenServiceShared, message })
    }
}

fn parsed(labels: &BTreeMap<String, String>) -> Labels {
    labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect()
}
