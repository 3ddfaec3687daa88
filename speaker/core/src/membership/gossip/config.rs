//! The intervals and fan-outs of gossip.
//!
//! The defaults did best in `cargo run --release -p speaker-core --example gossip_sim 100 1 1 1`:
//!
//! | change | effect |
//! |---|---|
//! | fewer indirect probes | more suspicions, and so more traffic |
//! | fewer transmissions | less traffic, but the last member gets a record much later |
//! | more transmissions | more traffic for each change |
//! | longer gossip interval | records spread more slowly |
//! | shorter gossip interval | records spread faster, at more idle traffic |
//! | longer sync interval | less traffic, but a missed broadcast takes seconds to repair |
//! | longer probe interval | less traffic, but a death is noticed seconds later |

use std::num::{NonZeroU8, NonZeroUsize};
use std::time::Duration;

use super::suspicions;
use super::wire::{HEAD, MAX_PAYLOAD};

/// The settings of foca and anti-entropy. Speakers use the default; the simulation tries others. Nodes with different
/// settings interoperate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Config {
    /// SWIM's protocol period: the time between probes of successive members.
    pub probe_interval: Duration,
    /// How long a direct probe waits before indirect probes start.
    pub probe_timeout: Duration,
    /// How many members probe indirectly, and how many get an urgent update (a new incarnation, a leave) at once.
    pub indirect_probes: NonZeroUsize,
    /// How often each member retransmits an update.
    pub max_transmissions: NonZeroU8,
    /// Time between gossip messages, which are sent only while updates are queued.
    pub gossip_interval: Duration,
    /// How many members each gossip message goes to.
    pub gossip_fanout: NonZeroUsize,
    /// Time between anti-entropy rounds, ± 25 %.
    pub sync_interval: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            probe_interval: Duration::from_secs(1),
            probe_timeout: Duration::from_millis(300),
            indirect_probes: NonZeroUsize::MIN.saturating_add(7),
            max_transmissions: NonZeroU8::MIN.saturating_add(7),
            gossip_interval: Duration::from_millis(100),
            gossip_fanout: NonZeroUsize::MIN.saturating_add(3),
            sync_interval: Duration::from_secs(1),
        }
    }
}

impl Config {
    /// Disables foca's own reconnecting and forgetting: ours are bounded and know the seeds.
    pub(super) fn foca_config(&self) -> foca::Config {
        foca::Config {
            probe_period: self.probe_interval,
            probe_rtt: self.probe_timeout,
            num_indirect_probes: self.indirect_probes,
            max_transmissions: self.max_transmissions,
            suspect_to_down_after: suspicions::PROBE_SPACING * u32::from(suspicions::ATTEMPTS),
            remove_down_after: None,
            max_packet_size: NonZeroUsize::MIN.saturating_add(MAX_PAYLOAD - HEAD - 1),
            notify_down_members: true,
            periodic_announce: None,
            periodic_announce_to_down_members: None,
            periodic_gossip: Some(foca::PeriodicParams {
                frequency: self.gossip_interval,
                num_members: self.gossip_fanout,
            }),
        }
    }
}
