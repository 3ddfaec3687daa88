//! One parsed object, with the line of each of its fields.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;
use serde_json::Value;

use super::field::{self, Step};

#[cfg(feature = "testing")]
thread_local! {
    /// How often this thread has read the type or the name of an object. A search does that without allocating.
    pub static INSPECTIONS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// A line of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    /// The name of the file in messages.
    #[serde(serialize_with = "str::serialize")]
    pub file: Arc<str>,
    /// Counted from 1; 0 if the source has no lines.
    pub line: usize,
}

impl Place {
    /// A line of `file`.
    pub fn new(file: &str, line: usize) -> Self {
        Self { file: file.into(), line }
    }

    /// Another line of the same file.
    pub(super) fn at(&self, line: usize) -> Self {
        Self { file: Arc::clone(&self.file), line }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line == 0 { write!(f, "{}", self.file) } else { write!(f, "{}:{}", self.file, self.line) }
    }
}

/// Input that cannot be parsed. The message never quotes the input, which may hold a password.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{place}: {message}")]
pub struct Error {
    /// Where the input is wrong.
    pub place: Place,
    /// The problem and its fix.
    pub message: String,
    /// The input may be valid, but it is too large.
    pub is_over_limit: bool,
}

impl Error {
    /// An error within the limits.
    pub fn new(place: Place, message: impl Into<String>) -> Self {
        Self { place, message: message.into(), is_over_limit: false }
    }
}

/// The lines of a value and of everything in it.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    /// The line of the value's key, or of the value itself if it has no key.
    pub(super) line: usize,
    /// The line on which the value begins.
    pub(super) start: usize,
    pub(super) fields: Vec<(String, Lines)>,
    pub(super) items: Vec<Lines>,
}

impl Lines {
    pub(super) fn at(line: usize) -> Self {
        Self { line, start: line, ..Self::default() }
    }

    /// The lines of the last step that exists.
    fn follow<'a>(&self, steps: impl IntoIterator<Item = Step<'a>>) -> &Self {
        let mut lines = self;
        for step in steps {
            let inner = match step {
                Step::Key(key) => lines.fields.iter().rfind(|(name, _)| name == key).map(|(_, inner)| inner),
                Step::Index(index) => lines.items.get(index),
            };
            let Some(inner) = inner else { break };
            lines = inner;
        }
        lines
    }
}

/// One object.
#[derive(Clone, Debug)]
pub struct Document {
    /// The content, as kubectl would send it.
    pub value: Value,
    /// Keys that a map has twice, with the line of the repetition. The last value counts.
    pub duplicate_keys: Vec<(String, usize)>,
    pub(super) file: Arc<str>,
    pub(super) lines: Arc<Lines>,
    /// For a generated ConfigMap, the file from which each key was made.
    pub key_files: Vec<(String, String)>,
}

impl Document {
    /// An object that has no lines, such as one from a cluster. `file` names its source.
    pub fn new(file: &str, value: Value) -> Self {
        Self { value, duplicate_keys: Vec::new(), file: file.into(), lines: Arc::default(), key_files: Vec::new() }
    }

    /// An object that was derived from one line.
    pub fn at(place: &Place, value: Value) -> Self {
        Self { lines: Lines::at(place.line).into(), ..Self::new(&place.file, value) }
    }

    fn header(&self, key: &str) -> &Value {
        #[cfg(feature = "testing")]
        INSPECTIONS.set(INSPECTIONS.get() + 1);
        &self.value[key]
    }

    /// Group and version; empty if absent, like the kind and the name.
    pub fn api_version(&self) -> &str {
        self.header("apiVersion").as_str().unwrap_or_default()
    }

    /// The API group; empty for the core group.
    pub fn group(&self) -> &str {
        self.api_version().split_once('/').map_or("", |(group, _)| group)
    }

    /// The kind.
    pub fn kind(&self) -> &str {
        self.header("kind").as_str().unwrap_or_default()
    }

    /// The name.
    pub fn name(&self) -> &str {
        self.header("metadata")["name"].as_str().unwrap_or_default()
    }

    /// The namespace, if the object names one.
    pub fn namespace(&self) -> Option<&str> {
        self.header("metadata")["namespace"].as_str().filter(|name| !name.is_empty())
    }

    /// The directory of its file.
    pub fn directory(&self) -> PathBuf {
        Path::new(&*self.place().file).parent().unwrap_or(Path::new("")).to_owned()
    }

    /// Kind and name, for messages.
    pub fn title(&self) -> String {
        format!("{} {}", self.kind(), self.name()).trim().to_owned()
    }

    /// Kind, namespace and name.
    pub fn qualified_title(&self) -> String {
        let namespace = self.namespace().map(|name| format!("{name}/")).unwrap_or_default();
        format!("{} {namespace}{}", self.kind(), self.name())
    }

    /// Group, kind, namespace and name, which identify an object in a cluster.
    pub fn id(&self) -> String {
        format!("{} {}", self.group(), self.qualified_title())
    }

    /// For an ExternalSecret, a SealedSecret or a similar object, the name of the Secret that its controller makes.
    pub fn secret_name(&self) -> Option<&str> {
        let makes_secret = self.kind().ends_with("Secret") && self.kind() != "Secret";
        makes_secret.then(|| self.value["spec"]["target"]["name"].as_str().unwrap_or(self.name()))
    }

    /// Whether SOPS has encrypted some of its values.
    pub fn is_encrypted(&self) -> bool {
        ["mac", "version"].iter().any(|key| self.value["sops"].get(key).is_some())
    }

    /// The first line of the object.
    pub fn place(&self) -> Place {
        self.place_of("")
    }

    /// The line of a field, or of its nearest parent that exists.
    pub fn place_of(&self, path: &str) -> Place {
        let (steps, _) = field::follow(&self.value, path);
        Place { file: Arc::clone(&self.file), line: self.lines.follow(steps).line }
    }

    /// The same place with another value: what a tool has made of this object.
    pub fn with_value(&self, value: Value) -> Self {
        Self { lines: Arc::clone(&self.lines), ..Self::new(&self.file, value) }
    }

    /// The value at `path` as a document of its own, with its lines.
    pub fn part(&self, path: &str) -> Option<Self> {
        let (steps, value) = field::follow(&self.value, path);
        let value = value.filter(|value| !value.is_null())?.clone();
        Some(Self { lines: self.lines.follow(steps).clone().into(), ..Self::new(&self.file, value) })
    }

    /// The line on which the string at `keys` begins.
    pub(super) fn start_of_text(&self, keys: &[&str]) -> Place {
        if let Some((_, file)) = self.key_files.iter().find(|(key, _)| keys.last() == Some(&key.as_str())) {
            return Place::new(file, 1);
        }
        let lines = self.lines.follow(keys.iter().copied().map(Step::Key));
        Place { file: Arc::clone(&self.file), line: lines.start }
    }
}
