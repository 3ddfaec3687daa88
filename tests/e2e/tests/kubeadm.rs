//! What administrators do to real hosts, on a cluster that kubeadm builds. The commands come from the manual.
//!
//! All scenarios share one cluster, from its first node to the uninstall. A scenario that fails does not stop the next.

mod admin;
mod clients;
mod firewalls;
mod lifecycle;
mod outages;
mod services;

use anyhow::{Context, Result, ensure};
use e2e::harness::Suite;
use e2e::lab::{Lab, LabOptions};
use e2e::system::tools::repository;

use admin::Admin;

pub(crate) const SUITE: Suite = Suite {
    name: "kubeadm",
    areas: &[("hosts @alone", &[("long::guarantees_hold_from_the_quick_start_to_the_uninstall", run)])],
    lab: || LabOptions { tool_sets: &["routers", "kubeadm"], ..e2e::large::lab_options() },
};

type Scenario = (&'static str, fn(&Admin<'_>) -> Result<()>);

const BEFORE_THE_INSTALL: &[Scenario] = &[("quick-start", lifecycle::quick_start)];

const WITH_PRODUCTION: &[Scenario] = &[
    ("operators", outages::node_that_had_both_operators_dies),
    ("nftables", firewalls::nftables_restarts),
    ("server-firewall", firewalls::server_stops_forwarding),
    ("host-network", firewalls::node_with_a_host_network_pod_stops_forwarding),
    ("reboot", outages::reboot_without_a_drain),
    // The operator pauses its marking for a node whose pods have survived, so this follows the scenario that needs it.
    ("hang", outages::processes_hang),
    ("drain", outages::reboot_after_a_drain),
    ("graceful-reboot", outages::graceful_node_shutdown),
    ("ufw", firewalls::ufw_is_enabled),
    ("cold-start", outages::cold_start),
    ("finalizer", lifecycle::foreign_finalizer),
    ("uninstall", lifecycle::uninstall),
];

fn run(lab: &Lab) -> Result<()> {
    let wanted = std::env::var("LBSTACK_SCENARIOS").unwrap_or_default();
    let wanted = Vec::from_iter(wanted.split_whitespace());
    let known = Vec::from_iter(BEFORE_THE_INSTALL.iter().chain(WITH_PRODUCTION).map(|(name, _)| *name));
    ensure!(wanted.iter().all(|name| known.contains(name)), "LBSTACK_SCENARIOS has {wanted:?}; use some of {known:?}");
    let selected = |all: &'static [Scenario]| all.iter().filter(|(name, _)| wanted.is_empty() || wanted.contains(name));

    let admin = Admin::arrive(lab)?;
    play(&admin, &("init", lifecycle::create_cluster))?;
    let mut outcomes = Vec::from_iter(selected(BEFORE_THE_INSTALL).map(|scenario| play(&admin, scenario)));
    play(&admin, &("install", lifecycle::install_and_join))?;
    outcomes.extend(selected(WITH_PRODUCTION).map(|scenario| play(&admin, scenario)));

    let failures = Vec::from_iter(outcomes.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")));
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

fn play(admin: &Admin<'_>, (name, scenario): &Scenario) -> Result<()> {
    let outcome = scenario(admin);
    let Err(error) = &outcome else {
        admin.lab.log(format_args!("scenario {name} has passed"));
        return Ok(());
    };

    admin.lab.log(format_args!("scenario {name} has failed: {error:#}"));
    admin.lab.log(admin.output("lbstack status; kubectl get pods --all-namespaces --output wide")?);
    let directory = repository().join("target/lab/kubeadm").join(name);
    admin.cluster.save_logs(&directory)?;
    outcome.with_context(|| format!("scenario {name}, whose logs are in {}", directory.display()))
}
