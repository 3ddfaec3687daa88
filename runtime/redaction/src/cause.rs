//! The cause of an error, without the text that the parser or the program has quoted.

use std::fmt::Display;

use serde_yaml::granit_parser::{ErrorKind, ScanError};

/// The cause of a YAML syntax error. The parser's other messages are constants, or name a bracket.
#[must_use]
pub fn of_syntax(error: &ScanError) -> String {
    if matches!(error.kind(), ErrorKind::UnexpectedCharacter { .. }) {
        return "a character is not allowed here without quotes".to_owned();
    }
    error.info()
}

/// The cause for which serde cannot read a value as its type. serde quotes the value before what it has expected.
#[must_use]
pub fn of_type(error: &impl Display) -> String {
    let message = error.to_string();
    if message.starts_with("missing field `") {
        return message;
    }

    let Some((_, expected)) = message.rsplit_once(", expected ") else { return "has the wrong form".to_owned() };
    if message.starts_with("invalid type") {
        format!("invalid type, expected {expected}")
    } else if message.starts_with("invalid ") || message.starts_with("unknown variant") {
        format!("invalid value, expected {expected}")
    } else {
        "has the wrong form".to_owned()
    }
}

/// The error of Helm or kustomize, up to the point where Go's YAML or JSON parser speaks and may quote its input.
#[must_use]
pub fn of_program(message: &str) -> String {
    let parsers = ["yaml: ", "json: ", "unsupported map key", "invalid map key"];
    // A file's name may end in the same letters.
    let is_word = |at: &usize| !message[..*at].ends_with(|it: char| it == '.' || it.is_alphanumeric());
    let starts = parsers.iter().flat_map(|parser| message.match_indices(parser).map(|(at, _)| at));
    let Some(start) = starts.filter(is_word).min() else { return message.to_owned() };

    let (before, rest) = message.split_at(start);
    match rest.strip_prefix("yaml: line ").and_then(|rest| rest.split(':').next()?.parse::<u32>().ok()) {
        Some(line) => format!("{before}invalid YAML in line {line}"),
        None => format!("{before}invalid YAML, or a key or value that does not fit"),
    }
}

/// The fix for a key that is not among the `known` ones. It names only those.
#[must_use]
pub fn fix_of_key(key: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let known = Vec::from_iter(known.into_iter().map(|name| name.as_ref().to_owned()));
    let glued = key.split_once([':', '=', ' ']).filter(|(word, _)| known.iter().any(|name| name == word));
    if let Some((word, _)) = glued {
        return format!("put a colon and a space after {word}");
    }

    match closest(key, &known) {
        Some(name) => format!("did you mean {name}?"),
        None if known.is_empty() => "remove it".to_owned(),
        None => format!("use one of {}", known.join(", ")),
    }
}

/// The `known` name of which `key` is probably a misspelling.
#[must_use]
pub fn closest<'a>(key: &str, known: &'a [String]) -> Option<&'a String> {
    let key = key.to_lowercase();
    let distance = |name: &String| strsim::damerau_levenshtein(&key, &name.to_lowercase());
    let tolerance = |name: &String| 1 + name.len() / 4;
    // The length comes first, because a key can be as long as its document.
    let near = known.iter().filter(|name| key.len() <= 2 * name.len() && distance(name) <= tolerance(name));
    near.min_by_key(|name| distance(name))
}
