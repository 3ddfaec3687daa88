//! The task that polls all health ports, and drives [`Fitness`] and [`Arrivals`] with the answers.
//!
//! It passes each snapshot on together with their results, so layer 2 and BGP always act on the same facts.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::{OptionFuture, join};
use futures::stream::FuturesUnordered;
use runtime::deadline::sleep_until;
use speaker_core::eligibility::{Arrivals, Arriving};
use speaker_core::fitness::{AgentPorts, Check, Fitness, Signals, Verdict};
use speaker_core::incremental::AddressSet;
use speaker_core::view::{KubeProxy, NodeName, SpeakerEndpoint};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{self, Instant};

use crate::args::Args;
use crate::cluster::observe;
use crate::cluster::snapshot::{Snapshot, Snapshots};
use crate::host::alarm::now;
use crate::host::links::{Links, has_cilium};

mod checks;
mod health_ports;
#[cfg(test)]
pub(crate) mod tests;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The kernel makes the relay's rules wait for kube-proxy's, and no other node may be announcing meanwhile.
const RELAY_TIMEOUT: Duration = Duration::from_secs(5);

/// The latest assessment; `None` before the first verdict.
pub(crate) type Assessments = watch::Receiver<Option<Arc<Assessment>>>;

/// A snapshot, with what the health ports add to it.
#[derive(Debug)]
pub(crate) struct Assessment {
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) health: Health,
    /// When the change arrived that led to it.
    pub(crate) seen: Instant,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Health {
    pub(crate) verdict: Verdict,
    pub(crate) outdated: Option<AddressSet>,
    pub(crate) arriving: Arriving,
    pub(crate) arriving_for_routes: Arriving,
    pub(crate) departing: Arriving,
}

/// Starts the task. No protocol announces before the first assessment, which waits for `may_announce`.
pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    args: &Args,
    mut snapshots: Snapshots,
    links: watch::Receiver<Links>,
    may_announce: oneshot::Receiver<()>,
) -> Assessments {
    let (assessments, receiver) = watch::channel(None);
    let (proxy, host) = (args.kube_proxy_healthz, args.host_ip);
    let check = move |compared: Option<Vec<IpAddr>>| {
        let has_interface = has_cilium(&links.borrow());
        async move {
            let ports = match host.zip(compared) {
                Some((own, nodes)) => checks::agents(own, &nodes, checks::CILIUM_PORT, has_interface).await,
                None => AgentPorts::default(),
            };
            (checks::proxy(proxy).await, ports)
        }
    };
    let (node, pod) = (args.node(), args.pod_name.clone());
    tasks.spawn(async move {
        _ = snapshots.wait_for(Option::is_some).await;
        _ = time::timeout(RELAY_TIMEOUT, may_announce).await;
        run(node, pod, snapshots, check, assessments).await;
    });
    receiver
}

/// `check` gets the nodes to compare this one with, for as long as it waits for Cilium.
async fn run<F: Future<Output = (Check, AgentPorts)>>(
    node: NodeName,
    pod: String,
    mut snapshots: Snapshots,
    check: impl Fn(Option<Vec<IpAddr>>) -> F,
    assessments: watch::Sender<Option<Arc<Assessment>>>,
) {
    let (mut fitness, mut arrivals) = (Fitness::new(now()), Arrivals::default());
    let (mut health_ports, mut running) = (health_ports::HealthPorts::default(), FuturesUnordered::new());
    let (mut tick, mut is_new) = (time::interval(CHECK_INTERVAL), true);
    let mut awaited_pod = None;
    tick.set_missed_tick_behavior(time::MissedTickBehavior::Delay);
    let Ok(Some(mut snapshot)) = snapshots.wait_for(Option::is_some).await.map(|it| it.clone()) else { return };
    loop {
        if is_new || arrivals.poll_timeout().is_some_and(|due| due <= now()) {
            arrivals.handle_services(&snapshot.services, now());
            health_ports.set(arrivals.checks(), &snapshot);
        }
        let signals = signals(&snapshot, &node, &pod);
        if let Some(verdict) = fitness.handle_signals(&signals, now()) {
            let outdated = fitness.outdated_addresses(&signals, &snapshot.services);
            let (arriving, arriving_for_routes) = (arrivals.nodes(), arrivals.nodes_for_routes(&node));
            publish(
                &assessments,
                &snapshot,
                Health { verdict, outdated, arriving, arriving_for_routes, departing: arrivals.departing() },
            );
        }
        is_new = false;
        tokio::select! {
            Ok(()) = snapshots.changed() => (snapshot, is_new) = (snapshots.borrow().clone().unwrap_or(snapshot), true),
            _ = tick.tick(), if running.is_empty() => {
                let nodes = snapshot.endpoints.iter().filter(|pod| pod.ready).filter_map(|pod| pod.address);
                // The state file has no pods.
                let pods = fitness.pods_to_check(&snapshot.services, &node).filter(|_| !snapshot.restored);
                let pods = OptionFuture::from(pods.map(checks::missing_pod));
                running.push(join(check(fitness.awaits_agent().then(|| nodes.collect())), pods));
            }
            Some(((check, ports), pods)) = running.next() => {
                fitness.handle_check(check, ports, &snapshot.services, now());
                if let Some(missing) = pods {
                    fitness.handle_pods(missing.is_none(), now());
                    if let Some(pod) = missing && awaited_pod.replace(pod) != Some(pod) {
                        tracing::info!(%pod, "a listed pod of this node does not answer; it may predate a boot");
                    }
                }
            }
            Some(results) = health_ports.next() => {
                results.iter().for_each(|(check, health)| arrivals.handle_health(check, *health, now()));
            }
            () = sleep_until(fitness.poll_timeout().map(Instant::from_std)) => {}
            () = sleep_until(arrivals.poll_timeout().map(Instant::from_std)) => {}
        }
    }
}

fn signals<'a>(snapshot: &'a Snapshot, node: &NodeName, pod: &str) -> Signals<'a> {
    let (facts, ready) = (snapshot.nodes.get(node), || snapshot.endpoints.iter().filter(|it| it.ready));
    let published = |it: &SpeakerEndpoint| Some(snapshot.speakers.get(&it.node)?.record.as_ref()?.kube_proxy);
    Signals {
        is_drained: observe::is_drained(snapshot, node),
        is_taken_out: snapshot.taken_out.contains_key(node),
        network_unavailable: facts.is_some_and(|it| it.node.network_unavailable),
        taints: facts.map_or(&[], |it| &it.drain_signals.taints),
        proxy_runs_elsewhere: ready().any(|it| it.node != *node && published(it) == Some(KubeProxy::Healthy)),
        predecessor: ready()
            .find(|it| it.node == *node && it.pod.as_deref() != Some(pod))
            .and_then(published)
            .filter(|_| !snapshot.restored),
    }
}

fn publish(assessments: &watch::Sender<Option<Arc<Assessment>>>, snapshot: &Arc<Snapshot>, health: Health) {
    let previous = assessments.borrow().clone();
    match (previous.as_ref().and_then(|it| it.health.verdict.cause), health.verdict.cause) {
        (before, Some(cause)) if before != Some(cause) => {
            tracing::info!(%cause, keeps_addresses = health.outdated.is_some(), "this node is unfit to carry addresses")
        }
        (Some(_), None) => tracing::info!("this node is fit again"),
        _ => {}
    }
    let seen = match previous.filter(|it| Arc::ptr_eq(&it.snapshot, snapshot)) {
        Some(previous) if previous.health == health => return,
        Some(_) => Instant::now(),
        None => snapshot.seen,
    };
    assessments.send_replace(Some(Arc::new(Assessment { snapshot: Arc::clone(snapshot), health, seen })));
}
