//! The input of a session.

pub use resolved::{Password, PeerAsn, PeerConfig, Target};

use super::table::RouteTable;

/// A peer of this node and the routes that it should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The session's settings.
    pub config: PeerConfig,
    /// Routes of both families. The session sends those of the families that it has negotiated.
    pub routes: RouteTable,
}
