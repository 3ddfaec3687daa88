//! A whole cluster in one thread, from a seed. docs/development/simulation.md says how to use it.
//!
//! | module | job |
//! |---|---|
//! | `layout`, `scenario` | the cluster and the steps that a seed chooses |
//! | `model` | Kubernetes, the nodes, the segment, the router and the clients |
//! | `lbstack` | runs the shipped speakers and the operator's core against those models |
//! | `world`, `network` | advances their time |
//! | `run` | carries out operations and faults |
//! | `judge` | checks the guarantees |
//! | `shrink` | reduces a failing scenario |
//! | [`commits`] | a second simulation, which searches commits instead of faults |

pub mod commits;
mod judge;
mod layout;
mod lbstack;
mod model;
mod network;
mod run;
mod scenario;
mod shrink;
mod world;

pub use judge::{Check, Excuse, Finding, Statistics};
pub use layout::Layout;
pub use lbstack::defect::Defect;
pub use scenario::{Options, Scenario};
pub use shrink::shrink;

type Random = rand::rngs::Xoshiro256PlusPlus;
