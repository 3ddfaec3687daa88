//! The time limits of docs/concepts/guarantees.md. Change them only together with that page.

use std::time::Duration;

/// A dead node's addresses and routes move, and its pods are avoided, within this time.
pub const FAILOVER: Duration = Duration::from_secs(2);
/// A layer-2 address that nobody answers for is taken within this time.
pub const ABANDONED: Duration = Duration::from_secs(3);
/// The service proxies catch up within this time after the API server is back, or a pod is ready.
pub const CATCH_UP: Duration = Duration::from_secs(5);
/// The routes are back within this time after a router's short restart.
pub const RECONNECT: Duration = Duration::from_secs(15);
/// Only probes find a node that does not forward, so the time limits of the status start this much later.
pub const PROBING: Duration = Duration::from_secs(20);

/// A node that does not forward is taken out within this time. With two nodes, the prober has none to compare with.
pub const fn take_out(nodes: usize) -> Duration {
    Duration::from_secs(if nodes > 2 { 30 } else { 120 })
}
