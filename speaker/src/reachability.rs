//! The task that sends the speaker's reachability probes, and publishes their results for the `Speaker` status.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crds::reachability::{ProbeResult, ReachableReason};
use socket2::Socket;
use speaker_core::bgp::Family;
use speaker_core::reachability::{Kind, Outcome, Path, Report, Segment};
use speaker_core::speaker::Input;
use speaker_core::speaker::probing::{Answer, Request};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::host::links::Links;
use crate::host::packet_socket::probes::{Listener, Sender, receive, reserve_port};

/// How long a source port stays reserved for a late answer.
const PORT_LIFETIME: Duration = Duration::from_secs(2);

/// The latest results; `None` before the first round of probes.
pub(crate) type Results = watch::Receiver<Option<Vec<ProbeResult>>>;

pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    links: watch::Receiver<Links>,
    answers: mpsc::Sender<Input>,
) -> (mpsc::UnboundedSender<Request>, Results) {
    let (sender, requests) = mpsc::unbounded_channel();
    let (results, receiver) = watch::channel(None);
    let task = Task {
        links,
        results,
        sender: Sender::default(),
        listeners: BTreeMap::new(),
        ports: VecDeque::new(),
        is_failing: false,
    };
    tasks.spawn(task.run(requests, answers));
    (sender, receiver)
}

struct Task {
    links: watch::Receiver<Links>,
    results: watch::Sender<Option<Vec<ProbeResult>>>,
    sender: Sender,
    /// Open only while a probe waits for its answer.
    listeners: BTreeMap<Family, Listener>,
    ports: VecDeque<(Instant, Socket)>,
    /// Whether the last segment could not be sent.
    is_failing: bool,
}

impl Task {
    async fn run(mut self, mut requests: mpsc::UnboundedReceiver<Request>, answers: mpsc::Sender<Input>) {
        loop {
            let answer = tokio::select! {
                request = requests.recv() => {
                    let Some(request) = request else { return };
                    let Err(segment) = self.carry_out(request) else { continue };
                    Answer::NotSent(segment)
                }
                Some(Ok((packet, sender))) = receive(&self.listeners) => Answer::Packet(packet, sender),
            };
            let _exiting = answers.send(Input::Probe(answer)).await;
        }
    }

    /// The error is a segment that could not be sent.
    fn carry_out(&mut self, request: Request) -> Result<(), Segment> {
        self.ports.retain(|(since, _)| since.elapsed() < PORT_LIFETIME);
        match request {
            Request::Report(report) => _ = self.results.send_replace(Some(results(&report))),
            Request::StopListening => std::mem::take(&mut self.listeners).into_values().for_each(Listener::close),
            Request::ReleasePorts => self.ports.clear(),
            Request::Send(path, segment) => {
                let sent = self.send(&path, segment);
                if let Err(error) = &sent
                    && !self.is_failing
                {
                    tracing::warn!(%error, interface = %path.interface, "cannot send a reachability probe");
                }
                self.is_failing = sent.is_err();
                sent.map_err(|_logged| segment)?;
            }
        }
        Ok(())
    }

    fn send(&mut self, path: &Path, mut segment: Segment) -> io::Result<()> {
        let links = Arc::clone(&self.links.borrow());
        let link = links.iter().find(|link| link.name == path.interface.as_str()).ok_or(io::ErrorKind::NetworkDown)?;
        if segment.kind == Kind::Syn {
            let family = Family::of(path.source);
            if let Entry::Vacant(entry) = self.listeners.entry(family) {
                entry.insert(Listener::for_probes(family)?);
            }

            let (reservation, source) = reserve_port(path.source, link.vrf.as_deref())?;
            self.ports.push_back((Instant::now(), reservation));
            segment.source = source;
        }
        self.sender.send(&segment, link.index, path.mac)
    }
}

pub(crate) fn results(report: &Report) -> Vec<ProbeResult> {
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
