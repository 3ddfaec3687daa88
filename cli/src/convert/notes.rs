//! The warnings and errors of a conversion, and how they show a value without showing a password.

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::Value;

use crate::output::list;

/// Longer values are cut in messages.
const LONGEST_VALUE: usize = 160;
const HIDDEN: &str = "(hidden)";

/// Parts of keys that may hold a password. They are short, so that a misspelt key is caught too.
const SECRET_WORDS: [&str; 10] =
    ["pass", "pasw", "pw", "secret", "md5", "auth", "token", "credential", "bgp_peers", "bgppeers"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    /// The stack differs from the input, or the user has something left to do.
    Warning,
    /// Committing the stack takes an address from a Service.
    Disruption,
    /// The stack is incomplete or invalid.
    Error,
}

/// A list of messages. Clones append to the same list.
#[derive(Clone, Default)]
pub(super) struct Notes(Rc<RefCell<Vec<(Severity, String)>>>);

impl Notes {
    pub(super) fn warn(&self, message: String) {
        self.add(Severity::Warning, message);
    }

    pub(super) fn error(&self, message: String) {
        self.add(Severity::Error, message);
    }

    pub(super) fn add(&self, severity: Severity, message: String) {
        self.0.borrow_mut().push((severity, message));
    }

    /// Each message once, the most severe last.
    pub(super) fn sorted(&self) -> Vec<(Severity, String)> {
        let mut seen = std::collections::BTreeSet::new();
        let mut all: Vec<_> = self.0.borrow().iter().filter(|note| seen.insert((*note).clone())).cloned().collect();
        all.sort_by_key(|(severity, _)| *severity);
        all
    }
}

/// Whether the value under this key may be a password.
pub(super) fn names_secret(key: &str) -> bool {
    let key = key.to_lowercase().replace("passive", "");
    SECRET_WORDS.iter().any(|word| key.contains(word))
}

/// A value on one line.
pub(super) fn show(value: &Value, is_secret: bool) -> String {
    let text = flatten(value, is_secret);
    match text.char_indices().nth(LONGEST_VALUE) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

fn flatten(value: &Value, is_secret: bool) -> String {
    match value {
        Value::Array(items) => format!("[{}]", list(items.iter().map(|item| flatten(item, is_secret)))),
        // YAML reads an unquoted password in braces as a key.
        Value::Object(_) if is_secret => HIDDEN.to_owned(),
        Value::Object(map) => {
            // An environment variable has its key in `name`.
            let is_secret = value["name"].as_str().is_some_and(names_secret);
            let entry =
                |(key, value): (&String, &Value)| format!("{key}: {}", flatten(value, is_secret || names_secret(key)));
            format!("{{{}}}", list(map.iter().map(entry)))
        }
        Value::Null => "null".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) if is_secret => HIDDEN.to_owned(),
        // Embedded files and command lines may hold a password anywhere.
        Value::String(text) if text.contains('\n') || text.contains([' ', '=', ':']) && names_secret(text) => {
            HIDDEN.to_owned()
        }
        Value::String(text) => format!("\"{text}\""),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}
