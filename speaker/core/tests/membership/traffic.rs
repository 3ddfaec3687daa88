//! Counts the traffic that nodes send.

use crate::queue::Moment;

const SECOND: Moment = 1_000_000_000;

/// The traffic of each node since a given moment.
pub(crate) struct Traffic {
    since: Moment,
    packets: Vec<u64>,
    bytes: u64,
    /// The current second, and the packets that each node has sent in it.
    second: u64,
    in_second: Vec<u64>,
    /// The most that one node sent in any second.
    pub(crate) busiest_second: u64,
}

impl Traffic {
    pub(crate) fn since(now: Moment, nodes: usize) -> Self {
        let nothing = vec![0; nodes];
        Self { since: now, packets: nothing.clone(), bytes: 0, second: 0, in_second: nothing, busiest_second: 0 }
    }

    pub(crate) fn sent(&mut self, node: usize, bytes: usize, now: Moment) {
        self.packets[node] += 1;
        self.bytes += bytes as u64;
        if now / SECOND != self.second {
            self.second = now / SECOND;
            self.in_second.fill(0);
        }
        self.in_second[node] += 1;
        self.busiest_second = self.busiest_second.max(self.in_second[node]);
    }

    /// Packets sent per node and second: the mean over all nodes, and the rate of the busiest.
    pub(crate) fn packets(&self, now: Moment) -> (f64, f64) {
        let most = self.packets.iter().max().copied().unwrap_or(0);
        let sum = self.packets.iter().sum::<u64>() as f64;
        (sum / self.packets.len() as f64 / self.seconds(now), most as f64 / self.seconds(now))
    }

    /// The mean number of bytes that a node sent per second.
    pub(crate) fn bytes(&self, now: Moment) -> f64 {
        self.bytes as f64 / self.packets.len() as f64 / self.seconds(now)
    }

    fn seconds(&self, now: Moment) -> f64 {
        (now - self.since) as f64 / SECOND as f64
    }
}
