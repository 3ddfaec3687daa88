//! A set of numbers stored as intervals, such as the free addresses of one range.
//!
//! Operations are logarithmic in the number of intervals, so a /64 costs as much as a /30. The intervals are disjoint
//! and never adjacent. The caller keeps address families apart.

use std::collections::BTreeMap;

/// A set of disjoint, inclusive intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct IntervalSet {
    spans: BTreeMap<u128, u128>,
    len: u128,
}

impl IntervalSet {
    /// The numbers from `first` to `last`.
    pub(crate) fn of(first: u128, last: u128) -> Self {
        let mut set = Self::default();
        set.insert(first, last);
        set
    }

    /// The number of elements, saturating at `u128::MAX`.
    pub(crate) const fn len(&self) -> u128 {
        self.len
    }

    /// Whether the set is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// Whether `number` is in it.
    pub(crate) fn contains(&self, number: u128) -> bool {
        self.spans.range(..=number).next_back().is_some_and(|(_, last)| number <= *last)
    }

    /// The intervals, lowest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u128, u128)> {
        self.spans.iter().map(|(first, last)| (*first, *last))
    }

    /// Removes all elements of `other`.
    pub(crate) fn subtract(&mut self, other: &Self) {
        let Some(((&lowest, _), (_, &highest))) = self.spans.first_key_value().zip(self.spans.last_key_value()) else {
            return;
        };
        for (&first, &last) in other.spans.range(..=highest).rev().take_while(|(_, last)| **last >= lowest) {
            self.remove(first, last);
        }
    }

    /// Inserts the numbers from `first` to `last`.
    pub(crate) fn insert(&mut self, first: u128, last: u128) {
        // After the overlap is removed, only adjacent intervals remain to be merged.
        self.remove(first, last);
        let (mut from, mut to) = (first, last);
        if let Some((&before, &end)) = self.spans.range(..first).next_back()
            && first.checked_sub(1) == Some(end)
        {
            self.spans.remove(&before);
            from = before;
        }
        if let Some(after) = last.checked_add(1)
            && let Some(end) = self.spans.remove(&after)
        {
            to = end;
        }
        self.spans.insert(from, to);
        self.len = self.len.saturating_add((last - first).saturating_add(1));
    }

    /// Removes the numbers from `first` to `last`.
    pub(crate) fn remove(&mut self, first: u128, last: u128) {
        while let Some((&from, &to)) = self.spans.range(..=last).next_back()
            && to >= first
        {
            self.spans.remove(&from);
            if from < first {
                self.spans.insert(from, first - 1);
            }
            if to > last {
                self.spans.insert(last + 1, to);
            }
            self.len = self.len.saturating_sub((to.min(last) - from.max(first)).saturating_add(1));
        }
    }
}

#[cfg(test)]
mod tests;
