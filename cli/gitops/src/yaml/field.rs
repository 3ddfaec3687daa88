//! Field paths as messages write them: `spec.pools[0].addresses[1]` or `spec.pools[production].addresses`.

pub use redaction::join;
use serde_json::Value;

/// Maximum nesting of maps and lists.
pub(super) const MAX_DEPTH: usize = 64;

/// One step of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<'a> {
    /// A key of a map.
    Key(&'a str),
    /// An item of a list.
    Index(usize),
}

/// The items of a list; none for any other value.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// What identifies an item of a list in a path: its name, or the kind and the name of a whole object.
pub fn item_name(item: &Value) -> Option<String> {
    match item["name"].as_str() {
        Some(name) => Some(name.to_owned()),
        None => Some(format!("{} {}", item["kind"].as_str()?, item["metadata"]["name"].as_str()?)),
    }
}

/// The text of a string, or the JSON of any other value.
pub fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The maps that hold `value` at a path in the notation of `helm --set`.
pub fn nest(path: &str, value: Value) -> Value {
    let mut nested = Value::Null;
    set(&mut nested, path, value);
    nested
}

/// Sets a value as `helm --set` does: `[0]` is an item of a list, and `\.` is a dot within a key.
pub fn set(mut target: &mut Value, path: &str, value: Value) {
    for step in path.replace("\\.", "\0").split(['.', '[']).take(MAX_DEPTH) {
        let index = step.strip_suffix(']').and_then(|index| index.parse::<u16>().ok()).map(usize::from);
        if let Some(index) = index {
            let mut list = target.as_array_mut().map(std::mem::take).unwrap_or_default();
            list.resize(list.len().max(index + 1), Value::Null);
            *target = list.into();
            target = &mut target[index];
        } else {
            *target = target.as_object_mut().map(std::mem::take).unwrap_or_default().into();
            target = &mut target[step.replace('\0', ".")];
        }
    }
    *target = value;
}

/// Merges as Helm does: maps key by key, and everything else is replaced.
pub fn merge(under: &mut Value, over: &Value) {
    match (under.as_object_mut(), over.as_object()) {
        (Some(under), Some(over)) => {
            over.iter().for_each(|(key, value)| merge(under.entry(key).or_insert(Value::Null), value))
        }
        _ => over.clone_into(under),
    }
}

/// Calls `each` with the path and the value of every string below `path`.
pub fn for_each_string(value: &mut Value, path: &str, each: &mut impl FnMut(&str, &mut Value)) {
    match value {
        Value::Object(map) => map.iter_mut().for_each(|(key, inner)| for_each_string(inner, &join(path, key), each)),
        Value::Array(items) => {
            for (index, inner) in items.iter_mut().enumerate() {
                for_each_string(inner, &format!("{path}[{index}]"), each);
            }
        }
        Value::String(_) => each(path, value),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Follows `path` as far as it exists. Returns the steps taken, and the value if the whole path exists.
pub fn follow<'a>(mut value: &'a Value, mut path: &str) -> (Vec<Step<'a>>, Option<&'a Value>) {
    let mut steps = Vec::new();
    while !path.is_empty() {
        let Some((step, inner, rest)) = first_step(value, path) else { return (steps, None) };
        steps.push(step);
        (value, path) = (inner, rest.strip_prefix('.').unwrap_or(rest));
    }
    (steps, Some(value))
}

fn first_step<'a, 'p>(value: &'a Value, path: &'p str) -> Option<(Step<'a>, &'a Value, &'p str)> {
    if let Some(items) = value.as_array() {
        let (label, rest) = path.strip_prefix('[')?.split_once(']')?;
        let index =
            label.parse().ok().or_else(|| items.iter().position(|item| item_name(item).as_deref() == Some(label)))?;
        return Some((Step::Index(index), items.get(index)?, rest));
    }
    // A key may contain dots, as those of annotations do, so the longest key that fits is taken.
    let fitting = value.as_object()?.iter().filter_map(|(key, inner)| {
        let rest = path.strip_prefix(key.as_str())?;
        (rest.is_empty() || rest.starts_with(['.', '['])).then_some((Step::Key(key), inner, rest))
    });
    fitting.min_by_key(|(_, _, rest)| rest.len())
}
