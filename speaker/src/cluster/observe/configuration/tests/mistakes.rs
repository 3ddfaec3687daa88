//! Changes every field of every example stack, deletes each entry, list and object, and checks that the addresses stay on
//! the network.
//!
//! The operator's validation, guard and staged rollout are under test, in [`cluster`]. The harm is measured in
//! [`network`], with a [`model`] of the speakers and routers that keep their settings. It uses no prediction of the
//! operator's. Each segment and each router has clients of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, thread};

use serde_json::{Value, json};

use self::changes::{Change, Edit};
use self::cluster::{Cluster, Outcome};
use self::network::Loss;

#[path = "../../../../../../tests/mistakes/changes.rs"]
mod changes;
mod cluster;
#[allow(clippy::duplicate_mod, reason = "the test of the metrics includes it too")]
#[path = "../../../../../../tests/docs/generated.rs"]
mod generated;
mod model;
mod network;

/// The number of random pairs for each stack.
const PAIRS: usize = 60;

/// A harmful change that goes through.
struct Exception {
    change: &'static str,
    reason: &'static str,
    /// Whether an edit, as part of a change, may cause a loss.
    covers: fn(&Edit, &Change, &Loss, &Cluster) -> bool,
}

const EXCEPTIONS: [Exception; 2] = [
    Exception {
        change: "A mistyped range with `onRemoval: Renumber`",
        reason: "It looks like a renumbering.",
        covers: |edit, change, loss, cluster| {
            let fields = ["pools", "addresses", "exclude", "avoidBuggyIPs", "allowNodeAddresses"];
            // `Renumber` releases an address only if some pool assigns another.
            let policies = ["onRemoval", "autoAssign"];
            matches!(loss, Loss::Released(_))
                && change.apply(cluster.spec())["onRemoval"] == "Renumber"
                && (is(edit, &fields) || is(edit, &policies))
        },
    },
    Exception {
        change: "A community or prefix length that the router's filter discards",
        reason: "BGP does not tell a speaker which routes the router has accepted.",
        covers: |_, _, loss, _| matches!(loss, Loss::Filtered(_)),
    },
];

/// Whether the edit is of a field with one of these names, or of an entry of such a list.
fn is(edit: &Edit, names: &[&str]) -> bool {
    edit.field.trim_end_matches("[]").rsplit('.').next().is_some_and(|name| names.contains(&name))
}

/// The exception that explains a loss. The edits that exceptions cover must cause the loss without the other edits, so
/// that a deletion does not excuse a typo in the same commit.
fn exception(cluster: &Cluster, change: &Change, loss: &Loss) -> Option<&'static str> {
    let covering = |edit: &Edit| EXCEPTIONS.iter().find(|it| (it.covers)(edit, change, loss, cluster));
    let covered = Change(change.0.iter().filter(|edit| covering(edit).is_some()).cloned().collect());
    let found = covering(covered.0.first()?)?;
    let is_cause = covered == *change
        || matches!(cluster.commit(covered.apply(cluster.spec())), Outcome::Harmful(losses) if losses.contains(loss));
    is_cause.then_some(found.change)
}

/// One change of one stack, with its result.
struct Trial {
    change: Change,
    outcome: Outcome,
    exceptions: BTreeSet<&'static str>,
    failure: Option<String>,
}

fn try_changes(file: &Path, schema: &Value) -> Vec<Trial> {
    let cluster = Cluster::install(&fs::read_to_string(file).unwrap());
    let run = |change: Change| {
        let outcome = cluster.commit(change.apply(cluster.spec()));
        let (mut exceptions, mut failure) = (BTreeSet::new(), None);
        if let Outcome::Harmful(losses) = &outcome {
            for loss in losses {
                match exception(&cluster, &change, loss) {
                    Some(found) => _ = exceptions.insert(found),
                    None => failure = Some(format!("{}: {change}: {loss:?}", file.file_name().unwrap().display())),
                }
            }
        }
        Trial { change, outcome, exceptions, failure }
    };
    let mut trials = Vec::from_iter(changes::singles(schema, cluster.spec()).into_iter().map(run));
    let valid = Vec::from_iter(trials.iter().filter(|it| it.outcome != Outcome::Refused).map(|it| it.change.clone()));
    let pairs = [changes::renames(&valid), changes::last_peers(&valid), changes::pairs(&valid, 1, PAIRS)];
    trials.extend(pairs.into_iter().flatten().map(run));
    trials
}

fn stacks() -> BTreeSet<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let entries = ["examples", "tests/mistakes"].into_iter().flat_map(|it| fs::read_dir(root.join(it)).unwrap());
    entries.map(|it| it.unwrap().path()).filter(|it| it.extension().is_some_and(|it| it == "yaml")).collect()
}

#[test]
fn every_change_is_refused_held_stopped_or_harmless() {
    let (schema, stacks) = (json!(*cluster::SCHEMA), stacks());
    let trials: Vec<_> = thread::scope(|scope| {
        let threads = Vec::from_iter(stacks.iter().map(|file| scope.spawn(|| try_changes(file, &schema))));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let mut counts = BTreeMap::<_, usize>::new();
    for name in trials.iter().flat_map(|it| it.exceptions.iter().copied().chain([it.outcome.name()])) {
        *counts.entry(name).or_default() += 1;
    }
    println!("{} changes of {} stacks: {counts:#?}", trials.len(), stacks.len());

    let failures = Vec::from_iter(trials.iter().filter_map(|it| it.failure.as_deref()));
    assert!(failures.is_empty(), "{} harmful changes went through:\n{}", failures.len(), failures.join("\n"));
    for Exception { change, .. } in EXCEPTIONS {
        assert!(counts.contains_key(change), "no change needs this exception; remove it: {change}");
    }
    let valid = trials.iter().filter(|it| it.outcome != Outcome::Refused).flat_map(|it| &it.change.0);
    let untested = &changes::fields(&schema) - &valid.map(|edit| edit.field.clone()).collect();
    assert!(untested.is_empty(), "every change of {untested:?} was refused; add a value to `changes::well_formed`");
}

#[test]
fn deleting_any_object_cuts_no_client_off() {
    let mut held = BTreeSet::new();
    for file in stacks() {
        let cluster = Cluster::install(&fs::read_to_string(&file).unwrap());
        for (kind, outcome) in cluster.delete_each_object() {
            assert!(!matches!(outcome, Outcome::Harmful(_) | Outcome::Stopped), "{file:?}: {kind}: {outcome:?}");
            held.extend((outcome == Outcome::Held).then_some(kind));
        }
    }
    assert!(["BGPAdvertisement", "BGPPeer", "L2Advertisement"].iter().all(|kind| held.contains(*kind)), "{held:?}");
}

#[test]
fn generated_docs_list_the_exceptions() {
    let rows = EXCEPTIONS.map(|it| [it.change, it.reason].map(str::to_owned));
    generated::table("reference/rollout.md", "exceptions", ["change", "why it goes through"], &rows);
}
