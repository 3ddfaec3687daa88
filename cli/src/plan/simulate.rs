//! Applies the old and then the new version of one cluster to a simulation.

use std::iter::successors;
use std::path::Path;

use gitops::cluster::Layout;
use operator_core::simulation::{Decision, Simulation};
use operator_core::stack::configuration::accept::digest_of_offered;

use super::announcements::content_of;
use super::clusters::ClusterChange;
use super::context::Context;
use super::matching::{self, Matches};
use super::outcome::{Effects, Impact};
use super::report::Plan;
use super::revision::{Reader, Version};
use super::world::{self, World};
use super::{advice, approval, changes, platform, pods, ports, requests, rules, services, unknown};
use crate::repository::desired::Desired;
use crate::repository::finding::Finding;
use crate::repository::schema::Schemas;

/// How many commits before an invalid base are searched for a valid one.
const MAX_ANCESTORS: usize = 20;

/// Gives access to the old version and the commits before it.
pub(super) struct History<'a, 'options> {
    pub(super) base: &'a Version<'a>,
    pub(super) reader: &'a mut Reader<'options>,
    pub(super) layout: &'a Layout,
}

/// Works out the effect of a change, and writes it into `plan`.
pub(super) fn fill(
    plan: &mut Plan,
    ClusterChange { index, mut old, mut new, files: mut lines, .. }: ClusterChange,
    mut world: World,
    history: History<'_, '_>,
    schemas: &mut Schemas,
) -> anyhow::Result<()> {
    plan.services_from = world.source.clone();
    lines.extend(unknown::keep_left_out(&old, &mut new));
    let live = world.live_services().map(|all| Vec::from_iter(all.iter().filter(|it| it.load_balancer).cloned()));
    let live = live.as_deref();
    let Matches { matched, unmatched } = live.map(|live| matching::adopt(&mut old, &mut new, live)).unwrap_or_default();
    lines.extend(unmatched.into_iter().chain(pods::stopped(&old, &new)));
    lines.extend(platform::assess(&old, &new));
    if is_sealed_and_unchanged(&old, &new) {
        new.findings = new.findings.into_iter().map(Finding::into_warning).collect();
        new.report(app_findings(&old, &new));
        let context = Context { old: &old, new: &new, live, matched: &matched, waiting: None, nodes: &[] };
        lines.extend(changes::of_objects(&context).iter().map(rules::classify));
        let class = old.stack().and_then(|stack| stack.document.value["spec"]["loadBalancerClass"].as_str());
        lines.extend(ports::losses(&old, &new, class.unwrap_or_default()));
        plan.notes.push("The configuration has a secret variable, so no address was simulated.".to_owned());
        plan.notes.extend(advice::notes(&lines, false, history.reader.options, [&old, &new]));
        plan.conclude(lines, Effects::Harmless);
        plan.result = if new.has_errors() { Impact::Invalid } else { plan.result };
        plan.findings = new.findings;
        return Ok(());
    }
    let mut simulation = world.start(&old, &new);
    let running = simulation.state();
    let active = &running.configuration;

    // The operator keeps the last valid configuration, so an invalid base is not what the cluster runs.
    let mut before = apply_base(&mut simulation, &mut old, schemas);
    let mut ancestors = successors(history.base.parent(), Version::parent).take(MAX_ANCESTORS);
    let mut start = "the cluster's configuration".to_owned();
    while old.has_errors()
        && !new.has_errors()
        && before.configuration.is_none()
        && let Some(ancestor) = ancestors.next()
    {
        let contents = history.layout.contents(index, &history.reader.read(&ancestor)?);
        before = apply_base(&mut simulation, &mut Desired::collect(contents, old.namespace.as_deref()), schemas);
        start = format!("commit {ancestor}");
    }

    new.admit(schemas, Some(&old).filter(|old| !old.has_errors()));
    let after = simulation.apply(world::changes(&simulation, &before, &old, &new));
    new.report_evaluation(&after.evaluation);
    new.report(app_findings(&old, &new));
    if !new.has_errors() {
        new.report(errors_of_base(&old, before.configuration.is_some()));
    }
    if new.has_errors() {
        (plan.result, plan.changed) = (Impact::Invalid, true);
    } else {
        if old.has_errors() {
            plan.notes.push(format!("The old version is invalid, so this plan starts from {start}."));
        } else if active.is_some() && offered(active.as_ref()) != offered(before.configuration.as_ref()) {
            let note = "The cluster does not run the old version. This plan shows only what the new one adds to it.";
            plan.notes.push(note.to_owned());
        }
        if live.is_none() {
            unknown::add_unlabelled(&mut old, &before);
        }
        let nodes = world.nodes(&before);
        let waiting = Some(services::waiting(&before).collect());
        let context = Context { old: &old, new: &new, live, matched: &matched, waiting, nodes: &world.nodes };
        let stack = new.stack().map(|stack| gitops::Object::new(stack.document.clone()));
        let of_stack = stack.iter().flat_map(|stack| changes::of_stack(&context, stack, [&before, &after]));
        lines.extend(changes::of_objects(&context).into_iter().chain(of_stack).map(|it| rules::classify(&it)));
        lines.extend(ports::losses(&old, &new, &content_of(&before).load_balancer_class));
        let effects = plan.compare(&before, &after, &nodes, (&old, &new));
        if matches!(effects, Effects::Harmless) {
            lines.extend(unknown::abandoned(&old, &before, &after));
        }
        let unmet = requests::unmet((&old, &before), (&new, &after));
        plan.unmet = unmet.names;
        new.report(unmet.warnings);
        lines.extend(unmet.lines);
        plan.notes.extend(advice::notes(&lines, plan.unknown.removes, history.reader.options, [&old, &new]));
        plan.conclude(lines, effects);
        // Only a stack can give an approval, and a suspended one changes nothing.
        if new.commit().stack.is_some_and(|stack| !stack.is_suspended) {
            approval::add(plan, &simulation, [&before, &after]);
        }
    }
    plan.name_keys(&new.key_names());
    plan.findings = new.findings;
    Ok(())
}

/// Whether the configuration cannot be read without a secret, and the change leaves its text as it is.
fn is_sealed_and_unchanged(old: &Desired, new: &Desired) -> bool {
    let errors = |it: &Desired| Vec::from_iter(it.findings.iter().filter(|it| it.is_error()).map(Finding::description));
    old.is_sealed() && errors(old) == errors(new) && old.commit().manifests == new.commit().manifests
}

/// The problems of other applications. One is an error only if this change brings it.
fn app_findings(old: &Desired, new: &Desired) -> Vec<Finding> {
    let errors = |version: &Desired| [&version.apps.malformed[..], &version.apps.broken[..]].concat();
    let identity = |it: &Finding| (Path::new(&*it.place.file).file_name().map(ToOwned::to_owned), it.description());
    let known: Vec<_> = errors(old).iter().map(identity).collect();
    let errors = errors(new).into_iter().map(|it| if known.contains(&identity(&it)) { it.into_warning() } else { it });
    errors.chain(new.apps.unset.iter().cloned().map(Finding::into_warning)).collect()
}

/// Applies a version unless the API server would refuse it.
fn apply_base(simulation: &mut Simulation, version: &mut Desired, schemas: &mut Schemas) -> Decision {
    version.admit(schemas, None);
    if version.has_errors() {
        return simulation.state();
    }
    let decision = simulation.apply(version.commit());
    version.report_evaluation(&decision.evaluation);
    decision
}

/// The errors of the old version. They are warnings if the plan has another valid state to start from.
fn errors_of_base(old: &Desired, has_start: bool) -> Vec<Finding> {
    let fix = if has_start { "" } else { "; no earlier version is valid either, so run `lbstack validate` instead" };
    let errors = old.findings.iter().filter(|finding| finding.is_error()).map(|finding| {
        let finding = Finding::at(finding.place.clone(), format!("in the old version: {}{fix}", finding.description()));
        if has_start { finding.into_warning() } else { finding }
    });
    errors.collect()
}

fn offered(configuration: Option<&crds::Configuration>) -> Option<String> {
    configuration.map(|configuration| digest_of_offered(&configuration.content))
}
