//! `lbstack ledger`: prints who holds which address, as the ConfigMap that a new cluster starts from.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crds::names::{annotation, object};
use operator_core::address::input::request::is_ours;
use operator_core::address::registry::ledger::HOLDERS;
use operator_core::address::{Ledger, ServiceKey};
use serde_json::json;

use crate::cluster::installation::{Installation, Source as _};
use crate::cluster::kubeconfig::ClusterArgs;
use crate::output::{Format, list, table, warn};

const EXAMPLES: &str = "\
Examples:
  lbstack ledger > infra/lb/ledger.yaml
  lbstack ledger -o table";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The output format
    #[arg(short, long, value_enum, default_value_t = Format::Yaml, value_name = "FORMAT")]
    output: Format,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let cluster = args.cluster.connect()?;
    let live = Installation::find(&cluster, args.cluster.namespace.as_deref())?;
    let mut holders: BTreeMap<IpAddr, Vec<ServiceKey>> = BTreeMap::new();
    for facts in cluster.services()?.iter().map(|view| view.facts()).filter(|facts| is_ours(facts, live.class())) {
        facts.status.addresses.iter().for_each(|address| holders.entry(*address).or_default().push(facts.key.clone()));
    }
    let lines = Vec::from_iter(
        holders.iter().flat_map(|(address, services)| services.iter().map(move |it| format!("{address} {it}\n"))),
    );
    let data = BTreeMap::from([(HOLDERS.to_owned(), lines.concat())]);
    if args.output != Format::Table {
        warn_of_limit(lines.len(), &data);
    }
    let manifest = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": object::LEDGER,
            "namespace": live.namespace,
            // The operator rewrites the ConfigMap, and Flux must neither put this version back nor prune a later one.
            "annotations": {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent", (annotation::FLUX_PRUNE): "disabled"},
        },
        "data": data,
    });
    let rows = holders.iter().map(|(address, services)| vec![address.to_string(), list(services)]);
    args.output.print(&manifest, |_| table(&["ADDRESS", "SERVICE"], rows))
}

fn warn_of_limit(lines: usize, data: &BTreeMap<String, String>) {
    let kept: usize = Ledger::read(data).0.write().values().map(|text| text.lines().count()).sum();
    if kept < lines {
        warn(&format!(
            "the operator keeps only the last {kept} of these {} lines; use reservations for the others",
            lines
        ));
    }
}
