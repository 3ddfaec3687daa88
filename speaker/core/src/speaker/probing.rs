//! Keeps the targets of the [reachability probes](crate::reachability) in step with the election.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::knowledge::Knowledge;
use crate::mac::Mac;
use crate::reachability::{Input, Output, Path, Planner, Prober, Report, Segment};

/// Changes of the cluster are collected for this long before the targets are computed again.
pub(super) const REPLAN_DELAY: Duration = Duration::from_secs(1);

/// A request to the probes' sockets, or a result for the status.
#[derive(Debug)]
pub enum Request {
    /// See [`Output::Send`].
    Send(Arc<Path>, Segment),
    /// Publish this.
    Report(Arc<Report>),
    /// No probe waits for an answer, and listening slows down every packet of the node.
    StopListening,
    /// Nothing is left to probe.
    ReleasePorts,
}

/// An event of the probes' sockets.
#[derive(Debug)]
pub enum Answer {
    /// An IP packet has arrived, in a frame from this address.
    Packet(Vec<u8>, Mac),
    /// This segment could not be sent.
    NotSent(Segment),
}

/// What the last requests have left open.
#[derive(Debug, PartialEq, Eq)]
enum Sockets {
    Closed,
    ReservedPorts,
    Listening,
}

#[derive(Debug)]
pub(super) struct Probing {
    planner: Planner,
    prober: Prober,
    sockets: Sockets,
}

impl Probing {
    pub(super) fn new(now: Instant) -> Self {
        Self { planner: Planner::default(), prober: Prober::new(now), sockets: Sockets::Closed }
    }

    /// A speaker that runs from its state file probes nothing, because it could report no result.
    pub(super) fn plan(&mut self, known: &Knowledge, now: Instant) {
        let (Some(observed), Some(elected)) = (&known.observed, &known.elected) else { return };
        if observed.speakers.restored {
            return;
        }

        let links = observed.host.links.iter().filter(|link| link.can_answer);
        let plan = self.planner.plan(&Input {
            view: &elected.view,
            layer2: &elected.announcements,
            reroutes: observed.host.reroutes,
            pods: &observed.speakers.endpoints,
            interfaces: &Vec::from_iter(links.map(|link| link.interface.clone())),
        });
        self.prober.handle_plan(plan, now);
    }

    pub(super) fn handle_answer(&mut self, answer: Answer, now: Instant) {
        match answer {
            Answer::Packet(packet, sender) => self.prober.handle_packet(&packet, sender, now),
            Answer::NotSent(segment) => self.prober.handle_send_error(&segment),
        }
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) {
        self.prober.handle_timeout(now);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.prober.poll_timeout()
    }

    pub(super) fn poll_request(&mut self) -> Option<Request> {
        match self.prober.poll_output() {
            Some(Output::Send(path, segment)) => {
                self.sockets = Sockets::Listening;
                Some(Request::Send(path, segment))
            }
            Some(Output::Report(report)) => Some(Request::Report(report)),
            None if self.sockets == Sockets::Listening && !self.prober.awaits_answer() => {
                self.sockets = Sockets::ReservedPorts;
                Some(Request::StopListening)
            }
            None if self.sockets == Sockets::ReservedPorts && self.prober.poll_timeout().is_none() => {
                self.sockets = Sockets::Closed;
                Some(Request::ReleasePorts)
            }
            None => None,
        }
    }
}
