//! The loop that turns observations into Service statuses. The operator writes them to the API server, and a
//! [`Simulation`](crate::simulation::Simulation) writes them to memory.

use crate::address::{Allocation, Allocator, ServiceKey};
use k8s_openapi::jiff::Timestamp;
use std::collections::BTreeSet;
use std::mem;

/// The owner of an allocator and of the statuses that follow from its decisions.
pub trait Driver {
    /// The allocator.
    fn allocator(&mut self) -> &mut Allocator;

    /// The Services whose status has to be compared with their last decision.
    fn due(&mut self) -> &mut BTreeSet<ServiceKey>;

    /// Stores the decision for a Service and makes the Service due.
    fn store_allocation(&mut self, key: ServiceKey, allocation: Allocation);

    /// Writes the status of a Service if it differs from the decision, and otherwise calls [`Allocator::settled`].
    fn compare(&mut self, key: &ServiceKey);

    /// Decides and compares until nothing is left to do. One round is not enough: a settled Service may free an
    /// address for which another waits.
    fn settle(&mut self, now: Timestamp) {
        while !self.allocator().is_settled() || !self.due().is_empty() {
            for (key, allocation) in self.allocator().settle(now) {
                self.store_allocation(key, allocation);
            }
            for key in mem::take(self.due()) {
                self.compare(&key);
            }
        }
    }
}
