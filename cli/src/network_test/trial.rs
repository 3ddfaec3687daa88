//! Tests one pool in one family, and records what this machine sees.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::time::{Duration, Instant};

use futures::future::{join_all, try_join_all};
use futures::stream::{self, FuturesUnordered, StreamExt as _};
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::objects::{Backends, Objects, POLL};
use super::plan::Case;
use super::vantage;
use super::wire::Connection;
use crate::explain::why::redirect;
use crate::output::progress;

/// The time between two connections during a move, and so the resolution of a gap.
const INTERVAL: Duration = Duration::from_millis(50);
/// How long the operator may take to allocate an address, and a speaker to announce it.
pub(super) const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the network and the service proxy may take after the announcement. Linux needs 8 s to replace a stale neighbor
/// entry by itself, which must not pass for a move.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// The service proxy writes its rules at most once a second.
const PROXY_SYNC: Duration = Duration::from_millis(1_500);
/// A round of this many connections for each node misses a given one in less than one of a million rounds.
const CONNECTIONS_PER_NODE: usize = 14;
const PARALLEL: usize = 32;
/// The least number of large transfers. With BGP, any one of them may enter at the node of its pod.
const TRANSFERS: usize = 8;

/// What a trial has seen.
pub(super) struct Observation<'a> {
    pub(super) case: &'a Case,
    /// `None` if the trial could not begin.
    pub(super) seen: Option<Seen>,
    /// Why the trial left out a node, or could not begin.
    pub(super) left_out: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Seen {
    pub(super) address: IpAddr,
    pub(super) visits: BTreeMap<String, Visit>,
    /// The gateway to which an ICMP redirect has tied this machine.
    pub(super) redirect: Option<IpAddr>,
    /// `None` unless the address is routed, and several nodes have answered.
    pub(super) spread: Option<Spread>,
    /// `None` unless every node has answered.
    pub(super) forwarding: Option<Forwarding>,
}

/// The result of moving the address to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Visit {
    /// New connections failed for this long.
    Answered(Duration),
    /// The speaker did not announce the address. The text is that of the Service's condition.
    NotAnnounced(String),
    /// The node announces the address, and gets no connection.
    Silent,
    /// The same, although the node answers for a new address, which no host has in its cache.
    Unheard,
}

/// The nodes that get connections while all announce.
#[derive(Debug)]
pub(super) struct Spread {
    pub(super) nodes: BTreeSet<String>,
    /// How many addresses it took to find them.
    pub(super) addresses: usize,
}

/// The result with `externalTrafficPolicy: Cluster`, where the announcing node forwards to the pods of the others.
#[derive(Debug, Default)]
pub(super) struct Forwarding {
    /// The nodes whose pods got no connection.
    pub(super) unreached: Vec<String>,
    /// The nodes with whose pods a large transfer hung.
    pub(super) hung: BTreeSet<String>,
}

/// `without_pod` has the nodes whose pods did not start, each with the reason.
pub(super) async fn run<'a>(
    objects: &Objects<'_>,
    case: &'a Case,
    without_pod: &BTreeMap<String, String>,
) -> anyhow::Result<Observation<'a>> {
    let mut left_out = Vec::from_iter(case.nodes.iter().filter_map(|node| without_pod.get(node)).cloned());
    let nodes = Vec::from_iter(case.nodes.iter().filter(|node| !without_pod.contains_key(*node)).cloned());
    let Some(last) = nodes.last() else { return Ok(Observation { case, seen: None, left_out }) };

    let seen = Trial { objects, case, nodes: &nodes }.run(last).await?;
    let seen = seen.map_err(|refusal| left_out.push(refusal)).ok();
    Ok(Observation { case, seen, left_out })
}

struct Trial<'a> {
    objects: &'a Objects<'a>,
    case: &'a Case,
    nodes: &'a [String],
}

/// One of the test's Services.
struct Target<'a> {
    name: &'a str,
    remote: SocketAddr,
}

impl Trial<'_> {
    /// The address starts on the `last` node, so that each node has a move of its own. The inner error says why the trial
    /// could not begin.
    async fn run(&self, last: &str) -> anyhow::Result<Result<Seen, String>> {
        let target = match self.create(self.case.service.name(), last).await? {
            Ok(target) => target,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let mut visits = BTreeMap::from([(last.to_owned(), self.watch(&target, last).await?)]);
        if self.nodes.len() > 1 {
            for node in self.nodes {
                self.report(&format!("moving {} to node {node}", target.remote.ip()));
                self.objects.select(target.name, Backends::On(node)).await?;
                visits.insert(node.clone(), self.watch(&target, node).await?);
            }
        }

        let address = target.remote.ip();
        let mut seen = Seen { address, visits, redirect: None, spread: None, forwarding: None };
        if !seen.visits.values().all(|visit| matches!(visit, Visit::Answered(_))) {
            if !self.case.is_routed {
                self.retry_with_new_addresses(&mut seen.visits).await?;
            }
        } else {
            if self.case.is_routed && self.nodes.len() > 1 {
                seen.spread = Some(self.spread(&target, last).await?);
            }
            seen.forwarding = Some(self.forwarding(&target).await?);
        }
        seen.redirect = redirect::gateway(address);
        Ok(Ok(seen))
    }

    fn report(&self, step: &str) {
        progress(&format!("pool {}, {}: {step}", self.case.pool, self.case.family.as_str()));
    }

    /// Creates a Service for the pod of a node. The operator replaces an address that another host answers for, so the
    /// address is certain only once the node announces it.
    async fn create<'n>(&self, name: &'n str, node: &str) -> anyhow::Result<Result<Target<'n>, String>> {
        let is_node_address = self.case.protocols.is_empty();
        let backends = if is_node_address { Backends::AllCluster } else { Backends::On(node) };
        if let Err(refusal) = self.objects.create_service(self.case, name, backends).await? {
            return Ok(Err(refusal));
        }

        let deadline = Instant::now() + ANNOUNCE_TIMEOUT;
        loop {
            let (status, is_late) = (self.objects.status(name).await?, deadline < Instant::now());
            match status.addresses.first() {
                Some(&address) if is_node_address || is_late || self.objects.is_announced(node, address).await? => {
                    return Ok(Ok(Target { name, remote: SocketAddr::new(address, self.objects.plan.port) }));
                }
                None if is_late => {
                    let why = status.allocated.map_or("the operator did not answer".to_owned(), |it| it.message);
                    return Ok(Err(format!("its Service got no address: {why}")));
                }
                Some(_) | None => sleep(POLL).await,
            }
        }
    }

    /// Connects until the node answers.
    async fn watch(&self, target: &Target<'_>, node: &str) -> anyhow::Result<Visit> {
        let mut give_up = pin!(self.give_up(target, node));
        let (mut ticks, mut attempts) = (interval(INTERVAL), FuturesUnordered::new());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut failing_since = Instant::now();
        loop {
            tokio::select! {
                visit = &mut give_up => return visit,
                _ = ticks.tick() => {
                    let (start, remote) = (Instant::now(), target.remote);
                    attempts.push(async move { (start, Connection::open(remote).await) });
                }
                Some((start, connection)) = attempts.next() => match connection {
                    Some(it) if it.node == node || self.case.protocols.is_empty() => {
                        if !self.case.protocols.is_empty() {
                            vantage::ensure_external(it.source, &self.objects.plan.internal)?;
                        }
                        return Ok(Visit::Answered(start.saturating_duration_since(failing_since)));
                    }
                    Some(_) => failing_since = failing_since.max(start + INTERVAL),
                    None => {}
                },
            }
        }
    }

    /// Ends when the node should have answered.
    async fn give_up(&self, target: &Target<'_>, node: &str) -> anyhow::Result<Visit> {
        let deadline = Instant::now() + ANNOUNCE_TIMEOUT;
        while !self.case.protocols.is_empty() && !self.objects.is_announced(node, target.remote.ip()).await? {
            if deadline < Instant::now() {
                let condition = self.objects.status(target.name).await?.announced;
                return Ok(Visit::NotAnnounced(condition.map(|it| it.message).unwrap_or_default()));
            }
            sleep(POLL).await;
        }
        sleep(ANSWER_TIMEOUT).await;
        Ok(Visit::Silent)
    }

    /// Tells a filtered node from an ignored announcement. A router must ask for a new address, so it finds a node that works.
    async fn retry_with_new_addresses(&self, visits: &mut BTreeMap<String, Visit>) -> anyhow::Result<()> {
        let silent = visits.iter_mut().filter(|(_, visit)| **visit == Visit::Silent);
        let retries = silent.zip(&self.case.spares).map(async |((node, visit), spare)| {
            self.report(&format!("trying a new address on node {node}"));
            if let Ok(target) = self.create(spare, node).await?
                && let Visit::Answered(_) = self.watch(&target, node).await?
            {
                *visit = Visit::Unheard;
            }
            anyhow::Ok(())
        });
        try_join_all(retries).await.map(drop)
    }

    /// Finds the nodes that the router uses. Linux by default hashes only addresses, so one address may not show them.
    ///
    /// Each further address starts on the same `first` node. A router without multipath prefers the oldest route, and would
    /// otherwise pick a different node for each.
    async fn spread(&self, target: &Target<'_>, first: &str) -> anyhow::Result<Spread> {
        self.report("counting the nodes that get connections");
        let mut spread = Spread { nodes: self.next_hops(target).await?, addresses: 1 };
        for spares in self.case.spares.chunks(4) {
            if spread.nodes.len() > 1 {
                break;
            }

            self.report("one node gets all connections; trying further addresses");
            let trials = spares.iter().map(async |spare| {
                let Ok(target) = self.create(spare, first).await? else { return Ok(None) };
                self.watch(&target, first).await?;
                self.next_hops(&target).await.map(Some)
            });
            for nodes in try_join_all(trials).await?.into_iter().flatten() {
                spread.nodes.extend(nodes);
                spread.addresses += 1;
            }
        }
        Ok(spread)
    }

    /// Lets all nodes announce, and returns those that answer once the routes have settled.
    async fn next_hops(&self, target: &Target<'_>) -> anyhow::Result<BTreeSet<String>> {
        self.objects.select(target.name, Backends::AllLocal).await?;
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        loop {
            let nodes = self.round(target, 0).await.into_keys().collect::<BTreeSet<_>>();
            if nodes.len() >= self.nodes.len() || deadline < Instant::now() {
                return Ok(nodes);
            }
            sleep(2 * POLL).await;
        }
    }

    /// Sends large transfers to the pod of every node, through whichever node announces the address.
    async fn forwarding(&self, target: &Target<'_>) -> anyhow::Result<Forwarding> {
        self.report("sending large transfers");
        self.objects.select(target.name, Backends::AllCluster).await?;
        sleep(PROXY_SYNC).await;

        let (deadline, nodes) = (Instant::now() + ANSWER_TIMEOUT, self.nodes);
        let mut result = Forwarding { unreached: nodes.to_vec(), ..Forwarding::default() };
        while !result.unreached.is_empty() && Instant::now() < deadline {
            let mut connections = self.round(target, TRANSFERS.div_ceil(nodes.len())).await;
            connections.retain(|node, _| result.unreached.contains(node));

            let transfers = connections.into_values().flatten().map(async |it| (it.node.clone(), it.transfer().await));
            for (node, transfer) in join_all(transfers).await {
                match transfer {
                    Ok(()) => {}
                    Err(error) if error.kind() == ErrorKind::TimedOut => _ = result.hung.insert(node.clone()),
                    // A late change of the route resets a connection. The next round tries again.
                    Err(_) => continue,
                }
                result.unreached.retain(|other| *other != node);
            }
            sleep(POLL).await;
        }
        Ok(result)
    }

    /// Opens many connections. Returns each node that answered, with at most `kept` of its connections.
    async fn round(&self, target: &Target<'_>, kept: usize) -> BTreeMap<String, Vec<Connection>> {
        let count = CONNECTIONS_PER_NODE * self.objects.plan.nodes_in(self.objects.namespace).len();
        let mut attempts = stream::iter(0..count).map(|_| Connection::open(target.remote)).buffer_unordered(PARALLEL);
        let mut found = BTreeMap::<_, Vec<_>>::new();
        while let Some(attempt) = attempts.next().await {
            let Some(connection) = attempt else { continue };
            let of_node = found.entry(connection.node.clone()).or_default();
            if of_node.len() < kept {
                of_node.push(connection);
            }
        }
        found
    }
}
