//! Injects faults into nodes and the network.

use super::Cluster;

impl Cluster {
    /// Kills the node without a graceful leave.
    pub(crate) fn kill(&mut self, node: usize) {
        self.answers.orphan(node, self.now);
        let station = &mut self.stations[node];
        let Some(speaker) = station.speaker.take() else { return };
        (station.incarnation, station.wake, station.faulty) = (speaker.incarnation(), None, true);
        for address in 0..self.answers.count() {
            self.answers.set(address, node, false, self.now);
        }
    }

    /// Restarts a killed node.
    pub(crate) fn restart(&mut self, node: usize) {
        self.start(node);
    }

    /// Drops everything that the node sends. It still receives.
    pub(crate) fn drop_outbound(&mut self, node: usize) {
        self.answers.orphan(node, self.now);
        (self.stations[node].drops_outbound, self.stations[node].faulty) = (true, true);
    }

    /// Blocks the gossip port on all nodes. ARP still passes.
    pub(crate) fn close_port(&mut self) {
        self.stations.iter_mut().for_each(|station| station.closed = true);
    }

    /// Partitions these nodes from the others.
    pub(crate) fn partition(&mut self, nodes: impl Iterator<Item = usize>) {
        nodes.for_each(|node| (self.stations[node].side, self.stations[node].faulty) = (1, true));
        self.answers.is_connected = false;
    }

    /// Heals the partition.
    pub(crate) fn heal(&mut self) {
        self.stations.iter_mut().for_each(|station| station.side = 0);
        self.answers.heal(self.now);
    }
}
