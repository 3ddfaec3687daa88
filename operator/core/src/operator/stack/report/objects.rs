//! Decides the status of each pool, advertisement, peer, BFD profile and community.

use super::writes::Write;
use super::{Outcome, Reporter};
use crate::json;
use crate::operator::stack::Context;
use crate::operator::stack::cache::Cache;
use crate::operator::watch::Watched;
use crate::stack::configuration::Evaluation;
use crate::stack::configuration::accept::DirectResult;
use crate::stack::error::Scope;
use crate::stack::object::{Kind, ObjectId, is_leaving, is_ours};
use crate::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use crate::stack::status::object_status::{self, Known};
use crds::condition::{self, ConditionType};
use crds::names::annotation;
use crds::status::ObjectStatus;
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

impl Reporter {
    /// Reports on each configuration object whether it is active. `is_proved` says that the configuration has been Ready.
    pub(super) fn objects(
        &mut self,
        Context { cache, now, wake, .. }: &mut Context,
        outcome: &Outcome,
        is_proved: bool,
    ) {
        let results = outcome.evaluation.as_ref().map_or(&[][..], |evaluation| &evaluation.direct);
        let results =
            BTreeMap::from_iter(results.iter().rev().map(|result| ((result.kind, result.name.as_str()), result)));
        // An object is not reported as active before its configuration is. Errors are reported regardless, and an
        // object that was already active stays so.
        let content = outcome.active().map(|configuration| &configuration.content);
        let is_active = outcome.evaluation.as_ref().and_then(|evaluation| evaluation.content.as_ref()) == content;
        for (id, object) in configuration_objects(cache, Watched::Objects) {
            // The copy of one of MetalLB's objects shows the result of that object.
            let is_ours = is_ours(object) && object["metadata"]["annotations"][annotation::COPY_OF].is_null();
            let is_active = is_active && (is_proved || !is_edited_path(&id, object));
            let result = results.get(&(id.kind.as_str(), id.name.as_str())).copied();
            let result = result.filter(|result| is_active || result.error.is_some() || is_reported_active(object));
            // An object that was just deleted may still be in the cache.
            let is_removed = is_ours && outcome.planned.as_ref().is_some_and(|planned| !planned.contains(&id));
            if is_leaving(object) || is_removed || (!is_ours && result.is_none()) {
                continue;
            }
            let debounce_end =
                self.error_since.get(&(id.kind.as_str(), id.name.clone())).map(|since| *since + CROSS_OBJECT_DEBOUNCE);
            let debounce_until = debounce_end.filter(|until| *until > now.instant);
            let known = Known {
                id: &id,
                object,
                result: result.filter(|_| !is_ours),
                has_stood: debounce_until.is_none(),
                holdings: outcome.holdings.as_deref(),
                content,
            };
            wake.at(debounce_until);
            if let Some(wanted) = object_status::status(known, now.wall) {
                self.writes.push(Write::of_object(Watched::Objects(id.kind), &id, object, &wanted));
            }
        }
    }

    /// Reports on the objects in other namespaces that they have no effect there.
    pub(super) fn objects_elsewhere(&mut self, Context { setup, cache, now, .. }: &Context) {
        for (id, object) in configuration_objects(cache, Watched::Elsewhere) {
            if id.namespace == setup.namespace || is_leaving(object) {
                continue;
            }
            if let Some(wanted) = object_status::wrong_namespace(&id, object, &setup.namespace, now.wall) {
                self.writes.push(Write::of_object(Watched::Elsewhere(id.kind), &id, object, &wanted));
            }
        }
    }

    /// Finds the errors of separate objects that the rest of their commit has had the time to correct.
    pub(super) fn track_errors(&mut self, evaluation: &Evaluation, now: Instant) {
        let results = &evaluation.direct;
        let is_between = |v: &&DirectResult| v.error.as_ref().is_some_and(|error| error.scope == Scope::BetweenObjects);
        let invalid: Vec<_> = results.iter().filter(is_between).map(|v| (v.kind, v.name.clone())).collect();
        self.error_since.retain(|key, _| invalid.contains(key));
        for key in invalid {
            self.error_since.entry(key).or_insert(now);
        }

        // The evaluation has a problem for each of MetalLB's objects that has an error.
        let problems = evaluation.metallb.problems.iter();
        let of_metallb = BTreeSet::from_iter(problems.map(|problem| (problem.kind.as_str(), &problem.name)));
        let is_lasting = |result: &&DirectResult| {
            let since = self.error_since.get(&(result.kind, result.name.clone()));
            !of_metallb.contains(&(result.kind, &result.name))
                && since.is_none_or(|since| *since + CROSS_OBJECT_DEBOUNCE <= now)
        };
        self.object_errors = results.iter().filter(is_lasting).filter_map(|result| result.error.clone()).collect();
    }
}

/// Whether the object is a peer or an advertisement that was active before an edit. Flux may apply it without checking
/// the stack, so its new generation is reported only once the stack has been Ready with it.
fn is_edited_path(id: &ObjectId, object: &Value) -> bool {
    [Kind::BGPPeer, Kind::BGPAdvertisement, Kind::L2Advertisement].contains(&id.kind)
        && json::condition(object, ConditionType::Ready.as_str())["status"] == "True"
}

fn is_reported_active(object: &Value) -> bool {
    let status = ObjectStatus::deserialize(&object["status"]).unwrap_or_default();
    status.observed_generation == object["metadata"]["generation"].as_i64()
        && condition::get(&status.conditions, ConditionType::Ready).is_some_and(|ready| ready.status == "True")
}

fn configuration_objects(cache: &Cache, watched: fn(Kind) -> Watched) -> impl Iterator<Item = (ObjectId, &Value)> {
    Kind::CONFIGURATION.into_iter().flat_map(move |kind| {
        cache.all(watched(kind)).map(move |object| {
            let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default();
            (ObjectId::new(kind, text("namespace"), text("name")), object)
        })
    })
}
