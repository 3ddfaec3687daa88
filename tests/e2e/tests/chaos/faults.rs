//! Injects a fault, repairs it, and returns the outages that its row of docs/concepts/guarantees.md allows.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use e2e::faults::forwarding::ForwardingFault;
use e2e::faults::{self, status};
use e2e::observers::checker::Span;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::operations::{boot, wait_ready};
use super::servers;
use super::shape::Shape;
use super::step::{Fault, Length, Operation, Step};
use super::world::{OPERATORS, Target, World, lock};
use crate::production::router_configuration;

/// A dead node's addresses and routes move, and its pods are avoided, within this time.
const FAILOVER: Duration = Duration::from_secs(2);
/// BFD comes up within this time of a new session. FRR reports a session's age in whole seconds.
const BFD_START: Duration = Duration::from_secs(4);
/// The service proxies catch up within this time after the API server is back, or a pod is ready.
pub(super) const CATCH_UP: Duration = Duration::from_secs(5);
/// A node that does not forward is taken out within this time, even if it ran the operator's leader.
const TAKE_OUT: Duration = Duration::from_secs(30);
/// The same if the prober has no third node to compare with.
const TAKE_OUT_OF_TWO: Duration = Duration::from_secs(120);
/// Only probes find such a node, so the time limits of the status start this much later.
const PROBING: Duration = Duration::from_secs(20);
/// The routes are back within this time after a router's short restart.
const RECONNECT: Duration = Duration::from_secs(15);
/// A firewall outlasts its limit by this time, to show that clients are served without its node.
const BEYOND_LIMIT: Duration = Duration::from_secs(5);

/// A time in which new connections to some targets may fail.
pub(super) struct Outage {
    pub(super) from: Timestamp,
    pub(super) to: Timestamp,
    pub(super) affects: fn(&Target) -> bool,
    /// Only one pod's share may fail, so the other pods must answer.
    pub(super) is_partial: bool,
}

/// What a fault did. The pods' history decides which further outages follow from the last two fields.
#[derive(Default)]
pub(super) struct Effects {
    pub(super) outages: Vec<Outage>,
    pub(super) failed_node: Option<(String, Span)>,
    pub(super) api_outage: Option<Span>,
}

pub(super) fn run(world: &World<'_>, step: Step) -> Result<Effects> {
    let Some((fault, delay)) = step.fault else { return Ok(Effects::default()) };
    sleep(delay);
    let length = step.length;
    let effects = match fault {
        Fault::PowerCut(place) => death(world, &world.node(place), |node| power_cut(world, node, length)),
        Fault::Unplug(place) => death(world, &world.node(place), |node| unplug(world, node, length)),
        Fault::Firewall(place) => firewall(world, &world.node(place), length),
        Fault::SlowApi => pause_api_servers(world, Duration::from_millis(900)).map(|()| Effects::default()),
        Fault::FrozenApi => pause_api_servers(world, Length::Usual.duration())
            .map(|()| Effects { api_outage: last_api_outage(world), ..Effects::default() }),
        Fault::RouterRestart => restart_router(world, step).map(|outages| Effects { outages, ..Effects::default() }),
    };
    world.note("the fault has ended");
    effects
}

/// How long a request on an open connection may wait. TCP's backoff can double the longest outage.
pub(super) fn hang_limit(world: &World<'_>, step: Step, target: &Target, pod_node: &str) -> Duration {
    let has_lost_only_pod = target.is_single && step.victim().is_some_and(|place| world.node(place) == pod_node);
    let outage = match step.fault {
        _ if step.length == Length::Long && has_lost_only_pod => Length::Long.duration(),
        Some((Fault::Firewall(_), _)) => take_out_limit(world.shape),
        _ => TAKE_OUT,
    };
    2 * (outage + BEYOND_LIMIT)
}

fn take_out_limit(shape: Shape) -> Duration {
    if shape == Shape::TwoNodes { TAKE_OUT_OF_TWO } else { TAKE_OUT }
}

fn last_api_outage(world: &World<'_>) -> Option<Span> {
    world.lab.control_plane().api_server().outages().spans(Timestamp::now()).pop()
}

fn death(world: &World<'_>, node: &str, cause: impl FnOnce(&str) -> Result<()>) -> Result<Effects> {
    let (span, hold_time) = servers::while_down(world, node, || {
        let from = Timestamp::now();
        thread::scope(|scope| {
            let session = scope.spawn(|| hold_time_without_bfd(world, node));
            cause(node)?;
            let hold_time = session.join().map_err(|_| anyhow!("the look at the router panicked"))??;
            Ok((Span { from, to: Timestamp::now() }, hold_time))
        })
    })?;
    wait_ready(world, node)?;
    let (from, is_server) = (span.from, world.lab.node(node)?.has_api_server());
    let rerouted = hold_time.map_or(from, |time| (from + time + FAILOVER).min(Timestamp::now() + RECONNECT));
    Ok(Effects {
        outages: vec![
            Outage { from, to: from + FAILOVER, affects: |_| true, is_partial: false },
            Outage { from, to: rerouted, affects: |it| it.is_routed, is_partial: true },
        ],
        failed_node: Some((node.to_owned(), span)),
        api_outage: last_api_outage(world).filter(|outage| is_server && outage.contains(from)),
    })
}

/// The hold time, if the router keeps the session of a node that dies now, and that session was too new to have BFD.
fn hold_time_without_bfd(world: &World<'_>, node: &str) -> Result<Option<Duration>> {
    sleep(FAILOVER);
    let address = world.lab.node(node)?.host().ipv4().to_string();
    let neighbor = lock(&world.router).as_ref().context("no router")?.daemon.neighbor(&address)?;
    let timer = |name: &str| neighbor[name].as_u64().map(Duration::from_millis);
    Ok(timer("bgpTimerUpMsec").filter(|age| *age <= FAILOVER + BFD_START).and(timer("bgpTimerHoldTimeMsecs")))
}

fn power_cut(world: &World<'_>, node: &str, length: Length) -> Result<()> {
    world.note(format_args!("node {node} loses power"));
    world.lab.node(node)?.power_off()?;
    stay_dead(node, length);
    boot(world, node)
}

fn unplug(world: &World<'_>, node: &str, length: Length) -> Result<()> {
    world.note(format_args!("node {node} is unplugged"));
    let fault = faults::Fault::Unplugged.inject(&world.platform, node)?;
    servers::disconnect_etcd(world, node)?;
    stay_dead(node, length);
    drop(fault);
    Ok(())
}

/// Has the status compared again once Kubernetes has noticed the death.
fn stay_dead(node: &str, length: Length) {
    sleep(length.duration() / 2);
    match length {
        // After a fault, the repair would wait for the comparison.
        Length::Short(_) => status::changed(format!("the short outage of {node}")),
        Length::Usual => {}
        Length::Long => status::injected(format!("the grace period of {node}")),
    }
    sleep(length.duration() / 2);
}

fn firewall(world: &World<'_>, node: &str, length: Length) -> Result<Effects> {
    if !world.lab.node(node)?.has_api_server() && world.pods(OPERATORS)?.values().all(|it| it == node) {
        eprintln!("chaos: no firewall on node {node}: the guarantee needs an operator on another node");
        return Ok(Effects::default());
    }
    let unknown = status::unknown("no probe has found the firewall yet");
    let (from, limit) = (Timestamp::now(), take_out_limit(world.shape));
    world.note(format_args!("node {node} drops forwarded packets"));
    ForwardingFault::Firewall.inject(world.lab, node)?;
    if let Length::Short(duration) = length {
        sleep(duration);
    } else {
        sleep(PROBING);
        drop(unknown);
        status::injected(format!("a firewall on {node}"));
        sleep(length.duration().max(limit + BEYOND_LIMIT).saturating_sub(PROBING));
    }
    ForwardingFault::Firewall.repair(world.lab, node)?;
    let to = Timestamp::now();
    Ok(Effects {
        outages: vec![Outage { from, to: to.min(from + limit), affects: |_| true, is_partial: false }],
        failed_node: Some((node.to_owned(), Span { from, to })),
        api_outage: None,
    })
}

/// The API servers run for 100 ms after each pause.
fn pause_api_servers(world: &World<'_>, pause: Duration) -> Result<()> {
    let _unknown = status::unknown("the API server does not answer in time");
    let (own, nodes, began) = (world.lab.control_plane().api_server(), world.lab.api_server_nodes(), Instant::now());
    let signal = |signal: Signal| nodes.iter().try_for_each(|node| node.signal_api_server(signal));
    world.note(format_args!("every API server pauses for {pause:?} at a time"));
    while began.elapsed() < Length::Usual.duration() {
        let paused = own.pause().and(signal(Signal::SIGSTOP));
        sleep(pause);
        paused.and(signal(Signal::SIGCONT)).and(own.resume())?;
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

fn restart_router(world: &World<'_>, step: Step) -> Result<Vec<Outage>> {
    let (mut router, from) = (lock(&world.router), Timestamp::now());
    world.note("the router restarts");
    *router = Some(router.take().context("no router")?.restart(&router_configuration())?);
    let mut to = Timestamp::now() + RECONNECT;
    if matches!(step.operation, Some(Operation::Mistake(_))) {
        // Only running sessions have the last correct settings. The lock is free again after the revert.
        drop(lock(&world.stack));
        to = Timestamp::now() + RECONNECT;
    }
    world.report(status::take_failures("the router's restart"));
    Ok(vec![Outage { from, to, affects: |it| it.is_routed, is_partial: false }])
}
