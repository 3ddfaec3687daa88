//! Parses the YAML that users put into ConfigMaps. Every text that the operator parses goes through here.
//!
//! A few aliases can stand for millions of values, so a first pass measures a text without expanding it. No error
//! quotes the text; see [`redaction`].

use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_yaml::granit_parser::{ErrorKind, Event, Marker, Options, Parser, ScanError, StrInput};
use std::collections::BTreeMap;
use std::fmt;

/// The most text, before and after its aliases are expanded. One ConfigMap holds 1 MiB.
const MAX_BYTES: usize = 2 << 20;
/// The most keys, scalars, lists and maps. A stack with 1,000 pools has about 10,000.
const MAX_VALUES: usize = 100_000;
/// The deepest nesting of lists and maps. The deepest field of a stack, in `speakers.affinity`, has 11 levels.
const MAX_DEPTH: usize = 32;

/// A place in a text, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The line.
    pub line: usize,
    /// The column.
    pub column: usize,
}

impl Position {
    const START: Self = Self { line: 1, column: 1 };

    fn of(marker: &Marker) -> Self {
        Self { line: marker.line(), column: marker.col() + 1 }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// Why a text is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    /// It is malformed.
    #[error("is not valid YAML: {0}; correct it")]
    Syntax(String),
    /// It exceeds the limit of bytes.
    #[error("the YAML exceeds the limit of {} MiB in all, with its aliases expanded; shorten it", MAX_BYTES >> 20)]
    TooLong,
    /// It exceeds the limit of values.
    #[error("the YAML exceeds the limit of {MAX_VALUES} keys and values in all, with its aliases expanded; shorten it")]
    TooManyValues,
    /// It exceeds the limit of levels.
    #[error("the YAML is nested deeper than the limit of {MAX_DEPTH} levels; correct it")]
    TooDeep,
}

/// A text that is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{position}: {cause}")]
pub struct Error {
    /// Where the reader has stopped.
    pub position: Position,
    /// Why.
    pub cause: Cause,
}

/// The extent of a value with its aliases expanded.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    values: usize,
    bytes: usize,
    /// The levels of lists and maps.
    height: usize,
}

/// A list or map whose end has not been read.
struct Open {
    size: Size,
    anchor: Option<usize>,
    next: Expected,
}

/// What the next value in a list or map is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Item,
    Key,
    Value,
    /// The value of `<<`.
    Merged,
}

/// What the texts of one configuration have used of the limits, which hold for all of them together.
#[derive(Debug, Default)]
pub struct Budget {
    written_bytes: usize,
    expanded: Size,
}

impl Budget {
    /// Checks the syntax of a further text, and adds its size. That takes little memory, whatever the text is.
    ///
    /// # Errors
    /// If the text is malformed, or exceeds a limit together with the earlier ones.
    pub fn measure(&mut self, text: &str) -> Result<(), Error> {
        self.written_bytes += text.len();
        if self.written_bytes > MAX_BYTES {
            return Err(Error { position: Position::START, cause: Cause::TooLong });
        }

        let (mut events, mut open, mut anchors) = (parser(text), Vec::new(), BTreeMap::new());
        while let Some(next) = events.next_event() {
            let (event, span) = next.map_err(|error| syntax_error(&error))?;
            let added = self.add(&event, &mut open, &mut anchors);
            added.map_err(|cause| Error { position: Position::of(&span.start), cause })?;
        }
        Ok(())
    }

    fn add(
        &mut self,
        event: &Event<'_>,
        open: &mut Vec<Open>,
        anchors: &mut BTreeMap<usize, Size>,
    ) -> Result<(), Cause> {
        let tag_bytes = event.tag().map_or(0, |tag| tag.handle().len() + tag.suffix().len());
        let text = event.scalar().map(|(text, _)| text);
        let own = Size { values: 1, bytes: tag_bytes + text.map_or(0, str::len), height: 0 };

        let (size, anchor) = if let Some(id) = event.alias_id() {
            let size =
                *anchors.get(&id).ok_or_else(|| Cause::Syntax("an alias refers to its own parent".to_owned()))?;
            self.spend(size, open.len())?;
            (size, None)
        } else if text.is_some() {
            self.spend(own, open.len())?;
            (own, event.anchor_id())
        } else if event.is_node() {
            let next = if matches!(event, Event::MappingStart { .. }) { Expected::Key } else { Expected::Item };
            open.push(Open { size: Size { height: 1, ..own }, anchor: event.anchor_id(), next });
            return self.spend(own, open.len());
        } else if let Some(ended) = open.pop() {
            (ended.size, ended.anchor)
        } else {
            return Ok(());
        };

        // The parser keeps a copy of each anchored value, and makes one of each merged value.
        if let Some(anchor) = anchor {
            self.spend(size, 0)?;
            anchors.insert(anchor, size);
        }
        let Some(parent) = open.last_mut() else { return Ok(()) };
        if parent.next == Expected::Merged && event.alias_id().is_none() {
            self.spend(size, 0)?;
        }
        parent.add(size, text)
    }

    /// Counts a value that lies within `depth` lists and maps.
    fn spend(&mut self, size: Size, depth: usize) -> Result<(), Cause> {
        self.expanded.values += size.values;
        self.expanded.bytes += size.bytes;
        if depth + size.height > MAX_DEPTH {
            Err(Cause::TooDeep)
        } else if self.expanded.values > MAX_VALUES {
            Err(Cause::TooManyValues)
        } else if self.expanded.bytes > MAX_BYTES {
            Err(Cause::TooLong)
        } else {
            Ok(())
        }
    }
}

impl Open {
    /// Adds a whole item, key or value. `text` is that of a scalar.
    fn add(&mut self, size: Size, text: Option<&str>) -> Result<(), Cause> {
        self.size.values += size.values;
        self.size.bytes += size.bytes;
        self.size.height = self.size.height.max(size.height + 1);
        self.next = match self.next {
            Expected::Item => Expected::Item,
            Expected::Key if size.height > 0 => return Err(Cause::Syntax("a key is a list or a map".to_owned())),
            // An alias can stand for the merge key.
            Expected::Key if text.is_none_or(|key| key == "<<") => Expected::Merged,
            Expected::Key => Expected::Value,
            Expected::Value | Expected::Merged => Expected::Key,
        };
        Ok(())
    }
}

/// A text that is well-formed and within the limits.
#[derive(Clone, Copy)]
pub(crate) struct Measured<'a>(&'a str);

impl<'a> Measured<'a> {
    pub(crate) fn new(text: &'a str, budget: &mut Budget) -> Result<Self, Error> {
        budget.measure(text).map(|()| Self(text))
    }

    /// The document. An empty text is null.
    pub(crate) fn value(self) -> Result<Value, Error> {
        if self.0.trim().is_empty() { Ok(Value::Null) } else { self.parse() }
    }

    pub(crate) fn parse<T: DeserializeOwned>(self) -> Result<T, Error> {
        // The library's own budget would add limits that the manual does not state.
        let options = serde_yaml::options! { budget: None, with_snippet: false, emit_comments: false };
        serde_yaml::from_str_with_options(self.0, options).map_err(|error| {
            let position =
                error.location().map(|at| Position { line: at.line() as usize, column: at.column() as usize });
            Error { position: position.unwrap_or(Position::START), cause: Cause::Syntax(cause_of(&error).to_owned()) }
        })
    }

    /// The place of a field such as `pools[0].name`. A field that an alias has supplied gets that of its nearest parent.
    pub(crate) fn position_of(self, mut path: &str) -> Position {
        let (mut events, mut found) = (parser(self.0), Position::START);
        let mut next = || events.next_event()?.ok().map(|(event, span)| (event, Position::of(&span.start)));
        let mut current = std::iter::from_fn(&mut next).find(|(event, _)| event.is_node());
        while let Some((container, _)) = current.take().filter(|_| !path.is_empty()) {
            let is_map = matches!(container, Event::MappingStart { .. });
            if !is_map && !matches!(container, Event::SequenceStart { .. }) {
                break;
            }

            for index in 0.. {
                let Some((event, position)) = next().filter(|(event, _)| event.is_node()) else { break };
                let (step, value) = match event.scalar() {
                    Some((key, _)) if is_map => (key.to_owned(), next()),
                    None if is_map => ("<<".to_owned(), next()),
                    Some(_) | None => (format!("[{index}]"), Some((event, position))),
                };
                if let Some(rest) = path.strip_prefix(&step).filter(|it| it.is_empty() || it.starts_with(['.', '['])) {
                    (found, path, current) = (position, rest.strip_prefix('.').unwrap_or(rest), value);
                    break;
                }
                skip(value, &mut next);
            }
        }
        found
    }
}

/// Reads the rest of the value that begins with `first`.
fn skip<'a>(first: Option<(Event<'a>, Position)>, next: &mut impl FnMut() -> Option<(Event<'a>, Position)>) {
    let mut depth = 0;
    for (event, _) in first.into_iter().chain(std::iter::from_fn(next)) {
        depth += i32::from(matches!(event, Event::MappingStart { .. } | Event::SequenceStart { .. }));
        depth -= i32::from(!event.is_node());
        if depth <= 0 {
            return;
        }
    }
}

fn parser(text: &str) -> Parser<'_, StrInput<'_>> {
    let mut options = Options::default();
    options.set_emit_comments(false);
    Parser::new_from_str_with_options(text.trim_start_matches('\u{feff}'), options)
}

fn syntax_error(error: &ScanError) -> Error {
    let is_too_deep = *error.kind() == ErrorKind::RecursionLimitExceeded;
    let cause = if is_too_deep { Cause::TooDeep } else { Cause::Syntax(redaction::cause::of_syntax(error)) };
    Error { position: Position::of(error.marker()), cause }
}

/// Why well-formed YAML is no JSON. The library's own messages quote keys, tags and values.
fn cause_of(error: &serde_yaml::Error) -> &'static str {
    use serde_yaml::Error::{DuplicateMappingKey, MergeValueNotMapOrSeqOfMaps, MultipleDocuments};

    let error = error.original_error();
    if matches!(error, DuplicateMappingKey { .. }) {
        "a key is given twice"
    } else if matches!(error, MultipleDocuments { .. }) {
        "a second document begins here"
    } else if matches!(error, MergeValueNotMapOrSeqOfMaps { .. }) {
        "the value of << must be a map or a list of maps"
    } else {
        "a key is missing, or a key or value needs quotes"
    }
}

#[cfg(test)]
mod tests;
