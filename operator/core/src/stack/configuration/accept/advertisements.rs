//! Resolves the pools of each advertisement, and adds implicit advertisements.
//!
//! A pool without an advertisement is the most common mistake with MetalLB, so a pool of the stack gets an implicit one
//! if none selects it. A direct pool is not announced in that case, as in MetalLB; `draining.rs` makes an exception for
//! a pool that used to be in the stack.

use crate::reach::IMPLICIT_PREFIX;
use crds::configuration::{AcceptedBGPAdvertisement, AcceptedL2Advertisement, AcceptedPool, Content, Origin};
use crds::ip_address_pool::Advertise;
use crds::selector;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use std::collections::BTreeSet;

/// The name of a pool's implicit advertisement.
pub(super) fn implicit_name(pool: &str) -> String {
    format!("{IMPLICIT_PREFIX}{pool}")
}

/// Fills in, for each advertisement, the names of the pools that it selects.
pub(super) fn resolve(content: &mut Content) {
    let Content { pools, l2_advertisements, bgp_advertisements, .. } = content;
    for advertisement in l2_advertisements {
        let spec = &advertisement.spec;
        advertisement.pools = selected(pools, &spec.ip_address_pools, &spec.ip_address_pool_selectors);
    }
    for advertisement in bgp_advertisements {
        let spec = &advertisement.spec;
        advertisement.pools = selected(pools, &spec.ip_address_pools, &spec.ip_address_pool_selectors);
    }
}

/// The names of the pools that are named or match a selector. If both lists are empty, all pools are selected.
pub(super) fn selected(pools: &[AcceptedPool], names: &[String], selectors: &[LabelSelector]) -> Vec<String> {
    let all = names.is_empty() && selectors.is_empty();
    let wanted = |pool: &AcceptedPool| {
        all || names.contains(&pool.name) || selectors.iter().any(|s| selector::matches(s, &pool.labels))
    };
    let found: BTreeSet<_> = pools.iter().filter(|pool| wanted(pool)).map(|pool| pool.name.clone()).collect();
    found.into_iter().collect()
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
    let covers = move |pools: &[String]| pools.iter().any(|name| name == pool);
    let has_peer = move |peers: &[String]| content.bgp_peers.iter().any(|peer| resolved::reaches(peers, &peer.name));
    let layer2 = content.l2_advertisements.iter().filter(move |adv| covers(&adv.pools));
    let bgp = content.bgp_advertisements.iter().filter(move |adv| covers(&adv.pools) && has_peer(&adv.spec.peers));
    layer2.map(|adv| &adv.implicit).chain(bgp.map(|adv| &adv.implicit))
}
