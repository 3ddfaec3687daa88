//! `metallbObjects`: serves MetalLB's objects as direct objects.
//!
//! Removing MetalLB's chart deletes its CRDs, and with them every object. That is no change that the user has asked
//! for, so such an object stays active until it returns or its removal is approved.

use super::Evaluation;
use super::accept::Accepted;
use crate::address::Holdings;
use crate::address::status::warnings::Warning;
use crate::json;
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::{DirectObjects, Stack};
use crate::stack::input::metallb::{Mapped, Snapshot, legacy, single_addresses};
use crate::stack::object::Kind;
use crate::text::listed;
use crds::announcement::AnnouncementReason;
use crds::condition::Reason;
use crds::configuration::{Content, Origin};
use crds::metallb::{Source, Sources};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What happens to an object that was deleted with its CRD.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lost {
    Keep,
    Remove,
}

/// An error of one of MetalLB's objects, or of its ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The kind of the entry.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// Where the user has written it.
    pub source: Source,
    /// The error.
    pub error: ValidationError,
}

impl Problem {
    /// Whether it fails the commit. MetalLB skips the name of a missing pool or peer, and a lost object stays active.
    #[must_use]
    pub fn is_invalid(&self) -> bool {
        self.error.reason != Reason::DeletedWithCRD && !self.is_leftover_name()
    }

    fn is_leftover_name(&self) -> bool {
        self.error.reason == Reason::ReferenceNotFound
            && matches!(self.error.field.as_str(), "spec.ipAddressPools" | "spec.peers")
    }
}

/// MetalLB's part of an evaluation.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The objects that are not active as they are written.
    pub problems: Vec<Problem>,
    /// One sentence for each served object with a field that has no effect.
    pub ignored_fields: Vec<String>,
    /// The value of `spec.approved` that removes the objects that were deleted with their CRDs.
    pub removal_id: Option<String>,
}

/// An entry that goes through validation.
struct Entry {
    kind: Kind,
    name: String,
    source: Source,
    note: Option<String>,
}

/// MetalLB's entries among the direct objects of one evaluation.
#[derive(Default)]
pub(super) struct Served {
    entries: Vec<Entry>,
    /// The errors of what is not among them.
    problems: Vec<Problem>,
}

impl Served {
    /// Adds MetalLB's entries to `direct`. An entry gives way to one of lbstack's with the same name, which `is_taken`
    /// recognizes.
    pub(super) fn add(
        direct: &mut DirectObjects,
        (snapshot, present, holdings): (&Snapshot, &Content, &Holdings),
        lost: Lost,
        is_taken: impl Fn(Kind, &str) -> bool,
    ) -> Self {
        let mut served = Self::default();
        let mut kept = if lost == Lost::Keep { lost_objects(snapshot, present) } else { Vec::new() };

        // A forgotten ConfigMap must not take the place of pools that were deleted with their CRD.
        let mut kinds = snapshot.objects.iter().map(|it| it.kind).chain(kept.iter().map(|it| it.kind));
        let has_pool_object = kinds.any(|kind| kind == Kind::IPAddressPool);
        let mut written = Vec::from_iter(&snapshot.objects);
        match snapshot.config_map.as_ref().filter(|_| !has_pool_object) {
            Some(legacy::ConfigMap { entries: Ok(entries), .. }) => {
                let objects = snapshot.names();
                written.extend(entries.iter().filter(|entry| !objects.contains(&(entry.kind, &entry.name))));
            }
            Some(legacy::ConfigMap { entries: Err(why), name }) => {
                let problem = unreadable_config_map(name, why);
                kept.extend(entries_of_config_map(present, snapshot, &problem.error));
                served.problems.push(problem);
            }
            None => {}
        }

        let names = BTreeSet::from_iter(written.iter().map(|new| (new.kind, &new.name)));
        kept.retain(|it| !is_taken(it.kind, &it.name) && !names.contains(&(it.kind, &it.name)));
        for Problem { kind, name, source, error } in kept {
            let labels = present.pools.iter().find(|pool| pool.name == name).map(|pool| &pool.labels);
            direct.add(kind, &json!({"metadata": {"name": name, "labels": labels}}), Some(error));
            served.entries.push(Entry { kind, name, source, note: None });
        }
        for object in written {
            let (kind, name, source) = (object.kind, object.name.clone(), object.source.clone());
            if is_taken(kind, &name) {
                let why = "the stack or an object of lbstack.dev has this name too, and is served; remove one of them";
                let error = ValidationError::new(object.title(), "metadata.name", Reason::NameTaken, why);
                served.problems.push(Problem { kind, error: error.with_value(&name).between_objects(), name, source });
                continue;
            }
            let refusal =
                object.refusal.as_ref().map(|why| ValidationError::new("", "spec", Reason::InvalidValue, why));
            let mut manifest = object.manifest();
            if kind == Kind::IPAddressPool && offers_node_address(object, present, holdings) {
                manifest["spec"]["allowNodeAddresses"] = true.into();
            }
            direct.add(kind, &manifest, refusal);
            served.entries.push(Entry { kind, name, source, note: object.note() });
        }
        served
    }

    /// Records the sources of the accepted entries, and makes each error name the object that the user has written.
    pub(super) fn finish(self, accepted: &mut Accepted) -> Outcome {
        let Self { entries, mut problems } = self;
        let (mut sources, mut ignored_fields) = (Sources::default(), Vec::new());
        let results = accepted.direct.iter_mut().map(|result| ((result.kind, result.name.clone()), result));
        let mut results = BTreeMap::from_iter(results);
        // The entries of an unreadable ConfigMap share its error.
        let shared = problems.iter().find(|problem| problem.kind == Kind::ConfigMap).map(|it| it.error.clone());
        for Entry { kind, name, source, note } in entries {
            if active_spec(&accepted.content, kind, &name).is_some() {
                sources.insert(kind.as_str(), &name, source.clone());
            }

            let Some(result) = results.get_mut(&(kind.as_str(), name.clone())) else { continue };
            let unsupported = result.warning.iter().filter(|(reason, _)| *reason == Reason::NotYetSupported);
            for text in unsupported.map(|(_, text)| text).chain(&note) {
                ignored_fields.push(format!("{}: {text}", source.title(kind.as_str(), &name)));
            }
            result.warning = result.warning.take().or(note.map(|note| (Reason::ReconciliationSucceeded, note)));
            if let Some(error) = result.error.as_mut().filter(|error| shared.as_ref() != Some(&**error)) {
                error.object = source.title(kind.as_str(), &name);
                problems.push(Problem { kind, name, source, error: error.clone() });
            }
        }
        accepted.content.metallb = Some(sources);
        Outcome { problems, ignored_fields, removal_id: None }
    }
}

/// Whether an entry of a pool is only a node's own address. MetalLB hands that out, and has no field that allows it. The
/// permission outlasts the node while a Service holds the address.
fn offers_node_address(pool: &Mapped, present: &Content, holdings: &Holdings) -> bool {
    let was_allowed = present.pools.iter().any(|it| it.name == pool.name && it.spec.allow_node_addresses == Some(true));
    single_addresses(json::items(&pool.spec["addresses"]).filter_map(Value::as_str)).any(|address| {
        holdings.hosts.get(&address).is_some_and(|host| host.owner().is_some())
            || (was_allowed && holdings.by_address.contains_key(&address))
    })
}

/// The active entries that have no object of the same name, each with its kind and source.
fn without_object<'a>(present: &'a Content, snapshot: &Snapshot) -> Vec<(Kind, &'a String, &'a Source)> {
    let (mut missing, objects) = (Vec::new(), snapshot.names());
    for kind in Kind::CONFIGURATION {
        let entries = present.metallb.iter().flat_map(|sources| sources.of_kind(kind.as_str()));
        missing.extend(
            entries.filter(|(name, _)| !objects.contains(&(kind, *name))).map(|(name, source)| (kind, name, source)),
        );
    }
    missing
}

/// The kinds of which an active object seems to have been deleted by itself. Two watches have no common order, so the
/// caller must read the CRDs of these kinds again before it evaluates.
#[must_use]
pub fn kinds_with_deletion(snapshot: &Snapshot, present: &Content) -> Vec<Kind> {
    let mut kinds = Vec::new();
    for (kind, _, source) in without_object(present, snapshot) {
        if matches!(source, Source::Object { created } if !snapshot.has_lost_crd(kind, *created)) {
            kinds.push(kind);
        }
    }
    kinds.dedup();
    kinds
}

fn lost_objects(snapshot: &Snapshot, present: &Content) -> Vec<Problem> {
    let mut lost = Vec::new();
    for (kind, name, source) in without_object(present, snapshot) {
        if matches!(source, Source::Object { created } if snapshot.has_lost_crd(kind, *created)) {
            let why = "was deleted together with its CRD, and stays active; apply it again";
            let error = ValidationError::new("", "metadata.name", Reason::DeletedWithCRD, why);
            lost.push(Problem { kind, name: name.clone(), source: source.clone(), error });
        }
    }
    lost
}

fn unreadable_config_map(name: &str, why: &str) -> Problem {
    let field = format!("data.{}", legacy::KEY);
    let error = ValidationError::new(format!("ConfigMap {name}"), field, Reason::InvalidValue, why);
    Problem { kind: Kind::ConfigMap, name: name.to_owned(), source: Source::ConfigMap(name.to_owned()), error }
}

fn entries_of_config_map(present: &Content, snapshot: &Snapshot, error: &ValidationError) -> Vec<Problem> {
    let entries =
        without_object(present, snapshot).into_iter().filter(|(.., source)| matches!(source, Source::ConfigMap(_)));
    entries
        .map(|(kind, name, source)| Problem { kind, name: name.clone(), source: source.clone(), error: error.clone() })
        .collect()
}

/// The spec of a direct object in a configuration. A Community has none there, and a removed pool only its holders.
pub(crate) fn active_spec(content: &Content, kind: Kind, name: &str) -> Option<Value> {
    let is = |other: &str, origin| other == name && origin == Origin::Direct;
    if kind == Kind::IPAddressPool {
        content
            .pools
            .iter()
            .find(|it| is(&it.name, it.origin) && !it.spec.addresses.is_empty())
            .map(|it| json!(it.spec))
    } else if kind == Kind::L2Advertisement {
        content
            .l2_advertisements
            .iter()
            .find(|it| is(&it.name, it.origin) && it.implicit.is_none())
            .map(|it| json!(it.spec))
    } else if kind == Kind::BGPAdvertisement {
        content
            .bgp_advertisements
            .iter()
            .find(|it| is(&it.name, it.origin) && it.implicit.is_none())
            .map(|it| json!(it.spec))
    } else if kind == Kind::BGPPeer {
        content.bgp_peers.iter().find(|it| is(&it.name, it.origin)).map(|it| json!(it.spec))
    } else {
        content
            .bfd_profiles
            .iter()
            .find(|it| kind == Kind::BFDProfile && is(&it.name, it.origin))
            .map(|it| json!(it.spec))
    }
}

/// Chooses between the evaluation that keeps the lost objects, and the one that `remove` returns.
pub(super) fn keep_lost_unless_approved(
    mut kept: Evaluation,
    active: &Content,
    remove: impl FnOnce() -> Evaluation,
) -> Evaluation {
    if kept.metallb.problems.iter().all(|problem| problem.error.reason != Reason::DeletedWithCRD) {
        return kept;
    }

    let removed = remove();
    if removed.content.as_ref().is_some_and(|wanted| removed.approves(active, wanted)) {
        return removed;
    }
    kept.metallb.removal_id = removed.content.map(|wanted| super::approval::id(active, &wanted));
    kept
}

/// Keeps the `active` configuration, if the evaluated one would serve the objects of the controller in this pod. A
/// leader that has started beside that controller knows no holdings, so it cannot even turn `metallbObjects` off.
pub fn hold_for_controller(
    evaluation: &mut Evaluation,
    stack: Option<&Stack>,
    active: Option<&Content>,
    knows_holdings: bool,
    pod: &str,
) {
    let serves = |content: Option<&Content>| content.is_some_and(|content| content.metallb.is_some());
    if !serves(evaluation.content.as_ref()) && (knows_holdings || !serves(active)) {
        return;
    }

    let why = format!(
        "MetalLB's controller runs in pod {pod}, and two allocators could give out one address twice, so lbstack waits; \
         scale that controller's Deployment to zero"
    );
    let object = stack.map(Stack::title).unwrap_or_default();
    let error = ValidationError::new(object, "spec.metallbObjects", Reason::MetalLBRunning, why);
    evaluation.hold(active, error.between_objects());
}

/// The warnings that the ignored fields and these of its problems give the stack.
pub fn warnings<'a>(problems: impl IntoIterator<Item = &'a Problem>, outcome: &Outcome) -> Vec<Warning> {
    let without_fix = |reason, message| Warning { fix: None, ..Warning::new(reason, message) };
    let (mut warnings, mut lost) = (Vec::new(), Vec::new());
    for problem @ Problem { error, .. } in problems {
        if problem.is_invalid() {
            warnings.push(without_fix(AnnouncementReason::MetalLBObjectInvalid, error.to_string()));
        } else if problem.is_leftover_name() {
            warnings.push(without_fix(AnnouncementReason::MetalLBPartIgnored, error.to_string()));
        } else {
            lost.push(error);
        }
    }
    let ignored = outcome.ignored_fields.iter().cloned();
    warnings.extend(ignored.map(|message| without_fix(AnnouncementReason::MetalLBPartIgnored, message)));

    if let Some(id) = outcome.removal_id.as_ref().filter(|_| !lost.is_empty()) {
        let objects = listed(&Vec::from_iter(lost.iter().map(|error| error.object.clone())));
        let message = format!(
            "these objects were deleted together with their CRDs, and stay active: {objects}. Apply them again, or set \
             spec.approved to {id} to remove them"
        );
        warnings.insert(0, without_fix(AnnouncementReason::MetalLBObjectMissing, message));
    }
    warnings
}

#[cfg(test)]
mod tests;
