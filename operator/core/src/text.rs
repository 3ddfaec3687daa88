//! Bounded lists for messages.

/// The maximum number of names in a message. Further ones are only counted.
const NAMED: usize = 5;

/// `a, b and 3 more`.
pub(crate) fn listed(names: &[String]) -> String {
    listed_with(names, ", ")
}

pub(crate) fn listed_with(items: &[String], separator: &str) -> String {
    match items.len().checked_sub(NAMED) {
        None | Some(0) => items.join(separator),
        Some(more) => format!("{} and {more} more", items[..NAMED].join(separator)),
    }
}

/// `node a`, `nodes a, b`.
pub(crate) fn named(noun: &str, names: &[String]) -> String {
    format!("{noun}{} {}", if names.len() == 1 { "" } else { "s" }, listed(names))
}
