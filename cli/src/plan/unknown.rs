//! Decides whether a plan knows enough to call a change safe.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::Advertise;
use operator_core::address::{AddressRange, ServiceFacts, ServiceKey};
use serde::Serialize;
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::repository::Unread;
use crate::repository::kinds::items;

/// Lists of an advertisement or of `serviceAllocation` that select everything when they are empty.
const FILTERS: [&str; 6] =
    ["serviceSelectors", "nodeSelectors", "interfaces", "peers", "namespaces", "namespaceSelectors"];

/// What keeps a plan from being certain.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Unknown {
    /// The change removes addresses or announcements, and there may be Services that the plan cannot see.
    pub(super) removes: bool,
    /// In that case, what may make those Services.
    pub(super) not_read: Vec<Unread>,
    /// What makes a `LoadBalancer` Service and changes with an effect that cannot be worked out.
    pub(super) edited: Vec<Unread>,
}

impl Unknown {
    pub(super) fn is_empty(&self) -> bool {
        !self.removes && self.edited.is_empty()
    }

    /// Records a removal that was planned with the Services of the repository. If it has none, they are elsewhere.
    pub(super) fn add_removal(&mut self, old: &Desired) {
        self.removes = !old.unread.is_empty() || !old.services.values().any(|service| service.facts.load_balancer);
        self.not_read.clone_from(&old.unread);
        self.not_read.sort_by_key(|unread| {
            (unread.is_unapplied, unread.service.is_none(), !unread.makes_load_balancer, unread.place.clone())
        });
        self.not_read.dedup_by(|a, b| (&a.place, &a.object) == (&b.place, &b.object));
    }

    /// Records the unread parts that change. `matched` are the `live` Services whose change was worked out.
    pub(super) fn add_edits(
        &mut self,
        (old, new): (&Desired, &Desired),
        live: Option<&[ServiceFacts]>,
        matched: &BTreeSet<ServiceKey>,
    ) {
        let (is_offline, live) = (live.is_none(), live.unwrap_or_default());
        // A Service that nothing applied is new if the change applies it, and of no interest if the cluster lacks it.
        let may_exist = |unread: &&Unread| {
            let Some(key) = unread.service.as_ref().filter(|_| unread.is_unapplied) else { return true };
            let is_live = live.iter().any(|facts| facts.key.name() == key.name() || unread.owner.owns(facts));
            is_live || (is_offline && !new.services.keys().any(|other| other.name() == key.name()))
        };
        for former in old.unread.iter().filter(may_exist) {
            let owned: Vec<_> = live.iter().filter(|facts| facts.load_balancer && former.owner.owns(facts)).collect();
            let has_others = owned.iter().any(|facts| !matched.contains(&facts.key));
            let successors: Vec<_> = new.unread.iter().filter(|unread| unread.object == former.object).collect();
            let is_same =
                |it: &&Unread| it.shape == former.shape && (!has_others || it.service_values == former.service_values);
            // The list of Services shows the removal of an object whose Services were all inferred.
            let is_inferred =
                || old.services.values().any(|it| it.origin.as_ref().is_some_and(|it| it.object == former.object));
            let is_shown = successors.is_empty() && !has_others && is_inferred();
            if (former.makes_load_balancer || !owned.is_empty()) && !successors.iter().any(is_same) && !is_shown {
                let file = |unread: &Unread| Path::new(&*unread.place.file).file_name().map(ToOwned::to_owned);
                self.edited.push(successors.into_iter().find(|it| file(it) == file(former)).unwrap_or(former).clone());
            }
        }
        // The speakers belong to the stack's CRD, so they go if that is pruned with the operator.
        if let Some(place) = old.installations.first().filter(|_| new.installations.is_empty() && new.stack().is_some())
        {
            self.edited.push(Unread::new(place.clone(), "lbstack's operator", "is removed, while the stack stays"));
        }
    }

    /// Keeps the Services that only the new version leaves out as they were, so that they do not look deleted.
    pub(super) fn keep_left_out(&mut self, old: &Desired, new: &mut Desired) {
        for unread in &new.unread {
            let key = unread.service.as_ref().filter(|key| !new.services.contains_key(key));
            if let Some((key, former)) = key.and_then(|key| old.services.get_key_value(key)) {
                new.services.insert(key.clone(), former.clone());
                self.edited.push(unread.clone());
            }
        }
    }
}

/// Whether some Service could have an address or an announcement under `old` that it does not have under `new`.
pub(super) fn removes(old: &Content, new: &Content) -> bool {
    // Between two neighbouring boundaries, all addresses are treated alike.
    let pools = old.pools.iter().chain(&new.pools);
    let ranges = pools.flat_map(|pool| ranges(&pool.spec.addresses).chain(ranges(&pool.spec.exclude)));
    let boundaries: BTreeSet<_> =
        ranges.flat_map(|range| [Some(range.first()), after(range.last())]).flatten().collect();
    let (old_offers, new_offers) = (Offers::new(old), Offers::new(new));
    let is_narrowed = |address: &IpAddr| match (old_offers.pool_of(*address), new_offers.pool_of(*address)) {
        (None, _) => false,
        (Some(_), None) => true,
        (Some(former), Some(pool)) => {
            let kept = advertisements(new, pool);
            let is_kept =
                |(protocol, spec): &(&str, Value)| kept.iter().any(|it| it.0 == *protocol && includes(&it.1, spec));
            (pool.spec.avoid_buggy_ips == Some(true) && former.spec.avoid_buggy_ips != Some(true))
                || (former.spec.allow_node_addresses == Some(true) && pool.spec.allow_node_addresses != Some(true))
                || !includes(&json!(pool.spec.service_allocation), &json!(former.spec.service_allocation))
                || !advertisements(old, former).iter().all(is_kept)
        }
    };
    boundaries.iter().any(is_narrowed) || (!old.pools.is_empty() && old.load_balancer_class != new.load_balancer_class)
}

/// The pools of a configuration, each with its ranges and exclusions.
struct Offers<'a>(Vec<(&'a AcceptedPool, [Vec<AddressRange>; 2])>);

impl<'a> Offers<'a> {
    fn new(content: &'a Content) -> Self {
        let parsed =
            |pool: &AcceptedPool| [&pool.spec.addresses, &pool.spec.exclude].map(|list| ranges(list).collect());
        Self(content.pools.iter().map(|pool| (pool, parsed(pool))).collect())
    }

    fn pool_of(&self, address: IpAddr) -> Option<&'a AcceptedPool> {
        let has = |ranges: &[AddressRange]| ranges.iter().any(|range| range.contains(address));
        self.0.iter().find(|(_, [offered, excluded])| has(offered) && !has(excluded)).map(|(pool, _)| *pool)
    }
}

fn ranges(texts: &[String]) -> impl Iterator<Item = AddressRange> {
    texts.iter().filter_map(|text| crds::resolve::range(text).ok())
}

fn after(address: IpAddr) -> Option<IpAddr> {
    match address {
        IpAddr::V4(address) => address.to_bits().checked_add(1).map(|bits| Ipv4Addr::from_bits(bits).into()),
        IpAddr::V6(address) => address.to_bits().checked_add(1).map(|bits| Ipv6Addr::from_bits(bits).into()),
    }
}

/// The protocol and the spec of each advertisement of a pool.
fn advertisements(content: &Content, pool: &AcceptedPool) -> Vec<(&'static str, Value)> {
    let selects = |pools: &[String]| pool.spec.advertise != Some(Advertise::None) && pools.contains(&pool.name);
    let layer2 = content.l2_advertisements.iter().filter(|it| selects(&it.pools)).map(|it| ("layer 2", json!(it.spec)));
    layer2
        .chain(content.bgp_advertisements.iter().filter(|it| selects(&it.pools)).map(|it| ("BGP", json!(it.spec))))
        .collect()
}

/// Whether the filters of `new` certainly select everything that those of `old` do.
fn includes(new: &Value, old: &Value) -> bool {
    FILTERS.iter().all(|filter| {
        let [new, old] = [new, old].map(|spec| items(&spec[filter]).collect::<Vec<_>>());
        new.is_empty() || (!old.is_empty() && old.iter().all(|item| new.contains(item)))
    })
}
