//! Lists everything that differs between two versions of a cluster's objects.

use std::collections::BTreeMap;

use gitops::Object;
use gitops::diff::{self, Edit};
use gitops::substitute::{Unset, Variable};
use gitops::yaml::Place;
use gitops::yaml::field::follow;
use operator_core::simulation::Decision;
use serde_json::{Value, json};

use super::context::{Context, Side};
use super::pods;
use super::roles::{self, Role};
use super::view::View;
use crate::repository::kinds::is_core;
use crate::repository::services::{inferred, manifest};

const TOLERATIONS: &str = "spec.speakers.tolerations";

/// How an object differs. One edited object can have several changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Added,
    Removed,
    /// The object as a whole: what applies it, and what it is.
    Edited,
    /// The inputs of a build step that could not be carried out.
    Unbuilt,
    /// A field that goes into the simulation.
    Input,
    /// Any other field.
    Field,
    /// The ciphertext or the source of a field whose value the repository hides.
    Hidden,
}

/// One difference.
#[derive(Clone)]
pub(super) struct Change<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) kind: Kind,
    pub(super) role: Role,
    /// The object before and after. Both are the same if it is added or removed.
    pub(super) old: Side<'a>,
    pub(super) new: Side<'a>,
    /// For an added or removed object: an object of the other version that has the same identity.
    pub(super) twin: Option<&'a Object>,
    pub(super) place: Place,
    /// Empty for a change of the whole object.
    pub(super) field: String,
    /// The old and the new value of the field; null if it is absent or hidden.
    pub(super) values: [Value; 2],
    /// Why an [`Kind::Unbuilt`] or [`Kind::Hidden`] value is unknown.
    pub(super) cause: String,
}

impl<'a> Change<'a> {
    fn new(context: &'a Context<'a>, kind: Kind, old: Side<'a>, new: Side<'a>) -> Self {
        let role = if old.role.is_unrelated() && new.role == Role::Policy { new.role } else { old.role };
        let (field, values, cause) = Default::default();
        Self { context, kind, role, old, new, twin: None, place: new.object.document.place(), field, values, cause }
    }

    fn of_field(&self, Edit { field, values }: Edit<'_>, place: Place) -> Self {
        let is_input = self.context.reads(self.role, [self.old, self.new], &field);
        let values = values.map(|value| value.cloned().unwrap_or_default());
        Self { kind: if is_input { Kind::Input } else { Kind::Field }, field, values, place, ..self.clone() }
    }
}

/// The changes of all objects.
pub(super) fn of_objects<'a>(context: &'a Context<'a>) -> Vec<Change<'a>> {
    let pairs = diff::objects(&context.old.entries, &context.new.entries);
    let [before, after] = sides(context, &pairs);
    let (defined, remaining) = (by_identity(&before), by_identity(&after));
    let whole = |kind, side: Side<'a>, others: &BTreeMap<_, &'a Object>| {
        vec![Change { twin: others.get(&identity(side.object)).copied(), ..Change::new(context, kind, side, side) }]
    };
    let changes = pairs.into_iter().flat_map(|(old, new)| match (old.map(|it| before[it]), new.map(|it| after[it])) {
        (Some(old), Some(new)) if !is_adopted(old.object, new.object) => {
            edits(Change::new(context, Kind::Edited, old, new))
        }
        (_, Some(new)) => whole(Kind::Added, new, &defined),
        (Some(old), None) => whole(Kind::Removed, old, &remaining),
        (None, None) => Vec::new(),
    });
    changes.collect()
}

/// The changes of the stack's spec after its values are merged. `stack` is its manifest in the new version.
pub(super) fn of_stack<'a>(context: &'a Context<'a>, stack: &'a Object, decisions: [&Decision; 2]) -> Vec<Change<'a>> {
    let [old, new] = decisions.map(|decision| decision.evaluation.spec.as_ref().map(|spec| json!({"spec": spec})));
    let (Some(old), Some(new), Some(layers)) = (old, new, context.new.stack()) else { return Vec::new() };
    let side = Side { object: stack, source: None, own_role: Role::Stack, role: Role::Stack };
    let change = |edit: Edit<'_>| {
        let place = layers.place_of(&edit.field);
        Change::new(context, Kind::Edited, side, side).of_field(edit, place)
    };

    // Tolerations have no names, and a further field narrows one, so their list is compared as a whole.
    let mut edits = diff::fields(&old, &new);
    if edits.extract_if(.., |edit| edit.field.starts_with(TOLERATIONS)).count() > 0 {
        edits.push(Edit {
            field: TOLERATIONS.to_owned(),
            values: [&old, &new].map(|stack| follow(stack, TOLERATIONS).1),
        });
    }
    edits.into_iter().map(change).collect()
}

/// The objects of both versions with their roles.
fn sides<'a>(context: &Context<'a>, pairs: &[(Option<usize>, Option<usize>)]) -> [Vec<Side<'a>>; 2] {
    let [before, after] = [context.old, context.new].map(|version| roles::own_roles(version, context.live));
    // Only an object that both versions have needs its dependencies. Its removal would be a change by itself.
    let lasting = pairs.iter().filter_map(|(old, new)| old.zip(*new));
    let has_pods =
        |index: usize| before[index] == Role::Unread && pods::is_selected(context.new, &context.old.entries[index]);
    let (old, new): (Vec<_>, Vec<_>) =
        lasting.filter(|(old, _)| before[*old].may_hold_addresses() || has_pods(*old)).unzip();
    [(context.old, before, old), (context.new, after, new)].map(|(version, own, holders)| {
        let roles = roles::with_dependencies(version, &own, holders);
        let side = |(index, object)| Side {
            object,
            source: version.sources.get(&index),
            own_role: own[index],
            role: roles[index],
        };
        version.entries.iter().enumerate().map(side).collect()
    })
}

/// The changes of an object that both versions have.
fn edits(whole: Change<'_>) -> Vec<Change<'_>> {
    let (old, new, context) = (whole.old.object, whole.new.object, whole.context);
    let mut changes = Vec::from_iter((!old.is_same(new)).then(|| whole.clone()));
    // An unchanged release can still get other values through `valuesFrom`.
    if whole.role.is_unrelated() || (changes.is_empty() && !old.document.value["spec"]["valuesFrom"].is_array()) {
        return changes;
    }
    let guess = new.guesses.iter().chain(&old.guesses).find(|guess| guess.basis.is_some());
    changes.extend(guess.filter(|_| old.bases().ne(new.bases())).map(|guess| {
        let why = guess.failure.as_deref().unwrap_or("it cannot be worked out");
        let cause = format!("{} at {} affects it, but {why}", guess.field, guess.place);
        Change { kind: Kind::Unbuilt, cause, ..whole.clone() }
    }));
    let (before, after) = (View::of(context.old, old, whole.role), View::of(context.new, new, whole.role));
    let of_field = |edit: Edit<'_>| {
        let place =
            after.place_of(&edit.field).or(before.place_of(&edit.field)).unwrap_or(new.document.place_of(&edit.field));
        whole.of_field(edit, place)
    };
    changes.extend(diff::fields(&before.value, &after.value).into_iter().map(of_field));
    changes.extend(before.hidden_changes(&after).map(|(field, variable)| {
        let edit = Edit { field: field.to_owned(), values: [None; 2] };
        Change { kind: Kind::Hidden, cause: why_hidden(variable), ..of_field(edit) }
    }));
    changes
}

fn why_hidden(variable: Option<&Variable>) -> String {
    match variable {
        Some(Variable { name, unset: Some(Unset::Secret), .. }) => {
            format!("its ciphertext or source changed, and ${{{name}}} has no value")
        }
        Some(Variable { name, .. }) => format!("the ciphertext or source of ${{{name}}} changed"),
        None => "a ciphertext or another value that cannot be read changed".to_owned(),
    }
}

/// Two objects with one identity overwrite each other in the cluster.
fn identity(Object { document, .. }: &Object) -> String {
    if document.kind() == "HelmRelease" { format!("{:?}", inferred::installed_as(document)) } else { document.id() }
}

/// The applied objects that bear on addresses.
fn by_identity<'a>(sides: &[Side<'a>]) -> BTreeMap<String, &'a Object> {
    let applied = sides.iter().filter(|side| !side.role.is_unrelated() && side.object.left_out.is_none());
    applied.map(|side| (identity(side.object), side.object)).collect()
}

/// Whether only the new version applies an object, which is then new to the cluster. A Service whose request changes as
/// well does not count, because someone may have applied its old form by hand.
fn is_adopted(old: &Object, new: &Object) -> bool {
    let is_request = |edit: &Edit<'_>| is_core(&old.document, "Service") && manifest::affects_address(&edit.field);
    (old.left_out.is_some() && new.left_out.is_none())
        && (!old.variables.is_empty() || !diff::fields(&old.document.value, &new.document.value).iter().any(is_request))
}
