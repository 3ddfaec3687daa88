//! Decides whether a plan knows enough to call a change safe.

use std::collections::BTreeSet;
use std::path::Path;

use crds::configuration::{AcceptedPool, Content};
use operator_core::address::{ServiceFacts, ServiceKey};
use operator_core::stack::configuration::approval::losses::{PoolChange, includes, pool_changes};
use serde::Serialize;

use crate::desired::Desired;
use crate::repository::Unread;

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
