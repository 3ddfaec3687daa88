//! Shell patterns, as Flux's variables, `.sourceignore` and Argo CD use them.

use regex::Regex;

/// A compiled pattern. A malformed one matches nothing.
pub(crate) struct Glob(Option<Regex>);

impl Glob {
    /// A pattern in which `*` and `?` match any character.
    pub(crate) fn text(pattern: &str) -> Self {
        Self::new(pattern, "(?s:.)")
    }

    /// A pattern in which only `**` matches a slash.
    pub(crate) fn path(pattern: &str) -> Self {
        Self::new(pattern, "[^/]")
    }

    fn new(mut rest: &str, any: &str) -> Self {
        let mut regex = String::new();
        while let Some(first) = rest.chars().next() {
            let (length, part) = match (first, rest.find(']'), rest.chars().nth(1)) {
                ('*', ..) if rest.starts_with("**/") => (3, "(?:.*/)?".to_owned()),
                ('*', _, Some('*')) => (2, ".*".to_owned()),
                ('*', ..) => (1, format!("{any}*")),
                ('?', ..) => (1, any.to_owned()),
                ('[', Some(end), _) => (end + 1, rest[..=end].replace("[!", "[^")),
                ('\\', _, Some(next)) => (1 + next.len_utf8(), regex::escape(&next.to_string())),
                _ => (first.len_utf8(), regex::escape(&first.to_string())),
            };
            regex += &part;
            rest = &rest[length..];
        }
        Self(Regex::new(&format!("^{regex}$")).ok())
    }

    pub(crate) fn matches(&self, text: &str) -> bool {
        self.0.as_ref().is_some_and(|regex| regex.is_match(text))
    }
}
