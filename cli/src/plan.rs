//! `lbstack plan`: applies two versions of a repository to a simulated cluster and reports the difference.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::ensure;
use gitops::tree::discover;

use self::clusters::Change;
use self::outcome::{Effects, Impact};
use self::report::Plan;
use self::revision::Reader;
use self::simulate::History;
use self::world::World;
use crate::cluster::ClusterArgs;
use crate::desired::Desired;
use crate::output::Format;
use crate::schema::Schemas;
use crate::vars::VarArgs;

mod account;
mod announcements;
mod approval;
mod clusters;
mod configuration;
mod files;
mod matching;
mod outcome;
mod render;
mod rendered;
mod report;
mod revision;
mod roles;
mod rules;
mod services;
mod sessions;
mod simulate;
mod unknown;
mod view;
mod world;

/// The exit code for a change that is or may be disruptive. 2 is the exit code for a wrong command line.
pub(crate) const DISRUPTIVE: u8 = 3;

const EXAMPLES: &str = "\
Examples:
  lbstack plan                                  uncommitted changes
  lbstack plan origin/main...HEAD -o markdown   a branch, as a comment for its pull request
  lbstack plan v1..v2 --path clusters/prod      two commits, one cluster of several
  lbstack plan ./old.yaml ./new.yaml --offline  two files or directories
  kubectl get svc -A -o yaml | lbstack plan --services -

Exit code: 0 if the change is safe, 3 if it is disruptive or its effect is unknown, 1 on an error.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The old version: a commit, a directory or a file. A...B compares B with the point where it left A
    #[arg(value_name = "BASE[..HEAD]", default_value = "HEAD")]
    base: String,
    /// The new version [default: the working tree]
    head: Option<String>,
    /// The directory that holds the manifests of one cluster [default: each cluster of the repository that changes]
    #[arg(long, value_name = "DIR")]
    path: Option<PathBuf>,
    /// Take the Services from the output of `kubectl get svc -A -o yaml`; - is standard input
    #[arg(long, value_name = "FILE")]
    services: Option<PathBuf>,
    /// Take the Services from the repository, even if a cluster is configured
    #[arg(long, conflicts_with = "services")]
    offline: bool,
    /// The charts of both versions, as files or directories from flate, flux-local, `argocd app manifests` or `helm template`
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"], action = clap::ArgAction::Set)]
    rendered: Vec<PathBuf>,
    /// The values of the old version's variables, in place of --vars-from
    #[arg(long, value_name = "FILE", requires = "vars_from")]
    base_vars_from: Vec<PathBuf>,
    /// List every Service, also if there are many, and why each other change is harmless
    #[arg(long)]
    all: bool,
    /// The output format
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: Output,
    #[command(flatten)]
    vars: VarArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Clone, Copy, Debug, Default, clap::ValueEnum)]
enum Output {
    #[default]
    Table,
    Json,
    Yaml,
    Markdown,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let plans = plans(args)?;
    let format = match args.output {
        Output::Table | Output::Markdown => Format::Table,
        Output::Json => Format::Json,
        Output::Yaml => Format::Yaml,
    };
    let render = if matches!(args.output, Output::Markdown) { render::markdown } else { render::text };
    match &plans[..] {
        [only] => format.print(only, |_| render(&plans, args.all))?,
        _ => format.print(&report::several(&plans), |_| render(&plans, args.all))?,
    }
    Ok(match report::worst(&plans) {
        Impact::Safe(_) => ExitCode::SUCCESS,
        Impact::Unknown | Impact::Disruptive => ExitCode::from(DISRUPTIVE),
        Impact::Invalid => ExitCode::FAILURE,
    })
}

/// One plan for each cluster that the change touches, and at least one.
fn plans(args: &Args) -> anyhow::Result<Vec<Plan>> {
    let repository = discover(args.path.as_deref().unwrap_or(Path::new(".")));
    let (base, head) = revision::resolve(repository.as_ref(), &args.base, args.head.as_deref())?;
    let mut reader = Reader::new(args);
    let (layout, mut changes) = clusters::read(&mut reader, &base, &head)?;
    let mut live = load_world(args, &changes)?;
    let has_live = live.is_some();
    let live_index = live.as_ref().and_then(|world| clusters::live_one(&changes, world.live_services()?));
    if let Some((world, index)) = live.as_mut().zip(live_index) {
        let Change { old, new, .. } = &mut changes[index];
        world.add_unmanaged(old, new);
    }
    changes.retain(|Change { old, new, .. }| !old.objects.is_empty() || !new.objects.is_empty() || new.has_errors());
    ensure!(
        !changes.is_empty(),
        "found no LoadBalancerStack, IPAddressPool or HelmRelease of lbstack in {base} or {head}; pass --path DIR"
    );
    let blank = || Plan { base: base.to_string(), head: head.to_string(), ..Plan::default() };
    let (mut plans, mut schemas) = (Vec::new(), Schemas::new());
    for change in changes.into_iter().filter(|change| change.is_touched() || change.name.is_none()) {
        let world = live.take_if(|_| live_index == Some(change.index));
        let mut plan = Plan { cluster: change.name.clone(), ..blank() };
        if has_live && world.is_none() {
            let note = "The live Services do not seem to be this cluster's. If they are, name it with --path.";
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

/// The cluster or the file that has the live Services, if there is one.
fn load_world(args: &Args, changes: &[Change]) -> anyhow::Result<Option<World>> {
    if let Some(file) = &args.services {
        return World::from_file(file).map(Some);
    }
    let Some(cluster) = (if args.offline { None } else { args.cluster.connect_if_configured()? }) else {
        return Ok(None);
    };
    let versions: Vec<&Desired> = changes.iter().flat_map(|change| [&change.old, &change.new]).collect();
    World::from_cluster(&cluster, args.cluster.namespace.as_deref(), &versions)
        .map(Some)
        .map_err(|error| anyhow::anyhow!("{error:#}; to plan without the cluster, pass --offline or --services FILE"))
}
