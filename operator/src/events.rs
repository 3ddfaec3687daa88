//! Writes Kubernetes Events (events.k8s.io) in the background.
//!
//! Conditions are authoritative and events only explain them. So an event is dropped and counted if the queue is full
//! or the API server rejects it, and shutdown waits for the queue only briefly.

use crate::leader::Fence;
use api_client::error::chain;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder as KubeRecorder, Reporter};
use operator_core::operator as core;
use prometheus_client::metrics::counter::Counter;
use std::collections::BTreeMap;
use tokio::sync::{mpsc, oneshot};

/// The capacity of the queue. When it is full, new events are dropped, so bulk producers check [`Recorder::room`].
const QUEUE: usize = 2_048;
/// The part of the queue that bulk producers leave free for others.
const RESERVED: usize = 256;

/// How many recent events are remembered, so that a repeat increments the count of the original. The library keeps each
/// event (1.5 kB) for six minutes and scans all of them for every new one. Without this limit, thousands of
/// simultaneous allocations would spend more CPU time on events than on addresses.
const MAX_REMEMBERED: usize = 256;

enum Entry {
    Publish(Box<(Event, ObjectReference)>),
    /// Signals when all earlier entries have been processed.
    Flush(oneshot::Sender<()>),
}

/// Queues events for the task that writes them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Recorder {
    queue: mpsc::Sender<Entry>,
    dropped: Counter,
}

impl Recorder {
    /// Starts the task that writes events as the controller `lbstack-operator`. With a fence, only the leader writes.
    pub(crate) fn start(client: kube::Client, instance: String, fence: Option<Fence>, dropped: Counter) -> Self {
        let (queue, receiver) = mpsc::channel(QUEUE);
        let reporter =
            Reporter { controller: crds::names::field_manager::OPERATOR.to_owned(), instance: Some(instance) };
        tokio::spawn(write(receiver, Deduplicator::new(client, reporter), fence, dropped.clone()));
        Self { queue, dropped }
    }

    /// Queues an event. Its message is shortened to 1 kB.
    pub(crate) fn publish(&self, core::Event { subject: object, type_, reason, action, message }: core::Event) {
        let type_ = if type_ == core::EventType::Warning { EventType::Warning } else { EventType::Normal };
        let note = Some(crds::quote::message(&message, 1_024));
        let event = Event { type_, reason, note, action: action.to_owned(), secondary: None };
        if self.queue.try_send(Entry::Publish(Box::new((event, object)))).is_err() {
            self.dropped.inc();
        }
    }

    /// How many more events a bulk producer may queue.
    pub(crate) fn room(&self) -> usize {
        self.queue.capacity().saturating_sub(RESERVED)
    }

    /// Waits until every event queued so far is written or dropped.
    pub(crate) async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.queue.send(Entry::Flush(done)).await.is_ok() {
            // An error means that the task has ended, so there is nothing to wait for.
            let _ = flushed.await;
        }
    }
}

/// Wraps the library's recorder, and replaces it to clear its memory of recent events.
struct Deduplicator {
    client: kube::Client,
    reporter: Reporter,
    recorder: KubeRecorder,
    /// The last note for each kind, namespace, name and reason.
    notes: BTreeMap<[String; 4], Option<String>>,
}

impl Deduplicator {
    fn new(client: kube::Client, reporter: Reporter) -> Self {
        let recorder = KubeRecorder::new(client.clone(), reporter.clone());
        Self { recorder, client, reporter, notes: BTreeMap::new() }
    }

    /// Returns the recorder to use for `event`. The library ignores the note when it detects repeats and would send the
    /// old one again, so a changed note needs a new recorder.
    fn recorder(&mut self, event: &Event, object: &ObjectReference) -> &KubeRecorder {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let about = [text(&object.kind), text(&object.namespace), text(&object.name), event.reason.clone()];
        let is_other = match self.notes.get(&about) {
            Some(note) => *note != event.note,
            None => self.notes.len() == MAX_REMEMBERED,
        };
        if is_other {
            *self = Self::new(self.client.clone(), self.reporter.clone());
        }
        self.notes.insert(about, event.note.clone());
        &self.recorder
    }
}

async fn write(
    mut queue: mpsc::Receiver<Entry>,
    mut deduplicator: Deduplicator,
    fence: Option<Fence>,
    dropped: Counter,
) {
    while let Some(entry) = queue.recv().await {
        let (event, object) = match entry {
            Entry::Publish(entry) => *entry,
            Entry::Flush(waiting) => {
                // The waiter may have timed out.
                let _ = waiting.send(());
                continue;
            }
        };
        let request = deduplicator.recorder(&event, &object).publish(&event, &object);
        let response = match &fence {
            Some(fence) => fence.report(request).await,
            None => Ok(request.await),
        };
        let lost: String = match response {
            Ok(Ok(())) => continue,
            Ok(Err(error)) => chain(&error),
            Err(error) => error.to_string(),
        };
        dropped.inc();
        tracing::info!(error = lost, reason = event.reason, "cannot write an event; dropping it");
    }
}

#[cfg(test)]
mod tests;
