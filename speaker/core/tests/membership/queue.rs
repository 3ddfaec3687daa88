//! The event queue of the virtual clock. Events with equal times keep their order.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

/// Nanoseconds since the run began.
pub(crate) type Moment = u64;

pub(crate) struct Queue<T> {
    due: BinaryHeap<Reverse<Due<T>>>,
    pushed: u64,
}

struct Due<T> {
    at: Moment,
    number: u64,
    event: T,
}

impl<T> Due<T> {
    fn key(&self) -> (Moment, u64) {
        (self.at, self.number)
    }
}

impl<T> PartialEq for Due<T> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}
impl<T> Eq for Due<T> {}
impl<T> PartialOrd for Due<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<T> Ord for Due<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl<T> Queue<T> {
    pub(crate) fn new() -> Self {
        Self { due: BinaryHeap::new(), pushed: 0 }
    }

    pub(crate) fn push(&mut self, at: Moment, event: T) {
        self.pushed += 1;
        self.due.push(Reverse(Due { at, number: self.pushed, event }));
    }

    /// Removes the next event that is due at or before `by`.
    pub(crate) fn pop(&mut self, by: Moment) -> Option<(Moment, T)> {
        if self.due.peek()?.0.at > by {
            return None;
        }
        self.due.pop().map(|Reverse(due)| (due.at, due.event))
    }
}
