//! The time in which the nodes of a new cluster share out the layer-2 addresses, which can break open connections.

use std::time::{Duration, Instant};

use crate::model::Cluster;

/// The model's last node is fit 10 s after its boot, and preempts for 4 s.
const LENGTH: Duration = Duration::from_secs(14);
/// The model's first speakers start within this time, after the control plane and the operator.
const FIRST_SPEAKERS: Duration = Duration::from_secs(8);
/// A speaker that starts within this time of all others takes part.
const SAME_START: Duration = Duration::from_secs(30);

/// When the last node that has booted together with the others has taken its share of the addresses.
pub(super) fn end(cluster: &Cluster) -> Instant {
    last_late_boot(cluster).unwrap_or(cluster.epoch) + LENGTH
}

/// Like [`end`], but only if a step has booted a node early enough to take part.
pub(super) fn delayed_end(cluster: &Cluster) -> Option<Instant> {
    last_late_boot(cluster).map(|boot| boot + LENGTH)
}

fn last_late_boot(cluster: &Cluster) -> Option<Instant> {
    let boots = cluster.nodes.iter().filter_map(|node| node.booted_at);
    boots.filter(|boot| cluster.epoch < *boot && *boot <= cluster.epoch + FIRST_SPEAKERS + SAME_START).max()
}
