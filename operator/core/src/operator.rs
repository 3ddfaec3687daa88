//! The operator of one term as leader, without IO: watch events and responses go in, and requests come out.
//!
//! The product, `lbstack plan` and the simulations all run this type, so the order of its decisions has one home. An
//! input only records a fact. [`Operator::advance`] then runs one [`Stage`] at a time, the most urgent first.
//!
//! Each controller is the only writer of its objects. Two of them depend on each other: `stack` activates the
//! configuration from which `service` allocates, and `service` publishes the holdings that the guard protects.

mod client;
mod history;
mod ledger;
mod output;
mod paths;
mod request;
mod service;
mod speakers;
mod stack;
mod version;
mod watch;

pub use output::{Event, EventType, Measurement, Output, StatusWrite};
pub use request::{Caller, Failure, Request, Response, Selectors, Target, Verb};
pub use service::MAX_IN_FLIGHT;
pub use service::initial_sync::ListEvent;
pub use service::record::{ObservedService, WriteResult};
pub use service::status::Change;
pub use stack::cache::reduce_managed_fields;
pub use version::is_newer;
pub use watch::{WatchEvent, Watched};

use crate::address::{Allocation, Allocator, Holdings, ServiceKey};
use crate::cluster::{ByName, Node};
use crate::stack::object::Kind;
use crate::stack::status::update::ConditionUpdate;
use crate::time::Now;
use client::Client;
use crds::names::object::{CONFIGURATION, HISTORY, LEDGER};
use crds::{Configuration, SpeakerStatus};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::jiff::Timestamp;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The target of the spans that are exported as traces.
pub const TRACED: &str = "lbstack::traced";

/// What stays the same for a whole term.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The namespace in which the operator runs.
    pub namespace: String,
    /// The operator's pod, or `None` outside a cluster.
    pub pod_name: Option<String>,
    /// The class to serve while there is no stack. Empty means Services without a class.
    pub load_balancer_class: String,
    /// How long the objects of a deleted stack are kept at least.
    pub adoption: Duration,
    /// The last renewal of the Lease by the previous leader.
    pub unwatched_since: Option<Timestamp>,
    /// A random number from 0 to 1, so that many clusters do not resync at the same time.
    pub jitter: f64,
    /// Set if the cluster is only predicted.
    pub prediction: Option<Prediction>,
}

/// A predicted cluster has its CRDs, and no speaker will ever report in it. The operator therefore waits for no report,
/// and assumes that the nodes without one can announce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prediction {
    /// Every change counts as approved.
    Approved,
    /// The guard decides as in a real cluster.
    Guarded,
}

impl Setup {
    /// The default of `--adoption-seconds`.
    pub const ADOPTION_SECONDS: u32 = 30;
    /// The pod that [`Setup::new`] names.
    pub const POD: &str = "lbstack-operator";

    /// The first leader of an install with the default flags.
    #[must_use]
    pub fn new(namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            pod_name: Some(Self::POD.to_owned()),
            load_balancer_class: String::new(),
            adoption: Duration::from_secs(Self::ADOPTION_SECONDS.into()),
            unwatched_since: None,
            jitter: 0.0,
            prediction: None,
        }
    }
}

/// A fact from outside. It may hold passwords, so it is not `Debug`.
pub enum Input {
    /// An event of a collection that [`Output::Watch`] has asked for.
    Watched(Watched, WatchEvent),
    /// An event of the watch of all Services. They come one by one, so that a list needs little memory.
    Service(ListEvent<Box<ObservedService>>),
    /// An event of the watch of all Namespaces, each with its name and labels.
    Namespace(ListEvent<(String, BTreeMap<String, String>)>),
    /// All Nodes. An unchanged one keeps its `Arc`.
    Nodes(ByName<Node>),
    /// The statuses of all Speakers, likewise.
    Speakers(ByName<SpeakerStatus>),
    /// All EndpointSlices of the speakers' headless Service.
    Slices(ByName<EndpointSlice>),
    /// The stack's condition `FastFailoverUnavailable`, from [`crate::dead_pods`].
    FastFailover(ConditionUpdate),
    /// The response to an [`Output::Request`].
    Response(Caller, Response),
    /// The result of an [`Output::WriteStatus`].
    StatusWritten(ServiceKey, WriteResult),
    /// How many more events about Services the caller can take. Without this input, there is no limit.
    RoomForEvents(usize),
    /// The term ends. The operator only finishes its writes in flight, and stores the ledger and the history.
    Shutdown,
}

/// A unit of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Takes out the nodes that do not forward. Their clients fail until then.
    Paths,
    /// Decides the addresses, and writes the statuses of Services.
    Allocate,
    /// Turns the speakers' reports into the conditions of Services.
    Announce,
    /// Takes a snapshot of the holdings.
    Count,
    /// Lists the problems of the speakers and the Services.
    Diagnose,
    /// Describes the nodes and the Services for the history.
    Observe,
    /// Begins or continues a reconcile of the stack.
    Configure,
    /// Reads or writes the ledger or the history.
    Record,
    /// Creates Speakers, or marks their statuses as stale.
    Speakers,
}

/// All decisions of a leader.
pub struct Operator {
    stack: stack::Controller,
    services: service::Controller,
    ledger: ledger::Controller,
    history: history::Controller,
    paths: paths::Controller,
    speakers: speakers::Creator,
    stale_speakers: speakers::StaleMarker,
    is_stopping: bool,
}

impl Operator {
    /// Starts a term from nothing.
    #[must_use]
    pub fn new(setup: Setup, now: Now) -> Self {
        Self {
            services: service::Controller::new(setup.prediction.is_none(), now),
            ledger: ledger::Controller::new(&setup.namespace, now.instant),
            history: history::Controller::new(&setup, now.instant),
            paths: paths::Controller::new(&setup.namespace, now.instant),
            speakers: speakers::Creator::new(&setup.namespace),
            stale_speakers: speakers::StaleMarker::new(&setup.namespace),
            stack: stack::Controller::new(setup, now),
            is_stopping: false,
        }
    }

    /// Takes an input. Call [`Operator::advance`] after a batch of them.
    pub fn handle_input(&mut self, input: Input, now: Now) {
        match input {
            Input::Watched(watched, event) => {
                if watched == Watched::Objects(Kind::ConfigMap) {
                    event.state_of(LEDGER).inspect(|stored| self.ledger.handle_watched(stored));
                    event.state_of(CONFIGURATION).inspect(|stored| self.paths.handle_stored(stored, now.instant));
                    if matches!(event, WatchEvent::Deleted(_)) && event.state_of(HISTORY).is_some() {
                        self.history.handle_deletion();
                    }
                }
                self.stack.handle_update(stack::Update::Watched(watched, event), now);
                self.services.await_pools(self.stack.has_pending_pools());
            }
            Input::Service(event) => self.services.handle_service(event, now.instant),
            Input::Namespace(event) => self.services.handle_namespace(event),
            Input::Nodes(nodes) => {
                self.speakers.handle_nodes(&nodes, now.instant);
                self.services.handle_nodes(nodes.clone(), now.instant);
                self.stack.handle_update(stack::Update::Nodes(nodes), now);
            }
            Input::Speakers(statuses) => {
                self.paths.schedule(now.instant);
                let changes = self.services.handle_speakers(statuses, now.instant);
                self.stack.handle_update(stack::Update::Speakers(changes), now);
            }
            Input::Slices(slices) => {
                self.paths.schedule(now.instant);
                self.stale_speakers.schedule(now.instant);
                self.services.handle_serving(speakers::serving(&slices), now.instant);
                self.stack.handle_update(stack::Update::Slices(slices), now);
            }
            Input::FastFailover(condition) => self.stack.handle_fast_failover(condition, now),
            Input::Response(caller, response) => self.client(caller).handle_response(response),
            Input::StatusWritten(key, result) => self.services.handle_write(key, result, now.instant),
            Input::RoomForEvents(room) => self.services.events.room = room,
            Input::Shutdown => self.is_stopping = true,
        }
    }

    /// Runs the most urgent stage that is due, and returns it. `None` means that nothing is left to do at this time.
    pub fn advance(&mut self, now: Now) -> Option<Stage> {
        if self.is_stopping {
            return self.finish(now);
        }

        if self.paths.advance(self.stack.published(), self.services.reports(), now.instant) {
            return Some(Stage::Paths);
        }
        if let Some(stage) = self.services.advance(now) {
            self.pass_holdings(now);
            return Some(stage);
        }
        if self.stack.advance(&self.services.allocator, now) {
            self.pass_configuration(now);
            return Some(Stage::Configure);
        }
        if self.ledger.advance(&mut self.services, now.instant) || self.history.advance(now) {
            return Some(Stage::Record);
        }
        let serving = &self.services.announcements.serving;
        (self.speakers.advance(now.instant) || self.stale_speakers.advance(serving, now)).then_some(Stage::Speakers)
    }

    /// Takes the time that a stage has needed. The stages that scan all Services then leave the processor to others.
    pub fn handle_cost(&mut self, stage: Stage, cost: Duration, now: Instant) {
        self.services.handle_cost(stage, cost, now);
    }

    /// When to call [`Operator::advance`] without a new input.
    #[must_use]
    pub fn poll_timeout(&self) -> Instant {
        let timeouts = [
            self.paths.poll_timeout(),
            self.stack.poll_timeout(),
            self.ledger.poll_timeout(self.services.is_synced()),
            self.history.poll_timeout(),
            self.speakers.sweep.poll_timeout(),
            self.stale_speakers.sweep.poll_timeout(),
        ];
        timeouts.into_iter().flatten().fold(self.services.poll_timeout(), Instant::min)
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        use Caller::{History, Ledger, Paths, Speakers, Stack, StaleSpeakers};
        let callers = [Paths, Stack, Ledger, History, Speakers, StaleSpeakers];
        let of_caller = callers.into_iter().find_map(|caller| self.client(caller).outputs.pop_front());
        of_caller.or_else(|| self.services.outputs.pop_front())
    }

    /// The active configuration.
    #[must_use]
    pub fn configuration(&self) -> Option<&Configuration> {
        self.stack.active()
    }

    /// The latest snapshot of the holdings, or `None` before the initial sync.
    #[must_use]
    pub fn holdings(&self) -> Option<&Holdings> {
        self.services.holdings.published.as_deref()
    }

    /// The allocator, which knows every Service.
    #[must_use]
    pub const fn allocator(&self) -> &Allocator {
        &self.services.allocator
    }

    pub(crate) const fn allocator_mut(&mut self) -> &mut Allocator {
        &mut self.services.allocator
    }

    pub(crate) fn service_keys(&self) -> impl Iterator<Item = &ServiceKey> {
        self.services.records.keys()
    }

    /// The latest version of a Service.
    pub(crate) fn service(&self, key: &ServiceKey) -> Option<ObservedService> {
        Some(self.services.records.get(key)?.service(self.allocator().facts(key)?.clone()))
    }

    /// The allocator's latest decision for a Service.
    pub(crate) fn allocation(&self, key: &ServiceKey) -> Option<&Allocation> {
        self.services.records.get(key)?.allocation.as_ref()
    }

    /// Reconciles soon, even if nothing has changed.
    pub(crate) fn request_reconcile(&mut self, now: Now) {
        self.stack.handle_update(stack::Update::Other, now);
    }

    /// When the next reconcile or snapshot of the holdings is due, either of which may change the configuration.
    pub(crate) fn next_decision(&self) -> Option<Instant> {
        self.stack.poll_timeout().into_iter().chain(self.services.next_snapshot()).min()
    }

    /// How often the stage `Announce` has evaluated a Service. It measures that stage's work without a clock.
    #[must_use]
    pub const fn evaluated_services(&self) -> usize {
        self.services.announcements.evaluated
    }

    fn pass_holdings(&mut self, now: Now) {
        if let Some(holdings) = &self.services.holdings.published {
            self.stack.handle_holdings(holdings, now);
        }
        if let Some(observation) = self.services.observation.latest.take() {
            self.history.observation = Some(observation);
        }
    }

    fn pass_configuration(&mut self, now: Now) {
        if let Some(published) = self.stack.published()
            && self.services.handle_published(published, now)
        {
            self.paths.schedule(now.instant);
        }
        self.services.await_pools(self.stack.has_pending_pools());
        if self.stack.take_postponed_pools() {
            self.services.handle_postponed_pools(now);
        }
        if let Some(commit) = self.stack.commit.take() {
            self.history.handle_commit(commit);
        }
    }

    /// A reconcile that has begun still gets its responses, so that a written status has its event. The ledger waits
    /// for the writes of Services, because it includes the addresses that they release.
    fn finish(&mut self, now: Now) -> Option<Stage> {
        if self.stack.is_reconciling() && self.stack.advance(&self.services.allocator, now) {
            return Some(Stage::Configure);
        }
        let has_recorded = self.history.finish(now.instant)
            || (self.services.finish(now.instant) && self.ledger.finish(&mut self.services, now.instant));
        has_recorded.then_some(Stage::Record)
    }

    fn client(&mut self, caller: Caller) -> &mut Client {
        match caller {
            Caller::Stack => &mut self.stack.context.client,
            Caller::Ledger => &mut self.ledger.client,
            Caller::History => &mut self.history.client,
            Caller::Paths => &mut self.paths.client,
            Caller::Speakers => &mut self.speakers.sweep.client,
            Caller::StaleSpeakers => &mut self.stale_speakers.sweep.client,
        }
    }
}
