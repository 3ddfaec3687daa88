//! BGP-4 (RFC 4271) as the side that connects and only announces.
//!
//! A [`Session`] is the state machine of one peer. It takes a whole [`RouteTable`] and sends the difference to what the
//! peer already has. Received routes are checked for syntax and discarded.

mod connection;
mod error;
mod fingerprint;
mod hold_time;
mod message;
mod next_hop;
mod open;
mod rib_out;
pub mod routes;
mod session;
mod table;
#[cfg(test)]
mod tests;
mod update;
mod validate;

pub use connection::{Counters, Snapshot};
pub use error::{ConnectFailure, Error, Limitation};
pub use message::Notification;
pub use next_hop::{InterfaceAddress, LocalAddresses};
pub use resolved::{Family, Password, PeerAsn, PeerConfig, Target, continued};
pub use session::{Output, Peer, Session, Shutdown, Stage, State};
pub use table::{Attributes, RouteTable};
