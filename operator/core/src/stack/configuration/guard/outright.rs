//! The withdrawals that a commit states outright, which the guard leaves to `requireApproval`.
//!
//! Such a commit deletes the address or its pool, sets `advertise: None`, deletes a peer or an advertisement, or takes a
//! pool or a peer out of an advertisement's list. A commit that puts another path in the place of the removed one means
//! to keep the address announced, so a rename hides no mistake.

use crate::reach::{Advertisement, Loss, Path, Peer, Reach};
use crds::ip_address_pool::Advertise;
use crds::speaker::Protocol;
use resolved::Family;
use std::net::IpAddr;

/// Whether the commit states the end of all paths that led to a subnet or router.
pub(super) fn is_stated(old: &Reach<'_>, new: &Reach<'_>, address: IpAddr, loss: &Loss<'_>) -> bool {
    let announced = new.pool(address).filter(|pool| pool.spec.advertise != Some(Advertise::None));
    let Some((before, after)) = old.pool(address).zip(announced) else { return true };
    let (protocol, paths) = (loss.protocol, &loss.paths);
    // Layer 2 only stands in for a BGP advertisement that has no peer. The return of the peer is a repair.
    let stands_in = paths.iter().all(|path| path.peer.is_none() && path.advertisement.implicit.is_some())
        && old.of_protocol(Protocol::Bgp).any(|it| it.implicit.is_none() && it.has_pool(&before.name));
    if stands_in && !new.of_protocol(protocol).any(|it| it.has_pool(&after.name)) {
        return true;
    }
    let replaces = |now: &Advertisement<'_>| match old.namesake(now) {
        Some(was) if was.has_pool(&before.name) => {
            let family = Family::of(address);
            let is_new = |path: Path<'_, '_>| old.paths(was, family).all(|it| it.way() != path.way());
            now.has_pool(&after.name) && new.paths(now, family).any(is_new)
        }
        Some(_) => now.has_pool(&after.name),
        None => {
            let is_renamed = paths.iter().any(|path| now.pools.iter().all(|it| path.advertisement.pools.contains(it)));
            now.implicit.is_none() && (is_renamed || now.has_pool(&after.name))
        }
    };
    // A replacement needs no check if it works. Nor does that of a deleted peer while other routers have the address,
    // because the node of the new peer may not have joined yet.
    let deletes_peers = paths.iter().all(|path| path.peer.is_some_and(|peer| deletes(old, new, peer)));
    let changes_router = loss.gains_router || (deletes_peers && !loss.remaining.is_empty());
    paths.iter().all(|path| removes(old, new, *path, [&before.name, &after.name]))
        && (changes_router || !new.of_protocol(protocol).any(replaces))
}

/// Whether the peer is gone, and no new peer has its router.
pub(super) fn deletes(old: &Reach<'_>, new: &Reach<'_>, peer: &Peer<'_>) -> bool {
    !new.successors(peer).any(|it| it.name() == peer.name() || old.peer(it.name()).is_none())
}

fn removes(
    old: &Reach<'_>,
    new: &Reach<'_>,
    Path { advertisement: was, peer }: Path<'_, '_>,
    [pool, successor]: [&str; 2],
) -> bool {
    if peer.is_some_and(|peer| deletes(old, new, peer)) {
        return true;
    }
    // An implicit advertisement takes the pool over, so something else in the commit withdraws the address.
    if new.of_protocol(was.protocol()).any(|it| it.implicit.is_some() && it.has_pool(successor)) {
        return false;
    }
    // No commit names an implicit advertisement.
    let Some(now) = new.namesake(was) else { return was.implicit.is_none() };
    // A renamed pool leaves the list, but its addresses do not leave the advertisement.
    (!now.has_pool(successor) && takes_out(pool, [was.listed_pools, now.listed_pools], |name| now.has_pool(name)))
        || peer.is_some_and(|peer| {
            takes_out(peer.name(), [was.listed_peers(), now.listed_peers()], |name| new.peer(name).is_some())
        })
}

/// Whether a list loses `name`. If it gains a name that does not exist, that is a typo instead.
fn takes_out(name: &str, [old, new]: [&[String]; 2], exists: impl Fn(&str) -> bool) -> bool {
    old.iter().any(|it| it == name)
        && !new.is_empty()
        && new.iter().all(|it| it != name && (old.contains(it) || exists(it)))
}
