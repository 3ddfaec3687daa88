//! Injects faults into nodes and the network.

use std::time::Duration;

use speaker_core::membership::detector::Detector;
use speaker_core::membership::message::Incarnation;

use super::{NEVER, World};

impl World {
    /// Kills the node without a graceful leave.
    pub(crate) fn kill(&mut self, node: usize) {
        self.stations[node].incarnation =
            self.stations[node].detector.as_ref().map_or(Incarnation(1), Detector::incarnation);
        self.stations[node].detector = None;
        let knowing = (0..self.setup.nodes).filter(|other| self.stations[*other].detector.is_some()).collect();
        self.report.killed(node, knowing, self.now);
        self.refresh(node);
    }

    /// Restarts a killed node in this incarnation.
    pub(crate) fn restart(&mut self, node: usize, incarnation: Incarnation) {
        self.report.forget(node);
        self.stations[node].held = true;
        self.start(node, incarnation);
    }

    /// A node's current incarnation, or its last one if it was killed.
    pub(crate) fn incarnation(&self, node: usize) -> Incarnation {
        self.stations[node].detector.as_ref().map_or(self.stations[node].incarnation, Detector::incarnation)
    }

    /// The node does nothing until it is resumed (SIGSTOP).
    pub(crate) fn stop(&mut self, node: usize) {
        self.stations[node].stopped = Some(self.now);
        self.stations[node].faulty = true;
        self.refresh(node);
    }

    /// Resumes a stopped node (SIGCONT).
    pub(crate) fn resume(&mut self, node: usize) {
        let now = self.instant();
        let Some(since) = self.stations[node].stopped.take() else { return };
        if let Some(detector) = &mut self.stations[node].detector {
            detector.handle_wake(Duration::from_nanos(self.now - since), now);
            detector.handle_timeout(now);
        }
        self.stations[node].scheduled = NEVER;
        self.drain(node);
        self.refresh(node);
    }

    /// Stalls the node's announcer, or lets it recover.
    pub(crate) fn stall(&mut self, node: usize, stalled: bool) {
        let now = self.instant();
        self.stations[node].faulty = true;
        if let Some(detector) = &mut self.stations[node].detector {
            detector.handle_stall(stalled, now);
        }
        self.drain(node);
    }

    /// Starts or stops dropping the node's inbound and outbound datagrams.
    pub(crate) fn block(&mut self, node: usize, drops_inbound: bool, drops_outbound: bool) {
        self.stations[node].drops_inbound = drops_inbound;
        self.stations[node].drops_outbound = drops_outbound;
        self.stations[node].faulty = true;
    }

    /// Drops all datagrams between two nodes.
    pub(crate) fn cut(&mut self, one: usize, other: usize) {
        self.setup.link.cut = Some((one, other));
    }

    /// Partitions these nodes from the others.
    pub(crate) fn partition(&mut self, nodes: impl Iterator<Item = usize>) {
        nodes.for_each(|node| self.stations[node].group = 1);
        self.answers.is_connected = false;
    }

    /// Heals the partition.
    pub(crate) fn heal(&mut self) {
        self.stations.iter_mut().for_each(|station| station.group = 0);
        self.answers.heal(self.now);
    }
}
