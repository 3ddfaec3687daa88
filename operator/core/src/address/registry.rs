//! The allocator's state.

pub mod blocked;
mod intervals;
pub mod ledger;
pub(super) mod named;
pub(super) mod node_address;
pub(super) mod overwrites;
pub(super) mod pool;
pub(super) mod pool_index;
pub(super) mod sharing;
