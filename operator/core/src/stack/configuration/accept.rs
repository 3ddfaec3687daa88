//! Validates the stack and the direct objects together, and produces the content of the accepted configuration.
//!
//! A direct object is one that a user created as a separate resource. The stack is accepted as a whole: after any
//! error, its last valid version stays active. Each direct object is accepted on its own. If two conflict, the one
//! that has changed is invalid. Removed addresses that Services still hold stay in the configuration as
//! draining ranges.
//!
//! The result does not depend on the order of the input.

use crate::address::{Holdings, ServiceKey};
use crate::stack::error::{ErrorCollector, ValidationError};
use crate::stack::input::manifests::DirectObjects;
use crate::stack::input::password::Passwords;
use crds::LoadBalancerStackSpec;
use crds::condition::Reason;
use crds::configuration::{AcceptedPool, Content, Origin};
use crds::stack::OnRemoval;
use std::collections::BTreeMap;
use std::net::IpAddr;

mod advertisements;
mod api_server;
mod bgp;
mod direct;
mod draining;
mod inline;
mod pools;
mod precedence;
mod size;

pub(super) use size::largest_field;

/// The stack's contribution to the configuration.
#[derive(Clone, Copy, Debug)]
pub enum StackPart<'a> {
    /// The stack exists and its values were merged.
    Wanted {
        /// Its kind and name, for messages.
        object: &'a str,
        /// The merged spec.
        spec: &'a LoadBalancerStackSpec,
    },
    /// Keep the stack's active part, because the stack could not be merged or was deleted.
    Kept,
    /// There is no stack.
    Gone {
        /// The class to serve. Empty selects the Services without a class.
        load_balancer_class: &'a str,
    },
}

/// The input of [`accept`].
#[derive(Clone, Copy, Debug)]
pub struct AcceptInput<'a> {
    /// The stack.
    pub stack: StackPart<'a>,
    /// The operator's namespace.
    pub namespace: &'a str,
    /// The direct objects.
    pub direct: &'a DirectObjects,
    /// The active configuration.
    pub present: &'a Content,
    /// The addresses that Services hold, and those of hosts.
    pub holdings: &'a Holdings,
}

/// The result of [`accept`].
#[derive(Clone, Debug, Default)]
pub struct Accepted {
    /// The configuration to activate. It is valid, and its references are resolved, unless it exceeds its ConfigMap.
    pub content: Content,
    /// The errors of the stack. If there are any, `content` contains the stack's last valid version.
    pub errors: Vec<ValidationError>,
    /// One result per direct object, sorted by kind and name.
    pub direct: Vec<DirectResult>,
    /// The passwords of the peers that were accepted as written, by peer name. A peer that stays at its last good
    /// version has no entry and keeps the password that it has.
    pub passwords: Passwords,
}

/// The validation result of a direct object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectResult {
    /// Its kind.
    pub kind: &'static str,
    /// Its name.
    pub name: String,
    /// Why the object, or its latest change, is not active.
    pub error: Option<ValidationError>,
    /// A problem that does not keep the object from being active.
    pub warning: Option<(Reason, String)>,
}

/// Validates the stack and the direct objects together.
#[must_use]
pub fn accept(input: &AcceptInput<'_>) -> Accepted {
    let mut passwords = Passwords::new();
    let written = AcceptInput { present: &api_server::without_pool(input.present), ..*input };
    let (excess, direct) = size::admit(&written);
    let stack = if excess.is_some() { StackPart::Kept } else { input.stack };
    let written = &AcceptInput { stack, direct: &direct, ..written };
    let (mut content, mut errors) = stack_part(written, &mut passwords);
    errors.extend(excess);
    let mut results = direct::accept(written, &mut content);
    results.extend(bgp::accept_direct(written, &mut content, &mut passwords));
    api_server::add_pool(&mut content);
    if !advertisements::resolve(&mut content) {
        return Accepted { content, errors, direct: results, passwords };
    }
    bgp::drop_unfit_pools(&mut content);
    api_server::choose_advertisements(&mut content);
    advertisements::add_implicit(&mut content);
    draining::keep(input, &mut content);
    draining::keep_node_addresses(&input.holdings.node_addresses, &mut content);
    direct::validate_references(&direct, &content, &mut results);
    direct::warn_if_unadvertised(&content, &mut results);
    sort(&mut content);
    results.sort_by(|a, b| (a.kind, &a.name).cmp(&(b.kind, &b.name)));
    Accepted { content, errors, direct: results, passwords }
}

fn stack_part(input: &AcceptInput<'_>, passwords: &mut Passwords) -> (Content, Vec<ValidationError>) {
    match input.stack {
        StackPart::Gone { load_balancer_class } => {
            // The deleted stack's `onDeletion` still applies when the last direct object is deleted.
            let on_deletion = input.present.on_deletion;
            let load_balancer_class = load_balancer_class.to_owned();
            (Content { load_balancer_class, on_deletion, ..Content::default() }, Vec::new())
        }
        StackPart::Kept => (last_good(input.present), Vec::new()),
        StackPart::Wanted { object, spec } => {
            let mut errors = ErrorCollector::of(object);
            // Other errors would repeat an invalid name, which can have any length.
            inline::validate_spelling(spec, &mut errors);
            if !errors.found.is_empty() {
                return (last_good(input.present), errors.found);
            }
            inline::validate(spec, input, &mut errors);
            let mut content = inline::content(spec);
            content.api_server = api_server::accept(spec, input, &mut errors);
            let collected = bgp::accept_inline(spec, input, &mut content, &mut errors);
            if !errors.found.is_empty() {
                return (last_good(input.present), errors.found);
            }
            *passwords = collected;
            (content, Vec::new())
        }
    }
}

/// The stack's part of the active configuration, without the implicit advertisements and draining ranges, which are
/// computed again.
fn last_good(present: &Content) -> Content {
    let mut content = present.clone();
    content.pools.retain(|pool| pool.origin == Origin::Stack && !pool.spec.addresses.is_empty());
    content.pools.iter_mut().for_each(AcceptedPool::clear_draining);
    content.l2_advertisements.retain(|adv| adv.origin == Origin::Stack && adv.implicit.is_none());
    content.bgp_advertisements.retain(|adv| adv.origin == Origin::Stack && adv.implicit.is_none());
    content.bgp_peers.retain(|peer| peer.origin == Origin::Stack);
    content.bfd_profiles.retain(|profile| profile.origin == Origin::Stack);
    content
}

/// Whether activating `wanted` would take addresses from Services or renumber them.
#[must_use]
pub fn takes_from_holders(present: &Content, wanted: &Content, holders: &BTreeMap<IpAddr, Vec<ServiceKey>>) -> bool {
    wanted.on_removal != OnRemoval::Drain && draining::removes_held_addresses(present, wanted, holders)
}

/// The digest of a configuration without its draining ranges, which change whenever a Service releases an address,
/// and without the speakers' placement, which 0.3.0 does not record.
#[must_use]
pub fn digest_of_offered(content: &Content) -> String {
    super::active::digest(&Content { speaker_placement: None, ..without_draining(content) })
}

/// Whether two configurations offer the same pools, whatever drains in them.
pub(crate) fn has_same_pools(one: &Content, other: &Content) -> bool {
    let [one, other] = [one, other].map(|content| {
        content.pools.iter().filter(|pool| !pool.spec.addresses.is_empty()).map(|pool| (&pool.name, &pool.spec))
    });
    one.eq(other)
}

fn without_draining(content: &Content) -> Content {
    // The revision of the passwords and the creation times of MetalLB's objects do not follow from the manifests either.
    let mut offered = Content { password_revision: 0, metallb: None, ..content.clone() };
    offered.pools.retain(|pool| !pool.spec.addresses.is_empty());
    offered.pools.iter_mut().for_each(AcceptedPool::clear_draining);
    // Contents with the same digest must compare as equal, or an approval's ID would depend on host bits.
    offered.pools.iter_mut().for_each(|pool| pool.below_start.clear());
    offered
}

/// The configuration that the same manifests give in a cluster without Services and Nodes: it has no draining ranges,
/// no advertisements that are kept for them, and no node addresses in MetalLB's pools.
pub(super) fn without_holders(active: &Content) -> Content {
    let mut content = without_draining(active);
    for pool in content.pools.iter_mut().filter(|pool| active.metallb_source("IPAddressPool", &pool.name).is_some()) {
        pool.spec.allow_node_addresses = None;
    }
    content.l2_advertisements.retain(|adv| adv.implicit.is_none());
    content.bgp_advertisements.retain(|adv| adv.implicit.is_none());
    advertisements::add_implicit(&mut content);
    api_server::forget_namespace(&mut content);
    sort(&mut content);
    content
}

fn sort(content: &mut Content) {
    content.pools.sort_by(|a, b| a.name.cmp(&b.name));
    content.l2_advertisements.sort_by(|a, b| (&a.name, a.origin).cmp(&(&b.name, b.origin)));
    content.bgp_advertisements.sort_by(|a, b| (&a.name, a.origin).cmp(&(&b.name, b.origin)));
    content.bgp_peers.sort_by(|a, b| (&a.name, a.origin).cmp(&(&b.name, b.origin)));
    content.bfd_profiles.sort_by(|a, b| (&a.name, a.origin).cmp(&(&b.name, b.origin)));
    content.communities.sort_by(|a, b| (&a.name, &a.value).cmp(&(&b.name, &b.value)));
    // Aliases have no origin, so `last_good` also keeps those of direct objects, which were just added again.
    content.communities.dedup();
}

/// Finds a pool by name.
fn pool<'a>(content: &'a Content, name: &str) -> Option<&'a AcceptedPool> {
    content.pools.iter().find(|pool| pool.name == name)
}

#[cfg(test)]
mod tests;
