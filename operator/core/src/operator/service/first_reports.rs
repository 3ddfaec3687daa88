//! Holds back new addresses at a first install until the speakers have reported the nodes' gateways and addresses.
//!
//! Speakers start only after the first configuration, and an allocated address never moves. Without this wait, a
//! Service that predates the install would get the gateway's address from a pool that covers the whole subnet. Without
//! a stack there are no speakers, and nothing waits.

use crate::cluster::{ByName, Node};
use crate::time::Wake;
use std::collections::BTreeSet;
use std::time::Duration;
use std::time::Instant;

/// The longest wait, for speakers that cannot start.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The longest wait after the first report, because some Nodes may run no speaker.
pub(crate) const AFTER_FIRST: Duration = Duration::from_secs(10);

/// How long the allocator avoids possible network and broadcast addresses for a node whose subnets are not reported.
pub(crate) const SUBNET_TIMEOUT: Duration = Duration::from_secs(60);

/// The wait for the first reports.
#[derive(Debug, Default)]
pub(crate) struct FirstReports {
    /// The nodes whose speaker has reported.
    reported: BTreeSet<String>,
    state: State,
    /// The end of [`SUBNET_TIMEOUT`].
    pub(crate) subnet_timeout: Wake,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    /// No stack has been active, so no speakers are expected.
    #[default]
    NoStack,
    Waiting {
        until: Instant,
    },
    Done,
}

impl FirstReports {
    /// Records whether the speaker of `node` has reported.
    pub(crate) fn speaker(&mut self, node: &str, has_reported: bool) {
        if has_reported {
            self.reported.insert(node.to_owned());
        } else {
            self.reported.remove(node);
        }
    }

    /// Whether new addresses must wait at `now`.
    pub(crate) fn must_wait(&mut self, has_stack: bool, nodes: &ByName<Node>, now: Instant) -> bool {
        self.state = match self.state {
            State::Done => State::Done,
            State::NoStack | State::Waiting { .. } if !has_stack => State::NoStack,
            State::NoStack if self.reported.is_empty() => State::Waiting { until: now + TIMEOUT },
            // The speakers ran before this operator started.
            State::NoStack => State::Done,
            State::Waiting { until } if now >= until => State::Done,
            State::Waiting { until } if self.reported.is_empty() => State::Waiting { until },
            State::Waiting { .. } if nodes.keys().all(|node| self.reported.contains(node)) => State::Done,
            State::Waiting { until } => State::Waiting { until: until.min(now + AFTER_FIRST) },
        };
        self.deadline().is_some()
    }

    pub(crate) fn wake_at(&self) -> Option<Instant> {
        self.deadline().into_iter().chain(self.subnet_timeout.0).min()
    }

    /// When the wait ends at the latest.
    const fn deadline(&self) -> Option<Instant> {
        match self.state {
            State::Waiting { until } => Some(until),
            State::NoStack | State::Done => None,
        }
    }
}
