//! Finds what a change of the configuration can withdraw, without knowing the Nodes or the Services.
//!
//! The comparison errs on the side of a loss: an edited selector counts as a narrower one.

use std::collections::{BTreeMap, BTreeSet};

use crds::configuration::{SpeakerPlacement, SpeakerSettings};
use crds::speaker::Protocol;
use resolved::{Family, PeerAsn, PeerConfig, Selector};

use super::{Advertisement, Path, Peer, Reach, Way};

/// The ways that addresses of one family can lose when they pass from a pool of the old configuration to one of the new.
#[must_use]
pub fn lost_ways<'a>(
    (old, old_pool): (&Reach<'a>, &str),
    (new, new_pool): (&Reach<'a>, &str),
    family: Family,
) -> BTreeSet<Way<'a>> {
    let mut remaining: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for path in new.advertisements_of(new_pool).flat_map(|it| new.paths(it, family)) {
        remaining.entry(path.way()).or_default().push(path);
    }
    let before: Vec<_> = old.advertisements_of(old_pool).flat_map(|it| old.paths(it, family)).collect();
    // A layer-2 path without interfaces makes a node ignore those that other paths name. The node then answers only where
    // the address is on-link, or else on its default route, and that may be another segment.
    let is_new = |now: &Path<'_, 'a>| !before.iter().any(|path| path.way() == Way::Layer2 && covers(*path, *now));
    let drops_names =
        remaining.get(&Way::Layer2).into_iter().flatten().any(|it| it.interfaces().is_any() && is_new(it));
    // Only one matching interface answers, so any further name or pattern can take its place.
    let displaces_matches = remaining.get(&Way::Layer2).into_iter().flatten().any(is_new);
    let is_lost = |path: &Path<'_, 'a>| {
        (drops_names && !path.interfaces().is_any())
            || (displaces_matches && path.interfaces().patterns().next().is_some())
            || !remaining.get(&path.way()).into_iter().flatten().any(|now| covers(*now, *path))
    };
    before.iter().copied().filter(is_lost).map(Path::way).collect()
}

/// Whether a path has all the Services, nodes and interfaces of another one on the same way.
fn covers(wider: Path<'_, '_>, narrower: Path<'_, '_>) -> bool {
    let mut nodes = wider.node_selectors().into_iter().zip(narrower.node_selectors());
    includes(&wider.advertisement.services, &narrower.advertisement.services)
        && nodes.all(|(wider, narrower)| includes(wider, narrower))
        && wider.interfaces().includes(narrower.interfaces())
}

/// Whether a change drops a list by which an advertisement left something out, or sends a pool with an implicit
/// advertisement to a first router that has advertisements of its own.
#[must_use]
pub fn may_widen(old: &Reach<'_>, new: &Reach<'_>) -> bool {
    let drops_limit = |earlier: &Advertisement<'_>, later: &Advertisement<'_>| {
        (later.selects_all_pools() && !earlier.selects_all_pools())
            || (later.listed_peers().is_empty() && !earlier.listed_peers().is_empty())
            || drops_requirement(&earlier.services, &later.services)
            || (earlier.protocol() == Protocol::Bgp && drops_requirement(&earlier.nodes, &later.nodes))
    };
    let drops_list =
        |earlier: &Advertisement<'_>| new.namesake(earlier).is_some_and(|later| drops_limit(earlier, later));
    let has_routed = |is_default: bool| new.of_protocol(Protocol::Bgp).any(|it| it.is_default() == is_default);
    old.advertisements.iter().any(drops_list) || (old.peers.is_empty() && has_routed(true) && has_routed(false))
}

/// Whether a list of selectors is gone, or one of them has only lost lines.
pub(crate) fn drops_requirement(earlier: &[Selector], later: &[Selector]) -> bool {
    let is_part_of = |part: &Selector, whole: &Selector| {
        part.requirements.len() < whole.requirements.len()
            && part.requirements.iter().all(|it| whole.requirements.contains(it))
    };
    let mut added = later.iter().filter(|selector| !earlier.contains(selector));
    (later.is_empty() && !earlier.is_empty()) || added.any(|part| earlier.iter().any(|whole| is_part_of(part, whole)))
}

/// Whether every session with a peer survives a change, or returns without a change on the router.
#[must_use]
pub fn keeps_sessions(old: &Peer<'_>, new: &Peer<'_>) -> bool {
    includes(&new.resolved.node_selectors, &old.resolved.node_selectors) && is_accepted_by_router(old, new)
}

/// Whether a session with a peer survives an edit, or returns without a change on the router.
#[must_use]
pub fn is_accepted_by_router(old: &Peer<'_>, new: &Peer<'_>) -> bool {
    let (old, new) = (&old.resolved, &new.resolved);
    new.needs_password == old.needs_password && reconnects(&old.config, &new.config)
}

/// Whether a router that accepted a session with the `old` settings accepts one with the `new` settings.
fn reconnects(old: &PeerConfig, new: &PeerConfig) -> bool {
    // No `..`: a new field does not compile until it is listed here.
    let PeerConfig {
        local_asn,
        peer_asn,
        // `has_same_endpoints` compares these.
        target: _,
        port: _,
        source_address: _,
        vrf: _,
        // These decide the TTLs.
        multihop: _,
        ttl_security: _,
        // A router in strict mode waits for BFD.
        bfd,
        bfd_strict,
        // The two ends negotiate these, or only one end uses them. `lost_family` covers `dual_stack`.
        name: _,
        router_id: _,
        hold_time: _,
        first_hold_time: _,
        keepalive_time: _,
        connect_time: _,
        bfd_multihop: _,
        graceful_restart: _,
        dual_stack: _,
        // A configuration holds no passwords.
        password: _,
    } = new;
    let accepts_router = match peer_asn {
        PeerAsn::Exactly(_) if !old.is_internal() => *peer_asn == old.peer_asn,
        PeerAsn::Exactly(_) | PeerAsn::Internal | PeerAsn::External => new.is_internal() == old.is_internal(),
    };
    let waits_for_bfd = old.bfd_strict && old.bfd.is_some();
    new.has_same_endpoints(old)
        && *local_asn == old.local_asn
        && accepts_router
        && new.ttl() >= old.ttl()
        && new.minimum_ttl() <= old.minimum_ttl()
        && (!waits_for_bfd || (*bfd_strict && bfd.is_some()))
}

/// The address family that the sessions with a peer no longer carry.
#[must_use]
pub fn lost_family(old: &Peer<'_>, new: &Peer<'_>) -> Option<Family> {
    Family::ALL.into_iter().find(|family| old.resolved.config.offers(*family) && !new.resolved.config.offers(*family))
}

/// Whether the speakers still announce from every node and interface that they did.
#[must_use]
pub fn keeps_interfaces_and_nodes(old: &SpeakerSettings, new: &SpeakerSettings) -> bool {
    (new.ignore_exclude_label || !old.ignore_exclude_label)
        && new.exclude_interfaces.iter().all(|pattern| old.exclude_interfaces.contains(pattern))
}

/// Whether every node that ran a speaker still does.
#[must_use]
pub fn keeps_speakers(old: &SpeakerPlacement, new: &SpeakerPlacement) -> bool {
    new.node_selector.iter().all(|(key, value)| old.node_selector.get(key) == Some(value))
        && (old.avoids_control_plane || !new.avoids_control_plane)
        && includes(&new.node_affinity, &old.node_affinity)
        && old.tolerations.iter().all(|toleration| new.tolerations.contains(toleration))
}

/// Whether a list of alternatives selects all that another does. An empty list selects everything.
#[must_use]
pub fn includes<T: PartialEq>(wider: &[T], narrower: &[T]) -> bool {
    wider.is_empty() || (!narrower.is_empty() && narrower.iter().all(|item| wider.contains(item)))
}
