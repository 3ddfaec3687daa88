//! The warnings and errors of a conversion, and how they show a value without showing a password.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use gitops::tree::absolute;
use gitops::yaml::{Document, Place};
use redaction::{is_assigned_in, names_secret};
use serde_json::Value;

use super::text::split;
use crate::output::list;
use crate::repository::passwords::first_word;

pub(super) const FROM_CLUSTER: &str = "run `lbstack convert --from-cluster`, which reads what is installed";

/// The reason for `nodeRules` beside an address of the API server.
pub(super) const COLD_START: &str = "without spec.nodeRules, a cluster that itself uses the address, as kubeadm's \
    controlPlaneEndpoint or Cilium's k8sServiceHost, cannot start after a power failure";

/// Longer values are cut in messages.
const LONGEST_VALUE: usize = 160;
const HIDDEN: &str = "(hidden)";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    /// The stack differs from the input, or the user has something left to do.
    Warning,
    /// Committing the stack takes an address from a Service.
    Disruption,
    /// The stack is incomplete or invalid.
    Error,
}

/// The messages, and the documents that need no warning that they are unused. Clones share both.
#[derive(Clone, Default)]
pub(super) struct Notes {
    messages: Rc<RefCell<Vec<(Severity, String)>>>,
    used: Rc<RefCell<BTreeSet<Place>>>,
}

/// The text of every warning that a restriction of the old product is lost.
pub(super) fn announces_more(restriction: &str, fix: &str) -> String {
    format!("{restriction}, so the stack may announce more; {fix}")
}

impl Notes {
    /// Records that a document, and the files from which it was generated, are converted or have a warning.
    pub(super) fn mark_used(&self, document: &Document) {
        let sources = document.key_files.iter().map(|(_, file)| Place::new(file, 0));
        self.used.borrow_mut().extend(sources.chain([document.place()]));
    }

    pub(super) fn was_used(&self, document: &Document) -> bool {
        self.used.borrow().contains(&document.place())
    }

    pub(super) fn used_files(&self) -> BTreeSet<PathBuf> {
        self.used.borrow().iter().map(|place| absolute(Path::new(&*place.file))).collect()
    }

    pub(super) fn warn(&self, message: String) {
        self.add(Severity::Warning, message);
    }

    pub(super) fn error(&self, message: String) {
        self.add(Severity::Error, message);
    }

    pub(super) fn add(&self, severity: Severity, message: String) {
        self.messages.borrow_mut().push((severity, message));
    }

    /// Each message once, the most severe last.
    pub(super) fn sorted(&self) -> Vec<(Severity, String)> {
        let mut seen = BTreeSet::new();
        let mut all: Vec<_> =
            self.messages.borrow().iter().filter(|note| seen.insert((*note).clone())).cloned().collect();
        all.sort_by_key(|(severity, _)| *severity);
        all
    }
}

/// The part of a key that a message may show.
pub(super) fn show_key(key: &str) -> String {
    let word = first_word(key);
    if word != key && names_secret(key) { format!("{word}...") } else { key.to_owned() }
}

/// Whether a password has slipped into the value of another field: by a wrong indentation, or as part of kube-vip's
/// `address:AS:password`.
pub(super) fn has_stray_password(text: &str) -> bool {
    let is_peer_with_password = |entry: &str| match split(entry.trim(), ':')[..] {
        [address, _asn, password, ..] => {
            address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() && !password.is_empty()
        }
        _ => false,
    };
    is_assigned_in(text) || split(text, ',').into_iter().any(is_peer_with_password)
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
        Value::Array(items) => {
            // On a command line, a password follows its flag.
            let is_secret_flag = |item: &Value| item.as_str().is_some_and(|it| it.starts_with('-') && names_secret(it));
            let is_secret = is_secret || items.iter().any(is_secret_flag);
            format!("[{}]", list(items.iter().map(|item| flatten(item, is_secret))))
        }
        // YAML reads an unquoted password in braces as a key.
        Value::Object(_) if is_secret => HIDDEN.to_owned(),
        Value::Object(map) => {
            // An environment variable has its key in `name`.
            let is_secret = value["name"].as_str().is_some_and(names_secret);
            let entry = |(key, value): (&String, &Value)| {
                // A JSON patch may set a password by its position in a list.
                let is_patched = key == "value" && map.contains_key("op");
                format!("{}: {}", show_key(key), flatten(value, is_secret || is_patched || names_secret(key)))
            };
            // In braces, the part of an unquoted password after a comma becomes a key without a value.
            format!("{{{}}}", list(map.iter().filter(|(_, value)| !value.is_null()).map(entry)))
        }
        Value::Null => "null".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) if is_secret => HIDDEN.to_owned(),
        Value::String(text) if may_hold_password(text) => HIDDEN.to_owned(),
        Value::String(text) => format!("\"{text}\""),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// Embedded files, patches and command lines may hold a password anywhere.
fn may_hold_password(text: &str) -> bool {
    let is_document = text.contains('\n') || text.starts_with(['[', '{', '-']) && text.contains("value");
    is_document || text.contains([' ', '=', ':']) && names_secret(text) || has_stray_password(text)
}
