//! What a message may say about text that may hold a password, in the operator and in the command line.
//!
//! **Such a message gives the place and the cause, and never the text.** The place is an object, a line, and a path of
//! fields that the reader knows. One lost or added character can turn a password into a key, an alias, a tag, a
//! variable's name or a part of another field's value, so a message quotes none of those.
//!
//! [`cause`] words the errors of parsers and other programs. The functions here recognize where a password may be.

pub mod cause;

use serde_json::Value;

/// The keys under which lbstack and the products that it converts have a password, in lower case and without separators.
const PASSWORD_KEYS: [&str; 4] = ["password", "authpassword", "peerpass", "bgppeerpass"];

/// Parts of keys that may hold a secret of any kind. They are short, so that a misspelt key is caught too.
const SECRET_WORDS: [&str; 10] =
    ["pass", "pasw", "pw", "secret", "md5", "auth", "token", "credential", "bgp_peers", "bgppeers"];

/// Why a reader refuses a value for which [`is_stray_password`] holds, with the fix.
pub const STRAY_PASSWORD: &str = "seems to include another field, which may be a password; check the indentation, \
    the quotes, and the space after each colon";

/// Whether a key is that of a password, or is one typo away from it.
#[must_use]
pub fn names_password(key: &str) -> bool {
    let key = key.to_lowercase().replace(['-', '_'], "");
    let is_typo_of = |known: &&str| key.len() <= known.len() + 1 && strsim::osa_distance(&key, known) <= 1;
    key.ends_with("password") || PASSWORD_KEYS.iter().any(is_typo_of)
}

/// Whether the value under this key may be a password, a token or a list that includes one.
#[must_use]
pub fn names_secret(key: &str) -> bool {
    let lower = key.to_lowercase().replace("passive", "");
    SECRET_WORDS.iter().any(|word| lower.contains(word)) || names_password(key)
}

/// Whether the text gives a value to a password anywhere, even in a comment or under a misspelt key.
#[must_use]
pub fn is_assigned_in(text: &str) -> bool {
    // The text after the last separator is no key.
    let keys = text.rsplit([':', '=']).skip(1).map(|before| before.trim_end_matches([' ', '"', '\'']));
    keys.filter_map(|before| before.rsplit(|it: char| !it.is_alphanumeric()).next()).any(names_password)
}

/// Whether a text has the key of a password, even a misspelt one, and so may have its value.
#[must_use]
pub fn is_mentioned_in(text: &str) -> bool {
    text.to_lowercase().contains("password") || text.split(|it: char| !it.is_alphanumeric()).any(names_password)
}

/// The parts of a YAML text that may be a password: the rest of each line after that key, and a line that continues it.
#[must_use]
pub fn password_parts(text: &str) -> Vec<&str> {
    let (mut parts, mut may_continue) = (Vec::new(), false);
    for line in text.lines() {
        let is_separator = |it: char| !it.is_alphanumeric();
        let before = line.split_inclusive(is_separator).take_while(|word| !is_mentioned_in(word));
        let from_key = &line[before.map(str::len).sum()..];
        if may_continue && !line.contains(": ") {
            parts.push(line);
        } else {
            may_continue = !from_key.is_empty();
            parts.extend(may_continue.then_some(from_key));
        }
    }
    parts
}

/// Whether a message has a word of what may be a password in a YAML text.
#[must_use]
pub fn is_quoted(text: &str, message: &str) -> bool {
    let is_separator = |it: char| !it.is_alphanumeric();
    let is_shown = |word: &str| !word.is_empty() && message.split(is_separator).any(|shown| shown == word);
    is_assigned_in(text) && password_parts(text).iter().flat_map(|part| part.split(is_separator)).any(is_shown)
}

/// Whether the value of another field has swallowed a password. `path` is that field's, or at least its last key.
///
/// YAML continues a value over the lines that are indented further. A peer's values are single words, except for the
/// name of its BFD profile, so a second word there comes from a neighbouring field.
#[must_use]
pub fn is_stray_password(path: &str, text: &str, is_in_peer: bool) -> bool {
    let may_have_spaces = !is_in_peer || path.ends_with("bfdProfile") || path.ends_with("bfd-profile");
    let is_variable = text.starts_with("${") && text.find('}') == Some(text.len() - 1);
    let has_second_word = text.trim().contains(char::is_whitespace) && (!is_variable || is_mentioned_in(text));
    is_assigned_in(text) || (has_second_word && (!may_have_spaces || is_in_peer && is_mentioned_in(text)))
}

/// Whether a key in a peer's node selector is that of the password, which a wrong indentation has made a label.
#[must_use]
pub fn is_stray_key(key: &str) -> bool {
    let first_word = key.split([':', '=', ' ']).next().unwrap_or_default();
    [key, first_word].iter().any(|word| strsim::osa_distance(&word.to_lowercase(), "password") <= 1)
}

/// The path of the first stray password below `path`. That path may have unknown keys.
#[must_use]
pub fn find_stray_password(value: &Value, path: &str, is_in_peer: bool) -> Option<String> {
    match value {
        Value::String(text) => is_stray_password(path, text, is_in_peer).then(|| path.to_owned()),
        Value::Array(items) => {
            let mut items = items.iter().enumerate();
            items.find_map(|(index, item)| find_stray_password(item, &format!("{path}[{index}]"), is_in_peer))
        }
        Value::Object(fields) => {
            let is_in_selector = is_in_peer && ["nodeSelectors", "node-selectors"].iter().any(|it| path.contains(it));
            if let Some(key) = fields.keys().find(|key| is_in_selector && is_stray_key(key)) {
                return Some(join(path, key));
            }

            // Annotations are free text, and some configure the injection of secrets.
            let mut others = fields.iter().filter(|(key, _)| !["password", "annotations"].contains(&key.as_str()));
            others.find_map(|(key, inner)| {
                let is_in_peer = is_in_peer || (path.is_empty() && ["bgpPeers", "peers"].contains(&key.as_str()));
                find_stray_password(inner, &join(path, key), is_in_peer)
            })
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}

/// The path of a key below `parent`.
#[must_use]
pub fn join(parent: &str, key: &str) -> String {
    if parent.is_empty() { key.to_owned() } else { format!("{parent}.{key}") }
}

#[cfg(test)]
mod tests;
