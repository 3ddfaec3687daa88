//! An ordered map whose versions share their unchanged parts.
//!
//! The entries lie in reference-counted chunks. A change copies one chunk and the list of chunks, and a comparison skips
//! the chunks that both versions share. A persistent B-tree has better bounds, but ascending addresses would leave its
//! nodes half empty, and these tables are most of a speaker's memory.

use std::cmp::Ordering;
use std::fmt;
use std::net::IpAddr;
use std::ops::Index;
use std::sync::Arc;

/// The most entries in a chunk.
const CHUNK: usize = 32;
/// A chunk grows by this many entries at a time.
const GROWTH: usize = 4;

/// Sorted by key, and never empty.
type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// An ordered map that is cheap to clone, and cheap to compare with an earlier version of itself.
#[derive(Clone)]
pub struct SharedMap<K, V> {
    chunks: Arc<Vec<Chunk<K, V>>>,
    len: usize,
}

/// A set of addresses.
pub type AddressSet = SharedMap<IpAddr, ()>;

impl<K: Ord, V> SharedMap<K, V> {
    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &K) -> Option<&V> {
        let (chunk, position) = self.locate(key);
        position.ok().map(|position| &self.chunks[chunk][position].1)
    }

    /// Whether the key has a value.
    #[must_use]
    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// The entries, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> + Clone {
        self.cursor(0, 0)
    }

    /// The entries from `first` on, ascending.
    pub fn iter_from<'a>(&'a self, first: &K) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V> {
        let (chunk, Ok(position) | Err(position)) = self.locate(first);
        self.cursor(chunk, position)
    }

    /// The keys, ascending.
    pub fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The chunk that a key belongs to, and the result of a binary search in it.
    fn locate(&self, key: &K) -> (usize, Result<usize, usize>) {
        let chunk = self.chunks.partition_point(|chunk| chunk[0].0 <= *key).saturating_sub(1);
        (chunk, self.chunks.get(chunk).map_or(Err(0), |it| it.binary_search_by(|(known, _)| known.cmp(key))))
    }

    fn cursor(&self, chunk: usize, position: usize) -> Cursor<'_, K, V> {
        let mut chunks = self.chunks[chunk..].iter();
        Cursor { entries: chunks.next().map_or(&[], |first| &first[position..]), chunks }
    }
}

impl<K: Ord, V: PartialEq> SharedMap<K, V> {
    /// The keys whose values differ between the two maps, or that only one has; ascending.
    pub fn changed<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a K> {
        let first = if Arc::ptr_eq(&self.chunks, &other.chunks) { self.chunks.len() } else { 0 };
        let (mut left, mut right) = (self.cursor(first, 0), other.cursor(first, 0));
        std::iter::from_fn(move || {
            loop {
                let order = match (left.peek(), right.peek()) {
                    (Some(ours), Some(theirs)) if std::ptr::eq(ours, theirs) => {
                        (left.entries, right.entries) = (&[], &[]);
                        continue;
                    }
                    (Some(ours), Some(theirs)) => ours.0.cmp(&theirs.0),
                    (_, None) => Ordering::Less,
                    (None, _) => Ordering::Greater,
                };
                let ((key, ours), (_, theirs)) = match order {
                    Ordering::Less => return Some(left.next()?.0),
                    Ordering::Greater => return Some(right.next()?.0),
                    Ordering::Equal => (left.next()?, right.next()?),
                };
                if ours != theirs {
                    return Some(key);
                }
            }
        })
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> SharedMap<K, V> {
    /// Stores a value, or removes the key for `None`. Returns whether the map has changed; otherwise it copies nothing.
    pub fn set(&mut self, key: K, value: Option<V>) -> bool {
        let (chunk, position) = self.locate(&key);
        if position.ok().map(|position| &self.chunks[chunk][position].1) == value.as_ref() {
            return false;
        }
        let chunks = Arc::make_mut(&mut self.chunks);
        match (position, value) {
            (Ok(position), Some(value)) => Arc::make_mut(&mut chunks[chunk])[position].1 = value,
            (Err(position), Some(value)) => {
                add(chunks, chunk, position, (key, value));
                self.len += 1;
            }
            (Ok(position) | Err(position), None) => {
                Arc::make_mut(&mut chunks[chunk]).remove(position);
                if chunks[chunk].is_empty() {
                    chunks.remove(chunk);
                }
                self.len -= 1;
            }
        }
        true
    }

    /// Stores a value.
    pub fn insert(&mut self, key: K, value: V) {
        self.set(key, Some(value));
    }

    /// Becomes a clone of `latest`, and returns the keys that have changed by that.
    pub fn follow(&mut self, latest: &Self) -> Vec<K> {
        std::mem::replace(self, latest.clone()).changed(latest).cloned().collect()
    }
}

fn add<K: Clone, V: Clone>(chunks: &mut Vec<Chunk<K, V>>, chunk: usize, position: usize, entry: (K, V)) {
    // Ascending keys leave every chunk full.
    if chunks.is_empty() || (chunk + 1, position) == (chunks.len(), CHUNK) {
        return chunks.push(Arc::new(vec![entry]));
    }
    let entries = Arc::make_mut(&mut chunks[chunk]);
    entries.reserve_exact(GROWTH - entries.len() % GROWTH);
    entries.insert(position, entry);
    if entries.len() > CHUNK {
        let upper = entries.split_off(CHUNK / 2);
        entries.shrink_to_fit();
        chunks.insert(chunk + 1, Arc::new(upper));
    }
}

impl AddressSet {
    /// Whether the address is a member.
    #[must_use]
    pub fn contains(&self, address: &IpAddr) -> bool {
        self.contains_key(address)
    }

    /// Adds or removes an address.
    pub fn include(&mut self, address: IpAddr, is_member: bool) {
        self.set(address, is_member.then_some(()));
    }

    /// The members, ascending.
    #[must_use]
    pub fn to_vec(&self) -> Vec<IpAddr> {
        self.keys().copied().collect()
    }
}

/// The rest of one chunk, and the chunks after it.
struct Cursor<'a, K, V> {
    entries: &'a [(K, V)],
    chunks: std::slice::Iter<'a, Chunk<K, V>>,
}

impl<'a, K, V> Cursor<'a, K, V> {
    fn peek(&mut self) -> Option<&'a (K, V)> {
        if self.entries.is_empty() {
            self.entries = self.chunks.next()?;
        }
        self.entries.first()
    }
}

impl<'a, K, V> Iterator for Cursor<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, value) = self.peek()?;
        self.entries = &self.entries[1..];
        #[cfg(feature = "testing")]
        crate::testing::count(&crate::testing::SCANNED_ENTRIES);
        Some((key, value))
    }
}

impl<K, V> Clone for Cursor<'_, K, V> {
    fn clone(&self) -> Self {
        Self { entries: self.entries, chunks: self.chunks.clone() }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Arc::default(), len: 0 }
    }
}

impl<K: Ord, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.changed(other).next().is_none()
    }
}

impl<K: Ord, V: Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// Panics if the key has no value, as the maps of the standard library do.
impl<K: Ord, V> Index<&K> for SharedMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        let (chunk, position) = self.locate(key);
        &self.chunks[chunk][position.unwrap_or(usize::MAX)].1
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        entries.into_iter().for_each(|(key, value)| map.insert(key, value));
        map
    }
}

impl FromIterator<IpAddr> for AddressSet {
    fn from_iter<I: IntoIterator<Item = IpAddr>>(addresses: I) -> Self {
        addresses.into_iter().map(|address| (address, ())).collect()
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq, const N: usize> From<[(K, V); N]> for SharedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

#[cfg(test)]
mod tests;
