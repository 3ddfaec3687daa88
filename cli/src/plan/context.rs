//! What the simulation has seen of two versions of a cluster, and which of their fields it reads.

use std::collections::BTreeSet;

use crds::speaker::MemberInterface;
use gitops::Object;
use operator_core::address::{ServiceFacts, ServiceKey};
use operator_core::cluster::Node;

use super::roles::Role;
use super::values::is_within;
use crate::repository::desired::Desired;
use crate::repository::services::inferred::ServiceSource;
use crate::repository::services::{Service, blocks, manifest};

/// The fields that the simulation reads, besides the request of a Service.
const INPUTS: [(Role, &str, &str); 6] = [
    (Role::Configuration, "", "metadata.labels metadata.annotations.lbstack spec data stringData type"),
    (Role::Container, "", "metadata.labels"),
    (Role::Service, "", "metadata.labels"),
    (Role::Service, "spec.", "externalIPs externalTrafficPolicy ports selector"),
    (Role::OwnRelease, "spec.", "values.stack"),
    (
        Role::Stack,
        "spec.",
        "suspend onRemoval drainFor loadBalancerClass pools l2Advertisements bgpPeers bgpAdvertisements bfdProfiles \
         communities valuesFrom requireApproval approved apiServer",
    ),
];

/// One version of an object.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    pub(super) object: &'a Object,
    /// Set if a chart or a controller makes Services from the object.
    pub(super) source: Option<&'a ServiceSource>,
    /// The role that the object has by itself.
    pub(super) own_role: Role,
    /// The role that includes what depends on the object.
    pub(super) role: Role,
}

pub(super) struct Context<'a> {
    pub(super) old: &'a Desired,
    pub(super) new: &'a Desired,
    /// The cluster's `LoadBalancer` Services, if they are known.
    pub(super) live: Option<&'a [ServiceFacts]>,
    /// The live Services that were matched to inferred ones.
    pub(super) matched: &'a BTreeSet<ServiceKey>,
    /// The Services that get no address under the old version; `None` if nothing was simulated.
    pub(super) waiting: Option<BTreeSet<&'a ServiceKey>>,
    /// Each Node with the interfaces that its speaker has reported. Empty if the nodes are unknown.
    pub(super) nodes: &'a [(Node, Option<Vec<MemberInterface>>)],
}

impl Context<'_> {
    /// Whether a field of an object goes into the simulation.
    pub(super) fn reads(&self, role: Role, sides: [Side<'_>; 2], field: &str) -> bool {
        let is_listed = |(_, prefix, names): &(Role, &str, &str)| {
            field.strip_prefix(prefix).is_some_and(|rest| names.split(' ').any(|name| is_within(rest, name)))
        };
        INPUTS.iter().filter(|input| input.0 == role).any(is_listed)
            || (role == Role::Service && manifest::affects_address(field))
            || (matches!(role, Role::Release | Role::Controlled) && self.reads_inferred(sides, field))
    }

    /// Whether the simulation had all Services of a source in the old version. An inferred Service that got no address
    /// there may have one in the cluster, since its labels and ports are unknown.
    pub(super) fn has_all_services_of(&self, Side { object, source, .. }: Side<'_>) -> bool {
        let (Some(waiting), Some(source)) = (&self.waiting, source) else { return false };
        let is_unmatched = |live: &ServiceFacts| source.owner.owns(live) && !self.matched.contains(&live.key);
        let mut services = inferred_from(self.old, object).peekable();
        services.peek().is_some()
            && services.all(|service| !waiting.contains(&service.facts.key))
            && !self.live.unwrap_or_default().iter().any(is_unmatched)
    }

    /// Whether a field belongs to an inferred Service whose change the simulation sees.
    fn reads_inferred(&self, [old, new]: [Side<'_>; 2], field: &str) -> bool {
        let field = field.strip_prefix("spec.values.").unwrap_or(field);
        let is_seen = |service: &Service| {
            let (key, block) = (&service.facts.key, service.origin().map_or("", |origin| &origin.field));
            let is_inside = field.strip_prefix(block).is_some_and(|rest| block.is_empty() || rest.starts_with('.'));
            match self.old.services.get(key).zip(self.new.services.get(key)) {
                Some((old, new)) => is_inside && old.facts != new.facts && blocks::is_request(field),
                // Many charts rename their only Service when they get a second one, so only a removal is seen.
                None => is_inside && !block.is_empty() && self.old.services.contains_key(key),
            }
        };
        self.has_all_services_of(old)
            && inferred_from(self.old, old.object).chain(inferred_from(self.new, new.object)).any(is_seen)
    }
}

/// The Services that were inferred from an object.
pub(super) fn inferred_from<'a>(version: &'a Desired, source: &Object) -> impl Iterator<Item = &'a Service> {
    let title = source.document.qualified_title();
    version.services.values().filter(move |it| it.origin().is_some_and(|origin| origin.object == title))
}
