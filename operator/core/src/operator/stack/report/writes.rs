//! Writes the statuses of a reconcile, and emits an event when a stack's status changes.
//!
//! A status is written only if it differs, and at most once a second per object.

use super::Reporter;
use crate::json::text;
use crate::operator::client::Client;
use crate::operator::output::EventType;
use crate::operator::request::{Request, Target, Verb};
use crate::operator::stack::Context;
use crate::operator::watch::Watched;
use crate::stack::input::manifests::Stack;
use crate::stack::object::ObjectId;
use crate::stack::status::source::flux_owner;
use crds::condition::{self, ConditionType};
use crds::{LoadBalancerStack, LoadBalancerStackStatus};
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The shortest time between two status writes for one object.
const SPACING: Duration = Duration::from_secs(1);
/// The pause after a failed status write.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Writes {
    queue: VecDeque<Write>,
    /// The time of each object's last status write, by UID. Each write drops the entries older than [`SPACING`].
    written: BTreeMap<String, Instant>,
    /// Each stack's status before a failed write, by UID. The write may have taken effect, and then needs its event.
    unanswered: BTreeMap<String, LoadBalancerStackStatus>,
}

pub(super) struct Write {
    pub(super) uid: String,
    pub(super) request: Request,
    pub(super) subject: Subject,
}

pub(super) enum Subject {
    /// A stack, with its new status.
    Stack(Box<(Stack, LoadBalancerStackStatus)>),
    /// A configuration object of this collection.
    Object(Watched),
    /// One of MetalLB's pools, with its new counters.
    Counters(Value),
}

impl Writes {
    pub(super) fn push(&mut self, write: Write) {
        self.queue.push_back(write);
    }
}

impl Write {
    pub(super) fn of_object(watched: Watched, id: &ObjectId, object: &Value, status: &Value) -> Self {
        Self::replacing(id.into(), text(&object["metadata"]["uid"]), status, Subject::Object(watched))
    }

    /// The UID keeps a recreated object from getting the status of its predecessor.
    fn replacing(target: Target, uid: String, status: &Value, subject: Subject) -> Self {
        let metadata = json!({"name": target.name, "uid": uid});
        let patch =
            json!({"apiVersion": target.api_version, "kind": target.kind, "metadata": metadata, "status": status});
        Self { uid, request: Request::new(target, Verb::ApplyStatus(patch)), subject }
    }
}

impl Reporter {
    pub(super) fn queue_stack(&mut self, context: &mut Context, stack: &Stack, wanted: LoadBalancerStackStatus) {
        if wanted != stack.status {
            let status = json!(wanted);
            let subject = Subject::Stack(Box::new((stack.clone(), wanted)));
            self.writes.push(Write::replacing(target_of(stack), stack.uid.clone(), &status, subject));
        } else if let Some(before) = self.writes.unanswered.remove(&stack.uid) {
            self.emit_events(&mut context.client, stack, &before, &wanted);
        }
    }

    pub(in crate::operator::stack) fn write_statuses(&mut self, context: &mut Context) -> Poll<()> {
        let now = context.now.instant;
        while let Some(write) = self.writes.queue.front() {
            if let Some(until) = self.writes.written.get(&write.uid).map(|last| *last + SPACING).filter(|it| *it > now)
            {
                context.wake.at(until);
                self.writes.queue.pop_front();
                continue;
            }

            let response = ready!(context.client.ask_last(write.request.clone()));
            let Some(Write { uid, subject, .. }) = self.writes.queue.pop_front() else { break };
            match response {
                Ok(written) => self.handle_written(context, uid, subject, written),
                // An old CRD of MetalLB has no status, so every further attempt would fail too.
                Err(failure) if failure.has_code(404) && matches!(subject, Subject::Counters(_)) => {
                    self.handle_written(context, uid, subject, Value::Null);
                }
                Err(failure) if failure.has_code(404) => {}
                Err(failure) => {
                    tracing::info!(%failure, "cannot write a status; retrying");
                    context.wake.at(now + RETRY);
                    if let Subject::Stack(stack) = subject {
                        self.writes.unanswered.entry(uid).or_insert(stack.0.status);
                    }
                }
            }
        }
        Poll::Ready(())
    }

    fn handle_written(&mut self, context: &mut Context, uid: String, subject: Subject, written: Value) {
        let now = context.now.instant;
        self.writes.written.retain(|_, last| now < *last + SPACING);
        self.writes.written.insert(uid.clone(), now);
        let watched = match subject {
            Subject::Stack(change) => {
                let (stack, status) = *change;
                let before = self.writes.unanswered.remove(&uid);
                self.emit_events(&mut context.client, &stack, before.as_ref().unwrap_or(&stack.status), &status);
                Watched::Stacks
            }
            Subject::Object(watched) => watched,
            Subject::Counters(counters) => {
                self.metallb.counters.insert(uid, counters);
                return;
            }
        };
        let is_edited = context.cache.wrote(watched, written);
        context.wake.at(is_edited.then_some(now));
    }

    /// Emits an event when `Stalled` appears or changes, and when the status of `Ready` changes.
    fn emit_events(
        &self,
        client: &mut Client,
        stack: &Stack,
        before: &LoadBalancerStackStatus,
        after: &LoadBalancerStackStatus,
    ) {
        let both = |type_| [before, after].map(|status| condition::get(&status.conditions, type_));
        let (type_, condition) = match (both(ConditionType::Stalled), both(ConditionType::Ready)) {
            ([was, Some(is)], _)
                if was.is_none_or(|was| {
                    (&was.status, &was.reason, &was.message) != (&is.status, &is.reason, &is.message)
                }) =>
            {
                (EventType::Warning, is)
            }
            (_, [was, Some(is)]) if was.is_none_or(|was| was.status != is.status) => match is.status.as_str() {
                "True" => (EventType::Normal, is),
                "False" => (EventType::Warning, is),
                _ => return,
            },
            _ => return,
        };

        // The Flux objects get the event too, because Flux itself reports only `status: 'Failed'`.
        let mut subjects = vec![target_of(stack).reference(Some(&stack.uid))];
        if stack.uid == self.active.uid && flux_owner(&stack.object).is_some() {
            subjects.extend_from_slice(&self.active.flux_owners);
        }
        for subject in subjects {
            client.publish(subject, type_, (&condition.reason, "Reconcile"), &condition.message);
        }
    }
}

fn target_of(stack: &Stack) -> Target {
    Target::typed::<LoadBalancerStack>(stack.object["metadata"]["namespace"].as_str().unwrap_or_default(), &stack.name)
}
