//! Tests the invariants and the speed of membership on a virtual network. `speakers` runs complete speakers; the other
//! test modules run the failure detector alone.

#[path = "membership/answers.rs"]
mod answers;
#[path = "membership/cluster/world.rs"]
mod cluster;
#[path = "membership/faults.rs"]
mod faults;
#[path = "membership/kills.rs"]
mod kills;
#[path = "membership/link.rs"]
mod link;
#[path = "membership/packet_loss.rs"]
mod packet_loss;
#[path = "membership/partitions.rs"]
mod partitions;
#[path = "membership/queue.rs"]
mod queue;
#[path = "membership/ranking.rs"]
mod ranking;
#[path = "membership/report.rs"]
mod report;
#[path = "membership/speakers.rs"]
mod speakers;
#[path = "membership/stalls.rs"]
mod stalls;
#[path = "membership/starts.rs"]
mod starts;
#[path = "membership/traffic.rs"]
mod traffic;
#[path = "membership/world.rs"]
mod world;

use std::time::Duration;

/// Milliseconds.
fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Seconds.
fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}
