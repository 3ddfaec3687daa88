//! Detects another controller that keeps overwriting the addresses of a Service.
//!
//! After three overwrites within a minute, lbstack stops writing and reports the other field manager. It resumes when
//! the Service's request changes, when the status shows lbstack's addresses again, or when the status is cleared.
//! lbstack's own writes never count.

use crate::address::input::facts::ServiceFacts;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The number of overwrites within [`WINDOW`] at which lbstack stops writing.
const LIMIT: usize = 3;
/// How long an overwrite counts.
const WINDOW: Duration = Duration::from_secs(60);

/// The overwrites of one Service.
#[derive(Debug, Default)]
pub(crate) struct Overwrites {
    seen: Vec<Instant>,
    lost_to: Option<String>,
}

impl Overwrites {
    /// Compares two consecutive states of a Service. `given` are the addresses that lbstack allocated to it.
    pub(crate) fn watch(&mut self, before: &ServiceFacts, after: &ServiceFacts, given: &[IpAddr], now: Instant) {
        let shows = |facts: &ServiceFacts| facts.status.addresses == given;
        let is_empty = |facts: &ServiceFacts| facts.status.addresses.is_empty() && !facts.status.hostnames;
        let is_cleared = !is_empty(before) && !shows(before) && is_empty(after);
        if shows(after) || is_cleared || asks_differently(before, after) {
            self.lost_to = None;
        }
        if given.is_empty() || !shows(before) || shows(after) || after.status.written_by_us() {
            return;
        }
        self.seen.retain(|seen| now.saturating_duration_since(*seen) < WINDOW);
        self.seen.push(now);
        if self.seen.len() >= LIMIT {
            self.seen.clear();
            let unknown = || "another controller".to_owned();
            self.lost_to = Some(after.status.writer.clone().map_or_else(unknown, |w| format!("field manager {w}")));
        }
    }

    /// The other writer, if lbstack has stopped writing.
    pub(crate) fn lost_to(&self) -> Option<&str> {
        self.lost_to.as_deref()
    }
}

fn asks_differently(before: &ServiceFacts, after: &ServiceFacts) -> bool {
    before.load_balancer != after.load_balancer
        || before.class != after.class
        || before.annotations != after.annotations
        || before.load_balancer_ip != after.load_balancer_ip
        || before.external_ips != after.external_ips
        || before.families != after.families
        || before.policy != after.policy
}

#[cfg(test)]
mod tests;
