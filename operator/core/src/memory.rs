//! An API server in memory, and an [`Operator`] that is joined to it. The simulations and the tests use both.

mod store;

pub use store::Store;

use crate::Operator;
use crate::address::ServiceKey;
use crate::address::input::view::{NamespaceView, ServiceView};
use crate::cluster::{ByName, Node};
use crate::operator::{
    Caller, Event, Input, ListEvent, Measurement, Output, Request, Response, Selectors, Setup, StatusWrite, Target,
    WatchEvent, Watched, WriteResult,
};
use crate::stack::configuration::Evaluation;
use crate::time::Now;
use crds::SpeakerStatus;
use crds::names::{label, object};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt as _;
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// One term of an operator, with its watches. Dropping it ends the term as a crash would.
pub struct Leader {
    /// The operator.
    pub operator: Operator,
    /// The requests that have not been carried out yet.
    pub pending: VecDeque<Pending>,
    /// The events so far. The caller may take them.
    pub events: Vec<Event>,
    /// The measurements so far, if the caller has set this to a list.
    pub measurements: Option<Vec<Measurement>>,
    /// The result of the latest reconcile that has evaluated the configuration.
    pub evaluation: Option<Evaluation>,
    namespace: String,
    /// The version up to which the watches have delivered; `None` before their lists.
    seen: Option<u64>,
    watches: BTreeMap<Watched, (Target, Selectors)>,
    nodes: ByName<Node>,
    speakers: ByName<SpeakerStatus>,
    slices: ByName<EndpointSlice>,
}

/// A request of the operator.
pub enum Pending {
    /// A read or a write of one controller.
    Request(Caller, Box<Request>),
    /// A write of a Service's status.
    Status(Box<StatusWrite>),
}

impl Leader {
    /// Starts a term.
    #[must_use]
    pub fn start(setup: Setup, now: Now) -> Self {
        Self {
            namespace: setup.namespace.clone(),
            operator: Operator::new(setup, now),
            pending: VecDeque::new(),
            events: Vec::new(),
            measurements: None,
            evaluation: None,
            seen: None,
            watches: BTreeMap::new(),
            nodes: ByName::new(),
            speakers: ByName::new(),
            slices: ByName::new(),
        }
    }

    /// Steps until nothing is left to do at this time.
    pub fn run(&mut self, store: &mut Store, now: Now) {
        while self.step(store, now) {}
    }

    /// Delivers the watch events, lets the operator decide, and carries out one request. Returns false if there is none.
    pub fn step(&mut self, store: &mut Store, now: Now) -> bool {
        self.follow(store, now);
        self.decide(store, now);
        let Some(pending) = self.pending.pop_front() else { return false };
        store.set_time(now.wall);
        self.operator.handle_input(pending.carry_out(store), now);
        true
    }

    /// When to step again without a change in the store.
    #[must_use]
    pub fn poll_timeout(&self) -> Instant {
        self.operator.poll_timeout()
    }

    /// Runs all stages that are due, and collects their requests in [`Leader::pending`].
    pub fn decide(&mut self, store: &Store, now: Now) {
        loop {
            match self.operator.poll_output() {
                Some(Output::Request(caller, request, _)) => self.pending.push_back(Pending::Request(caller, request)),
                Some(Output::WriteStatus(write)) => self.pending.push_back(Pending::Status(write)),
                Some(Output::Watch(watched)) => {
                    let (target, selectors) = watched.selection(&self.namespace);
                    let objects = store.select(&target, &selectors).cloned().collect();
                    self.operator.handle_input(Input::Watched(watched, WatchEvent::Listed(objects)), now);
                    self.watches.insert(watched, (target, selectors));
                }
                Some(Output::Unwatch(watched)) => _ = self.watches.remove(&watched),
                Some(Output::Event(event)) => self.events.push(*event),
                Some(Output::Measurement(measured)) => {
                    self.measurements.iter_mut().zip([*measured]).for_each(|(all, it)| all.push(it))
                }
                Some(Output::Evaluated(evaluation)) => self.evaluation = Some(*evaluation),
                None if self.operator.advance(now).is_none() => return,
                None => {}
            }
        }
    }

    /// Delivers the latest version of each object that has changed. The first call lists them.
    pub fn follow(&mut self, store: &Store, now: Now) {
        let seen = self.seen.replace(store.version());
        let mut send = |input| self.operator.handle_input(input, now);
        if seen.is_none() {
            send(Input::Service(ListEvent::Started));
            send(Input::Namespace(ListEvent::Started));
        }

        let [mut has_nodes, mut has_speakers, mut has_slices] = [seen.is_none(); 3];
        for (target, object, is_deleted) in store.changes_since(seen.unwrap_or(0)) {
            for (watched, _) in
                self.watches.iter().filter(|(_, (all, selectors))| store::matches(target, object, all, selectors))
            {
                let event = if is_deleted { WatchEvent::Deleted } else { WatchEvent::Applied };
                send(Input::Watched(*watched, event(Box::new(object.clone()))));
            }
            let (name, is_own) = (&target.name, target.namespace == self.namespace);
            match target.kind.as_str() {
                "Service" => send(Input::Service(list_event((&service(object)).into(), is_deleted))),
                "Namespace" => {
                    let labels = NamespaceView::deserialize(object).unwrap_or_default().labels().clone();
                    send(Input::Namespace(list_event((name.clone(), labels), is_deleted)));
                }
                "Node" => has_nodes |= update(&mut self.nodes, name, Node::read(object), is_deleted),
                "Speaker" if is_own => {
                    let status = SpeakerStatus::deserialize(&object["status"]).unwrap_or_default();
                    has_speakers |= update(&mut self.speakers, name, status, is_deleted);
                }
                "EndpointSlice"
                    if is_own && object["metadata"]["labels"][label::SERVICE_NAME] == object::SPEAKERS_SERVICE =>
                {
                    let slice = EndpointSlice::deserialize(object).unwrap_or_default();
                    has_slices |= update(&mut self.slices, name, slice, is_deleted);
                }
                _ => {}
            }
        }

        if seen.is_none() {
            send(Input::Service(ListEvent::Listed));
            send(Input::Namespace(ListEvent::Listed));
        }
        let snapshots = [
            has_nodes.then(|| Input::Nodes(self.nodes.clone())),
            has_speakers.then(|| Input::Speakers(self.speakers.clone())),
            has_slices.then(|| Input::Slices(self.slices.clone())),
        ];
        snapshots.into_iter().flatten().for_each(send);
    }
}

impl Pending {
    /// Sends the request to the store, and returns the input with its response.
    pub fn carry_out(self, store: &mut Store) -> Input {
        match self {
            Self::Request(caller, request) => Input::Response(caller, store.answer(&request)),
            Self::Status(write) => {
                let target = service_target(&write.key);
                let result = match (store.patch_service(&target, &write), store.get(&target)) {
                    (_, None) => WriteResult::Gone,
                    (true, Some(written)) => WriteResult::Written((&service(written)).into()),
                    (false, Some(newer)) => WriteResult::Conflict((&service(newer)).into()),
                };
                Input::StatusWritten(write.key, result)
            }
        }
    }

    /// The input with this `response` to a controller's request. The write of a Service's status fails.
    #[must_use]
    pub fn answer_with(self, response: impl FnOnce(&Request) -> Response) -> Input {
        match self {
            Self::Request(caller, request) => Input::Response(caller, response(&request)),
            Self::Status(write) => Input::StatusWritten(write.key, WriteResult::Failed),
        }
    }
}

pub(crate) fn service_target(key: &ServiceKey) -> Target {
    Target::new("v1", "Service", key.namespace(), key.name())
}

fn service(object: &Value) -> ServiceView {
    ServiceView::deserialize(object).unwrap_or_default()
}

fn list_event<T>(object: T, is_deleted: bool) -> ListEvent<T> {
    if is_deleted { ListEvent::Deleted(object) } else { ListEvent::Applied(object) }
}

/// Returns whether the snapshot has changed.
fn update<T: PartialEq>(all: &mut ByName<T>, name: &str, object: T, is_deleted: bool) -> bool {
    if is_deleted {
        return all.remove(name).is_some();
    }
    let has_changed = all.get(name).is_none_or(|known| **known != object);
    if has_changed {
        all.insert(name.to_owned(), Arc::new(object));
    }
    has_changed
}
