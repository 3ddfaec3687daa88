//! The interfaces that layer-2 advertisements select, by name or by pattern.

use regex::Regex;

/// The `interfaces` and `interfacePatterns` of a layer-2 advertisement.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InterfaceSelector {
    names: Vec<String>,
    patterns: Vec<Pattern>,
}

#[derive(Debug, Clone)]
struct Pattern(Regex);

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for Pattern {}

/// A pattern that does not compile.
#[derive(Debug, thiserror::Error)]
#[error("is not a regular expression: {}; correct it (a plain name is ^name$)", last_line(.cause))]
#[non_exhaustive]
pub struct PatternError {
    /// The position of the pattern in its list.
    pub index: usize,
    /// The pattern as written.
    pub pattern: String,
    cause: regex::Error,
}

/// The library's earlier lines repeat the pattern.
fn last_line(error: &regex::Error) -> String {
    error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// How the interfaces of a node were selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SelectedBy {
    /// Nothing limits them. An interface answers if it leads to the address.
    Default,
    /// Each of them answers.
    Name,
    /// Only one of them answers, because a speaker cannot tell whether two cards are on the same segment.
    Pattern,
}

impl InterfaceSelector {
    /// The selector without names and patterns.
    pub const ANY: &'static Self = &Self { names: Vec::new(), patterns: Vec::new() };

    /// Selects interfaces by their exact names.
    pub fn named(names: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self { names: names.into_iter().map(|name| name.as_ref().to_owned()).collect(), patterns: Vec::new() }
    }

    /// Adds regular expressions, which match anywhere in a name.
    ///
    /// # Errors
    /// The first pattern that does not compile.
    pub fn with_patterns(mut self, patterns: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, PatternError> {
        for (index, text) in patterns.into_iter().enumerate() {
            let error = |cause| PatternError { index, pattern: text.as_ref().to_owned(), cause };
            self.patterns.push(Pattern(Regex::new(text.as_ref()).map_err(error)?));
        }
        Ok(self)
    }

    /// The exact names.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The patterns as written.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        self.patterns.iter().map(|pattern| pattern.0.as_str())
    }

    /// The patterns in the words of a message, if there are any.
    #[must_use]
    pub fn describe_patterns(&self) -> Option<String> {
        let patterns = Vec::from_iter(self.patterns());
        (!patterns.is_empty()).then(|| format!("an interface that matches {}", patterns.join(" or ")))
    }

    /// Whether the selector has neither names nor patterns.
    #[must_use]
    pub fn is_any(&self) -> bool {
        self == Self::ANY
    }

    /// Whether this selector sets no limit, or has every name and pattern of one that does.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        self.is_any()
            || (!other.is_any()
                && other.names.iter().all(|name| self.names.contains(name))
                && other.patterns.iter().all(|pattern| self.patterns.contains(pattern)))
    }
}

/// Applies the selectors of all advertisements that select a node to that node's interfaces.
///
/// A selector without a limit lifts the limits of the others. Patterns apply only if the node has no named interface,
/// which could be on the same segment as a matching one.
pub fn select_interfaces<'i, T>(
    selectors: &[&InterfaceSelector],
    interfaces: impl IntoIterator<Item = &'i T>,
    name: impl Fn(&'i T) -> &'i str,
) -> (SelectedBy, Vec<&'i T>) {
    if selectors.is_empty() || selectors.iter().any(|selector| selector.is_any()) {
        return (SelectedBy::Default, interfaces.into_iter().collect());
    }
    let is_named = |it: &&'i T| selectors.iter().flat_map(|selector| &selector.names).any(|named| named == name(it));
    let (named, mut others): (Vec<_>, Vec<_>) = interfaces.into_iter().partition(is_named);
    if !named.is_empty() {
        return (SelectedBy::Name, named);
    }
    others.retain(|it| {
        selectors.iter().flat_map(|selector| &selector.patterns).any(|pattern| pattern.0.is_match(name(it)))
    });
    (SelectedBy::Pattern, others)
}
