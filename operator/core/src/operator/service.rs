//! The Service controller: allocates addresses and writes them to the status of each Service.
//!
//! The controller takes a batch of watch events, lets the allocator decide, and writes each status that differs from
//! the desired one. Decisions are sequential and writes are concurrent. The response to a write is handled like a watch
//! event, and an older version of a Service never replaces a newer one.

mod announcements;
mod burst;
mod clock;
mod event_queue;
mod events;
mod first_reports;
mod holdings;
pub(super) mod initial_sync;
mod observation;
pub(super) mod record;
pub(super) mod status;
#[cfg(test)]
mod testing;

pub(super) use holdings::ANNOUNCE_GRACE;

use super::output::{Measurement, Output, StatusWrite};
use super::stack::Published;
use super::version::is_newer;
use super::{Stage, TRACED};
use crate::address::{Allocation, Allocator, Blocker, Ledger, ServiceKey};
use crate::cluster::{ByName, Changes, Node, changes};
use crate::stack::configuration::accept::has_same_pools;
use crate::time::Now;
use announcements::AnnouncementTracker;
use burst::Burst;
use clock::Clock;
use crds::SpeakerStatus;
use event_queue::EventQueue;
use first_reports::{FirstReports, SUBNET_TIMEOUT};
use holdings::HoldingsPublisher;
use initial_sync::{InitialSync, ListEvent, Listing, Step};
use observation::Observer;
use pauses::Throttle;
use record::{ObservedService, Record, Records, Write, WriteResult};
use status::DesiredStatus;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tracing::{Span, info_span};

/// How many status writes the caller sends at a time: enough to hide the round trip, and few enough to leave the API
/// server room for other clients.
pub const MAX_IN_FLIGHT: usize = 32;
/// After a scan of all Services, the next scan waits `factor` times as long. Allocations and the Lease need the CPU.
const SCAN_THROTTLE: Throttle = Throttle { factor: 9, longest: Duration::from_secs(1) };

pub(super) struct Controller {
    pub(super) allocator: Allocator,
    pub(super) records: Records,
    pub(super) outputs: VecDeque<Output>,
    clock: Clock,
    /// The cluster is not a predicted one, so speakers will report, and writes take time.
    is_live: bool,
    published: Option<Published>,
    /// An input or a scan may need new decisions.
    must_allocate: bool,
    /// The Services whose status must be compared with the desired one.
    due: BTreeSet<ServiceKey>,
    /// The number of writes that have no result yet.
    pending_writes: usize,
    burst: Burst,

    services: Listing<ServiceKey>,
    namespaces: Listing<String>,
    nodes: ByName<Node>,
    sync: InitialSync,
    first_reports: FirstReports,

    pub(super) events: EventQueue,
    pub(super) announcements: AnnouncementTracker,
    pub(super) holdings: HoldingsPublisher,
    pub(super) observation: Observer,
    /// The earliest time for the next scan of all Services, for announcements or for holdings.
    next_scan: Instant,
}

/// The latest statuses of the speakers, and the nodes with a serving speaker pod.
#[derive(Clone, Copy)]
pub(super) struct Reports<'a> {
    pub(super) statuses: &'a ByName<SpeakerStatus>,
    pub(super) serving: &'a BTreeSet<String>,
}

impl Controller {
    pub(super) fn new(is_live: bool, now: Now) -> Self {
        Self {
            allocator: Allocator::default(),
            records: Records::new(),
            outputs: VecDeque::new(),
            clock: Clock(now),
            is_live,
            published: None,
            must_allocate: false,
            due: BTreeSet::new(),
            pending_writes: 0,
            burst: Burst::default(),
            services: Listing::default(),
            namespaces: Listing::default(),
            nodes: ByName::new(),
            sync: InitialSync::new(now.instant),
            first_reports: FirstReports::default(),
            events: EventQueue::new(now.instant),
            announcements: AnnouncementTracker::default(),
            holdings: HoldingsPublisher::default(),
            observation: Observer::default(),
            next_scan: now.instant,
        }
    }

    /// Whether every address in use is known.
    pub(super) const fn is_synced(&self) -> bool {
        self.sync.is_done()
    }

    /// `None` until the Speakers and their EndpointSlices are listed.
    pub(super) fn reports(&self) -> Option<Reports<'_>> {
        let AnnouncementTracker { statuses, serving, .. } = &self.announcements;
        (self.sync.speakers && self.sync.slices).then_some(Reports { statuses, serving })
    }

    /// Follows the stack controller. Returns whether it has published another configuration.
    pub(super) fn handle_published(&mut self, published: &Published, now: Now) -> bool {
        let Now { instant: now, wall } = now;
        if self.is_paused() != published.is_paused {
            tracing::info!(is_paused = published.is_paused, "checked for MetalLB's controller");
            self.must_allocate = true;
        }
        let previous = self.published.replace(published.clone());
        let configuration = &published.configuration;
        if previous.as_ref().is_some_and(|previous| Arc::ptr_eq(&previous.configuration, configuration)) {
            return false;
        }

        let (number, pools) = (configuration.number, configuration.content.pools.len());
        tracing::info!(number, pools, "allocating from the active configuration");
        self.must_allocate = true;
        self.sync.configuration = Some(number);
        self.allocator.configure(configuration);
        // A predicted commit arrives whole, and at an unknown time.
        let former = previous.map(|previous| previous.configuration);
        if self.is_live && former.is_none_or(|former| !has_same_pools(&former.content, &configuration.content)) {
            self.allocator.pick_again(wall);
        }
        self.observation.configure(&configuration.content);
        self.holdings.has_peers = !configuration.content.bgp_peers.is_empty();
        self.announcements.skips_probes = configuration.content.skips_probes;
        self.announcements.pools.clone_from(&configuration.content.pools);
        self.announcements.include_all();
        self.announcements.schedule(now, self.next_scan);
        // Addresses allocated since the last snapshot may be in a range that was just removed. They keep draining only
        // if the stack controller knows of them. The pool counts in the stack's status also come from the snapshot.
        if self.sync.is_done() {
            self.holdings.publish_at.at(now);
        }
        if number > 0 {
            self.first_reports.subnet_timeout.at(now + SUBNET_TIMEOUT);
        }
        true
    }

    /// Gives no new Service an address while the pools are about to change.
    pub(super) fn await_pools(&mut self, are_pending: bool) {
        self.must_allocate |= self.allocator.wait_for_pools(are_pending);
    }

    /// Takes back the addresses that have just been picked. A speaker would announce them before a postponed change of
    /// the pools becomes active, and they would then stay.
    pub(super) fn handle_postponed_pools(&mut self, now: Now) {
        if self.is_live {
            self.allocator.take_back_picks(now.wall);
            self.must_allocate = true;
        }
    }

    /// Takes the stored ledger, or later the entries that another writer has added to it.
    pub(super) fn load_ledger(&mut self, ledger: Ledger) {
        self.must_allocate = true;
        if !mem::replace(&mut self.sync.ledger, true) {
            self.allocator.remember(ledger);
        } else if !ledger.is_empty() {
            tracing::info!("merging restored entries into the ledger");
            self.allocator.merge(&ledger);
        }
    }

    pub(super) fn handle_service(&mut self, event: ListEvent<Box<ObservedService>>, now: Instant) {
        self.must_allocate = true;
        match self.services.step(event, |service| service.facts.key.clone()) {
            Step::Applied(service) => self.observe(*service, true, now),
            Step::Deleted(service) => self.handle_deletion(&service, now),
            Step::Listed(gone) => {
                gone.iter().for_each(|key| self.forget(key, now));
                self.sync.services = true;
            }
            Step::Started => {}
        }
    }

    pub(super) fn handle_namespace(&mut self, event: ListEvent<(String, BTreeMap<String, String>)>) {
        self.must_allocate = true;
        match self.namespaces.step(event, |(name, _)| name.clone()) {
            Step::Applied((name, labels)) => self.allocator.namespace(&name, Some(labels)),
            Step::Deleted((name, _)) => self.allocator.namespace(&name, None),
            Step::Listed(gone) => {
                gone.iter().for_each(|name| self.allocator.namespace(name, None));
                self.sync.namespaces = true;
            }
            Step::Started => {}
        }
    }

    pub(super) fn handle_nodes(&mut self, nodes: ByName<Node>, now: Instant) {
        self.must_allocate = true;
        self.sync.nodes = true;
        let is_not_ready = |node: Option<&Arc<Node>>| node.is_some_and(|node| !node.is_ready);
        for (name, node) in changes(&self.nodes, &nodes) {
            if is_not_ready(node.as_ref()) != is_not_ready(self.nodes.get(&name)) {
                self.observation.schedule_observation(now);
            }
            match node {
                Some(node) => self.allocator.block(Blocker::Node(name), node.addresses().collect()),
                None => self.allocator.node_gone(&name),
            }
        }
        self.nodes = nodes;
    }

    /// Applies the subnets, gateways and addresses that the speakers report. Returns the statuses that have changed.
    pub(super) fn handle_speakers(&mut self, statuses: ByName<SpeakerStatus>, now: Instant) -> Changes<SpeakerStatus> {
        self.must_allocate = true;
        self.sync.speakers = true;
        let changes = changes(&self.announcements.statuses, &statuses);
        for (node, status) in &changes {
            self.allocator.speaker(node, status.as_deref());
            self.first_reports.speaker(node, status.as_ref().is_some_and(|status| status.member.is_some()));
        }
        self.announcements.statuses = statuses;
        self.announcements.schedule(now, self.next_scan);
        changes
    }

    pub(super) fn handle_serving(&mut self, nodes: BTreeSet<String>, now: Instant) {
        self.must_allocate = true;
        self.sync.slices = true;
        self.announcements.serving = nodes;
        self.announcements.schedule(now, self.next_scan);
    }

    pub(super) fn handle_write(&mut self, key: ServiceKey, result: WriteResult, now: Instant) {
        self.must_allocate = true;
        self.pending_writes -= 1;
        let Some(record) = self.records.get_mut(&key) else { return };
        let write = record.in_flight.take();
        match result {
            WriteResult::Written(service) => {
                if self.is_live && write.as_ref().is_some_and(|write| write.change.addresses.is_some()) {
                    self.burst.note(now);
                }
                record.failures = 0;
                record.yielded = None;
                if let Some((since, _span)) = record.requested.take() {
                    self.outputs.push_back(Measurement::Allocation(now - since).into());
                }
                self.events.push(&key, &record.uid, write.map(|write| write.events).unwrap_or_default(), now);
                self.observe(*service, false, now);
            }
            WriteResult::Conflict(service) => {
                record.unconfirmed = write;
                self.observe(*service, false, now);
            }
            // The watch reports the deletion.
            WriteResult::Gone => return,
            WriteResult::Failed => {
                record.unconfirmed = write;
                record.failures = record.failures.saturating_add(1);
            }
        }
        self.due.insert(key);
    }

    pub(super) fn handle_cost(&mut self, stage: Stage, cost: Duration, now: Instant) {
        if let Stage::Announce | Stage::Count = stage {
            self.next_scan = self.next_scan.max(now + SCAN_THROTTLE.after(cost));
        } else if stage == Stage::Observe {
            self.observation.handle_cost(cost, now);
        }
    }

    /// A paused allocator does not settle, so no snapshot can become due.
    pub(super) fn next_snapshot(&self) -> Option<Instant> {
        self.holdings.publish_at.0.filter(|_| self.allocator.is_settled())
    }

    pub(super) fn poll_timeout(&self) -> Instant {
        let timeouts = [
            self.next_snapshot(),
            self.observation.diagnose_at.0,
            self.observation.observe_at.0,
            self.announcements.scan_at.0,
        ];
        timeouts.into_iter().flatten().fold(self.allocation_timeout(), Instant::min)
    }

    /// Runs the most urgent stage that is due.
    pub(super) fn advance(&mut self, now: Now) -> Option<Stage> {
        let (Now { instant, .. }, is_observable) = (now, self.sync.is_done() && self.is_live);
        if mem::take(&mut self.must_allocate) || self.allocation_timeout() <= instant {
            self.handle_timeouts(instant);
            self.allocate(now);
            return Some(Stage::Allocate);
        }
        if self.announcements.scan_at.take_due(instant) && self.sync.has_speakers() && self.is_live {
            self.announcements.refresh(&mut self.allocator);
            self.schedule_holdings(instant);
            self.announcements.scan(&mut self.records, &mut self.due, self.burst.is_on(instant), instant);
            self.must_allocate = true;
            return Some(Stage::Announce);
        }
        if self.allocator.is_settled() && self.holdings.publish_at.take_due(instant) {
            let counts = self.holdings.publish(&self.allocator, &self.announcements.current, &self.records, instant);
            self.outputs.extend(counts.map(Output::from));
            self.observation.schedule_problems(instant);
            return Some(Stage::Count);
        }
        if self.observation.diagnose_at.take_due(instant) && is_observable {
            let problems = self.observation.problems(&self.allocator, &self.announcements, &self.records);
            self.outputs.push_back(Measurement::Problems(problems).into());
            return Some(Stage::Diagnose);
        }
        if self.observation.observe_at.take_due(instant) && is_observable {
            self.observation.observe(&self.allocator, &self.announcements, &self.records, &self.nodes);
            return Some(Stage::Observe);
        }
        None
    }

    /// Emits the events of the last writes, once those have ended. Returns whether they have.
    pub(super) fn finish(&mut self, now: Instant) -> bool {
        if self.pending_writes == 0 {
            self.events.flush(&self.records, &mut self.outputs, now);
        }
        self.pending_writes == 0
    }

    fn is_paused(&self) -> bool {
        self.published.as_ref().is_some_and(|published| published.is_paused)
    }

    /// Applies a Service from the watch or from a response, unless a newer version is already known.
    fn observe(&mut self, service: ObservedService, is_from_watch: bool, now: Instant) {
        let ObservedService { uid, version, facts, status, probed_ports } = service;
        let key = &facts.key;
        let record = self.records.entry(key.clone()).or_default();
        if !is_newer(&version, &record.version) {
            return;
        }
        let mut replaces_waiting = false;
        if record.uid != uid {
            let previous = mem::replace(record, Record { uid, ..Record::default() });
            replaces_waiting = previous.allocation.is_some_and(|allocation| allocation.waits_for().is_some());
        }
        record.version = version;
        let previous = mem::replace(&mut record.observed, status);
        let has_other_ports = mem::replace(&mut record.probed_ports, probed_ports) != record.probed_ports;
        if !record.observed.addresses.is_empty() {
            self.announcements.include(key);
        }
        if previous.addresses != record.observed.addresses || (has_other_ports && record.announced.is_some()) {
            self.announcements.schedule(now, self.next_scan);
        }
        if facts.load_balancer || is_load_balancer(&self.allocator, key) {
            self.observation.schedule_problems(now);
            self.observation.schedule_observation(now);
        }
        let may_trace =
            is_from_watch && self.sync.is_done() && record.requested.is_none() && record.in_flight.is_none();
        if may_trace && facts.load_balancer && self.allocator.facts(key) != Some(&facts) {
            record.requested = Some((now, allocate_span(key)));
        }
        self.allocator.observe(facts, now);
        if replaces_waiting {
            self.schedule_holdings(now);
        }
    }

    /// Forgets a deleted Service, unless a response has already shown a newer Service of the same name.
    fn handle_deletion(&mut self, deleted: &ObservedService, now: Instant) {
        let other = self.records.get(&deleted.facts.key).filter(|record| record.uid != deleted.uid);
        if other.is_none_or(|record| !is_newer(&record.version, &deleted.version)) {
            self.forget(&deleted.facts.key, now);
        }
    }

    fn forget(&mut self, key: &ServiceKey, now: Instant) {
        // Any other Service matters only if it frees an address, and `allocate` notices that.
        if is_load_balancer(&self.allocator, key) {
            self.schedule_holdings(now);
        }
        self.records.remove(key);
        self.allocator.forget(key);
    }

    /// Schedules a snapshot of the holdings. They are incomplete, and so not published, before the initial sync.
    fn schedule_holdings(&mut self, now: Instant) {
        if self.sync.is_done() {
            self.observation.schedule_observation(now);
            self.holdings.schedule(self.burst.is_on(now), now, self.next_scan);
        }
    }

    /// When the stage `Allocate` has work without a new input.
    fn allocation_timeout(&self) -> Instant {
        let timeouts = [
            self.first_reports.wake_at(),
            self.sync.speakers_deadline.0,
            self.allocator.next_deadline().map(|until| self.clock.instant_of(until)),
        ];
        timeouts.into_iter().flatten().fold(self.events.wake_at(), Instant::min)
    }

    fn handle_timeouts(&mut self, now: Instant) {
        self.allocator.expire(self.clock.time_of(now));
        self.events.handle_timeout(&mut self.records, self.burst.is_on(now), &mut self.outputs, now);
        self.sync.speakers_deadline.take_due(now);
        if self.first_reports.subnet_timeout.take_due(now) {
            self.allocator.unblock(|source| matches!(source, Blocker::Supposed(_)));
        }
    }

    /// Makes all pending decisions and starts the resulting writes.
    fn allocate(&mut self, now: Now) {
        let instant = now.instant;
        if !self.sync.is_done() {
            if self.is_paused() || !self.sync.try_finish(instant) {
                return;
            }
            tracing::info!(services = self.records.len(), "initial sync complete; allocating addresses");
            if self.is_live {
                self.allocator.suppose_subnets();
                // Without the announcements, the first snapshot would show a working cluster as broken.
                self.announcements.refresh(&mut self.allocator);
                // The Services' conditions are still those of the previous leader, and show what has changed since.
                self.observation.observe(&self.allocator, &self.announcements, &self.records, &self.nodes);
            }
            self.holdings.publish_at.at(instant);
        }
        let has_stack = self.is_live && self.published.as_ref().is_some_and(|published| published.has_stack);
        self.allocator.wait_for_speakers(self.first_reports.must_wait(has_stack, &self.nodes, instant));

        // One round is not enough: a settled Service may free an address for which another waits.
        while !self.is_paused() && (!self.allocator.is_settled() || !self.due.is_empty()) {
            for (key, allocation) in self.allocator.settle(self.clock.time_of(instant)) {
                self.store_allocation(key, allocation, instant);
            }
            for key in mem::take(&mut self.due) {
                self.compare(key, now);
            }
        }
        if self.holdings.is_outdated(&self.allocator) {
            self.schedule_holdings(instant);
        }
        if self.pending_writes <= MAX_IN_FLIGHT / 4 && !self.burst.is_on(instant) {
            self.events.flush(&self.records, &mut self.outputs, instant);
        }
    }

    fn store_allocation(&mut self, key: ServiceKey, allocation: Allocation, now: Instant) {
        let Some(record) = self.records.get_mut(&key) else { return };
        let yielded = match &allocation {
            Allocation::Assign(assignment) => assignment.yielded.clone(),
            Allocation::Waiting(waiting) => waiting.yielded.clone(),
            Allocation::LeaveAlone | Allocation::Disown | Allocation::Keep(_) | Allocation::Release(_) => None,
        };
        record.yielded = yielded.or(record.yielded.take());
        let waits_for = allocation.waits_for();
        record.reminded = waits_for.map(|_| record.reminded.unwrap_or(now));
        let addresses_changed = record.allocation.as_ref().and_then(Allocation::addresses) != allocation.addresses();
        let reason_changed = record.allocation.as_ref().and_then(Allocation::waits_for) != waits_for;
        let has_addresses = allocation.addresses().is_some_and(|addresses| !addresses.is_empty());
        record.allocation = Some(allocation);
        if addresses_changed {
            // The conditions described the previous addresses.
            (record.announced, record.reachable) = Default::default();
            record.allocated_at = has_addresses.then_some(now);
            record.allocated_at.inspect(|at| self.announcements.handle_allocation(*at));
            self.announcements.include(&key);
            self.announcements.schedule(now, self.next_scan);
        }
        self.due.insert(key);
        if reason_changed {
            self.schedule_holdings(now);
        }
    }

    /// Writes the status of a Service if it differs from the decision.
    fn compare(&mut self, key: ServiceKey, now: Now) {
        let Some(record) = self.records.get_mut(&key).filter(|record| record.in_flight.is_none()) else { return };
        if let Some(events) = record.confirm_write() {
            self.events.push(&key, &record.uid, events, now.instant);
        }
        let Some(allocation) = &record.allocation else { return };
        let tentative = self.allocator.tentative(&key);
        let desired = DesiredStatus::of(allocation, &tentative, record.announced.as_ref(), &record.observed)
            .with_unused(self.allocator.unused(&key))
            .with_reachability(&record.reachable);
        let Some(change) = desired.change(&record.observed, now.wall) else {
            record.requested = None;
            self.allocator.settled(&key);
            return;
        };

        let mut events = events::for_replacements(&self.allocator, &change, &record.observed);
        events.extend(events::for_change(allocation, &change, &record.observed, record.yielded.as_ref()));
        record.in_flight = Some(Write { change: change.clone(), events });
        let span = record.requested.as_ref().map_or_else(|| allocate_span(&key), |(_, span)| span.clone());
        let write = StatusWrite { key, change, version: record.version.clone(), failures: record.failures, span };
        self.outputs.push_back(Output::WriteStatus(Box::new(write)));
        self.pending_writes += 1;
    }
}

/// Whether the last observed version of a Service has the type `LoadBalancer`.
fn is_load_balancer(allocator: &Allocator, key: &ServiceKey) -> bool {
    allocator.facts(key).is_some_and(|facts| facts.load_balancer)
}

/// Starts the trace of one allocation, from the watch event to the write.
fn allocate_span(key: &ServiceKey) -> Span {
    info_span!(target: TRACED, parent: None, "allocate", service = %key)
}
