//! Measures whether a Service answers through a node.
//!
//! A probe is a TCP SYN for the Service's address, sent to that node's MAC address. It bypasses the sender's service
//! proxy, and takes a client's path from the node's interface on. An RST follows a SYN-ACK, so the application sees no
//! connection.
//!
//! The [`Planner`] picks this speaker's targets, and the [`Prober`] paces the probes. From the answers, `evidence` draws
//! conclusions about one port, and `blame` about a whole node. The results go to the operator.

mod blame;
mod candidates;
mod evidence;
mod packet;
mod plan;
mod prober;
mod sample;
mod target;
mod witness;

pub(crate) use packet::HOP_LIMIT;
pub use packet::{Kind, SEQUENCE_TAG, Segment};
pub use plan::{Input, Plan, Planner};
pub use prober::{Finding, Output, Prober, Report};
pub use target::{Outcome, Path};

#[cfg(test)]
mod tests;
