//! The operator's decisions, without IO, async code or a clock.
//!
//! Each module imports only those before it:
//!
//! 1. [`cluster`] reads Nodes and Speakers, and decides which Nodes get a speaker.
//! 2. [`address`] allocates addresses to Services from a [`crds::Configuration`], and publishes [`address::Holdings`].
//! 3. [`reach`] predicts which nodes announce an address, and to whom.
//! 4. [`stack`] turns a stack and the holdings into the next configuration, child objects and a status.
//! 5. [`dead_pods`] decides which pods of a dead node leave their Services early, and [`paths`] which nodes give up
//!    their addresses because they do not forward.
//! 6. [`problems`] decides which states need attention, for the metrics and for `lbstack status`.
//! 7. [`forecast`] predicts what the drain or death of a node would cost a Service.
//! 8. [`history`] records outages, moves, deaths and commits.
//! 9. [`operator`] joins these decisions into the [`Operator`], which turns watch events into requests.
//! 10. [`memory`] is an API server for it, and [`simulation`] applies commits to it for `lbstack plan`.

pub mod address;
pub mod cluster;
pub mod dead_pods;
pub mod digest;
pub mod forecast;
pub mod history;
pub mod json;
pub mod memory;
pub mod operator;
pub mod paths;
pub mod problems;
pub mod reach;
pub mod simulation;
pub mod stack;
#[cfg(test)]
mod testing;
mod text;
pub mod time;

pub use operator::Operator;
