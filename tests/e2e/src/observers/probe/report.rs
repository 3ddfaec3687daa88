//! A probe's results: its attempts, the outages among them, and the pods that responded.
//!
//! An *outage* is a run of failed attempts, ordered by start time. It lasts from the start of the first failure to the
//! end of the first success that started after the run, or else to the end of the probe.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;

/// One attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// When it started.
    pub at: Timestamp,
    /// Its duration.
    pub latency: Duration,
    /// Its result.
    pub outcome: Result<Answer, Failure>,
}

impl Attempt {
    /// When it ended.
    #[must_use]
    pub fn end(&self) -> Timestamp {
        self.at.checked_add(self.latency).unwrap_or(self.at)
    }
}

/// The pod that responded, according to podinfo. The fields are empty for other pages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// The pod's name (`hostname`).
    pub pod: String,
    /// The `message`, into which the lab's workload puts its node's name.
    pub message: String,
}

impl Answer {
    /// Parses an HTTP/1.1 response that the server ended by closing the connection.
    ///
    /// # Errors
    /// The status is not 200, or the response is truncated.
    pub fn parse(page: &[u8]) -> Result<Self, Failure> {
        let text = String::from_utf8_lossy(page);
        let status = text.split_whitespace().nth(1).unwrap_or_default();
        let Some((_, body)) = text.split_once("\r\n\r\n") else { return Err(Failure::Truncated) };
        if status != "200" {
            return Err(Failure::Status(status.to_owned()));
        }
        let value = body.find('{').and_then(|start| serde_json::from_str::<Value>(body[start..].trim_end()).ok());
        let field = |name: &str| {
            let found = value.as_ref().and_then(|value| value.get(name)?.as_str());
            found.unwrap_or_default().to_owned()
        };
        Ok(Answer { pod: field("hostname"), message: field("message") })
    }
}

/// Why an attempt failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failure {
    /// No connection within [`super::CONNECT_TIMEOUT`], or no page within [`super::PAGE_TIMEOUT`].
    TimedOut,
    /// The connection was refused.
    Refused,
    /// The connection was reset.
    Reset,
    /// There was no route, or address resolution failed.
    Unreachable,
    /// The response was truncated.
    Truncated,
    /// An HTTP status other than 200.
    Status(String),
    /// Any other error, with its message.
    Other(String),
}

impl Failure {
    /// Classifies a socket error.
    #[must_use]
    pub fn from_io(error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::ConnectionRefused {
            Failure::Refused
        } else if error.kind() == io::ErrorKind::ConnectionReset {
            Failure::Reset
        } else if [io::ErrorKind::HostUnreachable, io::ErrorKind::NetworkUnreachable].contains(&error.kind()) {
            Failure::Unreachable
        } else {
            Failure::Other(error.to_string())
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::TimedOut => f.write_str("timed out"),
            Failure::Refused => f.write_str("refused"),
            Failure::Reset => f.write_str("reset"),
            Failure::Unreachable => f.write_str("unreachable"),
            Failure::Truncated => f.write_str("cut off"),
            Failure::Status(status) => write!(f, "status {status}"),
            Failure::Other(error) => f.write_str(error),
        }
    }
}

/// A time in which attempts failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The start of the first failed attempt.
    pub from: Timestamp,
    /// The end of the first success that finished before any further failed attempt started, or else the end of the
    /// probe.
    pub to: Timestamp,
    /// Whether a success ended it.
    pub ended: bool,
    /// How many attempts failed.
    pub failed: usize,
}

impl Outage {
    /// How long it was.
    #[must_use]
    pub fn length(&self) -> Duration {
        self.to.duration_since(self.from).unsigned_abs()
    }
}

/// The results of a probe from start to stop.
#[derive(Clone, Debug)]
pub struct Report {
    /// When the probe started.
    pub started: Timestamp,
    /// When it was stopped and its last attempt had ended.
    pub stopped: Timestamp,
    attempts: Vec<Attempt>,
}

impl Report {
    /// Sorts the attempts by start time.
    #[must_use]
    pub fn new(started: Timestamp, stopped: Timestamp, mut attempts: Vec<Attempt>) -> Self {
        attempts.sort_by_key(|attempt| attempt.at);
        Report { started, stopped, attempts }
    }

    /// All attempts, sorted by start time.
    #[must_use]
    pub fn attempts(&self) -> &[Attempt] {
        &self.attempts
    }

    /// The runs of failed attempts.
    #[must_use]
    pub fn outages(&self) -> Vec<Outage> {
        self.outages_where(|attempt| attempt.outcome.is_err())
    }

    /// Like [`Report::outages`], but also counts responses slower than `limit` as failures.
    #[must_use]
    pub fn outages_slower_than(&self, limit: Duration) -> Vec<Outage> {
        self.outages_where(|attempt| attempt.outcome.is_err() || attempt.latency > limit)
    }

    /// The length of the longest outage; zero without one.
    #[must_use]
    pub fn longest_outage(&self) -> Duration {
        self.outages().iter().map(Outage::length).max().unwrap_or_default()
    }

    /// How many attempts failed.
    #[must_use]
    pub fn failed(&self) -> usize {
        self.attempts.iter().filter(|attempt| attempt.outcome.is_err()).count()
    }

    /// The latency of the slowest response, or zero if there was none.
    #[must_use]
    pub fn slowest(&self) -> Duration {
        self.answered().map(|(attempt, _)| attempt.latency).max().unwrap_or_default()
    }

    /// How many answers came from each pod.
    #[must_use]
    pub fn pods(&self) -> BTreeMap<String, usize> {
        count(self.answered().map(|(_, answer)| answer.pod.clone()))
    }

    /// How many attempts failed for each reason.
    #[must_use]
    pub fn failures(&self) -> BTreeMap<Failure, usize> {
        count(self.attempts.iter().filter_map(|attempt| attempt.outcome.clone().err()))
    }

    fn answered(&self) -> impl Iterator<Item = (&Attempt, &Answer)> {
        self.attempts.iter().filter_map(|attempt| Some((attempt, attempt.outcome.as_ref().ok()?)))
    }

    fn outages_where(&self, bad: impl Fn(&Attempt) -> bool) -> Vec<Outage> {
        let mut outages: Vec<Outage> = Vec::new();
        for attempt in &self.attempts {
            // A slow response does not end the outage for attempts that started before it arrived.
            let open = outages.last_mut().filter(|outage| !outage.ended || attempt.at < outage.to);
            match (bad(attempt), open) {
                (true, Some(outage)) => {
                    (outage.to, outage.ended) = (self.stopped, false);
                    outage.failed += 1;
                }
                (true, None) => {
                    outages.push(Outage { from: attempt.at, to: self.stopped, ended: false, failed: 1 });
                }
                (false, Some(outage)) if !outage.ended => (outage.to, outage.ended) = (attempt.end(), true),
                (false, Some(_) | None) => {}
            }
        }
        outages
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failures: Vec<_> = self.failures().iter().map(|(failure, count)| format!("{count} {failure}")).collect();
        let outages: Vec<_> =
            self.outages().iter().map(|outage| format!("{} ms", outage.length().as_millis())).collect();
        write!(
            f,
            "{} attempts, {} failed [{}], outages [{}], slowest answer {} ms, pods {:?}",
            self.attempts.len(),
            self.failed(),
            failures.join(", "),
            outages.join(", "),
            self.slowest().as_millis(),
            self.pods()
        )
    }
}

fn count<T: Ord>(items: impl Iterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }
    counts
}
