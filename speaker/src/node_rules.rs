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
use runtime::deadline::sleep_until;
use runtime::health::Part;
use speaker_core::bgp::Family;
use speaker_core::node_rules::{self as policy, Input, Rules, UnusedGateway};
use speaker_core::view::{InterfaceFilter, InterfaceName, NodeName};
use tokio::sync::watch;
use tokio::task::{self, JoinSet};
use tokio::time::{self, Instant};

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::bgp::advertiser::Reports;
use crate::cluster::observe;
use crate::cluster::snapshot::Snapshots;
use crate::host::links::{Link, Links};
use crate::layer2::announcer::Decision;

mod batch;
mod expressions;
mod netlink;
mod owned_table;

use batch::TableFamily;
use owned_table::OwnedTable;

/// After a computation, the task pauses for this many times its duration, so that thousands of new Services cost little.
const THROTTLE: u32 = 29;
/// The longest such pause.
const LONGEST_PAUSE: Duration = Duration::from_millis(250);
/// The wait after the kernel has refused the rules. An administrator may load a missing module meanwhile.
const RETRY: Duration = Duration::from_secs(10);

/// The kernel loads these on demand, but SELinux does not let a container cause that.
const MODULES: &str = "nft_ct, nft_nat, nft_chain_nat, nft_reject_inet, nft_fib_inet, nft_numgen and nft_fwd_netdev";

/// The reasons that [`Warnings`] can have.
pub(crate) const WARNINGS: [AnnouncementReason; 2] =
    [AnnouncementReason::NodeRulesNotApplied, AnnouncementReason::AsymmetricReturnPath];

/// The latest warnings; `None` before the first decision.
pub(crate) type Warnings = watch::Receiver<Option<Vec<Warning>>>;

/// The channels that the task reads.
pub(crate) struct Inputs {
    pub(crate) snapshots: Snapshots,
    pub(crate) links: watch::Receiver<Links>,
    pub(crate) api_server: watch::Receiver<LocalServer>,
    pub(crate) decisions: watch::Receiver<Arc<Decision>>,
    pub(crate) reports: Reports,
}

/// Starts the task. `ready` is set after the first attempt, so that a rollout ends the old speaker only once the new one
/// has its rules.
pub(crate) fn start(tasks: &mut JoinSet<()>, args: &Args, inputs: Inputs, ready: Part) -> Warnings {
    let (warnings, receiver) = watch::channel(None);
    let tables =
        args.node_rules.then(|| [TableFamily::Inet, TableFamily::Netdev].map(|it| OwnedTable::new(it, &args.pod_name)));
    if tables.is_none() {
        ready.set();
    }
    let task = Task { node: args.node(), host_address: args.host_ip, inputs, tables, failure: None, warnings, ready };
    tasks.spawn(task.run());
    receiver
}

struct Task {
    node: NodeName,
    host_address: Option<IpAddr>,
    inputs: Inputs,
    /// The `inet` and the `netdev` table; `None` without the switch.
    tables: Option<[OwnedTable; 2]>,
    /// Why the last attempt failed.
    failure: Option<Warning>,
    warnings: watch::Sender<Option<Vec<Warning>>>,
    ready: Part,
}

impl Task {
    async fn run(mut self) {
        loop {
            let started = Instant::now();
            let evaluated = self.evaluate();
            let pause = (started.elapsed() * THROTTLE).min(LONGEST_PAUSE);
            if let Some((rules, mut warnings)) = evaluated {
                self.apply(rules).await;
                warnings.extend(self.failure.clone());
                let warnings = Some(warnings);
                if *self.warnings.borrow() != warnings {
                    self.warnings.send_replace(warnings);
                }
                self.ready.set();
            }
            time::sleep(pause).await;
            // Every change of the cluster, the links or the API server leads to a new decision.
            tokio::select! {
                changed = self.inputs.decisions.changed() => if changed.is_err() { return },
                Ok(()) = self.inputs.reports.changed(), if self.tables.is_some() => {}
                () = sleep_until(self.failure.as_ref().map(|_| Instant::now() + RETRY)) => {}
            }
        }
    }

    /// The rules and the warnings about return paths; `None` before the first decision with a configuration.
    fn evaluate(&mut self) -> Option<(Rules, Vec<Warning>)> {
        let decision = Arc::clone(&self.inputs.decisions.borrow_and_update());
        let report = self.inputs.reports.borrow_and_update().clone();
        let snapshot = self.inputs.snapshots.borrow().clone().filter(|_| decision.informed)?;
        let accepted = snapshot.configuration.as_ref()?;
        let all_links = Arc::clone(&self.inputs.links.borrow());
        // `speakers.excludeInterfaces` does not apply: the default route often leaves through an excluded interface.
        let filter = InterfaceFilter::default();
        let links: Vec<_> = all_links.iter().filter(|it| it.can_answer && filter.admits(&it.name)).map(link).collect();
        let rules = self.tables.is_some().then(|| {
            policy::rules(&Input {
                configuration: &accepted.facts,
                services: &observe::services(&snapshot),
                labels: &snapshot.nodes.get(&self.node).map(|facts| facts.node.labels.clone()).unwrap_or_default(),
                node_addresses: &observe::node_addresses(&snapshot, &self.node, &all_links),
                layer2: &decision.announcements,
                bgp: report.as_ref().map_or(&[], |report| &report.addresses),
                links: &links,
                host_address: self.host_address,
                api_server: self.inputs.api_server.borrow().for_rules(),
            })
        });
        let notes = policy::asymmetric(&decision.announcements, &links, rules.as_ref());
        let notes = notes.into_iter().map(|(interface, addresses)| asymmetric(interface).for_addresses(&addresses));
        let rules = rules.unwrap_or_default();
        let unused = rules.unused_gateways.iter().map(|(why, addresses)| unused_gateway(why).for_addresses(addresses));
        let warnings = unused.chain(notes).collect();
        Some((rules, warnings))
    }

    /// Writes on a blocking thread: the kernel makes a batch wait for other writers, such as kube-proxy, and the other
    /// speakers would declare this node dead if the announcer waited too.
    async fn apply(&mut self, rules: Rules) {
        let Some([mut inet, mut netdev]) = self.tables.take() else { return };
        let writing = task::spawn_blocking(move || {
            let of_inet = inet.apply(rules.inet).err().map(|error| refused("the rules", "5.13", &error));
            let of_netdev =
                netdev.apply(rules.netdev).err().map(|error| refused("the rules for gateways", "5.16", &error));
            ([inet, netdev], of_inet.or(of_netdev))
        });
        let (tables, failure) = match writing.await {
            Ok(written) => written,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_shutting_down) => return,
        };
        match &failure {
            _ if failure == self.failure => {}
            Some(failure) => tracing::warn!(error = failure.message, "cannot apply the node rules; retrying"),
            None => tracing::info!("the node rules are applied again"),
        }
        (self.tables, self.failure) = (Some(tables), failure);
    }
}

fn link(link: &Link) -> policy::Link {
    let default_routes = link.routes.iter().filter(|route| route.prefix_len() == 0);
    policy::Link {
        interface: observe::interface(link),
        index: link.index,
        mtu: link.mtu,
        default_routes: default_routes.map(|route| Family::of(route.addr())).collect(),
    }
}

/// `linux` is the oldest kernel that has everything that these rules need.
fn refused(what: &str, linux: &str, error: &io::Error) -> Warning {
    let fix = if error.kind() == io::ErrorKind::PermissionDenied {
        "let the speaker pods keep the capability NET_ADMIN, or turn spec.nodeRules off".to_owned()
    } else {
        format!("use Linux {linux} or newer and list {MODULES} in /etc/modules-load.d, or turn spec.nodeRules off")
    };
    Warning::new(AnnouncementReason::NodeRulesNotApplied, format!("the kernel refuses {what}: {error}")).with_fix(fix)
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
