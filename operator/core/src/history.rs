//! The history: outages of Services, moves of addresses, deaths and drains of nodes, and commits.
//!
//! The Service controller condenses its state into an [`Observation`], and a [`Recorder`] turns the differences between two
//! of those into entries. An entry says only what lbstack knows: [`Kind::AtRisk`] and [`Kind::Unknown`] mark the rest.
//!
//! The ConfigMap has one JSON object for each line. That is a stored format.

use std::collections::BTreeMap;
use std::net::IpAddr;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::stack::input::excerpts;

mod observation;
mod recorder;
#[cfg(test)]
mod tests;

pub use observation::{Commit, Observation};
pub use recorder::{Change, Recorder};

/// The bytes for outages, and again for all other entries. Each is enough for about 800 entries. With separate budgets, one
/// outage of all Services leaves the entries that explain it.
const BUDGET: usize = 192 * 1024;
/// When space runs out, older entries go before all others.
const WEEK: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The reason of a risk that spares Services with `externalTrafficPolicy: Local`.
pub const PODS_STAY_LISTED: &str = "PodsStayListed";

/// What an entry describes. The names are stored, and appear in the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// A Service that had worked got no traffic, or failed its probes.
    Outage,
    /// Layer-2 addresses went from one node to another.
    Move,
    /// A node or its speaker was down.
    NodeDown,
    /// A node was drained.
    Drain,
    /// Some connections may have gone to a dead node. lbstack cannot see whether they did.
    AtRisk,
    /// A configuration became active.
    Applied,
    /// A change was held back or invalid.
    Held,
    /// No operator watched the cluster.
    Unknown,
}

/// One event, or one state with its start and end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// When lbstack noticed it.
    pub start: Timestamp,
    /// `None` while it lasts. An event ends at its start.
    pub end: Option<Timestamp>,
    /// What it describes.
    pub kind: Kind,
    /// The Service as `namespace/name`, the node, or the revision. A move of several Services has none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// The cause, as one CamelCase word.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The details.
    pub message: String,
    /// The addresses of a move or of a dead node's routes, as in [`crds::address_list`].
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub addresses: String,
    /// The old and the new node of a move.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The number of an applied configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<u64>,
    /// Older entries about the same subject were dropped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_dropped: bool,
}

impl Entry {
    /// An entry that lasts.
    #[must_use]
    pub fn new(start: Timestamp, kind: Kind, subject: &str, reason: &str, message: impl Into<String>) -> Self {
        Self {
            start,
            end: None,
            kind,
            subject: subject.to_owned(),
            reason: reason.to_owned(),
            message: message.into(),
            addresses: String::new(),
            nodes: Vec::new(),
            configuration: None,
            follows_dropped: false,
        }
    }

    /// Whether it lists this address.
    #[must_use]
    pub fn has_address(&self, address: IpAddr) -> bool {
        crds::address_list::parse(&self.addresses).any(|range| range.contains(&address))
    }

    /// The nodes that it is about.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        let subject = matches!(self.kind, Kind::NodeDown | Kind::Drain | Kind::AtRisk).then_some(&self.subject);
        subject.into_iter().chain(&self.nodes).map(String::as_str)
    }

    /// Whether it is about this node.
    #[must_use]
    pub fn has_node(&self, node: &str) -> bool {
        self.nodes().any(|name| name == node)
    }

    fn line(&self) -> String {
        // This cannot fail, because the type has only string keys.
        serde_json::to_string(self).unwrap_or_default() + "\n"
    }

    /// The entries that compete with this one first when space runs out.
    fn group(&self) -> (Kind, &str) {
        (self.kind, if matches!(self.kind, Kind::Applied | Kind::Held) { "" } else { &self.subject })
    }
}

/// The entries, in the order in which they were recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    entries: Vec<Entry>,
    /// The lines that only a later release understands. They are written back, so that a rollback loses none.
    unknown_lines: Vec<String>,
}

impl History {
    /// A history without earlier entries. It says so, because the time before would otherwise look quiet.
    #[must_use]
    pub fn begin(now: Timestamp) -> Self {
        let entry = Entry::new(now, Kind::Unknown, "", "", "the recording began, and no earlier outage is known");
        Self { entries: vec![Entry { end: Some(now), ..entry }], unknown_lines: Vec::new() }
    }

    /// Reads the ConfigMap's value, without the [`excerpts`] that an earlier release has stored.
    #[must_use]
    pub fn read(text: &str) -> Self {
        let mut history = Self::default();
        for line in text.lines() {
            if let Ok(entry) = serde_json::from_str::<Entry>(line) {
                history.entries.push(Entry { message: excerpts::remove(&entry.message).into_owned(), ..entry });
            } else if serde_json::from_str::<Value>(line).is_ok_and(|value| value.is_object()) {
                history.unknown_lines.push(format!("{line}\n"));
            }
        }
        history
    }

    /// The ConfigMap's value.
    #[must_use]
    pub fn write(&self) -> String {
        self.entries.iter().map(Entry::line).chain(self.unknown_lines.iter().cloned()).collect()
    }

    /// All entries.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The start of each state of this kind that still lasts, by its subject.
    #[must_use]
    pub fn lasting(&self, kind: Kind) -> BTreeMap<&str, &Entry> {
        let open = self.entries.iter().filter(|entry| entry.kind == kind && entry.end.is_none());
        open.map(|entry| (entry.subject.as_str(), entry)).collect()
    }

    /// Drops entries until both budgets hold: first those of more than a week ago, then the oldest of the largest groups.
    /// A Service that flaps thus pushes out only its own recent entries. Entries that last go only if nothing else is left.
    fn trim(&mut self, now: Timestamp) {
        for is_outage in [true, false] {
            let mut groups = BTreeMap::<_, Vec<(usize, usize)>>::new();
            let of_budget = self.entries.iter().enumerate().filter(|(_, it)| (it.kind == Kind::Outage) == is_outage);
            for (position, entry) in of_budget {
                groups.entry(entry.group()).or_default().push((position, entry.line().len()));
            }

            // An entry's rank is the number of entries that its group has while that entry is the oldest.
            let mut ranked = Vec::new();
            for group in groups.values() {
                for (index, &(position, bytes)) in group.iter().enumerate() {
                    let successor = group.get(index + 1).map(|(position, _)| *position);
                    let end = self.entries[position].end;
                    let is_needed = (end.is_none(), end.is_some_and(|end| now.duration_since(end) < WEEK));
                    ranked.push((is_needed, std::cmp::Reverse(group.len() - index), position, bytes, successor));
                }
            }
            ranked.sort_unstable();

            let mut size: usize = ranked.iter().map(|(.., bytes, _)| bytes).sum();
            let mut is_dropped = vec![false; self.entries.len()];
            for (_, _, position, bytes, successor) in ranked {
                if size <= BUDGET {
                    break;
                }
                (size, is_dropped[position]) = (size - bytes, true);
                if let Some(successor) = successor {
                    self.entries[successor].follows_dropped = true;
                }
            }
            let mut is_dropped = is_dropped.into_iter();
            self.entries.retain(|_| is_dropped.next() != Some(true));
        }
    }
}
