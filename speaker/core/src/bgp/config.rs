//! The input of a session.

pub use resolved::{Password, PeerAsn, PeerConfig, Target};

use super::table::RouteTable;
use crate::hash;

/// A peer of this node and the routes that it should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The session's settings.
    pub config: PeerConfig,
    /// Routes of both families. The session sends those of the families that it has negotiated.
    pub routes: RouteTable,
}

/// A hash of the settings that cannot change while a connection is open.
pub(super) fn fingerprint(config: &PeerConfig) -> u64 {
    let settings = config.fixed_settings().map(|(_, value)| value).join(" ");
    let password = config.password.as_ref().map(Password::expose).unwrap_or_default();
    hash::fnv1a(&[settings.as_bytes(), b" ", password].concat())
}
