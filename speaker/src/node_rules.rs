//! `spec.nodeRules`: keeps this node's nftables rules equal to those that `speaker_core::node_rules` computes.
//!
//! The tables are named after the pod, so the old and the new speaker of a rollout each have their own. A failure becomes
//! a warning and stops no announcement. Without the switch, this task only reports asymmetric return paths.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crds::announcement::AnnouncementReason;
use crds::speaker::Warning;
use pauses::Throttle;
use runtime::deadline::sleep_until;
use runtime::health::Part;
use speaker_core::bgp::Family;
use speaker_core::incremental::Memo;
use speaker_core::layer2::election::{Announcements, elect};
use speaker_core::membership::member_table::before_joining;
use speaker_core::node_rules::avoidance::{Avoidance, Obstacle};
use speaker_core::node_rules::relay::self_test::{Faults, Plan};
use speaker_core::node_rules::relay::{Host, Lists, Relay, RelayRules};
use speaker_core::node_rules::{self as policy, DataPath, Input, NodeRules, Rules, Table};
use speaker_core::nodes::failures::FailedNodes;
use speaker_core::view::{InterfaceFilter, NodeName, View};
use tokio::sync::{oneshot, watch};
use tokio::task::{self, JoinSet};
use tokio::time::{self, Instant};

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::bgp::advertiser::Reports;
use crate::cluster::observe;
use crate::cluster::snapshot::{Snapshot, Snapshots};
use crate::handover;
use crate::host::alarm::now;
use crate::host::links::{Link, Links, has_calico_ebpf, has_cilium, has_ipvs};
use crate::layer2::announcer::{Pass, Passes};

mod batch;
mod conntrack;
mod drain;
mod expressions;
mod failed_nodes;
mod hangs;
mod netlink;
mod owned_table;
mod self_test;
mod tcp;
mod warnings;

use batch::TableFamily;
pub(crate) use drain::Drain;
use owned_table::{OwnedTable, RETRY};
pub(crate) use warnings::WARNINGS;

/// After a computation, the task pauses for `factor` times its duration, so that thousands of new Services cost little.
const THROTTLE: Throttle = Throttle { factor: 29, longest: Duration::from_millis(250) };
const TABLES: [TableFamily; 4] = [TableFamily::Inet, TableFamily::Netdev, TableFamily::Ip, TableFamily::Ip6];

/// The latest warnings; `None` before the first decision.
pub(crate) type Warnings = watch::Receiver<Option<Vec<Warning>>>;

/// The channels that the task reads.
#[derive(Clone)]
pub(crate) struct Inputs {
    pub(crate) snapshots: Snapshots,
    pub(crate) links: watch::Receiver<Links>,
    pub(crate) api_server: watch::Receiver<LocalServer>,
    pub(crate) passes: Passes,
    pub(crate) reports: Reports,
}

/// The channels that the tasks write.
pub(crate) struct Outputs {
    pub(crate) warnings: Warnings,
    /// See `SpeakerStatus::open_connections`.
    pub(crate) open_connections: watch::Receiver<Option<u32>>,
}

impl Default for Outputs {
    fn default() -> Self {
        Self { warnings: watch::channel(None).1, open_connections: watch::channel(None).1 }
    }
}

/// Starts the tasks. `may_announce` is sent once the node relays open connections, or cannot. `ready` is set after the
/// first attempt at all rules, so that a rollout ends the old speaker only once the new one has them.
pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    args: &Args,
    inputs: Inputs,
    may_announce: oneshot::Sender<()>,
    ready: Part,
) -> (Outputs, Option<Drain>) {
    let tables = args.node_rules.then(|| TABLES.map(|family| OwnedTable::new(family, &args.pod_name)));
    let mut task = Task { host_address: args.host_ip, tables, ..Task::new(args.node(), inputs, ready) };
    let (counts, open_connections) = watch::channel(None);
    let outputs = Outputs { warnings: task.warnings.subscribe(), open_connections };
    let drain = Drain { inputs: task.inputs.clone(), lists: task.lists.subscribe() };
    let counting = drain.clone().count(counts);
    tasks.spawn(async move {
        if task.tables.is_none() {
            task.ready.set();
            _ = may_announce.send(());
            return task.run().await;
        }
        let testing = self_test::run(task.self_tests.subscribe(), task.faults.clone());
        task.relay_before_joining().await;
        _ = may_announce.send(());
        let offering = handover::relay::offer(task.lists.subscribe());
        let ending = hangs::end(task.inputs.passes.clone(), task.failed.subscribe(), task.lists.subscribe());
        let finding = failed_nodes::find(task.inputs.passes.clone(), task.failed.clone(), task.running.clone());
        tokio::join!(finding, task.run(), offering, counting, testing, ending);
    });
    (outputs, args.node_rules.then_some(drain))
}

struct Task {
    node: NodeName,
    host_address: Option<IpAddr>,
    inputs: Inputs,
    /// In the order of [`TABLES`]; `None` without the switch.
    tables: Option<[OwnedTable; 4]>,
    lists: watch::Sender<Lists>,
    relay: Relay,
    self_tests: watch::Sender<Plan>,
    faults: watch::Sender<Faults>,
    rules: NodeRules,
    failed: watch::Sender<FailedNodes>,
    running: watch::Sender<BTreeSet<NodeName>>,
    avoidance: Avoidance,
    return_paths: Memo<(Announcements, Vec<policy::Link>, Rules), Vec<Warning>>,
    warnings: watch::Sender<Option<Vec<Warning>>>,
    ready: Part,
}

impl Task {
    fn new(node: NodeName, inputs: Inputs, ready: Part) -> Self {
        Self {
            node,
            inputs,
            ready,
            host_address: None,
            tables: None,
            lists: watch::Sender::default(),
            relay: Relay::default(),
            self_tests: watch::Sender::default(),
            faults: watch::Sender::default(),
            rules: NodeRules::default(),
            failed: watch::Sender::default(),
            running: watch::Sender::default(),
            avoidance: Avoidance::default(),
            return_paths: Memo::default(),
            warnings: watch::Sender::default(),
        }
    }

    /// In a rollout, the previous speaker's rules stay until this one is ready, so only its lists are needed.
    async fn relay_before_joining(&mut self) {
        let Ok(Some(snapshot)) = self.inputs.snapshots.wait_for(Option::is_some).await.map(|it| it.clone()) else {
            return;
        };
        if let Some(inherited) = handover::relay::inherit().await {
            self.lists.send_replace(inherited);
        } else if snapshot.configuration.is_some() {
            let links = Arc::clone(&self.inputs.links.borrow());
            let mut view = observe::view(&snapshot, &self.node, &links);
            view.members = before_joining(&self.node, &observe::speakers(&snapshot), now());
            let relay = self.relay(&snapshot, &view, &elect(&view), &links);
            self.apply(Rules::default(), relay).await;
        }
    }

    async fn run(mut self) {
        let (mut failed, mut faults) = (self.failed.subscribe(), self.faults.subscribe());
        let mut running = self.running.subscribe();
        loop {
            let started = Instant::now();
            let evaluated = self.evaluate();
            let pause = THROTTLE.after(started.elapsed());
            let timeouts = [self.lists.borrow().poll_timeout(), self.avoidance.poll_timeout()];
            let expiry = evaluated.as_ref().and_then(|_| timeouts.into_iter().flatten().min());
            if let Some((rules, relay, warnings)) = evaluated {
                self.apply(rules, relay).await;
                self.delete_stale_flows();
                self.report(warnings);
                self.ready.set();
            }
            // Clients wait for the rules that avoid a failed node.
            if time::timeout(pause, failed.changed()).await.is_ok() {
                continue;
            }
            let retry = self.refusals().next().map(|_| Instant::now() + RETRY);
            // Every change of the cluster, the links or the API server leads to a new pass.
            tokio::select! {
                // The announcer ends before the process does, and returning would drop the tables that must linger.
                changed = self.inputs.passes.changed() => if changed.is_err() { std::future::pending().await },
                Ok(()) = failed.changed() => {}
                Ok(()) = running.changed() => {}
                Ok(()) = faults.changed() => {}
                Ok(()) = self.inputs.reports.changed(), if self.tables.is_some() => {}
                () = sleep_until(retry) => {}
                () = sleep_until(expiry.map(Instant::from_std)) => {}
            }
        }
    }

    /// Updates the relay's lists, and returns its rules.
    fn relay(&mut self, snapshot: &Snapshot, view: &View, layer2: &Announcements, links: &Links) -> RelayRules {
        let data_path = data_path(links);
        if data_path == DataPath::Ebpf {
            // Lists from before the proxy's start would otherwise keep a timeout that nothing handles.
            self.lists.send_replace(Lists::default());
            return Default::default();
        }
        let mut lists = self.lists.borrow().clone();
        lists.handle_cluster(view, layer2, now());
        let host = Host {
            links: &real_links(links),
            data_path,
            faults: &self.faults.borrow(),
            running: &self.running.borrow(),
        };
        let rules = self.relay.rules(view, &lists, host);
        // The state file lacks the Services and nodes that were added while this node was off.
        if !snapshot.restored {
            self.lists.send_replace(lists);
        }
        rules
    }

    /// The rules and the warnings about their limits; `None` before the first decision with a configuration.
    fn evaluate(&mut self) -> Option<(Rules, RelayRules, Vec<Warning>)> {
        let report = self.inputs.reports.borrow_and_update().clone().unwrap_or_default();
        let pass = self.inputs.passes.borrow_and_update().clone().filter(|it| it.snapshot.configuration.is_some())?;
        let Pass { snapshot, view, announcements: layer2, .. } = &*pass;
        let (links, data_path) = (real_links(&pass.links), data_path(&pass.links));
        let (mut rules, relay) = if self.tables.is_some() {
            let (host_address, api_server) = (self.host_address, self.inputs.api_server.borrow().for_rules());
            let input =
                Input { view, layer2, bgp: &report.addresses, links: &links, host_address, api_server, data_path };
            (self.rules.rules(&input), self.relay(snapshot, view, layer2, &pass.links))
        } else {
            Default::default()
        };
        let blocked = warnings::of_self_test(&self.faults.borrow(), &links);
        let mut warnings = self.return_paths.get((layer2.clone(), links, rules.clone()), warnings::of_return_paths);
        warnings.extend(self.avoid_pods(view, data_path, &mut rules.inet).into_iter().chain(blocked));
        if view.configuration.settings.node_rules && self.tables.is_none() && data_path == DataPath::Ebpf {
            warnings.push(warnings::of_ebpf());
        }
        Some((rules, relay, warnings))
    }

    /// Adds the rules that avoid the pods of failed nodes, or returns why this node has none.
    fn avoid_pods(&mut self, view: &View, data_path: DataPath, table: &mut Table) -> Option<Warning> {
        let is_wanted = self.tables.is_some() && view.configuration.settings.fast_failover.pods;
        let obstacle = Obstacle::of(view, data_path).filter(|_| is_wanted);
        if is_wanted && obstacle.is_none() {
            self.avoidance.handle_view(view, &self.failed.borrow(), now());
            self.avoidance.append_to(table);
        } else {
            self.avoidance = Avoidance::default();
        }
        let message = format!("no node rule avoids the pods of a failed node, because {}", obstacle?);
        Some(Warning::new(AnnouncementReason::PodsNotAvoided, message))
    }

    fn delete_stale_flows(&mut self) {
        let stale = self.avoidance.take_stale_flows();
        if !stale.is_empty() {
            task::spawn_blocking(move || {
                conntrack::delete_flows(&stale).inspect_err(|error| {
                    tracing::warn!(%error, "cannot delete the flows to avoided pods; load the module nf_conntrack_netlink");
                })
            });
        }
    }

    /// Writes on a blocking thread: the kernel makes a batch wait for other writers, such as kube-proxy, and the other
    /// speakers would declare this node dead if the announcer waited too.
    async fn apply(&mut self, rules: Rules, RelayRules { tables: [ip, ip6], mut self_test }: RelayRules) {
        let wanted = [rules.inet, rules.netdev, ip, ip6];
        if let Some(mut tables) = self.tables.take_if(|all| all.iter().zip(&wanted).any(|(table, it)| table.is_due(it)))
        {
            let writing = task::spawn_blocking(move || {
                tables.iter_mut().zip(wanted).for_each(|(table, wanted)| table.apply(wanted));
                tables
            });
            match writing.await {
                Ok(tables) => self.tables = Some(tables),
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                Err(_shutting_down) => {}
            }
        }
        if let Some([.., ip, ip6]) = &self.tables {
            self_test.tests.retain(|(_, family), _| if *family == Family::V4 { ip } else { ip6 }.error().is_none());
            publish(&self.self_tests, self_test);
        }
    }

    fn refusals(&self) -> impl Iterator<Item = Warning> {
        self.tables
            .iter()
            .flatten()
            .zip(TABLES)
            .filter_map(|(it, table)| Some(warnings::of_refusal(table, it.error()?)))
    }

    /// Publishes these warnings and the kernel's refusals, and logs when a rule begins or ends to fail.
    fn report(&self, mut current: Vec<Warning>) {
        current.extend(self.refusals());
        current.dedup();
        let failures = |all: &[Warning]| {
            let is_refusal = |it: &Warning| it.reason == AnnouncementReason::NodeRulesNotApplied.as_str();
            Vec::from_iter(all.iter().filter(|it| is_refusal(it) || observe::is_relay_off(it)).map(|it| &*it.message))
                .join("; ")
        };
        match failures(&current) {
            same if same == failures(self.warnings.borrow().as_deref().unwrap_or_default()) => {}
            none if none.is_empty() => tracing::info!("the node rules are applied again"),
            error => tracing::warn!(error, "cannot apply the node rules; retrying"),
        }
        publish(&self.warnings, Some(current));
    }
}

/// Sends a value unless the channel has it.
fn publish<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    if *sender.borrow() != value {
        sender.send_replace(value);
    }
}

fn data_path(links: &Links) -> DataPath {
    if has_cilium(links) || has_calico_ebpf(links) {
        DataPath::Ebpf
    } else if has_ipvs(links) {
        DataPath::Ipvs
    } else {
        DataPath::Nat
    }
}

/// `speakers.excludeInterfaces` does not apply: the default route often leaves through an excluded interface.
fn real_links(links: &[Link]) -> Vec<policy::Link> {
    let filter = InterfaceFilter::default();
    links.iter().filter(|it| it.can_answer && filter.admits(&it.name)).map(link).collect()
}

fn link(link: &Link) -> policy::Link {
    let default_routes = link.routes.iter().filter(|route| route.prefix_len() == 0);
    policy::Link {
        interface: observe::interface(link),
        index: link.index,
        mtu: link.mtu,
        vrf: link.vrf.as_deref().map(Into::into),
        default_routes: default_routes.map(|route| Family::of(route.addr())).collect(),
    }
}

/// Computes the rules after each pass, and applies none.
#[cfg(test)]
pub(crate) async fn without_kernel(node: NodeName, inputs: Inputs) {
    let (_, [ready]) = runtime::health::Readiness::of(["rules"]);
    let tables = Some(TABLES.map(|family| OwnedTable::new(family, "unused")));
    let mut task = Task { tables, ..Task::new(node, inputs, ready) };
    while task.inputs.passes.changed().await.is_ok() {
        task.evaluate();
    }
}
