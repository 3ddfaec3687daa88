//! Stores the ledger, which lists the present or last holder of each address, in the ConfigMap `lbstack-ledger`.
//!
//! The ledger is read with a quorum read before the first allocation. Each write carries the `resourceVersion` that
//! this controller saw last, so it never overwrites a backup that it has not read. After another writer or a deletion,
//! the controller reads the ConfigMap, merges the added lines, and writes it again.
//!
//! The stack's CRD owns the ConfigMap, so it outlives every stack and is deleted with lbstack. A crash loses at most
//! the releases of the last second.

use super::client::Client;
use super::request::{Caller, Failure, Request, Target, Verb};
use super::service;
use crate::address::Ledger;
use crate::json::items;
use crate::stack::object::{Kind, Owner};
use crate::time::Wake;
use crds::names::object::LEDGER;
use crds::names::{field_manager, label};
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The shortest time between two writes, and the pause after a failed request.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// How long new holders are collected for one write. Only a restore from a backup needs them.
const HOLDERS_BATCH: Duration = Duration::from_secs(10);

type Data = BTreeMap<String, String>;

pub(super) struct Controller {
    pub(super) client: Client,
    target: Target,
    state: State,
    stored: Stored,
    /// The `resourceVersion` that the watch has shown last, and whether it is yet to be compared with `stored`.
    watched: (Option<String>, bool),
    /// The allocator's change counters of the retained and of the held addresses.
    seen: (u64, u64),
    write_at: Wake,
    not_before: Instant,
    is_finishing: bool,
}

enum State {
    /// The ConfigMap is unknown or has changed, and is read at this time.
    Reading(Instant),
    Idle,
    Writing(Data),
    /// The term has ended, and so has the last write.
    Finished,
}

/// The ConfigMap as of the last response.
#[derive(Default)]
struct Stored {
    /// `None` if there was no ConfigMap.
    version: Option<String>,
    lacks_owner: bool,
    data: Data,
}

impl Controller {
    pub(super) fn new(namespace: &str, now: Instant) -> Self {
        Self {
            client: Client::new(Caller::Ledger),
            target: Target::child(Kind::ConfigMap, namespace, LEDGER),
            state: State::Reading(now),
            stored: Stored::default(),
            watched: (None, false),
            seen: (0, 0),
            write_at: Wake::default(),
            not_before: now,
            is_finishing: false,
        }
    }

    /// Takes the ConfigMap from the watch, or null if it is gone.
    pub(super) fn handle_watched(&mut self, config_map: &Value) {
        let version = version_of(config_map);
        if version != self.watched.0 {
            self.watched = (version, true);
        }
    }

    pub(super) fn poll_timeout(&self, is_synced: bool) -> Option<Instant> {
        match self.state {
            State::Reading(at) if !self.client.is_waiting() => Some(at),
            State::Idle if is_synced => self.write_at.0,
            State::Reading(_) | State::Idle | State::Writing(_) | State::Finished => None,
        }
    }

    /// Returns whether there was anything to do.
    pub(super) fn advance(&mut self, services: &mut service::Controller, now: Instant) -> bool {
        if services.is_synced() {
            let counters = (services.allocator.ledger().changes(), services.allocator.changes());
            let (retained, held) = std::mem::replace(&mut self.seen, counters);
            self.write_at.at((retained != counters.0).then_some(self.not_before));
            self.write_at.at((held != counters.1).then(|| now + HOLDERS_BATCH));
        }
        if self.client.is_waiting() {
            return false;
        }

        match &self.state {
            State::Reading(at) if *at <= now || self.is_finishing => _ = self.read(services, now),
            State::Idle if std::mem::take(&mut self.watched.1) => {
                if self.watched.0.is_none() || self.watched.0 != self.stored.version {
                    self.state = State::Reading(now);
                }
            }
            State::Idle if services.is_synced() && (self.write_at.take_due(now) || self.is_finishing) => {
                self.not_before = now + WRITE_INTERVAL;
                let data = services.allocator.ledger_data();
                self.state = if self.stored.has(&data) { self.rest() } else { State::Writing(data) };
            }
            State::Writing(data) => _ = self.write(data.clone(), now),
            State::Reading(_) | State::Idle | State::Finished => return false,
        }
        true
    }

    /// Like [`Controller::advance`], but writes without a pause, and gives up after a failure.
    pub(super) fn finish(&mut self, services: &mut service::Controller, now: Instant) -> bool {
        self.is_finishing = true;
        services.is_synced() && self.advance(services, now)
    }

    /// The state in which nothing is left to write.
    const fn rest(&self) -> State {
        if self.is_finishing { State::Finished } else { State::Idle }
    }

    /// Reads the ConfigMap, and merges the lines that are new since the last response.
    fn read(&mut self, services: &mut service::Controller, now: Instant) -> Poll<()> {
        match ready!(self.client.ask_last(Request::new(self.target.clone(), Verb::Get))) {
            Ok(found) => {
                let found = Stored::read(&found);
                let (added, unread) = Ledger::read_added(&found.data, &self.stored.data);
                for line in unread {
                    tracing::warn!(line, "ignoring an invalid line of ConfigMap {LEDGER}");
                }
                services.load_ledger(added);
                self.stored = found;
                self.state = State::Idle;
                self.write_at.at(self.not_before);
            }
            Err(failure) => {
                tracing::warn!(%failure, "cannot update ConfigMap {LEDGER}; retrying");
                self.state = if self.is_finishing { State::Finished } else { State::Reading(now + WRITE_INTERVAL) };
            }
        }
        Poll::Ready(())
    }

    fn write(&mut self, data: Data, now: Instant) -> Poll<()> {
        let response = ready!(self.send(data));
        self.client.end_step();
        self.state = State::Idle;
        match response {
            Ok(Some(written)) => {
                self.stored = Stored::read(&written);
                return Poll::Ready(());
            }
            Err(failure) if failure.has_code(409) || (failure.has_code(404) && self.stored.version.is_some()) => {
                self.state = State::Reading(now);
                return Poll::Ready(());
            }
            Ok(None) => tracing::debug!("not writing ConfigMap {LEDGER}, because the stack's CRD is deleted"),
            Err(failure) => tracing::warn!(%failure, "cannot update ConfigMap {LEDGER}; retrying"),
        }
        self.state = self.rest();
        self.write_at.at(self.not_before);
        Poll::Ready(())
    }

    /// Returns `None` if the ConfigMap would have no owner.
    fn send(&mut self, data: Data) -> Poll<Result<Option<Value>, Failure>> {
        let Some(owner) = ready!(self.client.read_owner())? else { return Poll::Ready(Ok(None)) };
        self.client.ask(Request::new(self.target.clone(), self.stored.replacement(data, &owner))).map_ok(Some)
    }
}

impl Stored {
    fn read(config_map: &Value) -> Self {
        Self {
            version: version_of(config_map),
            lacks_owner: !config_map.is_null() && items(&config_map["metadata"]["ownerReferences"]).next().is_none(),
            data: Data::deserialize(&config_map["data"]).unwrap_or_default(),
        }
    }

    fn has(&self, data: &Data) -> bool {
        !self.lacks_owner && without_numbers(data).eq(without_numbers(&self.data))
    }

    fn replacement(&self, data: Data, owner: &Owner) -> Verb {
        let labels = json!({label::MANAGED_BY: label::MANAGED_BY_OPERATOR});
        let metadata = json!({"name": LEDGER, "labels": labels, "ownerReferences": owner.references()});
        let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
        let Some(version) = &self.version else { return Verb::Create(object) };

        object["metadata"]["resourceVersion"] = json!(version);
        for key in self.data.keys().filter(|key| !data.contains_key(*key)) {
            object["data"][key] = Value::Null;
        }
        Verb::Merge(field_manager::OPERATOR, object)
    }
}

fn version_of(config_map: &Value) -> Option<String> {
    config_map["metadata"]["resourceVersion"].as_str().map(str::to_owned)
}

/// The lines without their numbers, which a new leader assigns again.
fn without_numbers(data: &Data) -> impl Iterator<Item = (&String, &str)> {
    data.iter().flat_map(|(key, lines)| lines.lines().map(move |line| (key, line.trim_end_matches(char::is_numeric))))
}
