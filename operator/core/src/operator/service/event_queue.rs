//! Decides when the events about Services are emitted.
//!
//! Events wait here while a burst of statuses is written, because addresses come first, and while the recorder is full.

use crate::address::ServiceKey;
use crate::operator::output::{Measurement, Output};
use crate::operator::service::burst;
use crate::operator::service::events::{self, ServiceEvent};
use crate::operator::service::record::Records;
use crate::time::Wake;
use std::collections::VecDeque;
use std::time::Duration;
use std::time::Instant;

/// How long an event waits for the writes in flight. Only a burst delays it further.
const FLUSH_DELAY: Duration = Duration::from_secs(2);
/// The pause when the recorder is full. It writes a few hundred events in that time.
const FULL_RETRY: Duration = Duration::from_millis(500);
/// One event for each Service of the largest cluster. Beyond this limit, the oldest events are dropped.
const MAX_QUEUED: usize = 100_000;
/// The delay for warnings that are normal during a first install. A first stack becomes active, and its speakers start,
/// in less time.
const INSTALL_DELAY: Duration = Duration::from_secs(15);
/// How long new pods may take to pull their images and become ready.
pub(super) const START_DELAY: Duration = Duration::from_secs(5 * 60);
/// How often a waiting Service gets its warning again.
pub(super) const REMINDER_PERIOD: Duration = Duration::from_secs(45 * 60);
/// How often the Services are scanned for due reminders.
const REMINDER_SCAN: Duration = Duration::from_secs(60);

pub(super) struct Queued {
    key: ServiceKey,
    uid: String,
    event: ServiceEvent,
}

pub(in crate::operator) struct EventQueue {
    /// How many more events the recorder can take.
    pub(in crate::operator) room: usize,
    pub(super) ready: VecDeque<Queued>,
    /// Warnings that wait out [`INSTALL_DELAY`] or [`START_DELAY`], earliest first.
    delayed: VecDeque<(Instant, Queued)>,
    flush_at: Wake,
    remind_at: Instant,
}

impl EventQueue {
    pub(super) fn new(now: Instant) -> Self {
        let remind_at = now + REMINDER_SCAN;
        Self {
            room: usize::MAX,
            ready: VecDeque::new(),
            delayed: VecDeque::new(),
            flush_at: Wake::default(),
            remind_at,
        }
    }

    pub(super) fn push(&mut self, key: &ServiceKey, uid: &str, events: Vec<ServiceEvent>, now: Instant) {
        for event in events {
            let queued = |event| Queued { key: key.clone(), uid: uid.to_owned(), event };
            if let Some(warning) = event.warning_if_it_lasts() {
                self.delay(now + START_DELAY, queued(warning));
            }
            if event.awaits_speakers() {
                self.delay(now + START_DELAY, queued(event));
            } else if event.is_normal_during_install() {
                self.delay(now + INSTALL_DELAY, queued(event));
            } else {
                self.ready.push_back(queued(event));
            }
        }
        self.flush_at.at(now + FLUSH_DELAY);
    }

    fn delay(&mut self, until: Instant, queued: Queued) {
        self.delayed.insert(self.delayed.partition_point(|(at, _)| *at <= until), (until, queued));
    }

    pub(super) fn wake_at(&self) -> Instant {
        self.flush_at.0.map_or(self.remind_at, |at| at.min(self.remind_at))
    }

    pub(super) fn handle_timeout(
        &mut self,
        records: &mut Records,
        is_burst: bool,
        outputs: &mut VecDeque<Output>,
        now: Instant,
    ) {
        if self.flush_at.take_due(now) {
            if is_burst {
                self.flush_at.at(now + burst::WINDOW);
            } else {
                self.flush(records, outputs, now);
            }
        }
        if self.remind_at <= now {
            self.remind_at = now + REMINDER_SCAN;
            self.remind(records, now);
        }
    }

    /// Hands the recorder as many events as it has room for. A delayed warning is emitted only if it still applies.
    pub(super) fn flush(&mut self, records: &Records, outputs: &mut VecDeque<Output>, now: Instant) {
        while let Some((_, queued)) = self.delayed.pop_front_if(|(at, _)| *at <= now) {
            let record = records.get(&queued.key).filter(|record| record.uid == queued.uid);
            if record.is_some_and(|record| queued.event.still_applies(&record.observed)) {
                self.ready.push_back(queued);
            }
        }
        self.flush_at = Wake(self.delayed.front().map(|(at, _)| *at));
        while self.ready.len() > MAX_QUEUED {
            self.ready.pop_front();
            outputs.push_back(Measurement::EventDropped.into());
        }
        while let Some(Queued { key, uid, event }) = self.ready.pop_front_if(|_| self.room > 0) {
            self.room -= 1;
            if event.is_refusal() {
                outputs.push_back(Measurement::Refusal(event.reason.clone()).into());
            }
            tracing::info!(service = %key, reason = event.reason, note = event.message, "Service event");
            outputs.push_back(Output::Event(Box::new(event.about(&key, &uid))));
        }
        if !self.ready.is_empty() {
            self.flush_at.at(now + FULL_RETRY);
        }
    }

    /// Repeats the warning of each Service that has waited for another [`REMINDER_PERIOD`].
    fn remind(&mut self, records: &mut Records, now: Instant) {
        for (key, record) in records {
            let is_due = record.reminded.is_some_and(|at| now >= at + REMINDER_PERIOD);
            let Some(allocation) = record.allocation.as_ref().filter(|_| is_due) else { continue };
            record.reminded = Some(now);
            if let Some(event) = events::for_allocation(allocation, false) {
                self.push(key, &record.uid, vec![event], now);
            }
        }
    }
}
