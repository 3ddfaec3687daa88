//! Computes the desired status of a Service and the patch that applies the difference.
//!
//! The patch is a strategic merge of the status subresource. Conditions merge by `type`, so those of other controllers
//! stay. The address list is atomic, and `null` clears it regardless of who wrote it; server-side apply could remove
//! only our own entries. The patch carries the `resourceVersion` of the decision, so any change in between rejects it.

use super::record::ObservedService;
use crate::address::input::view::ObservedStatus;
use crate::address::status::allocation::{self, Unused};
use crate::address::status::announced::AnnouncedCondition;
use crate::address::status::reachable::DesiredReachability;
use crate::address::{Allocation, ServiceKey};
use crds::announcement::AnnouncementReason;
use crds::condition::{ConditionType, condition, get, set};
use crds::names::field_manager;
use crds::tentative::Tentative;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Map, Value, json};
use std::net::IpAddr;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DesiredStatus {
    /// `None` leaves the addresses as they are.
    pub(crate) addresses: Option<Vec<IpAddr>>,
    pub(crate) allocated: Desired,
    pub(crate) announced: Desired,
    pub(crate) reachable: Desired,
}

/// The desired state of one condition.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Desired {
    /// Leave the condition as it is.
    Leave,
    Absent,
    Is(Condition),
}

/// The difference between the desired and the observed status.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// The new addresses, if they change.
    pub addresses: Option<Vec<IpAddr>>,
    /// The conditions to add or update.
    pub set: Vec<Condition>,
    /// The conditions to remove.
    pub removed: Vec<ConditionType>,
}

impl DesiredStatus {
    /// Derives the status from the allocator's decision, its tentative addresses and the latest announcement.
    pub(crate) fn of(
        allocation: &Allocation,
        tentative: &[Tentative],
        announced: Option<&AnnouncedCondition>,
        observed: &ObservedStatus,
    ) -> Self {
        let addresses = allocation.addresses();
        let allocated = match allocation.condition().map(|condition| condition.with_tentative(tentative)) {
            Some(it) => Desired::Is(condition(ConditionType::ServiceAllocated, it.allocated, it.reason, it.message)),
            None if *allocation == Allocation::LeaveAlone => Desired::Leave,
            None => Desired::Absent,
        };
        let reported = announced.map_or(Desired::Leave, |it| {
            Desired::Is(condition(ConditionType::ServiceAnnounced, it.announced, &it.reason, &it.message))
        });
        let announced = match &addresses {
            None if *allocation == Allocation::LeaveAlone => reported,
            None => Desired::Absent,
            Some(addresses) if addresses.is_empty() => Desired::Absent,
            // The existing condition describes the previous addresses.
            Some(addresses) if *addresses != observed.addresses => match observed.announced {
                Some(_) => Desired::Is(not_yet(addresses)),
                None => Desired::Leave,
            },
            Some(_) => reported,
        };
        let is_obsolete =
            announced == Desired::Absent || addresses.as_ref().is_some_and(|new| *new != observed.addresses);
        Self { addresses, allocated, announced, reachable: if is_obsolete { Desired::Absent } else { Desired::Leave } }
    }

    /// Stores that these addresses have had no client.
    pub(crate) fn with_unused(mut self, addresses: impl Iterator<Item = IpAddr>) -> Self {
        if let Desired::Is(allocated) = &mut self.allocated {
            allocation::store(&mut allocated.message, addresses.map(Unused));
        }
        self
    }

    /// Adds the result of the probes, unless the Service is about to lose the addresses that they tried.
    pub(crate) fn with_reachability(self, desired: &DesiredReachability) -> Self {
        let reachable = match (&self.reachable, desired) {
            (Desired::Absent, _) | (_, DesiredReachability::Absent) => Desired::Absent,
            (_, DesiredReachability::Is(reachability)) => Desired::Is(reachability.condition()),
            (_, DesiredReachability::Undecided | DesiredReachability::KeptUntil(..)) => Desired::Leave,
        };
        Self { reachable, ..self }
    }

    /// Returns the difference to `observed`, or `None` if there is none.
    pub(crate) fn change(&self, observed: &ObservedStatus, now: Timestamp) -> Option<Change> {
        // An entry is normalized only when we first adopt it. Otherwise the operator would fight forever with a
        // controller that keeps changing it, for example its `ipMode`.
        let is_adopted =
            observed.exact || observed.allocated.as_ref().is_some_and(|condition| condition.status == "True");
        let rewrite = |desired: &&Vec<IpAddr>| **desired != observed.addresses || !is_adopted;
        let mut change = Change {
            addresses: self.addresses.as_ref().filter(rewrite).cloned(),
            set: Vec::new(),
            removed: Vec::new(),
        };
        // The condition's time orders the holders of a shared address, so it starts again only if no address stays.
        let is_new = |address: &IpAddr| !observed.addresses.contains(address);
        let replaces_all = change.addresses.as_ref().is_some_and(|new| !new.is_empty() && new.iter().all(is_new));
        let is_restored = observed.addresses.is_empty();
        let allocated = if replaces_all && !is_restored { None } else { observed.allocated.as_ref() };
        change.condition(ConditionType::ServiceAllocated, &self.allocated, allocated, now);
        change.condition(ConditionType::ServiceAnnounced, &self.announced, observed.announced.as_ref(), now);
        change.condition(ConditionType::ServiceReachable, &self.reachable, observed.reachable.as_ref(), now);
        let empty = change.addresses.is_none() && change.set.is_empty() && change.removed.is_empty();
        (!empty).then_some(change)
    }
}

fn not_yet(addresses: &[IpAddr]) -> Condition {
    let addresses = addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(", ");
    let message = format!("{addresses}: no speaker has answered for it yet");
    condition(ConditionType::ServiceAnnounced, false, AnnouncementReason::NotYetAnnounced.as_str(), message)
}

impl Change {
    /// Whether `observed` already includes this change.
    pub(crate) fn is_applied(&self, observed: &ObservedStatus) -> bool {
        let is_same = |a: &Condition, b: &Condition| {
            a.type_ == b.type_ && a.status == b.status && a.reason == b.reason && a.message == b.message
        };
        let present: Vec<&Condition> =
            [&observed.allocated, &observed.announced, &observed.reachable].into_iter().flatten().collect();
        self.addresses.as_ref().is_none_or(|addresses| *addresses == observed.addresses)
            && self.set.iter().all(|desired| present.iter().any(|condition| is_same(desired, condition)))
            && !self.removed.iter().any(|type_| present.iter().any(|condition| condition.type_ == type_.as_str()))
    }

    fn condition(&mut self, type_: ConditionType, desired: &Desired, observed: Option<&Condition>, now: Timestamp) {
        match desired {
            Desired::Leave => {}
            Desired::Absent if observed.is_some() => self.removed.push(type_),
            Desired::Absent => {}
            Desired::Is(desired) => {
                let mut conditions: Vec<Condition> = observed.cloned().into_iter().collect();
                if set(&mut conditions, desired.clone(), now) {
                    self.set.append(&mut conditions);
                }
            }
        }
    }

    /// Changes a Service as the API server does with [`Change::patch`].
    pub(crate) fn apply(&self, ObservedService { facts, status, .. }: &mut ObservedService) {
        if let Some(addresses) = &self.addresses {
            status.addresses.clone_from(addresses);
            status.exact = true;
            facts.status.addresses.clone_from(addresses);
            facts.status.hostnames = false;
            facts.status.writer = Some(field_manager::OPERATOR_STATUS.to_owned());
        }
        let conditions = [
            (ConditionType::ServiceAllocated, &mut status.allocated),
            (ConditionType::ServiceAnnounced, &mut status.announced),
            (ConditionType::ServiceReachable, &mut status.reachable),
        ];
        for (type_, stored) in conditions {
            let written = get(&self.set, type_);
            if written.is_some() || self.removed.contains(&type_) {
                *stored = written.cloned();
            }
        }
        facts.status.read_allocated(status.allocated.as_ref());
    }

    /// Builds the patch for the status subresource.
    #[must_use]
    pub fn patch(&self, key: &ServiceKey, version: &str) -> Value {
        let mut status = Map::new();
        if let Some(addresses) = &self.addresses {
            let entries: Vec<Value> = addresses.iter().map(|ip| json!({"ip": ip, "ipMode": "VIP"})).collect();
            let ingress = if entries.is_empty() { Value::Null } else { Value::Array(entries) };
            status.insert("loadBalancer".to_owned(), json!({"ingress": ingress}));
        }
        let set = self.set.iter().map(|condition| json!(condition));
        let removed = self.removed.iter().map(|type_| json!({"$patch": "delete", "type": type_.as_str()}));
        let conditions: Vec<Value> = set.chain(removed).collect();
        if !conditions.is_empty() {
            status.insert("conditions".to_owned(), Value::Array(conditions));
        }
        let metadata = json!({"namespace": key.namespace(), "name": key.name(), "resourceVersion": version});
        json!({"metadata": metadata, "status": status})
    }
}

#[cfg(test)]
mod tests;
