//! Checks that the status is true after each fault and after each repair.
//!
//! The code that injects or repairs a fault reports it here, so no test can forget the check. A thread runs the
//! comparison 5 s later, beside the test. If the test repairs the fault or ends sooner, it first
//! waits until the status has followed. A status that stays wrong fails the test.
//!
//! A test names the times in which the status cannot know, with [`unknown`]. One exception needs no name, because it
//! depends on where pods happen to be: without a leader, no operator writes a condition.
//!
//! A process has one lab, so the state is global. Nothing is compared unless the harness has started the thread.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use crds::names::object::OPERATOR_LEASE;
use jiff::{SignedDuration, Timestamp};

use super::comparison::{PathTimesOut, ProbesDisagree, compare};
use crate::lab::Lab;
use crate::platform::NAMESPACE;
use crate::wait::POLL;

/// How soon the status must be true.
const TARGET: Duration = Duration::from_secs(5);
/// When a wrong status fails the test. It allows for a busy machine, and for an address that moves during a comparison.
const LIMIT: Duration = Duration::from_secs(10);
/// The same for the condition `Reachable`.
const PROBE_LIMIT: Duration = Duration::from_secs(30);
/// A leader renews its Lease every 2 s.
const LEASE_AGE: SignedDuration = SignedDuration::from_secs(3);

static LAB: OnceLock<&Lab> = OnceLock::new();
static STATE: Mutex<State> =
    Mutex::new(State { pending: None, exceptions: 0, forwarding_faults: 0, failures: Vec::new() });

struct State {
    /// The latest change, until the status has been compared.
    pending: Option<Change>,
    exceptions: usize,
    forwarding_faults: usize,
    failures: Vec<String>,
}

#[derive(Clone, PartialEq, Eq)]
struct Change {
    what: String,
    is_fault: bool,
    at: Instant,
}

/// A time in which the status cannot know. It ends when this is dropped, which counts as a repair.
#[derive(Debug)]
#[must_use]
pub struct Unknown(&'static str);

/// Suspends the comparison, for a reason such as "the API server is down".
pub fn unknown(why: &'static str) -> Unknown {
    before_repair();
    let mut state = state();
    (state.pending, state.exceptions) = (None, state.exceptions + 1);
    Unknown(why)
}

impl Drop for Unknown {
    fn drop(&mut self) {
        state().exceptions -= 1;
        repaired(format!("the time in which {}", self.0));
    }
}

/// A time in which a node announces its addresses, but forwards nothing. It ends when this is dropped, which counts as
/// a repair.
#[derive(Debug)]
#[must_use]
pub struct NotForwarding(());

/// Gives a timeout behind an announced address the time limit of `Reachable`, because only probes can find its cause.
pub fn not_forwarding() -> NotForwarding {
    state().forwarding_faults += 1;
    NotForwarding(())
}

impl Drop for NotForwarding {
    fn drop(&mut self) {
        // This comes first, so that a running comparison does not fail at the shorter limit.
        repaired("the time in which a node does not forward");
        state().forwarding_faults -= 1;
    }
}

/// Reports a fault, so that the thread compares the status soon.
pub fn injected(what: impl Into<String>) {
    note(what.into(), true);
}

/// Reports a planned change. It may move addresses, so the status gets its time again.
pub fn changed(what: impl Into<String>) {
    note(what.into(), false);
}

pub(crate) fn repaired(what: impl Into<String>) {
    note(format!("the end of {}", what.into()), false);
}

fn note(what: String, is_fault: bool) {
    let mut state = state();
    state.pending = (state.exceptions == 0).then(|| Change { what, is_fault, at: Instant::now() });
}

/// Waits until the status has followed the latest fault, unless it has been compared already.
pub(crate) fn before_repair() {
    let fault = state().pending.clone().filter(|change| change.is_fault);
    fault.inspect(|fault| settle(fault, false));
}

/// Skips the comparison for the latest change.
pub(crate) fn skip() {
    state().pending = None;
}

/// Compares now, after a change that no part of the lab has reported.
///
/// # Errors
/// The status stays wrong, or was wrong after an earlier change.
pub fn check(change: impl Into<String>) -> Result<()> {
    injected(change);
    verify()
}

/// Like [`check`], but hands the failures so far to the caller, who must report them.
#[must_use]
pub fn take_failures(change: impl Into<String>) -> Vec<String> {
    injected(change);
    before_repair();
    std::mem::take(&mut state().failures)
}

/// Starts the thread.
pub(crate) fn start(lab: &'static Lab) {
    skip();
    LAB.get_or_init(|| lab);
    thread::spawn(|| {
        loop {
            thread::sleep(POLL);
            let due = state().pending.clone().filter(|change| change.at.elapsed() >= TARGET);
            due.inspect(|change| settle(change, true));
        }
    });
}

/// Waits until the status has followed the last change of a test, and fails if it was wrong after any.
pub(crate) fn verify() -> Result<()> {
    let last = state().pending.clone();
    last.inspect(|change| settle(change, false));
    let failures = state().failures.join("\n");
    ensure!(
        failures.is_empty(),
        "{failures}\nIf the status cannot know, name that time with `faults::status::unknown`."
    );
    Ok(())
}

/// Compares until the status is true, [`LIMIT`] has passed with a leader, or another change has come.
fn settle(change: &Change, waits_for_leader: bool) {
    let Some(lab) = LAB.get() else { return };
    let mut since = change.at;
    while state().pending.as_ref() == Some(change) {
        let began = Instant::now();
        let (what, after) = (&change.what, began - change.at);
        let outcome = match compare(lab).map_err(|error| (error, leadership(lab))) {
            Ok(count) => Ok(format!("{after:.1?} after {what}, the status of {count} Services is true")),
            Err((_, None)) if waits_for_leader => {
                since = since.max(Instant::now());
                continue;
            }
            Err((_, None)) => Ok(format!("no operator leads, so the status cannot follow {what}")),
            // The leader may have taken over before this call began.
            Err((error, Some(leadership))) if leadership.min(began - since) >= limit(&error) => {
                Err(format!("{after:.1?} after {what}: {error:#}"))
            }
            Err(_) => {
                thread::sleep(POLL);
                continue;
            }
        };
        let mut state = state();
        if state.pending.take_if(|pending| pending == change).is_some() {
            lab.log(outcome.as_ref().unwrap_or_else(|failure| failure));
            state.failures.extend(outcome.err());
        }
    }
}

fn limit(error: &anyhow::Error) -> Duration {
    let is_behind_node = error.is::<PathTimesOut>() && state().forwarding_faults > 0;
    if error.is::<ProbesDisagree>() || is_behind_node { PROBE_LIMIT } else { LIMIT }
}

/// How long the operator's leader has held the Lease; `None` without a leader. An unreadable Lease excuses nothing.
fn leadership(lab: &Lab) -> Option<Duration> {
    let Ok(lease) = lab.get_json(&["lease", "-n", NAMESPACE, OPERATOR_LEASE]) else { return Some(Duration::MAX) };
    let age = |field: &str| Some(Timestamp::now().duration_since(lease["spec"][field].as_str()?.parse().ok()?));
    age("renewTime").filter(|age| *age <= LEASE_AGE)?;
    Some(age("acquireTime").map_or(Duration::MAX, SignedDuration::unsigned_abs))
}

fn state() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}
