//! The forms of a pool's name. MetalLB's legacy ConfigMap takes any text, but a key, a message and an object do not.
//!
//! All three forms are stored, so none may change.

use crate::digest::digest_of;
use crds::configuration::ApiServerSettings;
use crds::quote::{self, LONGEST_NAME};
use std::borrow::Cow;

/// The longest key of a ConfigMap.
const LONGEST_KEY: usize = 253;

/// The name under which lbstack serves a pool. That is the written one, unless it is the API server's, or does not fit on
/// a line of a message. Whatever names a pool passes through here, so users keep writing the name that they know.
#[must_use]
pub fn served(written: &str) -> Cow<'_, str> {
    let fits = quote::name(written) == written && in_condition(written).len() <= LONGEST_NAME;
    if fits && written != ApiServerSettings::POOL { written.into() } else { substitute(written).into() }
}

/// The pool's key in the ledger's ConfigMap. The key of a key is that key.
pub(crate) fn ledger_key(name: &str) -> Cow<'_, str> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.');
    let is_path = name == "." || name.starts_with("..");
    let is_key = (1..=LONGEST_KEY).contains(&name.len()) && name.chars().all(is_allowed) && !is_path;
    if is_key { name.into() } else { substitute(name).into() }
}

/// The name in the list of addresses that starts the condition `Allocated`. A name that contains the punctuation of that
/// list is a JSON string, without the semicolon that ends the list.
pub(crate) fn in_condition(name: &str) -> Cow<'_, str> {
    if name.contains([',', ';', '"']) || name.contains(" until") || name.trim() != name {
        serde_json::Value::from(name).to_string().replace(';', "\\u003b").into()
    } else {
        name.into()
    }
}

/// Reads the name that [`in_condition`] has put in quotation marks at the start of `text`, and returns the rest too.
pub(crate) fn read_quoted(text: &str) -> Option<(String, &str)> {
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
    let name = strings.next()?.ok()?;
    Some((name, &text[strings.byte_offset()..]))
}

/// The first letters and digits of a name, and a digest that tells it from similar names.
fn substitute(name: &str) -> String {
    let start = name[..name.floor_char_boundary(40)].to_ascii_lowercase();
    let digest = digest_of(&name.into());
    let words = start.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    Vec::from_iter(words.chain([&digest[..16]])).join("-")
}

#[cfg(test)]
mod tests;
