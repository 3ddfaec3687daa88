//! BFD in asynchronous mode (RFC 5880), without authentication and echo.
//!
//! The Control Plane Independent bit is always clear: BFD runs in the same process as BGP.

mod diagnosis;
mod packet;
mod session;
#[cfg(test)]
mod tests;

pub use diagnosis::{Diagnosis, NotUp, Sighting, port};
pub use packet::{Diagnostic, Packet, State};
pub use resolved::BfdProfile as Profile;
pub use session::{Counters, Output, Session, Snapshot};
