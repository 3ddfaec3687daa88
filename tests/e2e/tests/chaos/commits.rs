//! Commits edits of the stack, which Flux applies.

use std::thread::sleep;

use anyhow::{Context, Result, ensure};
use e2e::platform::{DIRECTORY, KUSTOMIZATION, condition};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};
use steps::edits::{self, UNNOTICED};

use super::world::{World, eventually, lock};
use changes::{Edit, Kind};

#[allow(dead_code, reason = "only the guard's test combines edits")]
#[path = "../../../mistakes/changes.rs"]
mod changes;

/// The fields that decide what is announced. Most others are the switches that the guarantees need.
const ANNOUNCEMENTS: [&str; 8] = [
    ".pools",
    ".l2Advertisements",
    ".bgpAdvertisements",
    ".bgpPeers",
    ".loadBalancerClass",
    ".speakers.nodeSelector",
    ".speakers.affinity",
    ".speakers.excludeInterfaces",
];
/// The guard cannot know whether the network accepts these (docs/reference/rollout.md), and a run without BFD has other limits.
const UNGUARDED: [&str; 3] = ["gateways", "aggregationLength", "bfd"];

pub(super) fn correct(world: &World<'_>, edit: u16) -> Result<()> {
    let mut stack = lock(&world.stack);
    let edit = edits::correct(edit);
    *stack = edit.apply(&stack);
    deliver(world, &edit.to_string(), &stack)
}

pub(super) fn mistaken(world: &World<'_>, edit: u16) -> Result<()> {
    let stack = lock(&world.stack);
    let (message, wrong) = match edits::common_mistake(edit) {
        Some(mistake) => (mistake.to_string(), mistake.apply(&stack)),
        None => generate_mistake(&stack, edit)?,
    };
    push(world, &message, &wrong)?;
    sleep(UNNOTICED);

    let live = eventually("the stack", || world.platform.stack())?;
    let outcome =
        if live["spec"] == stack["spec"] { "was not applied".to_owned() } else { condition(&live, "Ready").1 };
    world.note(format_args!("the mistake's result: {outcome}"));
    deliver(world, "revert", &stack)
}

/// Returns a description, and the edited stack. Half of the mistakes change a field that is set, although most fields
/// are absent.
fn generate_mistake(stack: &Value, edit: u16) -> Result<(String, Value)> {
    let schema = json!(crds::schema::of("LoadBalancerStack").context("no schema")?);
    let is_candidate = |it: &Edit| {
        (it.kind == Kind::Add) == edit.is_multiple_of(2)
            && ANNOUNCEMENTS.iter().any(|field| it.field.starts_with(field))
            && !UNGUARDED.iter().any(|field| it.field.contains(field))
    };
    let mut all = changes::singles(&schema["properties"]["spec"], &stack["spec"]);
    all.retain(|change| change.0.iter().all(is_candidate));
    let (change, mut wrong) = (&all[usize::from(edit / 2) % all.len()], stack.clone());
    wrong["spec"] = change.apply(&stack["spec"]);
    Ok((change.to_string(), wrong))
}

/// Applies a correct commit, and approves it if `requireApproval` asks for that.
fn deliver(world: &World<'_>, message: &str, stack: &Value) -> Result<()> {
    apply(world, message, stack)?;
    let (_, _, stalled) = eventually("the operator to see the commit", || {
        let live = world.platform.stack()?;
        ensure!(live["status"]["observedGeneration"] == live["metadata"]["generation"], "it has {}", live["status"]);
        Ok(condition(&live, "Stalled"))
    })?;
    let Some(id) = e2e::platform::spec::approval_id(&stalled) else { return Ok(()) };
    let mut approved = stack.clone();
    approved["spec"]["approved"] = json!(id);
    apply(world, "approve", &approved)
}

fn push(world: &World<'_>, message: &str, stack: &Value) -> Result<()> {
    world.note(format_args!("commit: {message}"));
    // The comment makes each commit a change.
    let text = format!("# {}\n{}", Timestamp::now(), serde_yaml::to_string(stack)?);
    let commit = world.lab.commit(message, &[(&format!("{DIRECTORY}/stack.yaml"), Some(&text))])?;
    eventually("Flux to fetch", || world.platform.gitops()?.flux().reconcile_source(&commit, UNNOTICED).map(drop))
}

fn apply(world: &World<'_>, message: &str, stack: &Value) -> Result<()> {
    push(world, message, stack)?;
    eventually("Flux to apply the commit", || {
        let applied = until("the new spec", UNNOTICED, || {
            let spec = &world.platform.stack()?["spec"];
            ensure!(*spec == stack["spec"], "it is {spec}");
            Ok(())
        });
        // After a failed request, the lab's Flux would wait for an hour.
        let request = format!("--overwrite reconcile.fluxcd.io/requestedAt={}", Timestamp::now());
        applied.or_else(|error| {
            world.kubectl(&format!("annotate -n flux-system kustomization/{KUSTOMIZATION} {request}")).and(Err(error))
        })
    })
}
