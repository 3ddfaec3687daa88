//! Applies two versions of a repository to a simulated cluster, and reports the difference.

use std::path::Path;

use anyhow::ensure;
use gitops::tree::discover;

use self::clusters::ClusterChange;
pub(crate) use self::options::Options;
pub(crate) use self::outcome::Impact;
use self::outcome::{Assessment, Effects, Fix};
use self::report::Plan;
use self::revision::Reader;
use self::simulate::History;
use self::world::World;
use crate::cluster::kubeconfig;
use crate::repository::desired::Desired;
use crate::repository::schema::Schemas;

mod advice;
mod announcements;
mod approval;
mod changes;
mod charts;
mod clusters;
mod configuration;
mod context;
mod controllers;
mod files;
mod gaps;
mod matching;
mod merged_values;
mod options;
mod outcome;
mod platform;
mod pods;
mod ports;
pub(crate) mod render;
mod rendered;
pub(crate) mod report;
mod requests;
mod revision;
mod roles;
mod rules;
mod services;
mod sessions;
mod simulate;
mod unknown;
mod values;
mod view;
mod world;

/// One plan for each cluster that the change touches, and at least one.
pub(crate) fn plans(options: &Options) -> anyhow::Result<Vec<Plan>> {
    let repository = discover(options.path.as_deref().unwrap_or(Path::new(".")));
    let (base, head) = revision::resolve(repository.as_ref(), &options.base, options.head.as_deref())?;
    let mut reader = Reader::new(options);
    let (layout, mut changes) = clusters::read(&mut reader, &base, &head)?;
    let mut live = load_world(options, &changes)?;
    let has_live = live.is_some();
    let live_index = live.as_ref().and_then(|world| clusters::live_one(&changes, world.live_services()?));
    charts::render(&mut changes, [&base, &head], live_index, options)?;
    if let Some((world, index)) = live.as_mut().zip(live_index) {
        let ClusterChange { old, new, .. } = &mut changes[index];
        world.add_unmanaged(old, new);
    }
    let unread = changes.iter().flat_map(|it| &it.files).find(|it| it.assessment == Assessment::Unverified(Fix::Input));
    let unserved = changes.iter().find_map(|change| change.new.metallb_without_stack());
    let fix = unread.map(|it| format!("{}: {}", it.place, it.reason)).or(unserved.map(|finding| finding.to_string()));
    let fix = fix.unwrap_or_else(|| "pass --path DIR".to_owned());
    changes.retain(|ClusterChange { old, new, .. }| {
        !old.objects.is_empty() || !new.objects.is_empty() || new.has_errors()
    });
    ensure!(
        !changes.is_empty(),
        "found no LoadBalancerStack, IPAddressPool or chart value `stack` of lbstack in {base} or {head}; {fix}"
    );
    let blank = || Plan { base: base.to_string(), head: head.to_string(), ..Plan::default() };
    let (mut plans, mut schemas) = (Vec::new(), Schemas::new());
    for change in changes.into_iter().filter(|change| change.is_touched() || change.name.is_none()) {
        let world = live.take_if(|_| live_index == Some(change.index));
        let mut plan = Plan { cluster: change.name.clone(), notes: change.notes.clone(), ..blank() };
        if has_live && world.is_none() {
            let note = "The live Services do not seem to be this cluster's. If they are, name it with --path.";
            plan.notes.push(note.to_owned());
        }
        if !has_live && !options.offline && kubeconfig::is_present() {
            let note =
                "No cluster was read: the files in KUBECONFIG are missing, or the kubeconfig has no current context.";
            plan.notes.push(note.to_owned());
        }
        let world = world.unwrap_or_else(|| World::from_repository(&change.old));
        let history = History { base: &base, reader: &mut reader, layout: &layout };
        simulate::fill(&mut plan, change, world, history, &mut schemas)?;
        plans.push(plan);
    }
    if plans.is_empty() {
        let notes = vec!["The change touches no cluster that has lbstack.".to_owned()];
        plans.push(Plan { result: outcome::conclude(&[], Effects::Harmless), notes, ..blank() });
    }
    Ok(plans)
}

/// The merged Helm values of a release, which `name` gives as `old:NAMESPACE/NAME` or `new:NAMESPACE/NAME`.
pub(crate) fn values(options: &Options, name: &str) -> anyhow::Result<serde_json::Value> {
    let repository = discover(options.path.as_deref().unwrap_or(Path::new(".")));
    let (base, head) = revision::resolve(repository.as_ref(), &options.base, options.head.as_deref())?;
    let secrets = options.secrets.as_deref().map(gitops::yaml::read).transpose()?;
    merged_values::find(&clusters::read(&mut Reader::new(options), &base, &head)?.1, name, secrets.as_deref())
}

/// The cluster or the file that has the live Services, if there is one.
fn load_world(options: &Options, changes: &[ClusterChange]) -> anyhow::Result<Option<World>> {
    if let Some(file) = &options.services {
        return World::from_file(file).map(Some);
    }
    let Some(cluster) = (if options.offline { None } else { options.cluster.connect_if_configured()? }) else {
        return Ok(None);
    };
    let versions: Vec<&Desired> = changes.iter().flat_map(|change| [&change.old, &change.new]).collect();
    World::from_cluster(&cluster, options.cluster.namespace.as_deref(), &versions)
        .map(Some)
        .map_err(|error| anyhow::anyhow!("{error:#}; to plan without the cluster, pass --offline or --services FILE"))
}

#[cfg(test)]
mod tests;
