//! Allocates addresses to Services: Service → [`request`] → [`allocator`] → [`allocation`].
//!
//! The rules are in `docs/addresses.md`. An address has one holder, unless Services agree to share it. A Service keeps
//! its address until its own request or the stack's `onRemoval` says otherwise. The same input in any order gives the
//! same output. The caller passes in all observations and the time, and writes the results.

pub mod allocation;
pub mod allocator;
pub mod announced;
pub mod blocked;
mod decide;
pub mod facts;
pub mod holdings;
mod intervals;
pub mod ledger;
pub mod map;
mod named;
mod node_address;
pub mod notation;
mod overwrites;
mod pool;
mod pool_index;
pub mod request;
mod selector;
pub mod service_key;
pub mod settle;
mod sharing;
pub mod view;
pub mod warnings;

use std::collections::{BTreeMap, BTreeSet};

pub use allocation::{Allocation, Held, Refusal, Yielded};
pub use allocator::Allocator;
pub use announced::Announcements;
pub use blocked::Blocker;
pub use facts::{FamilyPolicy, Protocol, ServiceFacts, ServicePort, StatusFacts};
pub use holdings::{Holdings, PoolCounters, Unannounced};
pub use ledger::Ledger;
pub use pool::is_buggy;
pub(crate) use pool::{offered_addresses, offered_ranges};
pub use resolved::{AddressRange, Family};
pub use service_key::ServiceKey;

/// Removes `value` from the set under `key`, and the set once it is empty.
fn take_out<K: Ord, V: Ord>(index: &mut BTreeMap<K, BTreeSet<V>>, key: &K, value: &V) {
    if index.get_mut(key).is_some_and(|values| values.remove(value) && values.is_empty()) {
        index.remove(key);
    }
}
