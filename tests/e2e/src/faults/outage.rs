//! Records when a part of the lab was deliberately unavailable, so that the checker can exempt those times.
//!
//! The code that causes an outage also records it, so no test can forget to declare one.

use std::sync::{Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;

use crate::observers::checker::Span;

/// The outages of one component.
#[derive(Debug, Default)]
pub struct Outages {
    spans: Mutex<Vec<(Timestamp, Option<Timestamp>)>>,
}

impl Outages {
    /// Starts an outage, unless one is in progress.
    pub fn begin(&self, now: Timestamp) {
        let mut spans = self.lock();
        if spans.last().is_none_or(|(_, end)| end.is_some()) {
            spans.push((now, None));
        }
    }

    /// Ends the outage in progress, if there is one.
    pub fn end(&self, now: Timestamp) {
        if let Some((_, end)) = self.lock().last_mut() {
            end.get_or_insert(now);
        }
    }

    /// Returns all outages. One that is in progress lasts until `now`.
    #[must_use]
    pub fn spans(&self, now: Timestamp) -> Vec<Span> {
        self.lock().iter().map(|(from, end)| Span { from: *from, to: end.unwrap_or(now) }).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Timestamp, Option<Timestamp>)>> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
