//! Reports on MetalLB's objects, whose CRDs have no conditions: by the stack's warnings, by events, and by the counters
//! of each pool.

use super::Reporter;
use super::writes::{Subject, Write};
use crate::address::Holdings;
use crate::address::status::warnings::Warning;
use crate::json;
use crate::operator::EventType;
use crate::operator::request::{Request, Target, Verb};
use crate::operator::stack::Context;
use crate::operator::watch::Watched;
use crate::stack::configuration::metallb::{self, Outcome, Problem};
use crate::stack::error::{Scope, ValidationError};
use crate::stack::object::Kind;
use crate::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use crds::condition::Reason;
use crds::metallb::{POOL_COUNTERS, Source};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Instant;

/// What has been reported.
#[derive(Default)]
pub(super) struct Reported {
    pub(super) warnings: Vec<Warning>,
    /// The errors that fail the stack.
    pub(super) errors: Vec<ValidationError>,
    /// When each error is due to be reported, by its message; `None` once it has been.
    due: BTreeMap<String, Option<Instant>>,
    /// The last counters of each pool, by UID. An older CRD drops them, so the object cannot show that they were written.
    pub(super) counters: BTreeMap<String, Value>,
}

impl Reporter {
    /// Updates the warnings, and emits an event for each new one. An error between two objects first waits for the rest
    /// of its commit.
    pub(super) fn metallb_problems(&mut self, context: &mut Context, outcome: &Outcome) {
        let now = context.now.instant;
        let earlier = std::mem::take(&mut self.metallb.due);
        let mut shown = Vec::new();
        for problem in &outcome.problems {
            let message = problem.error.to_string();
            let first_due =
                if problem.error.scope == Scope::BetweenObjects { now + CROSS_OBJECT_DEBOUNCE } else { now };
            let mut due = earlier.get(&message).copied().unwrap_or(Some(first_due));
            if due.take_if(|at| *at <= now).is_some() {
                publish_problem(context, problem, &message);
            }

            if due.is_none() {
                shown.push(problem);
            }
            context.wake.at(due);
            self.metallb.due.insert(message, due);
        }
        self.metallb.warnings = metallb::warnings(shown, outcome);
        let invalid = outcome.problems.iter().filter(|problem| problem.is_invalid());
        self.metallb.errors = invalid.map(|problem| problem.error.clone()).collect();
    }

    /// Queues the counters that MetalLB's controller would write, for each active pool.
    pub(super) fn metallb_counters(&mut self, Context { setup, cache, .. }: &Context, holdings: &Holdings) {
        let earlier = std::mem::take(&mut self.metallb.counters);
        for pool in cache.all(Watched::Metallb(Kind::IPAddressPool)) {
            let (name, uid) = (json::name(pool), json::text(&pool["metadata"]["uid"]));
            let Some(counted) = holdings.pools.get(name) else { continue };
            let numbers = [counted.assigned_v4, counted.assigned_v6, counted.available_v4, counted.available_v6];
            let wanted = json!(BTreeMap::from_iter(POOL_COUNTERS.into_iter().zip(numbers)));

            let is_shown = POOL_COUNTERS.iter().all(|field| pool["status"][field] == wanted[field]);
            let is_dropped = pool["status"][POOL_COUNTERS[0]].is_null() && earlier.get(&uid) == Some(&wanted);
            if is_shown || is_dropped {
                self.metallb.counters.insert(uid, wanted);
            } else {
                let target = Target::of_metallb(Kind::IPAddressPool, &setup.namespace, name);
                let request = Request::new(target, Verb::MergeStatus(json!({"status": wanted})));
                self.writes.push(Write { uid, request, subject: Subject::Counters(wanted) });
            }
        }
    }
}

fn publish_problem(Context { setup, cache, client, .. }: &mut Context, problem: &Problem, message: &str) {
    tracing::warn!(error = message, "one of MetalLB's objects is not active as it is written");
    if problem.error.reason == Reason::DeletedWithCRD {
        return;
    }

    let namespace = &setup.namespace;
    let (watched, target) = match &problem.source {
        Source::ConfigMap(name) => (Watched::Objects(Kind::ConfigMap), Target::child(Kind::ConfigMap, namespace, name)),
        Source::Object { .. } => {
            (Watched::Metallb(problem.kind), Target::of_metallb(problem.kind, namespace, &problem.name))
        }
    };
    let uid = cache.get(watched, namespace, &target.name).and_then(|it| it["metadata"]["uid"].as_str());
    client.publish(target.reference(uid), EventType::Warning, (problem.error.reason.as_str(), "Reconcile"), message);
}
