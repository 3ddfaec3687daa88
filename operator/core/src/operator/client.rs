//! A controller's side of the API server: its one request in flight, the responses so far, and its other outputs.
//!
//! A step that needs a response calls [`Client::ask`], and returns `Pending` while there is none. Once the response
//! has arrived, the step runs again from its start, and the same call returns that response. A step must therefore be
//! safe to repeat, and a step with many requests keeps a queue of those that are left.

use super::output::{Event, EventType, Measurement, Output};
use super::request::{Caller, Failure, Request, Response, Target, Verb};
use crate::stack::object::{Kind, Owner, is_leaving};
use k8s_openapi::api::core::v1::ObjectReference;
use serde_json::Value;
use std::collections::VecDeque;
use std::task::{Poll, ready};
use tracing::Span;

pub(super) struct Client {
    caller: Caller,
    in_flight: Option<Request>,
    answered: Vec<(Request, Response)>,
    pub(super) outputs: VecDeque<Output>,
}

impl Client {
    pub(super) fn new(caller: Caller) -> Self {
        Self { caller, in_flight: None, answered: Vec::new(), outputs: VecDeque::new() }
    }

    /// Returns the response to `request` if this step has it, and sends the request otherwise.
    pub(super) fn ask(&mut self, request: Request) -> Poll<Response> {
        if let Some((_, response)) = self.answered.iter().find(|(earlier, _)| *earlier == request) {
            return Poll::Ready(response.clone());
        }
        self.outputs.push_back(Output::Request(self.caller, Box::new(request.clone()), Span::current()));
        self.in_flight = Some(request);
        Poll::Pending
    }

    /// Like [`Client::ask`], for the last request of a step or of an item in a queue.
    pub(super) fn ask_last(&mut self, request: Request) -> Poll<Response> {
        let response = ready!(self.ask(request));
        self.end_step();
        Poll::Ready(response)
    }

    /// Forgets the responses, so that the next step asks again.
    pub(super) fn end_step(&mut self) {
        self.answered.clear();
    }

    pub(super) fn handle_response(&mut self, response: Response) {
        self.answered.extend(self.in_flight.take().map(|request| (request, response)));
    }

    /// Whether the controller must not run, because a request is in flight.
    pub(super) const fn is_waiting(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Reads the stack's CRD, which owns every object that the operator creates. The CRD may have been recreated, and
    /// the garbage collector would delete an object that has the old UID.
    pub(super) fn read_owner(&mut self) -> Poll<Result<Option<Owner>, Failure>> {
        let crd = Target::child(Kind::CustomResourceDefinition, "", &crds::schema::stack_crd_name());
        self.ask(Request::new(crd, Verb::Get).metadata_only()).map_ok(|crd| owner(&crd))
    }

    /// Emits an event. `action` is one CamelCase word for what was attempted.
    pub(super) fn publish(
        &mut self,
        subject: ObjectReference,
        type_: EventType,
        (reason, action): (&str, &'static str),
        message: impl Into<String>,
    ) {
        let event = Event { subject, type_, reason: reason.to_owned(), action, message: message.into() };
        self.outputs.push_back(Output::Event(Box::new(event)));
    }

    pub(super) fn measure(&mut self, measurement: Measurement) {
        self.outputs.push_back(measurement.into());
    }
}

/// The stack's CRD as an owner, or `None` once its deletion has begun. Without it, an object would outlive lbstack.
pub(super) fn owner(crd: &Value) -> Option<Owner> {
    let uid = crd["metadata"]["uid"].as_str().filter(|_| !is_leaving(crd))?;
    Some(Owner { name: crds::schema::stack_crd_name(), uid: uid.to_owned() })
}
