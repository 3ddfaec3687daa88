//! Reports on MetalLB's objects, whose CRDs have no conditions: by the stack's warnings, by events, and by the counters
//! of each pool.

use super::{RETRY, Reporter};
use crate::events::reference;
use crate::stack::cache::{Cache, Watched};
use crate::stack::watch::metallb_resource;
use crds::condition::Reason;
use crds::metallb::{POOL_COUNTERS, Source};
use k8s_openapi::api::core::v1::{ConfigMap, ObjectReference};
use kube::runtime::events::EventType;
use operator_core::address::Holdings;
use operator_core::address::status::warnings::Warning;
use operator_core::json;
use operator_core::stack::configuration::metallb::{self, Outcome, Problem};
use operator_core::stack::error::Scope;
use operator_core::stack::object::Kind;
use operator_core::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// What has been reported.
#[derive(Default)]
pub(super) struct Reported {
    pub(super) warnings: Vec<Warning>,
    /// When each error is due to be reported, by its message; `None` once it has been.
    due: BTreeMap<String, Option<Instant>>,
    /// The last counters of each pool, by UID. An older CRD drops them, so the object cannot show that they were written.
    counters: BTreeMap<String, Value>,
}

impl Reporter {
    /// Updates the warnings, and emits an event for each new one. An error between two objects first waits for the rest
    /// of its commit.
    pub(crate) fn metallb_problems(&mut self, cache: &Cache, outcome: &Outcome) {
        let now = Instant::now();
        let earlier = std::mem::take(&mut self.metallb.due);
        let mut shown = Vec::new();
        for problem in &outcome.problems {
            let message = problem.error.to_string();
            let first_due =
                if problem.error.scope == Scope::BetweenObjects { now + CROSS_OBJECT_DEBOUNCE } else { now };
            let mut due = earlier.get(&message).copied().unwrap_or(Some(first_due));
            if due.take_if(|at| *at <= now).is_some() {
                self.publish_problem(cache, problem, &message);
            }

            if due.is_none() {
                shown.push(problem);
            }
            self.wake.at(due);
            self.metallb.due.insert(message, due);
        }
        self.metallb.warnings = metallb::warnings(shown, outcome.removal_id.as_deref());
    }

    fn publish_problem(&self, cache: &Cache, problem: &Problem, message: &str) {
        tracing::warn!(error = message, "one of MetalLB's objects is not active as it is written");
        if problem.error.reason == Reason::DeletedWithCRD {
            return;
        }

        let namespace = &self.context.namespace;
        let uid = |watched, name| cache.get(watched, namespace, name).and_then(|it| it["metadata"]["uid"].as_str());
        let subject = match &problem.source {
            Source::ConfigMap(name) => {
                reference::<ConfigMap>(namespace, name, uid(Watched::Objects(Kind::ConfigMap), name))
            }
            Source::Object { .. } => ObjectReference {
                api_version: Some(metallb_resource(problem.kind).api_version),
                kind: Some(problem.kind.to_string()),
                ..reference::<ConfigMap>(namespace, &problem.name, uid(Watched::Metallb(problem.kind), &problem.name))
            },
        };
        self.context.recorder.publish(
            subject,
            EventType::Warning,
            (problem.error.reason.as_str(), "Reconcile"),
            message,
        );
    }

    /// Writes the counters that MetalLB's controller would write, for each active pool.
    pub(crate) async fn metallb_counters(&mut self, cache: &Cache, holdings: &Holdings) {
        let earlier = std::mem::take(&mut self.metallb.counters);
        for pool in cache.all(Watched::Metallb(Kind::IPAddressPool)) {
            let (name, uid) = (json::name(pool), json::text(&pool["metadata"]["uid"]));
            let Some(counted) = holdings.pools.get(name) else { continue };
            let numbers = [counted.assigned_v4, counted.assigned_v6, counted.available_v4, counted.available_v6];
            let wanted = json!(BTreeMap::from_iter(POOL_COUNTERS.into_iter().zip(numbers)));

            let is_shown = POOL_COUNTERS.iter().all(|field| pool["status"][field] == wanted[field]);
            let is_dropped = pool["status"][POOL_COUNTERS[0]].is_null() && earlier.get(&uid) == Some(&wanted);
            if is_shown || is_dropped || self.write_counters(name, &uid, &wanted).await {
                self.metallb.counters.insert(uid, wanted);
            }
        }
    }

    async fn write_counters(&mut self, pool: &str, uid: &str, counters: &Value) -> bool {
        if let Some(until) = self.too_early(uid) {
            self.wake.at(until);
            return false;
        }

        self.record_write(uid);
        match self.writer.merge_status(&metallb_resource(Kind::IPAddressPool), pool, counters).await {
            Err(error) if !error.is_not_found() => {
                tracing::info!(%error, "cannot write the counters of a pool; retrying");
                self.wake.at(Instant::now() + RETRY);
                false
            }
            _ => true,
        }
    }
}
