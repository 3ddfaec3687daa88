//! The task that drives the [`Prober`]: it sends the probes, and publishes their results for the `Speaker` status.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use crds::reachability::{ProbeResult, ReachableReason};
use runtime::deadline::sleep_until;
use socket2::Socket;
use speaker_core::bgp::Family;
use speaker_core::reachability::{Input, Kind, Outcome, Output, Path, Planner, Prober, Report, Segment};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::cluster::observe;
use crate::host::links::{has_calico_ebpf, has_cilium};
use crate::host::packet_socket::probes::{ProbeSocket, receive, reserve_port};
use crate::layer2::announcer::{Pass, Passes};

/// Changes of the cluster are collected for this long before the targets are computed again.
const REPLAN_DELAY: Duration = Duration::from_secs(1);
/// How long a source port stays reserved for a late answer.
const PORT_LIFETIME: Duration = Duration::from_secs(2);

/// The latest results; `None` before the first round of probes.
pub(crate) type Results = watch::Receiver<Option<Vec<ProbeResult>>>;

pub(crate) fn start(tasks: &mut JoinSet<()>, passes: Passes) -> Results {
    let task = Task::new(passes);
    let receiver = task.results.subscribe();
    tasks.spawn(task.run());
    receiver
}

struct Task {
    passes: Passes,
    results: watch::Sender<Option<Vec<ProbeResult>>>,
    planner: Planner,
    prober: Prober,
    /// The kernel runs a socket's filter on every packet of its family, so it is open only while there are targets.
    sockets: BTreeMap<Family, ProbeSocket>,
    ports: VecDeque<(Instant, Socket)>,
    /// Whether the last segment could not be sent.
    is_failing: bool,
}

impl Task {
    fn new(passes: Passes) -> Self {
        let (results, planner, sockets, ports) = Default::default();
        Self {
            passes,
            results,
            planner,
            prober: Prober::new(Instant::now().into_std()),
            sockets,
            ports,
            is_failing: false,
        }
    }

    async fn run(mut self) {
        let (mut replan_at, now) = (None, || Instant::now().into_std());
        loop {
            tokio::select! {
                Ok(()) = self.passes.changed(), if replan_at.is_none() => replan_at = Some(Instant::now() + REPLAN_DELAY),
                () = sleep_until(replan_at) => {
                    replan_at = None;
                    self.replan();
                }
                Ok((packet, sender)) = receive(self.sockets.get(&Family::V4)) => self.prober.handle_packet(&packet, sender, now()),
                Ok((packet, sender)) = receive(self.sockets.get(&Family::V6)) => self.prober.handle_packet(&packet, sender, now()),
                () = sleep_until(self.prober.poll_timeout().map(Instant::from_std)) => self.prober.handle_timeout(now()),
            }
            self.drain();
        }
    }

    fn replan(&mut self) {
        let Some(pass) = self.passes.borrow_and_update().clone().filter(|it| !it.snapshot.restored) else { return };
        let Pass { snapshot, links, view, announcements } = &*pass;
        let plan = self.planner.plan(&Input {
            view,
            layer2: announcements,
            reroutes: has_calico_ebpf(links),
            has_cilium: has_cilium(links),
            pods: &snapshot.endpoints,
            interfaces: &Vec::from_iter(links.iter().filter(|link| link.can_answer).map(observe::interface)),
        });
        self.prober.handle_plan(plan, Instant::now().into_std());
    }

    fn drain(&mut self) {
        while let Some(output) = self.prober.poll_output() {
            match output {
                Output::Report(report) => _ = self.results.send_replace(Some(results(&report))),
                Output::Send(path, segment) => {
                    let sent = self.send(&path, segment).inspect_err(|_| self.prober.handle_send_error(&segment));
                    if let (false, Err(error)) = (std::mem::replace(&mut self.is_failing, sent.is_err()), sent) {
                        tracing::warn!(%error, interface = %path.interface, "cannot send a reachability probe");
                    }
                }
            }
        }
        let is_active = self.prober.poll_timeout().is_some();
        self.ports.retain(|(since, _)| is_active && since.elapsed() < PORT_LIFETIME);
        self.sockets.retain(|_, _| is_active);
    }

    fn send(&mut self, path: &Path, mut segment: Segment) -> io::Result<()> {
        let pass = self.passes.borrow().clone().ok_or(io::ErrorKind::NetworkDown)?;
        let link =
            pass.links.iter().find(|link| link.name == path.interface.as_str()).ok_or(io::ErrorKind::NetworkDown)?;
        let family = Family::of(path.source);
        let socket = self.sockets.remove(&family).map_or_else(|| ProbeSocket::for_probes(family), Ok)?;
        let socket = self.sockets.entry(family).or_insert(socket);
        if segment.kind == Kind::Syn {
            let (reservation, source) = reserve_port(path.source, link.vrf.as_deref())?;
            self.ports.push_back((Instant::now(), reservation));
            segment.source = source;
        }
        socket.send(&segment.encode(), link.index, path.mac)
    }
}

fn results(report: &Report) -> Vec<ProbeResult> {
    let results = report.iter().map(|(finding, addresses)| {
        let mut result = ProbeResult::new(finding.node.as_str(), finding.port, reason(finding.outcome), addresses);
        (result.suspects_pod, result.pinned) = (finding.suspects_pod, finding.is_pinned);
        result.own_pods = finding.own_pods;
        result
    });
    results.collect()
}

const fn reason(outcome: Outcome) -> ReachableReason {
    match outcome {
        Outcome::Answered => ReachableReason::Answered,
        Outcome::Refused => ReachableReason::Refused,
        Outcome::NoAnswer => ReachableReason::NoAnswer,
        Outcome::AnsweredElsewhere => ReachableReason::AnsweredElsewhere,
        Outcome::Intermittent => ReachableReason::Intermittent,
        Outcome::NoReadyEndpoints => ReachableReason::NoReadyEndpoints,
        Outcome::NeverAnswered => ReachableReason::NeverAnswered,
        Outcome::Rerouted => ReachableReason::Rerouted,
        Outcome::NotTcp => ReachableReason::NotTcp,
        Outcome::NoProber => ReachableReason::NoProber,
        Outcome::SourceExcluded => ReachableReason::SourceExcluded,
    }
}

/// Plans the probes after each pass, and sends none.
#[cfg(test)]
pub(crate) async fn without_sockets(passes: Passes) {
    let mut task = Task::new(passes);
    while task.passes.changed().await.is_ok() {
        task.replan();
    }
}
