//! Stores one copy of each distinct value.
//!
//! Unused values are pruned whenever the set has doubled, because the authors of EndpointSlices can invent any number
//! of names.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

use speaker_core::view::{Endpoints, NodeName};

/// Smaller sets are never pruned.
const MIN_PRUNE_SIZE: usize = 1_000;

#[derive(Debug)]
pub(super) struct Interned<T> {
    known: BTreeSet<T>,
    prune_at: usize,
}

/// A reference-counted value.
pub(super) trait Shared: Ord + Clone {
    /// Whether there is another copy.
    fn is_shared(&self) -> bool;
}

impl<T> Default for Interned<T> {
    fn default() -> Self {
        Self { known: BTreeSet::new(), prune_at: MIN_PRUNE_SIZE }
    }
}

impl<T: Shared> Interned<T> {
    /// Returns the shared copy of a borrowed value, creating it if needed.
    pub(super) fn get<Q>(&mut self, value: &Q) -> T
    where
        Q: Ord + ?Sized,
        T: Borrow<Q> + for<'a> From<&'a Q>,
    {
        if let Some(known) = self.known.get(value) {
            return known.clone();
        }
        self.share(T::from(value))
    }

    /// Returns the shared copy of a value. If there is none, this value becomes it.
    pub(super) fn share(&mut self, value: T) -> T {
        if let Some(known) = self.known.get(&value) {
            return known.clone();
        }
        if self.is_full_for(&value) {
            self.prune();
        }
        self.known.insert(value.clone());
        value
    }

    /// Whether this value is new and the set is due for pruning.
    pub(super) fn is_full_for<Q>(&self, value: &Q) -> bool
    where
        Q: Ord + ?Sized,
        T: Borrow<Q>,
    {
        self.known.len() >= self.prune_at && !self.known.contains(value)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.known.len()
    }

    /// Drops the values that nothing else refers to.
    pub(super) fn prune(&mut self) {
        self.known.retain(T::is_shared);
        self.prune_at = (self.known.len() * 2).max(MIN_PRUNE_SIZE);
    }
}

impl Shared for NodeName {
    fn is_shared(&self) -> bool {
        self.is_shared()
    }
}

impl Shared for Endpoints {
    fn is_shared(&self) -> bool {
        self.is_shared()
    }
}

impl<T: Ord + ?Sized> Shared for Arc<T> {
    fn is_shared(&self) -> bool {
        Arc::strong_count(self) > 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_are_shared_and_unused_ones_are_pruned() {
        let mut names = Interned::<Arc<str>>::default();
        let kept = names.get("kept");
        assert!(Arc::ptr_eq(&kept, &names.get("kept")));
        (0..5 * MIN_PRUNE_SIZE).for_each(|number| _ = names.get(number.to_string().as_str()));
        assert!(names.known.len() <= MIN_PRUNE_SIZE, "{}", names.known.len());
        assert!(Arc::ptr_eq(&kept, &names.get("kept")));
    }
}
