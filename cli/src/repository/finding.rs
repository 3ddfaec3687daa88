//! One problem in the user's files.

use std::fmt;

use gitops::Object;
use gitops::substitute::{Unset, Variable};
use gitops::yaml::{self, Document, Place};
use serde::Serialize;

use crate::output::{Tone, safe};
use crate::repository::schema::is_field;

/// Whether a finding makes the command fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    Error,
    Warning,
}

/// A problem and its fix. It never holds a password.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Finding {
    #[serde(flatten)]
    pub(crate) place: Place,
    pub(crate) severity: Severity,
    /// Kind and name; empty for a problem of the file.
    pub(crate) object: String,
    /// Empty for a problem of the whole object.
    pub(crate) field: String,
    pub(crate) message: String,
}

impl Finding {
    /// An error in a field of an object.
    pub(crate) fn error(document: &Document, field: &str, message: impl Into<String>) -> Self {
        Self { object: document.title(), field: field.to_owned(), ..Self::at(document.place_of(field), message) }
    }

    /// An error that belongs to no object.
    pub(crate) fn at(place: Place, message: impl Into<String>) -> Self {
        Self { place, severity: Severity::Error, object: String::new(), field: String::new(), message: message.into() }
    }

    pub(crate) fn into_warning(self) -> Self {
        Self { severity: Severity::Warning, ..self }
    }

    pub(crate) fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// Object, field and message.
    pub(crate) fn description(&self) -> String {
        let parts = [&self.object, &self.field, &self.message].map(String::as_str);
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
    }

    /// One line for the terminal, in the form that editors and CI systems link to the file.
    pub(crate) fn line(&self) -> String {
        let severity = match self.severity {
            Severity::Error => Tone::Bad.paint("error:"),
            Severity::Warning => Tone::Warning.paint("warning:"),
        };
        format!("{}: {severity} {}\n", safe(&self.place.to_string()), safe(&self.description()))
    }
}

impl From<yaml::Error> for Finding {
    fn from(error: yaml::Error) -> Self {
        Self::at(error.place, error.message)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.description())
    }
}

/// The variables without a value in the fields that `matters` selects. Passwords need no value.
pub(super) fn unset_errors(entry: &Object, matters: impl Fn(&str) -> bool) -> Vec<Finding> {
    let is_needed = |it: &&Variable| it.unset.is_some() && matters(&it.field) && !it.field.ends_with(".password");
    let errors = entry.variables.iter().filter(is_needed).map(|Variable { field, name, unset, .. }| {
        let message = if *unset == Some(Unset::NoPostBuild) {
            format!("${{{name}}} stays in the text, default and all; give the Flux Kustomization a postBuild variable")
        } else {
            format!("${{{name}}} has no value; pass --var {name}=VALUE or --vars-from FILE")
        };
        Finding::error(&entry.document, field, message)
    });
    errors.collect()
}

/// How a message names a key that a map has twice. A typo can turn a password into a key, except in a Service.
pub(crate) fn repeated_key(document: &Document, key: &str) -> String {
    if is_field(key) || document.kind() == "Service" { format!("the key {key}") } else { "a key".to_owned() }
}

pub(super) fn duplicate_keys(document: &Document) -> impl Iterator<Item = Finding> {
    document.duplicate_keys.iter().map(|(key, line)| {
        let finding =
            Finding::error(document, "", format!("{} is given twice; remove one", repeated_key(document, key)));
        Finding { place: Place { line: *line, ..document.place() }, ..finding }
    })
}
