//! The measurements of a run.

use std::collections::BTreeSet;

use crate::traffic::Traffic;

/// The figures of a run.
pub(crate) struct Report {
    pub(crate) until: u64,
    /// Death notices about healthy nodes, counted once per node that accepts one.
    pub(crate) false_deaths: usize,
    /// Healthy nodes that stepped down.
    pub(crate) declared_dead_healthy: usize,
    /// Addresses that moved away from healthy nodes.
    pub(crate) moved: usize,
    /// Suspicions, right or wrong.
    pub(crate) suspicions: usize,
    /// How often a healthy node marked a member as lost.
    pub(crate) lost: usize,
    pub(crate) traffic: Traffic,
    pending: Vec<Kill>,
    /// The time from each kill until all nodes knew of it, in nanoseconds.
    pub(crate) known: Vec<u64>,
}

struct Kill {
    node: usize,
    at: u64,
    unaware: BTreeSet<usize>,
}

impl Report {
    pub(crate) fn new(nodes: usize) -> Self {
        Self {
            until: 0,
            false_deaths: 0,
            declared_dead_healthy: 0,
            moved: 0,
            suspicions: 0,
            lost: 0,
            traffic: Traffic::since(0, nodes),
            pending: Vec::new(),
            known: Vec::new(),
        }
    }

    /// Measures from now on.
    pub(crate) fn reset(&mut self, now: u64, nodes: usize) {
        *self = Self { until: now, traffic: Traffic::since(now, nodes), ..Self::new(nodes) };
    }

    pub(crate) fn killed(&mut self, node: usize, knowing: BTreeSet<usize>, at: u64) {
        for kill in &mut self.pending {
            kill.unaware.remove(&node);
        }
        self.pending.push(Kill { node, at, unaware: knowing });
    }

    /// Stops tracking the kill of a node that has restarted.
    pub(crate) fn forget(&mut self, node: usize) {
        self.pending.retain(|kill| kill.node != node);
    }

    pub(crate) fn dead(&mut self, by: usize, about: usize, now: u64) {
        for kill in self.pending.iter_mut().filter(|kill| kill.node == about) {
            kill.unaware.remove(&by);
        }
        let known = &mut self.known;
        self.pending.retain(|kill| {
            if kill.unaware.is_empty() {
                known.push(now - kill.at);
            }
            !kill.unaware.is_empty()
        });
    }

    /// The number of kills that some node has not detected yet.
    pub(crate) fn unknown(&self) -> usize {
        self.pending.iter().filter(|kill| !kill.unaware.is_empty()).count()
    }

    /// A quantile of the times from a kill until all nodes knew of it, in milliseconds.
    pub(crate) fn known_ms(&self, quantile: f64) -> f64 {
        let mut known = self.known.clone();
        known.sort_unstable();
        let place = ((known.len().max(1) - 1) as f64 * quantile).round() as usize;
        known.get(place).map_or(f64::NAN, |nanos| *nanos as f64 / 1e6)
    }

    /// Datagrams sent per node and second: the mean over all nodes, and the rate of the busiest.
    pub(crate) fn packets(&self) -> (f64, f64) {
        self.traffic.packets(self.until)
    }
}
