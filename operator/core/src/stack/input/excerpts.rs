//! Removes the user's text from the messages that 0.9.0 and earlier releases have stored.
//!
//! Their errors about `valuesFrom` and MetalLB's ConfigMap quoted lines, keys and values, and so passwords. Those
//! messages outlive an upgrade in the history, in events and in logs. This module is the reader of their forms, which
//! no later message has. The history has cut them after 240 characters, so a form is known by its start.

use regex::Regex;
use serde_json::Value;
use std::borrow::Cow;
use std::sync::LazyLock;

/// Takes the place of the rest of a message.
const REMOVED: &str = "(the rest is removed, because it may quote a password)";

/// The start of an error about a document of `valuesFrom`. Later releases follow the key with a line.
const VALUES: &str = r"ConfigMap \S+, key [-._A-Za-z0-9]+: ";

/// Each form has one of these words. Most messages have none, and need no pattern.
const WORDS: [&str; 8] = [
    ", key ",
    "cannot be read: ",
    "fit together: ",
    "lbstack ignores ",
    "data.config: ",
    "bgpPeers[",
    "BGPPeer",
    "password",
];

/// The forms that quote. The first group is the part that stays.
static QUOTING: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let forms: [&str; _] = [
        &format!(r"({VALUES}is not readable as YAML: (?:error: line \d+ column \d+: )?)"),
        // An unknown key, or serde's words about a value.
        &format!("({VALUES})"),
        r"(cannot be read: |fit together: )(?:invalid type: |invalid value: |unknown variant )",
        r"(lbstack ignores )",
        r"(data\.config: )(?:\S* is unknown;|address-pools\[.*\]\.protocol: .*: write)",
        // A peer's name or value that has swallowed the next line.
        r"(bgpPeers\[)[^\]]*(?:\s|password[:=])",
        r"(BGPPeer )[^:]*\spassword[:=]",
        r#"((?:bgpPeers\[[^\]]*\]|BGPPeer[ .][^:]*: spec)\S*: )"[^"]*(?:\s|\\n|password[:=])"#,
        // The same in the API server's words.
        r#"(: )"[^"]*password[:=]"#,
    ];
    forms.iter().filter_map(|form| Regex::new(form).ok()).collect()
});

/// The errors about `valuesFrom` that name only known fields.
static HARMLESS: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(&format!(r"{VALUES}(?:(?:[\w.\[\]]+: )?must be |\w+ is in the values, )")).ok());

/// The message up to its first excerpt.
#[must_use]
pub fn remove(message: &str) -> Cow<'_, str> {
    if !WORDS.iter().any(|word| message.contains(word)) {
        return Cow::Borrowed(message);
    }

    let harmless = HARMLESS.as_ref().and_then(|form| form.find(message)).map(|found| found.start());
    let mut kept: Option<regex::Match<'_>> = None;
    for found in QUOTING.iter().filter_map(|form| form.captures(message)?.get(1)) {
        // Of two forms that start at the same place, the one that is listed first keeps more.
        if Some(found.start()) != harmless && kept.is_none_or(|earlier| found.start() < earlier.start()) {
            kept = Some(found);
        }
    }
    match kept {
        Some(kept) if &message[kept.end()..] != REMOVED => Cow::Owned(format!("{}{REMOVED}", &message[..kept.end()])),
        Some(_) | None => Cow::Borrowed(message),
    }
}

/// Removes the excerpts from every string of an object.
pub fn remove_all(object: &mut Value) {
    match object {
        Value::String(text) => *text = remove(text).into_owned(),
        Value::Array(items) => items.iter_mut().for_each(remove_all),
        Value::Object(fields) => fields.values_mut().for_each(remove_all),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests;
