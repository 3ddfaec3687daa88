//! The scenarios of the simulation, and their measurements.

use std::time::Duration;

use super::{Cluster, Setup};
use crate::queue::Moment;

/// The pause between two faults; longer than a failover.
const PAUSE: Duration = Duration::from_secs(2);

/// A scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// No fault.
    Idle { seconds: u64 },
    /// After this many idle seconds, up to a tenth of the nodes die one after another.
    Deaths { after: u64 },
    /// Two nodes die at the same moment.
    TwoDeaths,
    /// A node dies and returns a second later. During its hold-down, another node dies.
    DeathAfterReturn,
    /// Everything that one node sends is dropped. It still receives.
    OutboundDropped,
    /// One node in twenty dies every three seconds and returns a second later, this many times.
    Flapping { times: usize },
    /// The gossip port was never open; ARP passes.
    PortNeverOpen,
    /// The gossip port is blocked on all running nodes.
    PortClosed,
    /// This many nodes are partitioned for this long. Measurement starts when the partition heals.
    Partition { minority: usize, millis: u64 },
}

/// The measurements of one run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outcome {
    /// The failover time of each address of a lost node.
    pub(crate) taken_over: Vec<Moment>,
    /// The number of addresses that healthy nodes released.
    pub(crate) moved: usize,
    /// The longest time for which two nodes answered while the network was not partitioned.
    pub(crate) overlap: Moment,
    /// The number of addresses that end with no owner or several.
    pub(crate) without_one_owner: usize,
    /// The mean number of datagrams and bytes that a node sent per second.
    pub(crate) packets: f64,
    pub(crate) bytes: f64,
}

impl Scenario {
    /// Runs the scenario.
    pub(crate) fn run(self, setup: Setup) -> Outcome {
        let mut cluster = match self {
            Self::PortNeverOpen => Cluster::with(setup, Cluster::close_port),
            Self::Idle { .. }
            | Self::Deaths { .. }
            | Self::TwoDeaths
            | Self::DeathAfterReturn
            | Self::OutboundDropped
            | Self::Flapping { .. }
            | Self::PortClosed
            | Self::Partition { .. } => Cluster::new(setup),
        };
        match self {
            Self::Idle { seconds } => cluster.run_for(Duration::from_secs(seconds)),
            Self::Deaths { after } => {
                cluster.run_for(Duration::from_secs(after));
                for node in cluster.holders().into_iter().take((setup.nodes / 10).clamp(1, 10)) {
                    cluster.kill(node);
                    cluster.run_for(PAUSE + Duration::from_millis(7 * (setup.seed % 10)));
                }
            }
            Self::TwoDeaths => {
                cluster.holders().into_iter().take(2).for_each(|node| cluster.kill(node));
                cluster.run_for(PAUSE);
            }
            Self::DeathAfterReturn => {
                let [first, second, ..] = cluster.holders()[..] else { return cluster.outcome() };
                cluster.kill(first);
                cluster.run_for(Duration::from_secs(1));
                cluster.restart(first);
                cluster.run_for(PAUSE);
                cluster.kill(second);
                cluster.run_for(PAUSE);
            }
            Self::OutboundDropped => {
                cluster.drop_outbound(cluster.holders()[0]);
                cluster.run_for(5 * PAUSE);
            }
            Self::Flapping { times } => {
                let nodes: Vec<_> = cluster.holders().into_iter().take((setup.nodes / 20).max(1)).collect();
                for _ in 0..times {
                    nodes.iter().for_each(|node| cluster.kill(*node));
                    cluster.run_for(Duration::from_secs(1));
                    nodes.iter().for_each(|node| cluster.restart(*node));
                    cluster.run_for(PAUSE);
                }
            }
            Self::PortNeverOpen => cluster.run_for(Duration::from_secs(30)),
            Self::PortClosed => {
                cluster.close_port();
                cluster.run_for(Duration::from_secs(30));
            }
            Self::Partition { minority, millis } => {
                cluster.partition(0..minority);
                cluster.run_for(Duration::from_millis(millis));
                cluster.heal();
                cluster.run_for(4 * PAUSE);
            }
        }
        cluster.outcome()
    }
}

impl Cluster {
    fn outcome(&self) -> Outcome {
        Outcome {
            taken_over: self.answers.taken_over.clone(),
            moved: self.moved,
            overlap: self.answers.longest_overlap(self.now),
            without_one_owner: self.answers.count() - self.answers.with(1),
            packets: self.traffic.packets(self.now).0,
            bytes: self.traffic.bytes(self.now),
        }
    }

    /// The nodes that answer for at least one address.
    fn holders(&self) -> Vec<usize> {
        (0..self.stations.len()).filter(|node| self.answers.held_by(*node) > 0).collect()
    }
}
