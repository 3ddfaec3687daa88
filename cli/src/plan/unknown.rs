//! What a plan does not know, as its output shows it.

use crds::configuration::{AcceptedPool, Content};
use operator_core::reach::compare::includes;
use operator_core::simulation::Decision;
use operator_core::stack::configuration::approval::losses::{PoolChange, pool_changes};
use serde::Serialize;

use super::announcements::content_of;
use super::outcome::{Assessment, Fix, Line};
use super::services::{is_served, waiting};
use crate::repository::desired::Desired;
use crate::repository::unread::{LoadBalancer, Unread};

/// What keeps a plan from being certain.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Unknown {
    /// The change removes addresses or announcements, and there may be Services that the plan cannot see.
    pub(super) removes: bool,
    /// In that case, what may make those Services.
    pub(super) not_read: Vec<Unread>,
    /// The changes whose effect cannot be worked out.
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
        self.not_read.sort_by_key(|unread| (unread.load_balancer, unread.service.is_none(), unread.place.clone()));
        self.not_read.dedup_by(|a, b| (&a.place, &a.object) == (&b.place, &b.object));
    }
}

/// Keeps the Services that only the new version leaves out as they were, so that they do not look deleted.
pub(super) fn keep_left_out(old: &Desired, new: &mut Desired) -> Vec<Line> {
    let mut lines = Vec::new();
    for Unread { place, object, reason, service, .. } in new.unread.iter().cloned() {
        let key = service.filter(|key| !new.services.contains_key(key));
        if let Some((key, former)) = key.and_then(|key| old.services.get_key_value(&key)) {
            new.services.insert(key.clone(), former.clone());
            lines.push(Line { place, object, reason, assessment: Assessment::Unverified(Fix::Review) });
        }
    }
    lines
}

/// The Services that keep an address which lbstack no longer manages. Another Service can now get that address, even if
/// no announcement is withdrawn because a static route leads to it.
pub(super) fn abandoned(old: &Desired, before: &Decision, after: &Decision) -> Vec<Line> {
    let was_served = |key| before.services.get(key).is_some_and(is_served);
    let left =
        after.services.iter().filter(|(key, now)| !now.addresses.is_empty() && !is_served(now) && was_served(*key));
    let line = |key| {
        let place = old.services.get(key).map(|it| it.place.clone()).or_else(|| Some(old.stack()?.document.place()))?;
        let reason = "lbstack no longer reserves its address".to_owned();
        Some(Line { place, object: format!("Service {key}"), reason, assessment: Assessment::Unverified(Fix::Review) })
    };
    left.filter_map(|(key, _)| line(key)).collect()
}

/// Marks the Services that may wait only because the repository does not show the labels of their namespace.
pub(super) fn add_unlabelled(old: &mut Desired, before: &Decision) {
    let mut allocations = content_of(before).pools.iter().filter_map(|pool| pool.spec.service_allocation.as_ref());
    let selects = allocations.any(|it| !it.namespace_selectors.is_empty());
    for key in waiting(before).filter(|key| selects && !old.namespaces.contains_key(key.namespace())) {
        let Some(service) = old.services.get(key) else { continue };
        let object = format!("Service {}", service.name());
        let unread = Unread::new(service.place.clone(), object, "the labels of its namespace are unknown");
        old.unread.push(Unread { load_balancer: LoadBalancer::Known, service: Some(key.clone()), ..unread });
    }
}

/// Whether some Service could have an address or an announcement under `old` that it does not have under `new`.
pub(super) fn removes(old: &Content, new: &Content) -> bool {
    let peers: Vec<_> = old.bgp_peers.iter().map(|peer| peer.name.as_str()).collect();
    let is_narrowed = |change: &PoolChange<'_>| {
        !change.losses(&peers).is_empty() || change.successors.iter().any(|pool| is_stricter(pool, change.pool))
    };
    pool_changes(old, new).iter().any(is_narrowed)
        || (!old.pools.is_empty() && old.load_balancer_class != new.load_balancer_class)
}

/// Whether `new` has a restriction that `old` lacks. That needs no approval, but it can keep a Service that is created
/// again from getting its address.
fn is_stricter(new: &AcceptedPool, old: &AcceptedPool) -> bool {
    let [now, before] = [new, old].map(|pool| pool.spec.service_allocation.clone().unwrap_or_default());
    (new.spec.avoid_buggy_ips == Some(true) && old.spec.avoid_buggy_ips != Some(true))
        || !includes(&now.namespaces, &before.namespaces)
        || !includes(&now.namespace_selectors, &before.namespace_selectors)
        || !includes(&now.service_selectors, &before.service_selectors)
}
