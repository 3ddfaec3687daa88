//! Runs the shipped decisions against the models. These modules stand in for the product's threads, tasks and sockets.

mod checks;
pub(crate) mod defect;
pub(crate) mod gossip;
pub(crate) mod layer2;
mod marker;
pub(crate) mod operator;
mod session;
pub(crate) mod shutdown;
pub(crate) mod speaker;
pub(crate) mod watches;
