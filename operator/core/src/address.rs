//! Allocates addresses to Services. Data flows one way:
//!
//! 1. [`input`] reads Services and Nodes, and parses what a Service requests.
//! 2. The [`allocator`] decides. The [`registry`] is its state: pools, holders and waiting Services.
//! 3. [`status`] has the results, and the conditions that report them. The command line draws a [`map`] of each pool.
//!
//! The rules are in `docs/reference/addresses.md`. An address has one holder, unless Services agree to share it. A Service keeps
//! its address until its own request or the stack's `onRemoval` says otherwise. The same input in any order gives the
//! same output. The caller passes in all observations and the time, and writes the results.

pub mod allocator;
pub mod input;
pub mod map;
pub mod pool_name;
pub mod registry;
pub mod status;

use std::collections::{BTreeMap, BTreeSet};

pub use allocator::Allocator;
pub use input::facts::{FamilyPolicy, Protocol, ServiceFacts, ServicePort, StatusFacts};
pub use input::request::Refusal;
pub use input::service_key::ServiceKey;
pub use registry::blocked::Blocker;
pub use registry::ledger::Ledger;
pub use registry::pool::is_buggy;
pub(crate) use registry::pool::{offered_addresses, offered_ranges};
pub use resolved::{AddressRange, Family};
pub use status::allocation::{Allocation, Held, Yielded};
pub use status::announced::Announcements;
pub use status::holdings::{Holdings, PoolCounters, Unannounced};

/// Removes `value` from the set under `key`, and the set once it is empty.
fn take_out<K: Ord, V: Ord>(index: &mut BTreeMap<K, BTreeSet<V>>, key: &K, value: &V) {
    if index.get_mut(key).is_some_and(|values| values.remove(value) && values.is_empty()) {
        index.remove(key);
    }
}
