//! Errors in the user's configuration. Each names the object, the field, the value and the fix.

use crds::condition::Reason;
use std::collections::BTreeSet;
use std::fmt;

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
    /// The value as written; empty if it is missing.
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
        let (object, field, why) = (object.to_string(), field.to_string(), why.to_string());
        Self { object, field, value: String::new(), reason, why, scope: Scope::WithinOneObject }
    }

    /// Adds the value as written.
    #[must_use]
    pub fn with_value(self, value: impl ToString) -> Self {
        Self { value: value.to_string(), ..self }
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
            write!(f, "{object}: {field}: {value:?}: {why}")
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

    /// Adds an error within the object.
    pub(crate) fn within(&mut self, field: impl ToString, value: impl ToString, reason: Reason, why: impl ToString) {
        self.found.push(ValidationError::new(self.object, field, reason, why).with_value(value));
    }

    /// Adds an error that a change of another object can fix.
    pub(crate) fn between(&mut self, field: impl ToString, value: impl ToString, reason: Reason, why: impl ToString) {
        self.found.push(ValidationError::new(self.object, field, reason, why).with_value(value).between_objects());
    }
}

/// Lists the names that a reference could have meant.
pub(crate) fn one_of(what: &str, known: &BTreeSet<&str>) -> String {
    if known.is_empty() {
        return format!("there are no {what} yet: add it, or remove the name");
    }
    let names: Vec<_> = known.iter().copied().collect();
    format!("the {what} are: {}; correct the name, or add it", names.join(", "))
}
