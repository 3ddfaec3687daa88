//! What the operator asks its caller to do.

use super::request::{Caller, Request};
use super::service::status::Change;
use super::watch::Watched;
use crate::address::status::warnings::Warning;
use crate::address::{Holdings, ServiceKey};
use crate::problems::Subject;
use crate::stack::configuration::Evaluation;
use crds::reachability::ReachableReason;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tracing::Span;

/// An output. It may hold passwords, so it is not `Debug`.
pub enum Output {
    /// Send this request as a part of the trace, and pass the response on as `Input::Response`.
    Request(Caller, Box<Request>, Span),
    /// Patch the status of a Service, and pass the result on as `Input::StatusWritten`.
    WriteStatus(Box<StatusWrite>),
    /// List and watch this collection.
    Watch(Watched),
    /// End that watch.
    Unwatch(Watched),
    /// Record this Kubernetes Event.
    Event(Box<Event>),
    /// Update the metrics.
    Measurement(Box<Measurement>),
    /// The result of a reconcile, for a caller that reads no statuses.
    Evaluated(Box<Evaluation>),
}

/// A change to the status of a Service. Each Service has at most one in flight.
#[derive(Debug)]
pub struct StatusWrite {
    /// The Service.
    pub key: ServiceKey,
    /// The difference to its present status.
    pub change: Change,
    /// The `resourceVersion` on which the change was decided.
    pub version: String,
    /// How many writes of this Service have failed in a row, for the backoff.
    pub failures: u32,
    /// The trace of the allocation.
    pub span: Span,
}

/// The type of a Kubernetes Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventType {
    /// Something expected has happened.
    Normal,
    /// Someone may have to fix something.
    Warning,
}

/// A Kubernetes Event.
#[derive(Clone, Debug)]
pub struct Event {
    /// The object that it is about.
    pub subject: ObjectReference,
    /// Its type.
    pub type_: EventType,
    /// Its reason.
    pub reason: String,
    /// One CamelCase word for what was attempted.
    pub action: &'static str,
    /// Its note.
    pub message: String,
}

/// A fact for the metrics.
#[derive(Debug)]
pub enum Measurement {
    /// The number of the active configuration, if there is one.
    Configuration(Option<u64>),
    /// Whether the desired configuration is rejected.
    Stale(bool),
    /// A reconcile of the stack, which began at this time, has ended. Only the caller knows how long its last stage took.
    Reconcile(Instant),
    /// That reconcile has failed, and will be retried.
    ReconcileError,
    /// The conditions, warnings and problems of the active stack.
    Stack(Vec<Condition>, Vec<Warning>, Vec<Subject>),
    /// The problems of the speakers and the Services.
    Problems(Vec<Subject>),
    /// The usage of the pools.
    Pools(Arc<Holdings>),
    /// The number of Services that wait for an address, by reason.
    Waiting(BTreeMap<&'static str, i64>),
    /// The number of Services with each result of their probes.
    Reachable(BTreeMap<ReachableReason, i64>),
    /// The time from the watch event of a Service to its status write.
    Allocation(Duration),
    /// An event reports that a request was refused for this reason.
    Refusal(String),
    /// An event was dropped, because too many wait.
    EventDropped,
}

impl From<Measurement> for Output {
    fn from(measurement: Measurement) -> Self {
        Self::Measurement(Box::new(measurement))
    }
}
