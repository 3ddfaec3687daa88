//! Builds documents from the events of the YAML parser.
//!
//! Deserializing with serde would lose the lines, stop at a repeated key, hold a whole list in memory and quote the
//! input in its errors.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;

use serde_json::{Map, Number, Value};
use serde_yaml::granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, StrInput, Tag};

use super::budget::{Budget, Resource};
use super::document::{Document, Error, Lines, Place};
use super::field::MAX_DEPTH;

/// Maximum size of one object in memory. etcd stores no object of more than 1.5 MiB.
const MAX_OBJECT_BYTES: usize = 64 << 20;
/// Maximum size of everything that the anchors and aliases of one file copy.
const MAX_COPIED_BYTES: usize = 16 << 20;
/// The size that these limits count for each value, beside its text.
const VALUE_BYTES: usize = 64;

/// A value, with its lines and its extent.
#[derive(Clone)]
struct Node {
    value: Value,
    lines: Lines,
    bytes: usize,
    height: usize,
}

impl Node {
    fn new(value: Value, line: usize) -> Self {
        let bytes = VALUE_BYTES + value.as_str().map_or(0, str::len);
        Self { value, lines: Lines::at(line), bytes, height: 0 }
    }
}

struct Loader<'a, 'text> {
    parser: Parser<'text, StrInput<'text>>,
    start: &'a Place,
    text: &'text str,
    emit: &'a mut dyn FnMut(Document),
    /// `None` if the objects are not kept.
    budget: Option<&'a Budget>,
    anchors: HashMap<usize, Node>,
    copied_bytes: usize,
    duplicate_keys: Vec<(String, usize)>,
    /// The current document is a list whose items were emitted.
    is_list: bool,
}

/// Passes each object of `text` to `emit`. The text begins at `start`.
pub(super) fn load(
    start: &Place,
    text: &str,
    budget: Option<&Budget>,
    emit: &mut dyn FnMut(Document),
) -> Result<(), Error> {
    let mut options = Options::default();
    options.set_emit_comments(false);
    let parser = Parser::new_from_str_with_options(text.trim_start_matches('\u{feff}'), options);
    let mut loader = Loader {
        parser,
        start,
        text,
        emit,
        budget,
        anchors: HashMap::new(),
        copied_bytes: 0,
        duplicate_keys: Vec::new(),
        is_list: false,
    };
    loop {
        let (event, line) = loader.next()?;
        if matches!(event, Event::StreamEnd { .. }) {
            return Ok(());
        } else if event.is_node() {
            let root = loader.node(event, line, 0)?;
            if !mem::take(&mut loader.is_list) {
                loader.emit_object(root)?;
            }
        }
    }
}

impl<'text> Loader<'_, 'text> {
    fn next(&mut self) -> Result<(Event<'text>, usize), Error> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => Ok((event, self.file_line(span.start.line()))),
            Some(Err(error)) if *error.kind() == ErrorKind::RecursionLimitExceeded => {
                Err(self.too_deep(self.file_line(error.marker().line())))
            }
            Some(Err(error)) => {
                let line = error.marker().line();
                let cause = redaction::cause::of_syntax(&error);
                Err(self.error(self.file_line(line), &format!("invalid YAML: {cause}{}", hint(self.text, line))))
            }
            None => Ok((Event::stream_end(), 0)),
        }
    }

    fn file_line(&self, line: usize) -> usize {
        if self.start.line == 0 { 0 } else { self.start.line + line.saturating_sub(1) }
    }

    fn error(&self, line: usize, message: &str) -> Error {
        Error::new(self.start.at(line), message)
    }

    fn over_limit(&self, line: usize, message: &str) -> Error {
        Error { is_over_limit: true, ..self.error(line, message) }
    }

    fn emit_object(&mut self, Node { value, lines, .. }: Node) -> Result<(), Error> {
        self.spend(Resource::Objects, usize::from(value.get("kind").is_some()), lines.line)?;
        let duplicate_keys = mem::take(&mut self.duplicate_keys);
        if !value.is_null() {
            let file = Arc::clone(&self.start.file);
            (self.emit)(Document { value, duplicate_keys, file, lines: lines.into(), key_files: Vec::new() });
        }
        Ok(())
    }

    fn spend(&self, resource: Resource, amount: usize, line: usize) -> Result<(), Error> {
        self.budget.map_or(Ok(()), |budget| budget.spend(resource, amount, || self.start.at(line)))
    }

    fn node(&mut self, event: Event<'text>, line: usize, depth: usize) -> Result<Node, Error> {
        self.check_depth(depth, line)?;
        self.spend(Resource::Values, 1, line)?;
        let (node, anchor) = if let Event::Scalar { value, style, anchor_id, tag, .. } = event {
            (Node::new(scalar(&value, style, tag.as_deref()), line), anchor_id)
        } else if let Event::SequenceStart { anchor_id, .. } = event {
            (self.sequence(line, depth)?, anchor_id)
        } else if let Event::MappingStart { anchor_id, .. } = event {
            (self.mapping(line, depth)?, anchor_id)
        } else {
            let anchored = event.alias_id().and_then(|id| self.anchors.get(&id)).cloned();
            let node = anchored.ok_or_else(|| self.error(line, "invalid YAML: an alias refers to its own parent"))?;
            self.check_depth(depth + node.height, line)?;
            self.count_copy(&node, line)?;
            return Ok(node);
        };
        if anchor != 0 {
            self.count_copy(&node, line)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn check_depth(&self, depth: usize, line: usize) -> Result<(), Error> {
        if depth > MAX_DEPTH { Err(self.too_deep(line)) } else { Ok(()) }
    }

    fn too_deep(&self, line: usize) -> Error {
        self.over_limit(line, &format!("values are nested deeper than the limit of {MAX_DEPTH} levels"))
    }

    fn count_copy(&mut self, node: &Node, line: usize) -> Result<(), Error> {
        self.copied_bytes += node.bytes;
        if self.copied_bytes > MAX_COPIED_BYTES {
            let limit = MAX_COPIED_BYTES >> 20;
            return Err(self.over_limit(line, &format!("aliases expand to more than the limit of {limit} MiB")));
        }
        self.spend(Resource::CopiedBytes, node.bytes, line)
    }

    /// Adds the extent of `child` to that of `parent`.
    fn grow(&self, parent: &mut Node, child: &Node) -> Result<(), Error> {
        parent.bytes += child.bytes;
        parent.height = parent.height.max(child.height + 1);
        if parent.bytes > MAX_OBJECT_BYTES {
            let message = format!("one object is larger than the limit of {} MiB", MAX_OBJECT_BYTES >> 20);
            return Err(self.over_limit(parent.lines.line, &message));
        }
        Ok(())
    }

    /// The next item of a list or key of a map; `None` at the end of either.
    fn child(&mut self, depth: usize) -> Result<Option<Node>, Error> {
        let (event, line) = self.next()?;
        event.is_node().then(|| self.node(event, line, depth + 1)).transpose()
    }

    fn sequence(&mut self, line: usize, depth: usize) -> Result<Node, Error> {
        let (mut node, mut items) = (Node::new(Value::Null, line), Vec::new());
        while let Some(item) = self.child(depth)? {
            self.grow(&mut node, &item)?;
            items.push(item.value);
            node.lines.items.push(item.lines);
        }
        Ok(Node { value: Value::Array(items), ..node })
    }

    fn mapping(&mut self, line: usize, depth: usize) -> Result<Node, Error> {
        let (mut node, mut map, mut merged) = (Node::new(Value::Null, line), Map::new(), Vec::new());
        while let Some(key) = self.child(depth)? {
            self.grow(&mut node, &key)?;
            let name = if let Value::String(name) = key.value { name } else { key.value.to_string() };
            let (event, line) = self.next()?;
            if depth == 0 && name == "items" && matches!(event, Event::SequenceStart { .. }) {
                self.list_items()?;
                continue;
            }
            let value = self.node(quote_dotted_asn(&name, event), line, depth + 1)?;
            self.grow(&mut node, &value)?;
            if name == "<<" {
                merged.push(value);
                continue;
            }
            node.lines.fields.push((name.clone(), Lines { line: key.lines.line, ..value.lines }));
            if map.contains_key(&name) {
                self.duplicate_keys.push((name.clone(), key.lines.line));
            }
            map.insert(name, value.value);
        }
        for source in merged {
            merge(&mut map, source.value);
        }
        Ok(Node { value: Value::Object(map), ..node })
    }

    /// Emits the items of a list one by one. As for kubectl, `items` makes a list: `kind` comes later in its output.
    fn list_items(&mut self) -> Result<(), Error> {
        while let Some(item) = self.child(1)? {
            self.emit_object(item)?;
        }
        self.is_list = true;
        Ok(())
    }
}

/// Whether a field holds an AS number in dotted notation (RFC 5396). As a float, 1.10 could not be told from 1.1.
pub(crate) fn is_dotted_as_number(path: &str, text: &str) -> bool {
    let field = || path.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    text.split_once('.').is_some_and(|(high, low)| high.parse::<u16>().is_ok() && low.parse::<u16>().is_ok())
        && (field().ends_with("asn") || ["as", "peeras", "localas"].contains(&&*field()))
}

fn quote_dotted_asn<'text>(key: &str, mut event: Event<'text>) -> Event<'text> {
    if let Event::Scalar { value, style, .. } = &mut event
        && is_dotted_as_number(key, value)
    {
        *style = ScalarStyle::double_quoted();
    }
    event
}

/// The fix for a syntax error that comes from pasting, and that the parser's message does not explain.
fn hint(text: &str, line: usize) -> &'static str {
    let mut near = text.lines().skip(line.saturating_sub(2)).take(2);
    let found = near.find_map(|line| match line {
        _ if line.contains('\u{a0}') => Some("; replace the no-break space in this line or the one before by a space"),
        _ if line.starts_with("```") => Some("; remove the Markdown fence"),
        _ => None,
    });
    found.unwrap_or_default()
}

/// Applies a merge key (`<<`): the map's own keys win, then those of earlier sources.
fn merge(map: &mut Map<String, Value>, source: Value) {
    if let Value::Object(fields) = source {
        for (key, value) in fields {
            map.entry(key).or_insert(value);
        }
    } else if let Value::Array(sources) = source {
        sources.into_iter().for_each(|source| merge(map, source));
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Value {
    let is_text = match tag.and_then(Tag::core_suffix) {
        Some(suffix) => suffix == "str",
        None => !matches!(style, ScalarStyle::Plain { .. }),
    };
    if is_text { Value::from(text) } else { plain(text) }
}

/// The value of an unquoted scalar by the rules of kubectl, which are those of YAML 1.1 without base 60.
pub(crate) fn plain(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "y" | "Y" => Value::Bool(true),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "off" | "Off" | "OFF" | "n" | "N" => Value::Bool(false),
        _ => number(text).map_or_else(|| Value::from(text), Value::Number),
    }
}

fn number(text: &str) -> Option<Number> {
    if !text.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) {
        return None;
    }
    let text = text.replace('_', "");
    let (sign, digits) = text.strip_prefix('-').map_or((1, text.as_str()), |digits| (-1, digits));
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let integer = prefixes.iter().find_map(|(prefix, radix)| {
        let magnitude = u64::from_str_radix(digits.strip_prefix(prefix)?, *radix).ok()?;
        Number::from_i128(sign * i128::from(magnitude))
    });
    integer.or_else(|| {
        let float: f64 = text.parse().ok()?;
        // kubectl sends JSON, in which it writes 5.0 as 5.
        float.to_string().parse::<i64>().ok().map(Number::from).or_else(|| Number::from_f64(float))
    })
}
