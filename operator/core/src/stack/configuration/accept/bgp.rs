//! Validates peers, BGP advertisements, BFD profiles and community aliases, and adds them to the configuration.
//!
//! The stack and direct objects follow the same rules. A direct object whose edit is invalid stays at its last good
//! version, so that a bad commit leaves all sessions and routes as they are.

mod advertisement;
mod community;
mod peer;
mod pools;
mod scope;

use super::precedence::{Standing, by_precedence};
use super::{AcceptInput, DirectResult, StackPart};
use crate::address::input::notation;
use crate::stack::error::ErrorCollector;
use crate::stack::input::manifests::Direct;
use crate::stack::input::password::Passwords;
use crds::condition::Reason;
use crds::configuration::{Accepted, AcceptedBGPAdvertisement, AcceptedPool, Content, Origin};
use crds::{BFDProfileSpec, BGPAdvertisementSpec, BGPPeerSpec, CommunitySpec, LoadBalancerStackSpec};
use pools::Pools;
use scope::Scope;
use std::collections::BTreeSet;

pub(super) use advertisement::drop_unfit_pools;

/// Adds the stack's BGP part to `content`, which holds its pools. Returns the passwords of its peers.
pub(super) fn accept_inline(
    spec: &LoadBalancerStackSpec,
    input: &AcceptInput<'_>,
    content: &mut Content,
    errors: &mut ErrorCollector<'_>,
) -> Passwords {
    let (origin, direct) = (Origin::Stack, input.direct);
    for alias in &spec.communities {
        community::validate_alias(alias, &mut Scope::inline(errors, "communities", &alias.name));
    }
    content.communities.clone_from(&spec.communities);
    for profile in &spec.bfd_profiles {
        Scope::inline(errors, "bfdProfiles", &profile.name).check_bounds("bfdProfiles", &profile.spec);
        content.bfd_profiles.push(Accepted { name: profile.name.clone(), origin, spec: profile.spec.clone() });
    }

    let profiles = names(spec.bfd_profiles.iter().map(|p| &p.name).chain(direct.bfd_profiles.iter().map(|p| &p.name)));
    let (mut passwords, mut sessions) = (Passwords::new(), peer::Sessions::default());
    for written in &spec.bgp_peers {
        let sessions = sessions.follow(&content.bgp_peers);
        let known = peer::Known { profiles: &profiles, secrets: &direct.secrets, peers: &content.bgp_peers, sessions };
        let (spec, password) =
            peer::parse(&written.spec, &known, &mut Scope::inline(errors, "bgpPeers", &written.name));
        passwords.extend(password.map(|password| (written.name.clone(), password)));
        content.bgp_peers.push(Accepted { name: written.name.clone(), origin, spec });
    }

    if spec.bgp_advertisements.is_empty() {
        return passwords;
    }
    let peers = names(spec.bgp_peers.iter().map(|p| &p.name).chain(direct.bgp_peers.iter().map(|p| &p.name)));
    let direct_aliases = direct.communities.iter().flat_map(|object| &object.spec.communities);
    let aliases: Vec<_> = spec.communities.iter().chain(direct_aliases).cloned().collect();
    let direct_pools = direct.pools.iter().map(|pool| AcceptedPool {
        name: pool.name.clone(),
        labels: pool.labels.clone(),
        spec: notation::canonical(&pool.spec),
        ..AcceptedPool::default()
    });
    let pools: Vec<_> = content.pools.iter().cloned().chain(direct_pools).collect();
    let mut pools = Pools::new(&pools);
    for written in &spec.bgp_advertisements {
        pools.follow(&content.bgp_advertisements);
        let mut scope = Scope::inline(errors, "bgpAdvertisements", &written.name);
        let others = &content.bgp_advertisements;
        let known = advertisement::Known { pools: &pools, aliases: &aliases, peers: &peers, others };
        let spec = advertisement::parse(&written.spec, &known, &mut scope);
        advertisement::check_peers(&spec, &peers, &mut scope);
        content.bgp_advertisements.push(accepted_advertisement(&written.name, origin, spec));
    }
    passwords
}

/// Adds the direct objects to `content`, which holds all pools and the stack's BGP part.
pub(super) fn accept_direct(
    input: &AcceptInput<'_>,
    content: &mut Content,
    passwords: &mut Passwords,
) -> Vec<DirectResult> {
    let mut results = accept_aliases(input, content);
    results.extend(input.direct.bfd_profiles.iter().map(|profile| accept_profile(profile, content)));
    results.extend(accept_peers(input, content, passwords));
    keep_profiles_in_use(input.present, content);
    results.extend(accept_advertisements(input, content));
    results
}

fn accept_aliases(input: &AcceptInput<'_>, content: &mut Content) -> Vec<DirectResult> {
    // The last valid configuration does not record where an alias was defined, so only a current stack reserves names.
    let mut taken = match input.stack {
        StackPart::Wanted { spec, .. } => names(spec.communities.iter().map(|alias| &alias.name)),
        StackPart::Kept | StackPart::Gone { .. } => BTreeSet::new(),
    };
    let mut results = Vec::new();
    let standing = |object: &Direct<CommunitySpec>| {
        let is_active = |alias| input.present.communities.contains(alias);
        let aliases = &object.spec.communities;
        Standing::of(aliases.iter().any(is_active).then(|| aliases.iter().all(is_active)))
    };
    for object in by_precedence(&input.direct.communities, standing) {
        let aliases = &object.spec.communities;
        let (result, ()) = validate("Community", object, |scope| {
            for alias in aliases {
                let mut scope = scope.item("communities", &alias.name);
                community::validate_alias(alias, &mut scope);
                if taken.contains(alias.name.as_str()) {
                    let why = "the stack or another Community defines this alias too; remove it from one of them";
                    scope.conflict("name", &alias.name, Reason::DuplicateName, why);
                }
            }
        });
        if result.error.is_none() {
            taken.extend(aliases.iter().map(|alias| alias.name.as_str()));
            content.communities.retain(|kept| aliases.iter().all(|alias| alias.name != kept.name));
            content.communities.extend(aliases.iter().cloned());
        }
        results.push(result);
    }
    results
}

fn accept_profile(profile: &Direct<BFDProfileSpec>, content: &mut Content) -> DirectResult {
    let (mut result, ()) = validate("BFDProfile", profile, |scope| {
        scope.check_bounds("bfdProfiles", &profile.spec);
        check_name(&profile.name, &content.bfd_profiles, scope);
    });
    if result.error.is_none() {
        let (name, spec) = (profile.name.clone(), profile.spec.clone());
        content.bfd_profiles.push(Accepted { name, origin: Origin::Direct, spec });
    }
    if profile.spec.echo_mode == Some(true) {
        let message = "echoMode has no effect: BFD detects failures with control packets alone";
        result.warning = Some((Reason::NotYetSupported, message.to_owned()));
    }
    result
}

fn accept_peers(input: &AcceptInput<'_>, content: &mut Content, passwords: &mut Passwords) -> Vec<DirectResult> {
    let origin = Origin::Direct;
    let active = |name: &str| input.present.bgp_peers.iter().find(|peer| peer.name == name && peer.origin == origin);
    let profiles = names(content.bfd_profiles.iter().map(|profile| &profile.name));
    let (mut results, mut sessions) = (Vec::new(), peer::Sessions::default());
    let standing = |written: &Direct<BGPPeerSpec>| {
        let mut none = peer::Sessions::default();
        let alone =
            peer::Known { profiles: &profiles, secrets: &input.direct.secrets, peers: &[], sessions: none.follow(&[]) };
        let parsed = || validate("BGPPeer", written, |scope| peer::parse(&written.spec, &alone, scope).0).1;
        Standing::of(active(&written.name).map(|active| active.spec == parsed()))
    };
    for written in by_precedence(&input.direct.bgp_peers, standing) {
        let (name, sessions) = (&written.name, sessions.follow(&content.bgp_peers));
        let known =
            peer::Known { profiles: &profiles, secrets: &input.direct.secrets, peers: &content.bgp_peers, sessions };
        let (result, (spec, password)) = validate("BGPPeer", written, |scope| {
            check_name(name, known.peers, scope);
            peer::parse(&written.spec, &known, scope)
        });
        if result.error.is_none() {
            passwords.extend(password.map(|password| (name.clone(), password)));
            content.bgp_peers.push(Accepted { name: name.clone(), origin, spec });
        } else if content.bgp_peers.iter().all(|peer| peer.name != *name) {
            content.bgp_peers.extend(active(name).cloned());
        }
        results.push(result);
    }
    results
}

/// A peer that stays at its last good version keeps its BFD profile, even if that was deleted.
fn keep_profiles_in_use(present: &Content, content: &mut Content) {
    for profile in &present.bfd_profiles {
        let is_used = content.bgp_peers.iter().any(|peer| peer.spec.bfd_profile.as_ref() == Some(&profile.name));
        if is_used && content.bfd_profiles.iter().all(|other| other.name != profile.name) {
            content.bfd_profiles.push(Accepted { origin: Origin::Direct, ..profile.clone() });
        }
    }
}

fn accept_advertisements(input: &AcceptInput<'_>, content: &mut Content) -> Vec<DirectResult> {
    if input.direct.bgp_advertisements.is_empty() {
        return Vec::new();
    }
    let (origin, mut pools) = (Origin::Direct, Pools::new(&content.pools));
    let active = |name: &str| {
        let mut all = input.present.bgp_advertisements.iter();
        all.find(|adv| adv.name == name && adv.origin == origin && adv.implicit.is_none())
    };
    let peers = names(content.bgp_peers.iter().map(|peer| &peer.name));
    let mut results = Vec::new();
    let standing = |written: &Direct<BGPAdvertisementSpec>| {
        let alone = advertisement::Known { pools: &pools, aliases: &content.communities, peers: &peers, others: &[] };
        let parsed =
            || validate("BGPAdvertisement", written, |scope| advertisement::parse(&written.spec, &alone, scope)).1;
        Standing::of(active(&written.name).map(|active| written.defect.is_none() && active.spec == parsed()))
    };
    for written in by_precedence(&input.direct.bgp_advertisements, standing) {
        let (name, others) = (&written.name, &content.bgp_advertisements);
        pools.follow(others);
        let known = advertisement::Known { pools: &pools, aliases: &content.communities, peers: &peers, others };
        let (result, spec) = validate("BGPAdvertisement", written, |scope| {
            written.defect.is_none().then(|| advertisement::parse(&written.spec, &known, scope))
        });
        let Some(spec) = spec.filter(|_| result.error.is_none()) else {
            content.bgp_advertisements.extend(active(name).cloned());
            results.push(result);
            continue;
        };
        // A missing peer is reported, but the other peers get the routes.
        results.push(validate("BGPAdvertisement", written, |scope| advertisement::check_peers(&spec, &peers, scope)).0);
        content.bgp_advertisements.push(accepted_advertisement(name, origin, spec));
    }
    results
}

fn accepted_advertisement(name: &str, origin: Origin, spec: BGPAdvertisementSpec) -> AcceptedBGPAdvertisement {
    AcceptedBGPAdvertisement { name: name.to_owned(), origin, spec, ..AcceptedBGPAdvertisement::default() }
}

/// Runs `check` on a direct object. The result contains the first error.
fn validate<S, T>(
    kind: &'static str,
    written: &Direct<S>,
    check: impl FnOnce(&mut Scope<'_, '_>) -> T,
) -> (DirectResult, T) {
    let name = &written.name;
    let object = format!("{kind} {name}");
    let mut errors = ErrorCollector::of(&object);
    errors.found.extend(written.defect.clone());
    let checked = check(&mut Scope::direct(&mut errors));
    (DirectResult { kind, name: name.to_owned(), error: errors.found.into_iter().next(), warning: None }, checked)
}

fn check_name<T>(name: &str, accepted: &[Accepted<T>], scope: &mut Scope<'_, '_>) {
    if accepted.iter().any(|other| other.name == name) {
        scope.conflict(
            "",
            name,
            Reason::NameTaken,
            "the stack has an entry of this name; rename or remove one of them",
        );
    }
}

fn names<'a>(names: impl Iterator<Item = &'a String>) -> BTreeSet<&'a str> {
    names.map(String::as_str).collect()
}
