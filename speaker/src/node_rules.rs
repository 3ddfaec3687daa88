//! `spec.nodeRules`: keeps this node's nftables rules equal to those that `speaker_core::node_rules` computes.
//!
//! The tables are named after the pod, so the old and the new speaker of a rollout each have their own. A failure becomes
//! a warning and stops no announcement. Without the switch, this task only reports asymmetric return paths.

use std::io;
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
use speaker_core::node_rules::relay::{Lists, Relay};
use speaker_core::node_rules::{self as policy, Input, NodeRules, Rules, Table, UnusedGateway};
use speaker_core::nodes::failures::FailedNodes;
use speaker_core::view::{InterfaceFilter, InterfaceName, NodeName, View};
use tokio::sync::{oneshot, watch};
use tokio::task::{self, JoinSet};
use tokio::time::{self, Instant};

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::bgp::advertiser::Reports;
use crate::cluster::observe;
use crate::cluster::snapshot::{Snapshot, Snapshots};
use crate::handover::{self, shutdown::Ending};
use crate::host::alarm::now;
use crate::host::links::{Link, Links, has_calico_ebpf, has_cilium, has_ipvs};
use crate::layer2::announcer::{Pass, Passes};

mod batch;
mod conntrack;
mod drain;
mod expressions;
mod failed_nodes;
mod netlink;
mod owned_table;

use batch::TableFamily;
use owned_table::OwnedTable;

/// After a computation, the task pauses for `factor` times its duration, so that thousands of new Services cost little.
const THROTTLE: Throttle = Throttle { factor: 29, longest: Duration::from_millis(250) };
/// The wait after the kernel has refused the rules. An administrator may load a missing module meanwhile.
const RETRY: Duration = Duration::from_secs(10);

/// The other speakers drop this one up to 350 ms after it has left. They may be in a pause then, and must still write
/// their rules.
const LINGER: Duration = Duration::from_secs(1);

/// Each table with its content, the oldest kernel that has all that it needs, and its modules. The kernel loads them on
/// demand, but SELinux does not let a container cause that.
const TABLES: [(TableFamily, Needs); 4] = [
    (TableFamily::Inet, ("the rules", "5.13", "nft_ct, nft_nat, nft_chain_nat, nft_reject_inet and nft_fib_inet")),
    (TableFamily::Netdev, ("the rules for gateways", "5.16", "nft_numgen and nft_fwd_netdev")),
    (TableFamily::Ip, ("the rules that keep open connections", "5.13", "nft_ct, nft_dup_ipv4 and nft_reject_ipv4")),
    (TableFamily::Ip6, ("the rules that keep open connections", "5.13", "nft_ct, nft_dup_ipv6 and nft_reject_ipv6")),
];
type Needs = (&'static str, &'static str, &'static str);

/// The reasons that [`Warnings`] can have.
pub(crate) const WARNINGS: [AnnouncementReason; 3] = [
    AnnouncementReason::NodeRulesNotApplied,
    AnnouncementReason::AsymmetricReturnPath,
    AnnouncementReason::PodsNotAvoided,
];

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
) -> Outputs {
    let tables = args.node_rules.then(|| TABLES.map(|(family, _)| OwnedTable::new(family, &args.pod_name)));
    let mut task = Task { host_address: args.host_ip, tables, ..Task::new(args.node(), inputs, ready) };
    let (counts, open_connections) = watch::channel(None);
    let outputs = Outputs { warnings: task.warnings.subscribe(), open_connections };
    tasks.spawn(async move {
        if task.tables.is_none() {
            task.ready.set();
            _ = may_announce.send(());
            return task.run().await;
        }
        task.relay_before_joining().await;
        _ = may_announce.send(());
        let offering = handover::relay::offer(task.lists.subscribe());
        let counting = drain::count(task.inputs.clone(), task.lists.subscribe(), counts);
        let finding = failed_nodes::find(task.inputs.passes.clone(), task.failed.clone());
        tokio::join!(finding, task.run(), offering, counting);
    });
    outputs
}

/// Keeps the rules of a speaker that has left, until the other nodes have stopped relaying through its node.
pub(crate) async fn linger(args: &Args, ending: Ending) {
    if args.node_rules && ending != Ending::Superseded {
        time::sleep(LINGER).await;
    }
}

struct Task {
    node: NodeName,
    host_address: Option<IpAddr>,
    inputs: Inputs,
    /// In the order of [`TABLES`]; `None` without the switch.
    tables: Option<[OwnedTable; 4]>,
    lists: watch::Sender<Lists>,
    relay: Relay,
    rules: NodeRules,
    failed: watch::Sender<FailedNodes>,
    avoidance: Avoidance,
    return_paths: Memo<(Announcements, Vec<policy::Link>, Rules), Vec<Warning>>,
    /// Why the last attempt failed.
    failures: Vec<Warning>,
    warnings: watch::Sender<Option<Vec<Warning>>>,
    ready: Part,
}

impl Task {
    fn new(node: NodeName, inputs: Inputs, ready: Part) -> Self {
        let (host_address, tables, lists, relay, rules, failed, avoidance, return_paths, failures, warnings) =
            Default::default();
        Self {
            node,
            host_address,
            inputs,
            tables,
            lists,
            relay,
            rules,
            failed,
            avoidance,
            return_paths,
            failures,
            warnings,
            ready,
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
            let [ip, ip6] = self.relay(&snapshot, &view, &elect(&view), &links);
            self.apply([Table::default(), Table::default(), ip, ip6]).await;
        }
    }

    async fn run(mut self) {
        let mut failed = self.failed.subscribe();
        loop {
            let started = Instant::now();
            let evaluated = self.evaluate();
            let pause = THROTTLE.after(started.elapsed());
            let timeouts = [self.lists.borrow().poll_timeout(), self.avoidance.poll_timeout()];
            let expiry = evaluated.as_ref().and_then(|_| timeouts.into_iter().flatten().min());
            if let Some((tables, mut warnings)) = evaluated {
                self.apply(tables).await;
                self.delete_stale_flows();
                warnings.extend_from_slice(&self.failures);
                let warnings = Some(warnings);
                if *self.warnings.borrow() != warnings {
                    self.warnings.send_replace(warnings);
                }
                self.ready.set();
            }
            // Clients wait for the rules that avoid a failed node.
            if time::timeout(pause, failed.changed()).await.is_ok() {
                continue;
            }
            // Every change of the cluster, the links or the API server leads to a new pass.
            tokio::select! {
                // The announcer ends before the process does, and returning would drop the tables that must linger.
                changed = self.inputs.passes.changed() => if changed.is_err() { std::future::pending().await },
                Ok(()) = failed.changed() => {}
                Ok(()) = self.inputs.reports.changed(), if self.tables.is_some() => {}
                () = sleep_until(self.failures.first().map(|_| Instant::now() + RETRY)) => {}
                () = sleep_until(expiry.map(Instant::from_std)) => {}
            }
        }
    }

    /// Updates the relay's lists, and returns its tables.
    fn relay(&mut self, snapshot: &Snapshot, view: &View, layer2: &Announcements, links: &Links) -> [Table; 2] {
        if is_bypassed(links) {
            // Lists from before the proxy's start would otherwise keep a timeout that nothing handles.
            self.lists.send_replace(Lists::default());
            return Default::default();
        }
        let mut lists = self.lists.borrow().clone();
        lists.handle_cluster(view, layer2, now());
        let tables = self.relay.tables(view, &lists, &real_links(links));
        // The state file lacks the Services and nodes that were added while this node was off.
        if !snapshot.restored {
            self.lists.send_replace(lists);
        }
        tables
    }

    /// The rules and the warnings about their limits; `None` before the first decision with a configuration.
    fn evaluate(&mut self) -> Option<([Table; 4], Vec<Warning>)> {
        let report = self.inputs.reports.borrow_and_update().clone().unwrap_or_default();
        let pass = self.inputs.passes.borrow_and_update().clone().filter(|it| it.snapshot.configuration.is_some())?;
        let Pass { snapshot, view, announcements: layer2, .. } = &*pass;
        let links = real_links(&pass.links);
        let (mut rules, [ip, ip6]) = if self.tables.is_some() {
            let (host_address, api_server) = (self.host_address, self.inputs.api_server.borrow().for_rules());
            let input = Input { view, layer2, bgp: &report.addresses, links: &links, host_address, api_server };
            (self.rules.rules(&input), self.relay(snapshot, view, layer2, &pass.links))
        } else {
            Default::default()
        };
        let mut warnings = self.return_paths.get((layer2.clone(), links, rules.clone()), return_path_warnings);
        warnings.extend(self.avoid_pods(&pass, &mut rules.inet));
        Some(([rules.inet, rules.netdev, ip, ip6], warnings))
    }

    /// Adds the rules that avoid the pods of failed nodes, or returns why this node has none.
    fn avoid_pods(&mut self, Pass { view, links, .. }: &Pass, table: &mut Table) -> Option<Warning> {
        let is_wanted = self.tables.is_some() && view.configuration.settings.fast_failover.pods;
        let obstacle = Obstacle::of(view, is_bypassed(links), has_ipvs(links)).filter(|_| is_wanted);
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
                conntrack::delete(&stale).inspect_err(|error| {
                    tracing::warn!(%error, "cannot delete the flows to avoided pods; load the module nf_conntrack_netlink");
                })
            });
        }
    }

    /// Writes on a blocking thread: the kernel makes a batch wait for other writers, such as kube-proxy, and the other
    /// speakers would declare this node dead if the announcer waited too.
    async fn apply(&mut self, wanted: [Table; 4]) {
        let is_applied = |tables: &[OwnedTable; 4]| tables.iter().zip(&wanted).all(|(table, it)| table.has(it));
        let Some(mut tables) = self.tables.take_if(|it| !self.failures.is_empty() || !is_applied(it)) else { return };
        let writing = task::spawn_blocking(move || {
            let outcomes = tables.iter_mut().zip(wanted).map(|(table, wanted)| table.apply(wanted));
            let failures =
                outcomes.zip(TABLES).filter_map(|(outcome, (_, needs))| Some(refused(needs, &outcome.err()?)));
            let mut failures = Vec::from_iter(failures);
            failures.dedup();
            (tables, failures)
        });
        let (tables, failures) = match writing.await {
            Ok(written) => written,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_shutting_down) => return,
        };
        match failures.first() {
            _ if failures == self.failures => {}
            Some(failure) => tracing::warn!(error = failure.message, "cannot apply the node rules; retrying"),
            None => tracing::info!("the node rules are applied again"),
        }
        (self.tables, self.failures) = (Some(tables), failures);
    }
}

/// Whether an eBPF service proxy tracks the connections, so that the kernel's table knows none of them.
fn is_bypassed(links: &Links) -> bool {
    has_cilium(links) || has_calico_ebpf(links)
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

fn refused((what, linux, modules): Needs, error: &io::Error) -> Warning {
    let (what, fix) = if error.kind() == io::ErrorKind::PermissionDenied {
        ("the rules", "let the speaker pods keep the capability NET_ADMIN".to_owned())
    } else {
        (what, format!("use Linux {linux} or newer and list {modules} in /etc/modules-load.d"))
    };
    let fix = format!("{fix}, or turn spec.nodeRules off");
    Warning::new(AnnouncementReason::NodeRulesNotApplied, format!("the kernel refuses {what}: {error}")).with_fix(fix)
}

fn return_path_warnings((layer2, links, rules): &(Announcements, Vec<policy::Link>, Rules)) -> Vec<Warning> {
    let notes = policy::asymmetric(layer2, links, rules);
    let notes = notes.into_iter().map(|(interface, addresses)| asymmetric(interface).for_addresses(&addresses));
    let unused = rules.unused_gateways.iter().map(|(why, it)| unused_gateway(why).for_addresses(&it.to_vec()));
    unused.chain(notes).collect()
}

fn unused_gateway(why: &UnusedGateway) -> Warning {
    let (message, fix) = match why {
        UnusedGateway::NoInterface { advertisement, gateway } => (
            format!("gateway {gateway} of L2Advertisement {advertisement} is in no subnet of its interfaces"),
            "correct the advertisement's gateways or interfaces",
        ),
        UnusedGateway::SeveralPaths { advertisement } => (
            format!(
                "the gateway of L2Advertisement {advertisement} is not used, because the address is also announced on \
                 another interface or with BGP"
            ),
            "announce the address only on the gateway's interface, or remove the advertisement's gateways",
        ),
    };
    Warning::new(AnnouncementReason::NodeRulesNotApplied, message).with_fix(fix)
}

fn asymmetric(interface: &InterfaceName) -> Warning {
    let message = format!(
        "{interface} has no default route, so replies to clients behind a router leave through another interface, where \
         a firewall may drop them"
    );
    Warning::new(AnnouncementReason::AsymmetricReturnPath, message)
}

/// Computes the rules after each pass, and applies none.
#[cfg(test)]
pub(crate) async fn without_kernel(node: NodeName, inputs: Inputs) {
    let (_, [ready]) = runtime::health::Readiness::of(["rules"]);
    let tables = Some(TABLES.map(|(family, _)| OwnedTable::new(family, "unused")));
    let mut task = Task { tables, ..Task::new(node, inputs, ready) };
    while task.inputs.passes.changed().await.is_ok() {
        task.evaluate();
    }
}
