//! Connects the allocator to the watches, the status writes, the events and the ledger.
//!
//! The controller applies a batch of watch events, lets the allocator decide, and writes each status that differs from
//! the desired one. Decisions are sequential and writes are concurrent. The response to a write is handled like a watch
//! event, and an older version of a Service never replaces a newer one.

use crate::context::{Context, Links};
use crate::service::announcements::AnnouncementTracker;
use crate::service::clock::Clock;
use crate::service::event_queue::EventQueue;
use crate::service::events;
use crate::service::first_reports::{FirstReports, SUBNET_TIMEOUT};
use crate::service::holdings::HoldingsPublisher;
use crate::service::initial_sync::{InitialSync, Listing, Step};
use crate::service::ledger::LedgerWriter;
use crate::service::observation::ObservationPublisher;
use crate::service::problems::ProblemPublisher;
use crate::service::record::{Record, Records, Write};
use crate::service::status::DesiredStatus;
use crate::service::watch::WatchEvent;
use crate::service::write::{MAX_IN_FLIGHT, Outcome, StatusWriter, allocate_span};
use crate::version::is_newer;
use crds::{Configuration, SpeakerStatus};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use operator_core::address::allocator::driver::Driver;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Allocation, Allocator, Blocker, Ledger, ServiceKey};
use operator_core::cluster::Node;
use pauses::Throttle;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// After a scan of all Services, the next scan waits `factor` times as long. Allocations and the Lease need the CPU.
const SCAN_THROTTLE: Throttle = Throttle { factor: 9, longest: Duration::from_secs(1) };

pub(super) struct Controller {
    links: Arc<Links>,
    allocator: Allocator,
    clock: Clock,
    records: Records,
    /// The Services whose status must be compared with the desired one.
    due: BTreeSet<ServiceKey>,
    listings: Listings,
    sync: InitialSync,
    first_reports: FirstReports,
    pub(super) writer: StatusWriter,
    pub(super) ledger: LedgerWriter,
    events: EventQueue,
    announcements: AnnouncementTracker,
    holdings: HoldingsPublisher,
    problems: ProblemPublisher,
    observation: ObservationPublisher,
    /// The earliest time for the next scan of all Services, for announcements or for holdings.
    next_scan: Instant,
}

/// The objects that exist, for each watched kind.
#[derive(Default)]
struct Listings {
    services: Listing<ServiceKey>,
    namespaces: Listing<String>,
    nodes: BTreeSet<String>,
}

impl Controller {
    pub(super) fn new(context: &Context, links: Arc<Links>) -> Self {
        let now = Instant::now();
        Self {
            allocator: Allocator::default(),
            clock: Clock::start(),
            records: Records::new(),
            due: BTreeSet::new(),
            listings: Listings::default(),
            sync: InitialSync::new(now),
            first_reports: FirstReports::default(),
            writer: StatusWriter::new(context.clone()),
            ledger: LedgerWriter::start(context.clone()),
            events: EventQueue::new(context.clone()),
            announcements: AnnouncementTracker::default(),
            holdings: HoldingsPublisher::new(links.clone(), context.metrics.clone()),
            problems: ProblemPublisher::new(context.metrics.clone()),
            observation: ObservationPublisher::new(links.clone()),
            next_scan: now,
            links,
        }
    }

    /// Switches to a new active configuration.
    pub(super) fn configure(&mut self, configuration: &Configuration) {
        let (number, pools) = (configuration.number, configuration.content.pools.len());
        tracing::info!(number, pools, "allocating from the active configuration");
        self.sync.configuration = Some(number);
        self.allocator.configure(configuration);
        self.problems.class.clone_from(&configuration.content.load_balancer_class);
        self.observation.configure(&configuration.content);
        self.announcements.skips_probes = configuration.content.skips_probes;
        self.announcements.pools.clone_from(&configuration.content.pools);
        self.announcements.include_all();
        self.announcements.schedule(self.next_scan);
        // Addresses allocated since the last snapshot may be in a range that was just removed. They keep draining only
        // if the stack controller knows of them. The pool counts in the stack's status also come from the snapshot.
        if self.sync.is_done() {
            self.holdings.schedule_now();
        }
        if number > 0 {
            self.first_reports.subnet_timeout.at(Instant::now() + SUBNET_TIMEOUT);
        }
    }

    /// Takes the stored ledger, or later the entries that another writer has added to it.
    pub(super) fn load_ledger(&mut self, ledger: Ledger) {
        if std::mem::replace(&mut self.sync.ledger, true) {
            tracing::info!("merging restored entries into the ledger");
            self.allocator.merge(&ledger);
        } else {
            self.allocator.remember(ledger);
        }
        self.ledger.handle_merged();
    }

    pub(super) fn handle_event(&mut self, event: WatchEvent) {
        match event {
            WatchEvent::Service(event) => match self.listings.services.step(*event, ServiceView::key) {
                Step::Applied(view) => self.observe(&view, true),
                Step::Deleted(view) => self.handle_deletion(&view),
                Step::Listed(gone) => {
                    gone.iter().for_each(|key| self.forget(key));
                    self.sync.services = true;
                }
                Step::Started => {}
            },
            WatchEvent::Namespace(event) => match self.listings.namespaces.step(*event, |it| it.name_any()) {
                Step::Applied(it) => self.allocator.namespace(&it.name_any(), Some(it.labels().clone())),
                Step::Deleted(it) => self.allocator.namespace(&it.name_any(), None),
                Step::Listed(gone) => {
                    gone.iter().for_each(|name| self.allocator.namespace(name, None));
                    self.sync.namespaces = true;
                }
                Step::Started => {}
            },
            WatchEvent::Nodes(changes) => {
                changes.into_iter().for_each(|(name, node)| self.set_node(name, node.as_deref()));
                self.sync.nodes = true;
            }
            WatchEvent::Speakers(changes) => {
                changes.into_iter().for_each(|(node, status)| self.set_speaker(node, status));
                self.sync.speakers = true;
                self.announcements.schedule(self.next_scan);
            }
            WatchEvent::Serving(nodes) => {
                (self.announcements.serving, self.sync.slices) = (nodes, true);
                self.announcements.schedule(self.next_scan);
            }
        }
    }

    fn set_node(&mut self, name: String, node: Option<&Node>) {
        self.observation.set_node(&name, node.is_some_and(|node| !node.is_ready));
        if let Some(node) = node {
            self.allocator.block(Blocker::Node(name.clone()), node.addresses().collect());
            self.listings.nodes.insert(name);
        } else {
            self.allocator.node_gone(&name);
            self.listings.nodes.remove(&name);
        }
    }

    /// Applies the subnets, gateways and addresses that a speaker reports for its node.
    fn set_speaker(&mut self, node: String, status: Option<Arc<SpeakerStatus>>) {
        self.allocator.speaker(&node, status.as_deref());
        self.first_reports.speaker(&node, status.as_ref().is_some_and(|status| status.member.is_some()));
        self.announcements.set_speaker(node, status);
    }

    /// Applies a Service from the watch or from a response, unless a newer version is already known.
    fn observe(&mut self, view: &ServiceView, is_from_watch: bool) {
        let key = view.key();
        let (uid, version) = (view.uid().unwrap_or_default(), view.resource_version().unwrap_or_default());
        let record = self.records.entry(key.clone()).or_default();
        if !is_newer(&version, &record.version) {
            return;
        }
        let mut replaces_waiting = false;
        if record.uid != uid {
            let previous = std::mem::replace(record, Record { uid, ..Record::default() });
            replaces_waiting = previous.allocation.is_some_and(|allocation| allocation.waits_for().is_some());
        }
        record.version = version;
        let previous = std::mem::replace(&mut record.observed, view.observed_status());
        let has_other_ports = std::mem::replace(&mut record.probed_ports, view.probed_ports()) != record.probed_ports;
        if !record.observed.addresses.is_empty() {
            self.announcements.include(&key);
        }
        if previous.addresses != record.observed.addresses || (has_other_ports && record.announced.is_some()) {
            self.announcements.schedule(self.next_scan);
        }
        let facts = view.facts();
        if facts.load_balancer || is_load_balancer(&self.allocator, &key) {
            self.problems.schedule();
            self.observation.schedule();
        }
        let may_trace =
            is_from_watch && self.sync.is_done() && record.requested.is_none() && record.in_flight.is_none();
        if may_trace && facts.load_balancer && self.allocator.facts(&key) != Some(&facts) {
            record.requested = Some((Instant::now(), allocate_span(&key)));
        }
        self.allocator.observe(facts, std::time::Instant::now());
        if replaces_waiting {
            self.schedule_holdings();
        }
    }

    /// Forgets a deleted Service, unless a response has already shown a newer Service of the same name.
    fn handle_deletion(&mut self, view: &ServiceView) {
        let (key, version) = (view.key(), view.resource_version().unwrap_or_default());
        let other = self.records.get(&key).filter(|record| Some(&record.uid) != view.uid().as_ref());
        if other.is_none_or(|record| !is_newer(&record.version, &version)) {
            self.forget(&key);
        }
    }

    fn forget(&mut self, key: &ServiceKey) {
        // Any other Service matters only if it frees an address, and `reconcile` notices that.
        if is_load_balancer(&self.allocator, key) {
            self.schedule_holdings();
        }
        self.records.remove(key);
        self.allocator.forget(key);
    }

    pub(super) fn handle_write(&mut self, key: ServiceKey, outcome: Outcome) {
        let Some(record) = self.records.get_mut(&key) else { return };
        let write = record.in_flight.take();
        match outcome {
            Outcome::Written(view) => {
                self.writer.succeeded(record, write.as_ref());
                self.events.push(&key, &record.uid, write.map(|write| write.events).unwrap_or_default());
                self.observe(&view, false);
            }
            Outcome::Conflict(view) => {
                record.unconfirmed = write;
                self.observe(&view, false);
            }
            // The watch reports the deletion.
            Outcome::Gone => return,
            Outcome::Failed => {
                record.unconfirmed = write;
                record.failures = record.failures.saturating_add(1);
            }
        }
        self.due.insert(key);
    }

    /// The time at which to call [`Self::handle_timeout`].
    pub(super) fn wake_at(&self) -> Instant {
        // A paused allocator does not settle, so no snapshot can become due.
        let can_publish = self.allocator.is_settled() || !*self.links.is_paused.borrow();
        let deadlines = [
            self.holdings.wake_at().filter(|_| can_publish),
            self.problems.publish_at.0,
            self.observation.publish_at.0,
            self.announcements.scan_at.0,
            self.first_reports.wake_at(),
            self.sync.wake_at(Instant::now()),
            self.ledger.wake_at().filter(|_| self.sync.is_done()),
            self.allocator.next_deadline().map(|until| self.clock.instant_of(until)),
        ];
        deadlines.into_iter().flatten().fold(self.events.wake_at(), Instant::min)
    }

    pub(super) fn handle_timeout(&mut self) {
        let now = Instant::now();
        let is_burst = self.writer.burst.is_on(now);
        self.allocator.expire(self.clock.now());
        self.events.handle_timeout(&mut self.records, is_burst, now);
        if self.first_reports.subnet_timeout.take_due(now) {
            self.allocator.unblock(|source| matches!(source, Blocker::Supposed(_)));
        }
        if self.announcements.scan_at.take_due(now) {
            if self.sync.has_speakers() {
                self.announcements.refresh(&mut self.allocator);
                self.schedule_holdings();
                self.announcements.scan(&mut self.records, &mut self.due, is_burst, now);
            }
            self.throttle_scans(now);
        }
        if self.holdings.publish_if_due(&self.allocator, &self.announcements.current, &self.records, now) {
            self.problems.schedule();
            self.throttle_scans(now);
        }
        if self.problems.publish_at.take_due(now) && self.sync.is_done() {
            self.problems.publish(&self.allocator, &self.announcements, &self.records);
        }
        if self.observation.publish_at.take_due(now) && self.sync.is_done() {
            self.observation.publish(&self.allocator, &self.announcements, &self.records);
        }
    }

    fn throttle_scans(&mut self, scan_start: Instant) {
        let now = Instant::now();
        self.next_scan = now + SCAN_THROTTLE.after(now.duration_since(scan_start));
    }

    /// Schedules a snapshot of the holdings. They are incomplete, and so not published, before the initial sync.
    fn schedule_holdings(&mut self) {
        if self.sync.is_done() {
            self.observation.schedule();
            self.holdings.schedule(self.writer.burst.is_on(Instant::now()), self.next_scan);
        }
    }

    /// Makes all pending decisions and starts the resulting writes.
    pub(super) fn reconcile(&mut self) {
        let is_paused = *self.links.is_paused.borrow();
        if !self.sync.is_done() {
            if is_paused || !self.sync.try_finish(Instant::now()) {
                return;
            }
            tracing::info!(services = self.records.len(), "initial sync complete; allocating addresses");
            self.allocator.suppose_subnets();
            // Without the announcements, the first snapshot would show a working cluster as broken.
            self.announcements.refresh(&mut self.allocator);
            // The Services' conditions are still those of the previous leader, and show what has changed since.
            self.observation.publish(&self.allocator, &self.announcements, &self.records);
            self.holdings.schedule_now();
        }
        let has_stack = self.links.has_stack.load(Ordering::Acquire);
        let must_wait = self.first_reports.must_wait(has_stack, &self.listings.nodes, Instant::now());
        self.allocator.wait_for_speakers(must_wait);
        if !is_paused {
            self.settle(self.clock.now());
        }
        if self.holdings.is_outdated(&self.allocator) {
            self.schedule_holdings();
        }
        if self.writer.pending() <= MAX_IN_FLIGHT / 4 && !self.writer.burst.is_on(Instant::now()) {
            self.events.flush(&self.records);
        }
        self.ledger.save(&self.allocator, Instant::now());
    }

    /// Waits for the writes in flight, each of which has its own timeout. Then emits their events and saves the ledger,
    /// which includes the addresses that those writes released.
    pub(super) async fn finish(mut self) {
        while let Some((key, outcome)) = self.writer.next().await {
            self.handle_write(key, outcome);
        }
        self.events.flush(&self.records);
        if self.sync.is_done() {
            self.ledger.finish(&mut self.allocator).await;
        }
    }
}

/// Whether the last observed version of a Service has the type `LoadBalancer`.
fn is_load_balancer(allocator: &Allocator, key: &ServiceKey) -> bool {
    allocator.facts(key).is_some_and(|facts| facts.load_balancer)
}

impl Driver for Controller {
    fn allocator(&mut self) -> &mut Allocator {
        &mut self.allocator
    }

    fn due(&mut self) -> &mut BTreeSet<ServiceKey> {
        &mut self.due
    }

    fn store_allocation(&mut self, key: ServiceKey, allocation: Allocation) {
        let Some(record) = self.records.get_mut(&key) else { return };
        let yielded = match &allocation {
            Allocation::Assign(assignment) => assignment.yielded.clone(),
            Allocation::Waiting(waiting) => waiting.yielded.clone(),
            Allocation::LeaveAlone | Allocation::Disown | Allocation::Keep(_) | Allocation::Release(_) => None,
        };
        record.yielded = yielded.or(record.yielded.take());
        let waits_for = allocation.waits_for();
        record.reminded = waits_for.map(|_| record.reminded.unwrap_or_else(Instant::now));
        let addresses_changed = record.allocation.as_ref().and_then(Allocation::addresses) != allocation.addresses();
        let reason_changed = record.allocation.as_ref().and_then(Allocation::waits_for) != waits_for;
        let has_addresses = allocation.addresses().is_some_and(|addresses| !addresses.is_empty());
        record.allocation = Some(allocation);
        if addresses_changed {
            // The conditions described the previous addresses.
            (record.announced, record.reachable) = Default::default();
            record.allocated_at = has_addresses.then(Instant::now);
            record.allocated_at.inspect(|at| self.announcements.handle_allocation(*at));
            self.announcements.include(&key);
            self.announcements.schedule(self.next_scan);
        }
        self.due.insert(key);
        if reason_changed {
            self.schedule_holdings();
        }
    }

    fn compare(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get_mut(key).filter(|record| record.in_flight.is_none()) else { return };
        if let Some(events) = record.confirm_write() {
            self.events.push(key, &record.uid, events);
        }
        let Some(allocation) = &record.allocation else { return };
        let tentative = self.allocator.tentative(key);
        let desired = DesiredStatus::of(allocation, &tentative, record.announced.as_ref(), &record.observed)
            .with_reachability(&record.reachable);
        let Some(change) = desired.change(&record.observed, Timestamp::now()) else {
            record.requested = None;
            self.allocator.settled(key);
            return;
        };
        let mut events = events::for_replacements(&self.allocator, &change, &record.observed);
        events.extend(events::for_change(allocation, &change, &record.observed, record.yielded.as_ref()));
        self.writer.start(key, record, Write { change, events });
    }
}

#[cfg(test)]
mod tests;
