//! Writes to the terminal. Text from manifests and clusters passes through [`safe`] or [`markdown`] first.

use std::borrow::Cow;
use std::io::{self, ErrorKind, IsTerminal, Write as _};

use anyhow::Context as _;
use comfy_table::{Table, presets};
use k8s_openapi::jiff::Timestamp;
use owo_colors::{OwoColorize as _, Style};
use serde::Serialize;

/// The exit code for a change that is or may be disruptive. 2 is the exit code for a wrong command line.
pub(crate) const DISRUPTIVE: u8 = 3;

/// The value of `-o`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    #[default]
    Table,
    Json,
    Yaml,
}

impl Format {
    /// Prints `value`; `text` renders it for people.
    pub(crate) fn print<T: Serialize>(self, value: &T, text: impl FnOnce(&T) -> String) -> anyhow::Result<()> {
        match self {
            Self::Table => print(&text(value)),
            Self::Json => print(&(serde_json::to_string_pretty(value)? + "\n")),
            Self::Yaml => print(&serde_yaml::to_string(value)?),
        }
    }
}

/// Writes to standard output. A reader that closes the pipe early, as `head` does, is not an error.
pub(crate) fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result.context("cannot write to standard output"),
    }
}

/// Writes a warning to standard error.
pub(crate) fn warn(message: &str) {
    eprintln!("{} {}", Tone::Warning.paint_for(&io::stderr(), "warning:"), safe(message));
}

/// Writes one step of a long task to standard error.
pub(crate) fn progress(step: &str) {
    eprintln!("… {}", safe(step));
}

/// Replaces the characters that could move the cursor, start a line or reorder text by visible escapes.
pub(crate) fn safe(text: &str) -> Cow<'_, str> {
    let is_unsafe = |c: char| {
        c.is_control() || matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(is_unsafe) {
        return Cow::Borrowed(text);
    }
    text.chars().map(|c| if is_unsafe(c) { c.escape_default().to_string() } else { c.to_string() }).collect()
}

/// Makes a code span that also works in a table cell. In a code span, HTML, links and @mentions stay text.
pub(crate) fn markdown(text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    // A backslash before the escaped bar would cancel the escape in some renderers.
    let text = safe(text).replace("\\|", "\\ |").replace('|', "\\|");
    let longest_run = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let (fence, space) = ("`".repeat(longest_run + 1), if longest_run > 0 { " " } else { "" });
    format!("{fence}{space}{text}{space}{fence}")
}

/// One word for the shell. A backtick or a line break would end the code span of a note, so each becomes `?`.
pub(crate) fn quote(word: &str) -> String {
    if !word.is_empty() && word.chars().all(|it| it.is_ascii_alphanumeric() || "-_./~@:".contains(it)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace(|it: char| it == '`' || it.is_control(), "?").replace('\'', r"'\''"))
}

/// The meaning of a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Good,
    Warning,
    Bad,
    Heading,
}

impl Tone {
    /// Makes `text` safe, and colours it if standard output is a terminal and `NO_COLOR` is not set.
    pub(crate) fn paint(self, text: &str) -> String {
        self.paint_for(&io::stdout(), text)
    }

    fn paint_for(self, stream: &impl IsTerminal, text: &str) -> String {
        let is_disabled = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
            || std::env::var_os("TERM").is_some_and(|value| value == "dumb");
        if is_disabled || !stream.is_terminal() {
            return safe(text).into_owned();
        }
        let style = match self {
            Self::Good => Style::new().green(),
            Self::Warning => Style::new().yellow(),
            Self::Bad => Style::new().red(),
            Self::Heading => Style::new().bold(),
        };
        safe(text).style(style).to_string()
    }
}

/// Aligned columns, as kubectl prints them. An empty cell shows `-`.
pub(crate) fn table(header: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(header.to_vec());
    let cell = |text: String| if text.is_empty() { "-".to_owned() } else { safe(&text).into_owned() };
    for row in rows {
        table.add_row(row.into_iter().map(cell));
    }
    table.column_iter_mut().for_each(|column| _ = column.set_padding((0, 3)));
    let mut text = String::new();
    for (index, line) in table.lines().enumerate() {
        let line = line.trim_end();
        text += &if index == 0 { Tone::Heading.paint(line) } else { line.to_owned() };
        text.push('\n');
    }
    text
}

/// A number with its noun: `1 pool`, `2 pools`, `3 addresses`.
pub(crate) fn count(number: usize, noun: &str) -> String {
    let ending = match (number, noun.ends_with('s')) {
        (1, _) => "",
        (_, true) => "es",
        (_, false) => "s",
    };
    format!("{number} {noun}{ending}")
}

/// Items separated by commas.
pub(crate) fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// The first `limit` items, and the number of the others: `a, b and 3 more`.
pub(crate) fn first_of<T: ToString>(items: impl IntoIterator<Item = T>, limit: usize) -> String {
    let mut items = items.into_iter();
    let shown = list(items.by_ref().take(limit));
    match items.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// A Flux revision with a commit ID of seven digits: `main@0123abc`.
pub(crate) fn short_revision(revision: &str) -> String {
    match revision.rsplit_once(':') {
        Some((name, id)) if id.len() >= 40 => format!("{}{id:.7}", &name[..name.rfind('@').map_or(0, |at| at + 1)]),
        _ => revision.to_owned(),
    }
}

/// The time between two instants, in one unit: `45s`, `12m`, `3h` or `2d`.
pub(crate) fn between(start: Timestamp, end: Timestamp) -> String {
    let seconds = end.duration_since(start).as_secs();
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds >= 2 * length).unwrap_or((1, 's'));
    format!("{}{unit}", seconds.max(0) / length)
}

#[cfg(test)]
mod tests;
