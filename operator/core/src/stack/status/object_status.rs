//! The status of a configuration object: whether it is active, and for a pool also its usage.
//!
//! An object that was created from the stack is always active. A direct object has its own validation result. A
//! reference to a missing object sets only `Ready=False`, because it resolves when that object appears. Other errors
//! also set `Stalled`.

use crate::address::input::notation;
use crate::address::{Holdings, PoolCounters};
use crate::stack::configuration::accept::DirectResult;
use crate::stack::error::{Scope, ValidationError};
use crate::stack::object::{Kind, ObjectId};
use crate::stack::status::report::dated;
use crate::stack::status::{degraded, draining};
use crds::condition::{self, ConditionType, Reason, condition};
use crds::configuration::Content;
use crds::ip_address_pool::{IPAddressPoolStatus, PoolSummary};
use crds::status::ObjectStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

/// The highest number that a summary shows.
const MOST_SHOWN: i64 = 999_999;

/// How many CIDRs with host bits a pool's condition explains.
const MOST_NOTES: usize = 5;

/// The input of [`status`].
#[derive(Clone, Copy, Debug)]
pub struct Known<'a> {
    /// The identity of the object.
    pub id: &'a ObjectId,
    /// The object as it is in the cluster.
    pub object: &'a Value,
    /// The validation result, if it is a direct object.
    pub result: Option<&'a DirectResult>,
    /// An error between objects has lasted too long to be caused by a half-applied commit.
    pub has_stood: bool,
    /// The held addresses, or `None` while they are unknown.
    pub holdings: Option<&'a Holdings>,
    /// The active configuration.
    pub content: Option<&'a Content>,
}

/// The desired status, or `None` if the object has it already.
#[must_use]
pub fn status(known: Known<'_>, wall: Timestamp) -> Option<Value> {
    let present = &known.object["status"];
    let generation = known.object["metadata"]["generation"].as_i64().unwrap_or_default();
    let before: ObjectStatus = serde_json::from_value(present.clone()).unwrap_or_default();
    let mut wanted = wanted(known.result, known.has_stood);
    if known.id.kind == Kind::IPAddressPool {
        note_host_bits(&known.object["spec"], &mut wanted);
        wanted.extend(pool_conditions(known, &before.conditions));
    }
    let complete = |it| dated(&before.conditions, Condition { observed_generation: Some(generation), ..it }, wall);
    let conditions = wanted.into_iter().map(complete).collect();
    let wanted = if known.id.kind == Kind::IPAddressPool {
        json!(pool_status(known, conditions, generation))
    } else {
        json!(ObjectStatus { observed_generation: Some(generation), conditions })
    };
    (known.id.kind.is_configuration() && wanted != *present).then_some(wanted)
}

/// The status of an object outside the operator's namespace; `None` if the object has it already.
#[must_use]
pub fn wrong_namespace(id: &ObjectId, object: &Value, operator_namespace: &str, wall: Timestamp) -> Option<Value> {
    let why =
        format!("the operator uses only the objects of its own namespace, {operator_namespace}; move this one there");
    let error = ValidationError::new(id, "metadata.namespace", Reason::WrongNamespace, why).with_value(&id.namespace);
    let result = DirectResult { kind: id.kind.as_str(), name: id.name.clone(), error: Some(error), warning: None };
    status(Known { id, object, result: Some(&result), has_stood: true, holdings: None, content: None }, wall)
}

/// Adds the real range of each CIDR with host bits to the `Ready` condition of an active pool.
fn note_host_bits(spec: &Value, conditions: &mut [Condition]) {
    let spec = serde_json::from_value(spec.clone()).unwrap_or_default();
    for ready in conditions.iter_mut().filter(|c| c.type_ == ConditionType::Ready.as_str() && c.status == "True") {
        ready.message.extend(notation::host_bit_notes(&spec).take(MOST_NOTES).map(|note| format!("; {note}")));
    }
}

fn pool_status(known: Known<'_>, conditions: Vec<Condition>, generation: i64) -> IPAddressPoolStatus {
    let before: IPAddressPoolStatus = serde_json::from_value(known.object["status"].clone()).unwrap_or_default();
    let mut status = IPAddressPoolStatus { observed_generation: Some(generation), conditions, ..before };
    if let Some(holdings) = known.holdings {
        let counters = holdings.pools.get(&known.id.name).copied().unwrap_or_default();
        status.summary = Some(summary(&counters));
        status.total_ipv4 = Some(counters.total_v4);
        status.total_ipv6 = Some(counters.total_v6);
        status.assigned_ipv4 = Some(counters.assigned_v4);
        status.assigned_ipv6 = Some(counters.assigned_v6);
        status.available_ipv4 = Some(counters.available_v4);
        status.available_ipv6 = Some(counters.available_v6);
        status.resting = Some(counters.resting);
        status.reserved = Some(counters.reserved);
        status.draining = Some(counters.draining);
        status.blocked = Some(counters.blocked);
    }
    status
}

/// The columns of `kubectl get`: one number, or one per family for a dual-stack pool.
fn summary(counters: &PoolCounters) -> PoolSummary {
    let has_v4 = counters.total_v4 > 0 || counters.assigned_v4 > 0;
    let has_v6 = counters.total_v6 > 0 || counters.assigned_v6 > 0;
    let figure = |v4: i64, v6: i64| match (has_v4, has_v6) {
        (true, true) => format!("{} v4, {} v6", short(v4), short(v6)),
        (false, true) => short(v6),
        (true | false, false) => short(v4),
    };
    PoolSummary {
        assigned: Some(figure(counters.assigned_v4, counters.assigned_v6)),
        available: Some(figure(counters.available_v4, counters.available_v6)),
    }
}

/// Abbreviates large numbers. The size of an IPv6 range has up to nineteen digits.
fn short(number: i64) -> String {
    if number > MOST_SHOWN { format!(">{MOST_SHOWN}") } else { number.to_string() }
}

/// `Draining` and `Degraded`. They stay unchanged while the held addresses are unknown.
fn pool_conditions(known: Known<'_>, before: &[Condition]) -> impl Iterator<Item = Condition> {
    type Message = fn(&Content, &Holdings, &str) -> Option<String>;
    let all: [(_, _, Message); 2] = [
        (ConditionType::Draining, Reason::HoldersRemain, draining::of_pool),
        (ConditionType::Degraded, Reason::TrafficAtRisk, degraded::of_pool),
    ];
    all.into_iter().filter_map(move |(type_, reason, message)| {
        let (Some(content), Some(holdings)) = (known.content, known.holdings) else {
            return condition::get(before, type_).cloned();
        };
        Some(condition(type_, true, reason.as_str(), message(content, holdings, &known.id.name)?))
    })
}

fn wanted(result: Option<&DirectResult>, has_stood: bool) -> Vec<Condition> {
    let new = |type_, holds, reason: Reason, message: &str| condition(type_, holds, reason.as_str(), message);
    let good = Reason::ReconciliationSucceeded;
    let Some(result) = result else {
        return vec![new(ConditionType::Ready, true, good, "Active, as part of the stack")];
    };
    let error = match (&result.error, &result.warning) {
        (Some(error), _) => error,
        (None, Some((reason, message))) => return vec![new(ConditionType::Ready, true, *reason, message)],
        (None, None) => return vec![new(ConditionType::Ready, true, good, "Active")],
    };
    let message = error.to_string();
    let ready = new(ConditionType::Ready, false, error.reason, &message);
    match error.scope {
        // This resolves by itself when the referenced object appears.
        _ if error.reason == Reason::ReferenceNotFound => vec![ready],
        Scope::BetweenObjects if !has_stood => {
            vec![ready, new(ConditionType::Reconciling, true, Reason::Progressing, &message)]
        }
        Scope::BetweenObjects | Scope::WithinOneObject => {
            vec![ready, new(ConditionType::Stalled, true, error.reason, &message)]
        }
    }
}

#[cfg(test)]
mod tests;
