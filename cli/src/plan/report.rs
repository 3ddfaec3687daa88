//! The result of a plan. Its JSON form is an interface for scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use operator_core::simulation::Decision;
use operator_core::stack::configuration::approval::api_server_losses;
use operator_core::stack::configuration::missing::outlives_stack;
use operator_core::stack::key_names::KeyNames;
use serde::Serialize;

use super::announcements::{self, Node, Speakers, Withdrawal, content_of};
use super::configuration::{self, Edit};
pub(super) use super::outcome::Impact;
use super::outcome::{self, Assessment, Effects, Line};
use super::services::{self, Action, ServiceChange};
use super::sessions::{self, SessionChange};
use super::unknown::{self, Unknown};
use crate::repository::desired::Desired;
use crate::repository::finding::Finding;
use crate::repository::unread::Unread;

/// Where the Services come from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase", tag = "kind", content = "name")]
pub(super) enum Source {
    Cluster(String),
    File(String),
    #[default]
    Repository,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(server) => write!(f, "the cluster at {server}"),
            Self::File(name) => f.write_str(name),
            Self::Repository => f.write_str("the repository"),
        }
    }
}

/// The approval that a change needs.
#[derive(Debug, Serialize)]
pub(super) struct Approval {
    /// The value for `spec.approved`.
    pub(super) id: String,
    /// The new version has that value.
    pub(super) approved: bool,
    /// What the change can take away.
    pub(super) reasons: Vec<String>,
}

impl Approval {
    /// A clause of the plan's summary.
    pub(super) fn clause(&self) -> String {
        match self.approved {
            true => format!("the change is approved as {}", self.id),
            false => format!("the operator holds the change back until the stack has `approved: {}`", self.id),
        }
    }
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Plan {
    pub(super) result: Impact,
    /// The change affects lbstack's configuration or a Service, or may.
    pub(super) changed: bool,
    /// `None` if the repository has only one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cluster: Option<String>,
    pub(super) base: String,
    pub(super) head: String,
    pub(super) services_from: Source,
    pub(super) configuration: Vec<Edit>,
    pub(super) services: Vec<ServiceChange>,
    /// The Services to which the change adds a request that will not be met.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unmet: Vec<String>,
    pub(super) withdrawn: Vec<Withdrawal>,
    pub(super) sessions: Vec<SessionChange>,
    /// The edits that take something other than an address or a session away.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) harmful: Vec<Unread>,
    #[serde(skip_serializing_if = "Unknown::is_empty")]
    pub(super) unknown: Unknown,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) approval: Option<Approval>,
    /// The changes that count as harmless only under an assumption.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) assumed: Vec<Unread>,
    /// The changes that a rule proves harmless.
    #[serde(skip)]
    pub(super) harmless: Vec<Unread>,
    pub(super) findings: Vec<Finding>,
    /// Assumptions and advice, as Markdown. Text of the user's appears only in code spans.
    pub(super) notes: Vec<String>,
}

impl Plan {
    /// Names the stack's fields in a finished plan as the user's files have them.
    pub(super) fn name_keys(&mut self, keys: &KeyNames) {
        let reasons = self.approval.iter_mut().flat_map(|approval| &mut approval.reasons);
        let withdrawals = self.withdrawn.iter_mut().map(|withdrawal| &mut withdrawal.reason);
        for text in self.notes.iter_mut().chain(reasons).chain(withdrawals) {
            *text = keys.rename(text);
        }

        let is_held = self.approval.as_ref().is_some_and(|approval| !approval.approved);
        if is_held && keys.field("spec.approved") == "stack.approved" {
            self.notes.push("In the chart's values, the key for the approval is `stack.approved`.".to_owned());
        }
    }

    /// Sets the result, and lists the assessments with a note for each assumption.
    pub(super) fn conclude(&mut self, mut lines: Vec<Line>, effects: Effects) {
        self.result = outcome::conclude(&lines, effects);
        self.changed |= !matches!(self.result, Impact::Safe(_)) || !self.unmet.is_empty();
        let assumption = |line: &Line| if let Assessment::Assumed(it) = line.assessment { Some(it) } else { None };
        self.notes
            .extend(BTreeSet::from_iter(lines.iter().filter_map(assumption)).iter().map(|it| it.note().to_owned()));
        lines.sort();
        lines.dedup();
        for Line { place, object, reason, assessment } in lines {
            let list = match assessment {
                Assessment::Harmless => &mut self.harmless,
                Assessment::Assumed(_) => &mut self.assumed,
                Assessment::Unverified(_) => &mut self.unknown.edited,
                Assessment::Harmful => &mut self.harmful,
                Assessment::Built | Assessment::Simulated => continue,
            };
            list.push(Unread::new(place, object, reason));
        }
    }

    /// Fills in the differences between two states.
    pub(super) fn compare(
        &mut self,
        before: &Decision,
        after: &Decision,
        nodes: &[Node],
        (old, new): (&Desired, &Desired),
    ) -> Effects {
        // Speakers run only while there is a stack. If neither version has one, it is assumed to be elsewhere.
        let (had_stack, has_stack) = (old.stack().is_some(), new.stack().is_some());
        let is_suspended = new.commit().stack.is_some_and(|stack| stack.is_suspended);
        let decisions = [before, if is_suspended { before } else { after }];
        let [speakers_before, mut speakers_after] = Speakers::before_and_after(decisions, nodes);
        speakers_after.are_running = has_stack || !had_stack;
        self.configuration = configuration::compare(before, after);
        self.services = services::compare(before, after);
        self.withdrawn = announcements::compare((before, &speakers_before), (after, &speakers_after));
        if !is_suspended {
            self.sessions = sessions::compare((before, &speakers_before), (after, &speakers_after));
        }
        let (former, next) = (content_of(before), content_of(after));
        let api_server_losses = api_server_losses(former, next);
        self.notes.extend(api_server_losses.iter().map(|loss| format!("The change {loss}.")));
        let is_disruptive = !api_server_losses.is_empty()
            || self.services.iter().any(|change| change.action.is_disruptive())
            || self.sessions.iter().any(|change| change.action.is_disruptive())
            || !self.withdrawn.is_empty();
        name_inferred(&mut self.services, &mut self.withdrawn, [old, new]);
        if self.services_from == Source::Repository && (unknown::removes(former, next) || (had_stack && !has_stack)) {
            self.unknown.add_removal(old);
        }
        let is_new = |change: &ServiceChange| !matches!(change.action, Action::Keep | Action::Wait);
        self.changed = is_suspended != old.commit().stack.is_some_and(|stack| stack.is_suspended)
            || before.evaluation.spec != after.evaluation.spec
            || !self.configuration.is_empty()
            || !self.sessions.is_empty()
            || self.services.iter().any(is_new)
            || services::waiting(before).ne(services::waiting(after));

        let mut note = |applies: bool, text: &str| self.notes.extend(applies.then(|| text.to_owned()));
        note(is_suspended, "The stack is suspended. Changes to the configuration take effect only when it is resumed.");
        note(had_stack && !has_stack && !outlives_stack(former), "The stack is deleted, and its speakers with it.");
        note(
            had_stack && !has_stack && outlives_stack(former),
            "The stack is deleted. The operator keeps its configuration and speakers, so these effects follow only when \
             the Helm release or the CRD is removed too.",
        );
        note(
            had_stack && configuration::prefers_other_nodes(former, next),
            "Addresses move to the nodes that preferredNodeSelectors ranks higher. Without nodeRules, that resets their connections.",
        );
        note(
            has_stack && former.speakers.addresses_stay && !next.speakers.addresses_stay,
            "With preemption, addresses return to their elected nodes. Without nodeRules, that resets their connections.",
        );
        let selects_nodes = self.configuration.iter().flat_map(|edit| &edit.fields).any(|field| field.selects_nodes());
        note(
            selects_nodes && nodes.is_empty(),
            "The nodes are unknown, so this plan assumes that each selector and interface matches some node.",
        );
        note(
            nodes.is_empty() && !(before.node_addresses.is_empty() && after.node_addresses.is_empty()),
            "The nodes are unknown, so this plan assumes that they have every address of a pool with allowNodeAddresses.",
        );
        note(
            self.unknown.removes,
            "The change removes addresses or announcements, and the repository does not show every Service.",
        );
        note(
            self.services_from == Source::Repository && !self.unknown.removes,
            "The addresses are those that a new cluster would give out. For the real ones, use a cluster or --services FILE.",
        );
        match (is_disruptive, self.unknown.removes) {
            (true, _) => Effects::Disruptive,
            (false, true) => Effects::PartlySeen,
            (false, false) => Effects::Harmless,
        }
    }
}

pub(crate) fn worst(plans: &[Plan]) -> Impact {
    plans.iter().map(|plan| plan.result).max().unwrap_or_default()
}

/// The plans of several clusters in the form of one, with the worst result and the lists of all.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Several<'a> {
    result: Impact,
    changed: bool,
    base: &'a str,
    head: &'a str,
    services_from: &'a Source,
    configuration: Vec<&'a Edit>,
    services: Vec<&'a ServiceChange>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unmet: Vec<&'a String>,
    withdrawn: Vec<&'a Withdrawal>,
    sessions: Vec<&'a SessionChange>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    harmful: Vec<&'a Unread>,
    findings: Vec<&'a Finding>,
    notes: Vec<&'a String>,
    clusters: &'a [Plan],
}

/// The JSON form of more than one plan.
pub(crate) fn several(plans: &[Plan]) -> Several<'_> {
    fn all<'a, T>(plans: &'a [Plan], list: impl Fn(&'a Plan) -> &'a Vec<T>) -> Vec<&'a T> {
        plans.iter().flat_map(list).collect()
    }
    let first = &plans[0];
    Several {
        result: worst(plans),
        changed: plans.iter().any(|plan| plan.changed),
        base: &first.base,
        head: &first.head,
        services_from: &first.services_from,
        configuration: all(plans, |plan| &plan.configuration),
        services: all(plans, |plan| &plan.services),
        unmet: all(plans, |plan| &plan.unmet),
        withdrawn: all(plans, |plan| &plan.withdrawn),
        sessions: all(plans, |plan| &plan.sessions),
        harmful: all(plans, |plan| &plan.harmful),
        findings: all(plans, |plan| &plan.findings),
        notes: all(plans, |plan| &plan.notes),
        clusters: plans,
    }
}

/// Gives the inferred Services their likely names and their origins.
fn name_inferred(changes: &mut [ServiceChange], withdrawn: &mut [Withdrawal], versions: [&Desired; 2]) {
    let services = versions.into_iter().flat_map(|version| &version.services);
    let inferred: BTreeMap<_, _> =
        services.filter(|(_, service)| service.origin().is_some()).map(|(key, it)| (key.to_string(), it)).collect();
    for change in changes {
        if let Some(service) = inferred.get(&change.service) {
            (change.service, change.inferred_from) = (service.name(), Some(service.place.clone()));
        }
    }
    for name in withdrawn.iter_mut().flat_map(|withdrawal| &mut withdrawal.services) {
        if let Some(service) = inferred.get(name) {
            *name = service.name();
        }
    }
}
