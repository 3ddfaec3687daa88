//! A bounded map that evicts its least recently used entries.

use super::MAX_BOOTS;
use std::collections::BTreeMap;

/// How many entries are evicted at once, and so how many can be added before the next eviction.
pub(super) const EVICTED: usize = MAX_BOOTS / 4;

/// A map that [`Recent::evict`] keeps at [`MAX_BOOTS`] entries or fewer.
#[derive(Debug)]
pub(super) struct Recent<K, V> {
    entries: BTreeMap<K, Entry<V>>,
    /// The number of changes so far, used as a clock.
    changes: u64,
}

#[derive(Debug)]
struct Entry<V> {
    value: V,
    /// The value of [`Recent::changes`] at this entry's last change.
    last: u64,
}

impl<K: Ord, V> Recent<K, V> {
    pub(super) fn new() -> Self {
        Self { entries: BTreeMap::new(), changes: 0 }
    }

    pub(super) fn contains(&self, key: &K) -> bool {
        self.entries.contains_key(key)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Changes the value of `key`, inserting `new` first if it is missing. A change that fails does not count as a use.
    pub(super) fn change<T, E>(&mut self, key: K, new: V, change: impl FnOnce(&mut V) -> Result<T, E>) -> Result<T, E> {
        let last = self.changes + 1;
        let entry = self.entries.entry(key).or_insert(Entry { value: new, last });
        let changed = change(&mut entry.value)?;
        entry.last = last;
        self.changes = last;
        Ok(changed)
    }

    /// Evicts the least recently used entries if the map is over its limit. Returns whether it did.
    pub(super) fn evict(&mut self) -> bool {
        let full = self.entries.len() > MAX_BOOTS;
        if full {
            let mut order: Vec<u64> = self.entries.values().map(|entry| entry.last).collect();
            order.sort_unstable();
            let oldest_kept = order.get(EVICTED).copied().unwrap_or_default();
            self.entries.retain(|_, entry| entry.last >= oldest_kept);
        }
        full
    }
}
