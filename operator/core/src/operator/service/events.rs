//! Derives the Kubernetes Events for a Service from a change of its status.
//!
//! An event uses the same reason as the condition. A warning means that someone may have to fix something.

use crate::address::input::view::ObservedStatus;
use crate::address::status::allocation::{Notes, Risk, for_people};
use crate::address::{Allocation, Allocator, ServiceKey, Yielded};
use crate::operator::EventType;
use crate::operator::service::status::Change;
use crate::operator::{Event, Target};
use crds::announcement::{AnnouncementReason, layer2_owners};
use crds::condition::{AllocatedReason, ConditionType, WaitingReason};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use std::net::IpAddr;

/// The action of events about address allocation.
const ALLOCATE: &str = "Allocate";
/// The action of events about announcements.
const ANNOUNCE: &str = "Announce";
/// Reason: the Service's class is no longer served, so no node announces the address in its status.
const NOT_SERVED: &str = "NotServed";
/// Reason: the Service left an address to an older holder, or to a partner that it may no longer share it with.
const YIELDED: &str = "Yielded";
/// Reason: the Service got an address. MetalLB uses the same reason.
const IP_ALLOCATED: &str = "IPAllocated";
/// Reason: a node announces the address. MetalLB calls this `nodeAssigned`.
const ANNOUNCING: &str = "Announcing";
/// Reason: two annotations contradict each other. The message says which one counts.
const ANNOTATIONS_DISAGREE: &str = "AnnotationsDisagree";
/// Reason: an annotation or `spec.externalIPs` has no effect. The message names the key to use.
const REQUEST_IGNORED: &str = "RequestIgnored";
/// The states of a new Service that need no fix: its pods are starting, or its pool is meant to be silent.
const NORMAL_AT_FIRST: [AnnouncementReason; 3] =
    [AnnouncementReason::NoEndpoints, AnnouncementReason::NoLocalEndpoints, AnnouncementReason::PoolSilenced];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServiceEvent {
    pub(crate) severity: EventType,
    pub(crate) reason: String,
    pub(crate) action: &'static str,
    pub(crate) message: String,
    /// The Service was announced until this event.
    pub(crate) ends_announcement: bool,
}

/// Returns the events for `change`, which applies to the status `before`.
pub(crate) fn for_change(
    allocation: &Allocation,
    change: &Change,
    before: &ObservedStatus,
    yielded: Option<&Yielded>,
) -> Vec<ServiceEvent> {
    let mut events = Vec::new();
    events.extend(yielded.map(yielded_to));
    if *allocation == Allocation::Disown {
        events.push(disowned());
    }
    events.extend(released(change, before));
    let of = |type_: ConditionType| change.set.iter().find(|condition| condition.type_ == type_.as_str());
    let has_news = |now: &Condition| {
        let is_same =
            |known: &Condition| known.reason == now.reason && for_people(&known.message) == for_people(&now.message);
        !before.allocated.as_ref().is_some_and(is_same)
    };
    if of(ConditionType::ServiceAllocated).is_some_and(has_news)
        || change.addresses.as_ref().is_some_and(|new| !new.is_empty())
    {
        // This uses the change instead of the allocation. After a conflict, the write happens later than the decision
        // that assigned the address.
        let gains = change.addresses.iter().flatten().any(|address| !before.addresses.contains(address));
        events.extend(for_allocation(allocation, gains));
        let known = before.allocated.as_ref().map_or("", |condition| condition.message.as_str());
        // Each note is emitted once: the stored condition lists the notes that were already reported.
        let Notes { disagreements, ignored, risks, .. } = allocation.notes();
        for (reason, notes) in [(ANNOTATIONS_DISAGREE, disagreements), (REQUEST_IGNORED, ignored)] {
            let new = notes.iter().filter(|note| !known.contains(*note));
            events.extend(new.map(|note| ServiceEvent::new(EventType::Warning, reason, "Read", note)));
        }
        let new = risks.iter().filter(|risk| !known.contains(&risk.sentence()));
        events.extend(new.map(at_risk));
    }
    let is_new = change.addresses.is_some();
    events.extend(of(ConditionType::ServiceAnnounced).and_then(|condition| announced(condition, is_new, before)));
    events
}

/// Names the foreign host of each address that `change` replaces.
pub(crate) fn for_replacements(allocator: &Allocator, change: &Change, before: &ObservedStatus) -> Vec<ServiceEvent> {
    let Some(now) = change.addresses.as_ref().filter(|now| !now.is_empty()) else { return Vec::new() };
    let event = |address: &IpAddr| {
        let host = allocator.replaced_for(*address)?;
        let message = format!("replaced {address} before announcing it, because {host}; exclude it from its pool");
        Some(ServiceEvent::new(EventType::Warning, AnnouncementReason::AddressInUse.as_str(), "Replace", &message))
    };
    before.addresses.iter().filter(|address| !now.contains(address)).filter_map(event).collect()
}

/// Reports which node announces the address, or why none does. `is_new` means that this change sets the addresses.
fn announced(condition: &Condition, is_new: bool, before: &ObservedStatus) -> Option<ServiceEvent> {
    let message = condition.message.clone() + &moves(condition, before);
    let event = |severity, reason: &str| ServiceEvent::new(severity, reason, ANNOUNCE, &message);
    if condition.status != "True" {
        // It is normal that a new address is not announced yet. An announcement that stops deserves a warning.
        let was_announced = before.announced.as_ref().is_some_and(|known| known.status == "True");
        let has_stopped = was_announced && !is_new;
        let is_notable = has_stopped || condition.reason != AnnouncementReason::NotYetAnnounced.as_str();
        let is_normal = !was_announced && NORMAL_AT_FIRST.iter().any(|it| it.as_str() == condition.reason);
        let event = event(if is_normal { EventType::Normal } else { EventType::Warning }, &condition.reason);
        return is_notable.then_some(ServiceEvent { ends_announcement: was_announced, ..event });
    }
    if condition.reason != AnnouncementReason::Announced.as_str() {
        return Some(event(EventType::Warning, &condition.reason));
    }
    // Warnings are appended to the message. If only they are gone, the announcing node is the same.
    let known = before.announced.as_ref().filter(|known| known.status == "True");
    let is_notable = known.is_none_or(|known| !known.message.starts_with(&condition.message));
    is_notable.then(|| event(EventType::Normal, ANNOUNCING))
}

/// Names the old node of each layer-2 address that has a new one.
fn moves(condition: &Condition, before: &ObservedStatus) -> String {
    let mut text = String::new();
    for (address, old) in before.announced.iter().flat_map(|known| layer2_owners(&known.message)) {
        if layer2_owners(&condition.message).any(|(named, new)| named == address && new != old) {
            text += &format!("; {address} has moved from node {old}");
        }
    }
    text
}

/// Returns the event for an allocation. `gains` means that the Service gets an address that it did not have.
pub(crate) fn for_allocation(allocation: &Allocation, gains: bool) -> Option<ServiceEvent> {
    let condition = allocation.condition()?;
    let (severity, reason) = match allocation.waits_for() {
        Some(reason) => (EventType::Warning, reason.as_str()),
        None if gains => (EventType::Normal, IP_ALLOCATED),
        None => (EventType::Normal, condition.reason),
    };
    Some(ServiceEvent::new(severity, reason, ALLOCATE, &condition.message))
}

fn at_risk(Risk { reason, message }: &Risk) -> ServiceEvent {
    let message = format!("{message}; {}", reason.fix().unwrap_or_default());
    ServiceEvent::new(EventType::Warning, reason.as_str(), "Keep", &message)
}

fn yielded_to(Yielded { address, to, why }: &Yielded) -> ServiceEvent {
    ServiceEvent::new(EventType::Warning, YIELDED, ALLOCATE, &format!("{address} was given to {to}, because {why}"))
}

fn disowned() -> ServiceEvent {
    // Either the Service's class or the stack's class may have changed.
    let message = "lbstack no longer serves this Service's spec.loadBalancerClass. The address stays in the status \
                   but is not announced. Set the stack's spec.loadBalancerClass to match, or recreate the Service \
                   with a class that is served";
    ServiceEvent::new(EventType::Warning, NOT_SERVED, "Disown", message)
}

fn released(change: &Change, before: &ObservedStatus) -> Option<ServiceEvent> {
    let now = change.addresses.as_ref()?;
    let gone: Vec<String> = before.addresses.iter().filter(|a| !now.contains(a)).map(IpAddr::to_string).collect();
    let (reason, message) = (AllocatedReason::Released.as_str(), format!("released {}", gone.join(", ")));
    (!gone.is_empty()).then(|| ServiceEvent::new(EventType::Normal, reason, "Release", &message))
}

impl ServiceEvent {
    fn new(severity: EventType, reason: &str, action: &'static str, message: &str) -> Self {
        Self { severity, reason: reason.to_owned(), action, message: message.to_owned(), ends_announcement: false }
    }

    /// Whether this is a warning that appears briefly when one commit has a Service and its stack or pool.
    pub(crate) fn is_normal_during_install(&self) -> bool {
        let starts = [
            WaitingReason::NoConfiguration.as_str(),
            WaitingReason::PoolNotFound.as_str(),
            AnnouncementReason::NoSpeaker.as_str(),
            AnnouncementReason::SpeakerNotAlive.as_str(),
        ];
        let awaits_session = self.reason == AnnouncementReason::NoSession.as_str() && !self.ends_announcement;
        self.severity == EventType::Warning && (awaits_session || starts.contains(&self.reason.as_str()))
    }

    /// Whether the Service waits for the first speakers, whose nodes may still be pulling the image.
    pub(crate) fn awaits_speakers(&self) -> bool {
        self.reason == WaitingReason::WaitingForSpeakers.as_str()
    }

    /// The warning for a state that is normal only while an application starts, such as a lack of ready pods.
    pub(crate) fn warning_if_it_lasts(&self) -> Option<Self> {
        let reason = AnnouncementReason::parse(&self.reason).filter(|_| self.action == ANNOUNCE)?;
        let should_end = self.severity == EventType::Normal && reason != AnnouncementReason::PoolSilenced;
        should_end.then(|| Self { severity: EventType::Warning, ..self.clone() })
    }

    /// Whether the event explains why a Service does not get what it requests.
    pub(crate) fn is_refusal(&self) -> bool {
        self.severity == EventType::Warning && self.action == ALLOCATE
    }

    /// Whether a condition still has this event's reason. A Service that keeps its old address has it in the message.
    pub(crate) fn still_applies(&self, observed: &ObservedStatus) -> bool {
        let mut conditions = [&observed.allocated, &observed.announced].into_iter().flatten();
        conditions.any(|it| it.reason == self.reason || it.message.contains(&format!("; {}: ", self.reason)))
    }

    pub(crate) fn about(self, key: &ServiceKey, uid: &str) -> Event {
        let subject = Target::typed::<Service>(key.namespace(), key.name()).reference(Some(uid));
        Event { subject, type_: self.severity, reason: self.reason, action: self.action, message: self.message }
    }
}

#[cfg(test)]
mod tests;
