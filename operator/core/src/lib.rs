//! The operator's decisions, without IO, async code or a clock.
//!
//! [`stack`] turns a stack into an accepted configuration, child objects and a status. [`address`] allocates addresses
//! to Services. The first produces the [`crds::Configuration`] that the second follows, and the second publishes the
//! [`address::Holdings`] from which the first learns which addresses are draining. [`simulation`] runs both without a
//! cluster. [`reach`] predicts which nodes announce an address, and to whom. [`dead_pods`] decides which pods of a dead
//! node leave their Services early. All of them see Nodes and Speakers through the types of [`cluster`].

pub mod address;
pub mod cluster;
pub mod dead_pods;
pub mod digest;
pub mod json;
pub mod reach;
pub mod simulation;
pub mod stack;
#[cfg(test)]
mod testing;
mod text;
