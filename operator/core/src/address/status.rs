//! What the allocator and the speakers report.
//!
//! A Service gets its [`allocation`], whether it is [`announced`], after a [`debounce`], and whether it is [`reachable`].
//! The stack gets the [`holdings`] of all pools. Both show the speakers' [`warnings`], and [`liveness`] says whose
//! reports count.
//! [`forwarding`] sums up the reports about each node.

pub mod allocation;
pub mod announced;
mod changes;
pub mod debounce;
pub mod forwarding;
pub mod holdings;
pub mod liveness;
pub mod reachable;
pub mod warnings;
