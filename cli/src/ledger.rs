//! `lbstack ledger`: prints who holds which address, as the ConfigMap that a new cluster starts from.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crds::names::object;
use operator_core::address::input::request::is_ours;
use operator_core::address::{Ledger, ServiceKey};
use serde_json::json;

use crate::cluster::ClusterArgs;
use crate::live::{Installation, Source as _};
use crate::output::{Format, list, table, warn};

/// The key of the ConfigMap. It names no pool, so the operator's limit for one pool does not apply to its lines.
const KEY: &str = "holders";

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
    let lines: String = holders.iter().map(|(address, services)| format!("{address} {}\n", services[0])).collect();
    let data = BTreeMap::from([(KEY.to_owned(), lines)]);
    if args.output != Format::Table {
        warn_of_limits(&holders, &data);
    }
    let manifest = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": object::LEDGER,
            "namespace": live.namespace,
            // The operator rewrites the ConfigMap, and Flux must not put this version back.
            "annotations": {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent"},
        },
        "data": data,
    });
    let rows = holders.iter().map(|(address, services)| vec![address.to_string(), list(services)]);
    args.output.print(&manifest, |_| table(&["ADDRESS", "SERVICE"], rows))
}

fn warn_of_limits(holders: &BTreeMap<IpAddr, Vec<ServiceKey>>, data: &BTreeMap<String, String>) {
    for (address, services) in holders.iter().filter(|(_, services)| services.len() > 1) {
        warn(&format!(
            "{} share {address}, but the ledger gives it back only to the first; annotate each with lbstack.dev/loadBalancerIPs",
            list(services)
        ));
    }
    let kept: usize = Ledger::read(data).0.write().values().map(|text| text.lines().count()).sum();
    if kept < holders.len() {
        warn(&format!(
            "the operator keeps only the last {kept} of these {} lines; use reservations for the others",
            holders.len()
        ));
    }
}
