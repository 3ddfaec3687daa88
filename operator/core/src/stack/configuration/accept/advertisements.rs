//! Resolves the pools of each advertisement, and adds implicit advertisements.
//!
//! A pool without an advertisement is the most common mistake with MetalLB, so a pool of the stack gets an implicit one
//! if none selects it. A direct pool is not announced in that case, as in MetalLB; `draining.rs` makes an exception for
//! a pool that used to be in the stack.

use crate::reach::IMPLICIT_PREFIX;
use crate::stack::limits::Measure;
use crds::configuration::{AcceptedBGPAdvertisement, AcceptedL2Advertisement, AcceptedPool, Content, Origin};
use crds::ip_address_pool::Advertise;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt as _};
use std::collections::BTreeSet;

/// The name of a pool's implicit advertisement.
pub(super) fn implicit_name(pool: &str) -> String {
    format!("{IMPLICIT_PREFIX}{pool}")
}

/// Fills in, for each advertisement, the sorted names of the pools that it selects. It stops and returns false as soon as
/// those names alone exceed the ConfigMap.
#[must_use]
pub(super) fn resolve(content: &mut Content) -> bool {
    let Content { pools, l2_advertisements, bgp_advertisements, .. } = content;
    let layer2 = l2_advertisements
        .iter_mut()
        .map(|it| (&mut it.pools, &it.spec.ip_address_pools, &it.spec.ip_address_pool_selectors));
    let bgp = bgp_advertisements
        .iter_mut()
        .map(|it| (&mut it.pools, &it.spec.ip_address_pools, &it.spec.ip_address_pool_selectors));
    let mut bytes = 0;
    for (resolved, names, selectors) in layer2.chain(bgp) {
        let found = BTreeSet::from_iter(selected(pools, names, selectors).map(|position| &pools[position].name));
        *resolved = found.into_iter().cloned().collect();
        bytes += resolved.iter().map(|name| name.len() + "\"\",".len()).sum::<usize>();
        if bytes > Measure::Bytes.limit() {
            return false;
        }
    }
    true
}

/// The positions of the pools that are named or match a selector. If both lists are empty, all pools are selected.
pub(super) fn selected(
    pools: &[AcceptedPool],
    names: &[String],
    selectors: &[LabelSelector],
) -> impl Iterator<Item = usize> {
    let all = names.is_empty() && selectors.is_empty();
    let names = BTreeSet::from_iter(names);
    let selectors = Vec::from_iter(selectors.iter().filter_map(|selector| Selector::try_from(selector.clone()).ok()));
    (0..pools.len()).filter(move |position| {
        let pool = &pools[*position];
        all || names.contains(&pool.name) || selectors.iter().any(|selector| selector.matches(&pool.labels))
    })
}

/// Announces the stack's pools that no advertisement selects.
pub(super) fn add_implicit(content: &mut Content) {
    let silent: Vec<_> = content
        .pools
        .iter()
        .filter(|pool| pool.origin == Origin::Stack && pool.spec.advertise.unwrap_or_default() == Advertise::Auto)
        .filter(|pool| !is_covered(content, &pool.name))
        .map(|pool| pool.name.clone())
        .collect();
    for pool in silent {
        announce_implicitly(content, &implicit_name(&pool), &pool, |how| {
            format!("no advertisement selects pool {pool}, so it is announced {how}")
        });
    }
}

/// Announces a pool in layer 2, and also to all peers if there are any, so that adding a peer never withdraws an
/// address. The reason is part of the configuration and of its digest.
pub(super) fn announce_implicitly(content: &mut Content, name: &str, pool: &str, why: impl Fn(&str) -> String) {
    content.l2_advertisements.push(AcceptedL2Advertisement {
        name: name.to_owned(),
        implicit: Some(why("on the segment")),
        pools: vec![pool.to_owned()],
        ..AcceptedL2Advertisement::default()
    });
    if !content.bgp_peers.is_empty() {
        content.bgp_advertisements.push(AcceptedBGPAdvertisement {
            name: name.to_owned(),
            implicit: Some(why("to all peers")),
            pools: vec![pool.to_owned()],
            ..AcceptedBGPAdvertisement::default()
        });
    }
}

/// Whether an advertisement announces the pool.
pub(super) fn is_covered(content: &Content, pool: &str) -> bool {
    covering(content, pool).next().is_some()
}

/// The field `implicit` of each advertisement that announces the pool. A BGP advertisement that reaches no peer
/// announces nothing.
pub(super) fn covering<'a>(content: &'a Content, pool: &'a str) -> impl Iterator<Item = &'a Option<String>> {
    let covers = move |pools: &[String]| pools.binary_search_by(|name| name.as_str().cmp(pool)).is_ok();
    let has_peer = move |peers: &[String]| content.bgp_peers.iter().any(|peer| resolved::reaches(peers, &peer.name));
    let layer2 = content.l2_advertisements.iter().filter(move |adv| covers(&adv.pools));
    let bgp = content.bgp_advertisements.iter().filter(move |adv| covers(&adv.pools) && has_peer(&adv.spec.peers));
    layer2.map(|adv| &adv.implicit).chain(bgp.map(|adv| &adv.implicit))
}
