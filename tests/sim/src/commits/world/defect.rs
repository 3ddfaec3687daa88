//! Deliberate defects in the rules for commits, which prove that the search finds a broken rule.
//!
//! Each one changes what the shipped operator reads, so the product contains none of them.

use clap::ValueEnum;
use crds::names::object::{CONFIGURATION, CONFIGURATION_COPY, SPEAKERS_KEY};
use operator_core::memory::Store;
use operator_core::operator::Target;
use serde_json::{Value, json};

use crate::commits::git::{self, STACK_KIND, STACK_NAME};
use crate::commits::report::{Outcome, Report};
use crate::layout::NAMESPACE;

/// A way in which a rule could be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Defect {
    /// The guard does not know the nodes of a `Local` Service's pods.
    BlindToPods,
    /// The edit of an only session is applied.
    UnguardedSession,
    /// A fault ends a hold.
    FaultApproves,
    /// A new leader does not know the speakers of the previous configuration.
    ForgottenSpeakers,
    /// An omission is applied.
    OmissionWidens,
    /// The allocator does not wait for the pools of a commit.
    HalfCommit,
    /// Every address counts as one that has worked.
    DeadAddressStays,
    /// The ID of an approval depends on a default that the applier adds.
    DefaultsInId,
}

impl Defect {
    /// Changes the status that a speaker is about to write.
    pub(super) fn change_status(self, status: &mut Value) {
        if self == Self::BlindToPods {
            remove(status, "localEndpoints");
        } else if self == Self::DeadAddressStays {
            let entries = status.get_mut("announcing").and_then(Value::as_array_mut).into_iter().flatten();
            entries.for_each(|entry| remove(entry, "unasked"));
        }
    }

    /// Changes an object that Flux is about to apply. A range in a node's subnet has no buggy address.
    pub(super) fn change_applied(self, object: &mut Value) {
        let is_in_subnet = |range: &Value| range.as_str().is_some_and(|it| it.starts_with("192.168."));
        let is_pool = object["kind"] == "IPAddressPool";
        if self == Self::DefaultsInId && is_pool && git::items(&object["spec"]["addresses"]).iter().all(is_in_subnet) {
            object["spec"]["avoidBuggyIPs"] = json!(object["spec"]["avoidBuggyIPs"] != true);
        }
    }

    /// Changes the store after a write of the operator.
    pub(super) fn handle_write(self, store: &mut Store) {
        if self == Self::UnguardedSession {
            approve(store, "could withdraw");
        } else if self == Self::OmissionWidens {
            approve(store, "would announce the hidden");
        }
    }

    pub(super) fn handle_fault(self, store: &mut Store) {
        if self == Self::FaultApproves {
            approve(store, "holds back");
        }
    }

    pub(super) fn handle_leader_death(self, store: &mut Store) {
        for name in [CONFIGURATION, CONFIGURATION_COPY].into_iter().filter(|_| self == Self::ForgottenSpeakers) {
            store.edit(&Target::new("v1", "ConfigMap", NAMESPACE, name), |map| remove(&mut map["data"], SPEAKERS_KEY));
        }
    }
}

/// Approves a hold whose message has these words, although git does not.
fn approve(store: &mut Store, words: &str) {
    let Outcome::Held(id) = Report::read(store).outcome else { return };
    store.edit(&Target::new(&git::own_api_version(), STACK_KIND, NAMESPACE, STACK_NAME), |stack| {
        if stack["status"].to_string().contains(words) {
            stack["spec"]["approved"] = json!(id);
        }
    });
}

fn remove(object: &mut Value, key: &str) {
    object.as_object_mut().map(|fields| fields.remove(key));
}
