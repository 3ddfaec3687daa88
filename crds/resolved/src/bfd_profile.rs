//! The settings of a BFD session.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The timers of a BFD session, with defaults resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdProfile {
    /// Shortest interval between packets that we can receive.
    pub receive_interval: Duration,
    /// Shortest interval between packets that we want to send.
    pub transmit_interval: Duration,
    /// Packets that may be lost before the session is down.
    pub detect_multiplier: u8,
    /// Sends nothing until the peer has sent a packet.
    pub passive: bool,
    /// Lowest TTL that a packet of a multihop session may arrive with.
    pub minimum_ttl: u8,
}

impl Default for BfdProfile {
    fn default() -> Self {
        Self {
            receive_interval: Duration::from_millis(300),
            transmit_interval: Duration::from_millis(300),
            detect_multiplier: 3,
            passive: false,
            minimum_ttl: 254,
        }
    }
}
