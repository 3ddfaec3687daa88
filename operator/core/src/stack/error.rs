//! Errors in the user's configuration. Each names the object, the field, the value and the fix.

use crds::condition::Reason;
use crds::quote::{self, LONGEST_NAME, quoted};
use std::collections::BTreeSet;
use std::fmt;

/// The most errors that are collected for one object. One mistake can repeat in each of its entries.
const MOST_ERRORS: usize = 1_000;
/// The most names that an error offers in place of a missing one.
const MOST_CANDIDATES: usize = 20;
/// The longest path of a field, in bytes. It can contain a name or a key of any length.
const LONGEST_PATH: usize = 512;

/// Whether an error may disappear without an edit of the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// The object is invalid by itself, until it is edited.
    WithinOneObject,
    /// Two objects conflict. Flux applies a commit one object at a time, so the fix may be about to arrive.
    BetweenObjects,
}

/// One validation error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidationError {
    /// The kind and name, such as `LoadBalancerStack lbstack`.
    pub object: String,
    /// The path of the field, such as `spec.pools[production].addresses[0]`.
    pub field: String,
    /// The start of the value as written; empty if it is missing.
    pub value: String,
    /// The reason for conditions, events and metrics.
    pub reason: Reason,
    /// Why the value is invalid, and how to fix it.
    pub why: String,
    /// Whether the error may disappear without an edit of the object.
    pub scope: Scope,
}

impl ValidationError {
    /// An error within `object`, without a value.
    pub fn new(object: impl ToString, field: impl ToString, reason: Reason, why: impl ToString) -> Self {
        let (object, field, why) =
            (object.to_string(), quote::message(&field.to_string(), LONGEST_PATH), why.to_string());
        Self { object, field, value: String::new(), reason, why, scope: Scope::WithinOneObject }
    }

    /// Adds the value as written.
    #[must_use]
    pub fn with_value(self, value: impl ToString) -> Self {
        let value = value.to_string();
        Self { value: value[..value.floor_char_boundary(LONGEST_NAME)].to_owned(), ..self }
    }

    /// Marks it as an error that a change of another object can fix.
    #[must_use]
    pub fn between_objects(self) -> Self {
        Self { scope: Scope::BetweenObjects, ..self }
    }
}

impl fmt::Display for ValidationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { object, field, value, why, .. } = self;
        if value.is_empty() {
            write!(f, "{object}: {field}: {why}")
        } else {
            write!(f, "{object}: {field}: {}: {why}", quoted(value))
        }
    }
}

/// Collects the validation errors of one object.
pub(crate) struct ErrorCollector<'a> {
    pub(crate) object: &'a str,
    pub(crate) found: Vec<ValidationError>,
}

impl<'a> ErrorCollector<'a> {
    pub(crate) fn of(object: &'a str) -> Self {
        Self { object, found: Vec::new() }
    }

    /// Whether further errors are dropped.
    pub(crate) const fn is_full(&self) -> bool {
        self.found.len() >= MOST_ERRORS
    }

    /// Adds an error within the object.
    pub(crate) fn within(&mut self, field: impl ToString, value: impl ToString, reason: Reason, why: impl ToString) {
        if !self.is_full() {
            self.found.push(ValidationError::new(self.object, field, reason, why).with_value(value));
        }
    }

    /// Adds an error that a change of another object can fix.
    pub(crate) fn between(&mut self, field: impl ToString, value: impl ToString, reason: Reason, why: impl ToString) {
        if !self.is_full() {
            self.found.push(ValidationError::new(self.object, field, reason, why).with_value(value).between_objects());
        }
    }
}

/// Lists the names that a reference could have meant.
pub(crate) fn one_of(what: &str, known: &BTreeSet<&str>) -> String {
    if known.is_empty() {
        return format!("there are no {what} yet: add it, or remove the name");
    }
    let names: Vec<_> = known.iter().take(MOST_CANDIDATES).map(|name| quote::name(name)).collect();
    let more =
        if known.len() > names.len() { format!(" and {} more", known.len() - names.len()) } else { String::new() };
    format!("the {what} are: {}{more}; correct the name, or add it", names.join(", "))
}
