//! Keeps removed pools and ranges in the configuration while Services hold their addresses.
//!
//! These draining ranges stay under the name of their pool, with copies of the advertisements that selected it, so the
//! addresses are announced as before until the last holder releases them.

use super::advertisements::{announce_implicitly, implicit_name, is_covered};
use super::{AcceptInput, pool};
use crate::address::ServiceKey;
use crate::reach::Ranges;
use crds::configuration::{AcceptedPool, Content, Origin};
use crds::ip_address_pool::Advertise;
use crds::stack::OnRemoval;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

type Holders = BTreeMap<IpAddr, Vec<ServiceKey>>;

/// Adds the held addresses that `content` no longer offers as draining ranges. This includes addresses whose pool is no
/// longer in the active configuration, because the stack was deleted for longer than the grace period.
pub(super) fn keep(input: &AcceptInput<'_>, content: &mut Content) {
    keep_announcing(input, content);
    // With `Release`, nothing drains.
    if content.on_removal == OnRemoval::Release {
        return;
    }
    if input.holdings.by_address.is_empty() && input.holdings.forgotten.is_empty() {
        return;
    }
    let offered: Vec<_> = content.pools.iter().map(Ranges::of).collect();
    let is_offered = |address: &IpAddr| offered.iter().any(|ranges| ranges.offers(*address));
    let mut left: BTreeMap<&str, BTreeSet<IpAddr>> = BTreeMap::new();
    for former in &input.present.pools {
        let ranges = Ranges::of(former);
        let held = ranges.held(&input.holdings.by_address).filter(|address| !is_offered(address));
        left.entry(&former.name).or_default().extend(held);
    }
    for (address, pool) in input.holdings.forgotten.iter().filter(|(address, _)| !is_offered(address)) {
        left.entry(pool).or_default().insert(*address);
    }
    for (name, left) in left.into_iter().filter(|(_, left)| !left.is_empty()) {
        add(input.present, name, left.iter().map(IpAddr::to_string).collect(), content);
    }
}

/// Turning `allowNodeAddresses` off removes the node addresses from a pool. This lists the held ones, so that the
/// allocator and the speakers know them. It does so with `Release` too, until the allocator has released them.
pub(super) fn keep_node_addresses(held: &BTreeSet<IpAddr>, content: &mut Content) {
    if held.is_empty() {
        return;
    }
    for pool in content.pools.iter_mut().filter(|pool| pool.spec.allow_node_addresses != Some(true)) {
        let ranges = Ranges::of(pool);
        for address in held.iter().filter(|address| ranges.offers(**address) || ranges.drains(**address)) {
            pool.draining.extend((!ranges.drains(*address)).then(|| address.to_string()));
            pool.draining_node_addresses.push(address.to_string());
        }
    }
}

/// Keeps announcing a pool that moved from the stack to a direct object, while Services hold its addresses. A direct
/// pool gets no implicit advertisement, so the move would otherwise withdraw them.
fn keep_announcing(input: &AcceptInput<'_>, content: &mut Content) {
    let present = input.present;
    // The copies of a direct pool that only drained end when it returns, because git then says how it is announced.
    let was_announced = |name: &str| {
        pool(present, name).is_some_and(|former| {
            former.origin == Origin::Stack || (!former.spec.addresses.is_empty() && has_copies(present, name))
        })
    };
    let taken = content.pools.iter().filter(|pool| {
        pool.origin == Origin::Direct
            && pool.spec.advertise != Some(Advertise::None)
            && !is_covered(content, &pool.name)
            && has_holders(pool, &input.holdings.by_address)
            && was_announced(&pool.name)
    });
    for name in taken.map(|pool| pool.name.clone()).collect::<Vec<_>>() {
        carry_advertisements(present, &name, content);
    }
}

fn has_copies(present: &Content, pool: &str) -> bool {
    let why = Some(why_kept(pool));
    present.l2_advertisements.iter().any(|adv| adv.implicit == why)
        || present.bgp_advertisements.iter().any(|adv| adv.implicit == why)
}

/// Whether Services hold any address that `present` offers and `wanted` does not.
pub(super) fn removes_held_addresses(present: &Content, wanted: &Content, holders: &Holders) -> bool {
    let offered: Vec<_> = wanted.pools.iter().map(Ranges::of).collect();
    present.pools.iter().map(Ranges::of).any(|ranges| {
        let mut held = ranges.held(holders).filter(|address| ranges.offers(*address));
        held.any(|address| offered.iter().all(|ranges| !ranges.offers(address)))
    })
}

/// Whether Services hold any address of the pool.
pub(super) fn has_holders(pool: &AcceptedPool, holders: &Holders) -> bool {
    Ranges::of(pool).held(holders).next().is_some()
}

fn add(present: &Content, name: &str, left: Vec<String>, content: &mut Content) {
    let former = pool(present, name);
    match content.pools.iter_mut().find(|pool| pool.name == name) {
        Some(pool) => pool.draining = left,
        None => {
            let mut pool = former.cloned().unwrap_or_default();
            (pool.spec.addresses, pool.spec.exclude, pool.spec.reservations) = Default::default();
            pool.below_start.clear();
            pool.clear_draining();
            content.pools.push(AcceptedPool { name: name.to_owned(), draining: left, ..pool });
        }
    }
    let silenced = pool(content, name).is_some_and(|p| p.spec.advertise == Some(Advertise::None));
    if silenced || is_covered(content, name) {
        return;
    }
    // A copy would announce the whole pool. While that offers addresses, the removal of its advertisements is meant.
    let is_offering = pool(content, name).is_some_and(|pool| !pool.spec.addresses.is_empty());
    match former {
        Some(_) if is_offering && !has_copies(present, name) => {}
        Some(_) => carry_advertisements(present, name, content),
        // Its advertisements were lost with the pool, so it gets an implicit one.
        None => announce_implicitly(content, &copy_name(&implicit_name(name), name), name, |_| why_kept(name)),
    }
}

fn carry_advertisements(present: &Content, name: &str, content: &mut Content) {
    let covers = |pools: &[String]| pools.iter().any(|pool| pool == name);
    let copy_of = |advertisement: &str| (copy_name(advertisement, name), Some(why_kept(name)), vec![name.to_owned()]);
    for mut kept in present.l2_advertisements.iter().filter(|adv| covers(&adv.pools)).cloned() {
        (kept.name, kept.implicit, kept.pools) = copy_of(&kept.name);
        content.l2_advertisements.push(kept);
    }
    // A BGP advertisement that still selects the pool must not be copied again in every reconciliation.
    if content.bgp_advertisements.iter().any(|adv| covers(&adv.pools)) {
        return;
    }
    for mut kept in present.bgp_advertisements.iter().filter(|adv| covers(&adv.pools)).cloned() {
        (kept.name, kept.implicit, kept.pools) = copy_of(&kept.name);
        content.bgp_advertisements.push(kept);
    }
}

/// Stored format: [`has_copies`] recognizes the advertisements of earlier reconciliations and releases by this text.
fn why_kept(pool: &str) -> String {
    format!("kept while Services hold addresses of pool {pool}")
}

/// The name of a copied advertisement. Copying it again gives the same name. The suffix is a stored format.
fn copy_name(advertisement: &str, pool: &str) -> String {
    let suffix = format!("-remains-{pool}");
    if advertisement.ends_with(&suffix) { advertisement.to_owned() } else { format!("{advertisement}{suffix}") }
}
