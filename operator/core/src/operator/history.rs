//! Keeps the history in the ConfigMap `lbstack-history`, and logs each change of it. [`crate::history`] decides what
//! it records.
//!
//! The ConfigMap has no label of the operator's, so that no release prunes it. It is deleted with the stack's CRD.

use super::Setup;
use super::client::Client;
use super::request::{Caller, Failure, Request, Target, Verb};
use crate::history::{Change, Commit, History, Kind, Observation, Recorder};
use crate::time::{Now, Wake};
use crds::names::object::{HISTORY, HISTORY_KEY};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The least time between two writes, and so the most that a killed leader loses of a small history.
const WRITE_INTERVAL: Duration = Duration::from_secs(3);
/// A larger history is written less often, so that etcd gets at most this many bytes a second.
const BYTES_PER_SECOND: u64 = 20_000;

pub(super) struct Controller {
    pub(super) client: Client,
    target: Target,
    /// `None` until the stored history has been read.
    history: Option<History>,
    recorder: Recorder,
    /// The state of the nodes and the Services, until it is recorded.
    pub(super) observation: Option<Observation>,
    /// The latest commit, and whether it is yet to be recorded.
    commit: Option<(Commit, bool)>,
    /// The text of the write in flight.
    writing: Option<String>,
    write_at: Wake,
    not_before: Instant,
    /// The last write has failed, so the next failure needs no warning.
    is_failing: bool,
    /// The write in flight began after the end of the term, so it is not repeated.
    is_last_write: bool,
}

impl Controller {
    pub(super) fn new(setup: &Setup, now: Instant) -> Self {
        Self {
            client: Client::new(Caller::History),
            target: Target::typed::<ConfigMap>(&setup.namespace, HISTORY),
            history: None,
            recorder: Recorder::new(setup.unwatched_since),
            observation: None,
            commit: None,
            writing: None,
            write_at: Wake::default(),
            not_before: now,
            is_failing: false,
            is_last_write: false,
        }
    }

    pub(super) fn handle_commit(&mut self, commit: Commit) {
        if self.commit.as_ref().is_none_or(|(known, _)| *known != commit) {
            self.commit = Some((commit, true));
        }
    }

    /// Writes the history again, after someone has deleted its ConfigMap.
    pub(super) fn handle_deletion(&mut self) {
        self.write_at.at(self.not_before);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        if self.client.is_waiting() {
            return None;
        }
        if self.history.is_some() { self.write_at.0 } else { Some(self.not_before) }
    }

    /// Returns whether there was anything to do.
    pub(super) fn advance(&mut self, now: Now) -> bool {
        let second = Timestamp::from_second(now.wall.as_second()).unwrap_or_default();
        let Some(history) = &mut self.history else {
            let is_due = !self.client.is_waiting() && self.not_before <= now.instant;
            if is_due {
                _ = self.load(second, now.instant);
            }
            return is_due;
        };

        let changes = if let Some(seen) = self.observation.take() {
            self.recorder.observe(history, &seen, second)
        } else if let Some((commit, is_new @ true)) = &mut self.commit {
            *is_new = false;
            Recorder::observe_commit(history, commit, second)
        } else {
            return self.store(now.instant, true);
        };
        self.write_at.at((!changes.is_empty()).then_some(self.not_before));
        changes.iter().for_each(log);
        true
    }

    /// Writes the last entries without a pause, and gives up after a failure.
    pub(super) fn finish(&mut self, now: Instant) -> bool {
        self.write_at = Wake(self.write_at.0.map(|_| now));
        self.store(now, false)
    }

    fn load(&mut self, second: Timestamp, now: Instant) -> Poll<()> {
        match ready!(self.client.ask_last(Request::new(self.target.clone(), Verb::Get))) {
            Ok(found) => {
                let stored = found["data"][HISTORY_KEY].as_str().unwrap_or_default();
                let mut history = History::read(stored);
                // Reading removes the excerpts that an earlier release has stored, and a quiet cluster has no other
                // cause to write.
                self.write_at.at((history.write() != stored).then_some(now));
                if history == History::default() {
                    history = History::begin(second);
                    self.recorder = Recorder::default();
                }
                self.history = Some(history);
            }
            Err(failure) => {
                tracing::debug!(%failure, "cannot read ConfigMap {HISTORY}; retrying");
                self.not_before = now + WRITE_INTERVAL;
            }
        }
        Poll::Ready(())
    }

    /// Begins or continues a write. Returns whether one was due.
    fn store(&mut self, now: Instant, may_retry: bool) -> bool {
        if self.client.is_waiting() {
            return false;
        }
        if self.writing.is_none() && self.write_at.take_due(now) {
            self.writing = self.history.as_ref().map(History::write);
            self.is_last_write = !may_retry;
            let bytes = self.writing.as_ref().map_or(0, String::len) as u64;
            self.not_before = now + WRITE_INTERVAL.max(Duration::from_secs(bytes / BYTES_PER_SECOND));
        }
        let Some(text) = self.writing.take() else { return false };
        let Poll::Ready(result) = self.send(&text) else {
            self.writing = Some(text);
            return true;
        };

        self.client.end_step();
        let was_failing = std::mem::replace(&mut self.is_failing, result.is_err());
        match result {
            Ok(()) => {}
            Err(failure) if self.is_last_write => {
                tracing::info!(%failure, "the last entries of ConfigMap {HISTORY} are lost")
            }
            Err(failure) => {
                self.write_at.at(self.not_before);
                if !was_failing {
                    tracing::warn!(%failure, "cannot write ConfigMap {HISTORY}; retrying");
                }
            }
        }
        true
    }

    /// Does nothing while lbstack is being uninstalled.
    fn send(&mut self, text: &str) -> Poll<Result<(), Failure>> {
        let Some(owner) = ready!(self.client.read_owner())? else { return Poll::Ready(Ok(())) };
        let metadata = json!({"name": HISTORY, "ownerReferences": owner.references()});
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {HISTORY_KEY: text}});
        self.client.ask(Request::new(self.target.clone(), Verb::Apply(object)).metadata_only()).map_ok(drop)
    }
}

fn log(change: &Change) {
    let (Change::Started(entry) | Change::Ended(entry) | Change::Removed(entry) | Change::Revised(entry)) = change;
    let (subject, reason, details) = (&entry.subject, &entry.reason, &entry.message);
    match (change, entry.kind, &entry.nodes[..]) {
        (_, Kind::Move, [from, to]) => {
            tracing::info!(addresses = entry.addresses, from, to, reason, details, "addresses moved to another node");
        }
        (Change::Removed(_), ..) => tracing::info!(subject, "a failing Service or a dead node was removed"),
        (Change::Ended(_), Kind::Outage, _) => tracing::info!(service = subject, "the outage has ended"),
        (_, Kind::Outage, _) => tracing::warn!(service = subject, reason, details, "an outage has begun"),
        (Change::Ended(_), Kind::NodeDown, _) => tracing::info!(node = subject, "the node is back"),
        (_, Kind::NodeDown, _) => tracing::warn!(node = subject, reason, details, "the node or its speaker is down"),
        (Change::Started(_), Kind::AtRisk, _) => {
            tracing::info!(node = subject, reason, details, "connections are at risk")
        }
        // The stack controller and the speakers log the others.
        _ => {}
    }
}
