//! The controller's state for one Service. The allocator keeps the Service's request and addresses separately.

use crate::address::input::view::{ObservedStatus, ServiceView};
use crate::address::status::announced::AnnouncedCondition;
use crate::address::status::debounce::Debounce;
use crate::address::status::reachable::DesiredReachability;
use crate::address::{Allocation, ServiceFacts, ServiceKey, ServicePort, Yielded};
use crate::operator::service::events::ServiceEvent;
use crate::operator::service::status::Change;
use std::collections::BTreeMap;
use std::time::Instant;
use tracing::Span;

/// One version of a Service, reduced to what the operator reads.
#[derive(Clone, Debug, Default)]
pub struct ObservedService {
    /// Its UID.
    pub uid: String,
    /// Its `resourceVersion`.
    pub version: String,
    /// Its request and its addresses.
    pub facts: ServiceFacts,
    /// The parts of its status that the operator writes.
    pub status: ObservedStatus,
    /// The ports that the speakers probe.
    pub probed_ports: Box<[ServicePort]>,
}

impl From<&ServiceView> for Box<ObservedService> {
    fn from(view: &ServiceView) -> Self {
        Self::new(ObservedService {
            uid: view.metadata.uid.clone().unwrap_or_default(),
            version: view.metadata.resource_version.clone().unwrap_or_default(),
            facts: view.facts(),
            status: view.observed_status(),
            probed_ports: view.probed_ports(),
        })
    }
}

/// The result of a status write.
#[derive(Debug)]
pub enum WriteResult {
    /// The write succeeded. Holds the updated Service.
    Written(Box<ObservedService>),
    /// The Service changed first. Holds its current version.
    Conflict(Box<ObservedService>),
    /// The Service is deleted.
    Gone,
    /// The write failed or its result is unknown. The backoff has already passed.
    Failed,
}

pub(super) type Records = BTreeMap<ServiceKey, Record>;

#[derive(Default)]
pub(in crate::operator) struct Record {
    pub(super) uid: String,
    /// The newest `resourceVersion` seen.
    pub(super) version: String,
    /// The status at that version.
    pub(super) observed: ObservedStatus,
    /// The allocator's latest decision.
    pub(in crate::operator) allocation: Option<Allocation>,
    /// When that decision last changed the addresses.
    pub(super) allocated_at: Option<Instant>,
    /// The desired `Announced` condition. `None` leaves the condition as it is.
    pub(super) announced: Option<AnnouncedCondition>,
    /// Delays a write of that condition.
    pub(super) debounce: Debounce,
    pub(super) probed_ports: Box<[ServicePort]>,
    pub(super) reachable: DesiredReachability,
    /// An address that the Service lost to another, until a write has reported it.
    pub(super) yielded: Option<Yielded>,
    pub(super) in_flight: Option<Write>,
    /// The last write, if no response confirmed it. It may still have taken effect.
    pub(super) unconfirmed: Option<Write>,
    /// Consecutive failed writes.
    pub(super) failures: u32,
    /// When the watch reported a change that is not written yet, and the trace of that allocation.
    pub(super) requested: Option<(Instant, Span)>,
    /// When the Service started to wait for an address, or last got a reminder event.
    pub(super) reminded: Option<Instant>,
}

/// A status write and the events to emit once it has taken effect.
pub(super) struct Write {
    pub(super) change: Change,
    pub(super) events: Vec<ServiceEvent>,
}

impl Record {
    /// The Service at the newest version seen.
    pub(in crate::operator) fn service(&self, facts: ServiceFacts) -> ObservedService {
        let Self { uid, version, observed, probed_ports, .. } = self;
        ObservedService {
            uid: uid.clone(),
            version: version.clone(),
            facts,
            status: observed.clone(),
            probed_ports: probed_ports.clone(),
        }
    }

    /// Returns the events of the unconfirmed write if the observed status shows that it took effect.
    pub(super) fn confirm_write(&mut self) -> Option<Vec<ServiceEvent>> {
        let write = self.unconfirmed.take().filter(|write| write.change.is_applied(&self.observed))?;
        self.yielded = None;
        Some(write.events)
    }
}
