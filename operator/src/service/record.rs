//! The controller's state for one Service. The allocator keeps the Service's request and addresses separately.

use crate::service::events::ServiceEvent;
use crate::service::status::Change;
use operator_core::address::input::view::ObservedStatus;
use operator_core::address::status::announced::AnnouncedCondition;
use operator_core::address::status::debounce::Debounce;
use operator_core::address::status::reachable::DesiredReachability;
use operator_core::address::{Allocation, ServiceKey, ServicePort, Yielded};
use std::collections::BTreeMap;
use tokio::time::Instant;
use tracing::Span;

pub(super) type Records = BTreeMap<ServiceKey, Record>;

#[derive(Default)]
pub(super) struct Record {
    pub(super) uid: String,
    /// The newest `resourceVersion` seen.
    pub(super) version: String,
    /// The status at that version.
    pub(super) observed: ObservedStatus,
    /// The allocator's latest decision.
    pub(super) allocation: Option<Allocation>,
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
    /// Returns the events of the unconfirmed write if the observed status shows that it took effect.
    pub(super) fn confirm_write(&mut self) -> Option<Vec<ServiceEvent>> {
        let write = self.unconfirmed.take().filter(|write| write.change.is_applied(&self.observed))?;
        self.yielded = None;
        Some(write.events)
    }
}
