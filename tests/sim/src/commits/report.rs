//! What lbstack says about a cluster, read as a user reads it with `kubectl`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::Ipv4Addr;

use crds::names::object;
use operator_core::history::{History, Kind};
use operator_core::memory::Store;
use operator_core::operator::Target;
use serde_json::Value;

use super::git::{self, LISTS, STACK_KIND, STACK_NAME, items};
use super::world::kubernetes::addresses_of;
use crate::layout::NAMESPACE;

const HOLD_REASONS: [&str; 2] = ["WouldWithdraw", "ApprovalRequired"];
const ALLOCATED: &str = "lbstack.dev/Allocated";
const ANNOUNCED: &str = "lbstack.dev/Announced";
const REACHABLE: &str = "lbstack.dev/Reachable";

/// What becomes of a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Applied,
    /// With the ID that approves it.
    Held(String),
    InvalidStack,
    /// All is applied except these separate objects, as `kind/name`.
    InvalidObjects(BTreeSet<String>),
}

#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) outcome: Outcome,
    pub(super) is_ready: bool,
    pub(super) is_degraded: bool,
    /// The stack is `Stalled`, for its own error or for that of one of MetalLB's objects.
    pub(super) is_stalled: bool,
    pub(super) services: BTreeMap<String, ServiceReport>,
    /// The Services with an outage that lasts, according to the history.
    pub(super) outages: BTreeSet<String>,
    pub(super) has_hold_in_history: bool,
}

#[derive(Debug, Clone)]
pub(super) struct ServiceReport {
    pub(super) addresses: Vec<Ipv4Addr>,
    pub(super) is_allocated: bool,
    pub(super) is_announced: bool,
    /// The condition `Announced` has a warning as its reason, or a Speaker has a note such as `OffSubnet` on the
    /// address.
    pub(super) has_caveat: bool,
    pub(super) is_unreachable: bool,
}

impl Report {
    pub(super) fn read(store: &Store) -> Self {
        let get = |api_version: &str, kind, name| store.get(&Target::new(api_version, kind, NAMESPACE, name));
        let stack = get(&git::own_api_version(), STACK_KIND, STACK_NAME).unwrap_or(&Value::Null);
        let history = get("v1", "ConfigMap", object::HISTORY).and_then(|map| map["data"][object::HISTORY_KEY].as_str());
        let history = History::read(history.unwrap_or_default());

        let services = store.list("v1", "Service").filter(|service| service["spec"]["type"] == "LoadBalancer");
        let outages = history.lasting(Kind::Outage).into_keys().filter_map(|key| key.split_once('/'));
        Self {
            outcome: outcome(stack, store),
            is_ready: holds(stack, "Ready"),
            is_degraded: holds(stack, "Degraded"),
            is_stalled: holds(stack, "Stalled"),
            services: services.map(|service| (Target::of(service).name, ServiceReport::read(service, store))).collect(),
            outages: outages.map(|(_, name)| name.to_owned()).collect(),
            has_hold_in_history: !history.lasting(Kind::Held).is_empty(),
        }
    }

    pub(super) fn addresses(&self, service: &str) -> &[Ipv4Addr] {
        self.services.get(service).map_or(&[], |service| &service.addresses)
    }
}

impl ServiceReport {
    fn read(service: &Value, store: &Store) -> Self {
        let addresses = addresses_of(service);
        let speakers = store.list(&git::own_api_version(), "Speaker");
        let mut announced = speakers.flat_map(|speaker| items(&speaker["status"]["announcing"]));
        let is_own = |entry: &Value| addresses.iter().any(|address| entry["address"] == address.to_string());
        let has_note = announced.any(|entry| is_own(entry) && entry["note"].is_string());
        Self {
            addresses,
            is_allocated: holds(service, ALLOCATED),
            is_announced: is_announced(service),
            has_caveat: has_note || condition(service, ANNOUNCED)["reason"] != "Announced",
            is_unreachable: condition(service, REACHABLE)["status"] == "False",
        }
    }
}

fn outcome(stack: &Value, store: &Store) -> Outcome {
    let stalled = condition(stack, "Stalled");
    if HOLD_REASONS.iter().any(|reason| stalled["reason"] == *reason) {
        // A message may quote an earlier approval before the ID that it asks for.
        let words = stalled["message"].as_str().unwrap_or_default().split([' ', '.', ',']);
        return Outcome::Held(words.rev().find(|word| word.starts_with("change-")).unwrap_or_default().to_owned());
    }
    if stalled["status"] == "True" && stalled["message"].as_str().is_some_and(|text| text.starts_with(STACK_KIND)) {
        return Outcome::InvalidStack;
    }

    let api_version = git::own_api_version();
    let mut invalid = BTreeSet::new();
    for (_, kind) in LISTS {
        let objects = store.list(&api_version, kind).filter(|object| condition(object, "Ready")["status"] == "False");
        invalid.extend(objects.map(|object| format!("{kind}/{}", Target::of(object).name)));

        // MetalLB's objects have no conditions, so the stack names them.
        let warnings = condition(stack, "Degraded")["message"].as_str().unwrap_or_default();
        let api_version = crds::metallb::Kind::named(kind).map(crds::metallb::Kind::api_version).unwrap_or_default();
        let names = store.list(&api_version, kind).map(|object| Target::of(object).name);
        let named = names.filter(|name| warnings.contains(&format!("{kind}.{} {name}:", crds::metallb::GROUP)));
        invalid.extend(named.map(|name| format!("{kind}/{name}")));
    }
    if invalid.is_empty() { Outcome::Applied } else { Outcome::InvalidObjects(invalid) }
}

fn condition<'a>(object: &'a Value, type_: &str) -> &'a Value {
    items(&object["status"]["conditions"]).iter().find(|condition| condition["type"] == type_).unwrap_or(&Value::Null)
}

fn holds(object: &Value, type_: &str) -> bool {
    condition(object, type_)["status"] == "True"
}

pub(super) fn is_announced(service: &Value) -> bool {
    holds(service, ANNOUNCED)
}

/// Whether a Service is still to lose its old address.
pub(super) fn is_renumbering(store: &Store) -> bool {
    store.list("v1", "Service").any(|service| condition(service, ALLOCATED)["reason"] == "Renumbering")
}

/// The state of an object, for the trace of a replay.
pub(super) fn describe(object: &Value) -> String {
    let mut parts = Vec::from_iter(addresses_of(object).iter().map(Ipv4Addr::to_string));
    for condition in items(&object["status"]["conditions"]) {
        let text = |field: &str| condition[field].as_str().unwrap_or_default();
        let is_alarm = ["Stalled", "Degraded"].contains(&text("type"));
        let name = text("type").trim_start_matches("lbstack.dev/");
        if is_alarm || (text("status") == "False" && ["Ready", "Allocated", "Announced"].contains(&name)) {
            parts.push(format!("{name}={} ({})", text("status"), text("message")));
        } else if text("type") == "Ready" || object["kind"] == "Service" {
            parts.push(format!("{name}={}/{}", text("status"), text("reason")));
        }
    }
    format!("is written {}", parts.join(" "))
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Applied => write!(f, "applied"),
            Self::Held(id) => write!(f, "held as {id}"),
            Self::InvalidStack => write!(f, "invalid"),
            Self::InvalidObjects(objects) => {
                write!(f, "applied without {}", Vec::from_iter(objects.clone()).join(" and "))
            }
        }
    }
}
